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

DEFINITIONS: Final = 0
"""The partition that owns the definitions and the routing table."""

PARTITIONS_MAX: Final = 64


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
    return int.from_bytes(result.body, "big") if result.code is Code.UNAVAILABLE and result.body else None
