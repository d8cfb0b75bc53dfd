"""Concurrent branches: `parallel()` in its three forms, and `asyncio.gather()`.

Each branch is a thread, and one node starts a group of them and waits for all. `sharing.py` decides which variables
they may share.
"""

import ast
from collections import Counter
from collections.abc import Callable, Generator, Sequence
from contextlib import contextmanager
from functools import partial
from inspect import Parameter, Signature

from konik.api.pb.wf_spec_pb2 import ExitNode, Node
from konik.api.programs import tree, walker
from konik.sdk.compiler import ir
from konik.sdk.compiler.checks.shared_state import sharing
from konik.sdk.compiler.constructs.common import fuel, names
from konik.sdk.compiler.constructs.common.arguments import bind_syntax, keywords_of
from konik.sdk.compiler.constructs.steps import bound_calls, compensation
from konik.sdk.compiler.constructs.steps.asyncio_waits import after_waiters
from konik.sdk.compiler.constructs.steps.deadlines import awaited
from konik.sdk.compiler.earlier.call_lists import CallList
from konik.sdk.compiler.ir import Thread, Variable
from konik.sdk.compiler.source import bindings_of
from konik.sdk.compiler.translation.operands import NONE, Computed, Known, Operand, Scope, is_none, type_of
from konik.sdk.compiler.translation.translator import Translator, expression
from konik.sdk.compiler.types import class_of, common, generic
from konik.sdk.language import primitives

_LOOP_SIGNATURE = Signature(
    [Parameter("items", Parameter.POSITIONAL_ONLY), Parameter("limit", Parameter.KEYWORD_ONLY, default=None)]
)


@contextmanager
def new_thread(name: str, to: Translator, is_handler: bool = False) -> Generator[Thread]:
    """Translates into a child of the current thread. Its failures and time limits are the business of the parent."""
    thread = Thread(name, to.require_thread(), is_handler=is_handler)
    to.threads.append(thread)
    changes = {"can_return": False, "in_loop": False, "item": None, "deadline": None, "is_shielded": False}
    blocks = {"blocks": (), "outer_blocks": () if is_handler else (*to.context.outer_blocks, *to.context.blocks)}
    with to.within(thread=thread, block=thread.body, is_conditional=True, cancellations=(), **blocks, **changes):
        to.announce()
        yield thread
    exit = exit_step(to)
    if thread.result is not None:
        to.argument(exit, exit.node.exit.return_content, *thread.result, maskable=True)
    compensation.guard(thread, exit, to)


def exit_step(to: Translator) -> ir.Step:
    return ir.Step(f"{to.steps}-exit-EXIT", Node(exit=ExitNode()))


def next_name(to: Translator) -> str:
    return f"parallel-{sum(each.name.startswith('parallel-') for each in to.threads) + 1}"


# A fixed number of branches


def group_step(threads: Sequence[str], label: str, node: ast.AST, to: Translator) -> ir.Step:
    """Emits the step that runs these threads."""
    group = Node(start_multiple_threads={"thread_spec_name": threads[0], "group": {"branches": threads}})
    return to.step(label, group, node)


def _branches(bodies: Sequence[Callable[[], None]], to: Translator) -> tuple[list[str], list[sharing.Branch]]:
    """Translates each body into a thread. Returns their names, and what they share."""
    threads, branches = list[str](), list[sharing.Branch]()
    for body in bodies:
        start = len(to.accesses)
        with new_thread(next_name(to), to) as thread:
            body()
        threads.append(thread.name)
        branches.append(sharing.Branch(thread, sharing.accesses_since(start, thread, to)))
    return threads, branches


def parallel_block(call: ast.Call, body: Sequence[ast.stmt], to: Translator) -> None:
    """`with parallel():` runs each statement in a thread."""
    if call.args or call.keywords:
        raise to.refuse(call, "`with parallel():` takes no arguments. For items, write `for item in parallel(items):`")
    threads, branches = _branches([partial(to.statements, [each]) for each in body], to)
    sharing.refuse_sequences(body, branches, sharing.check(branches, to))
    group_step(threads, "parallel", call, to)


def valued_branches(
    values: Sequence[Callable[[], Operand]],
    label: str,
    node: ast.AST,
    to: Translator,
    *,
    is_asyncio: bool = False,
) -> tuple[ir.Step, list[Variable]]:
    """Branches that each store a value in the parent thread."""
    results = [to.temporary() for _ in values]

    def branch(result: Variable, value: Callable[[], Operand]) -> None:
        to.assign(result, to.code(found := value(), node))
        result.type = type_of(found)

    threads, branches = _branches([partial(branch, *each) for each in zip(results, values, strict=True)], to)
    sharing.check(branches, to, is_asyncio=is_asyncio)
    with after_waiters(node, to, is_asyncio=is_asyncio):
        return group_step(threads, label, node, to), results


def gather(node: ast.Call, to: Translator) -> Operand:
    keywords = keywords_of(node, to)
    catches = expression(keywords.pop("return_exceptions"), to) if "return_exceptions" in keywords else Known(False)
    if keywords or not isinstance(catches, Known):
        raise to.refuse(node, "asyncio.gather() takes one keyword, `return_exceptions=True`")

    def outcome(call: ast.expr) -> Operand:
        if not catches.value:
            return awaited(call, to)
        result, error = to.temporary(), to.temporary()
        with to.collecting() as body:
            to.assign(result, to.code(awaited(call, to), call))
        to.emit(ir.Try(body, [ir.Handler(["Exception"], error, [tree.Assign(to.bind(result, error), error)])]))
        return Computed(result)

    match node.args:
        case []:
            return Computed(tree.ListDisplay([]), list)
        case [ast.Starred(value=ast.Name() as name)] if isinstance(stored := to.object_at(name), CallList):
            with stored.as_comprehension(to) as each:
                items = each.generators[0].iter
                return _collect(each, items, None, lambda: [outcome(each.elt)], "list", to, is_asyncio=True)
        case [ast.Starred(value=ast.ListComp() | ast.GeneratorExp() as each)]:
            if not bound_calls.active_parts_of_item(each, to):
                items = each.generators[0].iter
                return _collect(each, items, None, lambda: [outcome(each.elt)], "list", to, is_asyncio=True)
        case [ast.Starred(value=bound_calls.Name() as values)]:
            return _gather_values(values, outcome, to)
        case [bound_calls.Calls()]:
            pass
        case given if any(isinstance(each, ast.Starred | bound_calls.Calls) for each in given):
            raise to.refuse(
                node, "only an `async def` workflow can store calls. Write `gather(*(f(x) for x in items))`"
            )
        case _:
            pass
    to.require_thread()
    binder = bound_calls.Binder(to)
    calls = [binder.direct(each) for each in node.args]
    start = len(to.accesses)
    if isinstance(calls[0], bound_calls.Calls):
        found = _gather_items(calls[0], outcome, to)
    else:
        step, results = valued_branches([partial(outcome, each) for each in calls], "gather", node, to, is_asyncio=True)
        step.node.start_multiple_threads.group.starts_all = True
        found = Computed(tree.ListDisplay(results), generic(list, common(each.type for each in results)))
    if binder.values and any(each.is_mutation for each in to.accesses[start:]):
        to.has_shared_objects = True  # Two of the values may be one object.
    return found


def _gather_values(values: ast.expr, outcome: Callable[[ast.expr], Operand], to: Translator) -> Operand:
    name = f"%call-{len(to.threads)}"
    call, target = (ast.copy_location(ast.Name(name, each), values) for each in (ast.Load(), ast.Store()))
    comprehension = ast.copy_location(ast.ListComp(call, [ast.comprehension(target, values, [], 0)]), values)
    return _collect(comprehension, values, None, lambda: [outcome(call)], "list", to, is_asyncio=True)


def _gather_items(calls: bound_calls.Calls, outcome: Callable[[ast.expr], Operand], to: Translator) -> Operand:
    """An item that a condition has left out still has a thread, so that the runs of earlier releases can move."""
    row, target = (
        ast.copy_location(ast.Name(f"%row-{len(to.threads)}", each), calls) for each in (ast.Load(), ast.Store())
    )
    is_kept = ast.copy_location(ast.Compare(row, [ast.IsNot()], [ast.copy_location(ast.Constant(None), row)]), row)
    clause = ast.comprehension(target, calls.rows, [is_kept] if calls.has_gaps else [], 0)

    def element() -> list[Operand]:
        to.context.scope.bindings.update(calls.binder.own)
        calls.binder.restore([tree.Item(to.value(column), to.value(row)) for column in calls.columns])
        return [outcome(calls.call)]

    comprehension = ast.copy_location(ast.ListComp(calls.call, [clause]), calls)
    for name, stand_in in calls.last_values.items():
        variable = to.value(stand_in)
        assert isinstance(variable, ir.Variable)
        calls.scope.names[name] = variable
    with to.collecting() as block:
        results = _collect(comprehension, calls.rows, None, element, "list", to, is_asyncio=True)
    end = next(index for index, each in enumerate(block) if walker.contains(each, ir.Step))
    to.emit(*fuel.resumed(block[:end], 0, to), *block[end:])  # The arguments may have left little fuel.
    return results


# A branch for each item


def is_parallel(node: ast.expr, to: Translator) -> bool:
    """Whether the expression is a call of `parallel`."""
    return isinstance(node, ast.Call) and to.object_at(node.func) is primitives.parallel


@contextmanager
def _fan_out(
    target: ast.expr,
    items: ast.expr,
    limit: ast.expr | None,
    bindings: Counter[str],
    to: Translator,
    *,
    is_asyncio: bool = False,
) -> Generator[Variable]:
    """Translates the body of a thread that runs once for each item. Gives the variable with the list of items."""
    to.require_thread()
    iterable, at_once = [*to.operands([items, *filter(None, [limit])]), NONE][:2]
    listed, outer = to.temporary(), to.context.scope
    code = names.iterable_code(iterable, items, to)
    to.assign(listed, code if isinstance(items, bound_calls.Name) and items.is_own_list else ir.call("list", code))
    at_once, start = to.save(at_once), len(to.accesses)
    if isinstance(at_once, Known) and not (
        at_once.value is None or isinstance(at_once.value, int) and at_once.value > 0
    ):
        raise to.refuse(limit or items, "the limit must be None, or a whole number of at least 1")
    with new_thread(next_name(to), to) as thread:
        with to.within(scope=Scope(outer.source, bindings, outer, thread, outer.prefix and f"%{thread.name}.")):
            item = tree.Item(listed, tree.BranchIndex())
            to.emit(tree.Assign(own := names.loop_target(target, iterable, item, to), item))
            yield listed
    is_distinct = class_of(type_of(iterable)) in (dict, set, frozenset, range)
    # Only these collections have no equal items, so only then does `d[item] = …` write a different key in each branch.
    if is_distinct and isinstance(target, ast.Name) and bindings[target.id] == 1 and isinstance(own, ir.Variable):
        thread.own_item = own
    accesses = [each for each in sharing.accesses_since(start, thread, to) if each.variable is not listed]
    sharing.check([sharing.Branch(thread, accesses, is_repeated=True)], to, is_asyncio=is_asyncio)
    group = Node(start_multiple_threads={"thread_spec_name": thread.name, "group": {"starts_all": is_asyncio}})
    with after_waiters(items, to, is_asyncio=is_asyncio):
        step = to.step("parallel", group, items)
    to.argument(step, group.start_multiple_threads.group.count, ir.call("len", listed), "int")
    if not is_none(at_once):
        to.argument(step, group.start_multiple_threads.group.limit, to.code(at_once, items), "int")


def parallel_loop(node: ast.For, to: Translator) -> None:
    """`for item in parallel(items):` runs the body once for each item, each time with names of its own."""
    if node.orelse:
        raise to.refuse(
            node.orelse[0], "a parallel loop has no `break`, so it needs no `else`. Write this after the loop"
        )
    assert isinstance(node.iter, ast.Call)
    given, outer = bind_syntax(_LOOP_SIGNATURE, node.iter, to), to.context.scope
    own = bindings_of([node.target])
    for name in bindings_of(node.body).keys() - own.keys():
        owner = outer.owner_of(name)
        # A name that already has a value before the loop, or belongs to an outer function, is not the item's own.
        if owner is not None and (name in owner.names and name not in owner.expired or owner is not outer):
            own[name] = 0  # it stays the enclosing scope's, so all items share it
    bindings = Counter(
        {name: count for name, count in bindings_of([node.target, *node.body]).items() if own.get(name) != 0}
    )
    with _fan_out(node.target, given["items"], given.get("limit"), bindings, to):
        body = ir.Inlined()
        with to.within(block=body.body, item=body):
            to.statements(node.body)
        to.emit(body)
    for name in bindings.keys() & outer.bindings.keys():
        outer.expired[name] = f"each item of the parallel loop has its own {name!r}. {sharing.COLLECT}"


def parallel_comprehension(
    node: ast.ListComp | ast.SetComp | ast.DictComp | ast.GeneratorExp, kind: str, to: Translator
) -> Operand:
    call = node.generators[0].iter
    assert isinstance(call, ast.Call)
    given = bind_syntax(_LOOP_SIGNATURE, call, to)
    element = [node.key, node.value] if isinstance(node, ast.DictComp) else [node.elt]
    return _collect(node, given["items"], given.get("limit"), partial(to.operands, element), kind, to)


def _collect(
    node: ast.ListComp | ast.SetComp | ast.DictComp | ast.GeneratorExp,
    items: ast.expr,
    limit: ast.expr | None,
    element: Callable[[], list[Operand]],
    kind: str,
    to: Translator,
    *,
    is_asyncio: bool = False,
) -> Operand:
    """Each thread writes its own place in a list, so the results keep the order of the items.

    Before and after:

        [price(x) for x in parallel(items)]     results = [None] * len(items)
                                                for x in parallel(items): results[BRANCH_INDEX] = price(x)
    """
    clause, *others = node.generators
    if others:
        raise to.refuse(node, bound_calls.ONE_FOR)
    # A tuple around each result tells a result of None from an item that a condition has left out.
    results, outer, is_wrapped = to.temporary(), to.context.block, bool(clause.ifs) or kind == "dict"
    with _fan_out(clause.target, items, limit, bindings_of([clause.target]), to, is_asyncio=is_asyncio) as listed:
        outer.append(tree.Assign(results, tree.BinaryOp("*", tree.ListDisplay([None]), ir.call("len", listed))))
        with to.within(block=bound_calls.conditional_block(clause.ifs, to)):
            found = element()
            codes = [to.code(each, node) for each in found]
            to.masking.on_assignment(results, codes)
            result = tree.TupleDisplay(codes) if is_wrapped else codes[0]
            to.emit(tree.Assign(tree.Item(results, tree.BranchIndex()), result))
    hint = generic({"dict": dict, "set": set}.get(kind, list), *map(type_of, found))
    if not is_wrapped:
        return Computed(ir.call("set", results) if kind == "set" else results, hint)
    each = to.bind(to.local(), results)
    parts = [tree.Item(each, index) for index in range(len(codes))]
    unwrapped = tree.Pair(*parts) if kind == "dict" else parts[0]
    clauses = [tree.ForClause(each, results, [each])]
    return Computed(tree.Comprehension("list" if kind == "generator" else kind, unwrapped, clauses), hint)
