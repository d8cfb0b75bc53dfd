"""A cluster of real processes with several partitions. It is costly, so mark new tests that use it `slow`.

    with PartitionedCluster(tmp_path, size=3, partitions=3) as cluster:
        cluster.bootstrap()

With `partitions=1` its nodes start as single processes, and have free ports for splits.
"""

from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path

import psutil

from konik.api.pb.cluster_pb2 import LEADER
from konik.cluster.partitions.layout import PORT_STEP
from tests.polling import eventually
from tests.ports import free_ports
from tests.processes.fork_server import ForkedProcess
from tests.processes.server_processes import STOP_SECONDS_MAX, Cluster, Node, replicas_of

PARTITIONS_MAX = 8
"""How many partitions have free ports."""

START_SECONDS_MAX = 120.0
"""Three nodes with three partitions are twelve processes, which may share two cores with other tests."""


class PartitionedCluster(Cluster):
    """A `Cluster` whose `whole`, and therefore `bootstrap` and `start`, wait for every partition."""

    def __init__(
        self,
        directory: Path,
        size: int = 3,
        partitions: int = 3,
        zones: Mapping[str, str] | None = None,
        **arguments: object,
    ) -> None:
        """`zones` has the zone of each node that has one. The other arguments are those of `Cluster`."""
        self._zones = zones or {}
        super().__init__(directory, size, partitions=partitions, **arguments)
        if "hosts" in arguments:
            return  # Each node has all ports of its machine.
        span = PARTITIONS_MAX * PORT_STEP
        ports = free_ports(size, range(0, span, PORT_STEP))
        self.peers = {node.name: f"127.0.0.1:{port}" for node, port in zip(self.nodes, ports, strict=True)}
        self.configure()

    def configure(self, **settings: object) -> None:
        super().configure(**settings)
        for name, zone in self._zones.items():
            file = self[name].configuration
            file.write_text(f'zone = "{zone}"\n{file.read_text()}')

    def kill(self) -> None:
        """Kills all nodes, and waits for their children, which exit by themselves."""
        children = [child for node in self.running for child in children_of(node).values()]
        super().kill()
        wait_for_exit(children)

    def leaders(self) -> dict[int, str]:
        """Returns the leader of each partition that has one."""
        found = {}
        for number, replicas in self.replicas().items():
            if leading := [each for each in replicas.values() if each.role == LEADER]:
                found[number] = max(leading, key=lambda each: each.term).node
        return found

    def placements(self) -> dict[int, list[str]]:
        """Returns the nodes that should hold each partition, as the leader of partition 0 sees them."""
        return {each.partition: list(each.nodes) for each in self.leader().figures.partitions}

    def whole(self, seconds: float = START_SECONDS_MAX) -> None:
        """Waits until each running node's replicas vote, follow one leader, and have applied entries."""
        super().whole(seconds)
        eventually(self._all_partitions_serve, "every partition serves", seconds, self._logs)

    def _all_partitions_serve(self) -> bool:
        statuses, running = self.statuses(), {node.name for node in self.running}
        if len(statuses) < len(running) or len({len(status.partitions) for status in statuses}) > 1:
            return False
        replicas = replicas_of(statuses)
        for partition in statuses[0].partitions:
            found, expected = replicas[partition.partition], running.intersection(partition.nodes)
            leaders = {each.leader for each in found.values()}
            if not expected <= found.keys() or len(leaders) != 1 or not leaders <= running:
                return False
            for name in expected:
                votes = any(member.node == name and member.votes for member in found[name].members)
                if not (votes and found[name].applied_index):
                    return False
        return True


def children_of(node: Node) -> dict[int, psutil.Process]:
    """Returns the process of each partition that the node runs in a child."""
    found = {}
    if isinstance(node.process, ForkedProcess):
        for pid, arguments in node.process.children():
            with suppress(psutil.NoSuchProcess):
                if (child := psutil.Process(pid)).status() != psutil.STATUS_ZOMBIE:
                    found[int(arguments[-1])] = child
        return found
    with suppress(psutil.NoSuchProcess):
        for child in psutil.Process(node.pid).children():
            with suppress(psutil.NoSuchProcess):
                arguments = child.cmdline()
                if any(argument.endswith(".supervisor.partition") for argument in arguments):  # in every release
                    found[int(arguments[-1])] = child
    return found


def wait_for_exit(processes: Iterable[psutil.Process]) -> None:
    """Waits for processes that are not this one's children. In a container, nothing may reap them."""

    def has_exited(process: psutil.Process) -> bool:
        try:
            # The status is the main thread's. The files stay open until the last thread has exited.
            return not process.is_running() or (process.status() == psutil.STATUS_ZOMBIE and process.num_threads() <= 1)
        except psutil.NoSuchProcess:
            return True

    waited_for = list(processes)
    eventually(lambda: all(map(has_exited, waited_for)), "the children exit with their node", STOP_SECONDS_MAX)
