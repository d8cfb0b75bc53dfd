"""Compares the 99th percentile of a job's latency with and without ten uploads through the leader."""

import asyncio
import os
import statistics
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, nullcontext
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


def upload_at_once(port: int) -> None:
    os.nice(19)  # Browsers run on other machines.
    list(ThreadPoolExecutor(UPLOADS).map(upload_for_ever, [port] * UPLOADS))


@contextmanager
def uploading(port: int) -> Iterator[None]:
    """The uploads have a process of their own, so that they do not delay the client that measures."""
    process = get_context("spawn").Process(target=upload_at_once, args=(port,))
    process.start()
    try:
        yield
    finally:
        process.kill()


async def p99_ms(has_uploads: bool) -> float:
    async with started(3, Path("build/uploads")) as cluster, Worker(cluster.client, [echo]):
        status = await cluster.whole()
        leader = next(each for each in status.members if each.node == status.leader)
        took = list[float]()
        with uploading(Address.parse(leader.address).port + DEV_PORT_OFFSETS[2]) if has_uploads else nullcontext():
            await asyncio.sleep(2)
            await (await cluster.client.start(echo, "a")).result()
            while sum(took) < SECONDS:
                start = time.monotonic()
                await (await cluster.client.start(echo, "a")).result()
                took.append(time.monotonic() - start)
        stored = sum(each.stat().st_size for each in Path("build/uploads").glob("**/objects/**/*") if each.is_file())
        if has_uploads and stored < UPLOADS * FILE_BYTES:
            raise RuntimeError(f"the uploads have stored only {stored} bytes")
        return statistics.quantiles(took, n=100)[-1] * 1000


def main() -> int:
    with progress(console := Console()) as shown:
        found = run_measurement(alternate("uploads", [True, False], ROUNDS, p99_ms, shown))
    row = tables.Row("p99 of a job, beside ten uploads", "{:.1f} ms", found[True], found[False], RATIO_MAX)
    console.print(Markdown(tables.table(tables.FEATURE_COSTS, [row])))
    return row.is_missed


if __name__ == "__main__":
    sys.exit(main())
