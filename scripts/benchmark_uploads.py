"""Compares the 99th percentile of a job's latency with and without ten uploads, or a flood, at the leader."""

import asyncio
import os
import statistics
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, nullcontext, suppress
from functools import partial
from http.client import HTTPConnection
from multiprocessing import get_context
from pathlib import Path

from rich.console import Console
from rich.markdown import Markdown

from konik.bench.cluster import DEV_PORT_OFFSETS, run_measurement, started
from konik.bench.comparison import tables
from konik.bench.comparison.schedule import alternate
from konik.bench.report import progress
from konik.cluster.config.address import Address
from konik.sdk import Worker, task

RATIO_MAX = 2.0
UPLOADS, FILE_BYTES, CHUNK_BYTES = 10, 20_000_000, 250_000
BYTES_PER_S = 6_250_000
"""Of each upload: 50 Mbit/s."""
FLOOD_CONNECTIONS = 900
SECONDS, ROUNDS = 8, 3


@task
async def echo(text: str) -> str:
    return text


def paced_file() -> Iterator[bytes]:
    start = time.monotonic()
    for sent in range(0, FILE_BYTES, CHUNK_BYTES):
        time.sleep(max(0, start + sent / BYTES_PER_S - time.monotonic()))
        yield bytes(CHUNK_BYTES) if sent else os.urandom(CHUNK_BYTES)


def upload_for_ever(port: int) -> None:
    while True:
        connection = HTTPConnection("127.0.0.1", port)
        connection.request("POST", "/v1/workflows/claim/1/files?filename=scan", paced_file())
        if (status := connection.getresponse().status) != 200:
            raise RuntimeError(f"an upload got the status {status}")


def upload_at_once(client_port: int) -> None:
    list(ThreadPoolExecutor(UPLOADS).map(upload_for_ever, [client_port + DEV_PORT_OFFSETS[2]] * UPLOADS))


async def send_wrong_links(port: int) -> None:
    while True:
        with suppress(OSError):
            reader, writer = await asyncio.open_connection("127.0.0.1", port)
            writer.write(b"GET /guest/form HTTP/1.1\r\nHost: a\r\n\r\n" * 1000)
            while await reader.read(1 << 16):
                pass
            writer.close()


def flood(client_port: int) -> None:
    async def send_all() -> None:
        await asyncio.gather(*(send_wrong_links(client_port + DEV_PORT_OFFSETS[3]) for _ in range(FLOOD_CONNECTIONS)))

    asyncio.run(send_all())


@contextmanager
def running(load: Callable[[int], None], client_port: int) -> Iterator[None]:
    """The load has a process of its own, so that it does not delay the client that measures."""
    process = get_context("spawn").Process(target=load, args=(client_port,))
    process.start()
    os.setpriority(os.PRIO_PROCESS, process.pid or 0, 19)  # Its senders run on other machines.
    try:
        yield
    finally:
        process.kill()


async def p99_ms(load: Callable[[int], None], has_load: bool) -> float:
    async with started(3, Path("build/uploads")) as cluster, Worker(cluster.client, [echo]):
        status = await cluster.whole()
        leader = next(each for each in status.members if each.node == status.leader)
        took = list[float]()
        with running(load, Address.parse(leader.address).port) if has_load else nullcontext():
            await asyncio.sleep(2)
            await (await cluster.client.start(echo, "a")).result()
            while sum(took) < SECONDS:
                start = time.monotonic()
                await (await cluster.client.start(echo, "a")).result()
                took.append(time.monotonic() - start)
        stored = sum(each.stat().st_size for each in Path("build/uploads").glob("**/objects/**/*") if each.is_file())
        if has_load and load is upload_at_once and stored < UPLOADS * FILE_BYTES:
            raise RuntimeError(f"the uploads have stored only {stored} bytes")
        return statistics.quantiles(took, n=100)[-1] * 1000


def main() -> int:
    rows = []
    with progress(console := Console()) as shown:
        for name, load in (("ten uploads", upload_at_once), ("a flood at the public listener", flood)):
            found = run_measurement(alternate(name, [True, False], ROUNDS, partial(p99_ms, load), shown))
            rows.append(tables.Row(f"p99 of a job, beside {name}", "{:.1f} ms", found[True], found[False], RATIO_MAX))
    console.print(Markdown(tables.table(tables.FEATURE_COSTS, rows)))
    return any(row.is_missed for row in rows)


if __name__ == "__main__":
    sys.exit(main())
