"""Attempts that outlast their worker, and are finished from outside with a token.

Such an attempt stays RUNNING and keeps its permits, but has a deadline of its own. Any attempt's token can finish the
TaskRun, because a service that ignores a repeated request keeps the first one.

A technical error with an earlier token can be about the earlier work, or be the only answer that the retry gets. It is
therefore kept as a *late failure*, which ends the latest attempt only in place of its timeout.

A result can come while the function still runs under a lock. It is stored at once, but the attempt ends only when the
function has left the lock, has returned or has timed out.
"""

from konik.api.pb.enums_pb2 import TASK_RUNNING, TASK_SUCCESS, TaskStatus
from konik.api.pb.task_requests_pb2 import ReportTaskRun
from konik.api.pb.task_run_pb2 import LateFailure, LHTaskError, PostponedEnd
from konik.statemachine import limits, version
from konik.statemachine.meta import signatures
from konik.statemachine.rejection import invalid
from konik.statemachine.runs.tasks import attempts, blocks, history, queue, retry_policy
from konik.statemachine.runs.tasks.task_runs import Task
from konik.statemachine.storage.encoding import set_timestamp


def await_completion(task: Task, timeout_ms: int) -> None:
    """Frees the running attempt from its worker. A repeated report does not move the deadline."""
    if task.awaits_completion:
        return
    if task.has_postponed_end:
        attempts.end_postponed(task)
        return
    if task.task_run.cancelled:
        attempts.abandon(task)
        return
    task.end_blocks()
    if task.attempt.worker:
        task.leave_worker()
        task.attempt.is_lost = False
    with task.restarting_timeout():
        set_timestamp(task.attempt.completion_deadline, min(task.context.now_ms + timeout_ms, limits.TIME_MS_MAX))
    task.save()


def attempt_of(task: Task, given: bytes) -> int | None:
    """Returns the attempt that a token's signature names, -1 if it names none, or None if it is wrong."""
    txn = task.context.txn
    signature = signatures.of_task_run(signatures.secret(txn) or b"", task.key, task.task_run)
    return signatures.attempt_in(given, signature, task.number if version.ATTEMPT_TOKENS.is_active(txn) else -1)


def is_counted(task: Task, attempt: int, error: LHTaskError) -> bool:
    """Returns whether an error from outside may be about an attempt that has already used up its retry."""
    task_run = task.task_run
    if not version.ATTEMPT_TOKENS.is_active(task.context.txn) or attempt == task.number:
        return False
    if _is_known(task, error):
        return True
    if retry_policy.excludes(task_run, error, None):
        return False  # It ends the whole call, as a result does.
    return attempt >= 0 or task_run.status != TASK_RUNNING


def _is_known(task: Task, error: LHTaskError) -> bool:
    known = (each.error for each in task.task_run.attempts if each.is_completed_from_outside)
    return any((each.classes, each.text) == (error.classes, error.text) for each in known)


def keep_late_failure(task: Task, report: ReportTaskRun) -> None:
    """Keeps an error that `is_counted`, unless it cannot be the latest attempt's answer. Raises INVALID_ARGUMENT."""
    if not version.LATE_FAILURES.is_active(task.context.txn):
        return
    if task.has_postponed_end or (task.task_run.status != TASK_RUNNING and _is_known(task, report.error)):
        return
    delay_ms = min(report.retry_after.delay_ms, limits.RETRY_AFTER_MS_MAX) if report.HasField("retry_after") else None
    task.task_run.late_failure.CopyFrom(LateFailure(error=report.error, delay_ms=delay_ms))
    if not history.trim(task.task_run, task.has_large_values):
        raise invalid(f"the task {task.task_def} cannot take this error: it is too large to be stored")
    task.save()


def take_over(task: Task, *, has_token: bool = True) -> None:
    """Prepares the latest attempt of an open TaskRun for a result from outside, whether a worker has it or not.

    The result can overtake the report of the attempt that has handed out the token, or arrive after that has timed out.
    """
    attempt = task.attempt
    if task.task_run.status != TASK_RUNNING:
        queue.remove(task)
        attempts.stop_backoff(task)
        attempt.paused = False
        set_timestamp(attempt.start_time, task.context.now_ms)
        if not attempt.HasField("schedule_time"):
            attempt.schedule_time.CopyFrom(attempt.start_time)
    attempt.is_completed_from_outside = has_token


def add_supplied_attempt(task: Task) -> None:
    """Gives a TaskRun that has ended a successful attempt, for an operator's result."""
    task.add_attempt()
    task.set_status(TASK_SUCCESS)
    attempt = task.attempt
    attempt.is_completed_from_outside = True
    for time in (attempt.schedule_time, attempt.start_time, attempt.end_time):
        set_timestamp(time, task.context.now_ms)


def finish(task: Task, status: TaskStatus, delay_ms: int | None) -> None:
    """Ends the attempt whose result from outside is stored, or postpones that."""
    has_worker = task.task_run.status == TASK_RUNNING and not task.awaits_completion
    task.attempt.postponed_end.CopyFrom(PostponedEnd(status=status, delay_ms=delay_ms))
    # Ending the attempt now would release a slot that its function is still using.
    if has_worker and version.POSTPONED_ENDS.is_active(task.context.txn) and blocks.occupies_slot(task):
        task.save()
    else:
        attempts.end_postponed(task)
