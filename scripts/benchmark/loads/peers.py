"""The orders that Konik, DBOS and Restate get, and the figures of one sample."""

import asyncio
import os
import random
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from statistics import median

from konik.bench.cluster import child_process
from konik.bench.comparison.tables import Figures
from konik.bench.machine import cpu_stopwatch
from konik.bench.scenarios.orders import IN_FLIGHT, TASKS, Place, place_orders
from scripts.benchmark.versions import in_new_process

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


def with_sizes(load: Figures, stored_bytes: int, compacted_bytes: int) -> Figures:
    """Adds the state's bytes per order, without any log, before and after the system's own compaction."""
    return {**load, "stored_bytes": stored_bytes / load["orders"], "compacted_bytes": compacted_bytes / load["orders"]}


async def measure(start: StartApplication, server_pid: int, orders: int) -> Figures:
    """Runs the application in a new process, and places orders. The server's children count as the server."""
    return await in_new_process(_measure, start, server_pid, orders)


async def _measure(start: StartApplication, server_pid: int, orders: int) -> Figures:
    async with start() as application:
        warm_up = await place_orders(application.place, IN_FLIGHT)

        server_ms = cpu_stopwatch(server_pid, with_children=True)
        own_ms = cpu_stopwatch(os.getpid())
        loaded = await place_orders(application.place, orders)
        await asyncio.sleep(SETTLE_S)
        figures = {"application_cpu_ms": own_ms() / (orders * TASKS), "server_cpu_ms": server_ms() / (orders * TASKS)}

        alone = await place_orders(application.place, ORDERS_ALONE, in_flight=1)
        ids = [*warm_up, *loaded, *alone]
        for id in random.sample(ids, HISTORIES_CHECKED):
            steps = await application.stored_steps(id)
            assert steps >= TASKS, f"the history of {id} has only {steps} steps, so the sizes cannot be compared"
    return figures | {"orders": len(ids), "alone_ms": 1000 * median(alone.values())}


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
