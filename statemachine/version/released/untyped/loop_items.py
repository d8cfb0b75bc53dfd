"""The items of loops. Each list costs a unit of fuel."""

from collections.abc import Iterator
from typing import Any, override

from konik.api.programs import tree
from konik.api.programs.walker import Code
from konik.statemachine.moves.analysis.loop_items import LoopItems
from konik.statemachine.plan.dataflow import ANONYMOUS
from konik.statemachine.version.released.untyped.lists import lists_in


class UntypedLoopItems(LoopItems):
    @override
    def _parts(self, code: Code) -> Iterator[tree.Node]:
        return iter([code]) if isinstance(code, tree.Var) else map(_as_node, lists_in(code))


def _as_node(part: Any) -> tree.Node:
    """The parts of the node stay lists."""
    match part:
        case ["var" | "temporary" as kind, str(name)]:
            return tree.Var(name if kind == "var" else ANONYMOUS + name)
        case ["next", _] | ["index"] | ["call", "next", *_] | ["method", _, "pop" | "popleft" | "popitem", *_]:
            return tree.BranchIndex()
        case ["binary", "-", left, ["var" | "temporary" as kind, name]]:
            return tree.BinaryOp("-", left, tree.Var(name if kind == "var" else ANONYMOUS + name))
        case ["inplace" | "binary", operator, left, right]:
            return tree.InPlaceOp(operator, left, right)
        case ["item", owner, index]:
            return tree.Item(owner, index)
    return tree.UnknownForm(part)
