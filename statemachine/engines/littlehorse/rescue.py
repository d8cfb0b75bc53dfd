"""Rescues threads in the LittleHorse engine. `engines/python/control/rescue.py` does the same for Python runs."""

from konik.api.pb.enums_pb2 import ERROR, RUNNING
from konik.api.pb.wf_run_pb2 import ThreadHaltReason, ThreadRun
from konik.statemachine import version
from konik.statemachine.engines.littlehorse import advance
from konik.statemachine.rejection import Rejection, failed_precondition
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.values.errors import EvaluationError


def rescue(run: Run, thread: ThreadRun, skip: bool) -> None:
    """Resumes a failed thread at its node, or after it if `skip`. Raises FAILED_PRECONDITION.

    The caller must rescue a Python run that waits for this one.
    """
    if thread.status != ERROR:
        raise failed_precondition(f"thread {thread.number} did not end with ERROR: there is nothing to rescue")
    _require_unhandled(run, thread)
    failed_at = run.node_run(thread)
    thread.status = RUNNING
    thread.ClearField("end_time")
    _drop_stale_halt_reasons(run, thread)
    try:
        name = advance.next_node_name(run, thread) if skip else failed_at.node_name
    except EvaluationError as error:
        if not version.REWORDED_MESSAGES.is_active(run.context.txn):
            raise failed_precondition(f"the thread cannot go on behind {failed_at.node_name}: {error}") from error
        raise failed_precondition(f"the thread cannot continue after {failed_at.node_name}: {error}") from error
    advance.activate(run, thread, name)
    if run.node_run(thread).failures:
        raise failed_precondition(f"the thread fails again at {name}: {run.node_run(thread).failures[-1].message}")
    if thread.number == 0:
        run.set_status(RUNNING)
        run.wf_run.ClearField("end_time")
        rescue_waiting_parent(run)
    else:
        _rescue_parent(run, thread)
    run.save()
    wf_runs.wake(run.context, run.wf_run.id)


def _require_unhandled(run: Run, thread: ThreadRun) -> None:
    """Refuses the rescue if an ancestor has handled the failure, because the handler cannot be undone."""
    child, parent = thread, run.parent(thread)
    while parent is not None:
        if child.number in parent.handled_failed_children:
            raise failed_precondition(f"thread {parent.number} has handled the failure of thread {child.number}")
        child, parent = parent, run.parent(parent)


def _drop_stale_halt_reasons(run: Run, thread: ThreadRun) -> None:
    """Drops the halt reasons of finished handlers, which would otherwise never be resolved."""
    kept = [reason for reason in thread.halt_reasons if not _names_an_ended_handler(run, reason)]
    del thread.halt_reasons[:]
    thread.halt_reasons.extend(kept)


def _names_an_ended_handler(run: Run, reason: ThreadHaltReason) -> bool:
    match reason.WhichOneof("reason"):
        case "handling_failure":
            number = reason.handling_failure.handler_thread_id
        case "interrupted":
            number = reason.interrupted.interrupt_thread_id
        case _:
            return False
    return run.thread(number).status in TERMINAL


def _rescue_parent(run: Run, thread: ThreadRun) -> None:
    """Also rescues the parent thread, if it failed while waiting for its children."""
    parent = run.parent(thread)
    if parent is None or parent.status != ERROR:
        return
    failed_at = run.node_run(parent)
    waited = failed_at.WhichOneof("node_type") in ("wait_for_threads", "exit")
    if waited and failed_at.failures and failed_at.failures[-1].failure_name == "CHILD_FAILURE":
        rescue(run, parent, skip=False)


def rescue_waiting_parent(run: Run) -> None:
    """Also rescues the thread of the parent WfRun that waited for this WfRun and failed with it."""
    parent = wf_runs.awaiting_parent(run)
    if parent is None or parent.plan.is_python:
        return
    waiting = run.wf_run.parent_trigger.waiting_node_run
    waited = parent.find_node_run(waiting.thread_run_number, waiting.position)
    if waited is not None and waited.failures and waited.failures[-1].was_properly_handled:
        raise failed_precondition("the WfRun that waited for this one has handled its failure")
    thread = parent.threads.get(waiting.thread_run_number)
    if thread is None:
        raise failed_precondition("the thread that waited for this WfRun has completed since")
    try:
        rescue(parent, thread, skip=False)
    except Rejection as rejection:
        raise failed_precondition(f"the WfRun that waited for this one: {rejection.message}") from rejection
