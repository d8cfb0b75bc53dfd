"""What every part does: it alternates its subjects, reports its rows, and writes them into the manual."""

import json
from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, nullcontext
from dataclasses import asdict
from pathlib import Path

from rich.console import Console
from rich.markdown import Markdown
from rich.progress import Progress

from konik.bench import machine
from konik.bench.comparison import tables
from konik.bench.comparison.tables import Figures, Metric, Row
from konik.bench.rounds import alternate

ROOT = Path(__file__).parents[2]
PAGE = ROOT / "docs" / "performance.md"
README = ROOT / "README.md"

FEATURES = ("Metric", "With", "Without")
PEERS = ("Metric", "Konik", "The peer")
"""The heads of the manual's two tables that several parts fill."""


class Session:
    """One run of the benchmark. The parts keep their data below `directory`."""

    def __init__(self, directory: Path, console: Console, writes_manual: bool = False) -> None:
        directory.mkdir(parents=True, exist_ok=True)
        self.directory = directory.resolve()
        self.console = console
        self.conditions = machine.conditions(machine.file_system(directory))
        self.results_file = self.directory / "results.json"
        self.part = ""
        self.progress = Progress(disable=True)
        self.missed: list[str] = []
        self._writes_manual = writes_manual
        self._results = defaultdict[str, list[object]](list)

    async def alternate[Subject](
        self,
        subjects: Mapping[str, Subject],
        rounds: int,
        measure: Callable[[Subject], Awaitable[Figures]],
        around_round: Callable[[], AbstractAsyncContextManager[object]] = nullcontext,
    ) -> dict[str, list[Figures]]:
        """Returns the samples of each subject by its name, and logs each as soon as it is taken."""

        async def sample(name: str) -> Figures:
            figures = await measure(subjects[name])
            self.log(f"{name}: {', '.join(f'{figure} {value:,.2f}' for figure, value in figures.items())}")
            return figures

        samples = await alternate(self.part, subjects, rounds, sample, self.progress, around_round)
        self._results[self.part].append({"samples": samples})
        return samples

    def log(self, text: str) -> None:
        self.console.print(f"{self.part}: {text}", markup=False, highlight=False, soft_wrap=True)

    def compare(self, samples: Mapping[str, Sequence[Figures]], metrics: Iterable[Metric], label: str = "{}") -> None:
        """Reports the first of two subjects against the second."""
        subject, baseline = samples.values()
        self.report(("Metric", *samples), tables.rows_of(metrics, subject, baseline, label))

    def report(self, heads: Sequence[str], rows: Sequence[Row]) -> None:
        """Prints a table with its targets, and saves the results so far."""
        self.console.print(Markdown(tables.table(heads, rows)))
        self.missed += [f"{self.part}: {row.name} ({' against '.join(heads[1:])})" for row in rows if row.is_missed]
        self._results[self.part].append({"heads": heads, "rows": list(map(asdict, rows))})
        self.results_file.write_text(json.dumps(self._results, indent=2) + "\n")

    def write(
        self,
        section: str,
        heads: Sequence[str],
        rows: Sequence[Row],
        in_readme: bool = False,
        with_conditions: bool = True,
    ) -> None:
        """With --write, puts the rows between the section's markers, without their targets."""
        if self._writes_manual:
            page = README if in_readme else PAGE
            table = tables.table(heads, tables.without_targets(rows))
            conditions = self.conditions if with_conditions else ""
            page.write_text(tables.rewritten(page.read_text(), section, table, conditions))
