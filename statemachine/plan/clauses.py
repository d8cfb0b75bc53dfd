"""The `try` statements around the nodes of a thread, as its failure edges show them."""

from collections.abc import Iterator
from functools import cached_property
from typing import Final

from konik.api.pb.wf_spec_pb2 import FailureEdge, Node, ThreadSpec
from konik.api.programs import tree
from konik.api.programs.serialization import parse_block
from konik.api.programs.walker import Code, find

UNDO_STACK: Final = "%undo-"
"""The prefix of the compiler's names for the lists of compensations."""


class Clauses:
    """An `except` clause is identified by the name of its first node."""

    def __init__(self, thread: ThreadSpec) -> None:
        self._nodes = thread.nodes
        self.defers_failures = thread.HasField("awaited")
        """Whether the thread is an asyncio task whose failure waits for its `await`."""
        self._around: dict[str, list[FailureEdge]] = {}
        self._has_undo: dict[str, bool] = {}

    def around(self, node: str) -> list[FailureEdge]:
        """Returns the edges to the `except` clauses of all `try` statements that contain the node, innermost first."""
        if node not in self._around:
            self._around[node] = [edge for edge in self.edges(node) if not edge.only_if and not is_finally(edge)]
        return self._around[node]

    def edges(self, node: str) -> Iterator[FailureEdge]:
        """A node lists no edge after one that matches everything. The sink of that edge has the outer ones."""
        seen = set()
        while node not in seen:
            seen.add(node)
            yield from (edges := self._nodes[node].failure_edges)
            if edges and not edges[-1].classes and not edges[-1].only_if:
                node = edges[-1].sink_node_name

    def guards(self, clause: str, node: str) -> bool:
        """Returns whether the node is in the body of the clause's `try` statement."""
        return any(edge.sink_node_name == clause for edge in self.around(node))

    def following(self, step: str) -> set[str]:
        """Returns the nodes that can follow a step's success, up to and including the next steps outside `finally`."""
        found: set[str] = set()
        pending = [step]
        while pending:
            new = {edge.sink_node_name for edge in self._nodes[pending.pop()].outgoing_edges} - found
            found |= new
            pending += (name for name in new if _is_passed(self._nodes[name]))
        return found

    def registers_undo(self, node: str) -> bool:
        if node not in self._has_undo:
            self._has_undo[node] = any(undo_calls(parse_block(self._nodes[node].nop.program)))
        return self._has_undo[node]

    def reacts(self, node: str, classes: frozenset[str]) -> bool:
        """Returns whether a failure with these classes at the node would run an `except` or `finally` clause."""
        edges = (edge for edge in self._nodes[node].failure_edges if not edge.only_if)
        return any(not edge.classes or not classes.isdisjoint(edge.classes) for edge in edges)

    @cached_property
    def unwinding(self) -> list[FailureEdge]:
        """The edge to the thread's compensations, if it has any. Its `only_if` is their stack."""
        if self.defers_failures:
            return []
        nodes = [self._nodes[name] for name in sorted(self._nodes)]
        exits = [node for node in nodes if node.HasField("exit")]  # Code that never returns has none.
        return [edge for node in (*exits, *nodes) for edge in node.failure_edges if edge.only_if][:1]

    @cached_property
    def outside_cleanup(self) -> frozenset[str]:
        """The clauses that guard a step which is never shielded. Their `try` statements are not part of clean-up."""
        steps = (
            name
            for name, node in self._nodes.items()
            if not (node.HasField("nop") or node.shielded or node.HasField("shielded_if"))
        )
        return frozenset(edge.sink_node_name for name in steps for edge in self.around(name))

    @cached_property
    def first_of_cleanup(self) -> frozenset[str]:
        """The programs with which a `finally` clause or the compensations start. No program is marked as shielded."""
        edges = (edge for node in self._nodes.values() for edge in node.failure_edges)
        pending = {edge.sink_node_name for edge in edges if edge.only_if or is_finally(edge)}
        found: set[str] = set()
        while pending := {name for name in pending - found if self._nodes[name].HasField("nop")}:
            found |= pending
            pending = {edge.sink_node_name for name in pending for edge in self._nodes[name].outgoing_edges}
        return frozenset(found)

    @cached_property
    def after_abort(self) -> frozenset[str]:
        """The nodes that a thread reaches only through an `except` clause that can catch an abort."""
        pending = [name for name, node in self._nodes.items() if node.HasField("entrypoint")]
        unreached = set(self._nodes) - set(pending)
        while pending:
            node = self._nodes[pending.pop()]
            failed = (edge for edge in node.failure_edges if not _catches_abort(edge))
            sinks = {edge.sink_node_name for edge in node.outgoing_edges} | {edge.sink_node_name for edge in failed}
            following = unreached & sinks
            unreached -= following
            pending += following
        return frozenset(name for name in unreached if not self._nodes[name].HasField("exit"))


def undo_calls(code: Code) -> Iterator[tree.MethodCall]:
    """Yields the calls that the compiler writes for `undo`."""
    for call in find(code, tree.MethodCall):
        if call.name == "append" and isinstance(call.receiver, tree.Var) and call.receiver.name.startswith(UNDO_STACK):
            yield call


def _is_passed(node: Node) -> bool:
    """Returns whether a thread with a pending failure passes the node without raising it."""
    return node.HasField("nop") or node.shielded


def is_finally(edge: FailureEdge) -> bool:
    """The compiler names the first node of a `finally` clause like `3-finally-NOP`."""
    return not edge.classes and edge.sink_node_name.partition("-")[2].startswith("finally-")


def _catches_abort(edge: FailureEdge) -> bool:
    # A `finally` block and the compensations both run after an abort, but neither of them stops it.
    return (not edge.classes or "Aborted" in edge.classes) and not edge.only_if and not is_finally(edge)
