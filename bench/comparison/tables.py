"""Rows that compare a figure with its baseline and its target, and their tables in Markdown."""

import re
import textwrap
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from statistics import median
from typing import Final

from konik.sdk.errors import KonikError

Figures = Mapping[str, float]
"""One sample of one subject."""

MS: Final = "{:.2f} ms"
ROUGH_MS: Final = "{:.1f} ms"
SECONDS: Final = "{:,.1f} s"
MIB: Final = "{:.0f} MiB"
COUNT: Final = "{:,.0f}"
MILLIONS: Final = "{:.2f} million"

LINE_LENGTH: Final = 120


@dataclass(frozen=True)
class Row:
    """One figure of a subject and of its baseline. Both have one value per round, in the same order.

    The target applies to the median of the rounds' ratios, or without a baseline to the median of the values.
    """

    name: str
    format: str
    values: Sequence[float]
    baseline: Sequence[float] = ()
    at_most: float | None = None
    at_least: float | None = None

    @property
    def ratios(self) -> list[float]:
        """The quotients within each round, so that a slow minute affects both sides."""
        return [value / base for value, base in zip(self.values, self.baseline, strict=True)]

    @property
    def is_missed(self) -> bool:
        result = median(self.ratios if self.baseline else self.values)
        if self.at_least is not None:
            return result < self.at_least
        return self.at_most is not None and result > self.at_most

    def cells(self) -> list[str]:
        """Shows the middle round, so that the ratio is the quotient of the two figures."""
        if not self.baseline:
            return [self.name, self.format.format(median(self.values)), "", "", self._verdict()]
        rounds = sorted(zip(self.ratios, self.values, self.baseline, strict=True))
        ratio, *figures = rounds[len(rounds) // 2]
        spread = f" ({rounds[0][0]:.2f}–{rounds[-1][0]:.2f})" if len(rounds) > 1 else ""
        return [self.name, *map(self.format.format, figures), f"{ratio:.2f}{spread}", self._verdict()]

    def _verdict(self) -> str:
        if self.at_most is None and self.at_least is None:
            return ""
        bound = f"≤ {self.at_most:g}" if self.at_least is None else f"≥ {self.at_least:g}"
        return f"{bound}, {'**missed**' if self.is_missed else 'met'}"


@dataclass(frozen=True)
class Metric:
    """Describes a row before it is measured. `figure` is its key in each sample."""

    name: str
    figure: str
    format: str
    at_most: float | None = None
    at_least: float | None = None


def rows_of(
    metrics: Iterable[Metric], samples: Sequence[Figures], baseline: Sequence[Figures] = (), label: str = "{}"
) -> list[Row]:
    """Returns a row for each metric. `label` is the format of its name."""
    return [
        Row(
            label.format(metric.name),
            metric.format,
            [sample[metric.figure] for sample in samples],
            [sample[metric.figure] for sample in baseline],
            metric.at_most,
            metric.at_least,
        )
        for metric in metrics
    ]


def without_targets(rows: Iterable[Row]) -> list[Row]:
    return [replace(row, at_most=None, at_least=None) for row in rows]


def table(heads: Sequence[str], rows: Sequence[Row]) -> str:
    """Returns a table without its empty columns. `heads` are those of the names, the values and the baseline."""
    heads = [*heads, ""][:3]
    columns = zip([*heads, "Ratio (range)", "Target"], *(row.cells() for row in rows), strict=True)
    head, *body = zip(*(column for column in columns if any(column[1:])), strict=True)
    return "\n".join(f"| {' | '.join(line)} |" for line in (head, ["---"] * len(head), *body))


def rewritten(page: str, section: str, table: str, conditions: str = "") -> str:
    """Replaces the text between a section's markers with a table, below the conditions of its measurement.

    Several parts can fill one table. Its other rows stay if only the date of its conditions has changed.
    """
    marked = re.search(rf"<!-- benchmark: {section} -->\n(.*?)<!-- end -->", page, re.DOTALL)
    if marked is None:
        raise KonikError(f"the page has no section between <!-- benchmark: {section} --> and <!-- end -->")
    text = f"{textwrap.fill(conditions, LINE_LENGTH, break_on_hyphens=False)}\n\n{table}".lstrip()
    return f"{page[: marked.start(1)]}\n{_merged(marked[1].strip(), text)}\n\n{page[marked.end(1) :]}"


def _merged(old: str, new: str) -> str:
    old_head, _, old_rows = old.partition("--- |\n")
    head, rule, rows = new.partition("--- |\n")
    if len({re.sub(r"\d{4}-\d\d-\d\d", "", text) for text in (old_head, head)}) > 1:
        return new
    by_name = {row.split("|")[1]: row for row in (*old_rows.splitlines(), *rows.splitlines())}
    return head + rule + "\n".join(by_name.values())
