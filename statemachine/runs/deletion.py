"""Deletes a WfRun and all of its objects in batches, so that a long history does not block the applier."""

from collections.abc import Callable, Iterable
from itertools import islice
from typing import Any

from konik.api.pb.enums_pb2 import HALTED
from konik.api.pb.ids_pb2 import NodeRunId, WfRunId
from konik.api.pb.internal_pb2 import Timer
from konik.api.pb.node_run_pb2 import FailureHold, NodeRun
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits, messages, version
from konik.statemachine.context import Context
from konik.statemachine.entry import KeyChanged
from konik.statemachine.indexing import call_lists
from konik.statemachine.rejection import failed_precondition
from konik.statemachine.runs import form_successors, twins, wf_runs
from konik.statemachine.runs.events import correlation, failed_deliveries, guids, key_guards, open_batches
from konik.statemachine.runs.incidents import compensations, membership, records
from konik.statemachine.runs.permits import abandoned_locks, claims
from konik.statemachine.runs.tasks import attempts
from konik.statemachine.runs.tasks.task_runs import Task
from konik.statemachine.runs.wf_runs import TERMINAL, Run, report_to_schedule, wake_parent, wake_thread
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import (
    BATCHED_EVENTS,
    CLAIMS,
    INCIDENT_MEMBERSHIPS,
    NODE_RUNS,
    PARTS,
    TASK_RUNS,
    VARIABLE_WAITERS,
    WF_RUNS,
    Table,
    node_run_key,
    wf_run_key,
)
from konik.statemachine.timing import timers


def delete(context: Context, wf_run_id: WfRunId) -> None:
    """Deletes a WfRun in any status. Further transactions delete what exceeds one batch."""
    if not _delete_batch(context, wf_run_id):
        context.send(_on_continue, wf_run_id)


def delete_on_request(context: Context, wf_run_id: WfRunId) -> None:
    """Like `delete`. A `@workflow` run takes its awaited children with it, in any status."""
    run = wf_runs.find(context, wf_run_id, or_erased=True)
    if run is not None and run.plan.semantics.owns_children and version.DELETED_CHILDREN.is_active(context.txn):
        _delete_family(context, wf_run_id)
    else:
        delete(context, wf_run_id)


def _delete_family(context: Context, wf_run_id: WfRunId) -> None:
    if not _delete_batch(context, wf_run_id, with_children=True):
        context.send(_on_continue_with_children, wf_run_id)


@messages.on("ContinueDeletingWfRunAndChildren", WfRunId)
def _on_continue_with_children(context: Context, wf_run_id: WfRunId) -> None:
    _delete_family(context, wf_run_id)


@messages.on("DeleteChildOfDeletedWfRun", WfRunId)
def _on_parent_deleted(context: Context, wf_run_id: WfRunId) -> None:
    """A finished child with a failed compensation stays until that incident is resolved."""
    if (child := wf_runs.find(context, wf_run_id, or_erased=True)) is None:
        return
    if child.wf_run.status in TERMINAL and compensations.is_owed(child):
        _delete_with_children(child, NodeRunId(wf_run_id=wf_run_id))
    else:
        delete_on_request(context, wf_run_id)


def delete_at_once(context: Context, wf_run_id: WfRunId) -> None:
    """Deletes a WfRun within this transaction. The caller has checked its size."""
    while not _delete_batch(context, wf_run_id):
        pass
    # Otherwise a new run's objects would count as updates of these, and inherit their counts and index entries.
    context.flush()


def _delete_batch(context: Context, wf_run_id: WfRunId, *, with_children: bool = False) -> bool:
    """Returns whether the WfRun is gone. Its own key goes last, so that its id is free only when nothing is left."""
    wf_run = wf_run_key(context.tenant, wf_run_id)
    prefix = keys.wf_run(context.tenant, wf_run_id)
    context.effects.append(KeyChanged(prefix))
    batch, is_full = next_batch(context, context.scan(keys.after(wf_run), keys.after(prefix)))
    for key, raw in batch:
        part = key[len(prefix) : len(prefix) + 1]
        if with_children and part == keys.PART_NODE_RUN:
            if (child := wf_runs.owned_child(context, NODE_RUNS.parse(raw))) is not None:
                context.send(_on_parent_deleted, child.wf_run.id)
        remove_part(context, part, key, raw)
    if is_full:
        _mark_as_deleting(context, wf_run)
        return False
    deleted = context.load(WF_RUNS, wf_run)
    if deleted is not None and version.WIDE_CHILD_IDS.is_active(context.txn):
        wf_run_id = deleted.id  # A caller that has only the text cannot tell where the parent's id ends.
    if wf_run_id.HasField("parent_wf_run_id"):
        wake_parent(context, wf_run_id, deleted)
    # A finished run has already told its schedule, in `Run.end`.
    if deleted is not None and deleted.HasField("scheduled_by") and deleted.status not in TERMINAL:
        report_to_schedule(context, deleted, HALTED)
    if deleted is not None and "_" in deleted.id.id[1:]:
        twins.on_deleted(context, deleted.id.id)
    context.remove(WF_RUNS, wf_run)
    return True


def next_batch(context: Context, parts: Iterable[tuple[bytes, bytes]]) -> tuple[list[tuple[bytes, bytes]], bool]:
    """Returns the parts that one transaction deletes, and whether more may follow."""
    batch = []
    large_bytes = 0
    for part in islice(parts, limits.DELETED_PER_TRANSACTION_MAX):
        batch.append(part)
        if len(part[1]) > limits.OBJECT_BYTES_MAX and version.LARGE_RUNS.is_active(context.txn):
            if (large_bytes := large_bytes + len(part[1])) > limits.DELETED_LARGE_BYTES_MAX:
                return batch, True
    return batch, len(batch) == limits.DELETED_PER_TRANSACTION_MAX


def _mark_as_deleting(context: Context, key: bytes) -> None:
    """Removes the WfRun's threads, so that `wf_runs.find` never returns a partly deleted WfRun."""
    wf_run = context.load(WF_RUNS, key)
    if wf_run is not None:
        del wf_run.thread_runs[:]
        context.save(WF_RUNS, key, wf_run)


@messages.on("GoOnDeletingWfRun", WfRunId)
def _on_continue(context: Context, wf_run_id: WfRunId) -> None:
    delete(context, wf_run_id)


@timers.on("wf_run_retention")
def _on_retention_expired(context: Context, wf_run_id: WfRunId, ended_ms: int) -> None:
    """Deletes the WfRun. Comparing the end time excludes a rescued WfRun, and a new one with the same id."""
    wf_run = context.load(WF_RUNS, wf_run_key(context.tenant, wf_run_id))
    if wf_run is None or wf_run.status not in TERMINAL or milliseconds(wf_run.end_time) != ended_ms:
        return
    run = wf_runs.find(context, wf_run_id, or_erased=True)
    is_recorded = wf_run.HasField("retention")
    if run is not None and (is_recorded or version.INCARNATIONS.is_in(wf_run.machine_version)):
        if not run.has_outlived(run.retention):
            return  # The timer is that of an earlier retention, or of an earlier run with this id and end time.
    timer = Timer(wf_run_retention=wf_run_id, subject_created_ms=ended_ms)
    if wf_run.HasField("parent_trigger") and wf_runs.is_suspended(context, wf_run_id.parent_wf_run_id):
        timers.start(context, context.now_ms + limits.SUSPENDED_LOOK_MS, wf_run_key(context.tenant, wf_run_id), timer)
    elif run is not None and _is_needed_by_parent(run):
        timers.start(context, context.now_ms + limits.AWAITED_CHILD_LOOK_MS, run.prefix + keys.PART_WF_RUN, timer)
    elif run is None or not run.plan.semantics.owns_children:
        delete(context, wf_run_id)
    else:
        _delete_with_children(run, NodeRunId(wf_run_id=wf_run_id))


def _is_needed_by_parent(child: Run) -> bool:
    """A builder workflow may wait for its child at any later step. Only the child's own code may make that fail."""
    if child.wf_run.HasField("retention") and child.wf_run.HasField("parent_trigger"):
        parent = wf_runs.find(child.context, child.wf_run.id.parent_wf_run_id)
        if parent is not None and not parent.plan.semantics.owns_children:
            return parent.wf_run.status not in TERMINAL
        return _is_awaited(child)
    return child.plan.semantics.owns_children and _is_awaited(child)


def require_unneeded(run: Run) -> None:
    """Raises FAILED_PRECONDITION for a finished WfRun that its retention would keep."""
    if run.wf_run.status in TERMINAL and run.plan.semantics.owns_children:
        if _is_awaited(run):
            raise failed_precondition("its parent still needs it; let the parent continue first")
        if compensations.is_owed(run):
            raise failed_precondition("it has a failed compensation; resolve that incident first")


def _is_awaited(child: Run) -> bool:
    """Whether the parent has yet to read the outcome of its finished child, for example because it is paused.

    A parent that holds the failure of its child needs the child for a retry.
    """
    parent, id = wf_runs.awaiting_parent(child), child.wf_run.parent_trigger.waiting_node_run
    waiting = None if parent is None else parent.find_node_run(id.thread_run_number, id.position)
    if waiting is None:
        return False
    is_held = waiting.HasField("hold") and waiting.hold.outcome in (FailureHold.UNDECIDED, FailureHold.RETRIED)
    # With `keeps_result` the node has failed, but a rescue reopens it and reads the child again.
    return waiting.status not in TERMINAL or waiting.keeps_result or is_held


@wf_runs.DELETE_WITH_CHILDREN.on_receipt()
def _on_delete_with_children(context: Context, begin: NodeRunId) -> None:
    run = wf_runs.find(context, begin.wf_run_id, or_erased=True)
    if run is not None and run.wf_run.status in TERMINAL:
        _delete_with_children(run, begin)


def _delete_with_children(run: Run, begin: NodeRunId) -> None:
    """Deletes the awaited children of the NodeRuns from `begin` on, in portions, and then the run.

    A run with a failed compensation stays, because its incident would go with it. So does a failed standalone task.
    Resolving the incident resumes the deletion.
    """
    context = run.context
    is_unseen = run.plan.is_task and records.incident_of(context, run.prefix, membership.FAILURE) is not None
    if is_unseen or (version.COMPENSATION_INCIDENTS.is_active(context.txn) and compensations.is_owed(run)):
        run.wf_run.is_overdue_for_deletion = True
        run.save()
        return
    has_other_versions = run.wf_run.old_wf_spec_versions or run.wf_run.restarts
    if has_other_versions or any(Kind.WAIT_FOR_CHILD_WF in each.kinds for each in run.plan.threads.values()):
        found = context.scan(node_run_key(context.tenant, begin), keys.after(run.prefix + keys.PART_NODE_RUN))
        node_runs = [NODE_RUNS.parse(raw) for _, raw in islice(found, limits.DROPPED_PER_TRANSACTION_MAX + 1)]
        for node_run in node_runs[: limits.DROPPED_PER_TRANSACTION_MAX]:
            wf_runs.delete_awaited_child(context, node_run)
        if len(node_runs) > limits.DROPPED_PER_TRANSACTION_MAX:
            context.send(_on_delete_with_children, node_runs[-1].id)
            return
    delete(context, run.wf_run.id)


def remove_part(context: Context, part: bytes, key: bytes, raw: bytes) -> None:
    table = PARTS.get(part)
    if table is None:
        if part == keys.PART_LISTED_CALL:
            call_lists.remove(context, key)
        elif part == keys.PART_CLOSED_FORM:
            form_successors.remove_row(context, key)
        context.txn.delete(key)
        if part == keys.PART_TIMER:
            context.txn.delete(raw)
        elif part == keys.PART_SENT_GUID:
            guids.release(context, raw)
        elif part == keys.PART_HELD_KEY:
            key_guards.release(context, raw)
        elif part == keys.PART_KEPT_GUARD:
            key_guards.release_dropped(context, raw)
        elif part == keys.PART_FAILED_DELIVERY:
            failed_deliveries.release(context, raw)
        elif part == keys.PART_ABANDONED_LOCK:
            abandoned_locks.release(context, raw)
        return
    if table is TASK_RUNS:
        attempts.forget(Task(context, key, TASK_RUNS.parse(raw)))
    elif (clean_up := _CLEANUPS.get(table)) is not None:
        clean_up(context, table.parse(raw))
    context.remove(table, key)


def stop_waiting(context: Context, node_run: NodeRun) -> None:
    key_guards.on_wait_deleted(context, node_run)
    if node_run.status not in TERMINAL:
        correlation.stop_waiting(context, node_run)
    guids.on_node_run_deleted(context, node_run)


_CLEANUPS: dict[Table[Any], Callable[[Context, Any], None]] = {
    BATCHED_EVENTS: open_batches.return_to_key,
    CLAIMS: claims.on_deleted,
    INCIDENT_MEMBERSHIPS: records.withdraw,
    NODE_RUNS: stop_waiting,
    VARIABLE_WAITERS: wake_thread,
}
"""The functions that remove the references to a deleted object from outside its WfRun."""
