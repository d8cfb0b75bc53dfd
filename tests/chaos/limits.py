"""The workload of limits. The tasks record when they run, in worker processes that are killed meanwhile."""

import asyncio
import json
import sys
import time
from collections import defaultdict
from contextlib import suppress
from datetime import timedelta
from itertools import accumulate
from random import Random
from subprocess import DEVNULL, PIPE
from typing import NamedTuple

from konik.sdk import Client, Limit, Rate, Worker, parallel, task, task_context, workflow
from konik.sdk.errors import DeadlineExceeded, Unavailable
from tests.chaos.users import User
from tests.chaos.workloads import COMPLETED, RETRIES, TASK_TIMEOUT_SECONDS, Workload, final_statuses

CUSTOMERS, ROWS, WORKERS = 2, 4, 2
WORK_SECONDS, KILL_SECONDS, RELEASE_SECONDS = 0.4, 8.0, 2.0
AT_ONCE, PER_SECOND, BURST, IN_FLIGHT = 2, 3, 2, 2

imports = Limit("imports", concurrent=AT_ONCE)
crm = Limit("crm", concurrent=IN_FLIGHT, rate=Rate(PER_SECOND, per=timedelta(seconds=1), burst=BURST))
OPTIONS = {"retries": RETRIES, "timeout": timedelta(seconds=TASK_TIMEOUT_SECONDS), "max_delay": timedelta(seconds=1)}


async def _record(key: str, seconds: float) -> None:
    attempt = [key, task_context().idempotency_key, task_context().attempt_number]
    print(json.dumps([*attempt, time.monotonic()]), flush=True)
    await asyncio.sleep(seconds)
    print(json.dumps([*attempt, time.monotonic()]), flush=True)


@task(**OPTIONS)
async def read_row(customer: int) -> None:
    await _record(f"imports {customer}", WORK_SECONDS)


@task(limit=crm, **OPTIONS)
async def push_row() -> None:
    await _record("crm", 0)


@workflow
async def limited_import(customer: int) -> None:
    for _ in parallel(range(ROWS)):
        await read_row.options(limit=imports(customer))(customer)
        await push_row.options(limit=crm(share=customer))()


class Execution(NamedTuple):
    key: str
    call: str
    attempt: int
    start: float
    end: float
    was_killed: bool = False


def most_at_once(executions: list[Execution]) -> int:
    changes = sorted(change for each in executions for change in ((each.start, 1), (each.end, -1)))
    return max(accumulate(by for _, by in changes), default=0)


def largest_burst(executions: list[Execution]) -> float:
    """Returns by how many starts the busiest period exceeds the rate."""
    largest = level = previous = 0.0
    for start in sorted(each.start for each in executions):
        level, previous = max(level - (start - previous) * PER_SECOND, 0) + 1, start
        largest = max(largest, level)
    return largest


def excesses(executions: list[Execution]) -> tuple[str, list[str]]:
    """Returns what was measured, and the violations.

    An attempt that has finished and was repeated had timed out. It may have started late, when it no longer counted.
    """
    attempts = {(each.call, each.attempt) for each in executions}
    repeated = {(call, earlier) for call, attempt in attempts for earlier in range(attempt)}
    by_key = defaultdict(list)
    for each in executions:
        if each.was_killed or (each.call, each.attempt) not in repeated:
            by_key[each.key].append(each)
    burst = largest_burst(by_key.pop("crm", []))
    most = max(map(most_at_once, by_key.values()), default=0)
    found = [f"{most} imports of one customer ran at once"] * (most > AT_ONCE)
    found += [f"{burst:.1f} calls started beyond the rate"] * (burst > BURST + IN_FLIGHT)
    killed = sum(each.was_killed for each in executions)
    return f"{len(executions)} limited attempts, {killed} killed, {most} at once, burst {burst:.1f}", found


class Imports(Workload):
    """Each user waits for its run, so the limits are saturated and the backlog is bounded."""

    def __init__(self, rng: Random, client: Client) -> None:
        super().__init__(rng)
        self._client = client
        self._runs, self._executions = list[str](), list[Execution]()
        self._workers = asyncio.gather(*(self._keep_killing(number) for number in range(WORKERS)))

    async def _keep_killing(self, number: int) -> None:
        command = sys.executable, "-m", __name__, *self._client.servers.addresses
        while True:
            worker = await asyncio.create_subprocess_exec(*command, stdout=PIPE, stderr=DEVNULL)
            lines = asyncio.create_task(worker.stdout.read())
            try:
                await asyncio.sleep(KILL_SECONDS * (1 + number + self.rng.random()))
            finally:
                worker.kill()
                self._read(await lines, killed_at=time.monotonic())
                await worker.wait()

    def _read(self, lines: bytes, killed_at: float) -> None:
        times = defaultdict(list)
        for *attempt, at in map(json.loads, lines.splitlines()):
            times[tuple(attempt)].append(at)
        for attempt, (start, *end) in times.items():
            self._executions.append(Execution(*attempt, start, end[0] if end else killed_at, was_killed=not end))

    async def act(self, user: User) -> None:
        self._runs.append(run := self.new_id())
        await user.run(limited_import.name, run, {"customer": self.rng.randrange(CUSTOMERS)})
        with suppress(Unavailable, DeadlineExceeded):
            await final_statuses(self._client, [run])

    async def stop(self) -> None:
        self._workers.cancel()
        with suppress(asyncio.CancelledError):
            await self._workers

    async def violations(self, client: Client) -> list[str]:
        statuses = await final_statuses(client, self._runs)
        await self.stop()
        measured, found = excesses(self._executions)
        print(f"{time.strftime('%H:%M:%S')}   {measured}", flush=True)
        await asyncio.sleep(RELEASE_SECONDS)
        for key in ((crm,), *((imports, customer) for customer in range(CUSTOMERS))):
            if (status := await client.limit(*key)).held or status.waiting:
                found.append(f"{key} has permits left: {status}")
        return found + [f"import {run} is {status}" for run, status in statuses.items() if status != COMPLETED]


async def _work(addresses: list[str]) -> None:
    async with Client(addresses) as client:
        await Worker(client, limited_import.tasks).run()


if __name__ == "__main__":
    asyncio.run(_work(sys.argv[1:]))
