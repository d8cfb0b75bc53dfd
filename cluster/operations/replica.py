"""The operations and streams that one replica serves for operators. The gateway has authorised the operator."""

import asyncio
import shutil
from contextlib import aclosing
from typing import Final

from konik.api.pb import cluster_pb2
from konik.api.pb.continuous_backup_pb2 import LogRange
from konik.api.pb.splits_pb2 import Split
from konik.api.pb.webhooks_pb2 import WebhookDef, WebhookList
from konik.cluster.callers.proposer import HOLD_SECONDS_MAX, NO_LEADER
from konik.cluster.clock import SystemClock
from konik.cluster.operations import requests
from konik.cluster.operations.compaction import Compactions
from konik.cluster.operations.downloads import PROGRESS_SECONDS
from konik.cluster.partitions.local import LocalPartition
from konik.cluster.partitions.placement import operations as placements
from konik.cluster.partitions.streams import Stream
from konik.cluster.peers.admission import too_old
from konik.cluster.recovery import cuts
from konik.cluster.recovery.backup import Backups
from konik.cluster.replica.backlog_metrics import BacklogMetrics
from konik.cluster.replica.metrics import Measurements
from konik.cluster.replica.reserve import reserve_bytes
from konik.statemachine import meta, version
from konik.statemachine.entry import Result, ok
from konik.statemachine.partitions import backup_records, backups, definitions, restores
from konik.statemachine.runs import deliveries
from konik.statemachine.splits import plans
from konik.statemachine.storage import keys

DISK_FREE_BYTES_MIN: Final = 64 << 20

READY_SECONDS_MAX: Final = 1.0
"""A replica that takes longer to catch up is not ready. It must not exceed the default timeout of probes."""

CATCH_UP_SECONDS_MAX: Final = 2.0
"""How long an audit request waits for this replica to catch up, which it cannot do without a leader."""


def register(local: LocalPartition) -> None:
    """Makes the replica serve all operations and streams of `requests.py`."""
    served = _Operations(local)
    local.operations.update(
        {
            requests.STATUS: served.status,
            requests.TRANSFER_LEADERSHIP: served.transfer_leadership,
            requests.ADD_MEMBER: served.add_member,
            requests.REMOVE_MEMBER: served.remove_member,
            requests.REBALANCE: served.rebalance,
            requests.COMPACT: Compactions(local).answer,
            requests.CURRENT_TABLE: served.current_table,
            requests.MEASUREMENTS: served.measurements,
            requests.TROUBLE: served.trouble,
            requests.READINESS: served.readiness,
            requests.WEBHOOKS: served.webhooks,
            requests.BACKUP_NUMBER: served.backup_number,
            requests.BACKUP_GIVEN: served.backup_given,
            requests.LOG_POSITION: served.log_position,
        }
    )
    local.streams.update(
        {
            requests.AUDIT: served.audit,
            requests.RESUMABLE_BACKUP: served.resumable_backup,
            requests.DESCRIBE_CUT: served.describe_cut,
            requests.LOG_ENTRIES: served.log_entries,
        }
    )


class _Operations:
    def __init__(self, local: LocalPartition) -> None:
        self._replica, self._frontend = local.replica, local.frontend
        self._local = local
        self._backups = Backups(self._replica)
        self._backlogs = BacklogMetrics(lambda: self._replica.services.machine.view, SystemClock())

    async def status(self, _: bytes) -> Result:
        status, record = self._replica.status(), plans.latest(self._replica.store)
        if record is not None and record.progress.phase != Split.DONE:
            status.split.CopyFrom(record.progress)
        status.disk_reserve_bytes = reserve_bytes(self._replica.config)
        status.has_suspended_keys = self._replica.store.get(deliveries.SUSPENDED_KEY) is not None
        status.restorable_ms = backups.restorable_ms(self._replica.store)
        if version.BACKUP_REPORTS.is_active(self._replica.store):
            status.backups.CopyFrom(backup_records.stored(self._replica.store))
            status.is_restored = bool(restores.origin(self._replica.store))
        status.founding_id = meta.founding(self._replica.store).id
        status.is_paused = restores.is_paused(self._replica.store)
        return ok(status.SerializeToString())

    async def transfer_leadership(self, raw: bytes) -> Result:
        request = cluster_pb2.TransferLeadershipRequest.FromString(raw)
        await self._replica.transfer_leadership(request.node if request.HasField("node") else None)
        return ok()

    async def add_member(self, raw: bytes) -> Result:
        name = cluster_pb2.AddMemberRequest.FromString(raw).node
        done = self._replica.add_member(name)
        await placements.cancel_drain(self._local, name)
        return ok(cluster_pb2.ChangeOfMembers(done=done).SerializeToString())

    async def remove_member(self, raw: bytes) -> Result:
        name = cluster_pb2.RemoveMemberRequest.FromString(raw).node
        await placements.require_drained(self._local, name)
        return ok(cluster_pb2.ChangeOfMembers(done=self._replica.remove_member(name)).SerializeToString())

    async def rebalance(self, raw: bytes) -> Result:
        plan = await placements.rebalance(self._local, cluster_pb2.RebalanceRequest.FromString(raw))
        return ok(plan.SerializeToString())

    async def current_table(self, _: bytes) -> Result:
        return ok((await placements.current_table(self._local)).SerializeToString())

    async def measurements(self, _: bytes) -> Result:
        metrics, backlogs = self._replica.metrics, await self._backlogs.measure()
        return ok(Measurements(metrics(), metrics.labelled() | backlogs).pack())

    async def trouble(self, _: bytes) -> Result:
        """Answers with a description of the replica's disk problem, or with nothing."""
        trouble = self._replica.trouble or self._replica.services.disk_alarms.reason
        data = self._replica.config.data_dir
        if trouble is None and (free := shutil.disk_usage(data).free) < DISK_FREE_BYTES_MIN:
            trouble = f"{free} bytes are left on the disk of {data}"
        return ok((trouble or "").encode())

    async def webhooks(self, prefix: bytes) -> Result:
        stored = self._replica.store.scan(prefix, keys.after(prefix))
        return ok(WebhookList(results=[WebhookDef.FromString(raw) for _, raw in stored]).SerializeToString())

    async def readiness(self, _: bytes) -> Result:
        """Answers with the reason why a query would not be answered now, or with nothing."""
        if self._frontend.stopping:
            return ok(b"stopping")
        if not await self._frontend.is_current(READY_SECONDS_MAX):
            refused = next((member.node for member in self._replica.status().members if member.is_too_old), None)
            return ok(b"no leader, or behind it" if refused is None else too_old(refused).encode())
        if not definitions.is_ready(self._replica.store, self._local.number):
            return ok(b"waiting for the definitions of partition 0")
        return ok()

    async def audit(self, stream: Stream, raw: bytes) -> None:
        """Writes `AuditPart`s."""
        # Include commands that another node has just acknowledged. Without a leader, serve what this replica has.
        await self._frontend.is_current(CATCH_UP_SECONDS_MAX)
        async with aclosing(self._replica.audit.find(cluster_pb2.AuditRequest.FromString(raw))) as parts:
            async for part in parts:
                await stream.write(part.SerializeToString())

    async def backup_number(self, _: bytes) -> Result:
        if not await self._frontend.is_current(HOLD_SECONDS_MAX):
            return NO_LEADER
        return ok(keys.long(backups.number(self._replica.store)))

    async def log_position(self, _: bytes) -> Result:
        if not await self._frontend.is_current(HOLD_SECONDS_MAX):
            return NO_LEADER
        replica = self._replica
        position = requests.LOG_POSITION_FORMAT.pack(backups.number(replica.store), replica.services.applier.applied)
        return ok(position + meta.founding(replica.store).SerializeToString())

    async def describe_cut(self, stream: Stream, number: bytes) -> None:
        """Writes an empty message once the replica waits for the cut of that backup number, and then a PartitionCut."""
        cut = await cuts.await_cut(self._replica, int.from_bytes(number, "big"), lambda: stream.send(b""))
        await stream.write(cut.SerializeToString())

    async def log_entries(self, stream: Stream, raw: bytes) -> None:
        """Writes the `LogEntries` of a LogRange."""
        async with aclosing(cuts.entries(self._replica, self._local.number, LogRange.FromString(raw))) as parts:
            async for part in parts:
                await stream.write(part.SerializeToString())

    async def backup_given(self, _: bytes) -> Result:
        self._backups.given()
        return ok()

    async def resumable_backup(self, stream: Stream, raw: bytes) -> None:
        """Takes the backup with that number. The number is 0 in a cluster with one partition.

        With any other, the replica first writes an empty message, once it waits for the cut. Pairs of the copied and
        the total bytes precede the description. After it, the replica answers each pair of an offset and a size with
        that offset and the chunk.
        """
        if number := int.from_bytes(raw, "big"):
            taking = self._backups.take_at_cut(number, lambda: stream.send(b""))
        else:
            taking = self._backups.take()
        reporting = asyncio.create_task(self._report_copying(stream))
        try:
            async with taking as backup:
                reporting.cancel()
                stream.send(backup.description.SerializeToString())
                async for offset, size in stream:
                    stream.send((offset, backup.snapshot.read(offset, size)))
        finally:
            reporting.cancel()

    async def _report_copying(self, stream: Stream) -> None:
        while True:
            await asyncio.sleep(PROGRESS_SECONDS)
            for each in self._replica.store.copies.running:
                if (each.purpose, each.phase) == ("backup", "copying"):
                    stream.send((each.done_bytes, each.total_bytes))
