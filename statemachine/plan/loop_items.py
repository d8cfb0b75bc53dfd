"""Finds the names that say which item of a loop a step is for, as opposed to what it does with that item.

An item is the target of a `for`, a counter, a value taken out of a collection, or one that another item selects.
"""

import json
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from konik.statemachine.plan.compiled import Plan
from konik.statemachine.plan.dataflow import Dataflow, lists_in, local_name
from konik.statemachine.plan.reachability import Position


class LoopItems:
    """`positions` are those of the step and of the groups around it."""

    def __init__(self, plan: Plan, positions: Sequence[Position]) -> None:
        flows = [(flow, node) for spec, node in positions if (flow := plan.programs.dataflow_of(spec))]
        self._flows, self._reads, self._items = flows, dict[str, set[str]](), set[str]()
        self._locals = defaultdict[str, list[str]](list)
        for name in (name for flow, _ in flows for name in flow.temporaries if local_name(name)):
            self._locals[local_name(name)].append(name)
        self.visits = 0
        """The caller charges fuel for them."""

    def nearest(self, names: Iterable[str]) -> list[str]:
        """Returns the items from which these names are computed, without those that only lead to other items."""
        seen, pending = set[str](), sorted(names)
        self._classify(pending[:])
        while pending:
            if (name := pending.pop()) not in seen:
                seen.add(name)
                pending += () if name in self._items else self._reads[name]
        return sorted(seen & self._items)

    def _classify(self, pending: list[str]) -> None:
        readers, selected = defaultdict[str, list[str]](list), defaultdict[str, list[str]](list)
        mirrored: list[tuple[str, str]] = []
        while pending:
            if (name := pending.pop()) in self._reads:
                continue
            values = [value for flow, node in self._flows for value in _assigned_values(flow, node, name)]
            self._reads[name] = self._names(values)
            pending += self._reads[name]
            for each in self._reads[name]:
                readers[each].append(name)
            for part in lists_in(values):
                match part:
                    case (
                        ["next", _]
                        | ["index"]
                        | ["call", "next", *_]
                        | ["method", _, "pop" | "popleft" | "popitem", *_]
                    ):
                        self._items.add(name)
                    case ["inplace" | "binary", "+" | "-", counter, 1 | -1] if name in self._names(counter):
                        self._items.add(name)
                    case ["binary", "-", _, ["var" | "temporary", _] as index]:  # Such as `last - index`.
                        mirrored += [(name, each) for each in self._names(index)]
                    case ["item", _, index]:
                        for each in self._names(index):
                            selected[each].append(name)
        self._items |= {name for name, index in mirrored if index in self._items}
        varying = list(self._items)
        while varying:
            self._items.update(selected[name := varying.pop()])
            varying += readers.pop(name, ())

    def _names(self, code: Any) -> set[str]:
        found = set[str]()
        for part in lists_in(code):
            self.visits += 1
            match part:
                case ["var", str(name)]:
                    found.add(name)
                case ["temporary", str(name)]:
                    found.update(self._locals[name])
        return found


def _assigned_values(flow: Dataflow, node: str, name: str) -> Iterator[Any]:
    """The origin of an assignment begins with the JSON of its target and its value."""
    return (json.JSONDecoder().raw_decode(each)[0][1] for each in flow.origins(node, name) if each.startswith("[["))
