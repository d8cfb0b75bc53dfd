"""`make benchmark-queues`: gives Konik, Celery and DBOS's queues the same jobs. See docs/performance.md."""

import asyncio
import os
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import astuple
from functools import partial
from importlib import metadata
from pathlib import Path
from statistics import median
from typing import Annotated, Any

import typer
from celery import Celery
from dbos import DBOS
from rich.console import Console
from rich.markdown import Markdown

from konik.bench.cluster import free_ports, run_measurement, started
from konik.bench.comparison import jobs, tables
from konik.bench.comparison.jobs import Figures, Way
from konik.bench.comparison.schedule import alternate
from konik.bench.report import progress
from scripts.benchmark import OUTPUT, write_manual
from scripts.benchmark_dbos import conditions, in_new_process, postgres
from tests.programs import require

DBOS_POLLING_S = 0.1
COLUMNS = {
    "Tasks per second": "{:,.0f}",
    "CPU per task, servers": "{:.2f} ms",
    "CPU per task, application": "{:.2f} ms",
    "From a start to the task": "{:.1f} ms",
}

# Late acknowledgements let a job survive its worker, and Celery's guide advises a long prefetch for short tasks.
celery = Celery("bench")
celery.conf.update(task_acks_late=True, task_reject_on_worker_lost=True, worker_prefetch_multiplier=64)
celery_job = celery.task(name="job")(jobs.job)
dbos_job = DBOS.workflow()(jobs.job)


async def _in_threads(
    start: Callable[..., Any], result: Callable[[Any], float], pids: Sequence[int], seconds: float
) -> Figures:
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(jobs.CALLERS))
    start_all = jobs.one_by_one(partial(asyncio.to_thread, start))
    return await jobs.measure(start_all, partial(asyncio.to_thread, result), pids, seconds)


async def _with_celery(url: str, pids: Sequence[int], seconds: float) -> Figures:
    os.environ.update(CELERY_BROKER_URL=url, CELERY_RESULT_BACKEND=url, C_FORCE_ROOT="1")
    quiet = ("--without-gossip", "--without-mingle", "--without-heartbeat")
    command = (sys.executable, "-m", "celery", "--quiet", "--app", "scripts.benchmark_queues:celery", "worker", *quiet)
    with _running(command):
        # A result belongs to the connection of the thread that made it.
        return await _in_threads(
            lambda *arguments: celery_job.delay(*arguments).id,
            lambda id: celery.AsyncResult(id).get(jobs.FINISH_MAX_S),
            pids,
            seconds,
        )


async def _with_dbos(url: str, pids: Sequence[int], seconds: float) -> Figures:
    DBOS(config={"name": "bench", "system_database_url": url, "log_level": "WARNING"})
    DBOS.launch()
    try:
        queue = await DBOS.register_queue_async("jobs", polling_interval_sec=DBOS_POLLING_S)
        return await _in_threads(
            partial(queue.enqueue, dbos_job), lambda handle: handle.get_result(polling_interval_sec=0.01), pids, seconds
        )
    finally:
        DBOS.destroy()


@contextmanager
def _running(command: Sequence[str]) -> Iterator[int]:
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
        try:
            yield process.pid
        finally:
            process.terminate()


async def _celery(sync: str, seconds: float) -> Figures:
    with tempfile.TemporaryDirectory(prefix="redis-", dir=OUTPUT) as data:
        port = free_ports(1)
        options = ("--bind", "127.0.0.1", "--port", str(port), "--dir", data, "--appendonly", "yes")
        with _running((require("redis-server"), *options, "--appendfsync", sync)) as pid:
            return await in_new_process(_with_celery, f"redis://127.0.0.1:{port}", [pid], seconds)


async def _dbos(programs: Path, seconds: float) -> Figures:
    with postgres(programs) as (url, pid):
        return await in_new_process(_with_dbos, url, [pid], seconds)


async def _konik(nodes: int, way: Way, seconds: float) -> Figures:
    async with started(nodes, OUTPUT) as cluster:
        addresses, pids = list(cluster.client.servers.addresses), [x.pid for x in (await cluster.figures()).values()]
        return await in_new_process(jobs.with_konik, way, addresses, pids, seconds)


def _text(found: dict[str, list[Figures]], programs: Path) -> str:
    redis = subprocess.check_output([require("redis-server"), "--version"], text=True).split()[2].removeprefix("v=")
    lines = [["Set-up", *COLUMNS]]
    for name, rounds in found.items():
        medians = map(median, zip(*map(astuple, rounds), strict=True))
        lines.append([name, *map(str.format, COLUMNS.values(), medians)])
    return f"{conditions(programs)}\nCelery {metadata.version('celery')}, Redis {redis}.\n\n{tables.markdown(lines)}"


def main(
    programs: Annotated[Path, typer.Argument(exists=True, file_okay=False, help="The folder with initdb and pg_ctl.")],
    rounds: Annotated[int, typer.Option(min=1, help="Samples of each system.")] = 3,
    seconds: Annotated[float, typer.Option(min=1, help=f"A sample has {jobs.JOBS_PER_S} jobs for each.")] = 6,
    write: Annotated[bool, typer.Option("--write", help="Update docs/performance.md.")] = False,
) -> None:
    """Measure standalone tasks, Celery on a new local Redis, and a queue of DBOS on a new local PostgreSQL."""
    OUTPUT.mkdir(parents=True, exist_ok=True)
    subjects = {
        "Celery, Redis syncs each second": partial(_celery, "everysec"),
        "Celery, Redis syncs each write": partial(_celery, "always"),
        "DBOS": partial(_dbos, programs),
        "Konik, one node": partial(_konik, 1, Way.START),
        "Konik, three nodes": partial(_konik, 3, Way.START),
        "Konik, three nodes, `start_many`": partial(_konik, 3, Way.START_MANY),
    }
    console = Console()
    with progress(console) as shown:
        found = run_measurement(alternate("jobs", list(subjects), rounds, lambda name: subjects[name](seconds), shown))
    console.print(Markdown(text := _text(found, programs)))
    if write:
        write_manual({"queues": text})


if __name__ == "__main__":
    typer.run(main)
