"""Simulations of five nodes in which the number of replicas changes and dead nodes are replaced, during faults.

An operator switches between three and five replicas, and machines stay down for longer than `replace_after_s`. No
placement may ever have fewer than three nodes. At rest, the guarantees of `moves.py` must hold, and no node is dead.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from unittest.mock import patch

from konik.api.pb.routing_pb2 import RoutingTable, SetReplicas
from konik.cluster.config import Config
from konik.cluster.partitions.placement import liveness
from konik.statemachine.topology import routing
from konik.statemachine.topology.routing import DEFINITIONS
from tests.sim.nodes import NAMES
from tests.sim.partitions.moves import Moving, MovingGroup
from tests.sim.world import Violation

OUTAGE_SECONDS = 2.0, 5.0


class ReplicatingGroup(MovingGroup):
    sizes = (len(NAMES),)

    def may_lose_a_disk(self) -> bool:
        """A partition can shrink to three replicas at any time, and then survives the loss of only one."""
        is_whole = not self.joining and not any(node.disk.is_corrupted for node in self.nodes)
        return super().may_lose_a_disk() and (is_whole or self.number == DEFINITIONS)


class Replicating(Moving):
    group_class = ReplicatingGroup
    names = NAMES
    replace_after_s = 0.1
    """So short that replacements start during the faults, also of nodes that are only slow."""
    _last_table = RoutingTable()

    def _settings(self, name: str) -> Config:
        return super()._settings(name).model_copy(update={"replace_after_s": self.replace_after_s})

    @contextmanager
    def running(self) -> Iterator[None]:
        with patch.object(liveness, "RETURN_SECONDS", 0.5), super().running():
            yield

    def _operate(self) -> None:
        if not self.is_faulty:
            return
        world, table = self.world, self._latest().table
        if routing.replicas_of(table) == 5:
            self._ask(SetReplicas(replicas=3))
        elif world.chance(0.4):
            self._ask(SetReplicas(replicas=5))
        else:
            name, seconds = world.random.choice(table.placements[1].nodes), world.between(*OUTAGE_SECONDS)
            for group in self.groups:
                if (node := group.node(name)) in group.nodes:
                    group.crash(node, seconds)
        world.after(world.between(1.0, 4.0), self._operate)

    def _supervise(self) -> None:
        super()._supervise()
        before, table = self._last_table, self._latest().table
        if table.version <= before.version:
            return
        self._last_table = table
        self.counts["changes of the replica count"] += routing.replicas_of(table) != routing.replicas_of(before)
        for number, placement in enumerate(table.placements[1:], 1):
            if len(placement.nodes) < routing.REPLICAS_DEFAULT:
                raise Violation(f"partition {number} is placed only on {placement.nodes}")
            self.counts["replacements seen"] += bool(placement.joining and placement.leaving)

    def _is_placed(self, table: RoutingTable) -> bool:
        return not routing.dead_nodes(table) and super()._is_placed(table)
