"""Measures the CPU time per job of a worker with all its processes. The callers run in another process."""

import asyncio
import multiprocessing
from collections.abc import Sequence
from enum import StrEnum

from konik.bench.comparison import jobs
from konik.bench.machine import cpu_stopwatch
from konik.sdk import Client, Worker, task

CHILDREN = 2


class Mode(StrEnum):
    """Where the worker runs the function."""

    ASYNC = "in the event loop"
    THREAD = "in a thread"
    POOL = "in a child process"


@task(name="bench-async")
async def async_job(customer: str, amount: float) -> float:
    return amount


@task(name="bench-plain")
def plain_job(customer: str, amount: float) -> float:
    return amount


JOBS = {Mode.ASYNC: async_job, Mode.THREAD: plain_job, Mode.POOL: plain_job}


def _work(addresses: Sequence[str], mode: Mode) -> None:
    async def work() -> None:
        async with Client(addresses) as client:
            await Worker(client, [JOBS[mode]], processes=CHILDREN if mode is Mode.POOL else None).run()

    asyncio.run(work())


async def cpu_ms(addresses: Sequence[str], seconds: float) -> dict[str, float]:
    """Returns the figure of each mode. Raises TimeoutError if a job is lost."""
    return {mode: await _cpu_ms_in(mode, addresses, round(jobs.JOBS_PER_S * seconds)) for mode in Mode}


async def _cpu_ms_in(mode: Mode, addresses: Sequence[str], count: int) -> float:
    worker = multiprocessing.get_context("spawn").Process(target=_work, args=(addresses, mode))
    worker.start()
    assert worker.pid is not None
    try:
        async with Client(addresses) as client, asyncio.timeout(jobs.FINISH_MAX_S):
            await _run_backlog(client, mode, jobs.WARM_UP_JOBS)
            used_ms = cpu_stopwatch(worker.pid, with_children=True)
            await _run_backlog(client, mode, count)
            return used_ms() / count
    finally:
        worker.terminate()
        worker.join()


async def _run_backlog(client: Client, mode: Mode, count: int) -> None:
    runs = await client.start_many(JOBS[mode], [(f"customer-{number}", number / 100) for number in range(count)])
    for run in reversed(runs[-jobs.CALLERS :]):  # Jobs start in order, so only the last ones can still be running.
        await run.result()
