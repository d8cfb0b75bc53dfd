"""Runs one attempt of a Django task in a worker, with the framework's signals."""

import json
import time
import traceback
from contextlib import suppress
from functools import cache
from typing import Any, cast

from django.utils import timezone

from konik.api.pb.enums_pb2 import TASK_PENDING, TASK_RUNNING, TASK_SCHEDULED
from konik.api.pb.task_run_pb2 import TaskRun
from konik.sdk.client.environment import from_environment
from konik.sdk.client.sync_client import SyncClient
from konik.sdk.django import results
from konik.sdk.django.framework import base, declared, framework_of
from konik.sdk.django.results import Call
from konik.sdk.errors import (
    DeadlineExceeded,
    KonikError,
    TaskException,
    Throttled,
    Unavailable,
    ValueConversionError,
    WorkerError,
)
from konik.sdk.language import reports
from konik.sdk.language.attempts import LOG_CHARACTERS_MAX
from konik.sdk.language.retries import RetryAfter
from konik.sdk.language.task_context import TaskContext, task_context
from konik.sdk.logs import logger
from konik.sdk.transport.sizes import LARGE_VALUE_BYTES_MAX
from konik.sdk.worker.carriers import cancellation_of, link_of

log = logger(__name__)

UNKNOWN_S_MAX = 24 * 3600
"""How long workers pass on a call whose function they lack. After that, no deploy is likely to bring it."""

_DELAY_S_MIN, _DELAY_S_MAX = 1.0, 600.0
_STORED_BYTES_MAX = LARGE_VALUE_BYTES_MAX - 4_000  # The rest is for the encoding of the values.


@cache
def shared_client() -> SyncClient:
    """Django creates a backend for each thread, so the backends of a process share one client."""
    return SyncClient(**from_environment())


def execute(function: str, call: str) -> str:
    """Runs a task of Django's tasks framework."""
    context, given = task_context(), Call.loads(call)
    if (task := declared(function)) is None:
        raise _unknown(context, function, given)
    try:
        task_run = _task_run(context)
    except (Unavailable, DeadlineExceeded, Throttled) as error:
        raise _declined(context, str(error), _DELAY_S_MIN) from error
    result = results.result_of(context.wf_run_id, task, given, task_run)
    framework = framework_of(task)
    sender: type = framework.backends[result.backend].__class__
    try:
        framework.signals.task_started.send(sender, task_result=result)
        first = [framework.base.TaskContext(task_result=result)] if task.takes_context else []
        returned = results.dumps(task.call(*first, *given.args, **given.kwargs))
        if link_of(context).is_interrupted or cancellation_of(context).has_seen_end:
            raise WorkerError("the task has returned after its worker had stopped it")
        logged = reports.storable(context.log_output, LOG_CHARACTERS_MAX)
        require_size("arguments, result and log", function + call + returned + logged)
    except BaseException as error:
        if link_of(context).is_interrupted and task_run.total_attempts - task_run.uncounted_attempts > 1:
            raise  # The task has retries, so a shutdown returns even its last attempt to the queue.
        path, trace = results.class_path(type(error)), "".join(traceback.format_exception(error))
        context.log(results.RAISED + path)  # The worker adds the traceback, unless the error is one of these two.
        if isinstance(error, TaskException | RetryAfter):
            context.log(trace)
        if _is_final(error, context, task_run):
            result.errors.append(framework.base.TaskError(exception_class_path=path, traceback=trace))
            _finish(sender, result, framework.base.TaskResultStatus.FAILED)
        raise
    object.__setattr__(result, "_return_value", json.loads(returned))
    if _is_open(_refreshed(context, task_run)):
        _finish(sender, result, framework.base.TaskResultStatus.SUCCESSFUL)
    return returned


def require_size(parts: str, stored: str) -> None:
    """The cluster refuses larger values, and the task must fail before it is signalled."""
    if (size := len(stored.encode())) > _STORED_BYTES_MAX:
        raise ValueConversionError(
            f"the task's {parts} have {size:,} bytes; the limit is {_STORED_BYTES_MAX:,}. "
            "Save large data elsewhere, and pass its key"
        )


def _unknown(context: TaskContext, function: str, call: Call) -> Exception:
    """Returns the exception for a function that a newer worker may have."""
    why = (
        f"{function} is not a Django task that this worker has imported. Declare it with @task in an app's "
        "tasks.py, or pass its module to `konik worker`"
    )
    if (waited_s := time.time() - max(call.enqueued_at, call.run_after or 0)) > UNKNOWN_S_MAX:
        return WorkerError(why)
    return _declined(context, why, min(max(waited_s / 10, _DELAY_S_MIN), _DELAY_S_MAX))


def _declined(context: TaskContext, why: str, delay_s: float) -> RetryAfter:
    if not context.attempt_number:
        log.warning("The Django task %s goes back to its queue: %s", context.wf_run_id, why)
    context.log(results.DECLINED + why)
    return RetryAfter(delay_s)


def _task_run(context: TaskContext) -> TaskRun:
    link = link_of(context)
    return link.wait_for(link.task_run(context.task_run_id))


def _refreshed(context: TaskContext, task_run: TaskRun) -> TaskRun:
    """Only the cluster knows whether a cancelled attempt was aborted, has timed out, or was overtaken by another."""
    if cancellation_of(context).is_requested():
        with suppress(KonikError):
            return _task_run(context)
    return task_run


def _is_open(task_run: TaskRun) -> bool:
    """Whether the call still lacks its outcome."""
    return task_run.status in (TASK_PENDING, TASK_SCHEDULED, TASK_RUNNING) and not task_run.attempts[-1].is_superseded


def _is_final(error: BaseException, context: TaskContext, task_run: TaskRun) -> bool:
    task_run = _refreshed(context, task_run)
    if task_run.attempts[-1].is_superseded:
        return False
    if task_run.cancelled or (isinstance(error, TaskException) and not cancellation_of(context).has_seen_end):
        return True
    return not isinstance(error, RetryAfter) and context.attempt_number + 1 >= task_run.total_attempts


def _finish(sender: type, result: base.TaskResult[Any], status: base.TaskResultStatus) -> None:
    object.__setattr__(result, "status", status)
    object.__setattr__(result, "finished_at", timezone.now())
    # A receiver's error must not change the outcome.
    framework_of(cast(Any, result).task).signals.task_finished.send_robust(sender, task_result=result)
