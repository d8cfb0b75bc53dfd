"""`make benchmark-dbos`: gives Konik and DBOS the same workflow, in alternating rounds. See docs/performance.md."""

import asyncio
import multiprocessing
import os
import secrets
import shutil
import subprocess
import tempfile
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import asynccontextmanager, contextmanager
from importlib import metadata
from pathlib import Path
from statistics import median
from typing import Annotated, Any, NamedTuple, TypeVar

import typer
import uvloop
from dbos import DBOS
from rich.console import Console
from rich.markdown import Markdown

from konik.bench import machine
from konik.bench.cluster import free_ports, run_measurement, started
from konik.bench.comparison import tables
from konik.bench.comparison.jobs import cpu_s
from konik.bench.comparison.schedule import alternate
from konik.bench.load import STEPS
from konik.bench.report import progress
from konik.bench.workloads import Order, next_order, order, orders
from konik.sdk import Client, Worker
from scripts.benchmark import OUTPUT, write_manual

SUBJECTS = {"DBOS": 0, "Konik, one node": 1, "Konik, three nodes": 3}
"""The Konik nodes of each."""
LINES = (5, 1000)
IN_FLIGHT = 32
RUNS_ALONE = 20
APPLICATION_RATIO_MAX = 1.0

T = TypeVar("T")
RunOnce = Callable[[Order], Awaitable[object]]


class Figures(NamedTuple):
    tasks_per_s: float
    server_cpu_ms: float
    application_cpu_ms: float
    alone_ms: float


ROWS = ("Tasks per second", "CPU per task, servers", "CPU per task, application", "Time per task, one run in flight")
FORMATS = ("{:.0f}", "{:.1f} ms", "{:.1f} ms", "{:.1f} ms")


@DBOS.step()
def dbos_step(value: Order) -> Order:
    value.step += 1
    return value


@DBOS.workflow()
def dbos_orders(key: str, value: Order) -> None:
    for _ in range(STEPS):
        value = dbos_step(value)


@asynccontextmanager
async def _dbos_application(addresses: Sequence[str]) -> AsyncIterator[RunOnce]:
    DBOS(config={"name": "bench", "system_database_url": addresses[0], "log_level": "WARNING"})
    DBOS.launch()
    try:
        with ThreadPoolExecutor(IN_FLIGHT) as threads:
            yield lambda value: asyncio.wrap_future(threads.submit(dbos_orders, value.id, value))
    finally:
        DBOS.destroy()


@asynccontextmanager
async def _konik_application(addresses: Sequence[str]) -> AsyncIterator[RunOnce]:
    async def run(value: Order) -> None:
        await (await client.start(orders, value.id, value)).result()

    async with Client(addresses) as client:
        await orders.register(client)
        async with Worker(client, [next_order]):
            yield run


async def _load(run: RunOnce, pids: Sequence[int], lines: int, seconds: float) -> Figures:
    async def timed_s() -> float:
        value, start = order(secrets.token_hex(8), lines), time.monotonic()
        await run(value)
        return time.monotonic() - start

    async def keep_running(until: float) -> int:
        runs = 0
        while time.monotonic() < until:
            await timed_s()
            runs += 1
        return runs

    await asyncio.gather(*(timed_s() for _ in range(IN_FLIGHT)))  # Opens the connections.
    alone_s = median([await timed_s() for _ in range(RUNS_ALONE)])
    start, servers_s, own_s = time.monotonic(), cpu_s(pids), time.process_time()
    tasks = STEPS * sum(await asyncio.gather(*(keep_running(start + seconds) for _ in range(IN_FLIGHT))))
    passed_s, servers_s, own_s = time.monotonic() - start, cpu_s(pids) - servers_s, time.process_time() - own_s
    return Figures(tasks / passed_s, 1000 * servers_s / tasks, 1000 * own_s / tasks, 1000 * alone_s / STEPS)


async def _application(is_konik: bool, addresses: list[str], pids: list[int], lines: int, seconds: float) -> Figures:
    async with (_konik_application if is_konik else _dbos_application)(addresses) as run:
        return await _load(run, pids, lines, seconds)


def _run(application: Callable[..., Any], *arguments: Any) -> Any:
    return uvloop.run(application(*arguments))


async def in_new_process(application: Callable[..., Awaitable[T]], *arguments: Any) -> T:
    """The CPU time of a new process is that of one system's library."""
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as process:
        return await asyncio.wrap_future(process.submit(_run, application, *arguments))


@contextmanager
def postgres(programs: Path) -> Iterator[tuple[str, int]]:
    """Starts a new server with default settings, and yields its URL and its process id. It refuses to run as root."""
    user, port = "postgres" if os.geteuid() == 0 else None, free_ports(1)
    with tempfile.TemporaryDirectory(prefix="postgres-", dir=OUTPUT) as data:

        def run(program: str, *arguments: str) -> None:
            command = [programs / program, "--pgdata", data, *arguments]
            subprocess.run(command, user=user, cwd=data, check=True, stdout=subprocess.DEVNULL)

        if user:
            shutil.chown(data, user)
        run("initdb", "--username=bench", "--auth=trust")
        run("pg_ctl", "start", "--log=log", f"--options=-p {port} -h 127.0.0.1 -k ''")
        try:
            pid = int(Path(data, "postmaster.pid").read_text().split()[0])
            yield f"postgresql://bench@127.0.0.1:{port}/bench", pid
        finally:
            run("pg_ctl", "stop", "--mode=immediate")


async def _sample(nodes: int, programs: Path, lines: int, seconds: float) -> Figures:
    if not nodes:
        with postgres(programs) as (url, pid):
            return await in_new_process(_application, False, [url], [pid], lines, seconds)
    async with started(nodes, OUTPUT) as cluster:
        pids = [node.pid for node in (await cluster.figures()).values()]
        return await in_new_process(_application, True, list(cluster.client.servers.addresses), pids, lines, seconds)


def conditions(programs: Path) -> str:
    version = subprocess.check_output([programs / "postgres", "--version"], text=True).split()[2]
    return f"{machine.conditions(machine.file_system(OUTPUT))} DBOS {metadata.version('dbos')}, PostgreSQL {version}."


def _text(found: dict[tuple[int, str], list[Figures]], programs: Path) -> str:
    parts = [conditions(programs)]
    for lines in LINES:
        medians = [[median(rounds) for rounds in zip(*found[lines, name], strict=True)] for name in SUBJECTS]
        rows = zip(ROWS, FORMATS, *medians, strict=True)
        cells = [[name, *map(form.format, values)] for name, form, *values in rows]
        parts.append(tables.markdown([[f"An order of {lines:,} lines", *SUBJECTS], *cells]))
    return "\n\n".join(parts)


def main(
    programs: Annotated[Path, typer.Argument(exists=True, file_okay=False, help="The folder with initdb and pg_ctl.")],
    rounds: Annotated[int, typer.Option(min=1, help="Samples of each system.")] = 3,
    seconds: Annotated[float, typer.Option(min=1, help="Seconds of full load per sample.")] = 8,
    write: Annotated[bool, typer.Option("--write", help="Update docs/performance.md.")] = False,
) -> None:
    """Measure Konik, and DBOS on a new local PostgreSQL."""
    OUTPUT.mkdir(parents=True, exist_ok=True)
    console, subjects = Console(), [(lines, name) for lines in LINES for name in SUBJECTS]

    def sample(subject: tuple[int, str]) -> Awaitable[Figures]:
        return _sample(SUBJECTS[subject[1]], programs, subject[0], seconds)

    with progress(console) as shown:
        found = run_measurement(alternate("Konik and DBOS", subjects, rounds, sample, shown))
    console.print(Markdown(text := _text(found, programs)))
    dbos, konik, _ = ([each.application_cpu_ms for each in found[LINES[-1], name]] for name in SUBJECTS)
    row = tables.Row(f"Application CPU per task, {LINES[-1]:,} lines", "{:.1f} ms", konik, dbos, APPLICATION_RATIO_MAX)
    console.print(Markdown(tables.table(("Konik, one node", "DBOS"), [row])))
    if write:
        write_manual({"dbos": text})


if __name__ == "__main__":
    typer.run(main)
