"""What operators do to a healthy cluster. `konik health` must report no problem meanwhile."""

import subprocess
import sys

from tests.chaos.faults import Fault, RollingRestart
from tests.chaos.machines import Machines
from tests.processes.server_processes import PORTS, Node

SECONDS_MAX = 600.0
LOOPBACK = f"127.0.0.1:{PORTS[0]}"

SET_REPLICAS = """
import sys, time, grpc
from konik.api.pb.cluster_pb2 import RebalancePlan, RebalanceRequest as Request
with grpc.insecure_channel(sys.argv[1]) as channel:
    call = channel.unary_unary("/konik.v1.Cluster/Rebalance", Request.SerializeToString, RebalancePlan.FromString)
    for count in map(int, sys.argv[2:]):
        plan = call(Request(action=Request.SET_REPLICAS, replicas=count), timeout=30)
        assert plan.required_moves, plan
        while plan.required_moves:
            time.sleep(0.5)
            plan = call(Request(), timeout=30)
"""
"""The command would call the leader's own address, where an anonymous caller is no operator."""


class _Operation(Fault):
    """Runs Python on a node's own machine. It hits no node, so no call may fail."""

    is_planned = True
    seconds_min = seconds_max = long_seconds = 0.0
    arguments: tuple[str, ...]

    def choose_victims(self) -> list[Node]:
        return []

    def start(self) -> None:
        command = [*self.machines.network.command(self.leader.name), sys.executable, *self.arguments]
        done = subprocess.run(command, capture_output=True, text=True, timeout=SECONDS_MAX)
        assert done.returncode == 0, done.stderr

    def heal(self) -> None:
        """Nothing is left to do."""


class PlainSplit(_Operation):
    name = "split without a fault"
    arguments = ("-m", "konik.sdk.cli", "partition", "split", "0", "--yes", "--server", LOOPBACK)


class MoveReplicas(_Operation):
    name = "replicas added and removed"
    arguments = ("-c", SET_REPLICAS, LOOPBACK, "5", "3")


def planned(machines: Machines) -> list[type[Fault]]:
    """Returns the operations that these machines allow."""
    moves = [MoveReplicas] if machines.partitions > 1 and len(machines.cluster.nodes) > 3 else []
    return [RollingRestart, *moves, *([PlainSplit] if machines.has_partitions else [])]
