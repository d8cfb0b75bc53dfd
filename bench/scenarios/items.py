"""Measures how the servers' CPU time for one run grows with the number of items that it processes."""

import asyncio
from dataclasses import dataclass
from functools import partial
from statistics import median

from rich.progress import Progress

from konik.bench import programs
from konik.bench.cluster import Cluster
from konik.bench.machine import cpu_stopwatch
from konik.bench.report import Report
from konik.bench.rounds import alternate
from konik.sdk.errors import KonikError
from konik.sdk.worker.worker import Worker

FACTOR = 10
WARM_UP_ITEMS = 20
RUN_MAX_S = 600.0


@dataclass(frozen=True)
class Settings:
    """Each workflow runs `rounds` times with `items` items, and as often with ten times as many."""

    items: int
    rounds: int


async def measure(cluster: Cluster, settings: Settings, progress: Progress) -> Report:
    """Runs the benchmark. Raises KonikError if a run fails or has a wrong result."""
    sizes = settings.items, settings.items * FACTOR
    before = await cluster.figures()
    cpu_ms = {}
    async with Worker(cluster.client, [programs.double]):
        for name, workflow in programs.SCALING.items():
            await workflow.register(cluster.client)
            await _cpu_ms_of_run(cluster, name, WARM_UP_ITEMS)
            samples = await alternate(name, sizes, settings.rounds, partial(_cpu_ms_of_run, cluster, name), progress)
            small, large = (median(samples[size]) for size in sizes)
            cpu_ms[name] = {str(sizes[0]): small, str(sizes[1]): large, "ratio": large / small}
    return Report(
        "items",
        vars(settings),
        server_cpu_ms_by_items=cpu_ms,
        **await cluster.report_fields(before),
    )


async def _cpu_ms_of_run(cluster: Cluster, name: str, size: int) -> float:
    """Returns the CPU time of all nodes from the start of one run until every node has applied its end."""
    items = list(range(size))
    used_ms = cpu_stopwatch(*await cluster.pids())
    run = await cluster.client.start(programs.SCALING[name], items)
    try:
        result = await asyncio.wait_for(run.result(), RUN_MAX_S)
    except TimeoutError:
        raise KonikError(f"{name} with {size} items did not finish in {RUN_MAX_S:.0f} s; use fewer --items") from None
    if result != 2 * sum(items):
        raise KonikError(f"{name} with {size} items returned {result} instead of {2 * sum(items)}")
    await cluster.whole()
    return used_ms()
