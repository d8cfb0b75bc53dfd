"""The interface of a replica for the API server: commands and queries as coroutines, and permission checks."""

import asyncio
from collections.abc import AsyncGenerator, Callable, Hashable
from functools import partial
from time import monotonic
from typing import NamedTuple

from konik.cluster.callers.analyses import Analyses, AnalysisNeeded
from konik.cluster.callers.fairness import Capacity
from konik.cluster.callers.proposer import HOLD_SECONDS_MAX, NO_LEADER, QUEUE_FULL, Done
from konik.cluster.callers.query_scheduler import QueryScheduler
from konik.cluster.callers.state_reader import QUERY_SECONDS
from konik.cluster.futures import resolve
from konik.cluster.peers.frames import REQUEST_BYTES_MAX
from konik.cluster.replica.services import Services
from konik.statemachine.entry import ClientId, Result, refused, rejected
from konik.statemachine.registry import traits_of
from konik.statemachine.rejection import Code, RefusalCause, Rejection
from konik.statemachine.security import identity
from konik.statemachine.yielding import Fiber

QUEUE_TIMEOUT = "the query timed out in this node's queue, behind too many others of the tenant; try again"
DRAINING = refused(Code.UNAVAILABLE, "this node is stopping; call another one", cause=RefusalCause.STOPPING)


HELD_CALL_BYTES = 4096
"""The memory that a waiting command takes in addition to its request. `Memory.held` limits the total."""

NOWHERE = b""
"""A key that never changes. A caller that waits for it is woken only by `KeyWaiters.wake_all`."""

WAITING_MAX = 100_000
"""How many queries may wait at one replica, either for the leader's read index or for a change of the state."""

FOLLOW_SECONDS_MIN = 0.1
"""The shortest pause between two evaluations of a watched query."""

AWAIT_SECONDS_MAX = 60.0
"""How long a query may wait for a change of the state, unless its deadline is earlier."""


class Call(NamedTuple):
    """The method, caller and options of one call."""

    method: str
    tenant: str
    principal: str  # a packed `CallerIdentity`
    client_id: ClientId | None = None  # deduplicates a command that the client repeats
    stale: bool = False  # whether a query may be answered from an older state, without asking the leader
    last_first: bool = False  # whether a search returns its results in reverse order
    share: bool = False  # whether a query is answered with this partition's Share, for the gateway to merge


class Frontend:
    """One replica, as the API server sees it."""

    def __init__(self, services: Services) -> None:
        self._services = services
        self._reader = services.callers.reader
        self._held_bytes = 0
        self._analysed: dict[Hashable, object] = {}
        self._queries = 0
        """The sequence number of the latest query."""
        self._current_for = 0
        """Queries up to this number need no read index of their own.

        The leader confirmed a read index that was requested after they arrived, and it has been applied. The state
        therefore holds everything that was acknowledged before their arrival.
        """
        self._waiting = Capacity(WAITING_MAX)
        self._query_scheduler = QueryScheduler(
            services.callers.contention, services.callers.query_time, services.scheduler
        )

    @property
    def now_ms(self) -> int:
        """Cluster time."""
        return self._services.now_ms

    @property
    def stopping(self) -> bool:
        """Whether the node was told to stop."""
        return self._services.stopping

    @property
    def draining(self) -> bool:
        """Whether new calls must go to other nodes because this one is stopping. Calls in progress are answered."""
        return self._services.draining

    @property
    def leader_elsewhere(self) -> str | None:
        """The leader's client address, if another node leads. Sending commands to the leader saves a hop."""
        return self._services.leader_elsewhere

    async def command(self, call: Call, request: bytes, deadline_s: float | None) -> Result:
        """Runs a command exactly once and returns its result. The command may run even if the caller is cancelled."""
        has_groups = not identity.is_bare(call.principal) and identity.unpack(call.principal).groups
        # An older state could select the wrong groups, as for a form that has just been reassigned.
        if has_groups and not traits_of(call.method).from_worker:
            if (late := await self.catch_up(call.tenant, deadline_s)) is not None:
                return late
        until = monotonic() + quota_wait_seconds(deadline_s)
        while True:
            result = await self._command(call, request, deadline_s)
            seconds = min(result.retry_ms / 1000, until - monotonic())
            if seconds <= 0 or not traits_of(call.method).from_worker or not await self._hold(request, seconds):
                return result

    async def _hold(self, request: bytes, seconds: float) -> bool:
        """Delays a throttled request. Returns False if there is no memory to hold it, or if the node is stopping."""
        size = len(request) + HELD_CALL_BYTES
        if self.draining or self._held_bytes + size > self._services.memory.held:
            return False
        self._held_bytes += size
        try:
            async with asyncio.timeout(seconds):
                await self._change_at(NOWHERE)
        except TimeoutError:
            return True
        finally:
            self._held_bytes -= size
        return False

    async def _command(self, call: Call, request: bytes, deadline_s: float | None) -> Result:
        """Like `command`, but does not wait for a quota."""
        answer: asyncio.Future[Result] = asyncio.get_running_loop().create_future()
        number = self.submit(call, request, partial(resolve, answer), deadline_s)
        try:
            return await answer
        except asyncio.CancelledError:
            self._services.callers.proposer.abandon(number)
            raise

    def submit(self, call: Call, request: bytes, done: Done, deadline_s: float | None = None) -> int:
        """Runs a command exactly once and calls `done` with the result. Returns its number, or 0 if refused."""
        if len(request) > REQUEST_BYTES_MAX:
            message = f"the request has {len(request)} bytes, but at most {REQUEST_BYTES_MAX} are allowed"
            done(refused(Code.INVALID_ARGUMENT, message))
            return 0
        refusal = self._services.disk_alarms.refusal(call.method) or self._reader.over_backlog(call.method)
        refusal = refusal or self._reader.over_quota(call.tenant, call.principal)
        if refusal is None and not identity.is_bare(call.principal):
            try:
                call = call._replace(principal=self._reader.narrowed(call.method, call.tenant, call.principal, request))
            except Rejection as rejection:
                refusal = rejected(rejection)
        if refusal is not None:
            done(refusal)
            return 0
        hold = HOLD_SECONDS_MAX if deadline_s is None else deadline_s
        done = self._services.callers.barrier.guard(call.method, done)
        return self._services.callers.proposer.submit(
            call.method, call.tenant, call.principal, call.client_id, request, done, hold
        )

    async def query(self, call: Call, request: bytes, deadline_s: float | None) -> Result:
        """Answers a query. Unless the call is `stale`, the answer reflects every earlier acknowledged command."""
        self._queries = number = self._queries + 1
        payer = self._reader.payer(call.method, call.tenant)
        with self._waiting.place(payer) as admitted:
            if not admitted:
                return QUEUE_FULL
            try:
                async with asyncio.timeout(_hold_seconds(deadline_s)) as queued, self._query_scheduler.turn(payer):
                    queued.reschedule(None)
                    is_current = call.stale or number <= self._current_for
                    result = await self._read(call, request, deadline_s, is_current=is_current)
            except TimeoutError:
                return refused(Code.UNAVAILABLE, QUEUE_TIMEOUT)
            return await self._await_answer(call, request, result, deadline_s) if result.awaits else result

    async def _read(self, call: Call, request: bytes, deadline_s: float | None, *, is_current: bool) -> Result:
        """Answers from the local state once it is sound. Catches up with the leader first, unless `is_current`."""
        query = partial(self._reader.query, call.method, call.tenant, call.principal, request)
        analyses = Analyses(self._analysed)
        while (late := await self._ready(deadline_s, is_current=is_current)) is None:
            try:
                ask = partial(query, last_first=call.last_first, share=call.share, analyse=analyses)
                return await self._in_slices(ask, deadline_s) if traits_of(call.method).may_pause else ask()
            except AnalysisNeeded as needed:
                await analyses.run(needed)
        return late

    async def _in_slices(self, query: Callable[[], Result], deadline_s: float | None) -> Result:
        """Lets the event loop run in the middle of a query that converts a large value."""
        fiber = Fiber()
        until = monotonic() + QUERY_SECONDS

        def is_due() -> bool:
            return monotonic() > until

        try:
            while (result := fiber.run(query, is_due)) is None:
                await asyncio.sleep(0)
                if (late := await self._ready(deadline_s, is_current=True)) is not None:
                    return late
                until = monotonic() + QUERY_SECONDS
            return result
        finally:
            fiber.abandon()

    async def _ready(self, deadline_s: float | None, *, is_current: bool) -> Result | None:
        """Waits until the state is current and sound. Returns a refusal on timeout."""
        while not (is_current and self._services.applier.is_sound):
            if (late := await self._catch_up(deadline_s)) is not None:
                return late
            is_current = True
        return None

    async def follow(self, call: Call, request: bytes) -> AsyncGenerator[Result]:
        """Yields the answer to a query, and a new answer whenever an applied entry may have changed it.

        The stream ends with the first refusal. The pause between answers grows with the number of watches, so that all
        of them together take at most a tenth of the replica's time.
        """
        watches, is_current, analyses = self._services.callers.watches, call.stale, Analyses(self._analysed)
        while True:
            changed = asyncio.get_running_loop().create_future()
            async with self._query_scheduler.turn(self._reader.payer(call.method, call.tenant)):
                late = await self._ready(None, is_current=is_current)
                if late is None:
                    started = monotonic()
                    then = partial(resolve, changed, True)
                    try:
                        result, number = self._reader.follow(
                            call.method,
                            call.tenant,
                            call.principal,
                            request,
                            then,
                            last_first=call.last_first,
                            share=call.share,
                            analyse=analyses,
                        )
                    except AnalysisNeeded as needed:
                        await analyses.run(needed)
                        continue
                    rest_s = max(FOLLOW_SECONDS_MIN, 10 * len(watches) * (monotonic() - started))
            if late is not None:
                yield late
                return
            try:
                yield result
                if result.code is not Code.OK:
                    return
                await changed
            finally:
                watches.forget(number)
            is_current, analyses = True, Analyses(self._analysed)
            await asyncio.sleep(rest_s)
            if self.draining:
                yield DRAINING
                return

    async def _await_answer(self, call: Call, request: bytes, result: Result, deadline_s: float | None) -> Result:
        """Repeats the query whenever the awaited key changes, until the answer is final or the deadline passes."""
        seconds = AWAIT_SECONDS_MAX if deadline_s is None else min(deadline_s, AWAIT_SECONDS_MAX)
        try:
            async with asyncio.timeout(seconds):
                while result.awaits:
                    await self._change_at(result.awaits)
                    if self.draining:
                        return DRAINING
                    result = await self._read(call, request, deadline_s, is_current=True)
        except TimeoutError:
            pass  # The last answer stands.
        return result

    async def _change_at(self, place: bytes) -> None:
        """Waits for the next change of that key."""
        changed: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        number = self._services.callers.key_waiters.wait(place, partial(resolve, changed, True))
        try:
            await changed
        finally:
            self._services.callers.key_waiters.forget(place, number)

    async def catch_up(self, tenant: str, deadline_s: float | None = None) -> Result | None:
        """Waits until this replica has applied everything that was acknowledged before the call.

        Returns a refusal on timeout, or if too many calls of the tenant are waiting.
        """
        with self._waiting.place(tenant) as admitted:
            return await self._catch_up(deadline_s) if admitted else QUEUE_FULL

    async def _catch_up(self, deadline_s: float | None = None) -> Result | None:
        latest = self._queries
        if not await self.is_current(_hold_seconds(deadline_s)):
            return NO_LEADER
        self._current_for = max(self._current_for, latest)
        return None

    async def is_current(self, seconds: float) -> bool:
        """Waits until this replica has applied everything that any node has acknowledged so far.

        Returns False after `seconds`. That happens while no leader has a majority, or while this replica lags.
        """
        current: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        reads = self._services.callers.reads
        number = reads.when_current(partial(resolve, current, True))
        try:
            async with asyncio.timeout(seconds):
                return await current
        except TimeoutError:
            return False
        finally:
            reads.forget(number)


def _hold_seconds(deadline_s: float | None) -> float:
    """Returns how many seconds to hold a caller whose deadline is `deadline_s` away."""
    return HOLD_SECONDS_MAX if deadline_s is None else min(deadline_s, HOLD_SECONDS_MAX)


def quota_wait_seconds(deadline_s: float | None) -> float:
    """Returns how long a worker's command may wait for a quota. Half of the deadline is left for running it."""
    return HOLD_SECONDS_MAX if deadline_s is None else min(deadline_s / 2, HOLD_SECONDS_MAX)
