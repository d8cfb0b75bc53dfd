"""Compares a streamed piece with a task: the servers' CPU time for each, and how long each takes to arrive.

Pieces are written at a model's pace, so that a reader gets each in a message of its own. Both are measured with one run
and with many, in alternating rounds.
"""

import asyncio
import time
from collections import defaultdict
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from itertools import product
from statistics import median

from rich.progress import Progress

from konik.bench import machine
from konik.bench.cluster import Cluster
from konik.bench.report import Report, percentiles_ms
from konik.sdk import workflow
from konik.sdk.client.async_client import Client
from konik.sdk.language.streams import Stream
from konik.sdk.language.tasks import task
from konik.sdk.worker.worker import Worker

PIECES_PER_S = 50
STEPS = 10

times = Stream("bench-times", float)

Measure = Callable[[Client, float, list[float]], Awaitable[None]]
"""Works for some seconds, and appends the delay of each piece or task to the list."""


@task(name="bench-writer")
async def writer(pieces: int) -> None:
    for _ in range(pieces):
        await asyncio.sleep(1 / PIECES_PER_S)
        times.write(time.monotonic())


@workflow(name="bench-streaming")
async def streaming(pieces: int) -> None:
    await writer(pieces)


@task(name="bench-relay")
async def relay(previous: list[float]) -> list[float]:
    return [*previous, time.monotonic()]


@workflow(name="bench-relaying")
async def relaying() -> list[float]:
    started: list[float] = []
    for _ in range(STEPS):
        started = await relay(started)
    return started


@dataclass(frozen=True)
class Settings:
    """`runs` is the larger number of concurrent runs. Each variant runs for `seconds` in each round."""

    runs: int
    rounds: int
    seconds: float


async def measure(cluster: Cluster, settings: Settings, progress: Progress) -> Report:
    """Runs the benchmark. The cost of a piece includes its share of its task, its run and its reader's call."""
    before = await cluster.figures()
    await cluster.client.deploy(streaming, relaying)
    kinds: dict[str, Measure] = {"piece": _pieces, "task": _tasks}
    total_ms, net_ms, delays = (defaultdict[str, list[float]](list) for _ in range(3))

    async def cpu_ms_of(work: Awaitable[object]) -> tuple[float, float]:
        """Returns the servers' CPU time, and the seconds that have passed."""
        used_ms = machine.cpu_stopwatch(*(node.pid for node in before.values()))
        started = time.monotonic()
        await work
        return used_ms(), time.monotonic() - started

    bar = progress.add_task("streams", total=settings.rounds, now="")
    async with Worker(cluster.client, [writer, relay], concurrency=settings.runs):
        await _tasks(cluster.client, 1, [])
        for _ in range(settings.rounds):
            idle_ms, idle_s = await cpu_ms_of(asyncio.sleep(settings.seconds))
            for runs, (kind, work) in product((1, settings.runs), kinds.items()):
                progress.update(bar, now=(name := f"{kind}, {runs} at once"))
                found = list[float]()
                spent_ms, seconds = await cpu_ms_of(
                    asyncio.gather(*(work(cluster.client, settings.seconds, found) for _ in range(runs)))
                )
                count = len(found) if work is _pieces else len(found) // (STEPS - 1) * STEPS
                total_ms[name].append(spent_ms / count)
                net_ms[name].append((spent_ms - idle_ms / idle_s * seconds) / count)
                delays[name] += found
            progress.advance(bar)
    costs = {"in all": total_ms, "above an idle cluster": net_ms}
    return Report(
        "streams",
        vars(settings),
        server_cpu_ms_by_items={
            how: {name: median(each) for name, each in cost.items()} for how, cost in costs.items()
        },
        answers_ms={name: percentiles_ms(each) for name, each in delays.items()},
        **await cluster.report_fields(before),
    )


async def _pieces(client: Client, seconds: float, delays: list[float]) -> None:
    run = await client.start(streaming, round(seconds * PIECES_PER_S))
    async for written in run.stream(times):
        delays.append(time.monotonic() - written)


async def _tasks(client: Client, seconds: float, delays: list[float]) -> None:
    until = time.monotonic() + seconds
    while time.monotonic() < until:
        started = await (await client.start(relaying)).result()
        delays += (later - earlier for earlier, later in zip(started, started[1:], strict=False))
