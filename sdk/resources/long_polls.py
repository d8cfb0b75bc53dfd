"""Calls that a node holds until it has the answer, such as the reply to a request or a run's next events.

They are repeated across timeouts and failovers.
"""

import math
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Any, cast
from uuid import UUID

from google.protobuf.message import Message

from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.ids_pb2 import ExternalEventDefId, WfRunId, WorkflowEventDefId
from konik.api.pb.runs_pb2 import AwaitWorkflowEventsRequest, PutRequestRequest, WorkflowEventBatch
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.sdk.errors import (
    ClientClosed,
    DeadlineExceeded,
    StreamError,
    Unavailable,
    ValueConversionError,
    WorkflowError,
)
from konik.sdk.ids import id_text, wf_run_id_text
from konik.sdk.language.primitives import Request
from konik.sdk.resources import masked_values, owners, repetitions
from konik.sdk.resources.failures import Namespace, cause_of, handler_failed
from konik.sdk.resources.machine_version import require_konik
from konik.sdk.values import sending
lazy from konik.sdk.language.primitives import WorkflowEvent
lazy from konik.sdk.transport.interfaces import ApiClient

_REVEAL = "Give it a type without a mask, and write reveal(…) in the workflow"


OnGap = Callable[[int], object]
"""Gets the number of events or pieces that were dropped before the reader got them."""


def as_timedelta(timeout: object) -> timedelta | None:
    """Converts a timeout that may be a number of seconds. Raises TypeError for another type, and ValueError for NaN."""
    if timeout is None or isinstance(timeout, timedelta):
        return timeout
    if isinstance(timeout, bool) or not isinstance(timeout, int | float):
        raise TypeError(f"timeout is a number of seconds, a timedelta or None, not {timeout!r}")
    return None if timeout >= timedelta.max.total_seconds() else timedelta(seconds=max(timeout, 0))


def deadline_of(client: ApiClient, timeout: timedelta | None) -> float:
    """Returns the monotonic time at which `timeout` ends. It is infinite for None."""
    return math.inf if timeout is None else client.clock.monotonic() + timeout.total_seconds()


def _wait_s(client: ApiClient) -> float:
    return client._long_poll_s  # pyright: ignore[reportPrivateUsage]  # A public attribute would stay for ever.


async def long_poll[Response: Message](
    client: ApiClient, name: str, request: Message, answer: type[Response], run: WfRunId, deadline: float
) -> Response | None:
    """Calls a waiting method about a run until it answers. Returns None at the deadline.

    Raises Unavailable if the cluster stays unreachable for a whole call and the client's timeout after it.
    """
    wait_s = _wait_s(client)
    while (left_s := deadline - client.clock.monotonic()) > 0:
        try:
            return await client.call(name, request, answer, timeout_s=min(left_s, wait_s))
        except ClientClosed:
            raise
        except DeadlineExceeded:
            if left_s <= wait_s:
                break
        except Unavailable:
            if left_s <= wait_s:
                break
            await client.get_wf_run(run)  # The call may have ended in the middle of a failover.
    return None


def put_request[T](run: WfRunId, request: Request[T, Any], content: T, id: str | UUID | None) -> PutRequestRequest:
    """Returns the message that sends a request. Raises WorkflowError for an Event, which has no reply."""
    if not isinstance(cast(object, request), Request):
        name = getattr(request, "name", request)
        raise WorkflowError(f"{name!r} is not a Request. Define it with Request(name, content, reply=TYPE)")
    if id == "":
        raise ValueConversionError("the id of a request is empty; pass None to have one generated")
    return PutRequestRequest(
        wf_run_id=run,
        external_event_def_id=ExternalEventDefId(name=request.name),
        guid=None if id is None else id_text(id),
        content=sending.sent(content, request.content, f"the request {request.name}"),
    )


async def send_request(client: ApiClient, message: PutRequestRequest, timeout: timedelta | None) -> ThreadRun:
    """Sends a request, and returns its handler's thread once that has finished. Raises TimeoutError."""
    deadline, run = deadline_of(client, timeout), message.wf_run_id
    await require_konik(client, "a request to a run")
    limit = timeout if timeout is not None and 0 < timeout.total_seconds() < _wait_s(client) else None
    sent = await client.call("PutRequest", message, ExternalEvent, timeout_s=limit)
    repetitions.on_requested(message, sent)
    handler = await long_poll(client, "AwaitReply", sent.id, ThreadRun, run, deadline)
    if handler is None:
        name = message.external_event_def_id.name
        raise TimeoutError(f"run {wf_run_id_text(run)} has not answered {name} within {timeout}")
    return handler


def reply_of[R](handler: ThreadRun, request: Request[Any, R], namespace: Namespace) -> R:
    """Returns what a finished handler has returned, or raises its exception as HandlerFailed."""
    if handler.HasField("failure"):
        raise handler_failed(request.name, handler.failure, cause_of(handler.failure), namespace)
    subject = f"the reply to {request.name}"
    return cast(R, masked_values.read(handler.output, request.reply, subject, _REVEAL, handler.output_masked))


@dataclass(frozen=True)
class Published[T]:
    """An event that a run has published. `run.events(event, after=cursor)` continues with the one after it."""

    content: T
    cursor: str
    """An opaque ASCII string that is valid in every process and on every node, and safe in a URL or a header."""
    time: datetime


def events_request(run: WfRunId, name: str, after: str | None) -> AwaitWorkflowEventsRequest:
    return AwaitWorkflowEventsRequest(wf_run_id=run, event_def_id=WorkflowEventDefId(name=name), after=after)


def published[T](item: WorkflowEventBatch.Item, event: WorkflowEvent[T]) -> Published[T]:
    return Published(content_of(item.event.content, event), item.cursor, item.event.created_at.ToDatetime(UTC))


def content_of[T](content: VariableValue, event: WorkflowEvent[T]) -> T:
    return cast(T, masked_values.read(content, event.content, f"the content of the event {event.name}", _REVEAL))


def on_missed(on_gap: OnGap | None, count: int, problem: str) -> None:
    """Raises StreamError unless the reader accepts gaps."""
    if on_gap is None:
        raise StreamError(f"{problem}. To read the rest, pass a function as on_gap")
    on_gap(count)


async def stream[T](
    client: ApiClient,
    run: WfRunId,
    event: WorkflowEvent[T],
    after: str | None,
    timeout: timedelta | None,
    follow: bool,
    on_gap: OnGap | None,
) -> AsyncIterator[Published[T]]:
    """Implements `Run.events`."""
    request = events_request(run, event.name, after)
    while True:
        batch = await _next_batch(client, request, timeout if follow else timedelta())
        if batch.missed:
            problem = f"keep_steps or a restart has dropped {batch.missed} of the events {event.name}"
            on_missed(on_gap, batch.missed, f"in the run {wf_run_id_text(run)}, {problem}")
        for item in batch.results:
            each = await owners.converted(client, partial(published, item, event))
            request.after = each.cursor
            yield each
        # An empty batch ends a reader that does not follow. For one that does, it means that the timeout has passed.
        if batch.is_last or not (batch.results or follow):
            return
        if not batch.results:
            raise TimeoutError(f"{wf_run_id_text(run)} has not published another {event.name} within {timeout}")


async def _next_batch(
    client: ApiClient, request: AwaitWorkflowEventsRequest, timeout: timedelta | None
) -> WorkflowEventBatch:
    """Waits until the server has events or the run has finished. After `timeout`, the batch may be empty."""
    request.no_wait, deadline = False, deadline_of(client, timeout)
    batch = await long_poll(client, "AwaitWorkflowEvents", request, WorkflowEventBatch, request.wf_run_id, deadline)
    request.no_wait = True
    return batch or await client.call("AwaitWorkflowEvents", request, WorkflowEventBatch)
