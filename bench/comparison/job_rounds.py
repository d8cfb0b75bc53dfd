"""Runs a backlog of jobs for each line of its input, which has their number, and then prints a line.

The comparison also runs this file with the last release's interpreter, so it may import only what that release has.
"""

import asyncio
import sys
from datetime import timedelta

from konik.sdk import Client, Worker, task

SLOTS = 32

_finished = asyncio.Semaphore(0)


@task(name="bench-counted-job", timeout=timedelta(minutes=10))
async def job(customer: str, order: int) -> int:
    _finished.release()
    return order


async def run(addresses: list[str]) -> None:
    async with Client(addresses) as client, Worker(client, [job], concurrency=SLOTS):
        while line := await asyncio.to_thread(sys.stdin.readline):
            runs = await client.start_many(job, [(f"customer-{number}", number) for number in range(int(line))])
            for _ in runs:
                await _finished.acquire()
            await runs[-1].result()
            print(flush=True)


if __name__ == "__main__":
    asyncio.run(run(sys.argv[1:]))
