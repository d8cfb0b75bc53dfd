"""Compares the nodes' CPU time for the routes of plain JSON with that for Konik's own protocols."""

import asyncio
import json
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from datetime import datetime
from decimal import Decimal
from itertools import cycle, islice
from typing import NamedTuple
from uuid import uuid4

from aiohttp import ClientSession

from konik.bench.cluster import Cluster, started
from konik.bench.comparison.tables import MS, Figures, Metric, rows_of
from konik.bench.load import concurrently
from konik.bench.machine import cpu_stopwatch
from konik.sdk import Worker, task, workflow
from scripts.benchmark.session import Session

START_RATIO_MAX = 1.2
WORKER_RATIO_MAX = 2.0
CONCURRENCY = 32
KEYED = "JSON with an Idempotency-Key"


@dataclass
class Line:
    product_id: str
    unit_price: Decimal
    count: int


@dataclass
class Order:
    placed_at: datetime
    coupon_code: str | None
    lines: list[Line]


@task
def reserve(customer: str, order: Order) -> str:
    return customer


@workflow
def checkout(customer: str, order: Order) -> str:
    return reserve(customer, order)


class Way(NamedTuple):
    path: str
    body: object
    headers: Callable[[], dict[str, str]] = dict


def ways(lines: int) -> dict[str, Way]:
    items = [{"product_id": f"p-{number}", "unit_price": "19.90", "count": 2} for number in range(lines)]
    order = {"placed_at": "2030-01-01T12:00:00+00:00", "coupon_code": None, "lines": items}
    tagged = {"customer": {"str": "ann"}, "order": {"jsonObj": json.dumps(order)}}
    plain = Way("/v1/workflows/checkout", {"customer": "ann", "order": order})
    return {
        "RunWf": Way("/littlehorse.LittleHorse/RunWf", {"wfSpecName": "checkout", "variables": tagged}),
        "JSON": plain,
        KEYED: plain._replace(headers=lambda: {"Idempotency-Key": uuid4().hex}),
    }


async def start(
    session: Session, rounds: int = 9, count: int = 50, nodes: int = 3, callers: int = 8, lines: int = 3
) -> None:
    """The servers' CPU for a start by the JSON route, against RunWf over HTTP.

    Both start the same workflow with the same inputs, on one cluster. No worker runs.
    """

    async def call(way: Way) -> None:
        async with http.post(way.path, json=way.body, headers=way.headers()) as response:
            text = await response.text()
            assert response.ok, text

    async def sample(way: Way) -> Figures:
        used_ms = cpu_stopwatch(*await cluster.pids())
        await concurrently(call, [way] * callers * count, callers)
        await cluster.whole()
        return {"cpu_ms": used_ms() / (callers * count)}

    async with started(nodes, session.directory) as cluster, ClientSession(cluster.urls[0]) as http:
        await cluster.client.deploy(checkout)
        samples = await session.alternate(ways(lines), rounds, sample)
    rows = []
    for name, at_most in (("JSON", START_RATIO_MAX), (KEYED, None)):
        rows += rows_of([Metric(name, "cpu_ms", MS, at_most)], samples[name], samples["RunWf"])
    session.report(("Server CPU per start", "The route", "RunWf"), rows)


@task(name="over-json", strict=True)
def declared(text: str) -> str: ...  # type: ignore[empty-body]


@task(name="over-grpc")
async def served(text: str) -> str:
    return text


@asynccontextmanager
async def json_worker(cluster: Cluster) -> AsyncIterator[None]:
    """Spreads its requests over the nodes, as a load balancer does."""

    async def serve(url: str) -> None:
        while True:
            async with http.post(f"{url}/claim") as claim:
                call = await claim.json() if claim.status == 200 else None
            if call:
                async with http.post(f"{url}/{call['id']}/result", json=call["inputs"]["text"]) as report:
                    report.raise_for_status()

    async with ClientSession() as http, asyncio.TaskGroup() as group:
        urls = islice(cycle(cluster.urls), CONCURRENCY)
        slots = [group.create_task(serve(f"{url}/v1/tasks/{declared.name}")) for url in urls]
        yield
        for slot in slots:
            slot.cancel()


async def worker(session: Session, rounds: int = 3, count: int = 1000) -> None:
    """The servers' CPU for a job of a worker over plain JSON, against one of Konik's worker."""

    async def sample(is_json: bool) -> Figures:
        job = declared if is_json else served

        async def call(text: str) -> None:
            await (await cluster.client.start(job, text)).result()

        async with started(3, session.directory) as cluster:
            first = await cluster.client.start(job, "a")
            async with json_worker(cluster) if is_json else Worker(cluster.client, [served], concurrency=CONCURRENCY):
                await first.result()
                used_ms = cpu_stopwatch(*await cluster.pids())
                await concurrently(call, ["a"] * count, CONCURRENCY)
                return {"cpu_ms": used_ms() / count}

    samples = await session.alternate({"JSON": True, "Konik's worker": False}, rounds, sample)
    session.compare(samples, [Metric("Server CPU per job", "cpu_ms", MS, WORKER_RATIO_MAX)])
