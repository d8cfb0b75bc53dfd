"""Measures what the project promises, compares it with the bars, and writes docs/performance.md.

usage: python scripts/bars.py [--quick]

Each figure comes from a command that anybody can run; the commands stand in the document. Exit code 1 if a bar is
missed. --quick is for tests: it measures for a shorter time, allows times to be twice the bar, since tests share their
machine, and writes nothing.
"""

import json
import subprocess
import sys
import tempfile
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from statistics import median
from typing import Any

ROOT = Path(__file__).parents[1]
PROGRAMS = ROOT / ".venv" / "bin"
DOCUMENT = ROOT / "docs" / "performance.md"

Figures = dict[str, Any]


@dataclass(frozen=True)
class Bar:
    """One promise: what it is, how it reads from a report, and what it may be at most."""

    what: str
    read: Callable[[Figures], float]
    at_most: float
    unit: str = ""
    """Of what is measured in time; counts have none."""


@dataclass(frozen=True)
class Measurement:
    """One command with the bars that its report has to keep, if there are any."""

    title: str
    arguments: tuple[str, ...]
    size: tuple[str, ...]
    """How much is measured: more arguments, in place of which --quick has those of `quick`."""
    quick: tuple[str, ...]
    bars: tuple[Bar, ...] = ()

    def command(self, quick: bool = False) -> str:
        return " ".join(("konik", "bench", *self.arguments, *(self.quick if quick else self.size)))


def case(name: str, title: str, rounds: int) -> Measurement:
    return Measurement(title, ("case", name, "--nodes", "3"), ("--rounds", str(rounds)), ("--rounds", "1"))


def beside(flood: str) -> Bar:
    return Bar(
        f"answers beside a flood of {flood}, p99, in times of those without it",
        lambda r: r["answers_ms"][f"beside {flood}"]["p99"] / r["answers_ms"]["alone"]["p99"],
        2.0,
        "times",
    )


NO_ERRORS = (
    Bar("lost", lambda r: r["lost"], 0),
    Bar("duplicated", lambda r: r["duplicated"], 0),
    Bar("refused", lambda r: len(r["refused_commands"]), 0),
)

CPU_PER_TASK = Bar("server CPU per task, summed over three nodes", lambda r: r["server_cpu_ms_per_task"], 1.5, "ms")
INSTRUCTIONS_PER_TASK = Bar("millions of instructions per task", lambda r: r["million_instructions_per_task"], 2.5)
"""For machines that are slower than that of docs/performance.md, where the bar above says little of the code."""
NEXT_TASK = (
    Bar("p50", lambda r: r["next_task_ms"]["p50"], 4.0, "ms"),
    Bar("p99", lambda r: r["next_task_ms"]["p99"], 15.0, "ms"),
)
FAIL_OVER = (
    Bar("gap, median", lambda r: median(r["gaps_s"]), 0.25, "s"),
    Bar("gap, worst", lambda r: max(r["gaps_s"]), 1.0, "s"),
    *NO_ERRORS,
)

MEASUREMENTS = (
    Measurement(
        "Throughput: workflows of ten tasks, many in flight, with a worker that speaks as Konik's SDK does",
        ("throughput", "--nodes", "3"),
        (),
        ("--seconds", "10"),
        (CPU_PER_TASK,),
    ),
    Measurement(
        "Instructions: what one node carries out for each of these tasks",
        ("instructions",),
        ("--runs", "100"),
        ("--runs", "50"),
        (INSTRUCTIONS_PER_TASK,),
    ),
    Measurement(
        "Throughput where nodes and clients know each other by certificates",
        ("--tls", "throughput", "--nodes", "3"),
        (),
        ("--seconds", "10"),
        (CPU_PER_TASK,),
    ),
    Measurement(
        "Throughput with a worker that speaks LittleHorse's protocol, against what LittleHorse says of its servers",
        ("throughput", "--nodes", "3", "--protocol", "littlehorse"),
        (),
        ("--seconds", "10"),
        (Bar("server CPU per task, summed over three nodes", lambda r: r["server_cpu_ms_per_task"], 3.2, "ms"),),
    ),
    Measurement(
        "Latency: from a report to the next task in the worker's hands",
        ("latency", "--nodes", "3"),
        (),
        ("--runs", "20"),
        NEXT_TASK,
    ),
    Measurement("The same with certificates", ("--tls", "latency", "--nodes", "3"), (), ("--runs", "20"), NEXT_TASK),
    Measurement(
        "Overhead: what a program takes for each task that it starts and does, beside one with LittleHorse's client",
        ("overhead", "--nodes", "3"),
        (),
        ("--runs", "100", "--rounds", "1"),
        (
            Bar(
                "CPU per task, as a part of that of LittleHorse's published client",
                lambda r: r["client_cpu_ms_per_task"]["konik"] / r["client_cpu_ms_per_task"]["littlehorse"],
                0.5,
            ),
        ),
    ),
    Measurement(
        "Fail-over: the leader killed under load",
        ("failover", "--nodes", "3"),
        ("--kills", "20"),
        ("--kills", "3"),
        FAIL_OVER,
    ),
    Measurement(
        "Fail-over with certificates",
        ("--tls", "failover", "--nodes", "3"),
        ("--kills", "20"),
        ("--kills", "1"),
        FAIL_OVER,
    ),
    Measurement(
        "Departure: 5,000 idle task workers leave at once",
        ("departure", "--nodes", "3"),
        (),
        ("--workers", "500", "--seconds", "2"),
        (
            Bar("answers to others, p99", lambda r: r["answers_ms"]["after they left"]["p99"], 100.0, "ms"),
            Bar("refused", lambda r: len(r["refused_commands"]), 0),
            Bar("elections", lambda r: r["elections"], 0),
        ),
    ),
    Measurement(
        "Neighbours: what a tenant notices of 3,000 callers of another one that is over its quota",
        ("neighbours", "--nodes", "3", "--quota", "30"),
        (),
        ("--callers", "300", "--seconds", "3", "--rounds", "1"),
        (
            *map(beside, ("calls", "searches", "streams")),
            Bar("refused", lambda r: len(r["refused_commands"]), 0),
            Bar("elections", lambda r: r["elections"], 0),
        ),
    ),
    Measurement(
        "The same without a quota",
        ("neighbours", "--nodes", "3"),
        ("--rounds", "1"),
        ("--callers", "300", "--seconds", "3", "--rounds", "1"),
    ),
    Measurement(
        "Graceful stop: SIGTERM of the leader under load",
        ("failover", "--nodes", "3", "--graceful"),
        ("--kills", "5"),
        ("--kills", "2"),
        (
            Bar("gap, worst", lambda r: max(r["gaps_s"]), 0.2, "s"),
            *NO_ERRORS,
        ),
    ),
    case("threads", "64 child threads at once, each with a task, until the task after them is done", 100),
    case("approval", "A user task: from its completion until the task after it is done", 200),
    case("event", "An event that 1,000 workflows wait for, until each has done its next task", 10),
    case("loop", "A loop of 1,000 tasks", 10),
    case("retries", "A storm of retries: 100 tasks at once that fail nine times each", 20),
)


def measure(measurement: Measurement, quick: bool) -> Figures:
    """Runs the command and returns its report."""
    with tempfile.TemporaryDirectory(dir=ROOT, prefix=".bars-") as directory:
        report = Path(directory) / "report.json"
        command = measurement.command(quick)
        print(command, flush=True)
        program, *arguments = command.split()
        subprocess.run([PROGRAMS / program, *arguments, "--data-dir", directory, "--json", report], check=True)
        figures: Figures = json.loads(report.read_text())
        return figures


def row(bar: Bar, figures: Figures, quick: bool) -> tuple[str, bool]:
    value = bar.read(figures)
    at_most = 2 * bar.at_most if quick and bar.unit else bar.at_most
    kept = value <= at_most
    unit = f" {bar.unit}" if bar.unit else ""
    return f"| {bar.what} | {value:.3g}{unit} | {at_most:g}{unit} | {'yes' if kept else '**no**'} |", kept


def section(measurement: Measurement, figures: Figures, quick: bool) -> tuple[str, bool]:
    rows = [row(bar, figures, quick) for bar in measurement.bars]
    table = "\n".join(("| figure | measured | bar | kept |", "|---|---|---|---|", *(text for text, _ in rows), "", ""))
    more = "\n".join(f"* {key}: {value}" for key, value in details(figures).items())
    text = f"## {measurement.title}\n\n```sh\n{measurement.command()}\n```\n\n{table if rows else ''}{more}\n"
    return text, all(kept for _, kept in rows)


SHOWN = (
    "round_ms",
    "tasks_per_s",
    "workflows_per_s",
    "server_cpu_ms_per_task_by_node",
    "next_tasks_by_node",
    "client_cpu_ms_per_task",
    "answers_ms",
    "gaps_s",
    "acknowledged",
    "unknown",
    "settings",
    "sync_p50_ms",
    "entries",
    "syncs",
    "checkpoints",
    "elections",
    "file_system",
)


def details(figures: Figures) -> dict[str, str]:
    shown = {key: figures[key] for key in SHOWN if figures.get(key) is not None}
    shown["superseded"] = len(figures.get("superseded") or ())
    return {key.replace("_", " "): brief(value) for key, value in shown.items()}


def brief(value: Any) -> str:
    if isinstance(value, float):
        return f"{value:.3g}"
    if isinstance(value, dict):
        return ", ".join(f"{key} {brief(inner)}" for key, inner in value.items())
    if isinstance(value, list):
        return ", ".join(brief(inner) for inner in value)
    return str(value)


def main() -> int:
    quick = "--quick" in sys.argv
    sections, all_kept, machine = [], True, ""
    for measurement in MEASUREMENTS:
        figures = measure(measurement, quick)
        text, kept = section(measurement, figures, quick)
        sections.append(text)
        all_kept &= kept
        machine = f"{brief(figures['machine'])}; {brief(figures['versions'])}"
        print(text)
    if not quick:
        date = datetime.now(UTC).date()
        head = (
            "# Performance\n\nMeasured, not promised: `make bars` runs the commands below and writes this page.\n\n"
            f"On {date}, all processes (three nodes, client, worker) sharing one machine: {machine}.\n"
        )
        DOCUMENT.write_text(head + "\n" + "\n".join(sections))
    return 0 if all_kept else 1


if __name__ == "__main__":
    sys.exit(main())
