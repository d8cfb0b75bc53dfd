"""Compacts a replica's log and state for an operator, and reports the progress."""

import asyncio
import time
from collections.abc import Callable
from functools import partial
from typing import Final

import structlog

from konik.api.pb import cluster_pb2
from konik.cluster import entries
from konik.cluster.data_directory import LOG_DIRECTORY, STATE_DIRECTORY
from konik.cluster.futures import resolve
from konik.cluster.partitions.local import LocalPartition
from konik.cluster.raft.membership import is_membership
from konik.cluster.store.compaction import Compaction, Phase
from konik.cluster.store.image import DATA_FILE
from konik.statemachine.entry import Result, ok
from konik.statemachine.rejection import Code, Rejection, not_found

CATCH_UP_SECONDS_MAX: Final = 2.0
"""How long a compaction waits for deletions that other replicas have applied. Without a leader it starts anyway."""

WAIT_SECONDS: Final = 0.1

TAIL_BYTES_MAX: Final = 4 << 20
TAIL_SECONDS_MAX: Final = 60
"""How much of the log before the checkpoint is kept for slow followers. An idle log would keep erased values."""

log = structlog.get_logger()


class Compactions:
    """The compactions of one replica. One runs at a time, and continues until it is cancelled."""

    def __init__(self, local: LocalPartition) -> None:
        self._replica, self._frontend = local.replica, local.frontend
        self._latest: asyncio.Task[Compaction] | None = None
        """It is done once the log has shrunk, and the compaction of the state has started."""
        self._bytes_before = 0

    async def answer(self, raw: bytes) -> Result:
        """Serves a CompactRequest. Raises Rejection if there is no compaction, or if it waits for a full disk."""
        request = cluster_pb2.CompactRequest.FromString(raw)
        if request.cancel and self._latest is not None and self._is_running():
            self._latest.add_done_callback(lambda started: started.result().cancel())
        elif request.start and not self._is_running():
            self._bytes_before, self._latest = self._file_bytes(), asyncio.create_task(self._start())
            log.info("compacting the replica", bytes=self._bytes_before)
        if self._latest is None:
            raise not_found("the replica's process has restarted, and has run no compaction since; start it again")
        progress = cluster_pb2.Compaction(bytes_before=self._bytes_before, bytes_after=self._file_bytes())
        if self._latest.done():
            state = self._latest.result()
            progress.MergeFrom(cluster_pb2.Compaction(phase=state.phase.name, reason=state.reason))
            progress.keys, progress.keys_read = state.keys, min(state.keys_read, state.keys)
        elif (trouble := self._replica.trouble) is not None:
            raise Rejection(Code.RESOURCE_EXHAUSTED, f"the replica must write its recent changes first, but {trouble}")
        return ok(progress.SerializeToString())

    def _is_running(self) -> bool:
        latest = self._latest
        if latest is None or not latest.done():
            return latest is not None
        return latest.exception() is None and latest.result().phase in (Phase.MEASURING, Phase.COPYING)

    async def _start(self) -> Compaction:
        """The log shrinks first, because that needs little space and frees space for the copy of the state."""
        replica = self._replica
        await self._frontend.is_current(CATCH_UP_SECONDS_MAX)
        await _called_back(replica.fresh_checkpoints.when_taken)
        replica.compactor.cut(replica.store.checkpoint.index, TAIL_BYTES_MAX)
        replica.driver.cut(self._first_recent_index())
        await _called_back(partial(replica.journal.tail.purge, replica.driver.core.pinned))
        await _called_back(replica.journal.shrink)
        while replica.store.is_compacting:  # The packer's compaction may have started before the latest deletions.
            await asyncio.sleep(WAIT_SECONDS)
        return Compaction(replica.store, replica.thread, replica.copies.fatal)

    def _first_recent_index(self) -> int:
        """Returns the first entry that a slow follower may still need, but none after the checkpoint."""
        replica = self._replica
        since_ms = 1000 * (time.time() - min(TAIL_SECONDS_MAX, replica.config.log_retention))
        kept = replica.driver.core.log
        last = min(replica.store.checkpoint.index, kept.last)
        dated = (entry for entry in kept.slice(kept.base, last) if entry.data and not is_membership(entry.data))
        return next((entry.index for entry in dated if entries.unpack(entry.data).time_ms >= since_ms), last)

    def _file_bytes(self) -> int:
        data = self._replica.config.data_dir
        sizes = ((data / name / DATA_FILE).stat().st_size for name in (LOG_DIRECTORY, STATE_DIRECTORY))
        return sum(sizes) + self._replica.journal.tail.size


async def _called_back(ask: Callable[[Callable[[], None]], object]) -> None:
    done: asyncio.Future[None] = asyncio.get_running_loop().create_future()
    ask(partial(resolve, done, None))
    await done
