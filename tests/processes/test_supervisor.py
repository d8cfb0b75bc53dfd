"""Nodes with several partitions, as real processes: their children, lost disks, leaders, and moves of replicas."""

import asyncio
import shutil
import signal
import subprocess
from collections import Counter
from pathlib import Path

import pytest

from konik.api.pb.ids_pb2 import WfRunId
from konik.sdk import Client, LHStatus
from tests.polling import eventually
from tests.processes.commands import konik_at
from tests.processes.counting_workflow import deploy, ended
from tests.processes.fork_server import KONIK, ForkedProcess
from tests.processes.partitioned import START_SECONDS_MAX, PartitionedCluster, children_of, wait_for_exit
from tests.processes.server_processes import NOT_FORKED, Node

pytestmark = pytest.mark.slow

RUNS = 12
"""The ids of these runs cover all partitions."""


def start_runs(cluster: PartitionedCluster) -> list[WfRunId]:
    """Starts runs that wait for a worker."""

    async def start() -> list[WfRunId]:
        async with Client(cluster.addresses) as client:
            await deploy(client)
            return [(await client.run_wf("count-to-three", id=f"run-{number}")).id for number in range(RUNS)]

    return asyncio.run(start())


def assert_runs_complete(node: Node, runs: list[WfRunId]) -> None:
    async def work() -> set[int]:
        async with Client(node.client) as client:
            worker = await deploy(client)
            working = asyncio.create_task(worker.run())
            statuses = {(await ended(client, run)).status for run in runs}
            worker.stop()
            await working
            return statuses

    assert asyncio.run(work()) == {LHStatus.COMPLETED}


def stored(node: Node) -> list[int]:
    return sorted(int(path.name) for path in (node.data / "partitions").glob("*") if path.name.isdigit())


def test_children_are_restarted_and_end_with_their_node(tmp_path: Path) -> None:
    with PartitionedCluster(tmp_path, size=1, partitions=3, command=lambda _: NOT_FORKED) as cluster:
        [node] = cluster.bootstrap().nodes
        runs, first = start_runs(cluster), children_of(node)
        assert sorted(first) == [0, 1, 2]

        for number in (0, 2):
            first[number].kill()
        wait_for_exit([first[0], first[2]])
        cluster.whole()
        assert children_of(node)[1] == first[1]
        assert node.logged("signal SIGKILL")

        cluster.kill()  # It waits for the children too.
        cluster.configure(partitions=1)  # The setting no longer matters.
        cluster.start()
        assert_runs_complete(node, runs)

        children = children_of(node)
        assert sorted(children) == [0, 1, 2]
        node.terminate()
        assert not any(child.is_running() for child in children.values())
        assert not node.logged_since_start('"level": "error"')


def test_the_setting_adds_no_partitions_to_an_existing_cluster(tmp_path: Path) -> None:
    with PartitionedCluster(tmp_path, size=1, partitions=1) as cluster:
        [node] = cluster.bootstrap().nodes
        assert children_of(node) == {}
        assert sorted(path.name for path in node.data.iterdir()) == ["audit.lmdb", "crashes", "log.lmdb", "state.lmdb"]
        node.terminate()
        cluster.configure(partitions=3)
        cluster.start()
        assert_runs_complete(node, start_runs(cluster))
        assert stored(node) == []


def test_a_separate_gateway_exits_if_its_partition_cannot_start(tmp_path: Path) -> None:
    with PartitionedCluster(tmp_path, size=1, partitions=1, separate_gateway=True) as cluster:
        [node] = cluster.bootstrap().nodes
        assert sorted(children_of(node)) == [0]
        assert_runs_complete(node, start_runs(cluster))
        node.terminate()
        node.start("--cluster-id", "another")
        assert node.ended(START_SECONDS_MAX) == 1
        assert node.logged_since_start("set `cluster_id` to the name")


def test_leaders_spread_and_a_node_that_lost_its_disk_gets_its_replicas_back(tmp_path: Path) -> None:
    with PartitionedCluster(tmp_path, size=3, partitions=3, admit_nodes=True) as cluster:
        for node in cluster.nodes:
            node.start("--bootstrap-or-join")
        cluster.whole()
        runs = start_runs(cluster)
        eventually(lambda: len(set(cluster.leaders().values())) == 3, "each node leads once", START_SECONDS_MAX)

        founder, other, _ = cluster.nodes
        children = children_of(founder).values()
        founder.kill()
        wait_for_exit(children)
        shutil.rmtree(founder.data)
        founder.start("--bootstrap-or-join")
        cluster.whole()
        assert not founder.logged_since_start('"mode": "together"')

        other.terminate()  # Each partition now needs the new replica for its majority.
        assert_runs_complete(founder, runs)


def test_replicas_move_to_a_new_node_and_off_a_removed_one(tmp_path: Path) -> None:
    zones = {"node-1": "a", "node-2": "a", "node-3": "b", "node-4": "c"}
    with PartitionedCluster(tmp_path, size=4, partitions=2, zones=zones, later=1) as cluster:
        runs = start_runs(cluster.bootstrap())
        cluster["node-4"].start("--join")
        konik_at(cluster, "member", "add", "node-4")
        plan = eventually(
            lambda: (shown := konik_at(cluster, "rebalance", "--dry-run")).count("node-4") and shown, "a plan"
        )
        assert "1. partition 1: move a replica from node-1 to node-4" in plan
        assert cluster.placements()[1] == ["node-1", "node-2", "node-3"]

        # The move outlasts the command, and the leader that started it.
        cluster["node-4"].signal(signal.SIGSTOP)
        command = [*KONIK, "rebalance", "--yes", "--server", cluster["node-2"].client]
        with ForkedProcess(command, stdout=subprocess.PIPE, text=True) as following:
            try:
                assert any("waiting for node-4" in line for line in following.stdout)
            finally:
                following.kill()
        cluster.leader().kill()
        cluster["node-4"].signal(signal.SIGCONT)
        cluster.start()
        assert "evenly spread" in konik_at(cluster, "rebalance", "--yes")
        assert cluster.placements()[1] == ["node-2", "node-3", "node-4"]
        eventually(lambda: stored(cluster["node-1"]) == [], "the old replica is deleted")
        assert (cluster["node-1"].data / "partitions" / "1.audit-1").exists()
        assert konik_at(cluster, "audit", "-o", "json").count('"RunWf"') == RUNS

        konik_at(cluster, "member", "remove", "node-3")
        assert cluster["node-3"].ended(START_SECONDS_MAX) == 0
        assert cluster.placements()[1] == ["node-1", "node-2", "node-4"]
        cluster["node-2"].terminate()  # Only replicas that have moved are left.
        assert_runs_complete(cluster["node-4"], runs)


def test_a_cluster_of_more_than_three_nodes_is_founded_across_its_zones(tmp_path: Path) -> None:
    zones = {"node-1": "a", "node-2": "a", "node-3": "b", "node-4": "c"}
    with PartitionedCluster(tmp_path, size=4, partitions=3, zones=zones) as cluster:
        cluster.bootstrap()
        held = Counter(name for number in (1, 2) for name in cluster.placements()[number])
        assert held == {"node-1": 1, "node-2": 1, "node-3": 2, "node-4": 2}
        assert_runs_complete(cluster["node-1"], start_runs(cluster))


def test_callers_get_no_error_while_leading_and_dead_nodes_are_removed(tmp_path: Path) -> None:
    async def work_during(cluster: PartitionedCluster, node: Node, *command: str) -> None:
        async with Client(node.client) as client:
            worker = await deploy(client)
            working = asyncio.create_task(worker.run())
            change = asyncio.create_task(asyncio.to_thread(konik_at, cluster, *command))
            while not change.done():
                started = await asyncio.gather(*(client.run_wf("count-to-three") for _ in range(4)))
                assert {(await ended(client, run.id)).status for run in started} == {LHStatus.COMPLETED}
                await asyncio.wait([change], timeout=0.2)
            await change
            worker.stop()
            await working

    with PartitionedCluster(tmp_path, size=4, partitions=2) as cluster:
        cluster.bootstrap()
        leader = cluster[eventually(lambda: cluster.leaders().get(1), "partition 1 has a leader")]
        dead, staying = (cluster[name] for name in cluster.placements()[1] if name != leader.name)
        asyncio.run(work_during(cluster, staying, "member", "remove", leader.name))
        assert leader.ended(START_SECONDS_MAX) == 0
        assert len(cluster.placements()[1]) == 3

        dead.kill()
        asyncio.run(work_during(cluster, staying, "member", "remove", dead.name))
        assert cluster.placements()[1] == [node.name for node in cluster.running]

        # A partition that lacks a replica gets it without a rebalance.
        shutil.rmtree(dead.data)
        dead.start("--join")
        asyncio.run(work_during(cluster, staying, "member", "add", dead.name))
        eventually(lambda: dead.name in cluster.placements()[1], "the third replica is back", START_SECONDS_MAX)
