"""Compares the 99th percentile of a job's latency with and without ten uploads, or a flood, at the leader."""

import asyncio
import os
import statistics
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, nullcontext, suppress
from functools import partial
from http.client import HTTPConnection
from multiprocessing import get_context
from pathlib import Path

from konik.bench.cluster import DEV_PORT_OFFSETS, started
from konik.bench.comparison.tables import ROUGH_MS, Figures, Metric
from konik.cluster.config.address import Address
from konik.sdk import Worker, task
from konik.sdk.errors import KonikError
from scripts.benchmark.session import Session

RATIO_MAX = 2.0
UPLOADS = 10
FILE_BYTES = 20_000_000
CHUNK_BYTES = 250_000
BYTES_PER_S = 6_250_000
"""Of each upload: 50 Mbit/s."""
FLOOD_CONNECTIONS = 900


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


def send_flood(client_port: int) -> None:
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


async def sample(directory: Path, seconds: float, load: Callable[[int], None] | None) -> Figures:
    async with started(3, directory) as cluster, Worker(cluster.client, [echo]):
        status = await cluster.whole()
        leader = next(member for member in status.members if member.node == status.leader)
        took = list[float]()
        with running(load, Address.parse(leader.address).port) if load else nullcontext():
            await asyncio.sleep(2)
            await (await cluster.client.start(echo, "a")).result()
            while sum(took) < seconds:
                start = time.monotonic()
                await (await cluster.client.start(echo, "a")).result()
                took.append(time.monotonic() - start)
        stored = sum(file.stat().st_size for file in directory.glob("**/objects/**/*") if file.is_file())
        if load is upload_at_once and stored < UPLOADS * FILE_BYTES:
            raise KonikError(f"the uploads have stored only {stored} bytes; use more --seconds")
        return {"p99_ms": statistics.quantiles(took, n=100)[-1] * 1000}


async def compare(session: Session, rounds: int, seconds: float, load: Callable[[int], None]) -> None:
    measure = partial(sample, session.directory / "uploads", seconds)
    samples = await session.alternate({"With": load, "Without": None}, rounds, measure)
    session.compare(samples, [Metric("A job's latency, p99", "p99_ms", ROUGH_MS, RATIO_MAX)])


async def uploads(session: Session, rounds: int = 3, seconds: float = 8) -> None:
    """A job's latency beside ten uploads to the leader, against none."""
    await compare(session, rounds, seconds, upload_at_once)


async def flood(session: Session, rounds: int = 3, seconds: float = 8) -> None:
    """A job's latency beside a flood at the leader's public listener, against none."""
    await compare(session, rounds, seconds, send_flood)
