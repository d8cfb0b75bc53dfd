"""Measures workers: their CPU time and memory, their use of a second core, and what idle ones cost a node."""

import asyncio
import re
import sys
import time
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, closing
from functools import partial
from http.client import HTTPConnection
from pathlib import Path
from typing import Any, NamedTuple

import psutil
from rich.progress import Progress

from konik.bench.cluster import DEV_PORT_OFFSETS, started
from konik.bench.comparison import jobs
from konik.bench.comparison.schedule import alternate
from konik.bench.comparison.tables import Row
from konik.sdk import Client, Worker, task
from konik.sdk.transport.channels import host_and_port
from scripts.benchmark import OUTPUT
from scripts.benchmark_dbos import in_new_process
from scripts.queues import celery_tasks, functions, konik_tasks, systems
from tests.releases import history

PROCESSES_CPU_RATIO_MAX = 0.7
THREADS_CPU_RATIO_MAX = 1.05
SECOND_PROCESS_RATIO_MIN = 1.7
CHILD_MEMORY_RATIO_MAX = 1.5
IDLE_RATIO_MAX = 1.5

KONIK = Path(sys.executable).with_name("konik")
PROCESSES = 2
COMPUTATIONS_PER_S = 8
"""The CPU-bound jobs of a sample, for each of its nominal seconds."""
MANY_TASKS, FEW_TASKS = 100, 2
STARTING_MAX = 25
"""How many idle workers register at once, so that their commands share log entries."""
SETTLE_S = 5.0
MIB = 1 << 20


class Settings(NamedTuple):
    rounds: int
    seconds: float
    idle_workers: int


class Cost(NamedTuple):
    """A worker's CPU time for each job, the USS of a process that runs jobs, and the PSS of all its processes."""

    cpu_ms: float
    child_mib: float
    total_mib: float


class Idle(NamedTuple):
    memory_mib: float
    tickets: float


async def compare(settings: Settings, progress: Progress) -> list[Row]:
    rounds, seconds, count = settings
    subjects = {
        "Celery": partial(_celery_cost, seconds),
        "processes": partial(_konik_cost, seconds, KONIK, "--processes", str(PROCESSES)),
        "threads": partial(_konik_cost, seconds, KONIK),
        "release": partial(_konik_cost, seconds, history.release().konik),
    }
    costs = await alternate("workers", list(subjects), rounds, lambda name: subjects[name](), progress)
    rates = await alternate("processes", (2, 1), rounds, partial(_computations_per_s, seconds), progress)
    idle = await alternate("tasks of idle workers", (MANY_TASKS, FEW_TASKS), 1, partial(_idle, count), progress)

    pools = partial(_columns, costs, "processes", "Celery")
    threads = _columns(costs, "threads", "release", "cpu_ms")
    crowds = partial(_columns, idle, MANY_TASKS, FEW_TASKS)
    release = history.NAMES[history.LAST_RELEASE]
    crowd = f"{count} idle workers, {MANY_TASKS} tasks each against {FEW_TASKS}"
    return [
        Row("CPU per job, processes against Celery's prefork", "{:.2f} ms", *pools("cpu_ms"), PROCESSES_CPU_RATIO_MAX),
        Row(f"CPU per job, threads against {release}", "{:.2f} ms", *threads, THREADS_CPU_RATIO_MAX),
        Row(
            "CPU-bound jobs, two processes against one",
            "{:.1f}/s",
            rates[2],
            rates[1],
            ratio_min=SECOND_PROCESS_RATIO_MIN,
        ),
        Row("A child's private memory, against Celery's", "{:.1f} MiB", *pools("child_mib"), CHILD_MEMORY_RATIO_MAX),
        Row("The whole worker's memory (PSS), against Celery's", "{:.0f} MiB", *pools("total_mib")),
        Row(f"A node's memory for {crowd}", "{:.0f} MiB", *crowds("memory_mib"), IDLE_RATIO_MAX),
        Row(f"A node's tickets for {crowd}", "{:,.0f}", *crowds("tickets"), IDLE_RATIO_MAX),
    ]


def _columns(found: Mapping[Any, Sequence[object]], subject: object, baseline: object, field: str) -> list[list[float]]:
    return [[getattr(sample, field) for sample in found[each]] for each in (subject, baseline)]


@asynccontextmanager
async def _konik_worker(konik: Path, *options: str) -> AsyncIterator[tuple[Client, int]]:
    """The node is always this checkout's, so that only the workers differ."""
    async with started(1, OUTPUT) as cluster, asyncio.timeout(jobs.FINISH_MAX_S):
        [address] = cluster.client.servers.addresses
        command = (str(konik), "worker", konik_tasks.__name__, "--server", address, "--log-level", "warning")
        with systems.running((*command, *options)) as pid:
            yield cluster.client, pid


async def _konik_cost(seconds: float, konik: Path, *options: str) -> Cost:
    async with _konik_worker(konik, *options) as (client, pid):
        start_all = jobs.one_by_one(partial(client.start, konik_tasks.job))
        figures = await jobs.measure(start_all, lambda run: run.result(), [pid], seconds)
        return _cost(figures, pid, *await _compute(client, 1))


async def _celery_cost(seconds: float) -> Cost:
    with systems.redis("everysec") as (url, _):  # Celery's client needs it until its process has exited.
        return await in_new_process(_with_celery, url, seconds)


async def _with_celery(url: str, seconds: float) -> Cost:
    with systems.celery_worker(url, "--concurrency", str(PROCESSES)) as pid:
        figures = await systems.with_celery([pid], seconds)
        return _cost(figures, pid, celery_tasks.compute.delay().get(jobs.FINISH_MAX_S))


def _cost(figures: jobs.Figures, parent: int, child: int) -> Cost:
    """The figures have the worker in the place of the servers."""
    processes = [psutil.Process(parent), *psutil.Process(parent).children(recursive=True)]
    total = sum(each.memory_full_info().pss for each in processes)
    return Cost(figures.server_cpu_ms, psutil.Process(child).memory_full_info().uss / MIB, total / MIB)


async def _compute(client: Client, count: int) -> set[int]:
    """Runs CPU-bound jobs, and returns the ids of their processes."""
    return {await run.result() for run in await client.start_many(konik_tasks.compute, [()] * count)}


async def _computations_per_s(seconds: float, processes: int) -> float:
    async with _konik_worker(KONIK, "--processes", str(processes)) as (client, _):
        warm = set[int]()
        while len(warm) < processes:
            warm |= await _compute(client, 2 * processes)
        count, start = round(COMPUTATIONS_PER_S * seconds), time.monotonic()
        await _compute(client, count)
        return count / (time.monotonic() - start)


async def _idle(count: int, tasks: int) -> Idle:
    """The workers share this process, but each has its own connection."""
    served = [task(name=f"idle-{number}")(functions.job) for number in range(tasks)]
    async with started(1, OUTPUT) as cluster, AsyncExitStack() as stack:
        [address] = cluster.client.servers.addresses
        starting = asyncio.Semaphore(STARTING_MAX)

        async def start() -> None:
            async with starting:
                client = await stack.enter_async_context(Client(address))
                worker = await stack.enter_async_context(Worker(client, served))
            async with asyncio.timeout(jobs.FINISH_MAX_S):
                while not worker.is_ready:
                    await asyncio.sleep(jobs.POLL_INTERVAL_S)

        await asyncio.gather(*(start() for _ in range(count)))
        await asyncio.sleep(SETTLE_S)
        return Idle(_gauge(address, "memory_bytes") / MIB, _gauge(address, "polls_waiting"))


def _gauge(address: str, name: str) -> float:
    host, port = host_and_port(address)
    with closing(HTTPConnection(host, port + DEV_PORT_OFFSETS[2], timeout=jobs.FINISH_MAX_S)) as connection:
        connection.request("GET", "/metrics")
        [value] = re.findall(rf"^konik_{name}(?:{{.*}})? (\S+)$", connection.getresponse().read().decode(), re.M)
    return float(value)
