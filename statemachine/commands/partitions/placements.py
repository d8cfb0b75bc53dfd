"""The commands with which partition 0 changes the nodes and the placements in the routing table."""

from collections.abc import Iterator
from contextlib import contextmanager

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.routing_pb2 import DrainNode, ListNodes, PlacePartition, RoutingTable, SetRebalancing
from konik.statemachine import version
from konik.statemachine.context import Context
from konik.statemachine.partitions import definitions
from konik.statemachine.registry import internal
from konik.statemachine.rejection import failed_precondition, invalid
from konik.statemachine.splits import plans
from konik.statemachine.topology import routing


@internal("konik.PlacePartition", PlacePartition, since=version.PARTITIONS)
def place_partition(context: Context, request: PlacePartition) -> Empty:
    """Replaces a placement. The comparison with `before` stops a former leader from undoing a later change."""
    number, before, after = request.partition, request.before, request.after
    with _next_table(context) as table:
        if number == routing.DEFINITIONS or number >= len(table.placements) or not after.nodes:
            raise invalid(f"partition {number} cannot be placed on the nodes {', '.join(after.nodes) or '(none)'}")
        if table.placements[number] != before:
            raise failed_precondition(f"the placement of partition {number} has changed meanwhile")
        eligible = {node.name for node in table.nodes} - set(table.draining)
        if ineligible := routing.holders(after) - routing.holders(before) - eligible:
            raise failed_precondition(f"{min(ineligible)} cannot take a replica: it is unknown or is being removed")
        table.placements[number].CopyFrom(after)
    return Empty()


@internal("konik.ListNodes", ListNodes, since=version.PARTITIONS)
def list_nodes(context: Context, request: ListNodes) -> Empty:
    with _next_table(context) as table:
        if request.table_version != table.version:
            raise failed_precondition("the routing table has changed meanwhile")
        table.CopyFrom(routing.with_members(table, request.members))
    return Empty()


@internal("konik.DrainNode", DrainNode, since=version.PARTITIONS)
def drain_node(context: Context, request: DrainNode) -> Empty:
    with _next_table(context) as table:
        draining = set(table.draining) - {request.node}
        if request.draining:
            draining.add(request.node)
            if all(node.name in draining for node in table.nodes):
                raise failed_precondition(f"no node would be left to take the replicas of {request.node}")
        table.draining[:] = sorted(draining)
    return Empty()


@internal("konik.SetRebalancing", SetRebalancing, since=version.PARTITIONS)
def set_rebalancing(context: Context, request: SetRebalancing) -> Empty:
    with _next_table(context) as table:
        table.rebalancing = request.rebalancing
    return Empty()


@contextmanager
def _next_table(context: Context) -> Iterator[RoutingTable]:
    """Yields a copy of the table, and stores it as the next version if it was changed.

    Raises FAILED_PRECONDITION if the table cannot be changed here or now.
    """
    current = context.routing
    if current is routing.SINGLE or routing.own_number(context.txn) != routing.DEFINITIONS:
        raise failed_precondition("only partition 0 of a cluster with several partitions places replicas")
    if plans.in_progress(context.txn):
        raise failed_precondition("a partition is being split; wait until that has finished")
    table = RoutingTable()
    table.CopyFrom(current.table)
    yield table
    if table != current.table:
        table.version += 1
        definitions.store_table(context, table)
