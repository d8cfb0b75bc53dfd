"""The report of a migration or of a change from now on, and its table."""

import shlex
import textwrap
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from itertools import groupby
from operator import attrgetter
from typing import Final, Literal, NamedTuple, override

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.repairs_pb2 import Verdict
from konik.sdk.ids import wf_run_id_text

VERDICTS: Final[dict[int, Literal["same", "recomputed", "differs", "stays"]]] = {
    Verdict.SAME: "same",
    Verdict.RECOMPUTED: "recomputed",
    Verdict.DIFFERS: "differs",
    Verdict.STAYS: "stays",
}

_TEXT_COLUMNS_MAX: Final = 80
"""In the table of a switch, longer texts are wrapped, so that the source lines stay beside them."""


@dataclass(frozen=True, slots=True)
class Finding:
    """One effect of a migration on a run, or one reason against it. It contains no value of the run.

    `place` is a source line, or empty. If `consent` is not empty, the run moves only with it in `accept`.
    """

    text: str
    place: str
    consent: str


@dataclass(frozen=True, slots=True)
class CarriedVariable:
    """What a switch does with one variable. `source` is the statement that gives it its first value, if known."""

    kind: Literal["kept", "recomputed", "new", "dropped"]
    name: str
    place: str
    source: str


@dataclass(frozen=True, slots=True)
class LoopSwitch:
    """What a change from now on does at one loop, whose first line is `source`.

    If it `moves`, a run switches when it begins a round. With `at_first_wait`, so does a run that stands at the first
    wait of a round.
    """

    source: str
    place: str
    moves: bool
    at_first_wait: bool
    findings: tuple[Finding, ...]
    variables: tuple[CarriedVariable, ...]


@dataclass(frozen=True, slots=True)
class MigrationGroup:
    """The runs of one workflow for which a migration has the same findings. `samples` has the ids of up to three.

    With the `verdict` "same" or "recomputed", the new code would have taken the same steps, and the runs move. With
    "differs", they move only if every finding is accepted. With "stays", they cannot move. The number of groups is
    limited, and further runs are counted in groups without findings.

    With `from_now_on`, a group has the live runs of one `version`, and no samples. `moves` says that they will switch
    at one of the `loops`, and `findings` includes those of the loops. With `has_more`, `runs` is a lower bound.
    Runs without loops move if they restart. Otherwise "same" says that they need no switch: they neither move nor stay.
    """

    workflow: str
    verdict: Literal["same", "recomputed", "differs", "stays"]
    moves: bool
    findings: tuple[Finding, ...]
    runs: int
    samples: tuple[str, ...]
    version: str = ""
    has_more: bool = False
    loops: tuple[LoopSwitch, ...] = ()


@dataclass(frozen=True, slots=True)
class MigrationReport:
    """What a migration has done, or in a dry run would do. `str(report)` is the table that `konik migrate` prints.

    Runs that already have the version are not counted. `could_switch` names the workflows with runs that stay, but that
    `from_now_on` could reach. `warnings` says if runs that stay will switch to other code, and what to do.
    """

    groups: tuple[MigrationGroup, ...] = ()
    could_switch: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()

    @property
    def moved(self) -> int:
        """The number of runs that move, or that will switch."""
        return sum(each.runs for each in self.groups if each.moves)

    @property
    def stayed(self) -> int:
        """The number of runs that keep their version, except those that need no switch."""
        return sum(each.runs for each in self.groups if stays(each))

    @override
    def __str__(self) -> str:
        return table(self)


def stays(group: MigrationGroup) -> bool:
    return not group.moves and not (group.version and group.verdict == "same")


def group_of(workflow: str, verdict: Verdict, runs: int, samples: Iterable[WfRunId]) -> MigrationGroup:
    kind, ids = VERDICTS.get(verdict.kind, "stays"), tuple(map(wf_run_id_text, samples))
    return MigrationGroup(workflow, kind, verdict.moves, findings_of(verdict), runs, ids)


def findings_of(verdict: Verdict) -> tuple[Finding, ...]:
    """The worst findings come first, because they decide."""
    found = sorted(verdict.findings, key=lambda each: -each.kind)
    return tuple(Finding(each.text, each.place, each.consent) for each in found)


class _Row(NamedTuple):
    runs: str
    text: str
    place: str = ""
    consent: str = ""


def table(report: MigrationReport, *, has_samples: bool = False) -> str:
    """Formats the report with a line for each finding. If it covers several workflows, each gets a heading."""
    if any(each.version for each in report.groups):
        return _switch_table(report.groups)
    workflows = [(name, list(groups)) for name, groups in groupby(report.groups, attrgetter("workflow"))]
    lines = list[str]()
    for name, groups in workflows:
        lines += [f"{name}:"] if len(workflows) > 1 else []
        lines += _aligned([row for each in groups for row in _rows(each, each is groups[0], has_samples)])
        if name in report.could_switch:
            lines += [
                "  If their past was right, runs that stay can take the new code at the next round of their loop.",
                f"  Deploy with --from-now-on instead, or run `konik migrate {name} --from-now-on` after the deploy.",
            ]
    lines += (f"warning: {each}" for each in report.warnings)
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


def _switch_table(groups: tuple[MigrationGroup, ...]) -> str:
    """A heading names the version only if its workflow has live runs in several."""
    names, rows = [each.workflow for each in groups], list[tuple[str, str]]()
    for group in groups:
        title = f"{group.workflow} {group.version}" if names.count(group.workflow) > 1 else group.workflow
        rows += _version_rows(group, title)
    width = max((len(text) for text, place in rows if place), default=0)
    return "\n".join(f"{text:{width}}    {place}".rstrip() for text, place in rows)


def _version_rows(group: MigrationGroup, title: str) -> Iterator[tuple[str, str]]:
    """Yields each line's text and place."""
    is_one = group.runs == 1
    runs = f"{title}: {'more than ' if group.has_more else ''}{group.runs:,} {'run' if is_one else 'runs'}"
    loops = sorted(group.loops, key=lambda each: each.moves != group.moves)
    shown = {finding for loop in loops for finding in loop.findings}
    others = [each for each in group.findings if each not in shown]
    if group.verdict == "differs" and any(each.consent for each in others):
        yield f"{runs} {'needs' if is_one else 'need'} a consent before the change", ""
        loops, others = [each for each in loops if not each.moves], [each for each in others if each.consent]
    elif stays(group):
        yield f"{runs} {'keeps' if is_one else 'keep'} the old code", ""
    elif not group.moves:
        yield f"{runs} {'needs' if is_one else 'need'} no switch", ""
    elif not loops:
        yield f"{runs} {'takes' if is_one else 'take'} the new code at the next `restart`", ""
    for loop in loops:
        if not loop.moves:
            lead = "  no run switches at"
        elif not group.moves:
            lead = "  except for those that begin another round of"
        elif loop is loops[0]:
            lead = f"{runs} {'takes' if is_one else 'take'} the new code at the next round of"
        else:
            lead = "  or at the next round of"
        yield f"{lead} `{loop.source}`", loop.place
        yield from _loop_rows(loop)
    yield from _finding_rows(others, is_possible=not stays(group), are_accepted=group.verdict != "differs")


def _loop_rows(loop: LoopSwitch) -> Iterator[tuple[str, str]]:
    for kind in ("kept", "recomputed", "new", "dropped"):
        variables = [each for each in loop.variables if each.kind == kind]
        if kind in ("kept", "dropped"):
            yield from _labelled(kind, ", ".join(each.name for each in variables))
        else:
            for each in variables:
                yield from _labelled(kind, each.source if kind == "new" and each.source else each.name, each.place)
    # A loop that only lacks a consent has no obstacles, so its other findings are notes.
    is_possible = loop.moves or any(each.consent for each in loop.findings)
    yield from _finding_rows(loop.findings, is_possible=is_possible, are_accepted=loop.moves)
    if loop.moves and loop.at_first_wait:
        yield from _labelled("note", "runs that stand at the round's first wait switch there")


def _finding_rows(findings: Iterable[Finding], *, is_possible: bool, are_accepted: bool) -> Iterator[tuple[str, str]]:
    for finding in findings:
        if not finding.consent:
            yield from _labelled("note" if is_possible else "because", finding.text, finding.place)
        elif are_accepted:
            yield from _labelled("accepted", finding.text, finding.place)
        else:
            yield from _labelled("because", finding.text, finding.place)
            yield from _labelled("", f"(--accept {shlex.quote(finding.consent)})")


def _labelled(label: str, text: str, place: str = "") -> Iterator[tuple[str, str]]:
    """Yields nothing for an empty text."""
    for line in textwrap.wrap(text, _TEXT_COLUMNS_MAX, break_long_words=False, break_on_hyphens=False):
        yield f"  {label:13}{line}", place
        label = place = ""
