"""Times small runs alone, and beside a flow of runs that pass 8 MB through a task.

The flow is this file as a program, so that its own conversions do not delay the client that measures.
"""

import asyncio
import random
import sys
import time
from collections.abc import Sequence
from dataclasses import dataclass
from statistics import median

from konik.api.pb.wf_run_pb2 import WfRun
from konik.bench.cluster import WHOLE_MAX_S, whole
from konik.bench.comparison.tables import Figures
from konik.bench.report import percentiles_ms
from konik.sdk import Client, Worker, task, workflow

ROWS = 80_000
"""They have 8 MB as JSON."""
TIMED_RUNS = 3


@dataclass
class Row:
    id: int
    price: float
    note: str


@task
async def increment(number: int) -> int:
    return number + 1


@workflow
async def small(number: int) -> int:
    return await increment(number)


@task
def reverse(rows: list[Row]) -> list[Row]:
    return rows[::-1]


@workflow
def large(rows: list[Row]) -> list[Row]:
    return reverse(rows)


async def sample(addresses: Sequence[str], seconds: float) -> Figures:
    """`one_ms` is the time in which the cluster replicates and applies one large start."""
    async with Client(addresses) as client, Worker(client, small.tasks):
        await small.register(client)
        term = (await whole(client, WHOLE_MAX_S)).term
        alone = await _p99_ms(client, seconds)
        flow = await asyncio.create_subprocess_exec(
            sys.executable, __file__, *addresses, stdout=asyncio.subprocess.PIPE
        )
        try:
            assert flow.stdout is not None
            one_ms = float(await flow.stdout.readline())
            beside = await _p99_ms(client, seconds)
            assert flow.returncode is None, "the flow of large values has failed"
        finally:
            if flow.returncode is None:
                flow.kill()
            await flow.wait()
        elections = (await whole(client, WHOLE_MAX_S)).term - term
    return {
        "alone_ms": alone,
        "beside_ms": beside,
        "delay_ms": beside - alone,
        "one_ms": one_ms,
        "elections": elections,
    }


async def _p99_ms(client: Client, seconds: float) -> float:
    times = []
    until = time.monotonic() + seconds
    while (started := time.monotonic()) < until:
        await (await client.start(small, 1)).result()
        times.append(time.monotonic() - started)
    return percentiles_ms(times)["p99"]


async def _flow(addresses: Sequence[str]) -> None:
    """Prints the milliseconds of one start, and then runs one large workflow after another."""
    noise = random.Random(0)
    rows = [Row(number, number / 4, noise.randbytes(31).hex()) for number in range(ROWS)]
    async with Client(addresses) as client, Worker(client, large.tasks):
        await large.register(client)
        request = large.request(rows)

        async def run() -> float:
            started = time.monotonic()
            id = (await client.call("RunWf", request, WfRun)).id.id
            took_s = time.monotonic() - started
            await client.run(large, id).ended()
            return took_s

        print(1000 * median([await run() for _ in range(TIMED_RUNS)]), flush=True)
        while True:
            await run()


if __name__ == "__main__":
    asyncio.run(_flow(sys.argv[1:]))
