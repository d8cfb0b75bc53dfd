"""The routing table in the state, and this log's own partition number.

A cluster with one partition stores neither, and pays nothing for them.
"""

from bisect import bisect_right
from collections.abc import Sequence
from functools import lru_cache
from typing import Final

from konik.api.pb.routing_pb2 import ClusterNode, Placement, RoutingTable, SlotRange
from konik.statemachine.entry import Result
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.storage import keys
from konik.statemachine.storage.transaction import Readable
from konik.statemachine.topology import slots

TABLE_KEY: Final = keys.META + b"routing"
NUMBER_KEY: Final = keys.META + b"partition"
REPLICAS_KEY: Final = keys.META + b"replicas"
"""The wanted number of replicas while the cluster has no table. The first split copies it into the table."""

DEFINITIONS: Final = 0
"""The partition that owns the definitions and the routing table."""

PARTITIONS_MAX: Final = 64

REPLICAS_DEFAULT: Final = 3
REPLICA_COUNTS: Final = (3, 5, 7)
"""The accepted numbers of replicas. An even number would survive no more failures than the odd number below it."""


class Routing:
    """One version of the routing table. It is shared, so do not change `table`."""

    def __init__(self, table: RoutingTable) -> None:
        self.table = table
        self.version = table.version
        self.partitions = range(len(table.placements))
        self._first_slots = [each.first_slot for each in table.ranges]
        self._owners = [each.partition for each in table.ranges]

    def owner(self, slot: int) -> int:
        """Returns the partition that owns the slot."""
        return self._owners[bisect_right(self._first_slots, slot) - 1]


SINGLE: Final = Routing(RoutingTable(ranges=[SlotRange()], placements=[Placement()]))
"""The routing of a cluster with one partition."""


def even(placements: Sequence[Sequence[str]]) -> RoutingTable:
    """Returns the first table of a new cluster. Each list of nodes holds one partition, and all are equal in size."""
    count = len(placements)
    return RoutingTable(
        version=1,
        ranges=[SlotRange(first_slot=slots.COUNT * number // count, partition=number) for number in range(count)],
        placements=[Placement(nodes=nodes) for nodes in placements],
    )


def holders(placement: Placement) -> set[str]:
    """Returns the nodes that must run a replica, including both ends of a move."""
    return {*placement.nodes, placement.joining, placement.leaving} - {""}


def replicas_of(table: RoutingTable) -> int:
    """Returns how many replicas each partition but 0 should have, if the cluster has that many nodes."""
    return table.replicas or REPLICAS_DEFAULT


def wanted_replicas(state: Readable) -> int:
    """Like `replicas_of`, but also for a cluster with one partition, where the number applies from the first split."""
    return chosen_replicas(state) or REPLICAS_DEFAULT


def chosen_replicas(state: Readable) -> int:
    """Returns the number of replicas that a founder or an administrator has set, or 0."""
    if (routing := current(state)) is not SINGLE:
        return routing.table.replicas
    return int.from_bytes(state.get(REPLICAS_KEY) or b"", "big")


def replica_count(given: int) -> int:
    """Returns `given` if it is an accepted number of replicas. Otherwise raises ValueError, which lists those."""
    if given not in REPLICA_COUNTS:
        raise ValueError(f"a partition can have 3, 5 or 7 replicas, which survive 1, 2 or 3 failures, but not {given}")
    return given


def dead_nodes(table: RoutingTable) -> set[str]:
    """Returns the nodes that have been silent for so long that their replicas are replaced."""
    return {node.name for node in table.nodes if node.dead}


def with_members(table: RoutingTable, members: Sequence[ClusterNode]) -> RoutingTable:
    """Returns a copy of the table whose nodes are updated from the members of partition 0.

    A node that is not a member stays listed until it has been drained, because a founder may not have joined yet.
    """
    present = {node.name: node for node in members}
    gone = set(table.draining).difference(present, *map(holders, table.placements))
    nodes = {node.name: node for node in table.nodes if node.name not in gone} | present
    updated = RoutingTable()
    updated.CopyFrom(table)
    updated.ClearField("nodes")
    updated.nodes.extend(nodes[name] for name in sorted(nodes))
    updated.draining[:] = [name for name in table.draining if name not in gone]
    return updated


def current(state: Readable) -> Routing:
    """Returns the latest table that this partition knows."""
    raw = state.get(TABLE_KEY)
    return SINGLE if raw is None else parse(raw)


@lru_cache(maxsize=4)
def parse(raw: bytes) -> Routing:
    return Routing(RoutingTable.FromString(raw))


def own_number(state: Readable) -> int:
    """Returns the number of the partition whose state this is."""
    return int.from_bytes(state.get(NUMBER_KEY) or b"", "big")


# Which slots a partition serves, and its refusal of all others.
#
# A gateway's routing table can be older or newer than a partition's, so the partition has the last word. Its refusal
# names the slot, and the gateway sends the request again to that slot's owner.

_SLOT_BYTES: Final = 2


def owns(state: Readable, slot: int) -> bool:
    """Returns whether the homes of the slot are in this partition."""
    table = current(state)
    return table is SINGLE or table.owner(slot) == own_number(state)


def require_slot(state: Readable, slot: int) -> None:
    """Raises a Rejection that `refused_slot` recognises, unless this partition owns the slot."""
    if not owns(state, slot):
        message = f"partition {own_number(state)} does not own slot {slot}, which may have moved; try again"
        raise Rejection(Code.UNAVAILABLE, message, body=slot.to_bytes(_SLOT_BYTES, "big"))


def refused_slot(result: Result) -> int | None:
    """Returns the slot of a request that reached the wrong partition and changed nothing. Otherwise returns None."""
    # Only this refusal has a body. Any other UNAVAILABLE has none.
    return int.from_bytes(result.body, "big") if result.code is Code.UNAVAILABLE and result.body else None
