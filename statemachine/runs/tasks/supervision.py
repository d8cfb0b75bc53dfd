"""Supervised attempts: those of jobs and `@workflow` calls on a worker with shared polls.

Such a worker reports the end of a function that has timed out. Until then the attempt is *overdue*: it stays RUNNING
and keeps its permits, so no retry starts beside it.

If the worker is lost, the attempt is retried at once. The worker may only be cut off, so its success still counts while
the call is open. An attempt that must not be repeated or overlapped waits for its timeout, or for an operator.

A stream can break while its worker stays connected by others, and only the worker knows which attempts have arrived. It
is therefore asked (`Reconciliation`), and *disowns* those that it has never had: it promises not to start them, and
they are replaced without using up a retry. A question changes nothing, so a repeated or outdated one is harmless.
"""

from itertools import islice

from konik.api.pb.enums_pb2 import TASK_RUNNING, TASK_TIMEOUT, TaskStatus
from konik.api.pb.ids_pb2 import TaskRunId
from konik.api.pb.internal_pb2 import AttemptRef
from konik.api.pb.task_run_pb2 import PostponedEnd
from konik.api.pb.worker_pb2 import HeldAttempt
from konik.statemachine import limits, meta
from konik.statemachine.context import Context
from konik.statemachine.entry import Overdue, Reconciliation
from konik.statemachine.runs.permits import limit_keys
from konik.statemachine.runs.tasks import attempts, blocks, closures, presence, task_runs
from konik.statemachine.runs.tasks.task_runs import OPEN, Task
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import set_timestamp


def await_confirmation(task: Task, assigned: AttemptRef) -> bool:
    """Call it when the timeout has fired. Returns whether the attempt now waits for its worker instead of ending."""
    attempt, context = task.attempt, task.context
    if not attempt.worker or attempt.is_lost or task.awaits_completion or attempt.HasField("overdue_until"):
        return False
    further_ms = limits.FURTHER_TIMEOUTS_MAX * task.task_run.timeout_seconds * 1000 if task.has_retry_left else 0
    # From the entry's time, so that a worker can still report after the cluster has been down.
    until_ms = meta.now_ms(context.txn) + further_ms + limits.TIMEOUT_CONFIRMATION_MS_MAX
    set_timestamp(attempt.overdue_until, min(until_ms, limits.TIME_MS_MAX))
    task.start_timeout(assigned)
    task.save()
    expected = HeldAttempt(task_run_id=task.task_run.id, attempt_number=task.number)
    presence.reconcile(context, Reconciliation(context.tenant, attempt.worker, (expected,)))
    context.effects.append(Overdue(context.tenant, task.task_run.id.SerializeToString(deterministic=True), task.number))
    return True


def may_disown(task: Task, worker: bytes) -> bool:
    """An attempt that its node could not write keeps its number, so another worker may have it by now.

    A worker is asked about an attempt without supervision only after it was written.
    """
    plan = task.plan
    return task.attempt.worker == worker or (plan is not None and not plan.semantics.supervises_attempts)


@presence.REVIEW.on_receipt()
def _on_review(context: Context, id: TaskRunId) -> None:
    task = task_runs.find(context, id)
    if task is None or not task.attempt.worker or task.awaits_completion:
        return
    task.attempt.is_lost = not presence.is_known(context, task.attempt.worker)
    task.save()
    if task.attempt.is_lost:
        on_lost(task)
    else:
        context.txn.delete(task.lost_key)


def on_lost(task: Task) -> None:
    """Ends an attempt that `is_lost`, or lists it for a rescue if it must wait for its timeout."""
    can_continue = task.has_retry_left or task.has_postponed_end
    if task.attempt.HasField("overdue_until") or (can_continue and not _is_under_lock(task)):
        attempts.end(task, TASK_TIMEOUT, task.context.now_ms)
    else:
        task.context.txn.put(task.lost_key, task.task_run.id.task_guid.encode())


def _is_under_lock(task: Task) -> bool:
    granted = (*blocks.granted_permits(task), *closures.of_blocks(task))
    return any(limit_keys.is_lock(task.context, each.limit.name) for each in granted)


def rescue(run: Run) -> bool:
    """Repeats the run's attempts that wait on lost workers, without using up a retry. Returns whether it had any."""
    context, prefix = run.context, run.prefix + keys.PART_LOST_TASK
    lost = list(islice(context.txn.scan(prefix, keys.after(prefix)), limits.HELD_PER_TRANSACTION_MAX))
    for _, guid in lost:
        task = task_runs.find(context, TaskRunId(wf_run_id=run.wf_run.id, task_guid=guid.decode()))
        assert task is not None, "a lost attempt without its TaskRun"
        attempts.end(task, TASK_TIMEOUT, context.now_ms, delay_ms=0)
    return bool(lost)


def takes_late_success(task: Task, number: int) -> bool:
    """Returns whether that attempt was given up for lost, and the call still needs a result."""
    made, age = task.task_run.attempts, task.number - number
    is_open = task.task_run.status in OPEN and not task.has_postponed_end
    return is_open and 0 < age < len(made) and made[-1 - age].is_lost


def supersede(task: Task, status: TaskStatus) -> None:
    """Ends the latest attempt with the result of an earlier one, which it stores. A running function ends first."""
    task.attempt.is_superseded = True
    task.attempt.postponed_end.CopyFrom(PostponedEnd(status=status))
    if task.task_run.status != TASK_RUNNING or task.awaits_completion or task.attempt.is_lost:
        attempts.end_postponed(task)
    else:
        task.save()
        attempts.ask_to_stop(task)
