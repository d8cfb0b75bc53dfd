"""Measures long computations on three nodes: what they cost other runs, and how long they take themselves."""

import asyncio
import statistics
import time
from datetime import UTC, datetime
from pathlib import Path

from konik.bench.cluster import started
from konik.bench.comparison.tables import ROUGH_MS, Figures, Metric, Row
from konik.sdk import Client, Event, Worker, interrupt, task, workflow
from konik.testing import Cluster
from scripts.benchmark.session import FEATURES, Session

RATIO_MAX = 3.0
LOOPS = 20
ROUNDS_OF_5_MILLION_UNITS = 460_000

nudged = Event("nudged", str)


@task
def echo(text: str) -> str:
    return text


@workflow
def short(text: str) -> str:
    return echo(text)


@workflow
def summing(rounds: int) -> int:
    total = 0
    for number in range(rounds):
        total += number
    return total


@workflow
def endless(reads_clock: bool) -> None:
    count = 0

    @interrupt(nudged)
    def reset(text: str) -> None:
        nonlocal count
        count = 0

    while True:
        count += datetime.now(UTC).day if reads_clock else 1


async def start_loops(client: Client) -> None:
    runs = [await client.start(endless, number % 2 == 0) for number in range(LOOPS)]
    await asyncio.sleep(1)
    await runs[0].pause()
    await runs[0].resume()
    await client.interrupt(runs[1], nudged, "now")


async def seconds_of(client: Client, flow: object, argument: object) -> float:
    start = time.monotonic()
    await (await client.start(flow, argument)).result()
    return time.monotonic() - start


def cpu_ms() -> float:
    """The computation in the test kit, which has no log and no rests."""
    cluster = Cluster(summing)
    start = time.thread_time()
    cluster.start(summing, ROUNDS_OF_5_MILLION_UNITS)
    return 1000 * (time.thread_time() - start)


async def sample(directory: Path, seconds: float, has_loops: bool) -> Figures:
    async with started(3, directory) as cluster, Worker(cluster.client, [echo]):
        client = cluster.client
        await client.deploy(short, summing, endless)
        await seconds_of(client, short, "a")
        term = max(node.term for node in (await cluster.figures()).values())
        if has_loops:
            await start_loops(client)
        took = list[float]()
        while sum(took) < seconds:
            took.append(await seconds_of(client, short, "a"))
        await asyncio.sleep(1)  # The partition is idle again.
        computed_s = await seconds_of(client, summing, ROUNDS_OF_5_MILLION_UNITS)
        return {
            "p99_ms": 1000 * statistics.quantiles(took, n=100)[-1],
            "computed_ms": 1000 * computed_s,
            "cpu_ms": await asyncio.to_thread(cpu_ms),
            "ended": sum(incident.runs for incident in await client.incidents()),
            "elections": max(node.term for node in (await cluster.figures()).values()) - term,
        }


async def computations(session: Session, rounds: int = 3, seconds: float = 8) -> None:
    """Other runs' latency beside 20 endless loops, and the duration of a computation of 5 million units."""

    async def measure(has_loops: bool) -> Figures:
        return await sample(session.directory / "computations", seconds, has_loops)

    samples = await session.alternate({"With": True, "Without": False}, rounds, measure)
    metrics = [
        Metric("A short run's latency, p99", "p99_ms", ROUGH_MS, RATIO_MAX),
        Metric("A computation of 5 million units", "computed_ms", ROUGH_MS),
    ]
    session.compare(samples, metrics, f"{{}}, beside {LOOPS} endless loops")
    beside, alone = ({name: [each[name] for each in found] for name in found[0]} for found in samples.values())
    rows = [
        Row("That computation alone, against its CPU", ROUGH_MS, alone["computed_ms"], alone["cpu_ms"], RATIO_MAX),
        Row("Loops that have ended before it", "{:.0f}", beside["ended"], at_most=LOOPS // 4),
        Row("Elections", "{:.0f}", beside["elections"], at_most=0),
    ]
    session.report(FEATURES, rows)
