"""`Connection`, which sends API calls and fails over between the nodes of a cluster.

A call goes to the leader once a node has named it in the trailer `konik-leader`, and is retried at other nodes until
its deadline. A command carries a `konik-request-id`, so that it runs once even if its response is lost and it is sent
again. The id's creation time is the cluster time from the trailer `konik-time`. The local clock never dates an id,
because it may differ from the cluster's.
"""

import asyncio
import math
import random
import secrets
import time
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from datetime import timedelta
from typing import Any, NamedTuple, Self

import grpc
import grpc.aio
from google.protobuf.empty_pb2 import Empty
from google.protobuf.message import Message

from konik.api.eager_imports import eager_imports
from konik.api.pb import (
    changes_pb2,
    forms_pb2,
    limits_pb2,
    overview_pb2,
    runs_pb2,
    schedule_control_pb2,
    splits_pb2,
    starts_pb2,
    streams_pb2,
)
from konik.api.pb.ids_pb2 import WfRunId
from konik.sdk.clock import Clock, SystemClock, seconds
from konik.sdk.errors import RequestError, SettingError, TokenError, lacks_permission
from konik.sdk.transport import sizes
from konik.sdk.transport.channels import listed, open_channel
from konik.sdk.transport.credentials import FileCredentials
from konik.sdk.transport.discovery import CLUSTER, HEALTH_CHECK, Discovery
from konik.sdk.transport.failover import ELSEWHERE, FailedTry, Metadata, Pause, Servers, Success, Try, attempts
from konik.sdk.transport.pool import ChannelPool
from konik.sdk.transport.shared_calls import Destination, SharedCalls, SharedStarts, SharedWaits
from konik.sdk.transport.statuses import client_closed, denied_to
lazy from konik.sdk.transport.tokens import Token

with eager_imports():  # Generated modules import the files that they depend on only for the effect.
    from google.rpc.error_details_pb2 import BadRequest, RetryInfo
    from google.rpc.status_pb2 import Status

SERVICE = "/littlehorse.LittleHorse/"
OWN_PATHS = {
    method.name: f"/{service.full_name}/{method.name}"
    for file in (
        changes_pb2,
        forms_pb2,
        limits_pb2,
        overview_pb2,
        runs_pb2,
        schedule_control_pb2,
        splits_pb2,
        starts_pb2,
        streams_pb2,
    )
    for service in file.DESCRIPTOR.services_by_name.values()
    for method in service.methods
}
"""The paths of the methods that Konik adds to LittleHorse's service, by name."""
TIMEOUT_S = 30.0
CALLER_TIMEOUT_S = 2.0

REQUEST_ID = "konik-request-id"
REQUEST_TIME = "konik-request-time"
CLUSTER_TIME = "konik-time"
LEADER = "konik-leader"
PARTITIONS = "konik-partitions"
RUN_ID = "konik-run-id"
RANDOM_RUN_IDS = "konik-random-run-ids"
STATUS_DETAILS = "grpc-status-details-bin"

# The cluster remembers a request id for ten minutes of cluster time, and refuses an id from the future. The client
# therefore never extrapolates the cluster time. It asks again when its last value is older than this.
# It also keeps only a tenant's latest 100,000 ids, and `start_many` can make that many within a minute.
CLUSTER_TIME_MAX_AGE_S = 10.0

# After this long without a response, a client no longer assumes that all partitions serve.
PARTITIONS_MAX_AGE_S = 1.0

# The prefixes of read-only methods, which need no request id.
READS = ("Get", "List", "Search", "Count", "Await", "Whoami", "Validate")

DENIED = (grpc.StatusCode.UNAUTHENTICATED, grpc.StatusCode.PERMISSION_DENIED)


class Connection:
    """The channels to a cluster's nodes, and `call`. Its subclass `Client` describes the arguments."""

    _long_poll_s = 60.0
    """How long one call waits for an answer that the node holds back."""
    _may_block = False
    """Whether it works without threads and asyncio tasks. The test kit's calls must never suspend."""

    def __init__(
        self,
        servers: str | Iterable[str] = "localhost:2023",
        *,
        tenant: str | None = None,
        token: Token | None = None,
        credentials: grpc.ChannelCredentials | None = None,
        timeout_s: float | timedelta = TIMEOUT_S,
        clock: Clock | None = None,
        chance: random.Random | None = None,
    ) -> None:
        self._servers = Servers(listed(servers))
        self._credentials, self._tenant = credentials, tenant or "default"
        self._timeout_s = seconds(timeout_s)
        self._clock = clock or SystemClock()
        self._chance = chance or secrets.SystemRandom()
        self._channels = ChannelPool(credentials)
        self._discovery = Discovery(self._servers, self._clock, self._probe)
        self._shared_starts, self._shared_waits = SharedStarts(self._clock), SharedWaits(self._clock)
        self._cluster_time: _ClusterTime | None = None
        self._all_serve_until = -math.inf
        """Until when a start needs no advice on its id. It is infinite if the cluster has one partition."""
        self._has_random_run_ids = False
        """Whether the node that has answered last has the setting `random_run_ids`."""
        self._token_source = token if callable(token) else None
        self._headers = _tenant_header(tenant) + (() if callable(token) else _token_header(token))

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Closes the connections of the running event loop. Calls in flight fail."""
        self._shared_starts.close()
        self._shared_waits.close()
        await self._channels.close()

    @property
    def servers(self) -> Servers:
        """The known servers, and the one that the next call tries first."""
        return self._servers

    @property
    def clock(self) -> Clock:
        """The clock for deadlines and backoff."""
        return self._clock

    @property
    def chance(self) -> random.Random:
        """The random number generator for request ids and backoff jitter."""
        return self._chance

    @property
    def is_encrypted(self) -> bool:
        """Whether the client uses TLS."""
        return self._credentials is not None

    async def metadata(self) -> Metadata:
        """Returns the headers of every call: the tenant and the token. Raises TokenError if no token can be fetched."""
        if self._token_source is None:
            return self._headers
        return self._headers + _token_header(await self._token_source())

    def channel(self, address: str) -> Any:
        """Returns the running event loop's `grpc.aio.Channel` to this server, and opens it on first use."""
        return self._channels.for_task(address)

    async def call[Answer: Message](
        self,
        name: str,
        request: Message,
        answer: type[Answer],
        *,
        timeout_s: float | timedelta | None = None,
        first: str | None = None,
        last_first: bool = False,
    ) -> Answer:
        """Calls any API method by its `name`, such as `"GetWfRun"`, and returns the response.

        `request` is the method's request message and `answer` is its response class, both from `konik.api.pb`.
        `timeout_s` is in seconds or a timedelta. `first` is the server to try first. It defaults to the leader if that
        is known, and otherwise to the server that responded last. `last_first` reverses the order of a search, which
        usually puts the newest results first. Raises a RequestError.
        """
        limit_s = self._timeout_s if timeout_s is None else seconds(timeout_s)
        reads = name.startswith(READS)
        order = (("konik-order", "last-first"),) if last_first else ()
        identity = order if reads else await self._new_identity(limit_s)
        shared: SharedCalls | None = None
        # A shared call ends at the earliest deadline, after which a start would distrust its server.
        if name == SharedStarts.method and identity and timeout_s is None:
            # A start for a partition that is down would delay the others.
            shared = self._shared_starts if self._clock.monotonic() < self._all_serve_until else None
        elif name == SharedWaits.method and isinstance(request, WfRunId):
            shared = self._shared_waits
        repeatable = reads or bool(identity)
        success = await self._exchange(name, request, identity, limit_s, first, repeatable=repeatable, shared=shared)
        return answer.FromString(success.body)

    async def _serving_run_id(self) -> str | None:
        """Returns a random run id in a partition that serves, or None if any id will do.

        The id is chosen before the start is first sent. A start that may have reached one partition never changes it.
        """
        if self._clock.monotonic() < self._all_serve_until:
            return None
        return (await self._exchange("GetServerVersion", Empty(), (), self._timeout_s)).run_id

    async def _new_request_id(self) -> str:
        """Returns a request id for `_call_once`. A caller that stores it can repeat a command in another process."""
        self._cluster_time = None  # An id with an old time would expire early.
        return " ".join(value for _, value in await self._new_identity(self._timeout_s))

    async def _call_once[Answer: Message](
        self, name: str, request: Message, answer: type[Answer], request_id: str
    ) -> Answer:
        """Sends a command, or gets the first answer to it again. Raises OutcomeUnknown once the id has expired.

        It does not try again after an outage, so that its error never hides an earlier try that may have taken effect.
        Unavailable is a node's answer that this try has had no effect. A lost answer raises DeadlineExceeded.
        """
        identity = tuple(zip((REQUEST_ID, REQUEST_TIME), request_id.split(), strict=True))
        success = await self._exchange(name, request, identity, self._timeout_s, repeatable=False)
        return answer.FromString(success.body)

    async def _exchange(
        self,
        name: str,
        request: Message,
        identity: Metadata,
        timeout_s: float,
        first: str | None = None,
        *,
        repeatable: bool = True,
        shared: SharedCalls | None = None,
    ) -> Success:
        """With `shared`, the first try may share a call with others, which changes its request id."""
        policy = attempts(
            name,
            self._servers.order(first),
            self._clock.monotonic(),
            timeout_s,
            self._chance,
            repeatable=repeatable,
        )
        # The cluster compares the bytes of a repeated command, and the order of a map differs between processes.
        payload, step = request.SerializeToString(deterministic=True), next(policy)
        while True:
            if isinstance(step, Pause):
                await self._clock.sleep(step.seconds)
                step = next(policy)
                continue
            with self._channels.in_use():
                outcome, identity = await self._try(step, name, payload, identity, shared)
            if isinstance(outcome, FailedTry):
                shared = None
                if outcome.code is grpc.StatusCode.RESOURCE_EXHAUSTED and len(payload) > sizes.RECEIVED_BYTES_MAX:
                    outcome = replace(outcome, message=sizes.too_large(request.DESCRIPTOR.name, len(payload)))
                # Only `_call_once` has an id and no repetition. A node gives an unknown outcome this status too.
                is_lost = outcome.code is grpc.StatusCode.UNAVAILABLE and not outcome.is_answer
                if is_lost and identity and not repeatable:
                    message = f"no node has answered: {outcome.message}"
                    outcome = replace(outcome, code=grpc.StatusCode.DEADLINE_EXCEEDED, message=message)
                if outcome.code is grpc.StatusCode.PERMISSION_DENIED:
                    outcome = replace(outcome, message=await self._with_caller(outcome.message, step.server))
                step = policy.send(explained(self, outcome))
                continue
            if outcome.leader is not None:
                self._servers.leads(outcome.leader, self._clock.monotonic())
            return outcome

    async def _with_caller(self, message: str, server: str) -> str:
        """Adds who was denied. The cluster's message cannot say it, because the state keeps that text."""
        if not lacks_permission(message):
            return message
        try:
            success = await self._exchange("GetCaller", Empty(), (), CALLER_TIMEOUT_S, server, repeatable=False)
        except RequestError:
            return message
        return denied_to(overview_pb2.Caller.FromString(success.body).name, message)

    async def _try(
        self, step: Try, name: str, payload: bytes, identity: Metadata, shared: SharedCalls | None
    ) -> tuple[Success | FailedTry, Metadata]:
        """Returns the outcome, and the identity for the next try."""
        deadline = self._clock.monotonic() + step.timeout_s
        if isinstance(server := await self._discovery.route(step), FailedTry):
            return server, identity
        route = _Route(server, self.channel(server))
        if isinstance(headers := await self._headers_by(deadline, step.timeout_s), FailedTry):
            return headers, identity
        if shared is not None and shared.accepts(payload):
            to = Destination(self._invoke, route, headers)
            outcome, identity = await shared.first_try(to, payload, identity, deadline)
        else:
            outcome = await self._invoke(route, name, payload, headers + identity, deadline)
        if isinstance(outcome, FailedTry):
            if server != step.server and outcome.code in DENIED:  # The configured address may grant more than a spare.
                message = f"{step.server} is unavailable, and {server} has refused the call: {outcome.message}"
                outcome = replace(outcome, code=grpc.StatusCode.UNAVAILABLE, message=message)
            # A long poll that reaches its deadline is no sign of a failed server.
            has_waited = name.startswith("Await") and outcome.code is grpc.StatusCode.DEADLINE_EXCEEDED
            if outcome.needs_other_server and not has_waited:
                self._servers.failed(server, outcome.at)
        else:
            self._servers.answered(server)
        return outcome, identity

    async def _probe(self, address: str, timeout_s: float) -> bool:
        """See `Discovery`."""
        with self._channels.in_use():
            call = self.channel(address).unary_unary(HEALTH_CHECK, None, None)(b"", timeout=timeout_s)
            try:
                await call
            except grpc.aio.AioRpcError as error:
                if error.code() in ELSEWHERE:
                    return False
            except asyncio.CancelledError:
                if is_cancelled():
                    raise
                raise client_closed("Check") from None
            trailer = str(by_key(await call.trailing_metadata()).get(CLUSTER, ""))
        if trailer or address not in self._servers.configured:  # A load balancer may answer health checks itself.
            self._discovery.on_response(address, trailer)
        return True

    async def _headers_by(self, deadline: float, timeout_s: float) -> Metadata | FailedTry:
        try:
            if self._token_source is None:
                return await self.metadata()
            async with asyncio.timeout(deadline - self._clock.monotonic()):
                return await self.metadata()
        except TokenError as error:
            return FailedTry(error.code, str(error), self._clock.monotonic())
        except TimeoutError:
            message = f"no token was received within {timeout_s:.3g} s"
            return FailedTry(grpc.StatusCode.DEADLINE_EXCEEDED, message, self._clock.monotonic())

    async def _invoke(
        self,
        route: _Route,
        name: str,
        payload: bytes,
        metadata: Metadata,
        deadline: float,
        on_message: Callable[[bytes], None] | None = None,
    ) -> Success | FailedTry:
        """Makes one gRPC call, and learns from its trailers. With `on_message`, its response is a stream."""
        kind = route.channel.unary_unary if on_message is None else route.channel.unary_stream
        method = kind(OWN_PATHS.get(name, SERVICE + name), None, None)
        started_at, started_wall = self._clock.monotonic(), time.time()
        call = method(payload, timeout=deadline - started_at, metadata=metadata)
        try:
            answer: bytes = await (call if on_message is None else _read_all(call, on_message))
        except grpc.aio.AioRpcError as error:
            trailers = by_key(error.trailing_metadata())
            self._learn_time(trailers, started_at, started_wall)
            if CLUSTER in trailers:
                self._discovery.on_response(route.address, str(trailers[CLUSTER]))
            now, is_answer = self._clock.monotonic(), CLUSTER_TIME in trailers
            message, fields = error.details() or "", _wrong_fields(trailers)
            return FailedTry(error.code(), message, now, retry_after_s(trailers), is_answer, fields)
        except asyncio.CancelledError:
            if is_cancelled():
                raise
            raise client_closed(name) from None
        trailers = by_key(await call.trailing_metadata())
        self._learn_time(trailers, started_at, started_wall)
        if on_message is None:
            self._discovery.on_response(route.address, str(trailers.get(CLUSTER, "")))
        self._has_random_run_ids = RANDOM_RUN_IDS in trailers
        serving, _, count = str(trailers.get(PARTITIONS, "")).partition("/")
        self._shared_starts.is_partitioned = bool(count)
        if count:
            self._all_serve_until = started_at + PARTITIONS_MAX_AGE_S if serving == count else -math.inf
        else:
            self._all_serve_until = math.inf
        return Success(answer, _text(trailers.get(LEADER)), _text(trailers.get(RUN_ID)))

    async def _new_identity(self, timeout_s: float) -> Metadata:
        """Returns the request id headers for one command. Empty if the servers send no time and so keep no ids."""
        if self._cluster_time is None or self._cluster_time.age_s(self._clock) >= CLUSTER_TIME_MAX_AGE_S:
            self._cluster_time = None
            await self._exchange("GetServerVersion", Empty(), (), timeout_s)
        if self._cluster_time is None:
            return ()
        return ((REQUEST_ID, f"{self._chance.getrandbits(128):032x}"), (REQUEST_TIME, self._cluster_time.time_ms))

    def _learn_time(self, trailers: Mapping[str, str | bytes], asked_at: float, asked_wall: float) -> None:
        time_ms, known = trailers.get(CLUSTER_TIME), self._cluster_time
        # Responses can arrive out of order, and that of an earlier request must not replace a later time.
        if isinstance(time_ms, str) and time_ms.isdecimal() and (known is None or known.asked_at <= asked_at):
            self._cluster_time = _ClusterTime(time_ms, asked_at, asked_wall)


class _Route(NamedTuple):
    address: str
    channel: Any


def own_channel(connection: Connection, address: str, options: Iterable[tuple[str, object]]) -> grpc.aio.Channel:
    """Opens a channel with the connection's credentials. The caller closes it."""
    given = connection._credentials  # pyright: ignore[reportPrivateUsage]
    return open_channel(address, given.current() if isinstance(given, FileCredentials) else given, options)


def latest_cluster_time_s(connection: Connection) -> float:
    """Returns an upper bound of the cluster time. It does not depend on how the local clock is set."""
    known = connection._cluster_time  # pyright: ignore[reportPrivateUsage]
    return math.inf if known is None else int(known.time_ms) / 1000 + known.age_s(connection.clock)


def discovery_of(connection: Connection) -> Discovery:
    """For the SDK's streams, which do not go through `call`."""
    return connection._discovery  # pyright: ignore[reportPrivateUsage]


def certificate_problem(connection: Connection) -> str | None:
    """Names a certificate in the client's files that is not valid now, or returns None."""
    credentials = connection._credentials  # pyright: ignore[reportPrivateUsage]
    return credentials.problem() if isinstance(credentials, FileCredentials) else None


def explained(connection: Connection, failure: FailedTry) -> FailedTry:
    """Adds an expired certificate to a failure to connect, which gRPC reports only as a closed socket."""
    if failure.code in ELSEWHERE and not failure.is_answer and (problem := certificate_problem(connection)):
        return replace(failure, message=f"{problem} ({failure.message})")
    return failure


async def _read_all(call: Any, on_message: Callable[[bytes], None]) -> bytes:
    try:
        while isinstance(message := await call.read(), bytes):  # Anything else is EOF.
            on_message(message)
    finally:
        call.cancel()
    return b""


def _text(trailer: str | bytes | None) -> str | None:
    return trailer if isinstance(trailer, str) else None


def _tenant_header(tenant: str | None) -> Metadata:
    return () if tenant is None else (("tenantid", _header_value(tenant, f"the tenant {tenant!r}")),)


def _token_header(token: str | None) -> Metadata:
    return (("authorization", f"Bearer {_header_value(token, 'the token')}"),) if token else ()


def _header_value(text: str, what: str) -> str:
    """Strips the line ending of a value from a file. Raises SettingError if gRPC cannot send the value."""
    value = text.strip()
    if not (value.isascii() and value.isprintable()):
        raise SettingError(f"{what} contains a character that a gRPC header cannot carry; use printable ASCII")
    return value


class _ClusterTime(NamedTuple):
    """A node's `konik-time`. Its age counts from the request, because a paused process reads the response late."""

    time_ms: str
    asked_at: float
    asked_wall: float

    def age_s(self, clock: Clock) -> float:
        """Also reads the wall clock, because the monotonic one stands still while the machine is suspended."""
        return max(clock.monotonic() - self.asked_at, time.time() - self.asked_wall)


def is_cancelled() -> bool:
    """Whether the current task was cancelled. A call also raises CancelledError when its channel is closed."""
    task = asyncio.current_task()
    return task is not None and task.cancelling() > 0


def by_key(metadata: Iterable[Any]) -> dict[str, str | bytes]:
    """Converts the headers or trailers of a call to a dict."""
    return {key: value for key, value in metadata}


def _wrong_fields(trailers: Mapping[str, str | bytes]) -> dict[str, str]:
    packed, found = trailers.get(STATUS_DETAILS), BadRequest()
    for detail in Status.FromString(packed).details if isinstance(packed, bytes) else ():
        detail.Unpack(found)
    return {each.field: each.description for each in found.field_violations}


def retry_after_s(trailers: Mapping[str, str | bytes]) -> float | None:
    """The delay of a RetryInfo, in seconds; None if there is none or it is not positive."""
    packed = trailers.get(STATUS_DETAILS)
    if not isinstance(packed, bytes):
        return None
    for detail in Status.FromString(packed).details:
        info = RetryInfo()
        if detail.Unpack(info):
            seconds = info.retry_delay.seconds + info.retry_delay.nanos / 1e9
            return seconds if seconds > 0 else None
    return None
