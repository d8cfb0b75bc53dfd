"""Assembles the replica that a process hosts: its `Replica`, its links, and its background work.

A child process hosts one, and so does a node that runs as a single process.
"""

import asyncio
from collections.abc import Coroutine
from functools import partial
from typing import Any

from konik.cluster.background import keep_running
from konik.cluster.callers.proposer import Done
from konik.cluster.clock import SystemClock
from konik.cluster.config import Config
from konik.cluster.gateway import mailboxes, unbuilt_events
from konik.cluster.gateway.builders import Builders
from konik.cluster.links.partitions import ClusterPartitions
from konik.cluster.links.server import LinkServer
from konik.cluster.operations import recovery, removal
from konik.cluster.operations import replica as operations
from konik.cluster.operations.health.facts import Surveyor
from konik.cluster.operations.health.presence import Announcements
from konik.cluster.operations.requests import NODE_FACTS
from konik.cluster.partitions import layout
from konik.cluster.partitions.local import LocalPartition
from konik.cluster.partitions.placement import duties, founding
from konik.cluster.partitions.split.coordinator import Coordinator
from konik.cluster.partitions.split.forker import Forker
from konik.cluster.replica.replica import Replica
from konik.cluster.replica.reserve import Reserve
from konik.cluster.streams.buffer import Buffer
from konik.cluster.tickets.channels import serve_tickets
from konik.server import runtime
from konik.server.supervisor import memory
from konik.statemachine.topology.routing import DEFINITIONS, SINGLE


class HostedReplica:
    """The replica of one partition in this process."""

    def __init__(self, config: Config, number: int) -> None:
        """Opens the partition's data directory. `config` has the settings of the node. Raises what `Replica` raises."""
        self._config = config
        self.replica = Replica(layout.partition_config(config, number), runtime.fatal, memory.share(config))
        if number != DEFINITIONS:
            self.replica.transport.connection_errors.expects_new_nodes = True  # Its leader admits replicas by itself.
        self.local = LocalPartition(self.replica, number)
        self.partitions = ClusterPartitions(config, self.local)
        self._links = LinkServer(self.local, self.partitions)
        self._tasks: list[asyncio.Task[None]] = []
        operations.register(self.local)
        self.local.operations[NODE_FACTS] = Surveyor(self.partitions, config).answer
        recovery.register(self.local)
        serve_tickets(self.local)
        self._buffer = Buffer()
        self._builders = Builders()
        if number == DEFINITIONS:
            self._buffer.serve(self.local)
            self._builders.serve(self.local)
            mailboxes.register(self.local)
            self.local.operations.update(Announcements(config.node, missing_builders=self._builders.missing).operations)
            removal.register(self.replica)
        self._forker = Forker(self.replica, config, number, runtime.fatal)
        self.replica.services.courier.connect(self._send)

    async def start(self) -> None:
        """Starts taking part in the partition. Raises OSError if its peer address is in use."""
        is_founder = self.local.number == DEFINITIONS and founding.is_founder(self._config)
        founder = founding.Founder(self.local) if is_founder else None
        self._links.attach()
        await self.replica.start()
        self._forker.start()
        self.partitions.start()
        if self.local.number == DEFINITIONS:
            coordinator = Coordinator(self.replica, self.partitions, self.local.frontend.is_current)
            self.local.operations.update(coordinator.operations)
            self._in_background(coordinator.run())
        if founder is not None:
            self._in_background(founder.run())
        self._in_background(self._keep_placing())
        self._in_background(memory.follow_share(self._config, lambda: self.partitions.routing, self._limit_memory))
        reserve = Reserve(self.replica, has_ballast=self.local.number == DEFINITIONS)
        self._tasks.append(keep_running(reserve.run, "disk reserve"))
        self._tasks.append(keep_running(self.replica.growth.run, "growth meter"))
        asking = partial(unbuilt_events.keep_asking, self.local, self.partitions)
        self._tasks.append(keep_running(asking, "verdicts on webhooks' events"))

    async def listen(self) -> None:
        """Accepts links from the node's other processes."""
        await self._links.listen(layout.link_socket(self._config, self.local.number))

    async def stop(self) -> None:
        """See `Replica.stop`."""
        await self.replica.stop()

    async def close(self) -> None:
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        self._forker.close()
        self._links.close()
        self.partitions.close()
        await self.replica.close()

    def _limit_memory(self, memory_bytes: int) -> None:
        self.replica.limit_memory(memory_bytes)
        self._buffer.size_max = self.replica.services.memory.stream_chunks

    def _send(self, partition: int, method: str, request: bytes, done: Done) -> None:
        self.partitions[partition].submit_internal(method, request, done)

    async def _keep_placing(self) -> None:
        """Runs the placement duties, from the time that the cluster has a routing table or a preferred leader."""
        if not self._config.preferred_leaders:
            await self.partitions.newer_than(SINGLE.version)
        placing = duties.PlacementDuties(
            self._config,
            self.local.number,
            self.replica.services,
            SystemClock(),
            send=self._send,
            latest=lambda: self.partitions.routing,
            member=self.replica.transport.member,
        )
        while True:
            placing.check()
            await asyncio.sleep(duties.CHECK_SECONDS)

    def _in_background(self, work: Coroutine[Any, Any, None]) -> None:
        """Runs `work` until `close`. If it fails, the process exits, instead of serving on without it."""

        def on_done(task: asyncio.Task[None]) -> None:
            if not task.cancelled() and (error := task.exception()) is not None:
                runtime.fatal(error)

        self._tasks.append(task := asyncio.create_task(work))
        task.add_done_callback(on_done)
