"""The results as Markdown: against the targets for the terminal, and as plain figures for the manual."""

import re
import textwrap
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import product
from operator import attrgetter, itemgetter
from statistics import median
from typing import Any

from konik.bench import machine
from konik.bench.comparison import sampling
from konik.bench.comparison.jobs import Way
from konik.bench.comparison.schedule import FAN_OUTS, Results, Settings
from konik.bench.comparison.servers import Subject
from konik.bench.comparison.sizes import IN_FLIGHT
from konik.bench.comparison.worker_cpu import Mode
from konik.bench.report import Report
from konik.bench.scaling import results as scaling
from konik.bench.scenarios import changes, limits
from konik.bench.workloads import Style, Workload
from konik.sdk.errors import KonikError

# Nothing may be worse than in the release. The margins are the noise between rounds; key writes have none.
KEY_WRITES_RATIO_MAX = 1.0
INSTRUCTIONS_RATIO_MAX = 1.05
TIME_RATIO_MAX = 1.1
MEMORY_RATIO_MAX = 1.1
WORKER_RATIO_MAX = 1.05

SECURITY_RATIO_MAX = 1.15
FEATURES = (
    ("a subscription to everything", changes.READ, changes.BASELINE, 1.2),
    ("a subscription to deletions", changes.DELETIONS, changes.BASELINE, 1.03),
    ("a subscription to another workflow", changes.OTHER, changes.BASELINE, 1.03),
    ("an uncontended limit with a computed key", limits.KEYED, limits.BASELINE, 1.4),
)
"""The name of a row, its variant, its baseline and its target."""

LITTLEHORSE_CPU_RATIOS_MAX = {0: 0.5, 5: 0.5, 100: 0.47, 1000: 0.31}
"""For a `@workflow`, by the lines of its order."""
LITTLEHORSE_LATENCY_RATIO_MAX = 0.9
FEW_POLLS_RATIOS_MAX = (0.8, 1.0)
"""CPU and latency against LittleHorse."""

PEERS, FEATURE_COSTS = ("Konik", "The peer"), ("With", "Without")
"""The columns of the manual's two tables, which several benchmarks fill."""

MILLIONS = "{:.2f} million"
LINE_LENGTH = 120


@dataclass(frozen=True)
class Metric:
    name: str
    read: Callable[[Any], float]
    format: str


CPU = Metric("Server CPU per task", attrgetter("cpu_ms_per_task"), "{:.2f} ms")
THROUGHPUT = Metric("Tasks per second", attrgetter("tasks_per_s"), "{:,.0f}")
THROTTLED = Metric("Tasks per second on slow cores", attrgetter("throttled_tasks_per_s"), "{:,.0f}")
SAGA_CPU = Metric("Server CPU per task of the order saga", attrgetter("server_cpu_ms_per_task"), "{:.2f} ms")
JOB_CPU = [Metric(f"Server CPU per job with its deletion, `{way}`", itemgetter(way), "{:.2f} ms") for way in Way]
WORKER_CPU = [Metric(f"Worker CPU per job {mode}", itemgetter(mode), "{:.2f} ms") for mode in Mode]
PAUSE = Metric("Longest pause at the fuel limit", lambda cases: max(cases.values()), "{:.0f} ms")
MEMORY = Metric("A node's memory", attrgetter("memory_mib"), "{:.0f} MiB")
INSTRUCTIONS = Metric("Instructions per task with a number", float, MILLIONS)
KEY_WRITES = Metric("Key writes per task", float, "{:.1f}")
RESULT = Metric("From the last task's report to `result()`, median", attrgetter("result_ms"), "{:.1f} ms")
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

    def cells(self) -> list[str]:
        """Shows the middle round, so that the ratio is the quotient of the two figures."""
        rounds = sorted(zip(self.ratios, self.values, self.baseline, strict=True))
        ratio, *figures = rounds[len(rounds) // 2]
        return [self.name, *map(self.format.format, figures), f"{ratio:.2f} ({rounds[0][0]:.2f}–{rounds[-1][0]:.2f})"]

    def target(self) -> str:
        if self.ratio_max is None and self.ratio_min is None:
            return ""
        bound = f"≤ {self.ratio_max}" if self.ratio_min is None else f"≥ {self.ratio_min}"
        return f"{bound}, {'**missed**' if self.is_missed else 'met'}"


def without_targets(rows: Sequence[Row]) -> list[Row]:
    return [replace(row, ratio_max=None, ratio_min=None) for row in rows]


def section(columns: tuple[str, str], rows: Sequence[Row], file_system: str) -> str:
    """A table of the manual, below its conditions."""
    return f"{_wrapped(machine.conditions(file_system))}\n\n{table(columns, without_targets(rows))}"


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
    """The figures without targets, by the name of their marker in docs/performance.md or README.md."""
    found = _one_partition_for_manual(results, settings) if results.samples else {}
    if results.sagas:
        saga = _saga(results.sagas[Subject.CHECKOUT])
        found |= {"saga": markdown(saga), "saga headline": markdown(saga[:3])}
    file_system = machine.file_system(settings.directory)
    if rows := _size_rows(results, Style.PYTHON, Subject.LITTLEHORSE):
        rows = [replace(row, name=f"LittleHorse: {row.name[0].lower()}{row.name[1:]}") for row in rows]
        found["peers"] = section(PEERS, rows, file_system)
    if rows := _feature_rows(results, [CPU]):
        found["features"] = section(FEATURE_COSTS, rows, file_system)
    return found


def _one_partition_for_manual(results: Results, settings: Settings) -> dict[str, str]:
    def figure(metric: Metric) -> str:
        return metric.format.format(median(map(metric.read, results.samples[Subject.CHECKOUT])))

    headline = [
        ["Measure", "Result"],
        ["Throughput", f"{figure(THROUGHPUT)} tasks per second"],
        ["Server CPU per task, over all three nodes", figure(CPU)],
        ["From a task's report to the next task, median", figure(P50)],
    ]
    details = [["The same, 99th percentile", figure(P99)], [RESULT.name, figure(RESULT)]]
    return {
        "one partition": "\n\n".join((_conditions(settings), markdown(headline + details))),
        "headline": markdown(headline),
    }


def _saga(reports: Sequence[Report]) -> list[list[str]]:
    def figure(read: Callable[[Any], float]) -> float:
        return median(map(read, reports))

    orders, tasks = figure(attrgetter("workflows_per_s")), figure(attrgetter("tasks_per_s"))
    return [
        ["Order saga", "Result"],
        ["Completed", f"{orders:.0f} orders, or {tasks:.0f} tasks, per second"],
        ["CPU per task, over all three nodes", f"{figure(SAGA_CPU.read):.2f} ms"],
        ["CPU per task, worker", f"{figure(lambda each: each.client_cpu_ms_per_task['worker']):.2f} ms"],
        ["CPU per task, client", f"{figure(lambda each: each.client_cpu_ms_per_task['client']):.2f} ms"],
    ]


def partitions_for_manual(rounds: Sequence[scaling.Results]) -> dict[str, str]:
    """The rows of the features' table that compare several partitions with one."""
    base, *others = sorted(rounds[0].partitions)
    rows = []
    for metric, count in product((THROTTLED, CPU), others):
        values, baseline = ([metric.read(each.partitions[n]) for each in rounds] for n in (count, base))
        if all(values + baseline):  # Without enough cores, there is no throttled figure.
            rows.append(Row(f"{metric.name}, {count} partitions", metric.format, values, baseline))
    return {"features": section(FEATURE_COSTS, rows, rounds[0].file_system)}


def rewritten(page: str, name: str, text: str, *, is_shared: bool = False) -> str:
    """Replaces the text between a section's markers.

    Parts that run alone can share a table. Its other rows stay if only the date of its conditions has changed.
    """
    marked = re.search(rf"<!-- benchmark: {name} -->\n(.*?)<!-- end -->", page, re.DOTALL)
    if marked is None:
        raise KonikError(f"the page has no section between <!-- benchmark: {name} --> and <!-- end -->")
    if is_shared:
        text = _merged(marked[1].strip(), text)
    return f"{page[: marked.start(1)]}\n{text}\n\n{page[marked.end(1) :]}"


def _merged(old: str, new: str) -> str:
    (old_head, _, old_rows), (head, rule, rows) = (each.partition("--- |\n") for each in (old, new))
    if len({re.sub(r"\d{4}-\d\d-\d\d", "", each) for each in (old_head, head)}) > 1:
        return new
    by_name = {row.split("|")[1]: row for row in (*old_rows.splitlines(), *rows.splitlines())}
    return head + rule + "\n".join(by_name.values())


def _tables(results: Results) -> dict[tuple[str, str], list[Row]]:
    """The comparisons that were measured, by the titles of their columns."""
    found = {("This checkout", "the release"): _release_rows(results), FEATURE_COSTS: _feature_rows(results)}
    found["One item of a fan-out", "its baseline"] = [
        Row(f"{unit}, {case} against {baseline}", "{:,.0f}", [cost], [results.fan_outs[baseline][unit]], most)
        for case, baseline, most in FAN_OUTS
        for unit, cost in results.fan_outs.get(case, {}).items()
    ]
    for style, name in ((Style.PYTHON, "`@workflow`"), (Style.BUILDER, "Builder")):
        rows = _size_rows(results, style, Subject.RELEASE)
        found[name, "the release"] = [replace(row, ratio_max=TIME_RATIO_MAX) for row in rows]
        rows = _size_rows(results, style, Subject.LITTLEHORSE)
        found[name, "LittleHorse"] = rows if style is Style.PYTHON else without_targets(rows)
    return {columns: rows for columns, rows in found.items() if rows}


def _size_rows(results: Results, style: Style, baseline: Subject) -> list[Row]:
    """The rows of the sizes that were measured, with the targets against LittleHorse."""
    series, rows = {(each.subject, each.workload, each.has_few_polls): each for each in results.sizes}, []
    baseline_style = Style.BUILDER if baseline is Subject.LITTLEHORSE else style
    for lines, has_few_polls in product(IN_FLIGHT, (False, True)):
        if (base := series.get((baseline, Workload(baseline_style, lines), has_few_polls))) is None:
            continue
        own = series[Subject.CHECKOUT, Workload(style, lines), has_few_polls]
        size = f"{lines:,} lines" if lines else "a number"
        cpu_max, latency_max = LITTLEHORSE_CPU_RATIOS_MAX[lines], LITTLEHORSE_LATENCY_RATIO_MAX
        if has_few_polls:
            size, (cpu_max, latency_max) = f"{size}, few polls", FEW_POLLS_RATIOS_MAX
        rows.append(Row(f"{CPU.name}, {size}", "{:.1f} ms", own.cpu_ms_per_task, base.cpu_ms_per_task, cpu_max))
        if own.latency_ms:
            name = f"From a report to the next task, {size}"
            rows.append(Row(name, "{:.1f} ms", own.latency_ms, base.latency_ms, latency_max))
    return rows


def _release_rows(results: Results) -> list[Row]:
    cases = results.general_path[Subject.CHECKOUT][0] if results.general_path else {}
    general = [Metric(f"Instructions on the general path, {case}", itemgetter(case), MILLIONS) for case in cases]
    pauses = results.pauses_ms[Subject.CHECKOUT][0] if results.pauses_ms else {}
    targets: list[tuple[Mapping[Subject, Sequence[object]], Metric, float | None]] = [
        (results.samples, CPU, TIME_RATIO_MAX),
        (results.samples, THROUGHPUT, None),
        (results.samples, P50, TIME_RATIO_MAX),
        (results.samples, P99, None),
        (results.samples, MEMORY, MEMORY_RATIO_MAX),
        (results.sagas, SAGA_CPU, TIME_RATIO_MAX),
        *((results.job_cpu_ms, metric, TIME_RATIO_MAX) for metric in JOB_CPU),
        *((results.worker_cpu_ms, metric, WORKER_RATIO_MAX) for metric in WORKER_CPU),
        (results.pauses_ms, PAUSE, TIME_RATIO_MAX),
        *((results.pauses_ms, Metric(f"Pause for {case}", itemgetter(case), PAUSE.format), None) for case in pauses),
        *((results.general_path, metric, INSTRUCTIONS_RATIO_MAX) for metric in general),
        (results.million_instructions, INSTRUCTIONS, INSTRUCTIONS_RATIO_MAX),
        (results.key_writes, KEY_WRITES, KEY_WRITES_RATIO_MAX),
    ]
    return [
        compared(rounds, metric, Subject.CHECKOUT, Subject.RELEASE, most) for rounds, metric, most in targets if rounds
    ]


def _feature_rows(results: Results, metrics: Sequence[Metric] = (CPU, P50)) -> list[Row]:
    security = [
        compared(results.tls, metric, subject, Subject.CHECKOUT, SECURITY_RATIO_MAX, suffix=f", with {subject}")
        for subject in (Subject.CERTIFICATES, Subject.TOKENS)
        for metric in metrics
        if results.tls
    ]
    return security + [
        Row(f"{CPU.name}, {name}", CPU.format, results.features[variant], results.features[baseline], most)
        for name, variant, baseline, most in FEATURES
        if variant in results.features
    ]


def compared(
    rounds: Mapping[Any, Sequence[object]],
    metric: Metric,
    subject: str,
    baseline: str,
    ratio_max: float | None = None,
    prefix: str = "",
    suffix: str = "",
) -> Row:
    """Compares one metric of two subjects, whose results are in `rounds`."""
    values, base = (list(map(metric.read, rounds[each])) for each in (subject, baseline))
    return Row(prefix + metric.name + suffix, metric.format, values, base, ratio_max)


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
