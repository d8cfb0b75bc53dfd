"""Measures what limits cost, and how much of its rate a saturated limit reaches.

The same workflow of ten tasks runs without a limit, under an uncontended one, and under limits that have few or many
waiters or keys. These variants take turns in each round.
"""

import asyncio
import time
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from statistics import median
from typing import Any

from rich.progress import Progress

from konik.bench import machine
from konik.bench.cluster import Cluster
from konik.bench.load import STEPS, concurrently
from konik.bench.report import Report
from konik.bench.rounds import alternate
from konik.bench.workloads import Order, order
from konik.sdk import WorkflowFunction, workflow
from konik.sdk.client.async_client import Client
from konik.sdk.errors import KonikError
from konik.sdk.language.limits import COUNT_MAX, PERIOD_MAX, Limit, Rate
from konik.sdk.language.primitives import parallel, sleep
from konik.sdk.language.tasks import task
from konik.sdk.worker.worker import Worker

LINES, IN_FLIGHT = 5, 32
FEW_WAITERS, FEW_KEYS = 100, 10
BRANCHES = 500
RATE, SATURATED_S = 100, 10
POLL_S = 0.05
BASELINE, KEYED = "no limit", "uncontended, computed key"

Flow = WorkflowFunction[..., Any]
Variants = dict[str, tuple[Flow, int]]
"""By name, a workflow and the number of keys over which its runs are spread."""


@task(name="bench-limited-step")
async def step(placed: Order) -> Order:
    return placed


@workflow(name="bench-unlimited")
async def unlimited(placed: Order, key: int) -> None:
    for _ in range(STEPS):
        placed = await step(placed)


_UNCONTENDED = Limit("bench-uncontended", concurrent=COUNT_MAX)


@workflow(name="bench-without-key")
async def without_key(placed: Order, key: int) -> None:
    for _ in range(STEPS):
        placed = await step.options(limit=_UNCONTENDED)(placed)


def _limited(limit: Limit) -> Flow:
    @workflow(name=limit.name)
    async def limited(placed: Order, key: int) -> None:
        for _ in range(STEPS):
            placed = await step.options(limit=limit(key, priority=1))(placed)

    return limited


def uncontended() -> Variants:
    return {BASELINE: (unlimited, 1), "uncontended": (without_key, 1), KEYED: (_limited(_UNCONTENDED), 1)}


class _Crowd:
    """A limit with many keys that are held, and one with many waiters.

    The waiters need a full bucket, which takes half a year to refill. The measured tasks are cheap, and overtake them.
    """

    def __init__(self, name: str, waiters: int, keys: int) -> None:
        self._keyed = keyed = Limit(f"bench-{name}-keys", concurrent=COUNT_MAX)
        self._queued = queued = Limit(f"bench-{name}-waiters", rate=Rate(COUNT_MAX, per=PERIOD_MAX))
        self._count, self._keys = waiters, keys
        self.variants = {f"{waiters:,} waiters": (_limited(queued), 1), f"{keys:,} keys": (_limited(keyed), keys)}

        @workflow(name=f"bench-{name}-crowd")
        def crowd(first: int, stop: int, cost: int) -> None:
            for number in parallel(range(first, stop)):
                # One `with` for both would give the first permit back while it waits for the second.
                with keyed(number % keys):
                    with queued(0, cost=cost, share=number % 1_000):
                        sleep(timedelta())

        self._flow: Flow = crowd

    async def gather(self, client: Client, progress: Progress) -> None:
        bar = progress.add_task("waiters", total=self._count, now="")
        await self._flow.register(client)
        await (await client.start(self._flow, 0, 1, COUNT_MAX // 2)).result()
        for first in range(0, self._count, BRANCHES):
            await client.start(self._flow, first, stop := min(first + BRANCHES, self._count), COUNT_MAX)
            while (await client.limit(self._queued, 0)).waiting < stop:
                await asyncio.sleep(POLL_S)
            progress.update(bar, completed=stop)
        await self._require_held(client)

    async def _require_held(self, client: Client) -> None:
        """Checks one key of each run, and the last key. An idle key is not stored, and would cost nothing."""
        for key in (*range(0, self._keys, BRANCHES), self._keys - 1):
            if not (await client.limit(self._keyed, key)).held:
                raise KonikError(f"no waiter holds the key {key} of {self._keyed.name}, so the figures would be wrong")


@dataclass(frozen=True)
class Settings:
    """Each variant has `runs` runs in each round. `many` is the larger number of waiters and of keys."""

    runs: int
    rounds: int
    many: int


async def measure(cluster: Cluster, settings: Settings, progress: Progress) -> Report:
    """Runs the benchmark. It leaves its waiters in the cluster."""
    client, before = cluster.client, await cluster.figures()
    variants = uncontended()
    reached = await _rate_reached(client)
    for crowd in (_Crowd("few", FEW_WAITERS, FEW_KEYS), _Crowd("many", settings.many, settings.many)):
        await crowd.gather(client, progress)
        variants |= crowd.variants
    found = await cpu_ms_by_round(cluster, variants, settings.runs, settings.rounds, progress)
    return Report(
        "limits",
        vars(settings),
        server_cpu_ms_per_task_by_limit={name: median(each) for name, each in found.items()},
        rate_reached_percent=100 * reached,
        **await cluster.report_fields(before),
    )


async def cpu_ms_by_round(
    cluster: Cluster, variants: Variants, runs: int, rounds: int, progress: Progress
) -> dict[str, list[float]]:
    """Returns the servers' CPU time per task for each variant."""
    client = cluster.client
    pids = await cluster.pids()
    for flow, _ in variants.values():
        await flow.register(client)

    async def cpu_ms(name: str) -> float:
        flow, keys = variants[name]
        used_ms = machine.cpu_stopwatch(*pids)
        spread = (number * max(keys // runs, 1) % keys for number in range(runs))
        await concurrently(partial(_run, client, flow), spread, IN_FLIGHT)
        return used_ms() / (runs * STEPS)

    async with Worker(client, [step], concurrency=IN_FLIGHT):
        return await alternate("limits", variants, rounds, cpu_ms, progress)


async def _run(client: Client, flow: Flow, key: int) -> None:
    await (await client.start(flow, order(str(key), LINES), key)).result()


async def _rate_reached(client: Client) -> float:
    """Returns the share of the rate at which tasks start after the first burst, by the worker's clock."""
    starts = list[float]()

    @task(name="bench-metered", limit=Limit("bench-metered", rate=Rate(RATE, timedelta(seconds=1), RATE)))
    async def metered() -> None:
        starts.append(time.monotonic())

    @workflow(name="bench-saturating")
    async def saturating() -> None:
        for _ in parallel(range(RATE * (SATURATED_S + 2))):
            await metered()

    await saturating.register(client)
    async with Worker(client, [metered], concurrency=IN_FLIGHT):
        await (await client.start(saturating)).result()
    steady = starts[2 * RATE :]
    return (len(steady) - 1) / (steady[-1] - steady[0]) / RATE
