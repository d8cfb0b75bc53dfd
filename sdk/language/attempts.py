"""Runs one task attempt, from its input to its report.

Every attempt produces a report, because every exception is caught here. An exception that escaped could do more than
fail the attempt: StopIteration prevents a future from completing, SystemExit ends the event loop, and CancelledError
would be mistaken for the worker abandoning the attempt.
"""

import asyncio
import inspect
import time
import traceback
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from contextlib import AsyncExitStack
from functools import partial
from pathlib import Path
from types import TracebackType
from typing import Any, Protocol

from konik.api.pb.enums_pb2 import TaskStatus
from konik.api.pb.task_requests_pb2 import ReportTaskRun, ScheduledTask
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.worker_pb2 import HeldAttempt
from konik.sdk import tracing
from konik.sdk.context_variables import setting
from konik.sdk.errors import TaskException, ValueAccessError, ValueConversionError, WorkerError
from konik.sdk.language import drawn_defaults, failure_log, reports, sealed_errors, stand_ins
from konik.sdk.language.checkpoints import Checkpoints, converted_in
from konik.sdk.language.completion import CompleteLater
from konik.sdk.language.failure_log import log
from konik.sdk.language.interceptors import Interceptor, enter_task
from konik.sdk.language.pieces import Sink
from konik.sdk.language.rehearsal import running_task
from konik.sdk.language.reports import FUNCTION, INPUT, RESULT, Stage
from konik.sdk.language.retries import RetryAfter, SkippedWork
from konik.sdk.language.task_context import CANCELLED, TaskBlocks, TaskContext, activate, is_sealed
from konik.sdk.names import TASK_PREFIX
from konik.sdk.values import losses
from konik.sdk.values.codec.secrecy import declares_sealed
from konik.sdk.values.codec.tags import KEEPS_CLASSES
from konik.sdk.values.markers import Marking, marking_of, without_stored
from konik.sdk.values.sealing import has_secret, note_secret, watching_secrets

LOG_CHARACTERS_MAX = 30_000
"""A TaskRun keeps the logs of all its attempts."""


class Cancellation:
    """A request to stop one attempt.

    Cancellation is cooperative: the function decides how it ends, and the workflow waits for it. A compensation
    therefore never runs concurrently with the task, and a result that is returned anyway is delivered.

    The function cannot tell its timeout from such a request. If it has seen the timeout, its result may be only a part
    of what the workflow still needs, and does not count.
    """

    def __init__(self) -> None:
        self._is_requested = False
        self.is_ended = False
        """Whether the worker has ended the attempt. It then also logs the failure."""
        self.has_seen_end = False
        """Whether `is_cancelled` was true for the function only because the worker had ended the attempt."""
        self.is_in_function = False
        self._shows_end = False
        self.on_request: Callable[[], None] | None = None
        """Passes the request on, if the function runs in another process."""
        self._task: asyncio.Task[Any] | None = None
        """The asyncio task that runs an `async def` function, while the function runs."""

    def __call__(self) -> bool:
        """Answers `TaskContext.is_cancelled`. Unlike `is_requested`, it records what the function has seen."""
        is_requested = self._is_requested
        if is_requested and self._shows_end and self.is_in_function:
            self.has_seen_end = True
        return is_requested

    def is_requested(self) -> bool:
        return self._is_requested

    def request(self) -> None:
        """Asks the attempt to stop. Any thread may call this, and only the first call has an effect."""
        if not self._is_requested:
            self._is_requested = True
            self._cancel_soon()
            if self.on_request is not None:
                self.on_request()

    def end(self, *, is_visible: bool) -> None:
        """Records that the worker has ended the attempt. With `is_visible`, the function sees `is_cancelled`."""
        self.is_ended = True
        if is_visible and not self._is_requested:
            self._shows_end = True  # This comes first, because the function's thread may be reading both.
            self._is_requested = True

    async def guard[T](self, function: Awaitable[T]) -> T:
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
    """The parts of a `Task` that an attempt uses."""

    name: str
    function: Any
    is_async: bool

    @property
    def returns(self) -> Any: ...

    @property
    def types(self) -> list[Any]: ...

    def arguments(self, scheduled: ScheduledTask, context: TaskContext) -> list[Any]: ...

    def invoke(self, arguments: list[Any]) -> Any: ...


async def run(
    task: Runnable,
    scheduled: ScheduledTask,
    checkpoints: Checkpoints | None = None,
    cancellation: Cancellation | None = None,
    interceptors: Sequence[Interceptor] = (),
    sink: Sink | None = None,
    blocks: TaskBlocks | None = None,
) -> ReportTaskRun:
    """Runs one attempt and returns its report. It never raises.

    The coroutine suspends only for an `async def` function, so for a plain function it can run in a thread.
    """
    cancellation, stage, started_at = cancellation or Cancellation(), FUNCTION, time.monotonic()
    context = TaskContext(
        scheduled,
        checkpoints,
        is_async=task.is_async,
        is_cancelled=cancellation,
        sink=sink,
        returns=task.returns,
        types=task.types,
        function=task.function,
    )

    def converted[T](convert: Callable[[], T]) -> Awaitable[T]:
        return converted_in(scheduled, checkpoints, convert)

    async def call() -> ReportTaskRun | BaseException:
        """Only this frame has the plain values. It returns an error, because a coroutine cannot raise StopIteration."""
        nonlocal stage
        try:
            stage = INPUT
            arguments, drawn = await converted(partial(drawn_defaults.watched, task.arguments, scheduled, context))
            stage = FUNCTION
            if drawn and (parts := context._parts) is not None:  # pyright: ignore[reportPrivateUsage]
                await drawn_defaults.keep(arguments, drawn, parts, is_async=task.is_async)
            cancellation.is_in_function = True
            try:
                result = task.invoke(arguments)
                if task.is_async:
                    result = await cancellation.guard(result)
            except CompleteLater as later:  # It is no error, so no interceptor and no span sees it.
                return reports.raised(later)
            finally:
                cancellation.is_in_function = False
            for check in context._result_checks:  # pyright: ignore[reportPrivateUsage]
                check()
            stage = RESULT
            report = await converted(partial(_success, task, result, scheduled))
            stage = FUNCTION
            return report
        except BaseException as error:
            return stand_ins.stand_in(error) if _is_secret(task, context, error) else error

    with watching_secrets():
        try:
            with activate(context), running_task(blocks):
                async with AsyncExitStack() as stack:
                    await enter_task(stack, interceptors, context)
                    with tracing.attempt_span(scheduled):
                        if isinstance(outcome := await call(), BaseException):
                            raise outcome
        except BaseException as error:
            elapsed_s = time.monotonic() - started_at
            outcome = await _failure(
                task, scheduled, context, cancellation, stage, stand_ins.original(error), converted, elapsed_s
            )
        if text := reports.storable(context.log_output, LOG_CHARACTERS_MAX):
            outcome.log_output.CopyFrom(
                sealed_errors.sealed_log(text) if _is_secret(task, context) else VariableValue(str=text)
            )
    return _with_attempt_id(outcome, scheduled)


def _is_secret(task: Runnable, context: TaskContext, error: BaseException | None = None) -> bool:
    """A task also meets sealed values that its signature lacks: in checkpoints, streams, errors and clients."""
    if error is not None and reports.has_sealed_part(error):
        note_secret()  # The log gets its traceback.
    return has_secret() or is_sealed(context) or any(map(declares_sealed, task.types))


def unfinished(attempt: ScheduledTask | ReportTaskRun, why: str) -> ReportTaskRun:
    """Returns a failure report for an attempt that has no reportable result."""
    return _with_attempt_id(reports.failure(FUNCTION, why), attempt)


def timed_out(attempt: ScheduledTask | HeldAttempt) -> ReportTaskRun:
    """Returns the report which confirms that an attempt has ended at its timeout."""
    return _with_attempt_id(ReportTaskRun(status=TaskStatus.TASK_TIMEOUT), attempt)


def not_started(attempt: ScheduledTask | HeldAttempt) -> ReportTaskRun:
    """Returns a report that hands an unstarted attempt back, so that another worker gets the task immediately."""
    return _with_attempt_id(ReportTaskRun(status=TaskStatus.TASK_PENDING), attempt)


def _with_attempt_id(report: ReportTaskRun, attempt: ScheduledTask | ReportTaskRun | HeldAttempt) -> ReportTaskRun:
    report.task_run_id.CopyFrom(attempt.task_run_id)
    report.attempt_number = attempt.attempt_number
    report.time.FromNanoseconds(time.time_ns())
    return report


def _success(task: Runnable, result: object, scheduled: ScheduledTask) -> ReportTaskRun:
    if inspect.iscoroutine(result):
        result.close()
        raise SkippedWork(f"{task.name} returned a coroutine that is never awaited; write `async def`")
    declared = task.returns
    if scheduled.wants_plain_result and marking_of(declared) is Marking.STORED:
        declared = without_stored(declared)
    with setting(KEEPS_CLASSES, scheduled.keeps_classes):
        report = reports.success(result, declared)
    if scheduled.keeps_classes:
        losses.require_kept(result, declared, f"the result of the task {task.name}")
    return report


async def _failure(
    task: Runnable,
    scheduled: ScheduledTask,
    context: TaskContext,
    cancellation: Cancellation,
    stage: Stage,
    error: BaseException,
    converted: Callable[[Callable[[], ReportTaskRun]], Awaitable[ReportTaskRun]],
    elapsed_s: float,
) -> ReportTaskRun:
    """Returns the report for an attempt that raised `error`, which may be any BaseException."""
    __tracebackhide__ = True  # Sentry can attach the stack to a log record, and this frame has the real error.
    try:
        if (
            context.is_cancelled
            and not cancellation.is_ended
            and isinstance(error, asyncio.CancelledError | WorkerError)
        ):
            log.info("%s (%s) was cancelled by its workflow", task.name, context.idempotency_key)
            return reports.failure(stage, CANCELLED)
        is_hidden = _is_secret(task, context, error)
        has_returned = stage is RESULT and not isinstance(error, SkippedWork)
        if isinstance(error, RetryAfter) and stage is FUNCTION:
            report = reports.raised(error, is_sealed=is_hidden)
            if context.is_cancelled or not failure_log.is_final(scheduled, report, elapsed_s):
                text = sealed_errors.public_text(error) if is_hidden else error
                log.info("%s (%s) has backed off: %s", task.name, context.idempotency_key, text)
            else:
                shown = stand_ins.stand_in(error) if is_hidden else error
                failure_log.write(task.name, scheduled, "has backed off beyond its expiry", shown, "", is_final=True)
            return report
        if isinstance(error, TaskException):
            try:
                report = await converted(partial(reports.raised, error, is_sealed=is_hidden))
            except Exception as unusable:  # The task may have given it any name, message and content.
                stage, error, is_hidden = RESULT, unusable, _is_secret(task, context, unusable)
            else:
                # A job has no workflow that could handle it.
                if context.workflow.startswith(TASK_PREFIX) and not cancellation.has_seen_end:
                    shown = stand_ins.stand_in(error) if is_hidden or report.exception.masked else error
                    failure_log.write(task.name, scheduled, "failed", shown, "", is_final=True)
                return report
        if isinstance(error, ValueAccessError):  # A later attempt, or another worker, may succeed.
            stage = FUNCTION
        elif isinstance(error, SkippedWork):
            stage = RESULT  # The cluster retries no failure of this stage.
        if stage is not FUNCTION and isinstance(error, ValueConversionError | SkippedWork):
            message = explanation = str(error)
        else:
            BaseException.with_traceback(error, _task_traceback(error, stage))
            message, explanation = reports.summary(error), "".join(traceback.format_exception(error))
            context.log(explanation)
        if stage is FUNCTION:
            report = reports.raised(error, is_sealed=is_hidden)
            if cancellation.is_ended:
                return report
        elif isinstance(error, reports.ResultTooLarge):  # Its message has no part of the value.
            report = reports.failure(stage, message)
            report.error.is_too_large = True
        else:
            report = _unconvertible(task, stage, message) if is_hidden else reports.failure(stage, message)
        if has_returned:
            report.error.is_result_lost = True
        if is_hidden:
            error = stand_ins.stand_in(error)
            error.add_note(f"The text is sealed. With the key, `konik show {context.wf_run_id}` prints it.")
            explanation = "".join(traceback.format_exception(error))
        is_needed = cancellation.is_ended or not context.is_cancelled
        is_final = is_needed and failure_log.is_final(scheduled, report, elapsed_s)
        failure_log.write(task.name, scheduled, "failed", error, explanation, is_final=is_final)
        return report
    except BaseException:  # Formatting an exception calls its own methods, which may raise anything.
        return reports.failure(stage, f"{task.name} failed with an exception that cannot be converted to a string")


def _unconvertible(task: Runnable, stage: Stage, message: str) -> ReportTaskRun:
    """The report for a task with `Sealed` values. A validator's own message may quote them."""
    what = "an input" if stage is INPUT else "the result"
    report = reports.failure(stage, f"{what} of {task.name} does not fit its type: {sealed_errors.HIDDEN_TEXT}")
    report.error.attributes = sealed_errors.attributes_with(message)
    return report


def _task_traceback(error: BaseException, stage: Stage) -> TracebackType | None:
    """Returns the traceback without its first frames, which are the call in this module and `Task.invoke`."""
    trace = error.__traceback__
    # The last frame always stays, so that an error from the call itself still has a traceback.
    for frame in traceback.extract_tb(trace)[:-1] if stage is FUNCTION else ():
        if trace is None or Path(frame.filename).parent != Path(__file__).parent:
            break
        trace = trace.tb_next
    return trace


def run_blocking[T](coroutine: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that never suspends, without an event loop."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        result: T = end.value
        return result
    raise AssertionError("the coroutine of a plain function was suspended")
