"""`make benchmark-disk`: compares the state's size, and what depends on it, with the last release."""

import json
import shutil
import sys
import tempfile
from functools import partial
from operator import itemgetter
from pathlib import Path
from typing import Annotated

import typer
from rich.console import Console
from rich.markdown import Markdown
from rich.progress import Progress

from konik.bench import machine
from konik.bench.cluster import output_of, run_measurement
from konik.bench.comparison import tables
from konik.bench.comparison.schedule import VERSIONS, alternate
from konik.bench.comparison.servers import Subject
from konik.bench.report import progress
from scripts.benchmark import OUTPUT
from scripts.disk.clones import Originals
from tests.releases import history

SAMPLES = Path(__file__).with_name("disk") / "samples.py"
STATE = Path("node-1", "state.lmdb")

Measure = tuple[str, str, str, float]
"""A row's name, its figure in a sample, its format, and the highest ratio to the release."""

CPU: Measure = "server CPU per task", "cpu", "{:.2f} ms", 1.1
WRITTEN: Measure = "bytes written per task", "written", "{:,.0f}", 0.6
MEMORY: Measure = "the node's memory", "memory", "{:.0f} MiB", 1.1
P99: Measure = "an order's time, p99", "p99", "{:.0f} ms", 1.5
FILE: Measure = "the state's bytes per run", "file", "{:,.0f}", 0.2
READS: list[Measure] = [
    ("a cold run's history", "history", "{:.1f} ms", 1.5),
    ("a page of a search", "search", "{:.1f} ms", 1.5),
    ("a bulk deletion, per run", "deletion", "{:.1f} ms", 1.5),
]
OPERATIONS: list[Measure] = [
    measure
    for name in ("backup", "replacement", "split")
    for measure in (
        (f"a {name}", name, "{:.1f} s", 0.5),
        (f"callers during a {name}, p99", f"{name}: callers' p99", "{:.0f} ms", 1.5),
    )
]

OTHER_RUNS = {"ten_tasks": ("runs of ten tasks", 4), "jobs": ("jobs", 1), "approvals": ("approvals", 2)}
"""The samples that start from an empty state, with their names, and what the number of orders is divided by."""


class Comparison:
    """Each version has one node, whose data directory grows from sample to sample."""

    def __init__(self, directory: Path, shown: Progress) -> None:
        self._directory, self._shown = directory, shown
        self._pythons = {Subject.RELEASE: history.release().python, Subject.CHECKOUT: sys.executable}
        self.rows: list[tables.Row] = []

    async def measure(self, title: str, sample: str, count: int, rounds: int, measures: list[Measure]) -> None:
        found = await alternate(title, VERSIONS, rounds, partial(self._sample, sample, count), self._shown)
        rows = [
            tables.Row(
                f"{title}: {name}",
                format,
                [*map(itemgetter(figure), found[Subject.CHECKOUT])],
                [*map(itemgetter(figure), found[Subject.RELEASE])],
                ratio_max,
            )
            for name, figure, format, ratio_max in measures
        ]
        self.rows += rows
        for row in rows:
            self._shown.console.print(*row.cells(), sep="; ", highlight=False, soft_wrap=True)

    async def _sample(self, sample: str, count: int, version: Subject) -> dict[str, float]:
        directory = self._directory / version
        directory.mkdir(exist_ok=True)
        figures: dict[str, float] = json.loads(
            await output_of(self._pythons[version], SAMPLES, sample, directory, count)
        )
        shutil.rmtree(directory / "restored", ignore_errors=True)
        return figures

    async def run(self, orders: int, copied: int, large: int, rounds: int) -> None:
        for sample, (name, share) in OTHER_RUNS.items():
            await self.measure(f"{orders // share:,} {name}", sample, orders // share, 1, [FILE, WRITTEN, CPU])
            for version in VERSIONS:
                shutil.rmtree(self._directory / version)
        await self.measure(f"{orders:,} orders", "sagas", orders, 1, [FILE, WRITTEN, CPU, MEMORY, P99])
        originals = [Originals(self._directory / version / STATE) for version in VERSIONS]
        self._multiply(originals, copied - 1)
        await self.measure(f"{copied * orders:,} orders", "operations", 0, 1, OPERATIONS)
        self._multiply(originals, large - copied)
        stored, count = f"{large * orders:,} orders", orders // 10
        await self.measure(f"Orders beside {stored}", "sagas", count, rounds, [CPU, WRITTEN, MEMORY, P99])
        await self.measure(f"Ten tasks beside {stored}", "ten_tasks", count // 2, rounds, [CPU, WRITTEN])
        await self.measure(f"Jobs beside {stored}", "jobs", 3 * count, rounds, [CPU, WRITTEN])
        await self.measure(stored, "reads", count, rounds, READS)

    def _multiply(self, originals: list[Originals], copies: int) -> None:
        for of_version in originals:
            bar = self._shown.add_task("cloning orders", total=1, now="")
            for share in of_version.add_clones(copies):
                self._shown.update(bar, completed=share)
            self._shown.remove_task(bar)


def main(
    orders: Annotated[int, typer.Option(min=1_000, help="The orders that each node really runs.")] = 20_000,
    copied: Annotated[int, typer.Option(min=1, help="The multiple of them that is backed up and split.")] = 2,
    large: Annotated[int, typer.Option(min=1, help="The multiple of them in the large state.")] = 10,
    rounds: Annotated[int, typer.Option(min=1, help="Rounds on the large state.")] = 3,
) -> None:
    """Measure this checkout and the last release. It needs 15 GB of disk, and exits with 1 if a target is missed."""
    if large < copied:
        raise typer.BadParameter(f"it must be at least --copied, which is {copied}", param_hint="--large")
    OUTPUT.mkdir(parents=True, exist_ok=True)
    console = Console()
    console.print(machine.conditions(machine.file_system(OUTPUT)))
    with tempfile.TemporaryDirectory(prefix="disk-", dir=OUTPUT) as directory, progress(console) as shown:
        comparison = Comparison(Path(directory), shown)
        run_measurement(comparison.run(orders, copied, large, rounds))
    console.print(Markdown(tables.table(("This checkout", history.NAMES[history.LAST_RELEASE]), comparison.rows)))
    raise typer.Exit(any(row.is_missed for row in comparison.rows))


if __name__ == "__main__":
    typer.run(main)
