"""What becomes of a batch of events that an abort, a deadline or the failure of a handler cuts short.

If the code can still process the batch, the wait times out, and the failure is raised at the next step. Otherwise the
wait itself raises it, and the events return to their queue. The thread then continues as if the first wait had failed.
"""

import json
from typing import Any

from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.node_run_pb2 import Failure, NodeRun
from konik.statemachine import version
from konik.statemachine.engines.python.kernel import flow
from konik.statemachine.engines.python.live.control import abort, handler_failures
from konik.statemachine.engines.python.live.evaluation import evaluator
from konik.statemachine.plan.batches import CollectCall
from konik.statemachine.plan.compiled import NodePlan
from konik.statemachine.runs import failures, node_type, wf_runs
from konik.statemachine.runs.events import open_batches
from konik.statemachine.runs.events.external_events import Unclaimed
from konik.statemachine.runs.node_type import WARNING, At
from konik.statemachine.runs.variables import Scope
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.values.expressions.evaluate import evaluate


def require_time(at: At) -> None:
    """Fails a wait that a hold has kept beyond its deadline. Its event could fill a batch that no step will get."""
    if flow.gives_way(at.plan) and (batch := _batch(at)) is not None and open_batches.size(at):
        if _is_overdue(at, batch) and not _survives_deadline(at, batch):
            raise failures.NodeFailed(failures.not_in_time(at.plan.node))


def require_readable(at: At, event: Unclaimed) -> None:
    """Ends a batch before an event that does not fit its type. That event then fails the next wait, and only itself."""
    if flow.gives_way(at.plan) and (batch := _batch(at)) is not None and open_batches.size(at):
        with evaluator(at.run, at.thread.number) as programs:
            programs.host.step_output = event.load(at.run).content
            try:
                programs.evaluate(VariableAssignment(program=batch.reading))
            except failures.NodeFailed:
                raise failures.NodeFailed(failures.not_in_time(at.plan.node)) from None


def on_taken(at: At, arrival: bytes) -> None:
    """Notes the event that a wait has just claimed. A batch that lacks its first event cannot return."""
    if (batch := _batch(at)) is not None and version.RETURNED_BATCHES.is_active(at.run.context.txn):
        if at.plan.name == batch.first:
            open_batches.close(at)
        if at.plan.name == batch.first or open_batches.size(at):
            open_batches.add(at, at.work, arrival)


def on_left(at: At) -> None:
    """Closes a batch that is full."""
    if _batch(at) is not None and not flow.gives_way(node_type.current_node(at.run, at.thread).plan):
        open_batches.close(at)


def on_child_result(at: At) -> None:
    """Warns if a child's batch arrives together with a failure. The child has completed, so the batch cannot return."""
    is_failing = at.thread.HasField("pending_failure") or at.run.threads[0].HasField("pending_failure")
    if is_failing and version.RETURNED_BATCHES.is_active(at.run.context.txn) and not abort.is_cleanup(at):
        for event in _events_in_result(at):
            text = (
                f"The child workflow has returned a batch of the event {event}, but this run is about to raise an "
                "exception. The events do not return to their queue. Process them in the child, or in `finally`"
            )
            at.node_run.logs.add(level=WARNING, text=text, place=next(iter(at.plan.places), ""))
            at.run.save_node_run(at.node_run)


def _events_in_result(at: At) -> list[str]:
    """A child whose last step was a child of its own may pass that one's result on."""
    found = set[str]()
    step: NodeRun | None = at.node_run
    while step is not None and step.HasField("wait_for_child_wf"):
        child = wf_runs.find(at.run.context, step.wait_for_child_wf.child_wf_run_id)
        if child is None or child.plan.semantics is not at.run.plan.semantics:
            break
        found.update(each.event for calls in child.plan.batches.values() for each in calls.values() if each.is_result)
        step = child.find_node_run(0, child.threads[0].current_node_position - 1)
    return sorted(found)


def outcome(at: At, failure: Failure) -> Failure:
    """Returns the failure with which a wait inside a batch ends, and closes the batch if the code is to get it."""
    if (batch := _batch(at)) is None or not open_batches.size(at) or "NotInTime" not in failure.classes:
        return failure
    if not at.run.wf_run.HasField("rewind"):  # A rewind has the consent to discard the events.
        if abort.due_at(at) is not None and not _survives_pending(at, batch):
            return at.thread.pending_failure
        if _is_overdue(at, batch) and not _survives_deadline(at, batch):
            return failures.deadline_reached()
    open_batches.close(at)
    return failure


def failed_step(at: At) -> NodePlan:
    return flow.failed_step(at.run.plan, at.thread.thread_spec_name, at.plan, at.node_run)


def _batch(at: At) -> CollectCall | None:
    return at.run.plan.batches[at.thread.thread_spec_name].get(at.plan.name)


def _survives_pending(at: At, batch: CollectCall) -> bool:
    failure, places = at.thread.pending_failure, batch.next_steps
    if handler_failures.is_pending(at.run, at.thread):
        clauses = at.run.plan.programs.clauses[at.thread.thread_spec_name]
        if (clause := flow.clause_for(clauses, at.plan, failure, is_cleanup=False)) is not None:
            places = [each if clauses.guards(clause, each) else batch.first for each in places]
    return _is_read(at, batch, places, failure)


def _is_overdue(at: At, batch: CollectCall) -> bool:
    """Only the first wait has the deadline. For the later ones it is part of the timeout."""
    first = at.run.thread_plan(at.thread).nodes[batch.first].node
    if not first.HasField("deadline"):
        return False
    deadline = evaluate(first.deadline, Scope(at.run, at.thread))
    return deadline.HasField("utc_timestamp") and milliseconds(deadline.utc_timestamp) <= at.run.now_ms


def _survives_deadline(at: At, batch: CollectCall) -> bool:
    expired = next((clause for clause, test in batch.time_limits() if test is None or not _holds(at, test)), None)
    if expired is None:  # The block is around the thread's group.
        return batch.is_read_in_finally()
    clauses = at.run.plan.programs.clauses[at.thread.thread_spec_name]
    inside = [each for each in batch.next_steps if clauses.guards(expired, each)]
    if _is_read(at, batch, inside, Failure()):  # No step is refused, or clean-up around it gets the batch.
        return True
    return _is_read(at, batch, [expired], failures.not_in_time(at.plan.node))


def _holds(at: At, test: Any) -> bool:
    return evaluate(VariableAssignment(program=json.dumps(["encode", test, "bool"])), Scope(at.run, at.thread)).bool


def _is_read(at: At, batch: CollectCall, places: list[str], failure: Failure) -> bool:
    return batch.is_read_in_finally() or all(batch.is_read_after(each, failure.classes) for each in places)
