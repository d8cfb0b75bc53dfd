"""Runs sagas until its standard input closes. It runs under a release: `load.py ADDRESSES PAUSE_SECONDS`.

Prints a line for each finished run, and exits with an error at the first failed call or wrong result.
"""

import asyncio
import itertools
import sys
from datetime import timedelta

from konik.sdk import Client, Failure, Worker, parallel, task, undo, workflow

CALLERS = 4
cancelled = set()


class SoldOut(Failure): ...


@task(retries=5, timeout=timedelta(seconds=5))
def book(what: str) -> str:
    if what.endswith("7-hotel"):
        raise SoldOut
    return what


@task(retries=5, timeout=timedelta(seconds=5))
def cancel(what: str) -> None:
    cancelled.add(what)


@workflow
def trip(name: str) -> str:
    flight = book(f"{name}-flight")
    undo(cancel, flight)
    with parallel():
        hotel = book(f"{name}-hotel")
        car = book(f"{name}-car")
    return f"{flight} {hotel} {car}"


@workflow
def holiday(name: str) -> str:
    try:
        return trip(name)
    except SoldOut:
        return "at home"


async def call(client, numbers, stopped):
    while not stopped.done():
        name = str(next(numbers))
        result = await (await client.start(holiday, name)).result()
        if name.endswith("7"):
            assert result == "at home" and f"{name}-flight" in cancelled, (name, result)
        else:
            assert result == f"{name}-flight {name}-hotel {name}-car", (name, result)
        print(name, flush=True)
        await asyncio.sleep(float(sys.argv[2]))


async def main(addresses):
    stopped, numbers = asyncio.ensure_future(asyncio.to_thread(sys.stdin.read)), itertools.count()
    async with Client(addresses) as client:
        await holiday.register(client)
        worker = Worker(client, [book, cancel])
        working = asyncio.create_task(worker.run())
        await asyncio.gather(*(call(client, numbers, stopped) for _ in range(CALLERS)))
        worker.stop()
        await working


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1]))
