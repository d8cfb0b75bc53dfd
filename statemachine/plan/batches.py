"""The calls of `Event.collect` in a thread, and the code that follows each.

The compiler writes a first wait, and then a loop around a wait that `gives_way`.
"""

import json
from collections.abc import Iterator
from functools import cached_property
from typing import Any

from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.statemachine.plan.batch_uses import receivers
from konik.statemachine.plan.clauses import Clauses
from konik.statemachine.plan.dataflow import lists_in, names_in, programs_of


class CollectCall:
    """One call of `collect`. `first` and `later` are the names of its two waits."""

    def __init__(self, spec: WfSpec, thread: str, clauses: Clauses, first: str, later: str) -> None:
        self._spec, self._thread, self._nodes = spec, thread, spec.thread_specs[thread].nodes
        self._clauses, self.first, self.later = clauses, first, later
        self.event = self._nodes[first].external_event.external_event_def_id.name
        self.end = self._nodes[later].failure_edges[0].sink_node_name
        """The program that leaves the loop when a later wait times out."""

    @cached_property
    def names(self) -> frozenset[str]:
        """The temporary in which the loop gathers the events."""
        return frozenset(names_in(self.code(self._nodes[self.later].outgoing_edges[0].sink_node_name)))

    @cached_property
    def statements(self) -> list[Any]:
        """All statements and expressions of the thread."""
        return list(lists_in([self.code(each) for each in sorted(self._nodes)]))

    @cached_property
    def reading(self) -> str:
        """An expression that decodes the event of a later wait as the loop does, and changes nothing."""
        code = self.code(self._nodes[self.later].outgoing_edges[0].sink_node_name)
        output = next((each for each in lists_in(code) if each[:1] == ["output"]), None)
        return json.dumps(["encode", ["compare", "is", output, None], "bool"])

    @cached_property
    def holders(self) -> set[str]:
        """The names that have all events of the batch at the next step."""
        found = set(self.names)
        statements, count = list(lists_in([self.code(each) for each in sorted(self._clauses.following(self.end))])), 0
        while count < len(found):
            count = len(found)
            for statement in statements:
                match statement:
                    case ["assign", target, value] | ["method", target, "append" | "extend", [value], _]:
                        if _is_whole(value, found):
                            found.update(names_in([target[:2]]))
        return found

    @cached_property
    def is_result(self) -> bool:
        """Whether the thread can return the events."""
        start = self._nodes[self.later].outgoing_edges[0].sink_node_name
        steps = receivers(self._spec, self._thread, start, self.names, in_finally=False)
        return any(each.HasField("exit") and not each.exit.HasField("restart") for each in steps)

    def time_limits(self) -> Iterator[tuple[str, Any]]:
        """Yields the clause of each enclosing `timeout`, innermost first, and the test on which it re-raises."""
        for edge in self._clauses.around(self.first):
            if edge.classes == ["DeadlineReached"]:
                tests = (each[1] for each in self.code(edge.sink_node_name) if each[0] == "if")
                yield edge.sink_node_name, next(tests, None)

    def code(self, name: str) -> list[Any]:
        """Returns the statements of a program, or the arguments of a step."""
        programs = list(programs_of(self._nodes[name]))
        return programs[0] if self._nodes[name].nop.program else programs


def batches_of(spec: WfSpec, thread: str, clauses: Clauses) -> dict[str, CollectCall]:
    """Returns the thread's batches by the names of both their waits."""
    nodes = spec.thread_specs[thread].nodes
    waits = {name: node for name, node in sorted(nodes.items()) if node.HasField("external_event")}
    later = {name for name, node in waits.items() if node.external_event.gives_way and node.failure_edges}
    found = {}
    for first in sorted(waits.keys() - later) if later else ():
        name = first
        for _ in range(3):  # The program that starts the list, the head of the loop, and its wait.
            name = next((edge.sink_node_name for edge in nodes[name].outgoing_edges), name)
        if name in later:
            found[first] = found[name] = CollectCall(spec, thread, clauses, first, name)
    return found


def _is_whole(value: Any, holders: set[str]) -> bool:
    """Returns whether the value has everything that one of the names has."""
    match value:
        case ["var", name]:
            return name in holders
        case ["inplace" | "binary", "+", *parts] | ["call", "list" | "sorted" | "tuple", parts, _]:
            return any(_is_whole(each, holders) for each in parts)
    return False
