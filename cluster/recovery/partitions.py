"""Recovers a node with all of its partitions. `recover.py` recovers each replica.

The survivor's logs end at different times, so unlike a backup they are not a consistent cut. Three rules make the new
cluster sound, although messages and definitions near the end may be lost:

* The replicas must agree on which partition owns each slot, and every partition must be present.
* Each gets the same new routing table, which places it on this node alone.
* Sequence numbers start with the term, which a recovery raises. No new message is taken for a duplicate.

Partition 0 is recovered last. Until then the node cannot start in the new cluster, and the recovery can be repeated.
"""

from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager

from konik.api.pb.routing_pb2 import Placement, RoutingTable
from konik.cluster.config import Config
from konik.cluster.partitions import layout
from konik.cluster.raft.messages import Entry
from konik.cluster.recovery.recover import RecoveryRefused, Survivor, survivor
from konik.statemachine.topology.routing import DEFINITIONS, SINGLE


@contextmanager
def surviving_node(config: Config) -> Iterator[SurvivingNode]:
    """Opens and verifies all replicas in the data directory without changing them. Raises as `survivor` does."""
    with ExitStack() as opened:
        replicas = {DEFINITIONS: opened.enter_context(survivor(config))}
        for number in layout.stored_partitions(config):
            replicas[number] = opened.enter_context(survivor(layout.partition_config(config, number), of_any_node=True))
        yield SurvivingNode(config, replicas)


class SurvivingNode:
    """The surviving node, opened by `surviving_node`."""

    def __init__(self, config: Config, replicas: dict[int, Survivor]) -> None:
        self._first = first = replicas[DEFINITIONS]
        self._table: RoutingTable | None = None
        """The new cluster's table. None for a cluster that has never had one."""
        self._others: Sequence[Survivor] = ()
        self.ahead: list[int] = []
        """The partitions that have changes of definitions which partition 0 has lost."""
        if len(replicas) > 1 or (first.may_have_table and first.final.routing is not SINGLE):
            self._table = _recovered_table(config, replicas)
            self._others = [replicas[number] for number in range(1, len(self._table.placements))]
            latest = first.final.definitions
            self.ahead = [each.final.partition for each in self._others if each.final.definitions > latest]
        self.remains = [each.remains for each in (first, *self._others)]
        """What each partition's replica holds, by partition number."""

    def check_name(self) -> None:
        """See `Survivor.check_name`."""
        self._first.check_name()

    def found_cluster(self) -> Entry:
        """Like `Survivor.found_cluster`, for all partitions. Returns the entry of partition 0."""
        self.check_name()
        for replica in self._others:
            replica.take_over(self._table)
        return self._first.take_over(self._table)


def _recovered_table(config: Config, replicas: dict[int, Survivor]) -> RoutingTable:
    """Returns a table that is newer than that of any replica. Raises RecoveryRefused if they are not one cluster."""
    latest = max((each.final.routing for each in replicas.values()), key=lambda routing: routing.version)
    for number, replica in replicas.items():
        directory = layout.data_directory(config, number)
        if replica.final.partition != number:
            raise RecoveryRefused(
                f"{directory} does not hold partition {number}; it may be an empty replica that was joining. Replace "
                "it with that directory of another surviving node, or restore a backup"
            )
        if replica.final.routing.table.ranges != latest.table.ranges:
            raise RecoveryRefused(
                f"{directory} has missed a split that another partition has recorded. Replace it with that directory "
                "of another surviving node, or restore a backup"
            )
    for number in latest.partitions:
        if number not in replicas:
            raise RecoveryRefused(
                f"{config.node} has no replica of partition {number}. Stop one of "
                f"{', '.join(latest.table.placements[number].nodes)} and copy its directory "
                f"{layout.PARTITIONS_DIRECTORY}/{number} to {layout.data_directory(config, number)}. If none of them "
                "has survived, restore a backup"
            )
    placements = [Placement(nodes=[] if number == DEFINITIONS else [config.node]) for number in latest.partitions]
    old = latest.table
    return RoutingTable(version=old.version + 1, ranges=old.ranges, placements=placements, replicas=old.replicas)
