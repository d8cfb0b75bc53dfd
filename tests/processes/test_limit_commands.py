"""Limits and queues at a real node: `konik limit`, `konik show`, the metrics, and both kinds of workers."""

import asyncio
from urllib.request import urlopen

import pytest

from konik.sdk import Client, Limit, SyncClient, Worker, parallel, task, workflow
from tests.polling import eventually
from tests.processes.client_clusters import client_cluster
from tests.processes.commands import konik_in_process
from tests.processes.published_client import PublishedClient

pytestmark = pytest.mark.slow

imports, printer = Limit("imports", concurrent=1), Limit("printer", concurrent=2)


@task(limit=printer)
def print_page(number: int) -> int: ...


@task
def where() -> str:
    return "here"


@workflow
def sync(customer: str) -> None:
    with imports(customer):
        pass


@workflow
def prints() -> list[int]:
    return [print_page(number) for number in parallel(range(6))]


@workflow
def routed(queue: str) -> str:
    return where.options(queue=queue)()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with client_cluster(tmp_path_factory.mktemp("cluster"), size=1) as cluster:
        cluster.bootstrap()
        yield cluster


def test_an_operator_pauses_a_limit_sees_its_waiters_and_resumes_it(cluster):
    with SyncClient(cluster.addresses) as client:
        client.deploy(sync)
        assert konik_in_process(cluster, "limit", "set", "imports", "--concurrent", "0") == "imports: paused"
        runs = []
        for id in ("first", "second"):  # Requests from different partitions could overtake each other.
            runs.append(client.start(sync.options(id=id), "[b]acme"))
            eventually(lambda: client.limit(imports, "[b]acme").waiting == len(runs), f"{id} waits")
        assert "imports 1 at once paused 2" in konik_in_process(cluster, "limit", "list")
        assert "[b]acme 0 2" in konik_in_process(cluster, "limit", "show", "imports")
        assert "second a block" in konik_in_process(cluster, "limit", "show", "imports", "[b]acme")
        assert "waits for the limit imports with the key [b]acme, behind 1" in konik_in_process(
            cluster, "show", "second"
        )
        with urlopen(f"http://{next(iter(cluster.http.values()))}/metrics") as metrics:
            (line,) = [each for each in metrics.read().decode().splitlines() if each.startswith("konik_limit_waiters")]
        assert 'limit="imports"' in line and line.endswith(" 2.0")
        changed = konik_in_process(cluster, "limit", "set", "imports", "--reset", "--rate", "600/Min")
        assert changed.startswith("imports: 1 at once, 600 per 1 min")
        assert [run.result(10) for run in runs] == [None, None]
    assert "(strict)" in konik_in_process(cluster, "limit", "set", "imports", "--rate", "600/min")
    assert "has no period" in konik_in_process(cluster, "limit", "set", "imports", "--rate", "10", exit_code=2)
    assert "there is no limit exports" in konik_in_process(cluster, "limit", "show", "exports", exit_code=1)


def test_a_limit_holds_for_a_worker_of_littlehorse(cluster):
    running, counts = set(), []

    async def serve(number: int) -> int:
        running.add(number)
        counts.append(len(running))
        await asyncio.sleep(0.05)
        running.remove(number)
        return number

    with SyncClient(cluster.addresses) as client, PublishedClient(cluster.addresses[0]) as published:
        published.work(serve, print_page.name)
        client.deploy(prints)
        assert client.start(prints).result(20) == list(range(6))
    assert max(counts) <= printer.concurrent


@pytest.mark.asyncio
async def test_a_call_waits_for_a_worker_of_its_queue(cluster):
    async with Client(cluster.addresses) as client:
        await routed.register(client)
        async with Worker(client, [where], queues=["default", "disk-1"]):
            waiting = await client.start(routed.options(id="waiting"), "gpu")
            for queue in ("default", "disk-1"):
                assert await (await client.start(routed, queue)).result(10) == "here"
            assert "serves the queue gpu" in await asyncio.to_thread(konik_in_process, cluster, "show", "waiting")
        async with Worker(client, [where], queues=["gpu"]):
            assert await waiting.result(10) == "here"
