"""`make benchmark-queues`: gives Konik, Celery and DBOS's queues the same jobs. See docs/performance.md."""

import subprocess
from collections.abc import Sequence
from dataclasses import astuple
from enum import StrEnum
from functools import partial
from importlib import metadata
from pathlib import Path
from statistics import median
from typing import Annotated

import typer
from dbos import DBOS
from rich.console import Console
from rich.markdown import Markdown

from konik.bench import machine
from konik.bench.cluster import run_measurement, started
from konik.bench.comparison import jobs, tables
from konik.bench.comparison.jobs import Figures, Way
from konik.bench.comparison.schedule import alternate
from konik.bench.comparison.tables import Row
from konik.bench.report import progress
from scripts.benchmark import OUTPUT, write_manual
from scripts.benchmark_dbos import conditions, in_new_process, postgres
from scripts.queues import commands, systems, workers
from tests.programs import require

THROUGHPUT_RATIO_MIN = 1.3
KONIK, CELERY = "Konik, three nodes", "Celery, Redis syncs each write"
DBOS_POLLING_S = 0.1
COLUMNS = {
    "Tasks per second": "{:,.0f}",
    "CPU per task, servers": "{:.2f} ms",
    "CPU per task, application": "{:.2f} ms",
    "From a start to the task": "{:.1f} ms",
}

dbos_job = DBOS.workflow()(jobs.job)


class Part(StrEnum):
    SYSTEMS = "systems"
    CELERY = "celery"
    COMMANDS = "commands"
    WORKERS = "workers"


async def _with_dbos(url: str, pids: Sequence[int], seconds: float) -> Figures:
    DBOS(config={"name": "bench", "system_database_url": url, "log_level": "WARNING"})
    DBOS.launch()
    try:
        queue = await DBOS.register_queue_async("jobs", polling_interval_sec=DBOS_POLLING_S)
        return await systems.in_threads(
            partial(queue.enqueue, dbos_job), lambda handle: handle.get_result(polling_interval_sec=0.01), pids, seconds
        )
    finally:
        DBOS.destroy()


async def _with_celery(url: str, pids: Sequence[int], seconds: float) -> Figures:
    with systems.celery_worker(url):
        return await systems.with_celery(pids, seconds)


async def _celery(sync: str, seconds: float) -> Figures:
    with systems.redis(sync) as (url, pid):
        return await in_new_process(_with_celery, url, [pid], seconds)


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


def _compare_systems(console: Console, programs: Path | None, rounds: int, seconds: float, write: bool) -> list[Row]:
    """Without PostgreSQL's programs, it measures only the two set-ups whose ratio it returns."""
    subjects = {
        "Celery, Redis syncs each second": partial(_celery, "everysec"),
        CELERY: partial(_celery, "always"),
        "DBOS": partial(_dbos, programs),
        "Konik, one node": partial(_konik, 1, Way.START),
        KONIK: partial(_konik, 3, Way.START),
        "Konik, three nodes, `start_many`": partial(_konik, 3, Way.START_MANY),
    }
    names = list(subjects) if programs else [CELERY, KONIK]
    with progress(console) as shown:
        found = run_measurement(alternate("jobs", names, rounds, lambda name: subjects[name](seconds), shown))
    if programs:
        console.print(Markdown(text := _text(found, programs)))
        if write:
            write_manual({"queues": text})
    own, base = ([each.tasks_per_s for each in found[name]] for name in (KONIK, CELERY))
    name = "Jobs per second, three nodes against one Redis that syncs each write"
    return [Row(name, "{:,.0f}", own, base, ratio_min=THROUGHPUT_RATIO_MIN)]


def _ratios(rows: Sequence[Row]) -> str:
    heading = f"{machine.conditions(machine.file_system(OUTPUT))} Celery {metadata.version('celery')}."
    return f"{heading}\n\n{tables.table(('Result', 'Baseline'), rows)}"


def main(
    programs: Annotated[Path, typer.Argument(help="The folder with initdb and pg_ctl, for `systems`.")] = Path(),
    part: Annotated[Part | None, typer.Option(help="Run only this part.")] = None,
    rounds: Annotated[int, typer.Option(min=1, help="Samples of each system.")] = 3,
    seconds: Annotated[float, typer.Option(min=1, help=f"A sample has {jobs.JOBS_PER_S} jobs for each.")] = 6,
    idle_workers: Annotated[int, typer.Option(min=1, help="The workers that wait at one node.")] = 200,
    write: Annotated[bool, typer.Option("--write", help="Update docs/performance.md.")] = False,
) -> None:
    """Compare jobs with Celery on a new local Redis, and with a queue of DBOS on a new local PostgreSQL.

    Only the part `systems` needs PostgreSQL, and `celery` is two of its rows. The exit code is 1 if a target is missed.
    """
    OUTPUT.mkdir(parents=True, exist_ok=True)
    console, missed = Console(), list[str]()

    def report(section: str, rows: Sequence[Row]) -> None:
        console.print(Markdown(_ratios(rows)))
        missed.extend(row.name for row in rows if row.is_missed)
        if write:
            write_manual({section: _ratios(tables.without_targets(rows))})

    if part in (None, Part.SYSTEMS):
        if not (programs / "initdb").exists():
            raise typer.BadParameter(f"{programs} has no initdb; name PostgreSQL's folder, or choose another --part")
        report("celery", _compare_systems(console, programs, rounds, seconds, write))
    if part is Part.CELERY:
        report("celery", _compare_systems(console, None, rounds, seconds, write))
    if part in (None, Part.COMMANDS):
        with progress(console) as shown:
            report("celery", run_measurement(commands.compare(rounds, shown)))
    if part in (None, Part.WORKERS):
        with progress(console) as shown:
            report("workers", run_measurement(workers.compare(workers.Settings(rounds, seconds, idle_workers), shown)))
    if missed:
        typer.echo(f"Missed targets: {'; '.join(missed)}", err=True)
        raise typer.Exit(1)


if __name__ == "__main__":
    typer.run(main)
