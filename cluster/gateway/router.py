"""Sends each call to the partition that serves it, or to all of them.

Every API server calls a router. While the cluster has one partition and that runs in this process, a call goes straight
to it and is not even parsed. Such a node starts to route with the first call after a split, and a call that was in
progress is refused by the partition and routed then.
"""

import asyncio
import secrets
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterator
from contextlib import aclosing, contextmanager, suppress
from functools import partial
from time import monotonic
from typing import Final

from konik.cluster.callers.fairness import Capacity
from konik.cluster.callers.proposer import HOLD_SECONDS_MAX, QUEUE_FULL, UNKNOWN_OUTCOME, Done
from konik.cluster.config.resources import DEFAULT_MEMORY, Memory
from konik.cluster.gateway import addresses, merging, planning, starts, verdicts
from konik.cluster.gateway.webhook_refusals import WebhookRefusals
from konik.cluster.links.failover import INVITE_RETRY
from konik.cluster.links.partitions import ClusterPartitions
from konik.cluster.maintenance.replica_time import LAG_MS_MAX
from konik.cluster.partitions.interface import Partition
from konik.cluster.partitions.local import START_POLL_SECONDS, LocalPartition
from konik.cluster.partitions.quota_charges import QuotaCharges
from konik.cluster.replica.frontend import DRAINING, HELD_CALL_BYTES, Call
from konik.cluster.replica.replica import DRAIN_SECONDS_MAX, POLL_SECONDS
from konik.cluster.streams.exchange import Exchange
from konik.cluster.tickets.sources import TaskSources
from konik.statemachine import questions
from konik.statemachine.commands import switch_plans
from konik.statemachine.entry import DONE, ClientId, Result, refused
from konik.statemachine.registry import METHODS, SURVEYS, traits_of
from konik.statemachine.rejection import Code, RefusalCause
from konik.statemachine.security.identity import name_in
from konik.statemachine.topology import routes
from konik.statemachine.topology.routes import Reach, Route
from konik.statemachine.topology.routing import DEFINITIONS, Routing, refused_slot

STARTING: Final = refused(Code.UNAVAILABLE, "this node has not heard from any partition yet; try again")

Ask = Callable[[Partition, float | None], Awaitable[Result]]
"""Makes one call at a partition, given the seconds until the caller's deadline."""


class Router:
    """The whole cluster, as an API server sees it. Requests must be parsable, and partitions authorise them."""

    def __init__(self, partitions: ClusterPartitions, memory: Memory = DEFAULT_MEMORY) -> None:
        self.partitions = partitions
        self.direct: LocalPartition | None = partitions.local
        """The cluster's only partition, if it runs in this process. It is None from shortly after the first split."""
        self._bytes = Capacity(memory.calls)
        """The capacity for routed requests, which are kept until they are answered."""
        self.http_waits = Capacity(memory.http_waits)
        """The bytes for HTTP requests that wait, which all ports share."""
        self._quotas = QuotaCharges(partitions)
        self.tasks = TaskSources(partitions)
        self.streams = Exchange(partitions, partitions.config.node)
        self.streams.waiting_bytes_max = memory.stream_readers
        self.webhook_refusals = WebhookRefusals(partitions.config.node)
        self._draining = False
        self._commands = 0
        """How many routed commands have no result yet."""
        self._queries: set[asyncio.Timeout] = set()
        """The routed queries in progress, which `drain` interrupts."""
        self._rerouting: set[asyncio.Task[None]] = set()
        self._on_routing(partitions.routing)
        partitions.subscribe(self._on_routing)

    def limit_memory(self, memory_bytes: int) -> None:
        """Gives the gateway another share of the node's memory."""
        memory = Memory.within(memory_bytes)
        self._bytes.resize(memory.calls)
        self.http_waits.resize(memory.http_waits)
        self.streams.waiting_bytes_max = memory.stream_readers

    def _on_routing(self, routing: Routing) -> None:
        if len(routing.partitions) > 1:
            self.direct = None

    def _is_still_direct(self) -> bool:
        """Reads the table now. A search that ran after a split has seen only the objects of one partition."""
        self._on_routing(self.partitions.routing)
        return self.direct is not None

    # -- this node --------------------------------------------------------------------------------------------------

    @property
    def now_ms(self) -> int:
        """Cluster time, or 0 if it is not known yet."""
        return self.partitions.now_ms

    @property
    def leader_elsewhere(self) -> str | None:
        """See `Frontend.leader_elsewhere`. With several partitions, no node is better to call than another."""
        return None if self.direct is None else self.direct.frontend.leader_elsewhere

    @property
    def draining(self) -> bool:
        """Whether new calls must go to other nodes because this one is stopping."""
        local = self.partitions.local
        return self._draining or (local is not None and local.frontend.draining)

    async def drain(self) -> None:
        """Refuses new calls, ends routed queries and streams, and gives routed commands DRAIN_SECONDS_MAX to end."""
        self._draining = True
        self.tasks.stop()
        for query in self._queries:
            if not query.expired():
                query.reschedule(0)
        until = monotonic() + DRAIN_SECONDS_MAX
        while (self._commands or not self.tasks.is_drained) and monotonic() < until:
            await asyncio.sleep(POLL_SECONDS)
        self.tasks.close()

    # -- workers' streams -------------------------------------------------------------------------------------------

    async def admit(self, call: Call, request: bytes | None = None) -> Result | None:
        """Authorises a call that does not go to one partition, such as a worker's stream. See `Partition.admit`."""
        return await (self.direct or self.partitions.any()).admit(call, request)

    async def admit_at_home(self, call: Call, request: bytes) -> Result | None:
        """Authorises a call without making it, at the partition that has its subject."""

        async def ask(partition: Partition, _: float | None) -> Result:
            return await partition.admit(call, request) or DONE

        result = await self._send(_route(call, request), ask, None)
        return None if result.code is Code.OK else result

    # -- commands ---------------------------------------------------------------------------------------------------

    async def command(self, call: Call, request: bytes, deadline_s: float | None) -> Result:
        """Runs a command exactly once and returns its result. The command may run even if the caller is cancelled."""
        until = None if deadline_s is None else monotonic() + deadline_s
        result = await self._try_command(call, request, deadline_s)
        if not questions.is_asking(result):
            return result
        with self._place(call, result.body) as refusal:
            send = partial(self._try_command, call)
            return refusal or await verdicts.resolved(self.partitions, call.tenant, request, result, send, until)

    async def _try_command(self, call: Call, request: bytes, deadline_s: float | None) -> Result:
        if call.method in switch_plans.SURVEY_BEFORE:
            started = monotonic()
            with self._place(call, request) as refusal:
                if refusal := refusal or await planning.store_plans(self.partitions, call, request, deadline_s):
                    return refusal
            deadline_s = _left(deadline_s, started)
        if self.direct is not None:
            result = await self.direct.command(call, request, deadline_s)
            if result.code is Code.OK or refused_slot(result) is None:
                return result
        return await self._routed_command(call, request, deadline_s)

    async def _routed_command(self, call: Call, request: bytes, deadline_s: float | None) -> Result:
        with self._place(call, request) as refusal:
            if refusal is not None:
                return refusal
            self._commands += 1
            try:
                return await self._command(call, request, deadline_s)
            finally:
                self._commands -= 1

    async def _command(self, call: Call, request: bytes, deadline_s: float | None) -> Result:
        started = monotonic()
        if not self._quotas.is_exempt(call) and (refusal := await self._quotas.charge(call, deadline_s)) is not None:
            return refusal
        if call.method in SURVEYS and len(self.partitions.routing.partitions) > 1:
            surveyed = await merging.survey(self.partitions, call, request, _left(deadline_s, started))
            if isinstance(surveyed, Result):
                return surveyed
            request = surveyed
        if call.client_id is None and not traits_of(call.method).idempotent:
            if not (now_ms := self.partitions.now_ms or await self._first_time(deadline_s)):
                return STARTING
            call, route = self._identified(call, request, now_ms)
        else:
            route = _route(call, request)
        result = await self._send(
            route, lambda partition, left_s: partition.command(call, request, left_s), _left(deadline_s, started)
        )
        if result.code is Code.OK:
            self.tasks.contention.note(call.tenant)
        if call.method == "PutQuota":
            self._quotas.on_quota_changed()
        return result

    def _identified(self, call: Call, request: bytes, created_ms: int) -> tuple[Call, Route]:
        """Gives the call a request id, so that it can be sent again after a link is lost. Also returns its route.

        The id's date must suit the partition, whose time may be far from the others'. A new run's id and therefore its
        partition are derived from the request id, so ids are drawn until the two agree, and that partition serves.
        Nothing has been sent yet, and the id never changes afterwards.
        """
        parsed = METHODS[call.method].request.FromString(request)
        may_choose = routes.RULES[call.method](call.tenant, parsed) is None
        while True:
            identified = call._replace(client_id=ClientId(secrets.token_hex(16), created_ms))
            route = routes.route(call.method, call.tenant, name_in(call.principal), identified.client_id, parsed)
            if may_choose and starts.is_avoided(self.partitions, route.slot):
                continue
            time_ms = self.partitions.time_of(self._partition(route).number)
            # A partition refuses an id that is dated after its own time, so the id is drawn again with that time.
            if not time_ms or time_ms - LAG_MS_MAX <= created_ms <= time_ms:
                return identified, route
            created_ms = time_ms

    async def _first_time(self, deadline_s: float | None) -> int:
        """Waits until the cluster's time is known, and returns it. Returns 0 on timeout."""
        until = monotonic() + _hold_seconds(deadline_s)
        while not (now_ms := self.partitions.now_ms) and monotonic() < until:
            await asyncio.sleep(START_POLL_SECONDS)
        return now_ms

    def submit(self, call: Call, request: bytes, done: Done) -> None:
        """Runs an idempotent command and calls `done` with the result. It costs less than `command` does."""
        if self.direct is not None:
            self.direct.submit(call, request, partial(self._on_submitted, call, request, done, 0))
            return
        assert traits_of(call.method).idempotent, f"{call.method} needs a request id, which only `command` gives it"
        if not self._quotas.is_exempt(call):
            self._submit_as_command(call, request, done)
            return
        size = len(request) + HELD_CALL_BYTES
        if not self._bytes.has(call.tenant, size):
            done(QUEUE_FULL)
            return
        self._bytes.take(call.tenant, size)
        self._commands += 1
        partition = self._partition(_route(call, request))
        partition.submit(call, request, partial(self._on_submitted, call, request, done, size))

    def _on_submitted(self, call: Call, request: bytes, done: Done, size: int, result: Result) -> None:
        """`size` is the capacity that the command has taken, or 0 if it was not routed."""
        if size:
            self._bytes.give_back(call.tenant, size)
            self._commands -= 1
        if result.code is Code.OK or refused_slot(result) is None:
            done(result)
        else:
            self._submit_as_command(call, request, done)

    def _submit_as_command(self, call: Call, request: bytes, done: Done) -> None:
        async def run() -> None:
            done(await self._routed_command(call, request, None))

        task = asyncio.create_task(run())
        self._rerouting.add(task)
        task.add_done_callback(self._rerouting.discard)

    # -- queries ----------------------------------------------------------------------------------------------------

    async def query(self, call: Call, request: bytes, deadline_s: float | None) -> Result:
        """Answers a query. Unless the call is `stale`, the answer reflects every earlier acknowledged command."""
        result = await self._answer(call, request, deadline_s)
        return self.webhook_refusals.added_to(call.tenant, result) if call.method == "ListWebhooks" else result

    async def _answer(self, call: Call, request: bytes, deadline_s: float | None) -> Result:
        if call.method == addresses.METHOD and (refusal := addresses.refusal(request, self.now_ms)):
            return refusal
        if self.direct is not None:
            started = monotonic()
            result = await self.direct.query(call, request, deadline_s)
            if self._is_still_direct():
                return result
            deadline_s = _left(deadline_s, started)
        with self._place(call, request) as refusal:
            return refusal or await self._until_drained(self._query(call, request, deadline_s))

    async def _query(self, call: Call, request: bytes, deadline_s: float | None) -> Result:
        route = _route(call, request)
        if route.reach is Reach.ALL:
            return await merging.query(self.partitions, call, request, deadline_s)
        return await self._send(route, lambda partition, left_s: partition.query(call, request, left_s), deadline_s)

    async def follow(self, call: Call, request: bytes) -> AsyncGenerator[Result]:
        """Yields the answer to a query, and a new one whenever it may have changed. Ends with the first refusal."""
        if call.method == addresses.METHOD and (refusal := addresses.refusal(request, self.now_ms)):
            yield refusal
            return
        if self.direct is not None:
            async with aclosing(self.direct.follow(call, request)) as results:
                async for result in results:
                    if not self._is_still_direct():
                        break
                    yield result
                else:
                    return
        async with aclosing(self._follow(call, request)) as results:
            while True:
                result = DRAINING if self.draining else await self._until_drained(anext(results))
                yield result
                if result.code is not Code.OK:
                    return

    async def _follow(self, call: Call, request: bytes) -> AsyncGenerator[Result]:
        route = _route(call, request)
        partition: Partition | None = None if route.reach is Reach.ALL else self._partition(route)
        while True:
            updates = (
                merging.follow(self.partitions, call, request) if partition is None else partition.follow(call, request)
            )
            async with aclosing(updates):
                while (slot := refused_slot(result := await anext(updates, DRAINING))) is None:
                    yield result
            assert partition is not None, "a merged query has no slot"
            if (partition := await self._new_owner(slot, partition, HOLD_SECONDS_MAX)) is None:
                yield result
                return

    async def _until_drained(self, work: Awaitable[Result]) -> Result:
        try:
            async with asyncio.timeout(None) as scope:
                self._queries.add(scope)
                return await work
        except TimeoutError:
            return DRAINING
        finally:
            self._queries.discard(scope)

    # -- routing ----------------------------------------------------------------------------------------------------

    @contextmanager
    def _place(self, call: Call, request: bytes) -> Iterator[Result | None]:
        """Holds the capacity for a routed call. Yields a refusal if there is none, or if this node is stopping."""
        size = len(request) + HELD_CALL_BYTES
        if self.draining and not traits_of(call.method).served_while_draining:
            yield DRAINING
        elif not self._bytes.has(call.tenant, size):
            yield QUEUE_FULL
        else:
            self._bytes.take(call.tenant, size)
            try:
                yield None
            finally:
                self._bytes.give_back(call.tenant, size)

    def _partition(self, route: Route) -> Partition:
        if route.reach is Reach.SLOT:
            return self.partitions[self.partitions.routing.owner(route.slot)]
        assert route.reach is not Reach.ALL, "a call for all partitions has no single one"
        return self.partitions.any() if route.reach is Reach.ANY else self.partitions[DEFINITIONS]

    async def _send(self, route: Route, ask: Ask, deadline_s: float | None) -> Result:
        """Makes the call at the route's partition, and again at a slot's owner if that partition refuses the slot."""
        started, partition, may_have_run = monotonic(), self._partition(route), False
        while (slot := refused_slot(result := await ask(partition, _left(deadline_s, started)))) is not None:
            may_have_run = may_have_run or result.cause is RefusalCause.UNKNOWN_OUTCOME
            if (owner := await self._new_owner(slot, partition, _hold_seconds(_left(deadline_s, started)))) is None:
                break
            partition = owner
        # After a try that may have run, a refusal would wrongly tell the client that it can send the command again.
        return UNKNOWN_OUTCOME if may_have_run and result.code in INVITE_RETRY else result

    async def _new_owner(self, slot: int, refuser: Partition, seconds: float) -> Partition | None:
        """Returns the owner of a slot that a partition has refused, or None if no table names another one in time."""
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                routing = self.partitions.routing
                while routing.owner(slot) == refuser.number:
                    routing = await self.partitions.newer_than(routing.version)
                return self.partitions[routing.owner(slot)]
        return None


def _route(call: Call, request: bytes) -> Route:
    parsed = METHODS[call.method].request.FromString(request)
    return routes.route(call.method, call.tenant, name_in(call.principal), call.client_id, parsed)


def _left(deadline_s: float | None, started: float) -> float | None:
    return None if deadline_s is None else max(0.0, deadline_s - (monotonic() - started))


def _hold_seconds(deadline_s: float | None) -> float:
    return HOLD_SECONDS_MAX if deadline_s is None else min(deadline_s, HOLD_SECONDS_MAX)
