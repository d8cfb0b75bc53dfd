"""Coroutines and asyncio tasks as values: `call = fetch(url)`, `asyncio.create_task(fetch(url))` and `await call`.

Such a value holds the name of its site and its evaluated arguments. The code of a coroutine is translated where it is
awaited. That of a task is a thread, which `task_scopes.py` starts.

    call = fetch(url) if x else load()      call = Awaitable("fetch", (url,)) if x else Awaitable("load", ())
    page = await call                       page = fetch(*call.arguments) if call.site == "fetch" else load()
"""

import ast
import asyncio
import hashlib
from collections import Counter
from dataclasses import dataclass, field
from types import FunctionType
from typing import cast

from konik.api.programs import tree
from konik.api.programs.tree import Expression
from konik.sdk.compiler import effects, ir
from konik.sdk.compiler.checks.shared_state import sharing
from konik.sdk.compiler.constructs.common import fuel, functions, stand_ins
from konik.sdk.compiler.constructs.common.arguments import Arguments, keywords_of
from konik.sdk.compiler.constructs.steps import bound_calls, concurrency
from konik.sdk.compiler.constructs.steps.asyncio_waits import latest_waiter, wait_unless
from konik.sdk.compiler.constructs.steps.deadlines import awaited
from konik.sdk.compiler.ir import Thread, Variable
from konik.sdk.compiler.translation.asyncio_objects import (
    PORTION,
    Awaitable,
    Completion,
    Future,
    Tally,
    Unsupported,
    check_gathered,
    copy_portion,
    method,
)
from konik.sdk.compiler.translation.call_flows import Await, Site, loops_of, with_parts
from konik.sdk.compiler.translation.module import unique
from konik.sdk.compiler.translation.operands import Computed, Known, Operand, Scope, type_of
from konik.sdk.compiler.translation.translator import Context, Translator, expression
from konik.sdk.compiler.types import Annotation, class_of, common

GATHER_INSTEAD = "Gather plain calls instead: `calls.append(fetch(x))`, then `await asyncio.gather(*calls)`"
OUTLIVES_SCOPE = (
    f"a task must be awaited in the function, timeout or round of the loop that creates it. {GATHER_INSTEAD}"
)

_RACE_INSTEAD = "To stop one call when another ends, write `first(lambda: a(), lambda: b())`"
_NO_CALL = (
    "no line above puts a call of an async function into this value. Write `calls.append(fetch(x))` above "
    "`await asyncio.gather(*calls)`, where fetch is an `async def`"
)
_UNTRACED = "the compiler could not follow this call to its `await`. Keep the call in a local list or dict"


@dataclass(eq=False)
class CallSite(Site):
    call: ast.expr
    binder: bound_calls.Binder
    context: Context
    is_being_translated: bool = field(default=False, init=False)


@dataclass(eq=False)
class TaskSite(CallSite):
    kind: type[Future]
    queue: Variable
    """A list of the tasks that it has created, until their threads have ended."""
    latest: Variable
    """A list with the `_started` of the latest task. The sites of one scope share it."""
    tallies: Variable
    """The `_tallies` of its new tasks."""
    thread: Thread = field(init=False)
    code: ir.Block = field(init=False)
    """The part of that thread that makes the call."""
    task: Variable = field(init=False)
    """The variable in which that thread has its task."""
    clauses: list[ir.Handler] = field(init=False)
    """They keep the exception of `code` in the task."""
    setup: ir.Inlined = field(default_factory=ir.Inlined)
    """Runs when its scope is entered, if it is the scope's first site."""
    listing: tree.Do = field(init=False)
    """The statement that adds a task to the queue."""
    returns: Annotation = None
    result: Variable = field(default_factory=lambda: Variable("%result", None))
    """Stands for what its tasks return, in the analysis of masks."""
    waits: list[TaskWait] = field(default_factory=list)
    borrowed: list[Variable] = field(default_factory=list)
    """The variables outside its thread that it uses."""


@dataclass(eq=False)
class TaskWait:
    """The alternative of an `await` that waits for tasks."""

    task: Expression
    sites: list[CallSite]
    """The sites of all alternatives, in the order of the source."""
    alternative: ir.If
    step: ir.Step
    context: Context

    def exclude(self, site: TaskSite) -> None:
        self.sites.remove(site)
        self.alternative.test = _is_from(self.task, *(each for each in self.sites if isinstance(each, TaskSite)))


# Making them


def coroutine(node: ast.Call, to: Translator) -> Operand:
    """Translates a call of an async function that is not awaited."""
    to.require_thread()
    binder = bound_calls.Binder(to, saves_names=True)
    call, context = binder.call(node), to.context
    if any(isinstance(each, ast.Call) and to.object_at(each.func) is asyncio.gather for each in ast.walk(call)):
        raise to.refuse(node, "gather() starts its calls at once, so it cannot be stored. Write `await` before it")
    site = CallSite(_name(call, to), node, context.scope.source, context.regions, call, binder, context)
    return Computed(_new(Awaitable, site, {}, to))


def create_task(node: ast.Call, to: Translator) -> Operand:
    _require_place_for_task(node, to)
    keywords = keywords_of(node, to)
    if len(node.args) != 1 or isinstance(node.args[0], ast.Starred) or keywords.keys() - {"name"}:
        raise to.refuse(node, "create_task() takes a call, and optionally a name: create_task(fetch(url))")
    site = _task_site(Future, node.args[0], node, to)
    for name in keywords.values():
        to.discard(expression(name, to))
    return Computed(_new_task(site, {}, to))


def as_completed(node: ast.Call, to: Translator) -> Operand:
    """Creates a task for each call. The n-th `await` gets the outcome of the n-th task to finish."""
    _require_place_for_task(node, to)
    if len(node.args) != 1 or node.keywords:
        advice = "To limit their time, wrap each one: `asyncio.wait_for(fetch(x), 5)`"
        raise to.refuse(node, f"as_completed() takes only a list of calls. {advice}")
    star = ast.copy_location(ast.Starred(node.args[0], ast.Load()), node.args[0])
    calls = to.save(expression(bound_calls.listed([star]), to))
    _check_gathered(calls, node, to)
    items, unfilled, unclaimed, call = (to.temporary() for _ in range(4))
    to.assign(items, tree.ListDisplay([]))
    to.emit(*(tree.Assign(each, ir.call("collections.deque")) for each in (unfilled, unclaimed)))
    to.bind(call, to.code(calls, node))
    with to.collecting() as body:
        site = _task_site(Completion, stand_ins.stand_in(Computed(call), node.args[0]), node, to)
        task = _new_task(site, {"_unfilled": unfilled, "_unclaimed": unclaimed}, to)
        to.emit(*(tree.Do(ir.method(x, "append", tree.Attribute(task, "_outcome"))) for x in (unfilled, unclaimed)))
        to.emit(tree.Do(ir.method(to.bind(items, task), "append", task)))
    to.emit(ir.For(call, to.code(calls, node), to.temporary(), body))
    return Computed(ir.call("iter", items))


def _require_place_for_task(node: ast.Call, to: Translator) -> None:
    to.require_thread()
    if not to.has_awaitables:
        raise to.refuse(node, f"{ast.unparse(node.func)}() needs an `async def` workflow. Write `with parallel():`")
    if to.context.blocks:
        raise to.refuse(node, f"a task could outlive the `with` block of its limit. {GATHER_INSTEAD}")


def _task_site(kind: type[Future], coroutine: ast.expr, node: ast.Call, to: Translator) -> TaskSite:
    binder = bound_calls.Binder(to, saves_names=True)
    call, context = binder.coroutine(coroutine), to.context
    queue, latest, tallies = (to.temporary(is_lasting=True) for _ in range(3))
    name, source = _name(call, to), context.scope.source
    return TaskSite(name, node, source, context.regions, call, binder, context, kind, queue, latest, tallies)


def _new_task(site: TaskSite, fields: dict[str, Expression], to: Translator) -> Variable:
    latest = tree.Item(site.latest, 0)
    of_future: dict[str, Expression] = {
        "_previous": latest,
        "_started": tree.ListDisplay([]),
        "_outcome": False if site.kind is Future else tree.ListDisplay([]),
        "_tallies": site.tallies,
        "_is_unawaited": False,
    }
    to.class_id(Tally, site.node)  # The methods of the task use its field.
    task = _new(site.kind, site, of_future | fields, to)
    to.emit(_update(task, "_is_unawaited", True, method(task, "_set_unawaited", site.node, to, True), to))
    site.listing = tree.Do(ir.method(site.queue, "append", task))
    to.emit(tree.Assign(latest, tree.Attribute(task, "_started")), site.listing)
    _translate_task(site, task, to)
    return task


def _update(task: Expression, name: str, value: Expression, call: Expression, to: Translator) -> tree.Statement:
    """Returns the call of a method that only needs to assign this field, unless the task has tallies."""
    whole, shortcut = tree.Do(call), tree.Assign(tree.Attribute(task, name), value)
    return ir.If(tree.Attribute(task, "_tallies"), [whole], [shortcut])


def _name(call: ast.expr, to: Translator) -> str:
    """A run can keep a call when it switches versions, so a name stands for one function and one list of parameters."""
    shape: list[object] = []
    for each in ast.walk(call):
        match each:
            case stand_ins.Name(operand=Known(), id=name) | ast.Attribute(attr=name) | ast.keyword(arg=str(name)):
                shape.append(name)
            case _:
                shape.append(type(each).__name__)
    digest = hashlib.sha256(repr(shape).encode()).hexdigest()[:12]
    return unique(f"call-{digest}", [each.name for each in to.call_flows.sites])


def _new(kind: type, site: CallSite, fields: dict[str, Expression], to: Translator) -> Variable:
    to.has_shared_objects = True  # The arguments of two calls may be one object.
    made, arguments = to.temporary(), tree.TupleDisplay([each.code for each in site.binder.values])
    fields = {"_site": tree.TableEntry(site.name), "_arguments": arguments, **fields}
    to.emit(tree.Assign(made, tree.New(to.class_id(kind, site.node), fields)))
    to.masking.on_assignment(made, arguments)
    to.call_flows.on_call(made, site)
    return made


def _translate_task(site: TaskSite, created: Variable, to: Translator) -> None:
    """The thread keeps its exception for the `await`. Tasks start in the order of their creation."""
    start = len(to.accesses)
    with concurrency.new_thread(to) as site.thread:
        task, error = to.temporary(), to.temporary()
        to.emit(tree.Assign(task, tree.Item(site.queue, tree.BranchIndex())))
        has_turn = tree.AndOp([tree.Attribute(task, "_previous"), latest_waiter(to)])
        wait_unless(has_turn, "earlier-task", site.node, to)
        to.emit(tree.Do(ir.method(tree.Attribute(task, "_started"), "append", True)))
        with to.collecting() as site.code:
            result = to.code(to.save(found := _run(site, task, to)), site.node)
            to.emit(_keep_outcome(site, task, [result, None], to))
        failed = _keep_outcome(site, task, [None, error], to)
        site.task, site.clauses = task, [ir.Handler(["Exception"], error, [failed])]
        to.emit(ir.Try(site.code, site.clauses))
        to.emit(_update(task, "_tallies", None, method(task, "_on_finished", site.node, to), to))
    site.returns = type_of(found)
    to.masking.on_assignment(created, tree.TupleDisplay([result, error]))
    to.masking.on_assignment(site.result, result)
    branch = sharing.Branch(site.thread, sharing.accesses_since(start, site.thread, to), is_repeated=True)
    sharing.check([branch], to, is_asyncio=True)
    site.thread.assigned = {each.variable for each in branch.accesses if each.is_change and not each.is_mutation}


def _keep_outcome(site: TaskSite, task: Variable, pair: list[Expression], to: Translator) -> tree.Statement:
    own, kept = tree.Attribute(task, "_outcome"), tree.TupleDisplay(pair)
    filled = own if site.kind is Future else ir.method(tree.Attribute(task, "_unfilled"), "popleft")
    return tree.Assign(own, kept) if filled is own else tree.Do(ir.method(filled, "extend", kept))


def refuse_method(owner: Computed, name: str, node: ast.Call, to: Translator) -> None:
    if class_of(owner.type) in (None, asyncio.Task) and hasattr(asyncio.Task, name) and not hasattr(Future, name):
        if to.call_flows.sites_in(to.call_flows.read(owner.code, to.context.regions)):
            raise to.refuse(node, f".{name}() of an asyncio task is not supported. {_RACE_INSTEAD}")


# Awaiting them


def gather(node: ast.Call, to: Translator) -> Operand:
    """Evaluates and checks the arguments of gather() that are values. `return_exceptions` does not cover that."""
    node = bound_calls.with_one_star(node, to)
    if not all(bound_calls.is_direct(each, to) for each in node.args):
        to.require_thread()
        if not (bound := _copy_in_portions(node, to)):
            bound = list(map(bound_calls.Binder(to).coroutine, node.args))
            values = expression(bound_calls.listed([each for each in bound if not isinstance(each, ast.Call)]), to)
            _check_gathered(values, node, to)
        node = ast.copy_location(ast.Call(node.func, bound, node.keywords), node)
    return concurrency.gather(node, to)


def _copy_in_portions(node: ast.Call, to: Translator) -> list[ast.expr]:
    """Binds and checks the argument of `gather(*calls)`, if that names a list. Otherwise it returns nothing."""
    match node.args:
        case [ast.Starred(value=ast.Name() as name) as star] if _has_portions(to):
            if class_of(type_of(calls := expression(name, to))) is not list:
                return []
        case _:
            return []
    copied, seen = to.temporary(), to.temporary()
    to.emit(tree.Assign(copied, tree.ListDisplay([])), tree.Assign(seen, ir.call("set")))
    given = Arguments([calls, Computed(copied), Computed(seen)], {})
    has_more = functions.call_function(cast(FunctionType, copy_portion), given, node, to)
    to.emit(ir.While(to.code(has_more, node), [fuel.renewal(to)]))
    own = stand_ins.stand_in(Computed(to.bind(copied, ir.call("list", to.code(calls, node)))), star)
    own.is_own_list = True
    return [ast.copy_location(ast.Starred(own, ast.Load()), star)]


def after_listing(element: ast.expr, calls: Variable, to: Translator) -> ir.Block:
    """Returns the code that follows each element of a list comprehension: new fuel after a portion of calls."""
    if not _has_portions(to) or all(each.node is not element for each in to.call_flows.sites):
        return []
    return [ir.If(tree.Compare("==", tree.BinaryOp("%", ir.call("len", calls), PORTION), 0), [fuel.renewal(to)])]


def _has_portions(to: Translator) -> bool:
    """The engine can pause a thread between two portions, and no asyncio task may start before its creator waits."""
    return not any(isinstance(x, TaskSite) for x in to.call_flows.sites)


def _check_gathered(calls: Operand, node: ast.Call, to: Translator) -> None:
    to.discard(functions.call_function(cast(FunctionType, check_gathered), Arguments([calls], {}), node, to))


def await_value(node: ast.expr, to: Translator) -> Operand:
    """Translates `await` on anything other than a call that names its async function."""
    to.require_thread()
    flows, regions = to.call_flows, to.context.regions
    given = expression(node, to)
    is_hidden = isinstance(node, stand_ins.Name) or (isinstance(node, ast.Name) and node.id.startswith("%"))
    is_stable = is_hidden and isinstance(given, Computed) and _is_lean(given.code, to)  # No code rebinds such a name.
    value = to.code(given if is_stable else to.save(given), node)
    values = flows.read(value, regions)
    flows.awaits.append(Await(values, found := flows.sites_in(values), regions))
    sites = [each for each in found if isinstance(each, CallSite) and not each.is_being_translated]
    if not sites:
        if isinstance(node, ast.Call):
            bound_calls.await_call(node, to)  # Its refusal says why this function cannot be awaited.
        raise to.refuse(node, _NO_CALL)
    for site in sites:
        site.is_awaited = True
    _require_awaitable(value, node, to)
    result, selection, types = to.temporary(), ir.Inlined(), list[Annotation]()
    if tasks := [each for each in sites if isinstance(each, TaskSite)]:
        with to.collecting() as body:
            step = _await_task(value, tasks, result, node, to)
        selection.body.append(alternative := ir.If(_is_from(value, *tasks), [*body, ir.Return(selection)]))
        wait = TaskWait(value, sites, alternative, step, to.context)
        for each in tasks:
            each.waits.append(wait)
        types += [each.returns for each in tasks]
    for site in (each for each in sites if each not in tasks):
        with to.collecting(is_conditional=True) as body:
            to.assign(result, to.code(returned := _run(site, value, to), node))
        alternative = ir.If(_is_from(value, site), [*body, ir.Return(selection)])
        selection.body += [*filter(None, [site.context.place]), alternative]
        types.append(type_of(returned))
    untraced = tree.NewException(to.class_id(Unsupported, node), [_UNTRACED])
    selection.body += [*filter(None, [to.context.place]), tree.RaiseError(untraced)]
    to.emit(selection)
    to.announce()
    return Computed(result, common(types))


def _is_lean(value: Expression, to: Translator) -> bool:
    """Only code with tasks is shortened, because a run that cannot be retraced moves only to equal branches."""
    flows = to.call_flows
    tasks = (each for each in flows.sites if isinstance(each, TaskSite))
    return any(each.is_being_translated or each in flows.sites_in(flows.read(value, ())) for each in tasks)


def _require_awaitable(value: Expression, node: ast.expr, to: Translator) -> None:
    kind = tree.FormatField(tree.Attribute(ir.call("type", value), "__name__"))
    message = tree.FString(["object ", kind, " can't be used in 'await' expression"])
    error = tree.RaiseError(tree.NewException(to.class_id(TypeError, node), [message]))
    to.emit(ir.If(tree.UnaryOp("not", tree.IsInstance(value, [to.class_id(Awaitable, node)])), [error]))


def _is_from(value: Expression, *sites: Site) -> Expression:
    names = tree.TupleDisplay([tree.TableEntry(each.name) for each in sites])
    return tree.Compare("in", tree.Attribute(value, "_site"), names)


def _await_task(task: Expression, sites: list[TaskSite], result: Variable, node: ast.expr, to: Translator) -> ir.Step:
    begin = _update(task, "_is_unawaited", False, method(task, "_set_unawaited", node, to, False), to)
    if completions := [each for each in sites if each.kind is Completion]:  # A cancellation reaches none of these.
        begin = ir.If(_is_from(task, *completions), [tree.Do(method(task, "_claim_outcome", node, to))], [begin])
    to.emit(begin)
    step = wait_unless(outcome := tree.Attribute(task, "_outcome"), "await", node, to, also=latest_waiter(to))
    to.masking.on_assignment(result, task, is_rough=not completions)
    to.masking.on_assignment(result, [each.result for each in sites])
    call = method(task, "result", node, to)
    shortcut = tree.Choose(tree.Compare("is", tree.Item(outcome, 1), None), tree.Item(outcome, 0), call)
    to.emit(tree.Assign(result, shortcut))
    return step


def _run(site: CallSite, value: Expression, to: Translator) -> Operand:
    """Translates the site's call with the arguments that the value holds."""
    earlier = set(to.call_flows.values)
    site.is_being_translated = True
    with to.collecting(scope=Scope(site.source, Counter()), place=site.context.place) as body:
        to.announce()
        site.binder.restore(_arguments(site, value, to))
        found = bound_calls.await_call(site.call, to) if isinstance(site.call, ast.Call) else awaited(site.call, to)
    site.is_being_translated = False
    code = [*body, *([found.code] if isinstance(found, Computed) else [])]
    for each in effects.nodes_with_branches(code, to.threads):
        if isinstance(each, Variable) and each in earlier:
            if isinstance(site, TaskSite):
                site.borrowed.append(each)
            elif not keeps_value(each, site, to.context, to):
                raise lost_variable(each, site)
    to.emit(*body)
    return found


def _arguments(site: CallSite, value: Expression, to: Translator) -> list[Expression]:
    """Returns expressions that must be evaluated in order. The last one may take the arguments from the value."""
    take, count = method(value, "_take_arguments", site.node, to), len(site.binder.values)
    if count and _is_lean(value, to):
        held = tree.OrOp([tree.Attribute(value, "_arguments"), take])  # If they are gone, `take` raises.
        return [tree.Item(held if index < count - 1 else take, index) for index in range(count)]
    to.emit(tree.Assign(arguments := to.temporary(), take))
    return [tree.Item(arguments, index) for index in range(count)]


def keeps_value(variable: Variable, site: CallSite, context: Context, to: Translator) -> bool:
    """Whether a variable that the site's code reads still means the same when that code runs in this context.

    The variables of an inlined function end with its call, and each round of a loop overwrites computed options.
    """
    if variable.thread is None or context.thread is None or not context.thread.is_within(variable.thread):
        return False
    if variable.is_lasting:
        return loops_of(to.call_flows.values[variable][0].regions) <= loops_of(context.regions)
    returned = [each for each in site.context.calls if not any(each is other for other in context.calls)]
    return not any(each.result and variable.name.startswith(f"{each.result.name}.") for each in returned)


def lost_variable(variable: Variable, site: CallSite) -> Exception:
    if variable.is_lasting:
        advice = "Write them in the call itself: `fetch.options(…)(url)`"
        return site.source.error(site.node, f"the options of this call can change before it starts. {advice}")
    name = variable.name.rpartition(".")[2]
    message = f"this call uses {name!r}, which no longer exists when the call starts. Pass it as an argument"
    return site.source.error(site.node, message)


def on_omitted(node: ast.AST, to: Translator) -> None:
    """Code that has been refused may have awaited the calls that it makes or names."""
    flows, parts = to.call_flows, list(ast.walk(node))
    named = [x.names.get(y.id) for y in parts if isinstance(y, ast.Name) and (x := to.context.scope.owner_of(y.id))]
    reached = flows.sites_in(flows.read([each for each in named if isinstance(each, Variable)], to.context.regions))
    for site in flows.sites:
        site.is_awaited |= site in reached or site.node in parts


# The finished workflow


def check(to: Translator) -> None:
    """Refuses a call that nothing awaits, or that reaches an `await` in a later round of a loop."""
    flows = to.call_flows
    for each in flows.awaits:
        for site in flows.sites_in(each.values):
            loops = loops_of(site.regions) & loops_of(each.regions)
            outer = (value for value in with_parts(each.values) if not loops <= loops_of(value.regions))
            if isinstance(site, TaskSite) and site in flows.sites_in(outer):
                raise site.source.error(site.node, OUTLIVES_SCOPE)
            if loops and site not in each.sites:
                advice = "Make the call above that `await`, or keep its arguments instead of the call"
                raise site.source.error(site.node, f"a line above can await this call in the next round. {advice}")
    for site in flows.sites:
        if isinstance(site, CallSite) and not site.is_awaited:
            raise site.source.error(site.node, _never_awaited(site))


def _never_awaited(site: CallSite) -> str:
    if isinstance(site, TaskSite):
        return f"nothing awaits this task. Await it, or start an independent workflow with spawn(). {_RACE_INSTEAD}"
    name = ast.unparse(site.node.func)
    return f"{name} is async, and nothing awaits this call. {how_to_await(name, site.context)}"


def how_to_await(name: str, context: Context) -> str:
    caller = context.calls[-1].tree
    if isinstance(caller, ast.Lambda):
        advice = " in an `async def` function, and use that instead of the lambda"
    elif isinstance(caller, ast.FunctionDef):
        advice = f", and `async def` for {caller.name if len(context.calls) > 1 else 'the workflow'}"
    else:
        advice = ", or pass the call to asyncio.gather()"
    return f"Write `await {name}(…)`{advice}"
