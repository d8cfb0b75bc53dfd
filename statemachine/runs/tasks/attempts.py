"""The attempts of a TaskRun, and its retries.

    PENDING ──backoff elapsed──► SCHEDULED ──assigned to a ticket──► RUNNING ──report or timeout──► final status
       ▲                             ▲                                                                   │
       └──── retry with backoff ─────┴───────────────────── retry without backoff ───────────────────────┘

`end` decides whether a task is retried, and `_schedule_retry` schedules the retry. Without a backoff policy the new
attempt is queued at once. With one, it stays PENDING until a `task_retry` timer fires, whose handler in
`commands/tasks.py` calls `end_backoff`.

Only a failure or a timeout is retried, and only while the TaskRun has attempts left. A business error is final, and so
is an error that `non_retryable` or `retry_on` excludes. An attempt that no worker started is replaced without using up
a retry (`replace_lost`). A rescue gives a failed TaskRun its retries again (`reopen`).

An attempt of a paused thread is PENDING too, until the thread resumes (`parking.py`). So is one that waits for the
permits of its limits (`permits/`). It holds them while it is SCHEDULED or RUNNING.
"""

from typing import Final

from google.protobuf.timestamp_pb2 import Timestamp

from konik.api.pb.enums_pb2 import (
    TASK_EXCEPTION,
    TASK_PENDING,
    TASK_RUNNING,
    TASK_SCHEDULED,
    TASK_SUCCESS,
    TASK_TIMEOUT,
    TaskStatus,
)
from konik.api.pb.internal_pb2 import Timer
from konik.statemachine import limits, meta, version
from konik.statemachine.entry import Cancellation
from konik.statemachine.metrics import counters
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.tasks import block_claims, parking, queue, retry_policy, task_runs
from konik.statemachine.runs.tasks.task_runs import FINAL, OPEN, RETRIED, Task
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.timing import timers

_ERROR: Final = ("taskattempt_running_to_error", "taskrun_created_to_error")
_COUNTED: Final[dict[TaskStatus, tuple[str, str]]] = {status: _ERROR for status in FINAL} | {
    TASK_SUCCESS: ("taskattempt_running_to_success", "taskrun_created_to_completed"),
    TASK_EXCEPTION: ("taskattempt_running_to_exception", "taskrun_created_to_exception"),
}
"""For each final status: the metric that counts the attempt, and the one that counts the TaskRun."""


def schedule(task: Task, *, first: bool = False, pending_ms: int = 0) -> None:
    """Offers the latest attempt to the workers, at the front of the queue if `first`.

    `pending_ms` is the backoff that the attempt has waited for. Without its permits, the attempt waits for a grant.
    """
    if task.task_run.expiry_ms and task.task_run.expiry_ms <= meta.now_ms(task.context.txn):
        task.set_status(TASK_PENDING)
        task.context.send(task_runs.EXPIRE, task.task_run.id.wf_run_id)
        return
    if task.task_run.permits and (parking.park_for_queue(task) or not task.require_permits()):
        return
    task.set_status(TASK_SCHEDULED)
    counters.task_run_changed(task.context, task.task_def, "taskattempt_pending_to_scheduled", pending_ms)
    set_timestamp(task.attempt.schedule_time, task.context.now_ms)
    queue.offer(task, first=first)


def schedule_or_park(task: Task, *, first: bool = False, pending_ms: int = 0) -> None:
    """Like `schedule`, for an attempt that becomes due while its thread stands still, and may be paused."""
    if not parking.park(task):
        task.attempt.paused = False
        schedule(task, first=first, pending_ms=pending_ms)


def end(task: Task, status: TaskStatus, ended_ms: int, delay_ms: int | None = None) -> None:
    """Ends the running attempt, and schedules a retry if the status allows one and attempts are left.

    With `delay_ms`, the next attempt follows after that time, and does not use up a retry. An attempt that already has
    a result from outside ends as that result says.
    """
    if task.has_postponed_end:
        postponed = task.attempt.postponed_end
        status, delay_ms = postponed.status, postponed.delay_ms if postponed.HasField("delay_ms") else None
        task.attempt.ClearField("postponed_end")
    task.stop_timeout()
    task.release_permits()
    set_timestamp(task.attempt.end_time, ended_ms)
    task.set_status(status)
    of_attempt, of_task_run = _COUNTED[status]
    _count(task, of_attempt, task.attempt.start_time)
    if delay_ms is not None and not task.task_run.cancelled:
        _add_uncounted_attempt(task)
        task.attempt.delay_ms = delay_ms
        start_backoff(task, delay_ms)
    elif status in RETRIED and may_retry(task):
        _schedule_retry(task)
    else:
        _count(task, of_task_run, task.task_run.scheduled_at)
    if task.number:
        task_runs.review_incident(task.context, task.task_run.id)
    else:
        task.review_guest_link()
    task.save()
    source = task.task_run.source
    # No thread waits for the reminder of a form, so only the task of a node wakes one.
    if task.task_run.status not in OPEN and source.HasField("task_node"):
        wf_runs.wake_thread(task.context, source.task_node.node_run_id)


def end_postponed(task: Task) -> None:
    """Ends the running attempt with the result that it has from outside."""
    end(task, task.attempt.postponed_end.status, task.context.now_ms)


def may_retry(task: Task) -> bool:
    if not task.has_retry_left:
        return False
    return not retry_policy.excludes(task.task_run, task.attempt.error, retry_policy.class_names(task))


def _count(task: Task, change: str, since: Timestamp) -> None:
    counters.task_run_changed(task.context, task.task_def, change, task.context.now_ms - milliseconds(since))


def replace_lost(task: Task, message: str) -> None:
    """Ends an attempt that no worker started, and puts a new one at the front of the queue.

    `total_attempts` grows by one, so this does not use up a retry. The new attempt has a new number, so a late report
    of the old one is ignored. It keeps the permits, except under a strict rate.
    """
    if task.has_postponed_end:
        end_postponed(task)
        return
    task.stop_timeout()
    if task.task_run.cancelled:
        task.drop()
        return
    set_timestamp(task.attempt.end_time, task.context.now_ms)
    task.attempt.error.message = message
    task.set_status(TASK_TIMEOUT)
    task.end_blocks()
    task.set_started(False)
    _add_uncounted_attempt(task)
    schedule_or_park(task, first=True)


def _add_uncounted_attempt(task: Task) -> None:
    task.task_run.total_attempts = min(task.task_run.total_attempts + 1, limits.TASK_ATTEMPTS_MAX)
    if version.UNCOUNTED_ATTEMPTS.is_active(task.context.txn):
        task.task_run.uncounted_attempts += 1
    task.add_attempt()


def reopen(task: Task) -> None:
    """Gives a TaskRun that has failed or was cancelled another attempt, with all its retries and the first backoff.

    The numbers of the attempts continue, so a late report of an earlier one is ignored.
    """
    task_run = task.task_run
    if task_run.expiry_ms:  # The operator wants the task to run, however late it is.
        run, task_run.expiry_ms = wf_runs.require(task.context, task_run.id.wf_run_id), 0
        run.wf_run.ClearField("expires_at")
        run.save()
    allowed = task_run.total_attempts - task_run.uncounted_attempts
    task.add_attempt()
    task_run.uncounted_attempts, task_run.cancelled = task.number, False
    task_run.total_attempts = min(task.number + allowed, limits.TASK_ATTEMPTS_MAX)
    if task_run.unlimited_retries:
        task_run.total_attempts = limits.TASK_ATTEMPTS_MAX
    schedule_or_park(task)


def cancel(task: Task) -> None:
    """Cancels a TaskRun. A waiting attempt is dropped. A running one is told to stop, and is not retried."""
    task_run, context = task.task_run, task.context
    if task_run.cancelled or task_run.status not in OPEN:
        return
    task_run.cancelled = True
    task.save()
    if task.number:
        task_runs.review_incident(context, task_run.id)
    if task.awaits_completion:
        abandon(task)
    elif task_run.status == TASK_RUNNING:
        ask_to_stop(task)
    else:
        queue.remove(task)
        stop_backoff(task)
        task.drop()


def kill(task: Task) -> None:
    """Like `cancel`, but the worker stops a running attempt as at its timeout."""
    cancel(task)
    if task.task_run.status == TASK_RUNNING:
        task.attempt.is_killed = True
        task.save()
        ask_to_stop(task)


def ask_to_stop(task: Task) -> None:
    """Tells the worker of the running attempt that its result is not needed."""
    context, id = task.context, task.task_run.id.SerializeToString(deterministic=True)
    block_claims.remove_waiting(context, task.task_run)
    context.effects.append(Cancellation(context.tenant, id, task.number))


def abandon(task: Task) -> None:
    """Ends the running attempt of a cancelled TaskRun, because no worker is left that could be told to stop."""
    task.stop_timeout()
    task.drop("the task was cancelled while it waited for its completion")


def end_backoff(task: Task) -> None:
    """Queues the latest attempt, whose backoff has elapsed."""
    task.attempt.ClearField("due_time")
    schedule_or_park(task, pending_ms=_waited_ms(task))


def skip_backoff(task: Task) -> None:
    """Queues the latest attempt now, if it waits for a backoff whose end is recorded."""
    if task.attempt.HasField("due_time"):
        stop_backoff(task)
        schedule_or_park(task, pending_ms=_waited_ms(task))
        task.save()


def _waited_ms(task: Task) -> int:
    return (
        task.attempt.delay_ms if task.attempt.HasField("delay_ms") else retry_policy.backoff_ms(task, task.number - 1)
    )


def stop_backoff(task: Task) -> None:
    if task.attempt.HasField("due_time"):
        timers.stop(task.context, milliseconds(task.attempt.due_time), task.key)
        task.attempt.ClearField("due_time")


def forget(task: Task) -> None:
    """Removes the queue entry or the timeout of a TaskRun that is being deleted with its WfRun."""
    queue.forget(task)
    if task.task_run.status == TASK_RUNNING:
        task.stop_timeout()


def _schedule_retry(task: Task) -> None:
    """Adds the next attempt. It is queued at once, or by a timer if the TaskRun has exponential backoff.

    The loss of a worker says nothing about the task, so that retry has no backoff and does not wait in line again.
    """
    if (is_lost := task.attempt.is_lost) or not task.task_run.HasField("exponential_backoff"):
        task.add_attempt()
        schedule_or_park(task, first=is_lost)
        return
    delay_ms = retry_policy.backoff_ms(task, task.number)
    task.add_attempt()
    start_backoff(task, delay_ms)


def start_backoff(task: Task, delay_ms: int) -> None:
    due_ms = task.context.now_ms + delay_ms
    task.set_status(TASK_PENDING)
    if version.RETRY_DUE_TIME.is_active(task.context.txn):
        set_timestamp(task.attempt.due_time, min(due_ms, limits.TIME_MS_MAX))
    timer = Timer(task_retry=task.task_run.id, subject_created_ms=milliseconds(task.task_run.scheduled_at))
    timers.start(task.context, due_ms, task.key, timer)
