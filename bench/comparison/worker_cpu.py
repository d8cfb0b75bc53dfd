"""Measures the CPU time per job of a worker with all its processes. The callers run in another process.

The comparison also runs this file with the last release's interpreter, so it may import only what that release has.
"""

import asyncio
import json
import multiprocessing
import sys
from collections.abc import Sequence
from enum import StrEnum

from konik.bench.comparison import jobs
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


async def cpu_ms(addresses: Sequence[str], seconds: float, mode: Mode) -> float:
    """Raises TimeoutError if a job is lost."""
    worker = multiprocessing.get_context("spawn").Process(target=_work, args=(addresses, mode))
    worker.start()
    assert worker.pid is not None
    try:
        async with Client(addresses) as client, asyncio.timeout(jobs.FINISH_MAX_S):
            await _run_backlog(client, mode, jobs.WARM_UP_JOBS)
            count, before_s = round(jobs.JOBS_PER_S * seconds), jobs.cpu_s([worker.pid])
            await _run_backlog(client, mode, count)
            return 1000 * (jobs.cpu_s([worker.pid]) - before_s) / count
    finally:
        worker.terminate()
        worker.join()


async def _run_backlog(client: Client, mode: Mode, count: int) -> None:
    runs = await client.start_many(JOBS[mode], [(f"customer-{number}", number / 100) for number in range(count)])
    for run in reversed(runs[-jobs.CALLERS :]):  # Jobs start in order, so only the last ones can still be running.
        await run.result()


if __name__ == "__main__":
    servers, duration_s = json.loads(sys.argv[1])
    print(json.dumps({each: asyncio.run(cpu_ms(servers, duration_s, each)) for each in Mode}))
