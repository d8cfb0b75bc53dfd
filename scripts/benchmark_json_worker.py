"""Compares the nodes' CPU time for a job that a worker over plain JSON serves with one that Konik's worker serves."""

import asyncio
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from aiohttp import ClientSession
from rich.console import Console
from rich.markdown import Markdown

from konik.bench.cluster import DEV_PORT_OFFSETS, Cluster, run_measurement, started
from konik.bench.comparison import tables
from konik.bench.comparison.schedule import alternate
from konik.bench.machine import cpu_s
from konik.bench.report import progress
from konik.cluster.config.address import Address
from konik.sdk import Worker, task

RATIO_MAX = 2.0
JOBS, CONCURRENCY, ROUNDS = 1000, 32, 3


@task(name="over-json", strict=True)
def declared(text: str) -> str: ...  # type: ignore[empty-body]


@task(name="over-grpc")
async def served(text: str) -> str:
    return text


@asynccontextmanager
async def json_worker(cluster: Cluster) -> AsyncIterator[None]:
    """Spreads its requests over the nodes, as a load balancer does."""
    ports = [Address.parse(each.address).port + DEV_PORT_OFFSETS[2] for each in (await cluster.status()).members]

    async def serve(url: str) -> None:
        while True:
            async with session.post(f"{url}/claim") as claim:
                call = await claim.json() if claim.status == 200 else None
            if call:
                async with session.post(f"{url}/{call['id']}/result", json=call["inputs"]["text"]) as report:
                    report.raise_for_status()

    async with ClientSession() as session, asyncio.TaskGroup() as group:
        urls = [f"http://127.0.0.1:{ports[slot % len(ports)]}/v1/tasks/{declared.name}" for slot in range(CONCURRENCY)]
        slots = [group.create_task(serve(url)) for url in urls]
        yield
        for slot in slots:
            slot.cancel()


async def cpu_ms(is_json: bool) -> float:
    async with started(3, Path("build/json")) as cluster:
        job, client = declared if is_json else served, cluster.client
        pids, first = [each.pid for each in (await cluster.figures()).values()], await client.start(job, "a")

        async def call() -> None:
            for _ in range(JOBS // CONCURRENCY):
                await (await client.start(job, "a")).result()

        async with json_worker(cluster) if is_json else Worker(client, [served], concurrency=CONCURRENCY):
            await first.result()
            before = sum(map(cpu_s, pids))
            await asyncio.gather(*(call() for _ in range(CONCURRENCY)))
            return (sum(map(cpu_s, pids)) - before) * 1000 / (JOBS // CONCURRENCY * CONCURRENCY)


def main() -> int:
    with progress(console := Console()) as shown:
        found = run_measurement(alternate("over JSON", [True, False], ROUNDS, cpu_ms, shown))
    row = tables.Row("Server CPU per job, a worker over JSON", "{:.2f} ms", found[True], found[False], RATIO_MAX)
    console.print(Markdown(tables.table(tables.FEATURE_COSTS, [row])))
    return row.is_missed


if __name__ == "__main__":
    sys.exit(main())
