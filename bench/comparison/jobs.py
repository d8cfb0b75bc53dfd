"""Measures background jobs: tasks that an application starts one by one, and whose results are stored."""

import asyncio
import os
import random
import tempfile
import time
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from statistics import median
from typing import Any

from konik.bench.comparison.tables import Figures
from konik.bench.load import concurrently
from konik.bench.machine import cpu_stopwatch
from konik.sdk.client.async_client import Client
from konik.sdk.language.tasks import task
from konik.sdk.worker.worker import Worker

CALLERS = 32
JOBS_PER_S = 300
"""The jobs of a sample, for each of its nominal seconds."""
WARM_UP_JOBS = 100
LATENCY_JOBS, LATENCY_PAUSE_MAX_S = 30, 0.1
POLL_INTERVAL_S = 0.01
FINISH_MAX_S = 300.0

Arguments = tuple[str, float]
StartAll = Callable[[list[Arguments]], Awaitable[Sequence[Any]]]
"""Starts a job for each item, and returns their handles."""


def job(tally: str, started_at: float) -> float:
    """Returns the seconds since its start. It appends a byte to a file, so that counting costs the servers nothing."""
    waited_s = time.monotonic() - started_at
    with open(tally, "ab", buffering=0) as file:
        file.write(b".")
    return waited_s


konik_job = task(name="bench-job")(job)


def one_by_one(start: Callable[[str, float], Awaitable[Any]]) -> StartAll:
    """Shares the starts among concurrent callers, as a web application's requests do."""
    return lambda items: concurrently(lambda item: start(*item), items, min(CALLERS, len(items)))


async def measure(
    start_all: StartAll, result: Callable[[Any], Awaitable[float]], pids: Sequence[int], seconds: float
) -> Figures:
    """Measures the servers with these ids, and the application: this process with its children.

    `latency_ms` is the median time from a start to the task. Raises TimeoutError if a job is lost.
    """
    with tempfile.NamedTemporaryFile() as tally:
        async with asyncio.timeout(FINISH_MAX_S):
            for handle in await start_all([(tally.name, time.monotonic())] * WARM_UP_JOBS):
                await result(handle)
            alone, pauses = list[Any](), random.Random(0)
            for _ in range(LATENCY_JOBS):
                # Starting after the previous result would be in step with a system that polls.
                await asyncio.sleep(pauses.uniform(LATENCY_PAUSE_MAX_S / 2, LATENCY_PAUSE_MAX_S))
                alone += await start_all([(tally.name, time.monotonic())])
            latency_ms = 1000 * median([await result(handle) for handle in alone])

            count = round(JOBS_PER_S * seconds)
            servers_ms = cpu_stopwatch(*pids, with_children=True)
            application_ms = cpu_stopwatch(os.getpid(), with_children=True)
            started_at = time.monotonic()
            handles = await start_all([(tally.name, time.monotonic())] * count)
            while os.path.getsize(tally.name) < WARM_UP_JOBS + LATENCY_JOBS + count:
                await asyncio.sleep(POLL_INTERVAL_S)
            await result(handles[-1])
            figures = {
                "tasks_per_s": count / (time.monotonic() - started_at),
                "server_cpu_ms": servers_ms() / count,
                "application_cpu_ms": application_ms() / count,
                "latency_ms": latency_ms,
            }
            for handle in handles[::CALLERS]:  # These reads would time out if results were not stored.
                await result(handle)
    return figures


async def with_konik(addresses: Sequence[str], pids: Sequence[int], seconds: float) -> Figures:
    """Runs the callers and the worker in this process."""
    async with Client(addresses) as client, Worker(client, [konik_job], concurrency=CALLERS):
        return await measure(one_by_one(partial(client.start, konik_job)), lambda run: run.result(), pids, seconds)
