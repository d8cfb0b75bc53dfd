"""Formats the results of fault injection as tables, and writes them between their markers in docs/reliability.md."""

from collections.abc import Iterable, Sequence
from pathlib import Path
from statistics import median

from konik.bench.machine import conditions
from tests.chaos.rounds import Round

DOCUMENT = Path(__file__).parents[2] / "docs" / "reliability.md"
END = "<!-- to here -->"


def fault_table(rounds: Sequence[Round], kinds: Sequence[str]) -> list[str]:
    """Returns a table with a row for each kind of fault: its count, its gaps, and the audits of its rounds.

    "Lost" and "duplicated" count the steady callers' commands. "Violations" counts these and all other violations.
    """
    rows = [
        "| fault | times | unavailable, median | worst | lost | duplicated | violations |",
        "|---|---|---|---|---|---|---|",
    ]
    for kind in kinds:
        gaps = [injection.gap_s for round in rounds for injection in round.injections if injection.fault == kind]
        among = [round for round in rounds if any(injection.fault == kind for injection in round.injections)]
        if gaps:
            lost, twice = sum(round.lost for round in among), sum(round.duplicated for round in among)
            violations = sum(len(round.violations) for round in among)
            rows.append(
                f"| {kind} | {len(gaps)} | {median(gaps):.2f} s | {max(gaps):.2f} s | {lost} | {twice} | {violations} |"
            )
    return rows


def fault_summary(rounds: Sequence[Round]) -> str:
    """Returns the totals for the manual, which takes its times from `make failovers` alone."""
    faults = [injection.fault for round in rounds for injection in round.injections]
    acknowledged, violations = sum(it.acknowledged for it in rounds), sum(len(it.violations) for it in rounds)
    return (
        f"During {len(faults)} faults of {len(set(faults))} kinds, {acknowledged:,} commands were acknowledged: "
        f"{sum(it.lost for it in rounds)} lost, {sum(it.duplicated for it in rounds)} duplicated, "
        f"and {violations} violations in all."
    )


def write(command: str, lines: Iterable[str]) -> None:
    """Replaces the command's earlier table, and states the version, the date and the machine."""
    begin = f"<!-- written by {command} -->"
    before, found, rest = DOCUMENT.read_text().partition(begin)
    assert found, f"{DOCUMENT} has no marker for {command}"
    DOCUMENT.write_text("\n".join([before + begin, conditions(), "", *lines, END]) + rest.partition(END)[2])
