"""A steady load of jobs and ten-step workflows, with the latency of each start."""

import asyncio
import itertools
import random
import time
from collections.abc import AsyncIterator, Sequence
from contextlib import AbstractContextManager, asynccontextmanager, nullcontext
from datetime import timedelta
from typing import Final, NamedTuple, override

from konik.bench.load import STEPS, Background
from konik.bench.report import percentiles_ms
from konik.bench.workloads import Line, Order, next_order, orders
from konik.sdk import Client, Interceptor, TaskContext, Worker, task
from konik.sdk.errors import KonikError

TASKS_PER_S: Final = 50

RETENTION: Final = timedelta(days=3650)
"""Each job has its timer, but a state that is kept for reuse does not expire."""

JOBS: Final = (1,)
WORKFLOWS: Final = (STEPS,)
MIXED: Final = WORKFLOWS + JOBS * STEPS
"""The tasks of each start, in a cycle."""


@task(name="bench-mail", retention=RETENTION)
async def mail(to: str, subject: str) -> str:
    return "sent"


def token() -> str:
    return random.randbytes(6).hex()


def random_order() -> Order:
    lines = [Line(token(), f"article {token()}", random.randint(1, 9), random.randint(100, 9999)) for _ in range(5)]
    return Order(0, token(), token(), lines)


class Start(NamedTuple):
    """One call, with monotonic times. Its latency counts from when it was due, so a stall cannot hide calls."""

    due: float
    answered: float
    id: str | None
    """None if the call has failed."""


class Load(Interceptor):
    """The calls so far, in the order of their answers, and the number of tasks that the worker has got."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self.starts: list[Start] = []
        self.tasks = 0
        self.last_error = ""
        self.calls = Background()
        self._unanswered: set[float] = set()

    @override
    def around_task(self, context: TaskContext) -> AbstractContextManager[object]:
        self.tasks += 1
        return nullcontext()

    async def run(self, mix: Sequence[int]) -> None:
        times = itertools.count(time.monotonic(), sum(mix) / len(mix) / TASKS_PER_S)
        for due, tasks in zip(times, itertools.cycle(mix)):
            await asyncio.sleep(max(0.0, due - time.monotonic()))
            self._unanswered.add(due)
            self.calls.spawn(self._start(due, is_job=tasks == 1))

    async def _start(self, due: float, *, is_job: bool) -> None:
        try:
            if is_job:
                id = (await self._client.start(mail, f"{token()}@example.org", f"Order {token()}")).id
            else:
                id = (await self._client.start(orders, token(), random_order())).id
        except KonikError as error:
            id, self.last_error = None, str(error)
        self.starts.append(Start(due, time.monotonic(), id))
        self._unanswered.remove(due)

    async def since(self, began: float) -> tuple[float, int]:
        """Waits for the calls that were due from then until now. Returns their p99 in ms, and how many have failed."""
        now = time.monotonic()
        while any(due <= now for due in self._unanswered):
            await asyncio.sleep(0.1)
        starts = [each for each in self.starts if began <= each.due <= now]
        p99_ms = percentiles_ms([each.answered - each.due for each in starts])["p99"]
        return p99_ms, sum(each.id is None for each in starts)


@asynccontextmanager
async def loaded(client: Client, mix: Sequence[int] = MIXED) -> AsyncIterator[Load]:
    """Starts runs and serves their tasks during the block. A failure of the worker ends the block."""
    await orders.register(client)
    load = Load(client)
    worker = Worker(client, [mail, next_order], concurrency=32, grace_s=1, interceptors=[load])
    async with asyncio.TaskGroup() as group:
        tasks = group.create_task(worker.run()), group.create_task(load.run(mix))
        try:
            yield load
        finally:
            for each in tasks:
                each.cancel()
            await load.calls.cancel()
