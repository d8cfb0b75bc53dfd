"""The actions of the admin service, carried out on the replicas of one node."""

import os
from collections import Counter
from collections.abc import AsyncGenerator
from contextlib import aclosing, suppress
from typing import Final

from google.protobuf.message import Message

from konik.api.pb import cluster_pb2, splits_pb2
from konik.api.pb.cluster_pb2 import AuditPart, AuditRequest, BackupPart, BackupRequest, NodeStatus
from konik.api.pb.continuous_backup_pb2 import (
    BackupReport,
    ForgetContinuousBackupRequest,
    ReadSegmentRequest,
    ResumeClusterRequest,
    ResumeClusterResponse,
    SegmentPart,
)
from konik.api.pb.recovery_pb2 import RecoverPartitionRequest
from konik.cluster.audit import retired
from konik.cluster.config import Config
from konik.cluster.operations import audit, backups, recovery, requests, segments
from konik.cluster.operations.downloads import Downloads
from konik.cluster.operations.health.checker import Checker
from konik.cluster.operations.health.facts import Surveyor
from konik.cluster.operations.requests import ask, ask_held, held_replicas, run_internal
from konik.cluster.partitions.interface import Partitions
from konik.cluster.partitions.layout import PARTITIONS_DIRECTORY
from konik.cluster.partitions.split.coordinator import BEGIN_OPERATION, GET_OPERATION
from konik.cluster.replica import growth
from konik.statemachine.entry import Result, ok
from konik.statemachine.rejection import Code, Rejection, failed_precondition, invalid
from konik.statemachine.topology import slots
from konik.statemachine.topology.routing import DEFINITIONS

STATUS_SECONDS_MAX: Final = 1.0
"""How long the status waits for a replica's process. It is less than the timeout of `konik status`."""

ACTION_SECONDS_MAX: Final = 5.0


class Administration:
    """One node, as the admin service sees it. Every method raises Rejection if a replica refuses or does not answer."""

    def __init__(self, partitions: Partitions, config: Config) -> None:
        self._partitions, self._config = partitions, config
        self._downloads = Downloads(partitions, config)
        self.health = Checker(Surveyor(partitions, config).survey, config)

    async def status(self) -> NodeStatus:
        """Returns the status of partition 0's replica, with those of all partitions if there are several."""
        routing = self._partitions.routing
        answers = await ask_held(self._partitions, self._config.node, requests.STATUS, seconds=STATUS_SECONDS_MAX)
        if isinstance(first := answers[DEFINITIONS], Rejection):
            raise first
        status = NodeStatus.FromString(first)
        status.pid = os.getpid()
        replicas = [NodeStatus.FromString(each) for each in answers.values() if isinstance(each, bytes)]
        status.growth.CopyFrom(growth.of_node(replicas))
        if len(routing.partitions) == 1:
            return status
        sizes = Counter(map(routing.owner, range(slots.COUNT)))
        for number, placement in enumerate(routing.table.placements):
            nodes = [member.node for member in status.members] if number == DEFINITIONS else placement.nodes
            listed = status.partitions.add(partition=number, slots=sizes[number], nodes=nodes)
            listed.first_slot = next(each.first_slot for each in routing.table.ranges if each.partition == number)
            if isinstance(answer := answers.get(number), bytes):
                listed.replica.ParseFromString(answer)
        status.log_bytes = sum(each.replica.log_bytes for each in status.partitions)
        status.state_bytes = sum(each.replica.state_bytes for each in status.partitions)
        return status

    async def transfer(self, request: cluster_pb2.TransferLeadershipRequest) -> Result:
        count = len(self._partitions.routing.partitions)
        if request.partition >= count:
            raise invalid(f"there is no partition {request.partition}; the highest is {count - 1}")
        return await self._run(request.partition, requests.TRANSFER_LEADERSHIP, request)

    async def add_member(self, request: cluster_pb2.AddMemberRequest) -> Result:
        return await self._run(DEFINITIONS, requests.ADD_MEMBER, request)

    async def remove_member(self, request: cluster_pb2.RemoveMemberRequest) -> Result:
        return await self._run(DEFINITIONS, requests.REMOVE_MEMBER, request)

    async def rebalance(self, request: cluster_pb2.RebalanceRequest) -> Result:
        return await self._run(DEFINITIONS, requests.REBALANCE, request)

    async def recover(self, request: RecoverPartitionRequest) -> Result:
        return await recovery.recover(self._partitions, self._config, request)

    async def compact(self, request: cluster_pb2.CompactRequest) -> Result:
        return await self._run(request.partition, requests.COMPACT, request)

    async def split(self, request: splits_pb2.SplitPartitionRequest) -> Result:
        return await self._run(DEFINITIONS, BEGIN_OPERATION, request)

    async def get_split(self, request: splits_pb2.GetSplitRequest) -> Result:
        return await self._run(DEFINITIONS, GET_OPERATION, request)

    async def _run(self, number: int, name: str, request: Message) -> Result:
        node = self._config.node
        for replica in held_replicas(self._partitions, node):
            if replica.number == number:
                return ok(await ask(replica, name, request.SerializeToString(), seconds=ACTION_SECONDS_MAX))
        raise failed_precondition(f"{node} holds no replica of partition {number}; ask the partition's leader")

    def audit(self, wanted: AuditRequest) -> AsyncGenerator[AuditPart]:
        """Yields the matching records of this node's replicas, including those that have moved away."""
        archives = retired.archives(self._config.data_dir / PARTITIONS_DIRECTORY)
        return audit.merged(held_replicas(self._partitions, self._config.node), archives, wanted)

    def backup(self, request: BackupRequest) -> AsyncGenerator[BackupPart]:
        """Takes a backup of all partitions and yields its file, or continues or releases an earlier one."""
        if request.resume_id and not request.release:
            return self._downloads.read(request.resume_id, request.offset)
        return self._backup(request)

    async def _backup(self, request: BackupRequest) -> AsyncGenerator[BackupPart]:
        if request.HasField("report"):
            await self.report_backup(request.report)
            return
        if request.release:
            self._downloads.require(request.resume_id)
            self._downloads.release()
            return
        if not (request.accepts_partitions and request.accepts_compression and request.will_report):
            raise failed_precondition("this client is too old to take a backup: upgrade it to Konik 0.8.0 or later")
        async with aclosing(self._downloads.start(self._partitions.replica(DEFINITIONS, self._config.node))) as parts:
            async for part in parts:
                yield part

    async def report_backup(self, report: BackupReport) -> Result:
        """Until the version with reports is active, only this node remembers a backup, and only its time."""
        if report.kind == BackupReport.SINGLE and not report.problem:
            await self._record_backup()
        try:
            await run_internal(self._partitions[DEFINITIONS], report)
        except Rejection as rejection:
            if rejection.code is not Code.UNIMPLEMENTED:
                raise
        return ok()

    async def _record_backup(self) -> None:
        own = self._partitions.replica(DEFINITIONS, self._config.node)
        with suppress(Rejection):  # The backup is complete, and only a metric would be missing.
            await ask(own, requests.BACKUP_GIVEN, seconds=ACTION_SECONDS_MAX)

    def read_segment(self, request: ReadSegmentRequest) -> AsyncGenerator[SegmentPart]:
        return segments.read(self._partitions, self._config, request)

    async def forget_continuous_backup(self, request: ForgetContinuousBackupRequest) -> Result:
        return ok(await run_internal(self._partitions[DEFINITIONS], request))

    async def resume(self, request: ResumeClusterRequest) -> Result:
        numbers = self._partitions.routing.partitions
        answers = await backups.from_each(run_internal(self._partitions[number], request) for number in numbers)
        was_paused = any(ResumeClusterResponse.FromString(each).was_paused for each in answers)
        return ok(ResumeClusterResponse(was_paused=was_paused).SerializeToString())
