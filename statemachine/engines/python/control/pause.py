"""Pausing and resuming threads, with their descendants and the child workflows that they wait for.

A pause only keeps threads from moving. Their tasks, forms, timers and waits stay as they are, so nothing is lost. The
reason is stored at the paused thread alone; its descendants find it there when they are woken.
"""

from konik.api.pb.enums_pb2 import HALTED, RUNNING
from konik.api.pb.wf_run_pb2 import ManualHalt, ParentHalted, ThreadHaltReason, ThreadRun
from konik.statemachine.engines.python import threads, wakeups
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.wf_runs import TERMINAL, Run

_BY_USER = ThreadHaltReason(manual_halt=ManualHalt())
_BY_PARENT_RUN = ThreadHaltReason(parent_halted=ParentHalted())


def pause(run: Run, thread: ThreadRun, *, by_parent: bool = False) -> None:
    reason = _BY_PARENT_RUN if by_parent else _BY_USER
    if thread.status not in TERMINAL and reason not in thread.halt_reasons:
        thread.halt_reasons.append(reason)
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
    return is_paused


def _is_paused(run: Run, thread: ThreadRun | None) -> bool:
    while thread is not None:
        if any(not reason.HasField("interrupted") for reason in thread.halt_reasons):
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
        (engine.pause if is_paused else engine.resume)(child, child.threads[0], by_parent=True)
