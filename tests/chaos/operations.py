"""What operators do to a healthy cluster. `konik health` must report no problem meanwhile."""

import subprocess
import sys

from tests.chaos.faults import Fault, RollingRestart
from tests.chaos.machines import Machines
from tests.processes.server_processes import PORTS, Node

SECONDS_MAX = 600.0


class _Commands(Fault):
    """Runs commands on a node's own machine. They hit no node, so no call may fail."""

    is_planned = True
    seconds_min = seconds_max = long_seconds = 0.0
    commands: tuple[str, ...]

    def choose_victims(self) -> list[Node]:
        return []

    def start(self) -> None:
        for command in self.commands:
            # Only the leader's own machine may change the replicas anonymously, and a move leaves it in office.
            node = self.machines.cluster.leader()
            konik = (*self.machines.network.command(node.name), sys.executable, "-m", "konik.sdk.cli")
            arguments = (*command.split(), "--yes", "--server", f"127.0.0.1:{PORTS[0]}")
            done = subprocess.run([*konik, *arguments], capture_output=True, text=True, timeout=SECONDS_MAX)
            assert done.returncode == 0, done.stderr

    def heal(self) -> None:
        """Nothing is left to do."""


class PlainSplit(_Commands):
    name = "split without a fault"
    commands = ("partition split 0",)


class MoveReplicas(_Commands):
    name = "replicas added and removed"
    commands = ("partition replicas 5", "partition replicas 3")


def planned(machines: Machines) -> list[type[Fault]]:
    """Returns the operations that these machines allow."""
    moves = [MoveReplicas] if machines.partitions > 1 and len(machines.cluster.nodes) > 3 else []
    return [RollingRestart, *moves, *([PlainSplit] if machines.has_partitions else [])]
