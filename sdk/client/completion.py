"""Finishes a task from outside."""

from contextlib import suppress
from functools import partial
from typing import Any

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.runs_pb2 import CompleteTaskRequest
from konik.api.pb.task_requests_pb2 import ReportTaskRun
from konik.api.pb.task_run_pb2 import TaskAttempt, TaskRun
from konik.sdk.errors import FailedPrecondition, NotFound, PermissionDenied, ValueConversionError
from konik.sdk.language import reports
from konik.sdk.language.completion import CompleteLater, parse_token, traits_of
from konik.sdk.language.sealed_errors import has_envelope
from konik.sdk.resources import owners
from konik.sdk.resources.failures import message_of
from konik.sdk.values import losses, rules
from konik.sdk.values.codec.messages import document_of
from konik.sdk.values.conversion import from_value, with_classes
from konik.sdk.values.envelopes import envelopes_in, opened
from konik.sdk.values.narrowing import class_of
from konik.sdk.values.records import is_record
from konik.sdk.values.schema import holds_envelope
lazy from konik.sdk.language.tasks import Task
lazy from konik.sdk.transport.interfaces import ApiClient


async def complete(client: ApiClient, token: str, result: object, task: Task[Any] | None) -> None:
    """Implements `Client.complete`."""
    sent = await owners.for_run(client, parse_token(token)[0].wf_run_id, partial(request, token, result, task))
    try:
        await client.call("CompleteTask", sent, Empty)
    except FailedPrecondition:
        if not await _is_repeat(client, sent.report):
            raise


async def _is_repeat(client: ApiClient, report: ReportTaskRun) -> bool:
    """Whether an earlier call has sent the same content. The cluster cannot tell, because the envelopes differ."""
    texts = (report.error.attributes, *(each.attributes for each in report.exception.causes))
    if any(envelopes_in(report.output)) or any(envelopes_in(report.exception.content)) or any(map(has_envelope, texts)):
        with suppress(NotFound, PermissionDenied):
            last = (await client.call("GetTaskRun", report.task_run_id, TaskRun)).attempts[-1]
            if last.is_completed_from_outside:
                return await owners.converted(client, lambda: _outcome(last) == _outcome(report))
    return False


def _outcome(of: TaskAttempt | ReportTaskRun) -> tuple[object, ...]:
    raised, contents = of.exception, (opened(document_of(each)) for each in (of.output, of.exception.content))
    return of.status, raised.name, raised.message, raised.attributes, message_of(of.error), *contents


def request(token: str, result: object, task: Task[Any] | None) -> CompleteTaskRequest:
    """Raises ValueConversionError for a malformed token, and for a result that cannot be sent or does not fit."""
    id, signature = parse_token(token)
    traits, declared = traits_of(token), object if task is None else task.returns
    if isinstance(result, CompleteLater):
        raise ValueConversionError("only the task itself can raise CompleteLater; pass a result or another exception")
    if isinstance(result, BaseException):
        report = reports.raised(result, is_sealed=traits.is_sealed)
    elif traits.has_marked_result and result is not None and not holds_envelope(declared):
        other = "" if task is None else f", and that of {task.name} has none"
        raise ValueConversionError(
            f"the result of this token's task has a Stored or Sealed part{other}. Pass the task that has handed out "
            "the token as task=, so that the result is not sent as plain data"
        )
    else:
        report = reports.success(with_classes(result) if task is None else result, declared)
        if task is not None:
            losses.require_kept(result, declared, f"the result of the task {task.name}")
            try:
                from_value(report.output, task.returns)
            except ValueConversionError as error:
                raise ValueConversionError(f"the result of {task.name}: {error}") from None
            if is_record(class_of(result)) and (claim := rules.claim_of(declared)):
                report.output.claim = claim
    report.task_run_id.CopyFrom(id)
    return CompleteTaskRequest(report=report, signature=signature)
