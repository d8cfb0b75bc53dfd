"""Halts and resumes threads.

A thread has a list of halt reasons. The first reason makes it HALTING. It becomes HALTED when its node and all of its
children have stopped, which takes time if a task is running. It is RUNNING again when every reason is resolved.
"""

from konik.api.pb.enums_pb2 import COMPLETED, HALTED, HALTING, RUNNING
from konik.api.pb.wf_run_pb2 import INTERRUPT, ManualHalt, ParentHalted, ThreadHaltReason, ThreadRun
from konik.statemachine.metrics import counters
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.node_type import NODE_TYPES, At
from konik.statemachine.runs.wf_runs import FAILED, TERMINAL, Run

# A handler thread may run while its parent is halted only for these reasons. Otherwise the two would deadlock.
_HANDLER_REASONS = frozenset(("interrupted", "handling_failure"))


_OWN_REASONS = frozenset(("pending_interrupt", "pending_failure")) | _HANDLER_REASONS


def may_be_handled(thread: ThreadRun) -> bool:
    """Returns whether a handler can start: the thread is HALTED, and only for its own interrupts and failures."""
    return thread.status == HALTED and all(
        reason.WhichOneof("reason") in _OWN_REASONS for reason in thread.halt_reasons
    )


def is_ready_for_handler(run: Run, number: int) -> bool:
    """Returns whether a pending handler can start, or be dropped because its thread has finished or was archived."""
    thread = run.threads.get(number)
    return thread is None or thread.status in TERMINAL or may_be_handled(thread)


def halt(run: Run, thread: ThreadRun, reason: ThreadHaltReason) -> None:
    """Adds a halt reason, and halts the thread and its children as soon as their work allows it."""
    if thread.status in TERMINAL:
        return
    run.affects_others = True
    kind = reason.WhichOneof("reason")
    if reason not in thread.halt_reasons:
        thread.halt_reasons.append(reason)
    if thread.status != HALTED:
        thread.status = HALTING
    parent_halted = ThreadHaltReason(parent_halted=ParentHalted(parent_thread_id=thread.number))
    for child in run.children(thread):
        # A further interrupt does not halt the handlers of earlier ones.
        keeps_running = child.type == INTERRUPT and kind == "pending_interrupt"
        if not keeps_running:
            halt(run, child, parent_halted)
    try_finish(run, thread)


def try_finish(run: Run, thread: ThreadRun) -> bool:
    """Changes HALTING to HALTED if the node and all children have stopped. Returns whether they have."""
    if thread.status in TERMINAL or thread.status == HALTED:
        return True
    stopped = _stop_node(run, thread)
    for child in run.children(thread):
        # The call comes first, so that every child gets to halt even if an earlier one cannot.
        stopped = try_finish(run, child) and stopped
    if stopped and thread.status == HALTING:
        thread.status = HALTED
    return stopped


def _stop_node(run: Run, thread: ThreadRun) -> bool:
    node_run = run.node_run(thread)
    if node_run.status not in (RUNNING, HALTING):
        return True
    plan = run.node_plan(node_run)
    stopped = NODE_TYPES[plan.kind].can_halt(At(run, thread, node_run, plan))
    wanted = HALTED if stopped else HALTING
    if node_run.status != wanted:
        node_run.status = wanted
        run.save_node_run(node_run)
    return stopped


def try_resume(run: Run, thread: ThreadRun) -> bool:
    """Drops the resolved halt reasons, and resumes the thread if none is left. Returns whether anything changed."""
    resolved = [reason for reason in thread.halt_reasons if is_resolved(run, thread, reason)]
    for reason in resolved:
        if reason.HasField("handling_failure"):
            _on_failure_handled(run, thread)
        thread.halt_reasons.remove(reason)
    if thread.halt_reasons:
        return bool(resolved)
    thread.status = RUNNING
    counters.wf_run_changed(run.context, run.wf_run, "halted_to_running", thread.start_time)
    node_run = run.node_run(thread)
    if node_run.status == HALTED:
        node_run.status = RUNNING
        run.save_node_run(node_run)
    return True


def is_resolved(run: Run, thread: ThreadRun, reason: ThreadHaltReason) -> bool:
    match reason.WhichOneof("reason"):
        case "parent_halted":
            return _parent_allows_resume(run, thread)
        case "interrupted":
            return run.thread(reason.interrupted.interrupt_thread_id).status == COMPLETED
        case "handling_failure":
            return run.thread(reason.handling_failure.handler_thread_id).status in TERMINAL
        case None:
            raise AssertionError(f"thread {thread.number} is halted without a reason")
    # `pending_interrupt` and `pending_failure` become `interrupted` and `handling_failure` when the handler starts.
    # ResumeWfRun removes `manual_halt`, and `halted_by_parent` is permanent.
    return False


def _parent_allows_resume(run: Run, thread: ThreadRun) -> bool:
    parent = run.parent(thread)
    if parent is None:
        raise AssertionError("the entrypoint has no parent that could be halted")
    if parent.status in FAILED:
        return False
    if parent.status in (RUNNING, COMPLETED):
        return True
    kinds = {reason.WhichOneof("reason") for reason in parent.halt_reasons}
    return kinds <= _HANDLER_REASONS and thread.number in map(handler_of, parent.halt_reasons)


def handler_of(reason: ThreadHaltReason) -> int | None:
    """Returns the number of the handler thread that the reason waits for, if it has one."""
    if reason.HasField("handling_failure"):
        return reason.handling_failure.handler_thread_id
    return reason.interrupted.interrupt_thread_id if reason.HasField("interrupted") else None


def _on_failure_handled(run: Run, thread: ThreadRun) -> None:
    """Marks the failure as handled, and also the failed children that caused it, so that EXIT ignores them."""
    node_run = run.node_run(thread)
    node_run.failures[-1].was_properly_handled = True
    run.save_node_run(node_run)
    waited_for = (run.thread(entry.thread_run_number) for entry in node_run.wait_for_threads.threads)
    thread.handled_failed_children.extend(child.number for child in waited_for if child.status in FAILED)


def stop(run: Run, thread: ThreadRun) -> None:
    if not is_stopped(thread):
        halt(run, thread, ThreadHaltReason(manual_halt=ManualHalt()))
        run.save()
        wf_runs.wake(run.context, run.wf_run.id)


def resume(run: Run, thread: ThreadRun) -> None:
    if is_stopped(thread):
        others = [reason for reason in thread.halt_reasons if not reason.HasField("manual_halt")]
        del thread.halt_reasons[:]
        thread.halt_reasons.extend(others)
        run.save()
        wf_runs.wake(run.context, run.wf_run.id)


def is_stopped(thread: ThreadRun) -> bool:
    return any(reason.HasField("manual_halt") for reason in thread.halt_reasons)
