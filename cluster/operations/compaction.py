"""Starts the compaction of a replica's state for an operator, and reports its progress."""

from typing import Final

import structlog

from konik.api.pb import cluster_pb2
from konik.cluster.partitions.local import LocalPartition
from konik.cluster.store.compaction import Compaction, Phase
from konik.statemachine.entry import Result, ok
from konik.statemachine.rejection import Code, Rejection, not_found

CATCH_UP_SECONDS_MAX: Final = 2.0
"""How long a compaction waits for deletions that other replicas have applied. Without a leader it starts anyway."""

log = structlog.get_logger()


class Compactions:
    """The compactions of one replica. One runs at a time, and continues if its caller leaves."""

    def __init__(self, local: LocalPartition) -> None:
        self._replica, self._frontend = local.replica, local.frontend
        self._latest: Compaction | None = None
        self._request: int | None = None
        """Set while the next compaction waits for a checkpoint, which must first write the recent deletions."""

    async def answer(self, raw: bytes) -> Result:
        """Serves a CompactRequest."""
        if cluster_pb2.CompactRequest.FromString(raw).start:
            await self._frontend.is_current(CATCH_UP_SECONDS_MAX)
            if self._request is None and (self._latest is None or self._latest.phase in (Phase.DONE, Phase.FAILED)):
                self._wait_for_checkpoint()
        return ok(self._progress().SerializeToString())

    def _wait_for_checkpoint(self) -> None:
        self._latest = None
        request = self._replica.fresh_checkpoints.when_taken(self._start)
        if self._latest is None:
            self._request = request

    def _start(self) -> None:
        replica = self._replica
        self._request, self._latest = None, Compaction(replica.store, replica.thread, replica.copies.fatal)
        log.info("compacting the state", bytes=self._latest.bytes_before)

    def _progress(self) -> cluster_pb2.Compaction:
        """Raises Rejection if there is no compaction, or if its checkpoint cannot be written."""
        if (latest := self._latest) is not None:
            return cluster_pb2.Compaction(
                phase=latest.phase.name,
                keys_read=min(latest.keys_read, latest.keys),
                keys=latest.keys,
                bytes_before=latest.bytes_before,
                bytes_after=latest.bytes_after,
                reason=latest.reason,
            )
        if self._request is None:
            raise not_found("the replica's process has restarted, and has run no compaction since; start it again")
        if (trouble := self._replica.checkpointer.trouble) is not None:
            self._replica.fresh_checkpoints.forget(self._request)
            self._request = None
            raise Rejection(Code.RESOURCE_EXHAUSTED, f"a checkpoint must be written first, but {trouble}")
        return cluster_pb2.Compaction(phase=cluster_pb2.Compaction.MEASURING)
