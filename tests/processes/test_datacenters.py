"""Three real nodes behind delayed, thin links."""

import asyncio
import os
from collections import Counter
from contextlib import AsyncExitStack, suppress
from itertools import count

import pytest

from konik.sdk import Client, Event, KonikError, Worker, workflow
from tests.polling import eventually
from tests.processes.datacenters import is_leading, measure, started
from tests.processes.health import health
from tests.processes.server_processes import Cluster

pytestmark = [pytest.mark.slow, pytest.mark.asyncio]


deposited = Event("deposited", str)


@workflow
def ledger() -> list[str]:
    entries: list[str] = []
    while (entry := deposited.wait("books")) != "end":
        entries.append(entry)
    return entries


async def until(condition, what):
    await asyncio.to_thread(eventually, condition, what, 90)


async def test_each_datacenter_is_cut_off_in_turn(tmp_path):
    sent, acknowledged = set(), []

    async def keep_depositing(client, site):
        for number in count():
            sent.add(entry := f"{site}/{number}")
            with suppress(KonikError):
                await client.send(deposited, "books", entry)
                acknowledged.append(entry)
            await asyncio.sleep(0.05)

    def progress_of(node):
        before = len(acknowledged)
        return lambda: sum(each.startswith(node.name) for each in acknowledged[before:]) >= 5

    with Cluster(tmp_path) as cluster:
        links, (near, middle, far) = await asyncio.to_thread(started, cluster, 20e6), cluster.nodes
        async with AsyncExitStack() as stack:
            clients = {node.name: await stack.enter_async_context(Client(node.client)) for node in cluster.nodes}
            await ledger.register(clients[near.name])
            run = await clients[near.name].start(ledger.options(id="books"))
            load = [asyncio.create_task(keep_depositing(client, site)) for site, client in clients.items()]
            for lost, leader in (near, middle), (middle, near), (far, near):
                links.cut_off = lost.name
                await until(lambda leader=leader: is_leading(leader), "the best remaining node leads")
                for node in set(cluster.nodes) - {lost}:
                    await until(progress_of(node), f"{node.name} serves")
                links.cut_off = None
                await until(progress_of(lost), f"{lost.name} serves again")
                await until(lambda: is_leading(near), "the leader has come home")
            for each in load:
                each.cancel()
            await clients[near.name].send(deposited, "books", "end")
            booked = Counter(await run.result())
    assert set(acknowledged) <= booked.keys() <= sent and set(booked.values()) == {1}


async def test_large_jobs_on_a_thin_link_cause_no_election_and_health_names_it(tmp_path):
    with Cluster(tmp_path) as cluster:
        await asyncio.to_thread(started, cluster, 8e6)
        near, term = cluster.nodes[0], cluster.nodes[0].figures.term
        async with Client(near.client, timeout_s=90) as client, Worker(client, [measure]):
            starts = asyncio.gather(*(client.start(measure, os.urandom(250_000).hex()) for _ in range(30)))
            await asyncio.sleep(4)
            report = await asyncio.to_thread(health, [near.client])
            assert [await job.result() for job in await starts] == [500_000] * 30
        assert near.figures.term == term
    kinds = {each.kind for each in report.problems}
    assert "link-thin" in kinds and not kinds & {"node-down", "partition-unavailable", "under-replicated"}
