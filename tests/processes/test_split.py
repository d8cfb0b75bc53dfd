"""`konik partition split` on real nodes under load. The callers never repeat a command, so every error shows."""

import asyncio
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing
from pathlib import Path

import pytest

from konik.api.pb.queries_pb2 import Count, CountNodeRunRequest, SearchWfRunRequest, WfRunIdList
from konik.api.pb.splits_pb2 import Split
from konik.bench.audit import audit
from konik.bench.scenarios import failover
from konik.cluster.config.address import Address
from konik.cluster.partitions import layout
from konik.sdk import Client
from konik.sdk.admin.partitions import follow_split, latest_split, start_split
from tests.polling import eventually
from tests.processes.commands import konik_split
from tests.processes.partitioned import PartitionedCluster, children_of
from tests.processes.server_processes import Cluster
from tests.releases import stored
from tests.releases.api import Api
from tests.releases.cases import newest
from tests.releases.history import RELEASES

pytestmark = pytest.mark.slow

LOAD = failover.Settings(kills=0, rate=8.0, callers=3, graceful=False, streams=2)
SECONDS_MAX = 180
NODE_RUNS_PER_RUN = 5


@asynccontextmanager
async def under_load(cluster: Cluster) -> AsyncIterator[tuple[Client, failover.Load]]:
    """Afterwards, checks that no call has failed, and that each run has completed and is found and counted once."""
    async with Client(cluster.addresses, timeout_s=SECONDS_MAX) as client:
        async with failover.prepared(client, LOAD, cluster.addresses) as load:
            load.start()
            await load.watch(2.0)
            yield client, load
            await load.watch(2.0)
            await load.stop()
            await load.complete(client)
            journal = load.journal
            verdict = audit(journal, await failover.read_back(client, journal))
        assert not (journal.unknown or journal.refused or verdict.lost or verdict.duplicated)
        assert sorted(await found_by_search(client)) == sorted(journal.runs)
        counted = await client.call("CountNodeRun", CountNodeRunRequest(), Count)
        assert counted.value == NODE_RUNS_PER_RUN * len(journal.runs)


async def found_by_search(client: Client) -> list[str]:
    request, found = SearchWfRunRequest(wf_spec_name=failover.WORKFLOW), []
    while True:
        page = await client.call("SearchWfRun", request, WfRunIdList)
        found += [id.id for id in page.results]
        if not page.HasField("bookmark"):
            return found
        request.bookmark = page.bookmark


@pytest.mark.asyncio
async def test_a_cluster_splits_and_a_node_restarts_with_both_partitions_without_an_error(tmp_path: Path) -> None:
    """The restarted node runs a gateway, and a child for each replica."""
    with PartitionedCluster(tmp_path, partitions=1) as cluster:
        async with under_load(cluster.bootstrap()) as (client, load):
            restarted, *others = cluster.nodes
            load.use([node.client for node in others])
            async with asyncio.timeout(SECONDS_MAX):
                async for _ in follow_split(client, await start_split(client, 0)):
                    pass
            await asyncio.to_thread(restarted.terminate)
            await asyncio.to_thread(cluster.start)
            await load.connect(restarted.client)
            load.use([restarted.client])
        assert [each.slots for each in restarted.figures.partitions] == [2048, 2048]
        assert children_of(restarted).keys() == {0, 1}


@pytest.mark.asyncio
async def test_one_partition_becomes_three_without_an_error_or_a_lost_run(tmp_path: Path) -> None:
    with PartitionedCluster(tmp_path, partitions=1) as cluster:
        async with under_load(cluster.bootstrap()):
            for parent, moved in ((0, "2048 to 4095"), (1, "3072 to 4095")):
                done = await asyncio.to_thread(konik_split, cluster.addresses[parent], parent)
                assert done.stdout == f"partition {parent + 1} has taken slots {moved} of partition {parent}\n", done
        assert [each.slots for each in cluster.nodes[0].figures.partitions] == [2048, 1024, 1024]
        assert not any(node.logged("unexpected error") or node.logged("must stop") for node in cluster.nodes)
        assert not any(node.logged("there is no link") for node in cluster.nodes)


@pytest.mark.sampled(1)
@pytest.mark.asyncio
@pytest.mark.parametrize("moment", ["fork-1-*", "partitions/1"])
async def test_a_split_finishes_although_the_leader_is_killed(tmp_path: Path, moment: str) -> None:
    """The leader dies when it begins its copy, or when it has written the new partition."""
    with PartitionedCluster(tmp_path, partitions=1) as cluster:
        async with under_load(cluster.bootstrap()) as (client, load):
            victim = cluster.leader()
            load.use([node.client for node in cluster.nodes if node is not victim])
            await load.watch(1.0)
            split = await start_split(client, 0)
            await asyncio.to_thread(eventually, lambda: any(victim.data.glob(moment)), moment, SECONDS_MAX, pause=0.02)
            victim.kill()
            await load.watch(2.0)
            victim.start()
            async with asyncio.timeout(SECONDS_MAX):
                async for _ in follow_split(client, split):
                    pass
            assert (await latest_split(client)).phase == Split.DONE


@pytest.mark.parametrize("commit", newest(RELEASES))
def test_the_data_of_a_release_has_the_same_runs_after_a_split(tmp_path: Path, commit: str) -> None:
    def runs(api: Api) -> list[str]:
        return sorted(str(each["id"]) for each in api.results("ListRuns"))

    with PartitionedCluster(tmp_path, size=1, partitions=1) as cluster:
        (node,) = cluster.nodes
        stored.unpack_directory(commit, node.data)
        cluster.start()
        with closing(Api(node.client)) as api:
            eventually(lambda: node.figures.machine_version > 1, "the version is raised")
            before = runs(api)
            assert konik_split(node.client, 0).returncode == 0
            assert before and set(before) <= set(after := runs(api)) and len(set(after)) == len(after)
        assert not node.logged("unexpected error")


def test_a_split_rolls_back_while_its_port_is_in_use_and_then_succeeds(tmp_path: Path) -> None:
    with PartitionedCluster(tmp_path, size=1, partitions=1) as cluster:
        (node,) = cluster.bootstrap().nodes
        address = layout.peer_address(Address.parse(cluster.peers[node.name]), 1)
        with socket.create_server((address.host, address.port)):
            refused = konik_split(node.client, 0)
        assert refused.returncode == 1 and f"does not answer at {address}" in refused.stderr
        eventually(lambda: not any(node.data.glob("fork-*")) and not children_of(node), "nothing is left of the split")
        assert konik_split(node.client, 0).returncode == 0


def test_a_partition_that_does_not_exist_is_refused(tmp_path: Path) -> None:
    with PartitionedCluster(tmp_path, size=1, partitions=1) as cluster:
        done = konik_split(cluster.bootstrap().addresses[0], 1)
    assert done.returncode == 1 and "there is no partition 1" in done.stderr
