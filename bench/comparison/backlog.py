"""Measures the view of the queues and of the incidents, on one node with a short backlog and one with a long one."""

import asyncio
import time
from pathlib import Path
from statistics import median

from rich.progress import Progress

from konik.bench.cluster import started
from konik.bench.comparison.jobs import konik_job
from konik.sdk.client.async_client import Client

SHORT, LONG = 200, 200_000
BATCH = 2_000
VIEWS = 100
POLL_INTERVAL_S = 1.0


async def view_ms(directory: Path, rounds: int, progress: Progress) -> dict[int, list[float]]:
    """Returns the median time of a view in each round, by the number of waiting jobs."""
    bar = progress.add_task("backlog", total=SHORT + LONG, now="starting jobs")
    async with started(1, directory) as short, started(1, directory) as long:
        clients = {SHORT: short.client, LONG: long.client}
        for jobs, client in clients.items():
            for first in range(0, jobs, BATCH):
                batch = await client.start_many(konik_job, [("", 0.0)] * min(BATCH, jobs - first))
                progress.advance(bar, len(batch))
        while not await long.client.incidents():
            await asyncio.sleep(POLL_INTERVAL_S)
        found: dict[int, list[float]] = {jobs: [] for jobs in clients}
        for _ in range(rounds):
            for jobs, client in clients.items():
                found[jobs].append(median([await _time_ms(client, jobs) for _ in range(VIEWS)]))
    return found


async def _time_ms(client: Client, jobs: int) -> float:
    began = time.monotonic()
    (queue,), (incident,) = await client.queues(), await client.incidents()
    assert queue.queued == incident.runs == jobs, "the view has miscounted"
    return 1000 * (time.monotonic() - began)
