"""Finds the past holds of child workflows that the parent's new `except` clauses would have started or prevented.

A child holds only an error that no run above it catches. Its history is not retraced with its parent's, so it is read.
"""

from collections.abc import Iterator
from typing import NamedTuple

from konik.api.pb.node_run_pb2 import FailureHold
from konik.api.pb.repairs_pb2 import Finding
from konik.api.pb.wf_run_pb2 import CHILD
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits, version
from konik.statemachine.engines.python.kernel import flow, task_groups
from konik.statemachine.engines.python.live.control import failure_holds
from konik.statemachine.engines.python.live.steps import child_wf
from konik.statemachine.moves.retrace.failures import held_failures
from konik.statemachine.moves.retrace.tracing import findings, history
from konik.statemachine.moves.retrace.tracing.history import Incomplete, PastStep
from konik.statemachine.moves.retrace.tracing.tracer import AT_STEP, Tracer
from konik.statemachine.plan.compiled import PYTHON, Plan
from konik.statemachine.runs import failures
from konik.statemachine.runs.wf_runs import TERMINAL, Run


class _Nested(NamedTuple):
    step: PastStep
    wait: _Nested | None = None
    """The step that has awaited its run. None in the run that moves."""


def compare(wait: PastStep, own: Tracer, new: Tracer) -> Iterator[Finding]:
    """Both tracers have just followed the record. A failed run has waited for its fix, so no past hold counts."""
    if wait.plan.kind != Kind.WAIT_FOR_CHILD_WF or wait.is_abandoned:
        return
    run, thread, cursor = wait.run, wait.thread, new.cursors[wait.thread.number]
    if cursor.HasField("cut") or (cursor.state, cursor.position) != (AT_STEP, wait.position):
        return
    if run.wf_run.status in TERMINAL or not version.WHOLE_REQUESTS.is_active(run.context.txn):
        return
    has_lost = held_failures.has_further_clause(thread, own, new)
    if not has_lost and not held_failures.has_further_clause(thread, new, own):
        return
    try:
        for nested in _steps_below(wait):
            step = nested.step
            if step.node_run.failures:
                yield from _compare_failure(wait, nested, own, new)
            # An error of code that was not held has no record until the clean-up after it has finished.
            if has_lost and step.version.hold_ms and step.is_last and step.plan.node.shielded:
                yield held_failures.other_hold(wait, "its child may be cleaning up after an error that would be held")
    except Incomplete:
        yield held_failures.other_hold(wait, "an `except` changes, and the past holds of its child cannot be checked")


def _compare_failure(wait: PastStep, nested: _Nested, own: Tracer, new: Tracer) -> Iterator[Finding]:
    node_run, (was_caught, is_caught) = nested.step.node_run, (_is_caught(each, nested) for each in (own, new))
    # A child holds only uncaught errors, so under the new clause this hold would never have started.
    if node_run.hold.outcome and is_caught and not was_caught:
        is_rescued = node_run.hold.outcome in (FailureHold.RETRIED, FailureHold.SKIPPED)
        text = "the new code would have caught a failure that its child has held"
        yield findings.rescued(wait.plan) if is_rescued else held_failures.other_hold(wait, text)
    elif was_caught and not is_caught and not node_run.HasField("hold"):
        if failure_holds.applies_to(nested.step.version, node_run.failures[0]):
            yield held_failures.other_hold(wait, "its child would have held a failure that it has already raised")


def _is_caught(tracer: Tracer, nested: _Nested) -> bool:
    """Follows the step's failure up through the groups and the waits that were around it at its time."""
    step, wait = nested
    failure = step.node_run.failures[0]
    while wait is not None:
        run, thread = step.run, step.thread
        run.context.fuel += limits.FUEL_PER_PROGRAM
        if flow.is_caught(step.version, step.node_run.thread_spec_name, step.plan.name, failure):
            return True
        if thread.type == CHILD:
            step = history.record(run, run.thread(thread.parent_thread_id), thread.group_position)
            failure = task_groups.raised_at(step.plan, failure)
        else:
            failure = failures.of_child(wait.step.version if wait.wait else tracer.plan, step.version, failure)
            step, wait = wait
    return held_failures.is_caught_at(tracer, step, failure)


def _steps_below(first: PastStep) -> Iterator[_Nested]:
    """Yields the steps of the awaited children, at any depth. Raises Incomplete if they are dropped or too many."""
    waits, left = [_Nested(first)], held_failures.SEARCHED_MAX
    for wait in waits:
        has_child = wait.step.node_run.wait_for_child_wf.HasField("child_wf_run_id")
        child = child_wf.child_of(wait.step) if has_child else None
        # A deleted child matters only if its version could have held a failure, or awaited a child that could.
        if has_child and child is None and _may_lead_to_holds(_started_version(wait.step)):
            raise Incomplete("its child was deleted")
        for step in _steps(child) if child is not None and _may_lead_to_holds(child.plan) else ():
            first.run.context.fuel += limits.FUEL_PER_WAKEUP
            if not (left := left - 1):
                raise Incomplete("its children have too many steps")
            waits.append(_Nested(step, wait))
            yield waits[-1]


def _started_version(wait: PastStep) -> Plan:
    # The step that starts a child directly precedes the step that waits for it.
    start = history.record(wait.run, wait.thread, wait.position - 1).node_run
    return history.version_of(wait.run, start.run_child_wf.wf_spec_id)


def _may_lead_to_holds(plan: Plan) -> bool:
    kinds = (node.kind for thread in plan.threads.values() for node in thread.nodes.values())
    return plan.semantics is PYTHON and (plan.hold_ms > 0 or Kind.WAIT_FOR_CHILD_WF in kinds)


def _steps(run: Run) -> Iterator[PastStep]:
    """Yields all steps, even those before a restart or a switch, because the parent has waited during them too."""
    for number in range(run.wf_run.greatest_threadrun_number + 1):
        if (thread := run.active_thread(number)) is None:
            raise history.dropped()
        for position in range(thread.current_node_position, 0, -1):
            yield history.record(run, thread, position)
