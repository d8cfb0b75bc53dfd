"""Measures what features of this checkout cost: security, subscriptions, limits, fan-outs, partitions and failover."""

import json
import math
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import partial

from konik.bench.cluster import output_of, started
from konik.bench.comparison.servers import Security
from konik.bench.comparison.tables import COUNT, Figures, Metric, Row, rows_of, without_targets
from konik.bench.scaling import benchmark as scaling
from konik.bench.scaling.results import Results
from konik.bench.scenarios import changes, failover, limits
from konik.bench.workers import Protocol
from scripts.benchmark.parts.release import CPU, IN_MEMORY, P50, ten_steps
from scripts.benchmark.session import FEATURES, Session

SECURITY_RATIO_MAX = 1.15
SUBSCRIPTIONS = (
    ("a subscription to everything", changes.READ, 1.2),
    ("a subscription to deletions", changes.DELETIONS, 1.03),
    ("a subscription to another workflow", changes.OTHER, 1.03),
)
"""The name of a row, its variant and its target."""
LIMIT_RATIO_MAX = 1.4

RUNS_PER_S = 16
"""The runs of a sample with a subscription or a limit, for each of its nominal seconds."""

FAN_OUTS = (
    ("Semaphore:1500", "Semaphore:30", 1.2),
    ("create_task:300", "create_task:30", 1.2),
    *((f"{form}:300", "parallel:300", 2.0) for form in ("Semaphore", "create_task", "as_completed")),
)
"""A form of fan-out with its number of items, its baseline, and the target for the ratio of their costs per item."""

THROTTLED = Metric("Tasks per second on slow cores", "throttled_tasks_per_s", COUNT)


async def tls(session: Session, rounds: int = 3, seconds: float = 6) -> None:
    """CPU and latency with certificates and with tokens, against plain connections."""
    kinds = {security: security for security in Security}
    samples = await session.alternate(kinds, rounds, partial(ten_steps, session, seconds, sys.executable))
    metrics = [replace(metric, at_most=SECURITY_RATIO_MAX) for metric in (CPU, P50)]
    for security in (Security.CERTIFICATES, Security.TOKENS):
        cpu, latency = rows_of(metrics, samples[security], samples[Security.PLAIN], f"{{}}, with {security}")
        session.report(FEATURES, [cpu, latency])
        session.write("features", FEATURES, [cpu])


async def feed(session: Session, rounds: int = 5, seconds: float = 6) -> None:
    """CPU with a subscription to the change feed, against none."""
    settings = changes.Settings(math.ceil(RUNS_PER_S * seconds), rounds)
    async with started(3, session.directory) as cluster:
        cpu_ms = await changes.cpu_ms_by_round(cluster, settings, session.progress)
    rows = [
        Row(f"{CPU.name}, {name}", CPU.format, cpu_ms[variant], cpu_ms[changes.BASELINE], at_most)
        for name, variant, at_most in SUBSCRIPTIONS
    ]
    session.report(FEATURES, rows)
    session.write("features", FEATURES, rows)


async def limit(session: Session, rounds: int = 5, seconds: float = 6) -> None:
    """CPU with an uncontended limit, against none."""
    runs = math.ceil(RUNS_PER_S * seconds)
    async with started(3, session.directory) as cluster:
        cpu_ms = await limits.cpu_ms_by_round(cluster, limits.uncontended(), runs, rounds, session.progress)
    name = f"{CPU.name}, an uncontended limit with a computed key"
    row = Row(name, CPU.format, cpu_ms[limits.KEYED], cpu_ms[limits.BASELINE], LIMIT_RATIO_MAX)
    session.report(FEATURES, [row])
    session.write("features", FEATURES, [row])


async def fan_outs(session: Session) -> None:
    """Function calls and stored bytes for one item of a fan-out, by its form and its width."""
    cases = sorted({name for case, baseline, _ in FAN_OUTS for name in (case, baseline)})
    output = await output_of(sys.executable, IN_MEMORY / "fan_out_costs.py", *cases)
    costs = dict(zip(cases, json.loads(output), strict=True))
    rows = [
        Row(f"{unit}, {case} against {baseline}", COUNT, [cost], [costs[baseline][unit]], at_most)
        for case, baseline, at_most in FAN_OUTS
        for unit, cost in costs[case].items()
    ]
    session.report(("Metric", "One item", "Its baseline"), rows)


async def leader_kills(session: Session, count: int = 5) -> None:
    """The callers' pause when the leader is killed under load. No call may be lost, duplicated or refused."""
    settings = failover.Settings(count, rate=200.0, callers=8, graceful=False)
    async with started(3, session.directory) as cluster:
        report = await failover.measure(cluster, settings, session.progress)
    errors = {"Lost": report.lost, "Duplicated": report.duplicated, "Refused": len(report.refused_commands)}
    rows = [
        Row(f"The callers' pause, median of {count}", "{:.2f} s", report.gaps_s),
        Row("The longest pause", "{:.2f} s", [max(report.gaps_s)]),
        Row("Acknowledged calls", COUNT, [report.acknowledged]),
        *(Row(f"{kind} calls", COUNT, [calls], at_most=0) for kind, calls in errors.items()),
    ]
    session.report(("Failover", "Result"), rows)


async def partitions(session: Session, rounds: int = 3, seconds: float = 6) -> None:
    """CPU, and throughput on slow cores, with 2 and 4 partitions against one."""
    settings = scaling.Settings([1, 2, 4], Protocol.KONIK, in_flight=256, seconds=seconds, share=0.08, runs=60, kills=0)
    latest = Results(vars(settings))

    async def sample(count: int) -> Figures:
        found = await scaling.measure(session.directory, False, replace(settings, partitions=[count]), session.progress)
        latest.partitions |= found.partitions
        figures = {metric.figure: getattr(found.partitions[count], metric.figure) for metric in (THROTTLED, CPU)}
        return {figure: value for figure, value in figures.items() if value}

    @asynccontextmanager
    async def shown_in_detail() -> AsyncIterator[None]:
        yield
        latest.show(session.console)

    counts = {f"{count} partitions": count for count in settings.partitions}
    samples = await session.alternate(counts, rounds, sample, shown_in_detail)
    one, *others = samples
    rows = list[Row]()
    for name in others:
        # Without enough cores, there is no throttled figure.
        metrics = [metric for metric in (THROTTLED, CPU) if metric.figure in samples[name][0]]
        rows += without_targets(rows_of(metrics, samples[name], samples[one], f"{{}}, {name}"))
    session.report(FEATURES, rows)
    session.write("features", FEATURES, rows)
