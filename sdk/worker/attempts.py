"""Runs one task attempt, from its input to its report.

Every attempt produces a report, because every exception is caught here. An exception that escaped could do more than
fail the attempt: StopIteration prevents a future from completing, SystemExit ends the event loop, and CancelledError
would be mistaken for the worker abandoning the attempt.
"""

import asyncio
import inspect
import logging
import math
import time
import traceback
from collections.abc import Awaitable
from contextlib import suppress
from types import TracebackType
from typing import Any, NamedTuple, Protocol, TypeVar

from konik.api.pb.enums_pb2 import LHErrorType, TaskStatus
from konik.api.pb.task_requests_pb2 import ReportTaskRun, ScheduledTask
from konik.api.pb.task_run_pb2 import LHTaskError, LHTaskException
from konik.sdk import tracing
from konik.sdk.errors import TaskException, ValueConversionError, WorkerError
from konik.sdk.language.checkpoints import Checkpoints
from konik.sdk.language.class_paths import origins_of
from konik.sdk.language.rehearsal import running_task
from konik.sdk.language.retries import RetryAfter
from konik.sdk.language.task_context import CANCELLED, TaskContext, activate
from konik.sdk.values.conversion import to_value
from konik.sdk.values.records import hints_of
from konik.sdk.values.typedefs import masks_whole_value

T = TypeVar("T")

log = logging.getLogger(__name__)

RESULT_BYTES_MAX = 1_047_000
"""The cluster's size limit for a whole TaskRun, including its input."""

CLASSES_MAX = 32
MESSAGE_CHARACTERS_MAX = 8_000
LOG_CHARACTERS_MAX = 30_000
"""A TaskRun keeps the logs of all its attempts."""


class Cancellation:
    """A request to stop one attempt.

    Cancellation is cooperative: the function decides how it ends, and the workflow waits for it. A compensation
    therefore never runs concurrently with the task, and a result that is returned anyway is delivered.
    """

    def __init__(self) -> None:
        self._is_requested = False
        self._task: asyncio.Task[Any] | None = None
        """The asyncio task that runs an `async def` function, while the function runs."""

    def is_requested(self) -> bool:
        return self._is_requested

    def request(self) -> None:
        """Asks the attempt to stop. Any thread may call this, and only the first call has an effect."""
        if not self._is_requested:
            self._is_requested = True
            self._cancel_soon()

    async def guard(self, function: Awaitable[T]) -> T:
        """Awaits an `async def` task function. A request raises CancelledError where it is suspended."""
        self._task = asyncio.current_task()
        if self._is_requested:
            self._cancel_soon()
        try:
            return await function
        finally:
            self._task = None

    def _cancel_soon(self) -> None:
        # Cancelling at once would discard the result of a function that returns without being suspended again.
        if (task := self._task) is not None:
            task.get_loop().call_soon_threadsafe(self._cancel)

    def _cancel(self) -> None:
        if self._task is not None:
            self._task.cancel(CANCELLED)


class Runnable(Protocol):
    """The parts of a `Task` that an attempt uses. The deprecated `Task.run` imports this module."""

    name: str
    function: Any
    is_async: bool
    returns: Any

    def arguments(self, scheduled: ScheduledTask, context: TaskContext) -> list[Any]: ...


class Stage(NamedTuple):
    """A stage of an attempt, given by the status and the error type of a failure in that stage."""

    status: TaskStatus
    error: LHErrorType


INPUT = Stage(TaskStatus.TASK_INPUT_VAR_SUB_ERROR, LHErrorType.VAR_SUB_ERROR)
FUNCTION = Stage(TaskStatus.TASK_FAILED, LHErrorType.TASK_FAILURE)
RESULT = Stage(TaskStatus.TASK_OUTPUT_SERDE_ERROR, LHErrorType.VAR_MUTATION_ERROR)


async def run(
    task: Runnable,
    scheduled: ScheduledTask,
    checkpoints: Checkpoints | None = None,
    cancellation: Cancellation | None = None,
) -> ReportTaskRun:
    """Runs one attempt and returns its report. It never raises.

    The coroutine suspends only inside an `async def` function, so for a plain function it can run in a thread.
    """
    cancellation, stage = cancellation or Cancellation(), INPUT
    context = TaskContext(scheduled, checkpoints, is_async=task.is_async, is_cancelled=cancellation.is_requested)
    try:
        arguments = task.arguments(scheduled, context)
        stage = FUNCTION
        with activate(context), running_task(), tracing.attempt_span(scheduled):
            result = task.function(*arguments)
            if task.is_async:
                result = await cancellation.guard(result)
        stage = RESULT
        outcome = _success(task, result)
    except BaseException as error:
        outcome = _failure(task, context, stage, error)
    if context.log_output:
        outcome.log_output.str = _storable(context.log_output, LOG_CHARACTERS_MAX)
    return _with_attempt_id(outcome, scheduled)


def unfinished(attempt: ScheduledTask | ReportTaskRun, why: str) -> ReportTaskRun:
    """Returns a failure report for an attempt that has no reportable result."""
    return _with_attempt_id(_error_report(FUNCTION, why), attempt)


def not_started(scheduled: ScheduledTask) -> ReportTaskRun:
    """Returns a report that hands an unstarted attempt back, so that another worker gets the task immediately."""
    return _with_attempt_id(ReportTaskRun(status=TaskStatus.TASK_PENDING), scheduled)


def _with_attempt_id(report: ReportTaskRun, attempt: ScheduledTask | ReportTaskRun) -> ReportTaskRun:
    report.task_run_id.CopyFrom(attempt.task_run_id)
    report.attempt_number = attempt.attempt_number
    report.time.FromNanoseconds(time.time_ns())
    return report


def _success(task: Runnable, result: object) -> ReportTaskRun:
    if inspect.iscoroutine(result):
        result.close()
        raise ValueConversionError(f"{task.name} returned a coroutine that is never awaited; write `async def`")
    return ReportTaskRun(status=TaskStatus.TASK_SUCCESS, output=_require_size(to_value(result, task.returns)))


def _failure(task: Runnable, context: TaskContext, stage: Stage, error: BaseException) -> ReportTaskRun:
    """Returns the report for an attempt that raised `error`, which may be any BaseException."""
    try:
        if context.is_cancelled and isinstance(error, asyncio.CancelledError | WorkerError):
            log.info("%s (%s) was cancelled by its workflow", task.name, context.idempotency_key)
            return _error_report(stage, CANCELLED)
        if isinstance(error, RetryAfter) and stage is FUNCTION:
            log.info("%s (%s) has backed off: %s", task.name, context.idempotency_key, error)
            report = _error_report(stage, f"RetryAfter: {error}")
            report.retry_after.delay_ms = math.ceil(error.delay.total_seconds() * 1000)
            report.retry_after.closes_limit = "" if error.close is None else error.close.name
            return report
        if isinstance(error, TaskException):
            try:
                return _business_exception(error)
            except Exception as unusable:  # The task may have given it any name, message and content.
                stage, error = RESULT, unusable
        if stage is not FUNCTION and isinstance(error, ValueConversionError):
            message = explanation = str(error)
        else:
            message = "".join(traceback.format_exception_only(error)).strip()
            explanation = "".join(traceback.format_exception(error.with_traceback(_task_traceback(error, stage))))
            context.log(explanation)
        explanation = _storable(explanation, LOG_CHARACTERS_MAX)
        log.warning("%s (%s) failed: %s", task.name, context.idempotency_key, explanation)
        report = _error_report(stage, message)
        if stage is FUNCTION:
            report.error.classes.extend(_classes(error))
            report.error.origins.CopyFrom(origins_of(type(error)))
            report.error.text = _text(error)
        return report
    except BaseException:  # Formatting an exception calls its own methods, which may raise anything.
        return _error_report(stage, f"{task.name} failed with an exception that cannot be converted to a string")


def _classes(error: BaseException) -> list[str]:
    """The names by which a workflow's `except` clauses can catch the error."""
    return [each.__name__ for each in type(error).__mro__ if issubclass(each, BaseException)][:CLASSES_MAX]


def _text(error: BaseException) -> str:
    try:
        return _storable(str(error), MESSAGE_CHARACTERS_MAX)
    except Exception:  # Its `__str__` failed. The report's message says so.
        return ""


def _task_traceback(error: BaseException, stage: Stage) -> TracebackType | None:
    """Returns the traceback without its first frame, which is the call in this module."""
    trace = error.__traceback__
    return trace.tb_next or trace if trace is not None and stage is FUNCTION else trace


def _business_exception(error: TaskException) -> ReportTaskRun:
    declared = object
    with suppress(NameError):
        declared = hints_of(type(error)).get("content", object)
    content = _require_size(to_value(error.content, declared))
    exception = LHTaskException(name=error.name, message=error.message, content=content)
    exception.masked = masks_whole_value(declared)
    exception.classes.extend(_classes(error))
    exception.origins.CopyFrom(origins_of(type(error)))
    return ReportTaskRun(status=TaskStatus.TASK_EXCEPTION, exception=exception)


def _error_report(stage: Stage, message: str) -> ReportTaskRun:
    error = LHTaskError(type=stage.error, message=_storable(message, MESSAGE_CHARACTERS_MAX))
    return ReportTaskRun(status=stage.status, error=error)


def _require_size(value: Any) -> Any:
    size = value.ByteSize()
    if size > RESULT_BYTES_MAX:
        raise ValueConversionError(
            f"the result has {size} bytes, {RESULT_BYTES_MAX} at most; store it elsewhere and return a reference"
        )
    return value


def _storable(text: str, characters_max: int) -> str:
    """Escapes what UTF-8 cannot encode, and drops the middle of a string that is too long."""
    if len(text) > characters_max:
        end = characters_max // 2
        text = f"{text[:end]}\n[{len(text) - 2 * end} characters left out]\n{text[-end:]}"
    return text.encode(errors="backslashreplace").decode()
