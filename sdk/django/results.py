"""Builds Django's `TaskResult` from what the cluster stores of a run."""

import json
from dataclasses import asdict, dataclass, replace
from datetime import UTC, datetime
from itertools import pairwise
from typing import Any, Self

from django.conf import settings
from google.protobuf.timestamp_pb2 import Timestamp

from konik.api.pb.enums_pb2 import COMPLETED, ERROR, EXCEPTION, TaskStatus
from konik.api.pb.task_run_pb2 import TaskAttempt, TaskRun
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk.django.framework import base, framework_of, normalize_json
from konik.sdk.errors import WorkerError
from konik.sdk.language.class_paths import STANDARD

RAISED = "The Django task has raised "
"""Begins the line of an attempt's log that names the exception's class. The traceback follows it."""

DECLINED = "The worker has not started the Django task: "
"""Begins a line in the log of an attempt that has left the call to a later one. Django does not see that attempt."""


@dataclass(frozen=True)
class Call:
    """What `enqueue` was given, except the function. It is stored as JSON, with the times as POSIX timestamps."""

    args: list[Any]
    kwargs: dict[str, Any]
    backend: str
    queue_name: str
    priority: int
    run_after: float | None
    enqueued_at: float

    def dumps(self) -> str:
        return dumps(asdict(self))

    @classmethod
    def loads(cls, text: str) -> Self:
        return cls(**json.loads(text))


def result_of(
    id: str, task: base.Task[..., Any], call: Call, task_run: TaskRun | None = None, run: WfRun | None = None
) -> base.TaskResult[Any]:
    """A delayed run has no `task_run` yet. Without `run`, the task has not finished."""
    classes = framework_of(task).base
    statuses = classes.TaskResultStatus
    attempts = [each for each in task_run.attempts if _was_started(each)] if task_run else []
    returned = [each for each, later in pairwise(task_run.attempts if task_run else []) if _was_returned(each, later)]
    errors = [_error_of(each) for each in attempts if _has_failed(each) and each not in returned]
    status = statuses.RUNNING if task_run and task_run.status == TaskStatus.TASK_RUNNING else statuses.READY
    finished_at = None
    if run is not None and run.status in (COMPLETED, ERROR, EXCEPTION):
        status, finished_at = statuses.SUCCESSFUL if run.status == COMPLETED else statuses.FAILED, _time(run.end_time)
        if status is statuses.FAILED and not errors:  # It was aborted or terminated.
            errors.append(_other_error(run.thread_runs[0].error_message))
    run_after = None if call.run_after is None else _time(call.run_after)
    result: base.TaskResult[Any] = classes.TaskResult(
        task=replace(
            task, backend=call.backend, queue_name=call.queue_name, priority=call.priority, run_after=run_after
        ),
        id=id,
        status=status,
        enqueued_at=_time(call.enqueued_at),
        started_at=_time(attempts[0].start_time) if attempts else None,
        last_attempted_at=_time(attempts[-1].start_time) if attempts else None,
        finished_at=finished_at,
        args=call.args,
        kwargs=call.kwargs,
        backend=call.backend,
        errors=[classes.TaskError(**each) for each in errors],
        worker_ids=[each.task_worker_id for each in attempts],
    )
    if run is not None and status is statuses.SUCCESSFUL:
        object.__setattr__(result, "_return_value", json.loads(run.thread_runs[0].output.str))
    return result


def dumps(value: object) -> str:
    """Raises TypeError or ValueError, as Django's own backends do, for a value that JSON lacks."""
    # Only half of a surrogate pair needs an escape, which takes six bytes.
    return json.dumps(normalize_json(value), ensure_ascii=False).encode(errors="backslashreplace").decode()


def class_path(kind: type[BaseException]) -> str:
    return f"{kind.__module__}.{kind.__qualname__}"


def _time(time: Timestamp | float) -> datetime:
    seconds = time.ToMicroseconds() / 1e6 if isinstance(time, Timestamp) else time
    return datetime.fromtimestamp(seconds, UTC if settings.USE_TZ else None)


def _was_started(attempt: TaskAttempt) -> bool:
    """An attempt that was lost on its way, or that its worker handed back, is a timeout with a message."""
    is_lost = attempt.status == TaskStatus.TASK_TIMEOUT and attempt.HasField("error")
    return attempt.HasField("start_time") and not is_lost and not _has_line(attempt, DECLINED)


def _was_returned(attempt: TaskAttempt, later: TaskAttempt) -> bool:
    """A shutdown asks for another attempt as `RetryAfter` does, but without a delay or an exception of the task."""
    is_free = attempt.status == TaskStatus.TASK_FAILED and later.HasField("delay_ms") and not later.delay_ms
    return is_free and not _has_line(attempt, RAISED)


def _has_line(attempt: TaskAttempt, start: str) -> bool:
    return f"\n{start}" in f"\n{attempt.log_output.str}"


def _has_failed(attempt: TaskAttempt) -> bool:
    return attempt.status not in (TaskStatus.TASK_RUNNING, TaskStatus.TASK_SUCCESS)


def _error_of(attempt: TaskAttempt) -> dict[str, str]:
    _, is_raised, rest = f"\n{attempt.log_output.str}".partition(f"\n{RAISED}")
    if not is_raised and attempt.error.origins.paths:  # A long log has lost its middle, and so that line.
        path = attempt.error.origins.paths[0].removeprefix(STANDARD)
        path = path if "." in path else f"builtins.{path}"
        return {"exception_class_path": path, "traceback": attempt.log_output.str or attempt.error.message}
    if not is_raised:
        return _other_error(attempt.error.message or f"the worker {attempt.task_worker_id} has stopped responding")
    path, _, traceback = rest.partition("\n")
    return {"exception_class_path": path, "traceback": traceback or attempt.error.message}


def _other_error(message: str) -> dict[str, str]:
    """Describes a failure that is not an exception of the task."""
    path = class_path(WorkerError)
    return {"exception_class_path": path, "traceback": f"{path}: {message}\n"}
