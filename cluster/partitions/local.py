"""The replica of a partition that runs in this process."""

import asyncio
from collections.abc import AsyncGenerator
from contextlib import aclosing
from functools import partial
from typing import Final

from konik.cluster.callers.proposer import Done
from konik.cluster.maintenance.apply_lag import LAG_ENTRIES_MAX
from konik.cluster.partitions import heartbeats, link_keys, quota_charges, streams
from konik.cluster.partitions.interface import Operation, ReplicaStatus
from konik.cluster.partitions.streams import Handler, Stream
from konik.cluster.replica.frontend import DRAINING, Call, Frontend
from konik.cluster.replica.replica import Replica
from konik.statemachine.entry import Result, refused
from konik.statemachine.partitions import definitions
from konik.statemachine.registry import traits_of
from konik.statemachine.rejection import Code, RefusalCause
from konik.statemachine.topology import routing
from konik.statemachine.topology.routing import Routing, refused_slot

START_SECONDS_MAX: Final = 15.0
START_POLL_SECONDS: Final = 0.05
"""Nothing is authorised until a new partition has applied its first entries. Callers wait for that."""


class LocalPartition:
    """A `Partition` in front of a `Replica`. It authorises each call, and passes it to the `Frontend`."""

    def __init__(self, replica: Replica, number: int = routing.DEFINITIONS) -> None:
        self.number = number
        self.node = replica.config.node
        self.replica = replica
        self.frontend = Frontend(replica.services)
        self.operations: dict[str, Operation] = {
            quota_charges.OPERATION: partial(quota_charges.on_charge, replica.services),
            link_keys.OPERATION: partial(link_keys.on_read, replica.services),
            heartbeats.OPERATION: partial(heartbeats.on_read, replica.services),
        }
        """What `operate` runs, by name. An operation does its own authorisation."""
        self.streams: dict[str, Handler] = {}
        """What `open` starts, by name. A handler does its own authorisation."""
        self.is_fenced = False
        """Whether the partition may have been recovered without this replica, so that it must not serve."""
        self._services, self._state = replica.services, replica.store
        self._unrestricted: tuple[Call, int] | None = None
        """The last submitted call that is allowed whatever its request, and the applied index at which it was."""
        self._admitting: set[asyncio.Task[None]] = set()

    @property
    def routing(self) -> Routing:
        """The table in this replica's state."""
        return self._services.machine.routing

    @property
    def status(self) -> ReplicaStatus:
        services = self._services
        keeps_up = services.driver.core.commit - services.applier.applied <= LAG_ENTRIES_MAX
        is_serving = services.leader is not None and keeps_up and not services.stopping and self._is_ready()
        return ReplicaStatus(services.now_ms, is_serving, services.is_leader, services.draining)

    def _is_ready(self) -> bool:
        """Whether the replica is not fenced, and has the cluster's principals, which decide who may call."""
        has_principals = self.number == routing.DEFINITIONS or definitions.is_ready(self._state, self.number)
        return has_principals and not self.is_fenced

    def _not_ready(self) -> Result:
        """Only a replica with a leader is starting. An empty one without a leader could wait for ever."""
        is_starting = self._services.leader is not None and not self.is_fenced
        message = f"partition {self.number} is starting; try again" if is_starting else self._no_leader
        return refused(Code.UNAVAILABLE, message)

    @property
    def _no_leader(self) -> str:
        return (
            f"no leader of partition {self.number} could be reached; try again. If this lasts, most of its replicas "
            "are down, cut off or without their data, and `konik health` says what to do"
        )

    def _refusal(self, call: Call, request: bytes | None) -> Result | None:
        if self._services.draining and not traits_of(call.method).served_while_draining:
            return DRAINING
        if not self._is_ready():
            return self._not_ready()
        return self._services.callers.reader.authorise(call.method, call.tenant, call.principal, request)

    def _named(self, result: Result) -> Result:
        """Adds the partition's number to a refusal for lack of a leader, if the cluster has several partitions."""
        if result.cause is not RefusalCause.NO_LEADER:
            return result
        if self.number == routing.DEFINITIONS and len(self.routing.partitions) == 1:
            return result
        return result._replace(message=self._no_leader)

    async def admit(self, call: Call, request: bytes | None = None) -> Result | None:
        tries = int(START_SECONDS_MAX / START_POLL_SECONDS)
        while (refusal := self._refusal(call, request)) is not None:
            tries -= 1
            if refusal.code in (Code.PERMISSION_DENIED, Code.UNIMPLEMENTED):
                # This replica may not have applied the tenant, the permission or the method's version yet.
                behind = await self.frontend.catch_up(call.tenant)
                return self._refusal(call, request) if behind is None else self._named(behind)
            is_starting = refusal.code is Code.UNAVAILABLE and refusal.cause is None and refused_slot(refusal) is None
            if not is_starting or tries < 0:
                return refusal
            await asyncio.sleep(START_POLL_SECONDS)
        return None

    async def command(self, call: Call, request: bytes, deadline_s: float | None) -> Result:
        return await self.admit(call, request) or self._named(await self.frontend.command(call, request, deadline_s))

    async def query(self, call: Call, request: bytes, deadline_s: float | None) -> Result:
        return await self.admit(call, request) or self._named(await self.frontend.query(call, request, deadline_s))

    async def follow(self, call: Call, request: bytes) -> AsyncGenerator[Result]:
        if (refusal := await self.admit(call, request)) is not None:
            yield refusal
            return
        async with aclosing(self.frontend.follow(call, request)) as results:
            async for result in results:
                yield self._named(result)

    def submit(self, call: Call, request: bytes, done: Done) -> None:
        if self._is_unrestricted(call) or self._refusal(call, request) is None:
            self.frontend.submit(call, request, done)
            return
        task = asyncio.create_task(self._submit_when_admitted(call, request, done))
        self._admitting.add(task)
        task.add_done_callback(self._admitting.discard)

    def _is_unrestricted(self, call: Call) -> bool:
        """Whether the call is allowed for every subject. A batch of a worker's reports is then authorised only once.

        An empty request names no subject, so only a permission that covers all of them allows it.
        """
        now = call, self._services.applier.applied
        if now != self._unrestricted or self.is_fenced:
            if self._refusal(call, b"") is not None:
                return False
            self._unrestricted = now
        return True

    async def _submit_when_admitted(self, call: Call, request: bytes, done: Done) -> None:
        if (refusal := await self.admit(call, request)) is None:
            self.frontend.submit(call, request, done)
        else:
            done(refusal)

    def submit_internal(self, method: str, request: bytes, done: Done) -> None:
        if self.is_fenced:
            asyncio.get_running_loop().call_soon(done, self._not_ready())
        else:
            self._services.callers.proposer.submit_own(method, request, done)

    async def operate(self, name: str, request: bytes) -> Result:
        operation = self.operations.get(name)
        if operation is None:
            return self._unknown(name)
        try:
            return self._named(await operation(request))
        except Exception as error:
            return self._named(streams.refusal_for(error))

    def open(self, name: str, request: bytes = b"") -> Stream:
        ours, theirs = Stream.pair()
        self.accept(ours, name, request)
        return theirs

    def accept(self, stream: Stream, name: str, request: bytes) -> None:
        """Serves a stream with the handler of that name."""
        handler = self.streams.get(name)
        if handler is None:
            stream.close(self._unknown(name))
        else:
            streams.serve(stream, handler(stream, request))

    def _unknown(self, name: str) -> Result:
        return refused(Code.UNIMPLEMENTED, f"partition {self.number} on {self.node} does not offer {name!r}")
