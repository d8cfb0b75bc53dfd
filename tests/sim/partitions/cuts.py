"""Starts backups at arbitrary partitions, and checks that the states at their cuts are consistent with each other."""

from collections.abc import Iterator
from typing import TYPE_CHECKING, NamedTuple

from konik.api.pb.courier_pb2 import MessageBatch, PartitionProgress
from konik.cluster.store.errors import StoreError
from konik.statemachine.partitions import backups, definitions
from konik.statemachine.topology import routing
from konik.statemachine.topology.routing import Routing
from tests.sim.partitions import tracers
from tests.sim.partitions.steps import Step
from tests.sim.world import Violation

if TYPE_CHECKING:
    from tests.sim.partitions.cluster import Partitioned
    from tests.sim.partitions.group import Replica


class Snapshot(NamedTuple):
    """What a backup would hold of one partition."""

    table: Routing
    definitions: int
    sent: frozenset[str]
    """The tracers that this partition's writers have sent."""
    in_transit: frozenset[str]
    received: frozenset[str]


class Cuts:
    def __init__(self, cluster: "Partitioned", pause: float) -> None:
        self._cluster, self._pause = cluster, pause
        self._number = 0
        self._snapshots: dict[int, dict[int, Snapshot]] = {}
        """By the backup's number, and by partition."""

    def begin(self) -> None:
        """Raises the backup number of one partition. The others learn it from batches and receipts."""
        cluster, world = self._cluster, self._cluster.world
        if cluster.is_faulty:
            self._number += 1
            group = world.random.choice(cluster.groups)
            batch = MessageBatch(receiver=group.number, sender=PartitionProgress(backup=self._number))
            group.submit_internal("konik.ReceiveBatch", batch.SerializeToString(), lambda _: None)
            world.after(world.between(0, 2) * self._pause, self.begin)

    def on_entry(self, node: "Replica", index: int) -> None:
        try:
            cut = backups.latest(node.store)
            if cut.entry != index:
                return
            snapshot = Snapshot(
                routing.current(node.store),
                definitions.latest(node.store),
                tracers.sent(node.store),
                frozenset(tracers.in_transit(node.store)),
                frozenset(guid for address in tracers.ADDRESSES for guid in tracers.received(node.store, address)),
            )
        except StoreError:
            return  # The node detects the corruption itself, and another replica reaches the cut.
        snapshots = self._snapshots.setdefault(cut.number, {})
        if snapshots.setdefault(node.cluster.number, snapshot) is snapshot:
            self._check(cut.number, snapshots)

    def steps(self, node: "Replica") -> Iterator[Step]:
        """Yields the steps of the latest backup in which the running replica is."""
        assert node.services is not None
        if not self._number:
            return
        cut, reached = backups.latest(node.store), self._snapshots.get(self._number, {})
        if not reached:
            yield Step.BACKUP_REQUESTED
        elif node.cluster.number not in reached:
            yield Step.BACKUP_BEFORE_CUT
        elif cut == (self._number, node.services.applier.applied):
            yield Step.BACKUP_AT_CUT
        elif cut.number == self._number and len(reached) < len(self._cluster.groups):
            yield Step.BACKUP_AFTER_CUT

    def _check(self, number: int, snapshots: dict[int, Snapshot]) -> None:
        """Once all partitions have reached the cut: what was sent is on its way or has arrived, and nothing else."""
        parts = snapshots.values()
        if (
            len(snapshots) < max(len(each.table.partitions) for each in parts)
            or len({it.table.version for it in parts}) > 1
        ):
            return
        self._cluster.counts["cuts checked"] += 1
        sent = frozenset[str]().union(*(each.sent for each in parts))
        held = frozenset[str]().union(*(each.in_transit | each.received for each in parts))
        if sent != held:
            raise Violation(f"backup {number} has lost {sorted(sent - held)}, and never sent {sorted(held - sent)}")
        if any(each.definitions > snapshots[routing.DEFINITIONS].definitions for each in parts):
            raise Violation(f"backup {number} has definitions that partition 0 lacks")
