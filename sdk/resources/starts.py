"""Starts runs: their options, and the call that carries the caller's trace."""

from collections.abc import AsyncGenerator, Callable, Mapping
from contextlib import ExitStack, asynccontextmanager
from datetime import UTC, datetime, timedelta
from functools import partial
from hashlib import blake2b
from typing import Any, Final, Generic, Literal, ParamSpec, Protocol, TypeVar, cast, overload
from uuid import UUID

from konik.api.pb.ids_pb2 import ExternalEventDefId
from konik.api.pb.run_requests_pb2 import (
    IF_EXISTS_FAIL,
    IF_EXISTS_REPLACE,
    IF_EXISTS_USE,
    IF_EXISTS_USE_RUNNING,
    RunWfRequest,
)
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.objectstore.names import Owner
from konik.sdk import tracing
from konik.sdk.arguments import NO_CONTENT, content_for, require_event
from konik.sdk.errors import WorkflowError, abridged
from konik.sdk.ids import id_text, new_run_id
from konik.sdk.language.interceptors import checked_headers, enter_start
from konik.sdk.names import is_a_name
from konik.sdk.resources import owners, repetitions
from konik.sdk.resources.machine_version import require_konik
from konik.sdk.resources.runs import Run, TypedWorkflow
from konik.sdk.values import sending
from konik.sdk.values.codec.times import require_aware
from konik.sdk.values.transfers import NeedsTransfer, without_transfers
lazy from konik.sdk.language.primitives import Event
lazy from konik.sdk.transport.interfaces import ApiClient

# Type parameters cannot declare a variance, and these classes' attributes would make them invariant.
P = ParamSpec("P")
R = TypeVar("R", covariant=True)


IfExists = Literal["use", "use-running", "fail", "replace"]

_POLICIES: Final = {
    "use": IF_EXISTS_USE,
    "use-running": IF_EXISTS_USE_RUNNING,
    "fail": IF_EXISTS_FAIL,
    "replace": IF_EXISTS_REPLACE,
}

_EPOCH: Final = datetime.fromtimestamp(0, UTC)


def start_options(
    *,
    id: str | UUID | None = None,
    if_exists: IfExists = "fail",
    delay: timedelta | datetime | None = None,
    headers: Mapping[str, str] | None = None,
) -> RunWfRequest:
    """Returns the `options` of a `WithOptions`."""
    options = RunWfRequest()
    set_id(options, id, if_exists)
    if delay is not None:
        set_delay(options, delay)
    if headers is not None:
        options.headers.extend(checked_headers(headers))
    return options


def job_options(
    task: str,
    *,
    expires: timedelta | datetime | None = None,
    unless_waiting: str | None = None,
    match_times: bool = False,
    **common: Any,
) -> RunWfRequest:
    """Like `start_options`, for one start of a task. Raises WorkflowError."""
    options = start_options(**common)
    if expires is not None:
        _set_expiry(options, expires, common.get("delay"))
    if unless_waiting is not None:
        _set_twin_key(options, task, unless_waiting)
        options.match_times = match_times
    elif match_times:
        raise WorkflowError("match_times compares the jobs that share a key; give that key as unless_waiting=")
    return options


def _set_expiry(request: RunWfRequest, expires: object, delay: object) -> None:
    match expires:
        case timedelta():
            request.expires_ms = _milliseconds(expires)
            is_futile = isinstance(delay, timedelta) and delay >= expires
        case datetime():
            request.expires_ms = 0
            request.expires_from.FromMilliseconds((require_aware(expires) - _EPOCH) // timedelta(milliseconds=1))
            is_futile = isinstance(delay, datetime) and delay >= expires
        case _:
            raise WorkflowError(
                f"expires is a timedelta, or a datetime with a time zone, not {abridged(repr(expires))}"
            )
    if is_futile:
        raise WorkflowError(
            f"the job would expire ({expires}) before its delay ends ({delay}); include that in expires"
        )


def _set_twin_key(request: RunWfRequest, task: str, key: object) -> None:
    """The client chooses the whole id, because `Stored` arguments and the outbox need it before the start."""
    if not isinstance(key, str) or not key:
        raise WorkflowError(f"unless_waiting is a key, such as 'document-7', not {abridged(repr(key))}")
    if request.HasField("id"):
        raise WorkflowError("unless_waiting takes no id, because a job can start while its twin runs; leave out id=")
    group = blake2b(f"{task}/{key}".encode(errors="surrogatepass"), digest_size=12).hexdigest()
    set_id(request, f"{group}_{new_run_id()}", "use")
    request.unless_waiting = True


def set_delay(request: RunWfRequest, delay: timedelta | datetime) -> None:
    """Raises WorkflowError, or ValueConversionError for a naive datetime."""
    match cast(object, delay):
        case timedelta() as duration:
            request.delay_ms = _milliseconds(duration)
        case datetime() as time:
            request.delay_from.FromMilliseconds(_milliseconds(require_aware(time) - _EPOCH))
        case other:
            raise WorkflowError(f"delay is a timedelta, or a datetime with a time zone, not {abridged(repr(other))}")


def _milliseconds(duration: timedelta) -> int:
    """Rounds up, so that no run begins early."""
    whole, rest = divmod(max(duration, timedelta()), timedelta(milliseconds=1))
    return whole + bool(rest)


async def require_timing(client: ApiClient, request: RunWfRequest) -> None:
    """Raises WorkflowError if the cluster would drop an option that says when the run may start."""
    if request.match_times:
        await require_konik(client, "match_times=")
    if request.unless_waiting or request.HasField("expires_ms"):
        await require_konik(client, "expires= or unless_waiting=")
    if request.delay_ms or request.HasField("delay_from"):
        await require_konik(client, "a delayed start")


def set_id(request: RunWfRequest, id: str | UUID | None, if_exists: IfExists = "fail") -> None:
    """Gives the request an id and a policy. Raises WorkflowError for an unknown policy, or one without an id.

    A request that LittleHorse understands gets no extension, so it also works there.
    """
    if if_exists not in _POLICIES:
        raise WorkflowError(f"if_exists is 'use-running', 'use', 'fail' or 'replace', not {if_exists!r}")
    if id is None:
        if if_exists != "fail":
            raise WorkflowError(f"if_exists={if_exists!r} needs an id, because a generated id never exists")
        return
    request.id = id_text(id)
    if if_exists != "fail" or not is_a_name(request.id):
        request.if_exists = _POLICIES[if_exists]


async def for_start(client: ApiClient, id: str | None, build: Callable[[], RunWfRequest]) -> RunWfRequest:
    """Builds the request that starts a run. If it has objects and no `id`, it gets a random one to name them."""
    generated = RunWfRequest()

    async def owner() -> Owner:
        if id is None:
            generated.id = await serving_id(client) or generated_id(client)
        return Owner(owners.tenant_of(client), "runs", (generated.id if id is None else id,))

    request = await owners.converted(client, build, owner)
    request.MergeFrom(generated)
    return request


async def serving_id(client: ApiClient) -> str | None:
    """Returns a random run id in a partition that serves, or None if all partitions do."""
    return await client._serving_run_id()  # pyright: ignore[reportPrivateUsage]


def generated_id(client: ApiClient) -> str:
    """Returns a new run id of the cluster's form. Call `serving_id` first, after which a node has answered."""
    return new_run_id(is_random=client._has_random_run_ids)  # pyright: ignore[reportPrivateUsage]


async def start_run(client: ApiClient, request: RunWfRequest) -> WfRun:
    """Starts a run, within the client's interceptors."""
    async with starting(client, request):
        run = await client.call("RunWf", request, WfRun)
    repetitions.on_started(request, run)
    return run


@asynccontextmanager
async def starting(client: ApiClient, request: RunWfRequest) -> AsyncGenerator[None]:
    """Completes a request for the block, which runs inside the client's interceptors and an OpenTelemetry span."""
    with ExitStack() as stack:
        interceptors = client._interceptors  # pyright: ignore[reportPrivateUsage]
        enter_start(stack, interceptors, request)
        await _require_features(client, request)
        if not (request.HasField("id") or request.HasField("parent_wf_run_id")) and (id := await serving_id(client)):
            request.id = id
        context = stack.enter_context(tracing.start_span(request.wf_spec_name))
        if context is not None and request.HasField("id"):
            request.trace_parent = f"{tracing.VERSION}{context}"
        elif context is not None:
            request.id = context
        yield


async def _require_features(client: ApiClient, request: RunWfRequest) -> None:
    if request.headers:
        await require_konik(client, "a start with headers")
    if request.if_exists != IF_EXISTS_FAIL:
        await require_konik(client, "if_exists")
    if request.HasField("event_def_id"):
        await require_konik(client, "a start with an event")
    await require_timing(client, request)


class WithOptions(Generic[P, R]):  # noqa: UP046
    """A workflow with the options of one start. `buy.options(…)` returns it, and `client.start` takes it."""

    def __init__(self, workflow: TypedWorkflow, request: Callable[P, RunWfRequest], options: RunWfRequest) -> None:
        """`request` builds the request from the arguments, and `options` has the fields that are added to it."""
        self.workflow, self._request, self._options = workflow, request, options
        self.id = options.id if options.HasField("id") else None
        self._stored_content: Callable[[], VariableValue] | None = None
        """Converts an event's content that has a `Stored` part, whose name depends on the run's id."""
        self._event: tuple[Event[Any], object] | None = None
        """The event and its content, which the outbox checks."""

    @overload
    def with_event(self, event: Event[None], *, id: str | UUID | None = None) -> WithOptions[P, R]: ...
    @overload
    def with_event[T](self, event: Event[T], content: T, *, id: str | UUID | None = None) -> WithOptions[P, R]: ...
    def with_event(
        self, event: Event[Any], content: Any = NO_CONTENT, *, id: str | UUID | None = None
    ) -> WithOptions[P, R]:
        """Adds an event that is sent to the run atomically with its start, or to the existing run that is used.

        The run's `@interrupt` handler or its next `wait` takes the event. A run gets only one event with the same `id`.
        Using a run that has finished raises FailedPrecondition, because the event would be lost. To start
        a new run then, pass `if_exists="use-running"`.
        """
        content = content_for(event, content)
        require_event(event)
        if self._options.HasField("event_def_id"):
            raise WorkflowError("a run can be started with one event only; send the others afterwards")
        options = RunWfRequest(
            event_def_id=ExternalEventDefId(name=event.name), event_guid=None if id is None else id_text(id)
        )
        options.MergeFrom(self._options)
        extended = WithOptions[P, R](self.workflow, self._request, options)
        extended._event = event, content
        convert = partial(sending.sent, content, event.content, f"the event {event.name}")
        try:
            options.event_content.CopyFrom(without_transfers(convert))
        except NeedsTransfer:
            extended._stored_content = convert
        return extended

    def request(self, /, *args: P.args, **kwargs: P.kwargs) -> RunWfRequest:
        """The request that starts a run with these arguments."""
        request = self._request(*args, **kwargs)
        request.MergeFrom(self._options)
        if self._stored_content is not None:
            request.event_content.CopyFrom(self._stored_content())
        return request

    async def start(self, client: ApiClient, *args: P.args, **kwargs: P.kwargs) -> Run[R]:
        """Starts a run with these arguments, like `client.start`."""
        return await start_one(client, self, *args, **kwargs)


class _Workflow[**P](TypedWorkflow, Protocol):
    """A `WorkflowFunction`, whose module imports this one."""

    def request(self, /, *args: P.args, **kwargs: P.kwargs) -> RunWfRequest: ...


async def start_one[**P](
    client: ApiClient, given: _Workflow[P] | WithOptions[P, Any], /, *args: P.args, **kwargs: P.kwargs
) -> Run[Any]:
    """Starts a run. Unlike the `start` methods, it takes an argument of the run that is named `client`."""
    workflow, id = (given.workflow, given.id) if isinstance(given, WithOptions) else (given, None)
    started = await start_run(client, await for_start(client, id or None, lambda: given.request(*args, **kwargs)))
    return Run(client, started.id, workflow.returns, workflow)
