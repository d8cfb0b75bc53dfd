"""Attempts that outlast their worker, and are finished from outside with a token.

Such an attempt stays RUNNING and keeps its permits, but has a deadline of its own. A token names the TaskRun and not an
attempt, as the idempotency key does: a service that ignores a repeated request keeps the first token.
"""

from konik.api.pb.enums_pb2 import TASK_RUNNING
from konik.statemachine import limits
from konik.statemachine.runs.tasks import attempts, queue
from konik.statemachine.runs.tasks.task_runs import Task
from konik.statemachine.storage.encoding import set_timestamp


def await_completion(task: Task, timeout_ms: int) -> None:
    """Frees the running attempt from its worker. A repeated report does not move the deadline."""
    if task.awaits_completion:
        return
    if task.task_run.cancelled:
        attempts.abandon(task)
        return
    with task.restarting_timeout():
        set_timestamp(task.attempt.completion_deadline, min(task.context.now_ms + timeout_ms, limits.TIME_MS_MAX))
    task.save()


def take_over(task: Task) -> None:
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
    attempt.is_completed_from_outside = True
