"""Which errors `retry_on` and `non_retryable` exclude. The cluster decides by it, and a worker predicts that."""

from konik.api.pb.task_requests_pb2 import ScheduledTask
from konik.api.pb.task_run_pb2 import LHTaskError, TaskRun
from konik.api.programs.class_names import ClassNames


def is_excluded(call: TaskRun | ScheduledTask, error: LHTaskError, table: ClassNames | None, *, is_job: bool) -> bool:
    """`table` is that of the call's workflow. A job's table is empty, so a job lists classes by their paths."""
    names = set(error.classes if table is None else table.translate(error.classes, error.origins))
    if is_job:
        names.update(error.origins.paths)
    is_unlisted = bool(call.retry_on and error.classes) and names.isdisjoint(call.retry_on)
    return is_unlisted or not names.isdisjoint(call.non_retryable)
