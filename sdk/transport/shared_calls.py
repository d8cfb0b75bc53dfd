"""Sends concurrent starts, and concurrent waits for results, in one gRPC call, which costs more than each of them does.

Only a first try is shared. A caller makes all further tries alone, so it fails over like any other.
"""

import asyncio
import math
from abc import ABC, abstractmethod
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, ClassVar, Final, NamedTuple, Protocol, override

import grpc

from konik.api.pb.starts_pb2 import AwaitWfRunsRequest, AwaitWfRunsResponse, RunWfsRequest, RunWfsResponse
from konik.sdk.clock import Clock
from konik.sdk.transport.failover import ELSEWHERE, FailedTry, Metadata, Success
from konik.sdk.transport.statuses import CODES, client_closed

CALLERS_MAX: Final = 100
REQUEST_BYTES_MAX: Final = 10_000
"""A larger request is sent alone, so that it does not delay small ones, and a shared call stays below 1 MiB."""

UNDELAYED_MAX: Final = 8
GATHER_S: Final = 0.002
"""With more callers in flight, a new one waits this long for others. Otherwise it only yields to the event loop."""

STALL_S: Final = 1.0
"""RunWfs answers when all its starts have. One partition may have failed, so after this long each start asks alone."""

UNSHARED_S: Final = 60.0
"""How long nothing is shared after such a stall, or after a proxy has refused a shared call."""


class Invoke(Protocol):
    async def __call__(
        self,
        route: Any,
        name: str,
        payload: bytes,
        metadata: Metadata,
        deadline: float,
        on_message: Callable[[bytes], None] | None = None,
    ) -> Success | FailedTry:
        """Makes one gRPC call. With `on_message`, its response is a stream."""
        ...


class Destination(NamedTuple):
    """What the callers of one call have in common. A token source may give each caller another token."""

    invoke: Invoke
    route: Any  # It belongs to one server and one event loop.
    headers: Metadata


@dataclass(slots=True, eq=False)
class _Caller:
    request: bytes
    identity: Metadata
    deadline: float
    outcome: asyncio.Future[Success | FailedTry | None]

    def answer(self, outcome: Success | FailedTry | None) -> None:
        """None tells the caller to make a call of its own. Only the first answer counts."""
        if not self.outcome.done():
            self.outcome.set_result(outcome)


@dataclass(slots=True, eq=False)
class _Batch:
    callers: list[_Caller] = field(default_factory=list[_Caller])
    departed: int = 0
    work: asyncio.Handle | asyncio.Task[None] = field(init=False)
    """First the timer until which callers may join, and then the call."""


class SharedCalls(ABC):
    """One client's calls of one method that are in their first try, in any of its event loops."""

    method: ClassVar[str]

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._unsent: dict[Destination, _Batch] = {}
        self._callers: set[_Caller] = set()
        self._unshared_until = -math.inf

    @abstractmethod
    async def _call(self, to: Destination, callers: list[_Caller], deadline: float) -> Success | FailedTry:
        """Makes the shared call, and answers the callers for which it has an outcome."""

    def accepts(self, request: bytes) -> bool:
        return len(request) <= REQUEST_BYTES_MAX and self._clock.monotonic() >= self._unshared_until

    async def first_try(
        self, to: Destination, request: bytes, identity: Metadata, deadline: float
    ) -> tuple[Success | FailedTry, Metadata]:
        """Returns the outcome, and the request id headers that every further try must have."""
        caller = _Caller(request, identity, deadline, asyncio.get_running_loop().create_future())
        batch = self._batch_for(to)
        batch.callers.append(caller)
        self._callers.add(caller)
        try:
            outcome = await caller.outcome
        finally:
            self._callers.discard(caller)
            batch.departed += 1
            if batch.departed == len(batch.callers):
                self._seal(to, batch)
                batch.work.cancel()
        if outcome is None:
            outcome = await to.invoke(to.route, self.method, request, to.headers + caller.identity, deadline)
        return outcome, caller.identity

    def close(self) -> None:
        """Fails the running loop's callers, also those whose requests have not been sent."""
        for caller in self._callers.copy():
            if caller.outcome.get_loop() is asyncio.get_running_loop() and not caller.outcome.done():
                caller.outcome.set_exception(client_closed(self.method))

    def _batch_for(self, to: Destination) -> _Batch:
        batch, loop = self._unsent.get(to), asyncio.get_running_loop()
        if batch is None or len(batch.callers) >= CALLERS_MAX:
            batch = self._unsent[to] = _Batch()
            if len(self._callers) > UNDELAYED_MAX:
                batch.work = loop.call_later(GATHER_S, self._on_due, to, batch)
            else:
                batch.work = loop.call_soon(self._on_due, to, batch)
        return batch

    def _on_due(self, to: Destination, batch: _Batch) -> None:
        self._seal(to, batch)
        batch.work = asyncio.create_task(self._serve(to, batch))

    def _seal(self, to: Destination, batch: _Batch) -> None:
        if self._unsent.get(to) is batch:
            del self._unsent[to]

    async def _serve(self, to: Destination, batch: _Batch) -> None:
        callers = [caller for caller in batch.callers if not caller.outcome.done()]
        try:
            rest = await self._send(to, callers) if callers else None
            for caller in callers:
                caller.answer(rest)
        except Exception as error:
            for caller in callers:
                if not caller.outcome.done():
                    caller.outcome.set_exception(error)
        finally:
            for caller in callers:
                caller.answer(None)  # A program may cancel all tasks that it does not know.

    async def _send(self, to: Destination, callers: list[_Caller]) -> Success | FailedTry | None:
        """Returns the outcome for the callers that have got none of their own."""
        first, deadline = callers[0], min(caller.deadline for caller in callers)
        if len(callers) == 1:
            return await to.invoke(to.route, self.method, first.request, to.headers + first.identity, deadline)
        if isinstance(whole := await self._call(to, callers, deadline), FailedTry):
            if whole.code in ELSEWHERE:
                return whole
            self._unshared_until = whole.at + UNSHARED_S
        return None

    def _outcome(self, outcome: RunWfsResponse.Outcome, leader: str | None = None) -> Success | FailedTry | None:
        if not outcome.code:
            return Success(outcome.wf_run, leader, None)
        if CODES[outcome.code] is grpc.StatusCode.INVALID_ARGUMENT:
            return None  # Its message can be long, and a shared call shortens it.
        retry_after_s = outcome.retry_ms / 1000 or None
        return FailedTry(CODES[outcome.code], outcome.message, self._clock.monotonic(), retry_after_s, is_answer=True)


class SharedStarts(SharedCalls):
    """A node derives each start's request id from the call's. The start keeps that id, so it runs once."""

    method = "RunWf"
    is_partitioned = False
    """Whether the cluster has several partitions, as its latest answer says."""

    @override
    async def _call(self, to: Destination, callers: list[_Caller], deadline: float) -> Success | FailedTry:
        request = RunWfsRequest()
        (header, id), time = identity = callers[0].identity
        for number, caller in enumerate(callers):
            request.starts.add(number=number, request=caller.request)
            caller.identity = (header, f"{id}-{number}"), time
        stall = asyncio.get_running_loop().call_later(STALL_S, self._on_stall, callers)
        try:
            whole = await to.invoke(to.route, "RunWfs", request.SerializeToString(), to.headers + identity, deadline)
        finally:
            stall.cancel()
        if isinstance(whole, Success):
            for caller, outcome in zip(callers, RunWfsResponse.FromString(whole.body).outcomes, strict=False):
                caller.answer(self._outcome(outcome, whole.leader))
        return whole

    def _on_stall(self, callers: list[_Caller]) -> None:
        if self.is_partitioned:
            self._unshared_until = self._clock.monotonic() + UNSHARED_S
            for caller in callers:
                caller.answer(None)


class SharedWaits(SharedCalls):
    """The outcomes arrive on a stream, so no run waits for a slower one."""

    method = "AwaitWfRun"

    @override
    async def _call(self, to: Destination, callers: list[_Caller], deadline: float) -> Success | FailedTry:
        request, waiting = AwaitWfRunsRequest(), dict(enumerate(callers))
        arrived: list[tuple[_Caller, RunWfsResponse.Outcome]] = []

        def deliver() -> None:
            for caller, outcome in arrived:
                caller.answer(self._outcome(outcome))
            arrived.clear()

        def on_message(raw: bytes) -> None:
            outcomes = AwaitWfRunsResponse.FromString(raw).outcomes
            arrived.extend((waiting.pop(index), outcomes[index]) for index in sorted(outcomes))
            if waiting:  # The last callers wait for the end of the call, so that none is open when they fork or exit.
                deliver()

        for caller in callers:
            request.ids.add().ParseFromString(caller.request)
        payload = request.SerializeToString()
        whole = await to.invoke(to.route, "AwaitWfRuns", payload, to.headers, deadline, on_message)
        deliver()
        return whole
