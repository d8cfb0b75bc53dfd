"""The figures of the scaling benchmark, and their comparison with its targets."""

import json
from collections.abc import Callable
from dataclasses import asdict, dataclass, field
from pathlib import Path
from statistics import median
from typing import Final, NamedTuple

from rich.console import Console
from rich.table import Table

from konik.bench.machine import machine, versions
from konik.bench.scaling.machine_failure import Outcome
from konik.bench.scaling.processes import GATEWAY

COMPARED: Final = 4
"""The targets compare this number of partitions with one."""


@dataclass
class Figures:
    """The measurements of one cluster. Those that were skipped are None."""

    tasks_per_s: float
    cpu_ms_per_task: float
    cpu_ms_per_task_by_process: dict[str, float]
    cpu_ms_per_task_by_part: dict[str, float]
    busiest_partition_percent: float
    throttled_tasks_per_s: float | None = None
    throttled_core_percent_by_process: dict[str, float] | None = None
    elections: int = 0
    """Under load, including the throttled phase. An election disturbs the measurement."""
    next_task_ms: dict[str, float] | None = None
    failover: Outcome | None = None

    @property
    def latency_ms(self) -> float | None:
        return None if self.next_task_ms is None else self.next_task_ms["p50"]

    @property
    def pause_s(self) -> float | None:
        return None if self.failover is None else median(self.failover.pauses_s)

    def cores_for(self, tasks_per_s: int) -> float:
        """Derived: the fully used cores of all servers together, if the CPU time per task stays the same."""
        return self.cpu_ms_per_task * tasks_per_s / 1000


class Target(NamedTuple):
    name: str
    value: float
    limit: float
    is_minimum: bool = False

    @property
    def is_met(self) -> bool:
        return self.value >= self.limit if self.is_minimum else self.value <= self.limit


_ROWS: Final[dict[str, Callable[[Figures], float | None]]] = {
    "CPU per task, all processes (ms)": lambda each: each.cpu_ms_per_task,
    "  gateways (ms)": lambda each: each.cpu_ms_per_task_by_part.get(GATEWAY),
    "  busiest process (ms)": lambda each: max(each.cpu_ms_per_task_by_process.values()),
    "busiest partition (%)": lambda each: each.busiest_partition_percent,
    "tasks/s": lambda each: each.tasks_per_s,
    "tasks/s, throttled": lambda each: each.throttled_tasks_per_s,
    "elections under load": lambda each: each.elections,
    "latency, p50 (ms)": lambda each: each.latency_ms,
    "latency, p99 (ms)": lambda each: None if each.next_task_ms is None else each.next_task_ms["p99"],
    "failover, median (s)": lambda each: each.pause_s,
    "  lost or duplicated": lambda each: each.failover.lost + each.failover.duplicated if each.failover else None,
    "  failed calls": lambda each: each.failover.failed if each.failover else None,
    "cores for 15,000 tasks/s, derived": lambda each: each.cores_for(15_000),
    "cores for 100,000 tasks/s, derived": lambda each: each.cores_for(100_000),
}


@dataclass
class Results:
    """The figures by number of partitions."""

    settings: dict[str, object]
    partitions: dict[int, Figures] = field(default_factory=dict)
    file_system: str = ""
    machine: dict[str, object] = field(default_factory=machine)
    versions: dict[str, str] = field(default_factory=versions)

    @property
    def has_lost_commands(self) -> bool:
        outcomes = (each.failover for each in self.partitions.values())
        return any(outcome.lost or outcome.duplicated for outcome in outcomes if outcome is not None)

    def targets(self) -> list[Target]:
        """Returns the targets whose figures were measured."""
        if not {1, COMPARED} <= self.partitions.keys():
            return []
        one, many = self.partitions[1], self.partitions[COMPARED]
        found = [
            Target("CPU per task, ratio", many.cpu_ms_per_task / one.cpu_ms_per_task, 1.35),
            Target("busiest partition (%)", many.busiest_partition_percent, 30),
            Target("cores for 15,000 tasks/s, derived", many.cores_for(15_000), 20),
        ]
        ratios = (
            ("throttled throughput, ratio", many.throttled_tasks_per_s, one.throttled_tasks_per_s, 3.2, True),
            ("latency, ratio", many.latency_ms, one.latency_ms, 1.5, False),
            ("failover, ratio", many.pause_s, one.pause_s, 2.0, False),
        )
        for name, value, base, limit, is_minimum in ratios:
            if value is not None and base is not None:
                found.append(Target(name, value / base, limit, is_minimum))
        return found

    def write(self, path: Path) -> None:
        """Writes the figures and the targets to a file as JSON."""
        targets = [target._asdict() | {"is_met": target.is_met} for target in self.targets()]
        path.write_text(json.dumps({"benchmark": "scaling", **asdict(self), "targets": targets}, indent=2) + "\n")

    def show(self, console: Console) -> None:
        for count, figures in self.partitions.items():
            console.print(_process_table(count, figures))
        table = Table("partitions", *map(str, self.partitions), title="konik bench scaling")
        for name, read in _ROWS.items():
            table.add_row(name, *(_text(read(figures)) for figures in self.partitions.values()))
        console.print(table)
        if targets := self.targets():
            table = Table(f"{COMPARED} partitions against 1", "result", "target")
            for target in targets:
                verdict = "met" if target.is_met else "[bold]missed[/]"
                limit = f"{'≥' if target.is_minimum else '≤'} {target.limit:g}, {verdict}"
                table.add_row(target.name, _text(target.value), limit)
            console.print(table)


def _process_table(count: int, figures: Figures) -> Table:
    by_process = figures.cpu_ms_per_task_by_process
    nodes = list(dict.fromkeys(name.partition(" ")[0] for name in by_process))
    table = Table("process", *nodes, "sum", title=f"CPU per task (ms), partitions: {count}")
    for part, total in figures.cpu_ms_per_task_by_part.items():
        table.add_row(part, *(_text(by_process.get(f"{node} {part}")) for node in nodes), _text(total))
    return table


def _text(value: float | None) -> str:
    if value is None:
        return ""
    return f"{value:,.0f}" if isinstance(value, int) or value >= 100 else f"{value:.3g}"
