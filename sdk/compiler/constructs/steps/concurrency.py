"""Concurrent branches: `parallel()` in its three forms, and `asyncio.gather()`.

Each branch is a thread, and one node starts a group of them and waits for all. `sharing.py` decides which variables
they may share.

    await gather(a(), b())          GROUP(x = a(); y = b()); [x, y]

    for item in parallel(items):    listed = list(items)
        ship(item)                  GROUP(ship(listed[n]) for n in range(len(listed)))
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
from konik.sdk.compiler.constructs.common import fuel, names, stand_ins
from konik.sdk.compiler.constructs.common.arguments import bind_syntax, keywords_of
from konik.sdk.compiler.constructs.steps import bound_calls, compensation
from konik.sdk.compiler.constructs.steps.asyncio_waits import after_waiters
from konik.sdk.compiler.constructs.steps.deadlines import awaited
from konik.sdk.compiler.source import bindings_of
from konik.sdk.compiler.translation.operands import NONE, Computed, Known, Operand, Scope, is_none, type_of
from konik.sdk.compiler.translation.translator import Translator, expression
from konik.sdk.compiler.types import class_of, common, generic
from konik.sdk.language import primitives

Comprehension = ast.ListComp | ast.SetComp | ast.DictComp | ast.GeneratorExp
_Outcome = Callable[[ast.expr], Operand]
_LOOP_SIGNATURE = Signature(
    [Parameter("items", Parameter.POSITIONAL_ONLY), Parameter("limit", Parameter.KEYWORD_ONLY, default=None)]
)


@contextmanager
def new_thread(to: Translator, handler: str = "") -> Generator[ir.Thread]:
    """Translates into a child of the current thread. Its failures and time limits are the business of the parent."""
    name = handler or f"parallel-{sum(each.name.startswith('parallel-') for each in to.threads) + 1}"
    thread = ir.Thread(name, to.require_thread(), is_handler=bool(handler))
    to.threads.append(thread)
    changes = {"can_return": False, "in_loop": False, "item": None, "deadline": None, "is_shielded": False}
    blocks = {"blocks": (), "outer_blocks": () if handler else (*to.context.outer_blocks, *to.context.blocks)}
    with to.within(thread=thread, block=thread.body, is_conditional=True, cancellations=(), **blocks, **changes):
        to.announce()
        yield thread
    exit = exit_step(to)
    if thread.result is not None:
        reply, described = thread.result
        code = ir.Sensitivity(reply, True) if thread.is_result_masked else reply
        to.argument(exit, exit.node.exit.return_content, code, described, maskable=thread.is_result_masked)
    compensation.guard(thread, exit, to)


def exit_step(to: Translator) -> ir.Step:
    return ir.Step(f"{to.steps}-exit-EXIT", Node(exit=ExitNode()))


# A fixed number of branches


def group_step(threads: Sequence[str], label: str, node: ast.AST, to: Translator) -> ir.Step:
    group = Node(start_multiple_threads={"thread_spec_name": threads[0], "group": {"branches": threads}})
    return to.step(label, group, node)


@contextmanager
def branch(branches: list[sharing.Branch], to: Translator, items: ir.Variable | None = None) -> Generator[ir.Thread]:
    """Translates into a new thread, and adds it to the branches. With `items`, it runs once for each of those."""
    start = len(to.accesses)
    with new_thread(to) as thread:
        yield thread
    accesses = [each for each in sharing.accesses_since(start, thread, to) if each.variable is not items]
    branches.append(sharing.Branch(thread, accesses, is_repeated=items is not None))


def parallel_block(call: ast.Call, body: Sequence[ast.stmt], to: Translator) -> None:
    """`with parallel():` runs each statement in a thread."""
    if call.args or call.keywords:
        raise to.refuse(call, "`with parallel():` takes no arguments. For items, write `for item in parallel(items):`")
    branches: list[sharing.Branch] = []
    for each in body:
        with branch(branches, to):
            to.statements([each])
    sharing.refuse_sequences(body, branches, sharing.check(branches, to))
    group_step([each.thread.name for each in branches], "parallel", call, to)


def valued_branches(
    values: Sequence[Callable[[], Operand]], label: str, node: ast.AST, to: Translator, *, is_asyncio: bool = False
) -> tuple[ir.Step, list[ir.Variable]]:
    """Branches that each store a value in the parent thread."""
    results, branches = [to.temporary() for _ in values], list[sharing.Branch]()
    for result, value in zip(results, values, strict=True):
        with branch(branches, to):
            to.assign(result, to.code(found := value(), node))
            result.type = type_of(found)
    sharing.check(branches, to, is_asyncio=is_asyncio)
    with after_waiters(node, to, is_asyncio=is_asyncio):
        return group_step([each.thread.name for each in branches], label, node, to), results


def gather(node: ast.Call, to: Translator) -> Operand:
    keywords = keywords_of(node, to)
    catches = expression(keywords.pop("return_exceptions"), to) if "return_exceptions" in keywords else Known(False)
    if keywords or not isinstance(catches, Known):
        raise to.refuse(node, "asyncio.gather() takes one keyword, `return_exceptions=True`")

    is_unused = node.func is to.context.unused

    def result_of(call: ast.expr) -> Operand:
        found = awaited(call, to)
        if not is_unused:
            return found
        to.discard(found)  # Decoding a result that is lost would hold the run.
        return Known(None)

    def outcome(call: ast.expr) -> Operand:
        if not catches.value:
            return result_of(call)
        result, error = to.temporary(), to.temporary()
        with to.collecting() as body:
            to.assign(result, to.code(result_of(call), call))
        to.emit(ir.Try(body, [ir.Handler(["Exception"], error, [tree.Assign(to.bind(result, error), error)])]))
        return Computed(result)

    with to.collecting() as block:
        found = _gather(node, outcome, to)
    to.emit(*block)
    is_several = len(node.args) > 1 or any(isinstance(x, ast.Starred | bound_calls.Calls) for x in node.args)
    if is_several and not catches.value:
        # The groups of its arguments come first.
        *_, step = (x for x in block if isinstance(x, ir.Step) and x.node.start_multiple_threads.group.starts_all)
        step.is_plain_gather = True
    return found


def _gather(node: ast.Call, outcome: _Outcome, to: Translator) -> Operand:
    match node.args:
        case []:
            return Computed(tree.ListDisplay([]), list)
        case [ast.Starred(value=ast.ListComp() | ast.GeneratorExp() as each)]:
            if not bound_calls.active_parts_of_item(each, to):
                return _gather_each(each, outcome, to)
        case [ast.Starred(value=stand_ins.Name() as values)]:
            return _gather_each(_over(values, f"%call-{len(to.threads)}"), outcome, to)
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


def _gather_each(calls: ast.ListComp | ast.GeneratorExp, outcome: _Outcome, to: Translator) -> Operand:
    return _collect(calls, calls.generators[0].iter, None, lambda: [outcome(calls.elt)], "list", to, is_asyncio=True)


def _over(items: ast.expr, name: str, *, skips_none: bool = False) -> ast.ListComp:
    """Returns `[name for name in items]`."""
    item = ast.Name(name, ast.Load())
    tests: list[ast.expr] = [ast.Compare(item, [ast.IsNot()], [ast.Constant(None)])] if skips_none else []
    found = ast.ListComp(item, [ast.comprehension(ast.Name(name, ast.Store()), items, tests, 0)])
    return ast.fix_missing_locations(ast.copy_location(found, items))


def _gather_items(calls: bound_calls.Calls, outcome: _Outcome, to: Translator) -> Operand:
    """An item that a condition has left out still has a thread, so that the runs of earlier releases can move."""

    def of_row(row: ast.expr) -> Operand:
        to.context.scope.bindings.update(calls.binder.own)
        calls.binder.restore([tree.Item(to.value(column), to.value(row)) for column in calls.columns])
        return outcome(calls.call)

    for name, stand_in in calls.last_values.items():
        variable = to.value(stand_in)
        assert isinstance(variable, ir.Variable)
        calls.scope.names[name] = variable
    with to.collecting() as block:
        results = _gather_each(_over(calls.rows, f"%row-{len(to.threads)}", skips_none=calls.has_gaps), of_row, to)
    end = next(index for index, each in enumerate(block) if walker.contains(each, ir.Step))
    to.emit(*fuel.resumed(block[:end], 0, to), *block[end:])  # The arguments may have left little fuel.
    return results


# A branch for each item


def is_parallel(node: ast.expr, to: Translator) -> bool:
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
) -> Generator[ir.Variable]:
    """Translates the body of a thread that runs once for each item. Gives the variable with the list of items."""
    to.require_thread()
    iterable, at_once = [*to.operands([items, *filter(None, [limit])]), NONE][:2]
    listed, outer = to.temporary(), to.context.scope
    code = names.iterable_code(iterable, items, to)
    to.assign(listed, code if isinstance(items, stand_ins.Name) and items.is_own_list else ir.call("list", code))
    at_once, branches = to.save(at_once), list[sharing.Branch]()
    if isinstance(at_once, Known) and (most := at_once.value) is not None and not (isinstance(most, int) and most > 0):
        raise to.refuse(limit or items, "the limit must be None, or a whole number of at least 1")
    with branch(branches, to, listed) as thread:
        with to.within(scope=Scope(outer.source, bindings, outer, thread, outer.prefix and f"%{thread.name}.")):
            item = tree.Item(listed, tree.BranchIndex())
            to.emit(tree.Assign(own := names.loop_target(target, iterable, item, to, ()), item))
            yield listed
    is_distinct = class_of(type_of(iterable)) in (dict, set, frozenset, range)
    # Only these collections have no equal items, so only then does `d[item] = …` write a different key in each branch.
    if is_distinct and isinstance(target, ast.Name) and bindings[target.id] == 1 and isinstance(own, ir.Variable):
        thread.own_item = own
    sharing.check(branches, to, is_asyncio=is_asyncio)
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
    bindings = bindings_of([node.target, *node.body])
    for name in bindings.keys() - bindings_of([node.target]).keys():
        owner = outer.owner_of(name)
        # A name that already has a value before the loop, or belongs to an outer function, is not the item's own.
        if owner is not None and (name in owner.names and name not in owner.expired or owner is not outer):
            del bindings[name]  # it stays the enclosing scope's, so all items share it
    with _fan_out(node.target, given["items"], given.get("limit"), bindings, to):
        body = ir.Inlined()
        with to.within(block=body.body, item=body):
            to.statements(node.body)
        to.emit(body)
    for name in bindings.keys() & outer.bindings.keys():
        outer.expired[name] = f"each item of the parallel loop has its own {name!r}. {sharing.COLLECT}"


def element_parts(node: Comprehension, to: Translator) -> list[ast.expr]:
    """Returns the element of a comprehension, or its key and value."""
    match node:
        case ast.DictComp(key, ast.expr() as value):
            return [key, value]
        case ast.DictComp():
            raise to.refuse(node, "`**` is not supported in this comprehension. Add `for key, value in ….items()`")
        case _ if isinstance(node.elt, ast.Starred):
            raise to.refuse(node, "`*` is not supported in this comprehension. Add a further `for` over the items")
        case _:
            return [node.elt]


def parallel_comprehension(node: Comprehension, kind: str, to: Translator) -> Operand:
    call = node.generators[0].iter
    assert isinstance(call, ast.Call)
    given = bind_syntax(_LOOP_SIGNATURE, call, to)
    element = element_parts(node, to)
    return _collect(node, given["items"], given.get("limit"), partial(to.operands, element), kind, to)


def _collect(
    node: Comprehension,
    items: ast.expr,
    limit: ast.expr | None,
    element: Callable[[], list[Operand]],
    kind: str,
    to: Translator,
    *,
    is_asyncio: bool = False,
) -> Operand:
    """Each thread writes its own place in a list, so the results keep the order of the items.

    [price(x) for x in parallel(items)]     listed = list(items); results = [None] * len(listed)
                                            GROUP(results[n] = price(listed[n]) for n in range(len(listed)))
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
