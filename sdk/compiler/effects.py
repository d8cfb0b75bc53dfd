"""Finds what a piece of IR can change, for the constructs whose order of evaluation depends on that."""

from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from konik.sdk.compiler import catalog, ir
from konik.sdk.compiler.ir import Block, Code

DEQUE_MUTATORS = frozenset({"appendleft", "extendleft", "popleft", "rotate"})
MUTATORS = DEQUE_MUTATORS.union(
    """
    append clear extend insert pop remove reverse sort popitem setdefault update add discard subtract
    difference_update intersection_update symmetric_difference_update
    """.split()
)


def nodes_of(block: Block) -> Iterator[Any]:
    """Every statement of a block, and every expression in them, at any depth."""
    pending = list(block)
    while pending:
        yield (node := pending.pop())
        if ir.is_literal(node) or isinstance(node, list | dict | ir.Sensitivity):
            pending += ir.parts_of(node)
        else:
            pending += [*ir.expressions_of(node), *(each for inner in ir.blocks_of(node) for each in inner)]


class Mutation(NamedTuple):
    receiver: Code
    member: str
    """The method that makes the change, such as `append` or `__setitem__`, or the field that is assigned."""


_IN_PLACE = {"+": "__iadd__", "-": "__isub__", "*": "__imul__", "|": "__ior__", "&": "__iand__", "^": "__ixor__"}


def mutations_of(node: Any) -> list[Mutation]:
    """The changes that this node itself can make to an object."""
    match node:
        case ["method", receiver, str(name), list(), dict()] if name in MUTATORS:
            return [Mutation(receiver, name)]
        case ["assign" | "let" | "delete", target, *_] | ir.For(target=target):
            return _stores(target)
        case ["inplace", str(symbol), receiver, other] if symbol in _IN_PLACE:
            # A number on the right rules out a collection on the left, except that `*=` repeats a list in place.
            is_arithmetic = symbol != "*" and isinstance(other, int | float)
            return [] if is_arithmetic else [Mutation(receiver, _IN_PLACE[symbol])]
        case ["call", "random.shuffle" | "next" as name, [receiver, *_], dict()]:
            return [Mutation(receiver, "__next__" if name == "next" else "__setitem__")]
        case _:
            return []


def _stores(target: Code) -> list[Mutation]:
    match target:
        case ["item", receiver, _]:
            return [Mutation(receiver, "__setitem__")]
        case ["attribute", receiver, str(name)]:
            return [Mutation(receiver, name)]
        case ["unpack" | "star", *targets]:
            return [mutation for each in targets for mutation in _stores(each)]
        case _:
            return []


def may_mutate(block: Block, functions: Mapping[str, Mapping[str, Any]]) -> bool:
    """Whether the code can change an object in place. `functions` are those of the module."""
    for node in nodes_of(block):
        match node:
            case ["function", str(id), list(), dict()] if id in functions:
                if may_mutate(functions[id]["body"], functions):
                    return True
            case ["method", _, str(name), list(), dict()] if name not in catalog.METHODS:
                return True  # The class of the value selects the method.
            case _:
                if mutations_of(node):
                    return True
    return False


def has_effects(block: Block, functions: Mapping[str, Mapping[str, Any]]) -> bool:
    """Whether the code can change an object, or assign to a name with `:=`."""
    for node in nodes_of(block):
        match node:
            # The compiler's own locals live within one expression, so no other code sees them change.
            case ["let", ir.Variable(name=name), _] if not name.startswith("%local"):
                return True
            case _:
                pass
    return may_mutate(block, functions)


def draws(block: Block, functions: Mapping[str, Mapping[str, Any]]) -> bool:
    """Whether the code can draw a random value."""
    for node in nodes_of(block):
        match node:
            case ["call", str(name), list(), dict()] if name.startswith(("random.", "uuid.uuid4")):
                return True
            case ["function", str(id), list(), dict()] if id in functions and draws(functions[id]["body"], functions):
                return True
            case _:
                pass
    return False
