"""Finds the names that say which item of a loop a step is for, as opposed to what it does with that item.

An item is the target of a `for`, a counter, a value taken out of a collection, or one that another item selects.
An item that this misses cannot let a run move unasked, because a call with other arguments needs a consent anyway.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence

from konik.api.programs import tree
from konik.api.programs.walker import Code, closure, walk
from konik.statemachine.moves.analysis.reachability import Position
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.plan.dataflow import ANONYMOUS, local_name


class LoopItems:
    """`positions` are those of the step and of the groups around it."""

    def __init__(self, plan: Plan, positions: Sequence[Position]) -> None:
        flows = [(flow, node) for spec, node in positions if (flow := plan.programs.dataflow_of(spec))]
        self._flows, self._reads, self._items = flows, dict[str, set[str]](), set[str]()
        self._locals = defaultdict[str, list[str]](list)
        for name in (name for flow, _ in flows for name in flow.temporaries if local_name(name)):
            self._locals[ANONYMOUS + local_name(name)].append(name)
        self.visits = 0
        """The caller charges fuel for them."""

    def nearest(self, names: Iterable[str]) -> list[str]:
        """Returns the items from which these names are computed, without those that only lead to other items."""
        starts = sorted(names)
        self._classify(starts[:])
        reached = closure(starts, lambda name: () if name in self._items else self._reads[name])
        return sorted(self._items.intersection(reached))

    def _classify(self, pending: list[str]) -> None:
        readers, selected = defaultdict[str, list[str]](list), defaultdict[str, list[str]](list)
        mirrored: list[tuple[str, str]] = []
        while pending:
            if (name := pending.pop()) in self._reads:
                continue
            values = [value for flow, node in self._flows for _, value in flow.assignments(node, name)]
            self._reads[name] = self._names(values)
            pending += self._reads[name]
            for each in self._reads[name]:
                readers[each].append(name)
            for part in self._parts(values):
                match part:
                    case (
                        tree.BranchIndex()
                        | tree.BuiltInCall("next")
                        | tree.MethodCall(_, "pop" | "popleft" | "popitem")
                    ):
                        self._items.add(name)
                    case tree.InPlaceOp("+" | "-", counter, 1 | -1) | tree.BinaryOp("+" | "-", counter, 1 | -1):
                        self._items |= {name} & self._names(counter)
                    case tree.BinaryOp("-", _, tree.Var() as offset):  # Such as `last - index`.
                        mirrored += [(name, each) for each in self._names(offset)]
                    case tree.Item(_, index):
                        for each in self._names(index):
                            selected[each].append(name)
        self._items |= {name for name, index in mirrored if index in self._items}
        varying = list(self._items)
        while varying:
            self._items.update(selected[name := varying.pop()])
            varying += readers.pop(name, ())

    def _parts(self, code: Code) -> Iterator[tree.Node]:
        return walk(code)

    def _names(self, code: Code) -> set[str]:
        found = set[str]()
        for part in self._parts(code):
            self.visits += 1
            if isinstance(part, tree.Var):
                found.update(self._locals[part.name] if part.name.startswith(ANONYMOUS) else [part.name])
        return found
