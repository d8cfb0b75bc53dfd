"""The steps in which a replica moves from one node to another.

1. The leader of partition 0 sets `joining` and `leaving`. The joining node starts an empty replica.
2. The partition's leader admits it. Once it votes, it replaces the leaving node in `nodes`, and gateways switch to it.
3. The partition's leader removes the leaving replica from its Raft group, and then clears `leaving`.
4. The node that has left deletes its replica.

The table records each step before the next one starts, so any later leader continues the move.
"""

from collections.abc import Callable, Iterable

from konik.api.pb.routing_pb2 import Placement, PlacePartition, RoutingTable
from konik.cluster.partitions.placement import planner
from konik.cluster.raft.membership import Membership
from konik.statemachine.topology.routing import dead_nodes


def start_next(table: RoutingTable) -> PlacePartition | None:
    """Returns the command that starts the next move, or cancels one to a node that is dead or being removed.

    Moves run one at a time, so that their snapshots do not compete for the disks and the network. A partition
    without a majority holds up no other.
    """
    unfit, stranded = dead_nodes(table).union(table.draining), planner.stranded(table)
    for number, before in enumerate(table.placements):
        if before.joining in unfit:
            # The replica may vote already, so it must leave the Raft group before its node deletes it.
            after = Placement(nodes=before.nodes, leaving=before.joining)
            return PlacePartition(partition=number, before=before, after=after)
    if any(move.partition not in stranded for move in planner.in_progress(table)):
        return None
    if any(each.founding for each in table.placements):
        return None
    move = next(planner.plan(table, rebalance=table.rebalancing), None)
    if move is None:
        return None
    before = table.placements[move.partition]
    nodes = [name for name in before.nodes if move.joining or name != move.leaving]
    after = Placement(nodes=nodes, joining=move.joining, leaving=move.leaving)
    return PlacePartition(partition=move.partition, before=before, after=after)


def advanced(placement: Placement, committed: Membership) -> Placement | None:
    """Returns the next step of a partition's move, or None if its Raft group is not ready for it."""
    if placement.joining in committed.voters:
        nodes = sorted({*placement.nodes, placement.joining} - {placement.leaving})
        return Placement(nodes=nodes, leaving=placement.leaving)
    # While a node is still joining, the move has not reached the step that removes the leaving one.
    if placement.leaving and not placement.joining and placement.leaving not in committed.names:
        return Placement(nodes=placement.nodes)
    return None


def after_recovery(number: int, table: RoutingTable, committed: Membership) -> Placement | None:
    """Returns a stranded partition's placement without the dead nodes that a recovery took out of its Raft group.

    Returns None if there are none. The planner would otherwise never give the partition new replicas.
    """
    before, lost = table.placements[number], dead_nodes(table).difference(committed.names)
    nodes = [name for name in before.nodes if name not in lost]
    if number not in planner.stranded(table) or not 0 < len(nodes) < len(before.nodes):
        return None
    return Placement(nodes=nodes, joining=before.joining, leaving=before.leaving)


def expendable(placement: Placement, table: RoutingTable) -> set[str]:
    """Returns the nodes whose replica may leave instead of `placement.leaving`. See `unblocked`."""
    return {*table.draining, *(() if placement.leaving in table.draining else dead_nodes(table))}


def unblocked(placement: Placement, candidates: Iterable[str], is_healthy: Callable[[str], bool]) -> Placement | None:
    """Returns a placement in which an unhealthy one of the candidates leaves instead of a healthy one, or None.

    The healthy replica cannot leave while the majority needs it, and no other move starts until it has left. A dead
    node could otherwise never be removed.
    """
    unhealthy = min((name for name in candidates if name in placement.nodes and not is_healthy(name)), default=None)
    if unhealthy is None or placement.joining or not is_healthy(placement.leaving):
        return None
    return Placement(nodes=sorted({*placement.nodes, placement.leaving} - {unhealthy}), leaving=unhealthy)
