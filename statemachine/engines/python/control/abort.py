"""Aborting: `Aborted` becomes pending in a thread, which raises it once, at an unshielded step."""

from konik.api.pb.node_run_pb2 import Failure, NodeRun
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.statemachine.engines.python import threads, wakeups
from konik.statemachine.engines.python.control import interrupts, pause
from konik.statemachine.runs import failures
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.wf_runs import TERMINAL, Run


def abort_run(run: Run, reason: str, *, by_parent: bool = False) -> None:
    """Aborts thread 0 and the interrupt handlers."""
    main = run.threads[0]
    if main.status in TERMINAL or main.aborted:
        return
    threads.clear_interrupts(run, "the run was aborted before it handled the event")
    run.wake_callers()  # Requests that were queued get no reply.
    for number in (*interrupts.handlers(run), 0):
        abort_thread(run, run.thread(number), reason, by_parent=by_parent or number != 0)
        wakeups.wake(run, number)
    wakeups.wake_all(run, wakeups.INTERRUPTED, removes=True)


def abort_thread(run: Run, thread: ThreadRun, reason: str, *, by_parent: bool) -> None:
    """A paused thread is resumed, because it has to run its cleanup."""
    if thread.aborted:
        return
    thread.aborted, thread.aborted_by_parent = True, by_parent
    thread.pending_failure.CopyFrom(failures.aborted(reason))
    failures.shorten(thread.pending_failure)
    threads.save(run, thread)
    pause.resume(run, thread)


def due_at(at: At) -> Failure | None:
    """Returns the thread's pending failure if it is to be raised at this node.

    A thread or child workflow that reaches its EXIT has done its work. Its parent gets the result and can compensate
    it, so the parent's abort is not raised there.
    """
    thread = at.thread
    if not thread.HasField("pending_failure") or at.plan.node.shielded or at.plan.kind == "entrypoint":
        return None
    if at.plan.kind == "exit" and thread.aborted_by_parent and _is_abort(thread.pending_failure):
        return None
    return thread.pending_failure


def reason_for_children(node_run: NodeRun) -> str:
    """Explains to the threads or the child workflow of a node why they are aborted."""
    if not node_run.HasField("cancellation"):
        group = node_run.start_multiple_threads.group
        return f"thread {group.deciding_thread} has decided the outcome of the group"
    failure = node_run.cancellation
    return failure.text if _is_abort(failure) and not failure.masked else failure.message


def _is_abort(failure: Failure) -> bool:
    return failure.failure_name == "aborted"
