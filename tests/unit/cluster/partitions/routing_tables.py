"""Builds routing tables, and applies the planner's moves to them."""

from konik.api.pb.routing_pb2 import ClusterNode, Placement, RoutingTable


def table_of(zones, placements, draining=""):
    """Each node is one letter. `placements` are those of the partitions from 1 on."""
    return RoutingTable(
        nodes=[ClusterNode(name=name, zone=zone) for name, zone in sorted(zones.items())],
        placements=[Placement(nodes=list(nodes)) for nodes in ("", *placements)],
        draining=list(draining),
    )


def no_zones(names):
    return dict.fromkeys(names, "")


def apply(table, move):
    nodes = table.placements[move.partition].nodes
    nodes[:] = sorted({*nodes, move.joining} - {move.leaving, ""})
