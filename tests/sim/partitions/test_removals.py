"""Removals of nodes in which the operator's order matters."""

from pathlib import Path

from konik.api.pb.routing_pb2 import DrainNode, Placement
from tests.sim.partitions.moves import NODES, Moving


def test_a_dead_node_can_be_removed_while_the_removal_of_a_live_one_waits_for_it(tmp_path: Path) -> None:
    cluster = Moving(1, tmp_path)
    cluster._founds_with_faults = False
    staying, live, dead = sorted(cluster.routing.table.placements[1].nodes)
    [spare] = set(NODES) - {staying, live, dead}

    def remove(name: str, until: Placement) -> None:
        def is_placed() -> bool:
            table = cluster._latest().table
            if name not in table.draining:
                cluster._ask(DrainNode(node=name, draining=True))
            return name in table.draining and table.placements[1] == until

        cluster._until(is_placed, f"the removal of {name} is stuck")

    with cluster.running():
        cluster._supervise()
        cluster._found()
        remove(spare, until=Placement(nodes=[staying, live, dead]))
        for group in cluster.groups:
            group.node(dead).crash()
        cluster.world.run(cluster.world.now + 2)
        remove(live, until=Placement(nodes=[staying, dead], leaving=live))
        remove(dead, until=Placement(nodes=[staying]))
