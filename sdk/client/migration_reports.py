"""The report of a migration, and its table."""

import shlex
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import groupby
from operator import attrgetter
from typing import Literal, NamedTuple


@dataclass(frozen=True, slots=True)
class Finding:
    """One effect of a migration on a run, or one reason against it. It contains no value of the run.

    `place` is a source line, or empty. If `consent` is not empty, the run moves only with it in `accept`.
    """

    text: str
    place: str
    consent: str


@dataclass(frozen=True, slots=True)
class MigrationGroup:
    """The runs of one workflow for which a migration has the same findings. `samples` has the ids of up to three.

    With the `verdict` "same" or "recomputed", the new code would have taken the same steps, and the runs move. With
    "differs", they move only if every finding is accepted. With "stays", they cannot move. The number of groups is
    limited, and further runs are counted in groups without findings.
    """

    workflow: str
    verdict: Literal["same", "recomputed", "differs", "stays"]
    moves: bool
    findings: tuple[Finding, ...]
    runs: int
    samples: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class MigrationReport:
    """What a migration has done, or in a dry run would do. `str(report)` is the table that `konik migrate` prints.

    Runs that already have the version are not counted.
    """

    groups: tuple[MigrationGroup, ...] = ()

    @property
    def moved(self) -> int:
        """The number of runs that move."""
        return sum(each.runs for each in self.groups if each.moves)

    @property
    def stayed(self) -> int:
        """The number of runs that keep their version."""
        return sum(each.runs for each in self.groups if not each.moves)

    def __str__(self) -> str:
        return table(self)


class _Row(NamedTuple):
    runs: str
    text: str
    place: str = ""
    consent: str = ""


def table(report: MigrationReport, *, has_samples: bool = False) -> str:
    """Formats the report with a line for each finding. If it covers several workflows, each gets a heading."""
    workflows = [(name, list(groups)) for name, groups in groupby(report.groups, attrgetter("workflow"))]
    lines = list[str]()
    for name, groups in workflows:
        lines += [f"{name}:"] if len(workflows) > 1 else []
        lines += _aligned([row for each in groups for row in _rows(each, each is groups[0], has_samples)])
    return "\n".join(lines) or "  no run needs to move"


def _aligned(rows: list[_Row]) -> list[str]:
    runs, places = max(len(row.runs) for row in rows), max(len(row.place) for row in rows)
    texts = max((len(row.text) for row in rows if row.place or row.consent), default=0)
    return [f"  {row.runs:>{runs}} {row.text:{texts}}   {row.place:{places}}   {row.consent}".rstrip() for row in rows]


def _rows(group: MigrationGroup, is_first: bool, has_samples: bool) -> Iterator[_Row]:
    is_one, runs = group.runs == 1, f"{group.runs:,}"
    lead = ("move" if group.moves else "stay") + ("s" if is_one else "")
    if is_first:
        lead = f"{'run' if is_one else 'runs'} {lead}"
    if group.verdict == "same":
        yield _Row(runs, f"{lead} unchanged")
    elif not group.findings:
        yield _Row(runs, f"{lead}, {'with other changes' if group.moves else 'for other reasons'}")
    else:
        lead += ":" if not group.moves else ", although" if group.verdict == "differs" else ", and"
    for finding in group.findings:
        text = finding.text
        if not is_one and text.startswith("it has "):
            text = f"they have {text.removeprefix('it has ')}"
        can_accept = finding.consent and group.verdict == "differs" and not group.moves
        yield _Row(
            runs, f"{lead} {text}", finding.place, f"(--accept {shlex.quote(finding.consent)})" if can_accept else ""
        )
        runs, lead = "", "  and"
    if has_samples and group.samples:
        yield _Row("", f"  {'such as ' if group.runs > len(group.samples) else ''}{', '.join(group.samples)}")
