"""Five real nodes with five replicas, and the setting `replicas` of a new cluster."""

import asyncio
from pathlib import Path

import pytest

from konik.sdk import Client
from konik.sdk.admin.status import cluster_status
from konik.sdk.admin.tolerance import failures_survived
from tests.polling import eventually
from tests.processes.callers import GO, Callers, waits_for_go
from tests.processes.commands import konik_at
from tests.processes.partitioned import START_SECONDS_MAX, PartitionedCluster, children_of, wait_for_exit
from tests.processes.published_client import PublishedClient
from tests.processes.server_processes import Cluster

pytestmark = pytest.mark.slow

PATIENT = {"min_election_timeout_s": 1.5, "max_election_timeout_s": 3.0}
"""Fifteen processes may share two cores with other tests."""


def survives(cluster: Cluster, failures: int) -> None:
    async def count() -> int:
        async with Client(cluster.addresses) as client:
            return failures_survived(await cluster_status(client))

    eventually(lambda: asyncio.run(count()) == failures, f"it survives {failures} failures", START_SECONDS_MAX)


def test_with_five_replicas_the_loss_of_two_nodes_loses_no_call(tmp_path: Path) -> None:
    with PartitionedCluster(tmp_path, size=5, partitions=2, **PATIENT) as cluster:
        cluster.bootstrap()
        survives(cluster, 1)
        first_three = cluster.placements()[1]
        with PublishedClient(cluster.nodes[0].client) as client:
            client.deploy("waits", waits_for_go)
        with Callers(cluster.addresses[:1], "waits", event=GO, each=1, paced=True) as early:
            assert konik_at(cluster, "partition", "replicas", "5") == "5 replicas for each partition\n"
            early.wait_for_more(20)
        survives(cluster, 2)

        # The worst pair is a majority of the first three replicas, with as many leaders as possible.
        leaders = cluster.leaders().values()
        lost = [cluster[name] for name in sorted(first_three, key=lambda name: name not in leaders)[:2]]
        staying = [node for node in cluster.nodes if node not in lost]
        with Callers([node.client for node in staying], "waits", event=GO, each=1, paced=True) as late:
            late.wait_for_more(30)
            children = [child for node in lost for child in children_of(node).values()]
            for node in lost:
                node.kill()
            wait_for_exit(children)
            late.wait_for_more(100)
        survives(cluster, 0)
        with PublishedClient(staying[0].client) as client:
            for callers in (early, late):
                assert callers.failures == [] and callers.lost(client) == set()
        with pytest.raises(AssertionError, match="holds replicas and does not answer"):
            konik_at(cluster, "partition", "replicas", "3", "--yes")


@pytest.mark.parametrize("partitions", [1, 2])
def test_a_cluster_keeps_the_number_that_it_was_founded_with(tmp_path: Path, partitions: int) -> None:
    with PartitionedCluster(tmp_path, size=1, partitions=partitions, replicas=5) as cluster:
        [node] = cluster.bootstrap().nodes
        eventually(lambda: not (node.data / "founding").exists(), "the founding is over")
        cluster.kill()
        cluster.configure(replicas=7)
        cluster.start()
        if partitions == 1:
            assert children_of(node) == {}
            konik_at(cluster, "partition", "split", "0", "--yes")
        assert konik_at(cluster, "partition", "replicas").startswith("5 replicas for each partition")
