"""Permits inside an attempt, with real workers and three nodes that have three partitions."""

import asyncio
import time
from datetime import timedelta

import pytest
import pytest_asyncio

from konik.sdk import Client, Limit, RunFailed, Worker, task, workflow
from konik.sdk.worker import permits
from konik.sdk.worker.leases import Lease
from tests.processes.commands import konik_in_process
from tests.processes.partitioned import PartitionedCluster
from tests.shared_lists import SharedList

pytestmark = [pytest.mark.slow, pytest.mark.asyncio]

gate = Limit("gate", concurrent=1)
started, inside = SharedList("started"), SharedList("inside")


@task(retries=0)
def enter(name: str) -> None:
    started.append(name)
    for _ in range(2):
        with gate:
            inside.append(name)
            time.sleep(0.02)
            assert list(inside) == [name]
            inside.clear()


@task(retries=0, timeout=timedelta(seconds=2))
async def hang() -> None:
    async def request():
        async with gate:
            await asyncio.Event().wait()

    await asyncio.gather(request(), request())


@workflow
def enters(name: str, seconds: int = 8) -> None:
    enter.options(timeout=timedelta(seconds=seconds))(name)


@workflow
def goes_first(name: str) -> None:
    enter.options(limit=gate(priority=1))(name)


@workflow
async def hangs() -> None:
    await hang()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with PartitionedCluster(tmp_path_factory.mktemp("cluster"), 3, 3) as cluster:
        cluster.bootstrap()
        yield cluster


@pytest_asyncio.fixture
async def client(cluster):
    started.clear()
    async with Client(cluster.addresses) as client:
        await client.deploy(enters, goes_first, hangs)
        await client.set_limit(gate, concurrent=0)
        yield client


async def counts_become(client, held, waiting):
    async with asyncio.timeout(30):
        while ((status := await client.limit(gate)).held, status.waiting) != (held, waiting):
            await asyncio.sleep(0.1)


@pytest.mark.sampled(1)
@pytest.mark.parametrize("slots", [{"concurrency": 1}, {"concurrency_in_all": 1}, {"processes": 1}])
async def test_a_full_worker_still_runs_the_call_that_holds_the_permit(client, monkeypatch, importable_tests, slots):
    monkeypatch.setattr(permits, "STALL_S", 1)
    async with Worker(client, [enter], **slots):
        waiter = await enters.start(client, "waiter")
        await counts_become(client, 0, 1)
        await goes_first.start(client, "holder")
        await counts_become(client, 0, 2)
        await client.set_limit(gate, concurrent=1)
        await waiter.result(timeout=30)
    assert list(started) == ["waiter", "holder"]


async def test_a_wait_is_shown_and_ends_with_an_abort_or_its_worker(cluster, client, monkeypatch, processes):
    async with Worker(client, [enter], processes=processes):
        aborted, orphan = await enters.start(client, "aborted", 600), await enters.start(client, "orphan", 4)
        await counts_become(client, 0, 2)
        assert "enter waits for the limit gate" in await asyncio.to_thread(
            konik_in_process, cluster, "show", aborted.id
        )
        assert "a block in a task" in await asyncio.to_thread(konik_in_process, cluster, "limit", "show", "gate")
        await aborted.abort()
        monkeypatch.setattr(Lease, "beat", lambda *_: None)  # The cluster sees nothing else of a dead worker.
        for run, message in ((aborted, "abort"), (orphan, "(?i)time")):
            with pytest.raises(RunFailed, match=message):
                await run.result(timeout=30)
        await counts_become(client, 0, 0)


async def test_a_block_that_hangs_times_out_although_another_one_waits(client):
    await client.set_limit(gate, concurrent=1)
    async with Worker(client, [hang]):
        with pytest.raises(RunFailed, match="(?i)time"):
            await (await hangs.start(client)).result(timeout=30)
        await counts_become(client, 0, 0)


async def test_waits_outlast_their_timeout_and_the_leader(cluster, client, processes):
    async with Worker(client, [enter], processes=processes):
        runs = [await enters.start(client, name) for name in "abcdef"]
        await counts_become(client, 0, 6)
        cluster.leader().kill()
        await asyncio.sleep(10)
        await client.set_limit(gate, concurrent=1)
        await asyncio.gather(*(run.result(timeout=60) for run in runs))
        await counts_become(client, 0, 0)
    assert sorted(started) == list("abcdef")
    await asyncio.to_thread(cluster.start)
