"""Keeps the replica in a child process in step with the recoveries of its partition. See `recovery/decisions.py`."""

import asyncio
from collections.abc import Callable
from functools import partial
from time import monotonic
from typing import Final

import msgpack
import structlog

from konik.api.pb.recovery_pb2 import PartitionRecovery
from konik.api.pb.routing_pb2 import RoutingTable
from konik.cluster.config import Config
from konik.cluster.links.partitions import ClusterPartitions
from konik.cluster.operations.recovery import ENTER_GENERATION, read_latest
from konik.cluster.partitions.local import LocalPartition
from konik.cluster.raft.membership import Member, Membership, unpack
from konik.cluster.recovery import decisions, generation, superseded
from konik.cluster.recovery.decisions import Verdict
from konik.statemachine.entry import Result, ok
from konik.statemachine.rejection import failed_precondition
from konik.statemachine.topology.routing import DEFINITIONS

STARTING_SECONDS: Final = 0.05
"""How often a replica that has just started looks for a reason to open its fence."""
LEADERLESS_SECONDS: Final = 0.5
LED_SECONDS: Final = 5.0
"""How often a replica asks partition 0. One with a leader is superseded only if its whole majority was cut off."""
REPLY_SECONDS: Final = 0.5
"""How long partition 0 keeps running after it was told to restart, so that its answer and the other orders arrive."""
WARN_SECONDS: Final = 10.0

Rewrite = Callable[[], None]
"""Changes the directory of a replica that is closed."""

log = structlog.get_logger()


class Guard:
    """The guard of one replica. It must be created before the replica starts."""

    def __init__(self, config: Config, local: LocalPartition, partitions: ClusterPartitions) -> None:
        """`config` has the settings of the node."""
        self._cluster, self._local, self._partitions = config.cluster_bytes, local, partitions
        self._settings, self._transport = local.replica.config, local.replica.transport
        self._order: asyncio.Future[Rewrite] = asyncio.get_running_loop().create_future()
        self._verdict: Verdict | None = None
        if local.number == DEFINITIONS:
            local.operations[ENTER_GENERATION] = self._on_order
        else:
            self._set_fenced(True)

    async def run(self) -> Rewrite:
        """Returns when the replica must be closed, and opened again after the rewrite."""
        if self._local.number == DEFINITIONS:
            rewrite = await self._order
            await asyncio.sleep(REPLY_SECONDS)
            return rewrite
        _, rewrite = await asyncio.gather(self._open_if_vouched_for(), self._follow_recoveries())
        return rewrite

    def _set_fenced(self, is_fenced: bool) -> None:
        self._local.is_fenced = is_fenced
        if is_fenced:
            self._transport.fence.close()
        else:
            self._transport.fence.open()

    async def _on_order(self, order: bytes) -> Result:
        raw, members, table = msgpack.unpackb(order)
        recovery = PartitionRecovery.FromString(raw)
        if self._order.done() or self._local.replica.services.leader is not None:
            raise failed_precondition("partition 0 has a leader, or is being recovered already")
        self._set_fenced(True)
        enter = partial(generation.enter, self._settings, recovery, unpack(members), RoutingTable.FromString(table))
        self._order.set_result(enter)
        log.warning("entering a new generation of the partition", survivor=recovery.node)
        return ok()

    async def _open_if_vouched_for(self) -> None:
        """Ends with the first verdict, if that comes earlier."""
        core, warn_at = self._local.replica.driver.core, monotonic() + WARN_SECONDS
        while self._verdict is None:
            if decisions.is_vouched_for(self._settings.node, core.membership, self._is_connected):
                self._set_fenced(False)
                return
            if monotonic() >= warn_at:
                warn_at = float("inf")
                log.warning(
                    "this replica waits until partition 0 has a leader, or until all of its own members run: the "
                    "partition may have been recovered without it"
                )
            await asyncio.sleep(STARTING_SECONDS)

    def _is_connected(self, name: str) -> bool:
        return self._transport.member(name) is not None

    async def _follow_recoveries(self) -> Rewrite:
        while True:
            if (latest := await read_latest(self._partitions[DEFINITIONS], self._local.number)) is not None:
                before, self._verdict = self._verdict, decisions.verdict(self._cluster, self._transport.hello, latest)
                self._set_fenced(self._verdict is not Verdict.CURRENT)
                if self._verdict is Verdict.SURVIVOR:
                    log.warning("entering a new generation of the partition", survivor=latest.node)
                    return partial(generation.enter, self._settings, latest, self._alone())
                if self._verdict is Verdict.SUPERSEDED:
                    if before is not Verdict.SUPERSEDED:
                        log.warning("the partition was recovered from another replica", survivor=latest.node)
                    # Until then the survivor may fail, and the next recovery would need this replica.
                    if self._partitions.is_serving(self._local.number):
                        return partial(superseded.set_aside, self._settings.data_dir)
            await self._pause()

    async def _pause(self) -> None:
        if self._verdict is None and self._local.is_fenced:
            await asyncio.sleep(STARTING_SECONDS)
            return
        until = monotonic() + LED_SECONDS
        await asyncio.sleep(LEADERLESS_SECONDS)
        while self._local.replica.services.leader is not None and not self._local.is_fenced and monotonic() < until:
            await asyncio.sleep(LEADERLESS_SECONDS)

    def _alone(self) -> Membership:
        me, directory = self._settings.me, self._transport.hello.directory.hex()
        return Membership((Member(self._settings.node, True, directory, str(me.peer), str(me.client)),))
