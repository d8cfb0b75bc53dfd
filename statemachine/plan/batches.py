"""The calls of `Event.collect` in a thread, and the code that follows each.

The compiler writes a first wait, and then a loop around a wait that `gives_way`.
"""

from collections.abc import Iterator
from functools import cached_property

from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.programs import tree
from konik.api.programs.serialization import dump, stored
from konik.api.programs.walker import Code, find
from konik.statemachine.plan.node_code import code_of
from konik.statemachine.plan.programs import Programs


class CollectCall:
    """One call of `collect`. `first` and `later` are the names of its two waits."""

    def __init__(self, spec: WfSpec, thread: str, programs: Programs, first: str, later: str) -> None:
        self._spec, self._thread, self._nodes = spec, thread, spec.thread_specs[thread].nodes
        self._clauses, self._search, self._uses = programs.clauses[thread], programs.search, programs.batch_uses
        self.first, self.later = first, later
        self.event = self._nodes[first].external_event.external_event_def_id.name
        self.end = self._nodes[later].failure_edges[0].sink_node_name
        """The program that leaves the loop when a later wait times out."""

    @cached_property
    def names(self) -> frozenset[str]:
        """The temporary in which the loop gathers the events."""
        return frozenset(self._search.names_in(self.code(self._nodes[self.later].outgoing_edges[0].sink_node_name)))

    @cached_property
    def assignments(self) -> list[tree.Assign]:
        """All assignments of the thread."""
        return find([self.code(each) for each in sorted(self._nodes)], tree.Assign)

    @cached_property
    def reading(self) -> str:
        """An expression that decodes the event of a later wait as the loop does, and changes nothing."""
        code = self.code(self._nodes[self.later].outgoing_edges[0].sink_node_name)
        output = next(reversed(find(code, tree.StepOutput)), None)
        return dump(tree.Encode(tree.Compare("is", output, None), "bool"))

    @cached_property
    def holders(self) -> set[str]:
        """The names that have all events of the batch at the next step."""
        found = set(self.names)
        statements, count = (
            list(self._search.walk([self.code(each) for each in sorted(self._clauses.following(self.end))])),
            0,
        )
        while count < len(found):
            count = len(found)
            for statement in statements:
                match statement:
                    case tree.Assign(target, value) if _is_whole(value, found):
                        found.update(self._search.names_in(_owner(target)))
                    case tree.MethodCall(receiver, "append" | "extend", [value]) if _is_whole(value, found):
                        found.update(self._search.names_in(_owner(receiver)))
        return found

    @cached_property
    def is_result(self) -> bool:
        """Whether the thread can return the events."""
        start = self._nodes[self.later].outgoing_edges[0].sink_node_name
        steps = self._uses.receivers(self._spec, self._thread, start, self.names, in_finally=False)
        return any(each.HasField("exit") and not each.exit.HasField("restart") for each in steps)

    def time_limits(self) -> Iterator[tuple[str, tree.Expression]]:
        """Yields the clause of each enclosing `timeout`, innermost first, and the test on which it re-raises."""
        for edge in self._clauses.around(self.first):
            if edge.classes == ["DeadlineReached"]:
                tests = (each.test for each in self.code(edge.sink_node_name) if isinstance(each, tree.If))
                yield edge.sink_node_name, next(tests, None)

    def code(self, name: str) -> list[tree.Statement | tree.Encode]:
        return code_of(self._nodes[name])


def batches_of(spec: WfSpec, thread: str, programs: Programs) -> dict[str, CollectCall]:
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
            found[first] = found[name] = CollectCall(spec, thread, programs, first, name)
    return found


def _owner(changed: Code) -> Code:
    """Returns a name as it is, and otherwise the first operand, such as `a` for `a[i]`, `a.b` or `a.get(i)`."""
    return stored(changed)[1:2] if isinstance(changed, tree.Node) and not isinstance(changed, tree.Var) else changed


def _is_whole(value: tree.Expression, holders: set[str]) -> bool:
    """Returns whether the value has everything that one of the names has."""
    match value:
        case tree.Var(name):
            return name in holders
        case tree.InPlaceOp("+", left, right) | tree.BinaryOp("+", left, right):
            return _is_whole(left, holders) or _is_whole(right, holders)
        case tree.BuiltInCall("list" | "sorted" | "tuple", parts):
            return any(_is_whole(each, holders) for each in parts)
    return False
