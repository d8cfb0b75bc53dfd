"""Where a thread's code goes next.

The outcome of a node selects the next one: its edge after a success, `sink` after a failure, and `after_skip` after an
operator's skip. `advance` runs the programs from there, up to a step (`requests.py`) or a further failure. The thread
ends at its EXIT step, or with a failure that has no sink.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Protocol

from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.node_run_pb2 import Failure, LogLine, NodeRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_spec_pb2 import FailureEdge
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import version
from konik.statemachine.plan.clauses import Clauses
from konik.statemachine.plan.compiled import NodePlan, Plan
from konik.statemachine.runs import failures
from konik.statemachine.runs.failures import NodeFailed

type Advance = tuple[NodePlan, Failure | None, NodePlan | None]
"""The node at which programs have stopped, its failure if it has failed, and the first node that has logged."""


class Interpreter(Protocol):
    """Runs one thread's programs, in the run's heap or in a scratch heap. It raises their failures as NodeFailed."""

    logs: list[LogLine]

    def run(self, node: NodePlan, keeps_compensations: bool) -> str: ...

    def evaluate(self, assignment: VariableAssignment) -> VariableValue: ...


def advance(
    nodes: Mapping[str, NodePlan],
    node: NodePlan,
    may_run: Callable[[str], bool] | None,
    keeps_compensations: bool,
    programs: Interpreter,
) -> Advance:
    """Runs programs up to a step, a failure, or a program that `may_run` refuses."""
    logger = None
    while node.kind == Kind.NOP and (may_run is None or may_run(node.name)):
        try:
            following = nodes[programs.run(node, keeps_compensations)]
        except NodeFailed as error:
            return node, error.failure, logger
        if logger is None and programs.logs:
            logger = node
        node = following
    return node, None, logger


def after_skip(nodes: Mapping[str, NodePlan], step: NodePlan) -> NodePlan:
    """Returns the step whose edge the thread takes. A child workflow that did not start is not waited for."""
    return nodes[step.edges[0].sink] if step.kind == Kind.RUN_CHILD_WF and not step.node.run_child_wf.detached else step


def matching(edges: Iterable[FailureEdge], failure: Failure) -> list[FailureEdge]:
    classes = frozenset(failure.classes)
    return [edge for edge in edges if not edge.classes or not classes.isdisjoint(edge.classes)]


def sink(edges: Iterable[FailureEdge], is_true: Callable[[str], bool]) -> str | None:
    """Returns the program that gets a failure, given its `matching` edges. `is_true` tests a name of the thread."""
    return next((edge.sink_node_name for edge in edges if not edge.only_if or is_true(edge.only_if)), None)


def edges_for_late_undo(plan: Plan, node: NodePlan) -> list[FailureEdge]:
    """Returns the edge by which thread 0 compensates again, because a handler may have registered a further `undo`.

    The program that raises after the last compensation has no edges of its own.
    """
    is_last = node.kind == Kind.NOP and not node.node.failure_edges
    return plan.programs.clauses[plan.entrypoint.name].unwinding if is_last and plan.entrypoint.interrupts else []


def is_caught(plan: Plan, thread_spec: str, node: str, failure: Failure) -> bool:
    """Returns whether an `except` clause of the node's own thread would catch the failure, perhaps after `finally`.

    Python has no such limits and loses no value, so a clause for every exception does not prevent their holds.
    """
    if failures.is_undelivered_value(failure):
        return False
    edges = matching(plan.programs.clauses[thread_spec].around(node), failure)
    if holds_limit(plan, failure):
        return any(failures.LIMIT_EXCEEDED in edge.classes for edge in edges)
    return bool(edges)


def holds_limit(plan: Plan, failure: Failure) -> bool:
    return failures.is_limit(failure) and version.LARGE_RUNS.is_in(plan.programs.module.definitions.language)


def deferring_edge(plan: Plan, thread_spec: str, node: NodePlan, failure: Failure) -> FailureEdge | None:
    """Returns the edge by which an asyncio task would drop this failure, unless one of its clauses comes first."""
    edges = matching(node.node.failure_edges, failure) if plan.programs.clauses[thread_spec].defers_failures else []
    return edges[0] if edges and edges[0].only_if else None


def gives_way(step: NodePlan) -> bool:
    """Returns whether the step's failure only ends a batch of events, so that `clause_for` applies after it too."""
    return step.node.external_event.gives_way


def failed_step(plan: Plan, thread_spec: str, step: NodePlan, node_run: NodeRun) -> NodePlan:
    """Returns the step at which a failure is caught or rescued. For a batch that has returned, it is the first wait."""
    batch = plan.batches[thread_spec].get(step.name) if node_run.external_event.returned_batch else None
    return step if batch is None else plan.threads[thread_spec].nodes[batch.first]


def clause_for(clauses: Clauses, step: NodePlan, failure: Failure, *, is_cleanup: bool) -> str | None:
    """Returns the `except` clause that would have caught a handler's pending failure at a step that has succeeded.

    The step delivers its result, so that the code after it can register a compensation. The failure is then raised at
    the next step, or at the end of the `try` body if that comes first. A `try` inside clean-up does not get it.
    Neither does one that `undo` follows before the next step, because the clause would skip that registration.
    """
    undos = [] if step.kind == Kind.USER_TASK else list(filter(clauses.registers_undo, clauses.following(step.name)))
    of_batch = 1 if gives_way(step) else 0  # Its innermost clause is not the user's.
    for edge in matching(clauses.around(step.name)[of_batch:], failure):
        if not is_cleanup or edge.sink_node_name in clauses.outside_cleanup:
            if all(clauses.guards(edge.sink_node_name, each) for each in undos):
                return edge.sink_node_name
    return None
