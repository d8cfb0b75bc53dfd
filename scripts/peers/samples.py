"""The load that each system gets, and the figures of one sample."""

import asyncio
import multiprocessing
import random
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from concurrent.futures import ProcessPoolExecutor
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from typing import Any

import uvloop

from konik.bench.cluster import child_process
from konik.bench.comparison.jobs import cpu_s
from konik.bench.scenarios.orders import IN_FLIGHT, TASKS, Place, place_orders

HOST = "127.0.0.1"
START_MAX_S = 120.0
ORDERS_ALONE = 50
HISTORIES_CHECKED = 5
SETTLE_S = 1.0
"""The work that a server does after it has answered counts too."""


@dataclass(frozen=True)
class Application:
    """One system's workflow, with its worker. `stored_steps` counts the steps in the history of a run, by its id."""

    place: Place
    stored_steps: Callable[[str], Awaitable[int]]


StartApplication = Callable[[], AbstractAsyncContextManager[Application]]


@dataclass(frozen=True)
class Load:
    """`orders` counts all that the system has stored. CPU times are per task, and `alone_ms` is per order."""

    orders: int
    server_cpu_ms: float
    application_cpu_ms: float
    alone_ms: float


@dataclass(frozen=True)
class Sample:
    """The sizes are those of the state without any log, before and after the system's own compaction."""

    load: Load
    stored_bytes: int
    compacted_bytes: int


async def measure(start: StartApplication, server_pid: int, orders: int) -> Load:
    """Runs the application in a new process, and places orders. The server's children count as the server."""
    return await in_new_process(_measure, start, server_pid, orders)


async def _measure(start: StartApplication, server_pid: int, orders: int) -> Load:
    async with start() as application:
        warm_up = await place_orders(application.place, IN_FLIGHT)

        server_s = cpu_s([server_pid])
        own_s = time.process_time()
        loaded = await place_orders(application.place, orders)
        await asyncio.sleep(SETTLE_S)
        own_s = time.process_time() - own_s
        server_s = cpu_s([server_pid]) - server_s

        alone = await place_orders(application.place, ORDERS_ALONE, in_flight=1)
        ids = [*warm_up, *loaded, *alone]
        for id in random.sample(ids, HISTORIES_CHECKED):
            steps = await application.stored_steps(id)
            assert steps >= TASKS, f"the history of {id} has only {steps} steps, so the sizes cannot be compared"
    tasks = orders * TASKS
    return Load(len(ids), 1000 * server_s / tasks, 1000 * own_s / tasks, 1000 * median(alone.values()))


async def in_new_process[T](application: Callable[..., Awaitable[T]], *arguments: Any) -> T:
    """Runs a coroutine function in a new process, whose CPU time is then that of one system's library."""
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as process:
        return await asyncio.wrap_future(process.submit(_run, application, *arguments))


def _run(application: Callable[..., Any], *arguments: Any) -> Any:
    return uvloop.run(application(*arguments))


@asynccontextmanager
async def server(directory: Path, *command: str | Path) -> AsyncIterator[int]:
    """Runs a server in `directory` during the block, yields its process id, and stops it cleanly."""
    log = directory / "server.log"
    with log.open("ab") as output:
        async with child_process(*command, cwd=directory, stdout=output, stderr=output) as process:
            try:
                yield process.pid
            except Exception as error:
                error.add_note(f"The server's output:\n{log.read_text()}")
                raise
            finally:
                if process.returncode is None:
                    process.terminate()
                await process.wait()
    assert process.returncode == 0, f"{command[0]} exited with {process.returncode}:\n{log.read_text()}"


def allocated_bytes(files: Iterable[Path]) -> int:
    """Returns the disk space that the files occupy."""
    size = sum(file.stat().st_blocks * 512 for file in files)
    assert size, "the server has written none of the files that hold its state"
    return size
