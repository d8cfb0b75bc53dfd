"""A node whose replicas are played by the test, behind the real operations and streams."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock, Mock, patch

from konik.api.pb.cluster_pb2 import AuditPart, AuditRecord, Member, NodeStatus
from konik.cluster.histogram import Distribution
from konik.cluster.operations import replica as operations
from konik.cluster.partitions.local import LocalPartition
from konik.statemachine.entry import refused
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.storage import keys
from konik.statemachine.topology import routing
from konik.testing.engine import MemoryView


class FakeReplica:
    """The `Replica` and the `Frontend` of one replica."""

    stopping = False
    current = True
    trouble: str | None = None
    is_down = False
    services = SimpleNamespace(disk_alarms=SimpleNamespace(reason=None), machine=SimpleNamespace(view=MemoryView()))

    def __init__(self, config: Any, number: int) -> None:
        self.config, self.number = config, number
        self.records: list[AuditRecord | Rejection] = []
        """The audit trail. A Rejection ends its stream."""
        self.audit, self.store = self, MemoryView()
        self.store.put(routing.NUMBER_KEY, keys.number(number))
        self.transfer_leadership = AsyncMock()
        syncs = Distribution([("+Inf", 1)], 0.001)
        self.metrics = Mock(return_value={"term": 7.0, "sync_seconds": syncs}, labelled=dict)

    async def is_current(self, seconds: float) -> bool:
        return self.current

    def status(self) -> NodeStatus:
        return NodeStatus(node="n1", term=self.number + 1, state_bytes=10, members=[Member(node="n1")])

    async def find(self, wanted: object):
        for record in self.records:
            if isinstance(record, Rejection):
                raise record
            yield AuditPart(records=[record])


class FakeNode:
    """The `Partitions` of node n1. It has one partition until `place` is called."""

    def __init__(self, data: Path) -> None:
        self.config: Any = SimpleNamespace(
            node="n1", data_dir=data, tls=None, tls_listeners={}, public=None, disk_reserve_bytes=0
        )
        self.config.min_election_timeout_s, self.config.max_election_timeout_s = 0.3, 0.6
        self.unserved: set[int] = set()
        self.routing = routing.SINGLE
        self.replicas = [FakeReplica(self.config, 0)]

    def place(self, *placements: list[str]) -> None:
        """Adds the partitions from 1 on, each with its nodes."""
        self.routing = routing.Routing(routing.even([[], *placements]))
        self.replicas += [FakeReplica(self.config, number) for number in self.routing.partitions[1:]]

    def nodes(self, number: int) -> list[str]:
        return list(self.routing.table.placements[number].nodes) if number else ["n1"]

    def is_serving(self, number: int) -> bool:
        return number not in self.unserved

    def is_linked(self, number: int, node: str) -> bool:
        return number not in self.unserved

    def replica(self, number: int, node: str) -> LocalPartition:
        fake: Any = self.replicas[number]
        with patch("konik.cluster.partitions.local.Frontend", return_value=fake):
            local = LocalPartition(fake, number)
        operations.register(local)
        if fake.is_down:
            local.operations = dict.fromkeys(local.operations, _unreachable)
        return local


async def _unreachable(request: bytes):
    return refused(Code.UNAVAILABLE, "its process does not run")
