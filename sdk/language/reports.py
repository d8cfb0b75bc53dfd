"""Builds the report of a task from its result or its exception."""

import math
import traceback
from collections.abc import Iterator
from contextlib import suppress
from typing import Any, NamedTuple, cast

from konik.api.pb.enums_pb2 import LHErrorType, TaskStatus
from konik.api.pb.task_requests_pb2 import ReportTaskRun
from konik.api.pb.task_run_pb2 import LHTaskError, LHTaskException, ReportedCause
from konik.sdk.context_variables import setting
from konik.sdk.errors import TaskException, ValueConversionError
from konik.sdk.language.class_paths import origins_of
from konik.sdk.language.completion import CompleteLater
from konik.sdk.language.error_attributes import ALL_LOST, attributes_of, sealed_names
from konik.sdk.language.retries import RetryAfter
from konik.sdk.language.sealed_errors import HIDDEN_TEXT, attributes_with, public_text
from konik.sdk.transport.sizes import LARGE_VALUE_BYTES_MAX, USE_STORED
from konik.sdk.values import losses
from konik.sdk.values.codec.secrecy import annotations_of, declares_sealed, may_hide_sealed, writable
from konik.sdk.values.codec.tags import KEEPS_CLASSES
from konik.sdk.values.codec.trust import VALIDATES_DATA
from konik.sdk.values.conversion import to_value
from konik.sdk.values.envelopes import envelopes_in
from konik.sdk.values.narrowing import class_of
from konik.sdk.values.schema import holds_envelope, is_masked
from konik.sdk.values.typedefs import masks_whole_value

CONTENT_BYTES_MAX = 1_047_000
"""The cluster's size limit for the content of a business error, with the rest of its report."""

CLASSES_MAX = 32
CAUSES_MAX, CAUSE_BYTES_MAX = 8, 4_000
"""The cluster keeps no more causes, and no larger text or content of one."""
_CAUSE_CHARACTERS_MAX = CAUSE_BYTES_MAX - 50
"""Leaves space for the note that says how much is left out."""
MESSAGE_CHARACTERS_MAX = 8_000


class Stage(NamedTuple):
    """A stage of an attempt, given by the status and the error type of a failure in that stage."""

    status: TaskStatus
    error: LHErrorType


INPUT = Stage(TaskStatus.TASK_INPUT_VAR_SUB_ERROR, LHErrorType.VAR_SUB_ERROR)
FUNCTION = Stage(TaskStatus.TASK_FAILED, LHErrorType.TASK_FAILURE)
RESULT = Stage(TaskStatus.TASK_OUTPUT_SERDE_ERROR, LHErrorType.VAR_MUTATION_ERROR)


class ResultTooLarge(ValueConversionError):
    """The cluster would refuse the task's result for its size."""


def success(result: object, declared: Any) -> ReportTaskRun:
    """Raises ValueConversionError."""
    with setting(VALIDATES_DATA, KEEPS_CLASSES.get()):
        output = to_value(result, declared)
    if (size := output.ByteSize()) > LARGE_VALUE_BYTES_MAX:
        raise ResultTooLarge(f"the result has {size:,} bytes, and the limit is {LARGE_VALUE_BYTES_MAX:,}. {USE_STORED}")
    return ReportTaskRun(status=TaskStatus.TASK_SUCCESS, output=output)


def raised(error: BaseException, *, is_sealed: bool = False) -> ReportTaskRun:
    """Returns the report of a task function that has raised the error. Raises if a business error cannot be sent.

    A technical error of a task with `Sealed` values has its classes and a sealed text, because the text and the
    attributes may quote those values. So have the causes of any of its errors.
    """
    is_sealed = is_sealed or has_sealed_part(error)
    if isinstance(error, TaskException):
        report = _business_exception(error)
        report.exception.causes.extend(_causes(error, is_sealed, is_hidden=any(envelopes_in(report.exception.content))))
        return report
    if isinstance(error, CompleteLater):
        milliseconds = math.ceil(error.timeout.total_seconds() * 1000)
        return ReportTaskRun(status=TaskStatus.TASK_RUNNING, completes_within_ms=milliseconds)
    if isinstance(error, RetryAfter):
        report = failure(FUNCTION, f"RetryAfter: {public_text(error) if is_sealed else error}")
        report.retry_after.delay_ms = math.ceil(error.delay.total_seconds() * 1000)
        report.retry_after.closes_limit = "" if error.close is None else error.close.name
        return report
    if is_sealed and public_text(error) == HIDDEN_TEXT:
        report = failure(FUNCTION, f"{type(error).__name__}: {HIDDEN_TEXT}")
        report.error.text, report.error.attributes = HIDDEN_TEXT, attributes_with(_text(error))
    elif is_sealed:  # Konik has written its text, but the task may have added notes and attributes.
        report = failure(FUNCTION, summary(type(error)(_text(error))))
        report.error.text, report.error.attributes = _text(error), ALL_LOST
    else:
        report = failure(FUNCTION, summary(error))
        report.error.text, report.error.attributes = _text(error), attributes_of(error)
    report.error.classes.extend(_classes(error))
    report.error.origins.CopyFrom(origins_of(type(error)))
    report.error.causes.extend(_causes(error, is_sealed))
    return report


def has_sealed_part(error: BaseException) -> bool:
    """Whether the class of the error, or of an error that its traceback shows, may declare a `Sealed` part."""
    pending: list[BaseException] = [error]
    for each in pending:
        if sealed_names(class_of(each)) or (isinstance(each, TaskException) and _has_unknown_content(each)):
            return True
        members = cast(Any, each).exceptions if isinstance(each, BaseExceptionGroup) else ()
        linked = (each.__cause__, each.__context__, *members)
        pending += [one for one in linked if one is not None and not any(one is seen for seen in pending)]
    return False


def _causes(error: BaseException, is_sealed: bool, *, is_hidden: bool = False) -> Iterator[ReportedCause]:
    """A cause with masked or sealed content is hidden with its own causes, because no mask would cover it."""
    is_hidden, is_any_masked = is_hidden or is_sealed, False
    for _ in range(CAUSES_MAX + 1):  # One more tells the cluster that the chain is cut.
        if error.__cause__ is None:
            return
        error = error.__cause__
        cause = ReportedCause(classes=_classes(error), origins=origins_of(type(error)))
        cause.text, cause.attributes = HIDDEN_TEXT, ALL_LOST
        if isinstance(error, TaskException):
            cause.name = storable(str(error.name), MESSAGE_CHARACTERS_MAX)
            declared = _content_type(error)
            is_any_masked = is_any_masked or is_masked(declared)
            is_hidden = is_hidden or is_any_masked or holds_envelope(declared)
            if not is_hidden:
                cause.text = storable(str(error.message), _CAUSE_CHARACTERS_MAX)
                with suppress(ValueConversionError):  # The error itself must still be reported.
                    if (content := to_value(error.content, declared)).ByteSize() <= CAUSE_BYTES_MAX:
                        cause.content.CopyFrom(content)
        elif not is_hidden:
            cause.text = _text(error, _CAUSE_CHARACTERS_MAX)
        if not is_hidden:
            cause.attributes = attributes_of(error)
        elif is_sealed and not is_any_masked:
            cause.attributes = attributes_with(str(error.message) if isinstance(error, TaskException) else _text(error))
        yield cause


def failure(stage: Stage, message: str) -> ReportTaskRun:
    error = LHTaskError(type=stage.error, message=storable(message, MESSAGE_CHARACTERS_MAX))
    return ReportTaskRun(status=stage.status, error=error)


def summary(error: BaseException) -> str:
    """The last line of the error's traceback."""
    return "".join(traceback.format_exception_only(error)).strip()


def _classes(error: BaseException) -> list[str]:
    """The names by which a workflow's `except` clauses can catch the error."""
    return [each.__name__ for each in type(error).__mro__ if issubclass(each, BaseException)][:CLASSES_MAX]


def _text(error: BaseException, characters_max: int = MESSAGE_CHARACTERS_MAX) -> str:
    try:
        return storable(str(error), characters_max)
    except Exception:  # Its `__str__` failed. The report's message says so.
        return ""


def _content_type(error: TaskException) -> Any:
    return writable(annotations_of(type(error)).get("content", object))


def _has_unknown_content(error: TaskException) -> bool:
    """Whether the annotation of the content does not show if it is `Sealed`."""
    declared = annotations_of(type(error)).get("content")
    return may_hide_sealed(declared) and not declares_sealed(declared)


def _business_exception(error: TaskException) -> ReportTaskRun:
    if _has_unknown_content(error):
        raise ValueConversionError(
            f"the annotation of {type(error).__name__}.content cannot be read, so it may have a Sealed part; import or "
            "define its names at the top level of the module"
        )
    declared = _content_type(error)
    content = _require_size(losses.sent(error.content, declared, f"the content of {type(error).__name__}"))
    is_enclosed = error.message is error.content and any(envelopes_in(content))  # A Failure repeats a string.
    exception = LHTaskException(name=error.name, message="" if is_enclosed else error.message, content=content)
    exception.masked = masks_whole_value(declared)
    exception.classes.extend(_classes(error))
    exception.origins.CopyFrom(origins_of(type(error)))
    exception.attributes = attributes_of(error)
    return ReportTaskRun(status=TaskStatus.TASK_EXCEPTION, exception=exception)


def _require_size(value: Any) -> Any:
    size = value.ByteSize()
    if size > CONTENT_BYTES_MAX:
        raise ValueConversionError(f"the result has {size} bytes, {CONTENT_BYTES_MAX} at most. {USE_STORED}")
    return value


def storable(text: str, characters_max: int) -> str:
    """Escapes what UTF-8 cannot encode, and drops the middle of a string that is too long."""
    if len(text) > characters_max:
        end = characters_max // 2
        text = f"{text[:end]}\n[{len(text) - 2 * end} characters left out]\n{text[-end:]}"
    return text.encode(errors="backslashreplace").decode()
