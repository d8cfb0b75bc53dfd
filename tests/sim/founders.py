"""Three simulated nodes that a test starts itself, and whose flaws it chooses."""

from collections.abc import Callable
from pathlib import Path

from konik.cluster.raft.core import Core
from konik.cluster.raft.ready import Settings
from tests.sim.faults import BACKGROUND_FAULTS
from tests.sim.node import Node
from tests.sim.nodes import Nodes
from tests.sim.world import START_TIME

SECONDS = 5.0
FOREVER = 1e6
SEED = 1
"""A seed with three nodes."""
HOURS = 7_200.0


class Founders(Nodes):
    """Three nodes without faults, which the test starts itself."""

    def __init__(self, directory: Path) -> None:
        super().__init__(SEED, directory, BACKGROUND_FAULTS)
        self.a, self.b, self.c = self.nodes

    def wait(self, holds: Callable[[], bool], what: str) -> None:
        self._until(holds, SECONDS, lambda: f"timed out waiting until {what}")

    def let_time_pass(self) -> None:
        self.world.run(self.world.now + SECONDS)

    def leads(self, node: Node) -> bool:
        return self.leaders() == [node]

    def make_leader(self, node: Node) -> None:
        self.wait(lambda: len(self.leaders()) == 1, "a node leads")
        (leader,) = self.leaders()
        if leader is not node:
            assert leader.services is not None and leader.services.driver.transfer(node.name)
            self.wait(lambda: self.leads(node), f"{node.name} leads")

    def agree(self, *nodes: Node) -> None:
        """Waits until the nodes have the same log, and have committed all of it."""

        def same() -> bool:
            logs = [core(node).log.last for node in nodes]
            return {*logs} == {core(node).commit for node in nodes} and len({*logs}) == 1

        self.wait(same, "they have the same log")

    def bootstrap_again(self, node: Node) -> None:
        """Empties the node's disk and starts it as a founder, which an operator must not do."""
        node.crash()
        founders = node.founders
        node.lose_disk(node.name.lower().encode() * 16)
        node.founders = founders
        node.start()


def core(node: Node) -> Core:
    assert node.services is not None
    return node.services.driver.core


class Watched(Node):
    def _on_change(self):
        if self.services.is_leader:
            self.cluster.elected.add(self.name)
        super()._on_change()


class Cluster(Founders):
    """A gets the flaws, because by its name it is the first to campaign, and the first choice of a transfer."""

    node_class = Watched

    def __init__(self, directory):
        super().__init__(directory)
        self.settings, self.drift, self.compares_states = Settings(), 0.0, False
        self.checkpoint_commands = self.tail_entries = 10_000
        self.elected = set()

    def skew_seconds(self):
        return 0.0

    def start(self, node, flaw=None):
        node.start()
        node.time.step({"ahead": HOURS, "behind": -HOURS}.get(flaw, 0.0))
        if flaw == "backlog":
            node.services.applier.pause()

    def run(self, seconds):
        self.world.run(self.world.now + seconds)

    def working_leader(self):
        self.wait(lambda: any(node.services.callers.proposer.leader_clock for node in self.leaders()), "a leader works")
        [leader] = self.leaders()
        return leader

    def write(self):
        """Commits an entry, and returns by how many seconds its time is wrong."""
        self.run(0.1)
        services = self.working_leader().services
        services.callers.proposer.tick()
        self.run(0.1)
        return round(services.machine.time_ms / 1000 - START_TIME - self.world.now)

    def restart_a(self, flaw):
        self.a.crash()
        self.write()
        self.start(self.a, flaw)
        self.run(1.0)

    def leave_only_a_electable(self):
        self.network.block([("C", "B")], FOREVER)
        self.write()
        self.c.crash()
        assert core(self.a).log.last > core(self.b).log.last
