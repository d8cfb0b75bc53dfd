"""`make benchmark-queues`: gives Konik and Celery the same jobs. See docs/performance.md."""

from collections.abc import Sequence
from typing import Annotated

import typer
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
from scripts.peers.samples import in_new_process
from scripts.queues import systems

THROUGHPUT_RATIO_MIN = 1.3


async def _with_celery(url: str, pids: Sequence[int], seconds: float) -> Figures:
    with systems.celery_worker(url):
        return await systems.with_celery(pids, seconds)


async def _celery(seconds: float) -> Figures:
    with systems.redis() as (url, pid):
        return await in_new_process(_with_celery, url, [pid], seconds)


async def _konik(seconds: float) -> Figures:
    async with started(3, OUTPUT) as cluster:
        addresses, pids = list(cluster.client.servers.addresses), [x.pid for x in (await cluster.figures()).values()]
        return await in_new_process(jobs.with_konik, Way.START, addresses, pids, seconds)


def main(
    rounds: Annotated[int, typer.Option(min=1, help="Samples of each system.")] = 3,
    seconds: Annotated[float, typer.Option(min=1, help=f"A sample has {jobs.JOBS_PER_S} jobs for each.")] = 6,
    write: Annotated[bool, typer.Option("--write", help="Update docs/performance.md.")] = False,
) -> None:
    """Compare jobs on three nodes with Celery on a new local Redis. The exit code is 1 if the target is missed."""
    OUTPUT.mkdir(parents=True, exist_ok=True)
    console, subjects = Console(), {"Konik": _konik, "Celery": _celery}
    with progress(console) as shown:
        found = run_measurement(alternate("jobs", list(subjects), rounds, lambda name: subjects[name](seconds), shown))

    def both(figure: str) -> tuple[list[float], list[float]]:
        own, base = ([getattr(each, figure) for each in found[name]] for name in subjects)
        return own, base

    rows = [
        Row("Celery: jobs per second", "{:,.0f}", *both("tasks_per_s"), ratio_min=THROUGHPUT_RATIO_MIN),
        Row("Celery: server CPU per job", "{:.2f} ms", *both("server_cpu_ms")),
        Row("Celery: application CPU per job", "{:.2f} ms", *both("application_cpu_ms")),
    ]
    console.print(Markdown(tables.table(tables.PEERS, rows)))
    if write:
        write_manual({"peers": tables.section(tables.PEERS, rows, machine.file_system(OUTPUT))})
    if any(row.is_missed for row in rows):
        raise typer.Exit(1)


if __name__ == "__main__":
    typer.run(main)
