"""Finds what a piece of IR can change, for the constructs whose order of evaluation depends on that."""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from konik.api.programs import tree, walker
from konik.sdk.compiler import catalog, ir

DEQUE_MUTATORS = frozenset({"appendleft", "extendleft", "popleft", "rotate"})
MUTATORS = DEQUE_MUTATORS.union(
    """
    append clear extend insert pop remove reverse sort popitem setdefault update add discard subtract
    difference_update intersection_update symmetric_difference_update
    """.split()
)


Functions = Mapping[str, tree.FunctionDefinition]


def nodes_with_branches(code: walker.Code, threads: Sequence[ir.Thread]) -> Iterator[tree.Node]:
    """Yields the nodes of the code, and of the threads that it starts."""
    for node in walker.walk(code):
        yield node
        for thread in branches_of(node, threads) if isinstance(node, ir.Step) else ():
            yield from nodes_with_branches(thread.body, threads)


def branches_of(step: ir.Step, threads: Sequence[ir.Thread]) -> list[ir.Thread]:
    started = step.node.start_multiple_threads
    return [each for each in threads if each.name in (started.thread_spec_name, *started.group.branches)]


class Mutation(NamedTuple):
    receiver: tree.Expression
    member: str
    """The method that makes the change, such as `append` or `__setitem__`, or the field that is assigned."""


_IN_PLACE = {"+": "__iadd__", "-": "__isub__", "*": "__imul__", "|": "__ior__", "&": "__iand__", "^": "__ixor__"}


def mutations_of(node: tree.Node) -> list[Mutation]:
    """The changes that this node itself can make to an object."""
    match node:
        case tree.MethodCall(receiver, name) if name in MUTATORS:
            return [Mutation(receiver, name)]
        case tree.Assign(target) | tree.Let(target) | tree.Delete(target) | ir.For(target=target):
            return _stores(target)
        case tree.InPlaceOp(symbol, receiver, other) if symbol in _IN_PLACE:
            # A number on the right rules out a collection on the left, except that `*=` repeats a list in place.
            is_arithmetic = symbol != "*" and isinstance(other, int | float)
            return [] if is_arithmetic else [Mutation(receiver, _IN_PLACE[symbol])]
        case tree.BuiltInCall("random.shuffle" | "next" as name, [receiver, *_]):
            return [Mutation(receiver, "__next__" if name == "next" else "__setitem__")]
        case _:
            return []


def _stores(target: tree.Node) -> list[Mutation]:
    match target:
        case tree.Item(receiver):
            return [Mutation(receiver, "__setitem__")]
        case tree.Attribute(receiver, name):
            return [Mutation(receiver, name)]
        case tree.Unpack() | tree.StarTarget():
            return [mutation for each in walker.children(target) for mutation in _stores(each)]
        case _:
            return []


def _nodes_with_calls(code: walker.Code, functions: Functions) -> Iterator[tree.Node]:
    for node in walker.walk(code):
        yield node
        if isinstance(node, tree.FunctionCall) and node.function_id in functions:
            yield from _nodes_with_calls(functions[node.function_id].body, functions)


def may_mutate(code: walker.Code, functions: Functions) -> bool:
    """Whether the code can change an object in place. Any method of the user's can: the value's class selects it."""
    nodes = _nodes_with_calls(code, functions)
    return any(mutations_of(x) or (isinstance(x, tree.MethodCall) and x.name not in catalog.METHODS) for x in nodes)


def has_effects(code: walker.Code, functions: Functions) -> bool:
    """Whether the code can change an object, or assign to a name with `:=`."""
    names = [each.target.name for each in walker.find(code, tree.Let) if isinstance(each.target, ir.Variable)]
    # The compiler's own locals live within one expression, so no other code sees them change.
    return any(not name.startswith("%local") for name in names) or may_mutate(code, functions)


def is_repeatable(code: walker.Code, functions: Functions) -> bool:
    """Whether the code has no effects, and draws no random value."""
    calls = (each for each in _nodes_with_calls(code, functions) if isinstance(each, tree.BuiltInCall))
    return not has_effects(code, functions) and not any(x.name.startswith(("random.", "uuid.uuid4")) for x in calls)
