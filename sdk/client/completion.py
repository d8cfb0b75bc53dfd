"""Builds the request that finishes a task from outside."""

from typing import TYPE_CHECKING, Any

from konik.api.pb.runs_pb2 import CompleteTaskRequest
from konik.sdk.errors import ValueConversionError
from konik.sdk.language import reports
from konik.sdk.language.completion import CompleteLater, parse_token
from konik.sdk.values.conversion import from_value

if TYPE_CHECKING:
    from konik.sdk.language.tasks import Task


def request(token: str, result: object, task: "Task[Any] | None") -> CompleteTaskRequest:
    """Raises ValueConversionError for a malformed token, and for a result that cannot be sent or does not fit."""
    id, signature = parse_token(token)
    if isinstance(result, CompleteLater):
        raise ValueConversionError("only the task itself can raise CompleteLater; pass a result or another exception")
    if isinstance(result, BaseException):
        report = reports.raised(result)
    else:
        report = reports.success(result, object if task is None else task.returns)
        if task is not None:
            try:
                from_value(report.output, task.returns)
            except ValueConversionError as error:
                raise ValueConversionError(f"the result of {task.name}: {error}") from None
    report.task_run_id.CopyFrom(id)
    return CompleteTaskRequest(report=report, signature=signature)
