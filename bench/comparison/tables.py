"""The results as Markdown: against the targets for the terminal, and as plain figures for the manual."""

import re
import textwrap
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from operator import attrgetter
from statistics import median
from typing import Any

from konik.bench import machine
from konik.bench.comparison import backlog, sampling
from konik.bench.comparison.jobs import Way
from konik.bench.comparison.schedule import ON_RELEASE, Results, Settings
from konik.bench.comparison.servers import Subject
from konik.bench.comparison.sizes import IN_FLIGHT
from konik.bench.report import Report
from konik.bench.scaling import results as scaling
from konik.bench.workloads import Style, Workload
from konik.sdk.errors import KonikError

# A checkout must be no slower than the release. The margins are the noise between rounds; key writes have none.
KEY_WRITES_RATIO_MAX = 1.0
INSTRUCTIONS_RATIO_MAX = 1.05
JOB_INSTRUCTIONS_RATIO_MAX = 1.1
TIME_RATIO_MAX = 1.1

SECURITY_RATIO_MAX = 1.15
RESULT_RATIO_MAX = 2.0
VIEW_RATIO_MAX = 2.0

LITTLEHORSE_RATIOS_MAX = (0.89, 0.85, 0.47, 0.31, 1.1)
"""For a `@workflow`: the CPU time with each size of value, as measured for 0.3.0, and the latency."""
SIZE_NAMES = (
    *(f"Server CPU per task, {f'{lines:,} lines' if lines else 'a number'}" for lines in IN_FLIGHT),
    f"From a report to the next task, {Workload.lines} lines",
)

LINE_LENGTH = 120


@dataclass(frozen=True)
class Metric:
    name: str
    read: Callable[[Any], float]
    format: str


CPU = Metric("Server CPU per task", attrgetter("cpu_ms_per_task"), "{:.2f} ms")
THROUGHPUT = Metric("Tasks per second", attrgetter("tasks_per_s"), "{:,.0f}")
SAGA_CPU = Metric("Server CPU per task of the order saga", attrgetter("server_cpu_ms_per_task"), "{:.2f} ms")
STANDALONE_CPU = Metric("Server CPU, with `start`", attrgetter("server_cpu_ms"), "{:.2f} ms")
START_MANY_CPU = Metric("CPU of servers, client and worker, with `start_many`", attrgetter("cpu_ms"), "{:.2f} ms")
P50 = Metric("Latency, p50", attrgetter("latency_p50_ms"), "{:.1f} ms")
P99 = Metric("Latency, p99", attrgetter("latency_p99_ms"), "{:.1f} ms")


@dataclass(frozen=True)
class Row:
    """One metric of a subject and of its baseline. Both have one value per round, in the same order."""

    name: str
    format: str
    values: Sequence[float]
    baseline: Sequence[float]
    ratio_max: float | None = None
    ratio_min: float | None = None

    @property
    def ratios(self) -> list[float]:
        """Values are divided within each round, so that a slow minute affects both sides."""
        return [value / base for value, base in zip(self.values, self.baseline, strict=True)]

    @property
    def is_missed(self) -> bool:
        if self.ratio_min is not None:
            return median(self.ratios) < self.ratio_min
        return self.ratio_max is not None and median(self.ratios) > self.ratio_max

    def ratio(self) -> str:
        return f"{median(self.ratios):.2f} ({min(self.ratios):.2f}–{max(self.ratios):.2f})"

    def cells(self) -> list[str]:
        return [self.name, *(self.format.format(median(each)) for each in (self.values, self.baseline)), self.ratio()]

    def target(self) -> str:
        if self.ratio_max is None and self.ratio_min is None:
            return ""
        bound = f"≤ {self.ratio_max}" if self.ratio_min is None else f"≥ {self.ratio_min}"
        return f"{bound}, {'**missed**' if self.is_missed else 'met'}"


def missed(results: Results) -> list[str]:
    """The names of the targets that were missed."""
    found = [
        f"{row.name} ({' against '.join(columns)})"
        for columns, rows in _tables(results).items()
        for row in rows
        if row.is_missed
    ]
    if results.failover is not None:
        found += [f"{kind} calls" for kind, count in _errors(results.failover).items() if count]
    return found


def for_terminal(results: Results, settings: Settings) -> str:
    """All comparisons that were measured, with their targets."""
    found = [_conditions(settings), f"The release is {settings.release}."]
    found += [table(columns, rows) for columns, rows in _tables(results).items()]
    if results.failover is not None:
        found.append(_failover(results.failover))
    if results.warm_up:
        found.append(_warm_up(results, settings))
    return "\n\n".join(found)


def for_manual(results: Results, settings: Settings) -> dict[str, str]:
    """This checkout's own figures, by the name of their marker in docs/performance.md or README.md."""
    found = _one_partition_for_manual(results, settings) if results.samples else {}
    if results.sagas:
        found["saga"] = _saga(results.sagas[Subject.CHECKOUT])
    if results.warm_up:
        found["sizes"] = _sizes_for_manual(results, settings)
    return found


def _one_partition_for_manual(results: Results, settings: Settings) -> dict[str, str]:

    def figure(metric: Metric, subject: Subject = Subject.CHECKOUT) -> str:
        return metric.format.format(median(map(metric.read, results.samples[subject])))

    headline = [
        ["Measure", "Result"],
        ["Throughput", f"{figure(THROUGHPUT)} tasks per second"],
        ["Server CPU per task, over all three nodes", figure(CPU)],
        ["From a task's report to the next task, median", figure(P50)],
    ]
    details = [
        ["The same, 99th percentile", figure(P99)],
        ["From the last task's report to `result()`, median", f"{median(_result_row(results).values):.1f} ms"],
    ]
    secured = [
        ["With TLS and", "Server CPU per task", "From a report to the next task, median"],
        *([each, figure(CPU, each), figure(P50, each)] for each in (Subject.CERTIFICATES, Subject.TOKENS)),
    ]
    return {
        "one partition": "\n\n".join((_conditions(settings), markdown(headline + details), markdown(secured))),
        "headline": markdown(headline),
    }


def _sizes_for_manual(results: Results, settings: Settings) -> str:
    python, builder = (_size_rows(results, style, Subject.LITTLEHORSE, Style.BUILDER) for style in Style)
    lines = [["Measure", "LittleHorse", "Konik, builder", "Konik, `@workflow`", "`@workflow` ÷ LittleHorse (range)"]]
    for of_python, of_builder in zip(python, builder, strict=True):
        name, own, littlehorse, ratio = of_python.cells()
        lines.append([name, littlehorse, of_builder.cells()[1], own, ratio])
    return "\n\n".join((_conditions(settings), markdown(lines), _warm_up(results, settings)))


def _saga(reports: Sequence[Report]) -> str:
    def figure(read: Callable[[Any], float]) -> float:
        return median(map(read, reports))

    orders, tasks = figure(attrgetter("workflows_per_s")), figure(attrgetter("tasks_per_s"))
    return markdown(
        [
            ["Order saga", "Result"],
            ["Completed", f"{orders:.0f} orders, or {tasks:.0f} tasks, per second"],
            ["CPU per task, over all three nodes", f"{figure(SAGA_CPU.read):.2f} ms"],
            ["CPU per task, worker", f"{figure(lambda each: each.client_cpu_ms_per_task['worker']):.2f} ms"],
            ["CPU per task, client", f"{figure(lambda each: each.client_cpu_ms_per_task['client']):.2f} ms"],
        ]
    )


def partitions_for_manual(rounds: Sequence[scaling.Results]) -> dict[str, str]:
    """Only ratios to one partition. The load differs from that of `for_manual`, whose figures stand alone."""
    base, *others = sorted(rounds[0].partitions)

    def ratio(count: int, figure: str) -> str:
        values, baseline = ([getattr(each.partitions[n], figure) for each in rounds] for n in (count, base))
        return Row(figure, "", values, baseline).ratio() if all(values + baseline) else "needs more cores"

    names = {
        "throttled_tasks_per_s": "Throughput, with equal CPU for each process",
        "cpu_ms_per_task": "Server CPU per task",
        "latency_ms": "From a report to the next task, median",
    }
    rows = [
        ["Ratio to one partition (range)", *(f"{count} partitions" for count in others)],
        *([name, *(ratio(count, figure) for count in others)] for figure, name in names.items()),
    ]
    return {"partitions": f"{_wrapped(machine.conditions(rounds[0].file_system))}\n\n{markdown(rows)}"}


def rewritten(page: str, name: str, text: str) -> str:
    """Replaces the text between a section's markers."""
    marked = re.search(rf"<!-- benchmark: {name} -->\n(.*?)<!-- end -->", page, re.DOTALL)
    if marked is None:
        raise KonikError(f"the page has no section between <!-- benchmark: {name} --> and <!-- end -->")
    return f"{page[: marked.start(1)]}\n{text}\n\n{page[marked.end(1) :]}"


def _tables(results: Results) -> dict[tuple[str, str], list[Row]]:
    """The comparisons that were measured, by the titles of their columns."""
    found = {("This checkout", "the release"): _release_rows(results)}
    if results.samples:
        found["With TLS", "plain"] = _security_rows(results)
        found["To `result()`", "to the next task"] = [_result_row(results)]
    if views := results.view_ms:
        found[f"{backlog.LONG:,} waiting jobs", f"{backlog.SHORT:,}"] = [
            Row(
                "The view of queues and incidents",
                "{:.2f} ms",
                views[backlog.LONG],
                views[backlog.SHORT],
                VIEW_RATIO_MAX,
            )
        ]
    if results.jobs:
        found["A standalone task", "the release"] = [
            _row(results.jobs, STANDALONE_CPU, Way.START, ON_RELEASE[Way.START], TIME_RATIO_MAX),
            _row(results.jobs, START_MANY_CPU, Way.START_MANY, ON_RELEASE[Way.START_MANY], TIME_RATIO_MAX),
        ]
        found["A standalone task", "a wrapper workflow on this checkout"] = [
            _row(results.jobs, STANDALONE_CPU, Way.START, Way.WRAPPER),
            _row(results.jobs, START_MANY_CPU, Way.START_MANY, Way.WRAPPER),
        ]
    return {columns: rows for columns, rows in (found | _size_tables(results)).items() if rows}


def _size_tables(results: Results) -> dict[tuple[str, str], list[Row]]:
    """The comparisons by size, by the titles of their columns."""
    subjects, found = {each.subject for each in results.sizes}, {}
    for style, name in ((Style.PYTHON, "`@workflow`"), (Style.BUILDER, "Builder")):
        if Subject.RELEASE in subjects:
            rows = _size_rows(results, style, Subject.RELEASE, style)
            found[name, "the release"] = [replace(row, ratio_max=TIME_RATIO_MAX) for row in rows]
        if Subject.LITTLEHORSE in subjects:
            rows = _size_rows(results, style, Subject.LITTLEHORSE, Style.BUILDER)
            if style is Style.PYTHON:
                rows = [replace(row, ratio_max=most) for row, most in zip(rows, LITTLEHORSE_RATIOS_MAX, strict=True)]
            found[name, "LittleHorse"] = rows
    return found


def _size_rows(results: Results, style: Style, baseline: Subject, baseline_style: Style) -> list[Row]:
    def figures(subject: Subject, style: Style) -> list[list[float]]:
        series = [each for each in results.sizes if (each.subject, each.workload.style) == (subject, style)]
        return [each.cpu_ms_per_task for each in series] + [each.latency_ms for each in series if each.latency_ms]

    columns = SIZE_NAMES, figures(Subject.CHECKOUT, style), figures(baseline, baseline_style)
    return [Row(name, "{:.1f} ms", values, base) for name, values, base in zip(*columns, strict=True)]


def _release_rows(results: Results) -> list[Row]:
    checkout, release, rows = Subject.CHECKOUT, Subject.RELEASE, []
    if counts := results.million_instructions:
        name = "Instructions per task with a number"
        rows.append(Row(name, "{:.2f} million", counts[checkout], counts[release], INSTRUCTIONS_RATIO_MAX))
    if counts := results.job_instructions:
        name = "Instructions per job"
        rows.append(Row(name, "{:.2f} million", counts[checkout], counts[release], JOB_INSTRUCTIONS_RATIO_MAX))
    if writes := results.key_writes:
        rows.append(Row("Key writes per task", "{:.1f}", [writes[checkout]], [writes[release]], KEY_WRITES_RATIO_MAX))
    if results.sagas:
        rows.append(_row(results.sagas, SAGA_CPU, checkout, release, TIME_RATIO_MAX))
    if results.samples:
        targets = {CPU: TIME_RATIO_MAX, THROUGHPUT: None, P50: TIME_RATIO_MAX, P99: None}
        rows += [_row(results.samples, metric, checkout, release, most) for metric, most in targets.items()]
    return rows


def _security_rows(results: Results) -> list[Row]:
    return [
        _row(results.samples, metric, subject, Subject.CHECKOUT, SECURITY_RATIO_MAX, suffix=f", with {subject}")
        for subject in (Subject.CERTIFICATES, Subject.TOKENS)
        for metric in (CPU, P50)
    ]


def _result_row(results: Results) -> Row:
    measured = [sample.result for sample in results.samples[Subject.CHECKOUT] if sample.result is not None]
    to_result, to_next_task = [each.result_ms for each in measured], [each.next_task_ms for each in measured]
    return Row("Time from a report, p50", "{:.1f} ms", to_result, to_next_task, RESULT_RATIO_MAX)


def _row(
    rounds: Mapping[Any, Sequence[object]],
    metric: Metric,
    subject: str,
    baseline: str,
    ratio_max: float | None = None,
    suffix: str = "",
) -> Row:
    values, base = (list(map(metric.read, rounds[each])) for each in (subject, baseline))
    return Row(metric.name + suffix, metric.format, values, base, ratio_max)


def _failover(report: Report) -> str:
    gaps = report.gaps_s or []
    errors = ", ".join(f"{count} {kind}" for kind, count in _errors(report).items())
    return _wrapped(
        f"Fail-over: the leader was killed {len(gaps)} times under load. Callers paused for a median of "
        f"{median(gaps):.2f} s, and for {max(gaps):.2f} s at most. "
        f"{report.acknowledged:,} calls were acknowledged, with {errors} (target: 0)."
    )


def _errors(report: Report) -> dict[str, int]:
    return {"lost": report.lost or 0, "duplicated": report.duplicated or 0, "refused": len(report.refused_commands)}


def table(columns: tuple[str, str], rows: Sequence[Row]) -> str:
    lines = [["Metric", *columns, "Ratio (range)"], *(row.cells() for row in rows)]
    if any(row.target() for row in rows):
        for line, target in zip(lines, ("Target", *(row.target() for row in rows)), strict=True):
            line.append(target)
    return markdown(lines)


def markdown(lines: Sequence[Sequence[str]]) -> str:
    head, *body = lines
    return "\n".join(f"| {' | '.join(line)} |" for line in (head, ["---"] * len(head), *body))


def _conditions(settings: Settings) -> str:
    return _wrapped(machine.conditions(machine.file_system(settings.directory)))


def _warm_up(results: Results, settings: Settings) -> str:
    window_s = min(sampling.WARM_UP_WINDOW_S, settings.warm_up_max_s)
    cpu = [window.cpu_ms_per_task for window in results.warm_up]
    if sampling.has_stopped_falling(results.warm_up):
        trend = "had stopped falling"
    else:
        trend = "had **not** been shown to stop falling, so a longer warm-up may lower it"
    return _wrapped(
        f"LittleHorse was warmed up under full load, after a ramp-up, for {len(cpu) * window_s / 60:g} minutes. "
        f"Its CPU per task was {cpu[0]:.2f} ms in the first {window_s:g} s and {cpu[-1]:.2f} ms in the last, "
        f"and {trend}."
    )


def _wrapped(paragraph: str) -> str:
    return textwrap.fill(paragraph, LINE_LENGTH, break_on_hyphens=False)
