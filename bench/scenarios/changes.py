"""Measures what a subscription to the change feed adds to the servers' CPU time per task.

The same workflow of ten tasks runs without a subscription, with one that is read and acknowledged, and with two that
select nothing of it. These variants take turns in each round.
"""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, aclosing, asynccontextmanager, nullcontext
from dataclasses import dataclass
from statistics import median
from typing import Any, Final

from rich.progress import Progress

from konik.api.pb.enums_pb2 import COMPLETED
from konik.bench import machine
from konik.bench.cluster import Cluster
from konik.bench.load import STEPS, concurrently
from konik.bench.report import Report
from konik.bench.rounds import alternate
from konik.bench.workloads import Order, order
from konik.sdk import workflow
from konik.sdk.client.async_client import Client
from konik.sdk.language.tasks import task
from konik.sdk.worker.worker import Worker

LINES, IN_FLIGHT = 5, 32
SUBSCRIPTION: Final = "bench"
BASELINE, READ, DELETIONS, OTHER = "no subscription", "all kinds, read", "deletions only", "another workflow only"


@task(name="bench-watched-step")
async def step(placed: Order) -> Order:
    return placed


@workflow(name="bench-watched")
async def watched(placed: Order) -> None:
    for _ in range(STEPS):
        placed = await step(placed)


@workflow(name="bench-idle")
async def idle(placed: Order) -> None:
    """Is never started."""
    await step(placed)


@dataclass(frozen=True)
class Settings:
    """Each variant has `runs` runs in each round."""

    runs: int
    rounds: int


async def measure(cluster: Cluster, settings: Settings, progress: Progress) -> Report:
    """Runs the benchmark. The ratio is the median of the rounds' ratios, for the subscription that is read."""
    before, found = await cluster.figures(), await cpu_ms_by_round(cluster, settings, progress)
    pairs = zip(found[READ], found[BASELINE], strict=True)
    return Report(
        "changes",
        vars(settings),
        server_cpu_ms_per_task_by_subscription={name: median(each) for name, each in found.items()},
        subscription_cpu_ratio=median(subscribed / baseline for subscribed, baseline in pairs),
        **await cluster.report_fields(before),
    )


async def cpu_ms_by_round(cluster: Cluster, settings: Settings, progress: Progress) -> dict[str, list[float]]:
    """Returns the servers' CPU time per task for each variant."""
    client = cluster.client
    pids = await cluster.pids()
    await watched.register(client)
    await idle.register(client)
    variants: dict[str, Callable[[], AbstractAsyncContextManager[None]]] = {
        BASELINE: nullcontext,
        READ: lambda: _read(client, settings.runs),
        DELETIONS: lambda: _subscribed(client, kinds=["deleted"]),
        OTHER: lambda: _subscribed(client, workflows=[idle.name]),
    }

    async def cpu_ms(name: str) -> float:
        used_ms = machine.cpu_stopwatch(*pids)
        async with variants[name]():
            await _run_all(client, settings.runs)
        return used_ms() / (settings.runs * STEPS)

    async with Worker(client, [step], concurrency=IN_FLIGHT):
        await _run_all(client, IN_FLIGHT)  # Warms up the nodes.
        return await alternate("changes", variants, settings.rounds, cpu_ms, progress)


async def _run_all(client: Client, runs: int) -> None:
    async def run(number: int) -> None:
        await (await client.start(watched, order(str(number), LINES))).result()

    await concurrently(run, range(runs), IN_FLIGHT)


@asynccontextmanager
async def _subscribed(client: Client, **filters: Any) -> AsyncIterator[None]:
    await client.subscribe(SUBSCRIPTION, **filters)
    yield
    await client.unsubscribe(SUBSCRIPTION)


@asynccontextmanager
async def _read(client: Client, runs: int) -> AsyncIterator[None]:
    """Reads and acknowledges each change, and ends once the last run's completion has arrived."""

    async def read() -> None:
        left = runs
        async with aclosing(client.changes(SUBSCRIPTION)) as changes:
            while left:
                change = await anext(changes)
                await change.ack()
                left -= change.record is not None and change.record.wf_run.status == COMPLETED

    async with _subscribed(client), asyncio.TaskGroup() as group:
        group.create_task(read())
        yield
