"""`start_many` on real nodes: through a failover, under a quota, and with requests that a node refuses."""

import asyncio

import pytest

from konik.api.pb.ids_pb2 import TenantId
from konik.api.pb.security_pb2 import PutQuotaRequest, Quota
from konik.sdk import (
    AlreadyExists,
    Client,
    InvalidArgument,
    PermissionDenied,
    ResourceExhausted,
    StartsFailed,
    SyncClient,
    from_environment,
    workflow,
)
from tests.polling import eventually
from tests.processes.partitioned import PartitionedCluster
from tests.processes.server_processes import Cluster


@workflow
def numbered(number: int) -> int:
    return number


@workflow
def noted(note: str) -> int:
    return len(note)


def test_a_start_that_a_node_refuses_does_not_fail_its_batch(shared_cluster):
    items = [
        (noted.options(id="first"), "a"),
        (noted.options(id="no spaces"), "a"),
        ("x" * 10_000_000,),
        ("x" * 13_000_000,),
        (noted.options(id="first"), "a"),
        ("last",),
    ]
    with SyncClient(**from_environment()) as client:
        client.register(noted)
        with pytest.raises(StartsFailed) as raised:
            client.start_many(noted, items)
        failed = raised.value
        assert {index: client.run(noted, id).result() for index, id in failed.started.items()} == {0: 1, 5: 4}
    kinds = {index: type(error) for index, error in failed.not_started.items()}
    assert kinds == {1: InvalidArgument, 2: ResourceExhausted, 3: ResourceExhausted, 4: AlreadyExists}
    assert failed.uncertain == {}


def test_a_caller_without_permission_starts_nothing(shared_cluster):
    with SyncClient(shared_cluster.addresses, tenant="unheard-of") as client, pytest.raises(PermissionDenied):
        client.start_many(noted, [("a",)])


@pytest.fixture(params=[1, 3], ids="{} partitions".format)
def nodes(request, tmp_path):
    with Cluster(tmp_path, 3) if request.param == 1 else PartitionedCluster(tmp_path, 3, request.param) as cluster:
        yield cluster.bootstrap()


async def assert_each_runs_once(client, runs):
    assert sorted([run.id async for run in client.runs(numbered)]) == sorted(run.id for run in runs)
    assert [await run.result() for run in runs[::50]] == [*range(0, len(runs), 50)]


@pytest.mark.slow
@pytest.mark.sampled(1)
@pytest.mark.asyncio
async def test_each_run_starts_once_although_the_node_with_the_batch_is_killed(nodes):
    victim = nodes[nodes.leaders()[0]] if isinstance(nodes, PartitionedCluster) else nodes.leader()
    async with Client([victim.client, *nodes.addresses], timeout_s=120) as client:
        await numbered.register(client)
        starting = asyncio.create_task(client.start_many(numbered, ((number,) for number in range(3_000))))
        while await anext(client.runs(numbered), None) is None:
            await asyncio.sleep(0.01)
        assert not starting.done()
        victim.kill()
        await assert_each_runs_once(client, await starting)


@pytest.mark.slow
@pytest.mark.asyncio
async def test_a_quota_delays_the_starts_and_loses_none(nodes):
    async with Client(nodes.addresses) as client:
        await numbered.register(client)
        await client.call(
            "PutQuota", PutQuotaRequest(tenant=TenantId(id="default"), write_requests_per_second=300), Quota
        )
        await assert_each_runs_once(client, await client.start_many(numbered, [(number,) for number in range(600)]))


@pytest.mark.slow
def test_a_full_disk_refuses_each_start_and_leaves_none_uncertain(tmp_path):
    with Cluster(tmp_path, 1, disk_reserve_bytes=1 << 60) as cluster:
        with SyncClient(cluster.bootstrap().addresses) as client:
            client.register(numbered)
            eventually(lambda: cluster.leader().logged("nearly full"), "the node has checked its disk")
            with pytest.raises(StartsFailed, match="0 of 100 runs.*\n.*nearly full") as raised:
                client.start_many(numbered, [(number,) for number in range(100)])
    assert (list(raised.value.not_started), raised.value.uncertain) == ([*range(100)], {})
