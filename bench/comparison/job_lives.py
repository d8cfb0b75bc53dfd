"""Measures the servers' CPU time for the whole life of a job, from its start until its retention has deleted it."""

import asyncio
from collections.abc import Sequence
from datetime import timedelta
from functools import partial

from konik.api.pb.queries_pb2 import SearchWfRunRequest, WfRunIdList
from konik.bench.comparison import jobs
from konik.bench.machine import cpu_stopwatch
from konik.sdk import Client, Worker, task

POLL_INTERVAL_S = 0.1

_finished = asyncio.Semaphore(0)


@task(name="bench-short-lived", retention=timedelta(seconds=1))
async def job(customer: str, amount: float) -> float:
    _finished.release()
    return amount


async def cpu_ms(addresses: Sequence[str], pids: Sequence[int], seconds: float) -> dict[str, float]:
    """Raises TimeoutError if a job is lost, or is not deleted."""
    count, found = round(jobs.JOBS_PER_S * seconds), {}
    async with Client(addresses) as client, Worker(client, [job], concurrency=jobs.CALLERS):
        ways: dict[str, jobs.StartAll] = {
            "start": jobs.one_by_one(partial(client.start, job)),
            "start_many": partial(client.start_many, job),
        }
        await _run_until_deleted(client, ways["start"], jobs.WARM_UP_JOBS)
        for way, start_all in ways.items():
            used_ms = cpu_stopwatch(*pids, with_children=True)
            await _run_until_deleted(client, start_all, count)
            found[way] = used_ms() / count
    return found


async def _run_until_deleted(client: Client, start_all: jobs.StartAll, count: int) -> None:
    search = SearchWfRunRequest(wf_spec_name=f"task:{job.name}", limit=1)
    async with asyncio.timeout(jobs.FINISH_MAX_S):
        for _ in await start_all([(f"customer-{number}", number / 100) for number in range(count)]):
            await _finished.acquire()
        while (await client.call("SearchWfRun", search, WfRunIdList)).results:
            await asyncio.sleep(POLL_INTERVAL_S)
