"""Rescues a thread that ended with ERROR, and the threads and parent runs that failed while they waited for it."""

from konik.api.pb.enums_pb2 import ERROR, RUNNING
from konik.api.pb.wf_run_pb2 import ThreadHaltReason, ThreadRun
from konik.api.programs.steps.traits import traits_of
from konik.statemachine import version
from konik.statemachine.engines.littlehorse import advance, halts
from konik.statemachine.plan.compiled import LITTLEHORSE
from konik.statemachine.rejection import Rejection, failed_precondition
from konik.statemachine.runs import run_actions, wf_runs
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.incidents import steps
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.values.errors import EvaluationError


def rescue(run: Run, number: int | None, *, skip: bool) -> None:
    """Rescues that thread, or with None the one in which the run's failure began. Raises FAILED_PRECONDITION."""
    if number is not None:
        if (thread := run.active_thread(number)) is None:
            raise failed_precondition(f"thread {number} has completed and was archived")
    else:
        origin = steps.failed(run.context, run.wf_run)
        assert origin is not None, "a run that can be found has a NodeRun"
        awaited = origin.wait_for_child_wf
        child = wf_runs.find(run.context, awaited.child_wf_run_id) if awaited.HasField("child_wf_run_id") else None
        if child is not None and child.wf_run.status == ERROR:
            engine_of(child.plan).rescue(child, None, skip=skip)
            return
        thread = run.thread(origin.id.thread_run_number)
    _revive(run, thread, skip=skip)
    _continue_in_other_engine(run)


def on_child_rescued(parent: Run, child: Run) -> None:
    """Rescues the thread that failed while it waited for a child workflow of the other engine."""
    _revive_waiting_thread(parent, child)
    _continue_in_other_engine(child)


def _continue_in_other_engine(run: Run) -> None:
    """`_revive` works its way up through parent runs until it meets one of the other engine. This passes it on."""
    while run.wf_run.status == RUNNING and (parent := wf_runs.awaiting_parent(run)) is not None:
        if parent.plan.semantics is not LITTLEHORSE:
            engine_of(parent.plan).on_child_rescued(parent, run)
            return
        run = parent


def _revive(run: Run, thread: ThreadRun, *, skip: bool) -> None:
    """Resumes a failed thread at its node, or after it if `skip`."""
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
        run_actions.on_reopened(run)
        run.set_status(RUNNING)
        run.wf_run.ClearField("end_time")
        if (parent := wf_runs.awaiting_parent(run)) is not None and parent.plan.semantics is LITTLEHORSE:
            _revive_waiting_thread(parent, run)
    else:
        _revive_parent_thread(run, thread)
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
    return (number := halts.handler_of(reason)) is not None and run.thread(number).status in TERMINAL


def _revive_parent_thread(run: Run, thread: ThreadRun) -> None:
    """Also rescues the parent thread, if it failed while waiting for its children."""
    parent = run.parent(thread)
    if parent is None or parent.status != ERROR:
        return
    failed_at = run.node_run(parent)
    waited = traits_of(failed_at).joins_threads
    # A parent that failed for a reason of its own must stay failed.
    if waited and failed_at.failures and failed_at.failures[-1].failure_name == "CHILD_FAILURE":
        _revive(run, parent, skip=False)


def _revive_waiting_thread(parent: Run, child: Run) -> None:
    """Also rescues the thread of the parent WfRun that waited for the child and failed with it."""
    waiting = child.wf_run.parent_trigger.waiting_node_run
    waited = parent.find_node_run(waiting.thread_run_number, waiting.position)
    # The parent has already run its failure handler, and a rescue cannot undo that.
    if waited is not None and waited.failures and waited.failures[-1].was_properly_handled:
        raise failed_precondition("the WfRun that waited for this one has handled its failure")
    thread = parent.threads.get(waiting.thread_run_number)
    if thread is None:
        raise failed_precondition("the thread that waited for this WfRun has completed since")
    try:
        _revive(parent, thread, skip=False)
    except Rejection as rejection:
        raise failed_precondition(f"the WfRun that waited for this one: {rejection.message}") from rejection
