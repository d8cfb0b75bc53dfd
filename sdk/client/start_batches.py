"""`start_many`: sends many starts in few calls, so that each runs once or is reported.

A start's request id is that of its batch and the start's index. The starts that may have reached a log are repeated
under that id until each has an outcome, and only then does the next batch get a new id. A quota can delay a start for
longer than an id lasts, so a throttled one that has never reached a log moves on to the next batch.
"""

import random
from collections import deque
from collections.abc import Generator, Iterable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from typing import Any, Final, Protocol, cast

import grpc

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.starts_pb2 import RunWfsRequest, RunWfsResponse
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk.arguments import require_workflow
from konik.sdk.client import standalone
from konik.sdk.errors import (
    ClientClosed,
    DeadlineExceeded,
    NotFound,
    PermissionDenied,
    RequestError,
    StartsFailed,
    Throttled,
    Unauthenticated,
    Unavailable,
    Unimplemented,
    ValidatorUnavailable,
    WorkflowError,
)
from konik.sdk.ids import wf_run_id_text
from konik.sdk.language.tasks import Task, TaskStart
from konik.sdk.resources import repetitions
from konik.sdk.resources.machine_version import require_konik
from konik.sdk.resources.runs import Run, TypedWorkflow
from konik.sdk.resources.schedules import Repeated
from konik.sdk.resources.starts import WithOptions, for_start, starting
from konik.sdk.transport.failover import backoffs
from konik.sdk.transport.interfaces import MetadataClient
from konik.sdk.transport.statuses import CODES, from_status

STARTS_MAX: Final = 500
BYTES_MAX: Final = 1_000_000
"""The limits of one batch. With its framing, it fits nginx's default limit of 1 MiB. A larger start is sent alone."""

FIRST_STARTS_MAX: Final = 64
"""Batches double from this size. Each start that a quota refuses lengthens the retry delays of the tenant's callers."""

THROTTLED_PAUSE_S: Final = 0.5
"""A quota's window. The cluster's retry delay is no use, because it assumes that every refused start returns alone."""

_Code = grpc.StatusCode

_DECIDED: Final = (_Code.INVALID_ARGUMENT, _Code.NOT_FOUND, _Code.ALREADY_EXISTS, _Code.FAILED_PRECONDITION)
"""Every try of a request id gets the same one of these, so it shows that no earlier try has started the run."""
_NOT_ADMITTED: Final = (
    _Code.UNAVAILABLE,
    _Code.RESOURCE_EXHAUSTED,
    _Code.PERMISSION_DENIED,
    _Code.UNAUTHENTICATED,
    _Code.UNIMPLEMENTED,
)
"""This try has had no effect, but the node has not looked for an earlier one."""

_TRANSIENT: Final = (Throttled, Unavailable, DeadlineExceeded)
_HOPELESS: Final = (NotFound, PermissionDenied, Unauthenticated, Unimplemented, ClientClosed, ValidatorUnavailable)
"""The remaining starts would fail in the same way, so they are not sent."""


class BatchClient(MetadataClient, Protocol):
    """Lets its caller repeat a command. `Client` implements it."""

    _timeout_s: float

    @property
    def chance(self) -> random.Random: ...

    async def _new_request_id(self) -> str: ...

    async def _call_once[Response: (RunWfsResponse, WfRun)](
        self, name: str, request: Any, answer: type[Response], request_id: str
    ) -> Response: ...


def items_of(
    workflow: object, items: Iterable[object]
) -> Iterator[tuple[object, WithOptions[..., Any], tuple[Any, ...]]]:
    """Yields for each item what `start` would get, that as a `WithOptions`, and the arguments. Raises WorkflowError."""
    shared, task = _with_options(workflow), standalone.task_in(workflow)
    name = shared.workflow.name
    has_options = bool(shared._options.ByteSize() or (task and task.given_options))  # pyright: ignore[reportPrivateUsage]
    if shared.id is not None:
        raise WorkflowError(
            "the runs of start_many cannot share an id, or the key of unless_waiting. "
            "Begin each item with its own options(id=…)"
        )
    for index, args in enumerate(cast("Iterable[tuple[Any, ...]]", items)):
        if not isinstance(cast(object, args), tuple):
            raise WorkflowError(
                f"item {index} of start_many is {type(args).__name__}, not a tuple of arguments. Write (value,)"
            )
        if not args or not _is_options(args[0]):
            yield workflow, shared, args
            continue
        own = _with_options(args[0])
        if own.workflow.name != name:
            raise WorkflowError(f"item {index} of start_many has the options of {own.workflow.name}, not of {name}")
        if has_options:
            raise WorkflowError(
                f"item {index} of start_many has its own options, which would replace the shared ones. "
                "Pass the function without options, and give each item all of them"
            )
        yield args[0], own, args[1:]


def _is_options(first: object) -> bool:
    return isinstance(first, (WithOptions, Task, TaskStart))


def _with_options(given: object) -> WithOptions[..., Any]:
    require_workflow(workflow := standalone.startable(given))
    if isinstance(workflow, Repeated):
        raise WorkflowError("start_many starts runs, not schedules; pass each schedule to client.start")
    return cast("WithOptions[..., Any]", workflow if isinstance(workflow, WithOptions) else workflow.options())


def workflow_of(given: object) -> TypedWorkflow:
    """Returns the types of the runs that `start_many` starts."""
    return _with_options(given).workflow


@contextmanager
def naming_item(index: int) -> Generator[None]:
    """Adds the item's index to an error, whose class stays that of a single start."""
    try:
        yield
    except Exception as error:
        error.add_note(f"This is item {index} of start_many. No run was started.")
        raise


async def start_many(client: BatchClient, workflow: object, items: Iterable[object]) -> list[Run[Any]]:
    """Converts all items before it sends any, so that one that cannot be converted starts nothing."""
    typed, requests = workflow_of(workflow), list[bytes]()
    await require_konik(client, "start_many", ", or call start for each run")
    await standalone.prepare(client, workflow)
    for index, (given, options, args) in enumerate(items_of(workflow, items)):
        if given is not workflow:
            await standalone.prepare(client, given)
        with naming_item(index):
            request = await for_start(client, options.id, partial(options.request, *args))
            async with starting(client, request):
                request.answer_with_id = True
        requests.append(request.SerializeToString(deterministic=True))
        if index % STARTS_MAX == STARTS_MAX - 1 and not client._may_block:  # pyright: ignore[reportPrivateUsage]
            await client.clock.sleep(0)  # The event loop has other work.
    sender = _Sender(client, requests)
    await sender.send()
    ids = sender.started
    if len(ids) < len(requests):
        raise sender.failure(typed.name) from sender.errors[min(sender.errors)]
    returns = typed.returns
    return [Run(client, ids[index], returns, typed) for index in range(len(ids))]


class _Sender:
    """The starts of one `start_many`, by their indexes. After `send`, each is in `started` or in `errors`."""

    def __init__(self, client: BatchClient, requests: Sequence[bytes]) -> None:
        self._client, self._requests = client, requests
        self.started: dict[int, WfRunId] = {}
        self.errors: dict[int, RequestError] = {}
        """The latest error of each start that has one."""
        self._uncertain: set[int] = set()
        """The starts that a try may have run."""
        self._free = deque(range(len(requests)))
        """The starts to send that may take a new request id."""
        self._bound = deque[int]()
        """The starts to send that must keep `_request_id`."""
        self._request_id = ""
        self._count_max = min(FIRST_STARTS_MAX, STARTS_MAX)

    async def send(self) -> None:
        """Gives up once no start has had an outcome for the client's timeout."""
        client, clock = self._client, self._client.clock
        pauses, progress_at = backoffs(client.chance), clock.monotonic()
        while left := len(self._free) + len(self._bound):
            try:
                request_id = await client._new_request_id()  # pyright: ignore[reportPrivateUsage]  # It finds a live node.
            except RequestError as error:
                return self._give_up(error)
            if not self._bound:
                self._request_id = request_id
            batch = self._take(self._bound or self._free)
            errors = await self._try(batch)
            if hopeless := next((each for each in errors if isinstance(each, _HOPELESS)), None):
                return self._give_up(hopeless)
            if len(self._free) + len(self._bound) < left:
                pauses, progress_at = backoffs(client.chance), clock.monotonic()
            elif clock.monotonic() - progress_at >= client._timeout_s:  # pyright: ignore[reportPrivateUsage]
                return self._give_up(errors[0])
            if throttled := sum(isinstance(each, Throttled) for each in errors):
                self._count_max = min(max(1, 2 * (len(batch) - throttled)), STARTS_MAX)
                await clock.sleep(THROTTLED_PAUSE_S)
            else:
                self._count_max = min(2 * self._count_max, STARTS_MAX)
                if any(isinstance(each, _TRANSIENT) for each in errors):
                    await clock.sleep(next(pauses))

    def _take(self, queue: deque[int]) -> list[int]:
        batch = [queue.popleft()]
        size = len(self._requests[batch[0]])
        # The first start is always taken, so that the queue shrinks even if that one exceeds the limit alone.
        while queue and len(batch) < self._count_max and (size := size + len(self._requests[queue[0]])) <= BYTES_MAX:
            batch.append(queue.popleft())
        return batch

    async def _try(self, batch: list[int]) -> list[RequestError]:
        """Sends the batch once, and queues the starts that are to be sent again. Returns the errors."""
        request = RunWfsRequest()
        for index in batch:
            request.starts.add(number=index, request=self._requests[index])
        failed = dict[int, RequestError]()
        try:
            response = await self._client._call_once("RunWfs", request, RunWfsResponse, self._request_id)  # pyright: ignore[reportPrivateUsage]
        except RequestError as error:
            failed = dict.fromkeys(batch, error)
        else:
            for index, outcome in zip(batch, response.outcomes, strict=True):
                if outcome.code:
                    retry_s = outcome.retry_ms / 1000 or None
                    failed[index] = from_status("RunWf", CODES[outcome.code], outcome.message, retry_s)
                else:
                    self._on_started(index, WfRun.FromString(outcome.wf_run))
        for index in reversed(failed):
            self._on_error(index, failed[index])
        return list(failed.values())

    def _on_started(self, index: int, run: WfRun) -> None:
        self.started[index] = run.id
        self.errors.pop(index, None)
        if run.differing_inputs or run.event_content_differs or run.was_stopped or run.converted_inputs:
            repetitions.on_started(RunWfRequest.FromString(self._requests[index]), run)

    def _on_error(self, index: int, error: RequestError) -> None:
        self.errors[index] = error
        if error.code in _DECIDED:
            self._uncertain.discard(index)
        elif error.code not in _NOT_ADMITTED:
            self._uncertain.add(index)
        if isinstance(error, _TRANSIENT):
            is_free = isinstance(error, Throttled) and index not in self._uncertain
            (self._free if is_free else self._bound).appendleft(index)

    def _give_up(self, cause: RequestError) -> None:
        for index in (*self._bound, *self._free):
            self.errors.setdefault(index, cause)

    def failure(self, workflow: str) -> StartsFailed:
        errors = sorted(self.errors.items())
        return StartsFailed(
            workflow,
            started={index: wf_run_id_text(self.started[index]) for index in sorted(self.started)},
            not_started={index: error for index, error in errors if index not in self._uncertain},
            uncertain={index: error for index, error in errors if index in self._uncertain},
        )
