"""Pausing and resuming threads, with their descendants and the child workflows that they wait for.

A pause keeps threads from moving, and their tasks and reminders from starting attempts. Running attempts, forms, timers
and waits stay as they are, so nothing is lost. The reason is stored at the paused thread alone; its descendants find it
there when they are woken, or when one of their attempts is due.

During a pause or a pausing handler, time passes as if the next step were slow. An event that came in time ends its
wait. A `timeout` block that has run out raises at the following step, and a branch of `first` with further steps can
lose to a later event.
"""

from konik.api.pb.enums_pb2 import HALTED, RUNNING
from konik.api.pb.run_actions_pb2 import RunAction
from konik.api.pb.wf_run_pb2 import ManualHalt, ParentHalted, ThreadHaltReason, ThreadRun
from konik.statemachine.engines.python.live.scheduling import threads, wakeups
from konik.statemachine.runs import run_actions, wf_runs
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.tasks import pauses
from konik.statemachine.runs.wf_runs import TERMINAL, Run

_BY_USER = ThreadHaltReason(manual_halt=ManualHalt())
_BY_PARENT_RUN = ThreadHaltReason(parent_halted=ParentHalted())


def pause(run: Run, thread: ThreadRun, *, by_parent: bool = False) -> None:
    reason = _BY_PARENT_RUN if by_parent else _BY_USER
    if thread.status not in TERMINAL and reason not in thread.halt_reasons:
        thread.halt_reasons.append(reason)
        pauses.withdraw_queued(run)
        _on_change(run, thread)


def resume(run: Run, thread: ThreadRun, *, by_parent: bool = False) -> None:
    """Lifts the thread's own pause. A parent run lifts only the pause that it has asked for, and a user any."""
    reasons = (_BY_PARENT_RUN,) if by_parent else (_BY_USER, _BY_PARENT_RUN)
    present = [reason for reason in reasons if reason in thread.halt_reasons]
    for reason in present:
        thread.halt_reasons.remove(reason)
    if present:
        _on_change(run, thread)


def refresh(run: Run, thread: ThreadRun) -> bool:
    """Brings the status of a live thread, and of its child workflow, up to date. Returns whether it is paused."""
    is_paused = _is_paused(run, thread)
    if is_paused != (thread.status == HALTED):
        thread.status = HALTED if is_paused else RUNNING
        if thread.number == 0:
            run.set_status(thread.status)
        threads.save(run, thread)
        _pass_to_child_run(run, thread, is_paused=is_paused)
        if not is_paused:
            pauses.release_parked(run, thread)
    return is_paused


def catch_up(run: Run, thread: ThreadRun) -> ThreadRun | None:
    """Returns the thread if it is paused, even if the pause has not reached it or its run yet.

    It is then HALTED, so that `refresh` notices the end of the pause. A live ancestor stands for an ended thread.
    """
    parent = wf_runs.awaiting_parent(run)
    if parent is not None and parent.plan.semantics is run.plan.semantics:
        waiting = parent.active_thread(run.wf_run.parent_trigger.waiting_node_run.thread_run_number)
        if waiting is not None and waiting.status not in TERMINAL:
            catch_up(parent, waiting)
    live: ThreadRun | None = thread
    while live is not None and live.status in TERMINAL:
        live = run.parent(live)
    return live if live is not None and _is_paused(run, live) and refresh(run, live) else None


def _is_paused(run: Run, thread: ThreadRun | None) -> bool:
    while thread is not None:
        if thread.halt_reasons and any(not reason.HasField("interrupted") for reason in thread.halt_reasons):
            return True
        thread = run.parent(thread)
    return False


def _on_change(run: Run, thread: ThreadRun) -> None:
    threads.save(run, thread)
    refresh(run, thread)
    wakeups.wake(run, thread.number)
    wakeups.wake_all(run, wakeups.LIVE)


def _pass_to_child_run(run: Run, thread: ThreadRun, *, is_paused: bool) -> None:
    waiting = run.node_run(thread).wait_for_child_wf
    child = wf_runs.find(run.context, waiting.child_wf_run_id) if waiting.HasField("child_wf_run_id") else None
    if child is not None:
        engine = engine_of(child.plan)
        kind = RunAction.PAUSED if is_paused else RunAction.RESUMED
        run_actions.record_if_live(child, kind, run_actions.by_parent(child))
        (engine.pause if is_paused else engine.resume)(child, child.threads[0], by_parent=True)
