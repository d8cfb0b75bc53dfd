"""The runbooks for missing replicas and removed nodes, typed on clusters that have those problems."""

import re
import signal
from pathlib import Path

import pytest

from konik.api.pb.cluster_pb2 import NodeStatus
from tests.operations.machines import UNIT, Machines, blocks
from tests.operations.runbooks import KEPT, PARTITIONS_SECONDS_MAX, nothing_is_lost
from tests.polling import eventually
from tests.processes.partitioned import children_of, wait_for_exit
from tests.processes.published_client import PublishedClient
from tests.processes.server_processes import START_SECONDS_MAX

pytestmark = pytest.mark.slow

SETTINGS = "partitions = 2\nreplace_after_s = 10\nmin_election_timeout_s = 1.5\nmax_election_timeout_s = 3.0\n"
SERVER = "--server konik-1.example.org:2023"


def deploy(machines: Machines) -> None:
    with PublishedClient(machines.nodes["konik-1"].client) as client:
        client.deploy(KEPT, lambda wf: None)


def configure(machines: Machines, *names: str) -> None:
    for name in names:
        file = machines.nodes[name].configuration
        file.write_text(SETTINGS + file.read_text())


def wait_for_voters(machines: Machines, *names: str) -> None:
    """Waits until partition 1 has a leader and exactly these voters, according to konik-1."""

    def look() -> bool:
        found = (machines.nodes["konik-1"].status() or NodeStatus()).partitions[1:]
        return [tuple(it.node for it in each.replica.members if it.votes) for each in found if each.replica.leader] == [
            names
        ]

    eventually(look, f"the voters of partition 1 are {names}", PARTITIONS_SECONDS_MAX, machines.logs)


def test_under_replicated(tmp_path: Path) -> None:
    with Machines(tmp_path) as machines:
        configure(machines, *machines.nodes)
        machines.follow("# on konik-1, konik-2 and konik-3\nsystemctl start konik")
        wait_for_voters(machines, "konik-1", "konik-2", "konik-3")
        deploy(machines)
        dead = machines.nodes["konik-2"]
        children = children_of(dead).values()
        dead.kill()
        wait_for_exit(children)
        eventually(lambda: any(node.logged("a node is dead") for node in machines.running), "the leader notices")
        assert "only 2 nodes can hold them" in machines.follow(f"konik partition replicas {SERVER}")

        add_spare, rebalance = blocks("under-replicated")
        machines.init("konik-1", "konik-3", "konik-4")
        configure(machines, "konik-4")
        assert "3 replicas for each partition" in machines.follow(add_spare)
        wait_for_voters(machines, "konik-1", "konik-3", "konik-4")

        machines.follow("# on konik-2\nsystemctl start konik")
        eventually(lambda: not (dead.data / "partitions" / "1").exists(), "it deletes its replica", why_not=dead.tail)
        eventually(lambda: any(node.logged("has returned") for node in machines.running), "it counts as alive")
        assert "evenly spread" in machines.follow(rebalance)
        nothing_is_lost(machines)


@pytest.mark.sampled(1)
@pytest.mark.parametrize("meanwhile", ["running", "down", "frozen"])
def test_removed_node(tmp_path: Path, meanwhile: str) -> None:
    with Machines(tmp_path) as machines:
        machines.start()
        deploy(machines)
        node, start = machines.nodes["konik-3"], "# on konik-3\nsystemctl start konik"
        if meanwhile == "down":
            node.kill()
        elif meanwhile == "frozen":
            node.signal(signal.SIGSTOP)
        # A script may give only the address of the node that it removes.
        asked = "konik-3" if meanwhile == "running" else "konik-1"
        machines.follow(f"konik member remove konik-3 --server {asked}.example.org:2023")
        if meanwhile == "frozen":
            node.signal(signal.SIGCONT)
        elif meanwhile == "down":
            for name in ("konik-1", "konik-2"):  # Nothing that they keep in memory may matter.
                machines.follow(f"# on {name}\nsystemctl stop konik\nsystemctl start konik")
            machines.whole(2)
            machines.follow(start)
        assert node.ended(START_SECONDS_MAX) == 0 and node.logged("this node was removed from the cluster")

        machines.follow(start)
        [not_restarted] = re.findall(r"^RestartPreventExitStatus=(\d+)$", UNIT.read_text(), re.MULTILINE)
        assert node.ended(START_SECONDS_MAX) == int(not_restarted) and node.logged("konik-3 was removed")
        machines.whole(2)

        machines.follow(*blocks("removed-node"))
        machines.whole(3)
        nothing_is_lost(machines)
