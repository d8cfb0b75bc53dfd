"""Aborting: `Aborted` becomes pending in a thread, which raises it once, at the next step outside clean-up.

Aborts that arrive before the thread has raised the first one count as one. A later one is raised again, because code
can catch an abort, or lose it to an exception in its clean-up.
"""

from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.node_run_pb2 import Failure, NodeRun
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits, version
from konik.statemachine.engines.python.live.control import interrupts, pause
from konik.statemachine.engines.python.live.scheduling import backlog, threads, wakeups
from konik.statemachine.runs import failures, node_type
from konik.statemachine.runs.incidents import holds
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.variables import Scope
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.values.expressions.evaluate import evaluate


def abort_run(run: Run, reason: str, *, by_parent: bool = False) -> None:
    """Aborts the interrupt handlers, and then thread 0."""
    main = run.threads[0]
    if main.status in TERMINAL or _ignores_abort(run, main):
        return
    backlog.end_computation(run)
    if run.wf_run.HasField("rewind"):
        _abort_after_rewind(run, reason, by_parent=by_parent)
        return
    threads.clear_interrupts(run, "the run was aborted before it handled the event")
    abort_handlers(run, reason)
    abort_thread(run, main, reason, by_parent=by_parent)
    wakeups.wake(run, 0)
    wakeups.wake_all(run, wakeups.INTERRUPTED, removes=True)


def _abort_after_rewind(run: Run, reason: str, *, by_parent: bool) -> None:
    """The abort is raised where the rewind ends. Until then it only removes what could delay the rewind."""
    main, pending = run.threads[0], run.wf_run.rewind
    pending.is_abort_by_parent = by_parent and (pending.is_abort_by_parent or not pending.HasField("abort_reason"))
    pending.abort_reason = failures.cut(reason, limits.FAILURE_MESSAGE_BYTES_MAX)
    run.save()
    abort_children_again(node_type.current_node(run, main))
    pause.resume(run, main)
    wakeups.wake(run, 0)


def abort_handlers(run: Run, reason: str) -> None:
    """Aborts the running interrupt handlers, after the caller has dropped the queued ones."""
    run.wake_callers()  # Requests that were queued get no reply.
    for number in interrupts.handlers(run):
        abort_handler(run, run.thread(number), reason)
        wakeups.wake(run, number)


def abort_handler(run: Run, handler: ThreadRun, reason: str) -> None:
    """Aborts a handler, and notes it for a rescue. A request is not resumed, because its caller gets the error."""
    noted = run.wf_run.aborted_handlers
    if version.ABORTED_HANDLERS.is_active(run.context.txn) and not handler.aborted:
        if not interrupts.replies(run, handler):
            noted.append(handler.number)
            del noted[: -limits.INTERRUPT_HANDLERS_MAX]
            run.save()
    abort_thread(run, handler, reason, by_parent=True)


def is_delayed_by_handlers(at: At) -> bool:
    """Returns whether the thread, which handlers have paused, is thread 0 and would otherwise raise an abort."""
    is_aborted = at.thread.number == 0 and is_pending(at.thread) and not is_cleanup(at)
    return is_aborted and version.ABORTED_HANDLERS.is_active(at.run.context.txn)


def follow_group(run: Run, member: ThreadRun, group_node: NodeRun) -> None:
    """Aborts a member if its group has asked for that since the member's last turn."""
    group = group_node.start_multiple_threads.group
    if group.stopping and (not member.aborted or member.repeated_stops < group.repeated_stops):
        member.repeated_stops = group.repeated_stops
        abort_thread(run, member, _reason_for_members(run, group_node), by_parent=True)


def _reason_for_members(run: Run, group_node: NodeRun) -> str:
    group = group_node.start_multiple_threads.group
    is_decided = group.HasField("deciding_thread") and not group_node.HasField("cancellation")
    if not is_decided or not version.EXPLAINED_LOSSES.is_active(run.context.txn):
        return reason_for_children(group_node)
    has_won = run.thread(group.deciding_thread).status == COMPLETED
    return "another branch of first() has finished first" if has_won else "another branch has failed"


def abort_thread(run: Run, thread: ThreadRun, reason: str, *, by_parent: bool) -> None:
    """A paused thread is resumed, because it has to run its cleanup."""
    if _ignores_abort(run, thread):
        return
    if is_pending(thread):
        thread.aborted_by_parent &= by_parent
    else:
        _make_pending(run, thread, failures.aborted(reason))
        thread.aborted_by_parent = by_parent
    thread.aborted, thread.aborted_again = True, thread.aborted
    threads.save(run, thread)
    if version.REPEATED_ABORTS.is_active(run.context.txn):
        abort_children_again(at := node_type.current_node(run, thread))
        if run.wf_run.threads_held and at.plan.kind == Kind.START_MULTIPLE_THREADS and is_cleanup(at):
            wakeups.wake_all(run, holds.THREADS)  # The abort does not reach the group, but ends its members' holds.
    pause.resume(run, thread)


def _make_pending(run: Run, thread: ThreadRun, abort: Failure) -> None:
    """An abort goes before the failure of a handler, also at a step that this failure is already cancelling."""
    failures.shorten(abort)
    if thread.HasField("pending_failure") and version.HANDLER_FAILURES.is_active(run.context.txn):
        node_run = run.node_run(thread)
        if node_run.cancellation == thread.pending_failure:
            node_run.cancellation.CopyFrom(abort)
            run.save_node_run(node_run)
    thread.pending_failure.CopyFrom(abort)


def is_pending(thread: ThreadRun) -> bool:
    """Returns whether the thread has yet to raise an abort."""
    return thread.aborted and _is_abort(thread.pending_failure)


def due_at(at: At) -> Failure | None:
    """Returns the thread's pending failure if it is to be raised at this node.

    A thread or child workflow that reaches its EXIT has done its work. Its parent gets the result and can compensate
    it, so the parent's abort is not raised there. `discarding.py` has the exceptions. A restart has no result.

    A wait inside a batch of events times out instead, and `batches.py` decides what becomes of the batch.
    """
    thread = at.thread
    if not thread.HasField("pending_failure") or at.plan.kind == Kind.ENTRYPOINT:
        return None
    if is_cleanup(at) and not _is_abandoned_by_rewind(at):
        return None
    if at.plan.node.external_event.gives_way and not at.node_run.external_event.returned_batch:
        return failures.not_in_time(at.plan.node)
    if at.plan.kind == Kind.EXIT and thread.aborted_by_parent and _is_abort(thread.pending_failure):
        return thread.pending_failure if at.plan.node.exit.HasField("restart") else None
    return thread.pending_failure


def _is_abandoned_by_rewind(at: At) -> bool:
    """A rewind has no consent to lose what a `finally` block would receive, or to repeat what it would spawn.

    The block's tasks still run, because the code after them can register a compensation.
    """
    is_rewinding = failures.REWOUND in at.thread.pending_failure.classes
    still_runs = at.plan.traits.is_call or at.plan.traits.has_own_permits
    return is_rewinding and not still_runs and version.DIRECT_REWINDS.is_active(at.run.context.txn)


def is_cleanup(at: At) -> bool:
    """Returns whether the step is a compensation, in `finally`, or in an `except` clause that caught a cancellation."""
    node, programs = at.plan.node, at.run.plan.programs
    if node.shielded or (at.plan.kind == Kind.ENTRYPOINT and is_compensating(at)):
        return True
    if node.HasField("shielded_if"):
        try:
            return evaluate(node.shielded_if, Scope(at.run, at.thread)).bool
        except failures.NODE_ERRORS:
            return False
    # An older WfSpec does not mark its clauses, and its code relies on being aborted only once.
    if at.thread.aborted_again and not version.MARKED_CLEANUP.is_in(programs.module.definitions.language):
        return at.plan.name in programs.clauses[at.thread.thread_spec_name].after_abort
    return False


def is_compensating(at: At) -> bool:
    """Returns whether the step is a compensation, or the thread waits for the permits of one."""
    waiting = at.node_run.continuation
    if at.plan.kind == Kind.ENTRYPOINT and waiting.awaits_permits and version.KEPT_LOCKS.is_active(at.run.context.txn):
        return at.run.thread_plan(at.thread).nodes[waiting.node_name].node.compensates
    return at.plan.node.compensates


def is_new_for_children(at: At) -> bool:
    """Returns whether the node's threads or child workflow have yet to get its cancellation. Notes that they get it."""
    if not version.REPEATED_ABORTS.is_active(at.run.context.txn) or at.node_run.children_aborted:
        return False
    at.node_run.children_aborted = True
    at.run.save_node_run(at.node_run)
    return True


def abort_children_again(at: At) -> None:
    """Passes a further cancellation on at the thread's next turn. Its children may have survived the first one."""
    if at.node_run.children_aborted and not is_cleanup(at):
        at.node_run.children_aborted = False
        at.run.save_node_run(at.node_run)


def reason_for_children(node_run: NodeRun) -> str:
    """Explains to the threads or the child workflow of a node why they are aborted."""
    if not node_run.HasField("cancellation"):
        group = node_run.start_multiple_threads.group
        return f"thread {group.deciding_thread} has decided the outcome of the group"
    failure = node_run.cancellation
    return failure.text if _is_abort(failure) and not failure.masked else failure.message


def _is_abort(failure: Failure) -> bool:
    return failure.failure_name == "aborted"


# Legacy: the behaviour and the data of earlier versions.


def _ignores_abort(run: Run, thread: ThreadRun) -> bool:
    """Version 2 aborts a thread only once."""
    return thread.aborted and not version.REPEATED_ABORTS.is_active(run.context.txn)


def may_reach_children_twice(at: At) -> bool:
    """Returns whether a turn could repeat the node's cancellation, because version 2 passes one on without a note."""
    if version.REPEATED_ABORTS.is_in(at.run.wf_run.machine_version) or at.node_run.children_aborted:
        return False
    return at.plan.traits.has_children and at.node_run.HasField("cancellation")
