"""Compares the cost of a task by the size of its value: `@workflow` and builder, with a release or LittleHorse.

Every subject has the same worker, which uses LittleHorse's protocol.
"""

import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass, replace
from pathlib import Path

import psutil

from konik.bench.comparison import sampling
from konik.bench.comparison.sampling import FEW_POLLS, MANY_POLLS, ONE_POLL, Window
from konik.bench.comparison.servers import Security, Servers, new_cluster, running
from konik.bench.comparison.tables import COUNT, ROUGH_MS, Figures, Metric, Row, rows_of, without_targets
from konik.bench.workers import Protocol
from konik.bench.workloads import Style, Workload
from konik.sdk.errors import SettingError
from scripts.benchmark.parts.release import LATENCY_RUNS, TIME_RATIO_MAX
from scripts.benchmark.session import PEERS, Session
from scripts.benchmark.versions import CHECKOUT, versions
from tests.releases.history import LAST_RELEASE
lazy from scripts.benchmark.loads import large_flow

LITTLEHORSE = "LittleHorse"

COLD_RAMP_UP_S = 240.0
"""A cold LittleHorse lets task claims time out if the full load arrives at once."""
WARM_UP_MIN_S = 300.0
"""A JVM's CPU per task can stay level for minutes and then fall again."""
WARM_UP_MAX_S = 1200

FLOW_SECONDS_FACTOR = 3
"""A run with 8 MB takes seconds, and a sample must span several."""


@dataclass(frozen=True)
class Size:
    """A load, with the targets of a `@workflow` against LittleHorse. Only a size with a target for it has a latency."""

    name: str
    lines: int
    in_flight: int
    cpu_ratio_max: float
    latency_ratio_max: float | None = None
    has_few_polls: bool = False

    def metrics(self) -> list[Metric]:
        cpu = Metric(f"server CPU per task, {self.name}", "cpu_ms", ROUGH_MS, self.cpu_ratio_max)
        latency = Metric(f"from a report to the next task, {self.name}", "latency_ms", ROUGH_MS, self.latency_ratio_max)
        return [cpu, latency] if self.latency_ratio_max else [cpu]


SMALL = (
    Size("a number", 0, 256, 0.5),
    Size("5 lines", 5, 256, 0.5, 0.9),
    Size("5 lines, few polls", 5, 256, 0.8, 1.0, has_few_polls=True),
)
LARGE = (Size("100 lines", 100, 128, 0.47), Size("1,000 lines", 1000, 16, 0.31))


def part_for(sizes: Sequence[Size], description: str) -> Callable[..., Awaitable[None]]:
    async def part(
        session: Session,
        against: str = LAST_RELEASE,
        rounds: int = 3,
        seconds: float = 6,
        littlehorse: str = "",
        pids: str = "",
        warm_up: float = WARM_UP_MAX_S,
    ) -> None:
        if reference := running(littlehorse, pids):
            await _warm_up_once(session, reference, warm_up)
        pythons = {CHECKOUT: sys.executable} if reference else versions(against)
        servers = {LITTLEHORSE: reference} if reference else {}
        baseline = LITTLEHORSE if reference else list(pythons)[1]

        @asynccontextmanager
        async def new_clusters() -> AsyncIterator[None]:
            async with AsyncExitStack() as stack:
                for name, python in pythons.items():
                    cluster = new_cluster(python, Security.PLAIN, session.directory)
                    servers[name] = await stack.enter_async_context(cluster)
                yield

        async def sample(subject: tuple[str, Style, Size]) -> Figures:
            system, style, size = subject
            return await _sample(servers[system], style, size, seconds)

        samples = await session.alternate(subjects(sizes, baseline), rounds, sample, new_clusters)
        report(session, samples, sizes, baseline)
        if sizes is LARGE and not reference:
            await _beside_large_values(session, rounds, seconds)

    part.__doc__ = description
    return part


small = part_for(SMALL, "CPU and latency with small values, against the last release or LittleHorse.")
large = part_for(LARGE, "CPU with large values, and the delay of other runs beside values of 8 MB.")


async def _beside_large_values(session: Session, rounds: int, seconds: float) -> None:
    """No release takes values of 8 MB, so the baseline is the time in which one of them is replicated and applied."""

    async def sample(python: str) -> Figures:
        async with new_cluster(python, Security.PLAIN, session.directory) as servers:
            return await large_flow.sample(servers.addresses, FLOW_SECONDS_FACTOR * seconds)

    [samples] = (await session.alternate({CHECKOUT: sys.executable}, rounds, sample)).values()
    metrics = [
        Metric("Small runs alone, 99th percentile", "alone_ms", ROUGH_MS),
        Metric("Small runs beside a flow of 8 MB values, 99th percentile", "beside_ms", ROUGH_MS),
        Metric("Elections beside that flow", "elections", COUNT, 0),
    ]
    session.report(("Metric", CHECKOUT), rows_of(metrics, samples))
    delays, starts = ([each[figure] for each in samples] for figure in ("delay_ms", "one_ms"))
    delay = Row("Delay of small runs by that flow, 99th percentile", ROUGH_MS, delays, starts, at_most=1)
    session.report(("Metric", CHECKOUT, "One start with 8 MB"), [delay])


def subjects(sizes: Sequence[Size], baseline: str) -> dict[str, tuple[str, Style, Size]]:
    """Returns the subjects by name. Those of one size are neighbours, so that they are measured close together."""
    return {
        _name(system, style, size): (system, style, size)
        for size in sizes
        for system in (CHECKOUT, baseline)
        for style in Style
        if system != LITTLEHORSE or style is Style.BUILDER
    }


def _name(system: str, style: Style, size: Size) -> str:
    """LittleHorse has only its builder, which is the baseline of both styles."""
    return f"{system}, {Style.BUILDER if system == LITTLEHORSE else style}, {size.name}"


async def _sample(servers: Servers, style: Style, size: Size, seconds: float) -> Figures:
    workload = Workload(style, size.lines)
    idle, loaded = (FEW_POLLS, FEW_POLLS) if size.has_few_polls else (ONE_POLL, MANY_POLLS)
    await sampling.register(servers, workload)
    figures = {}
    if size.latency_ratio_max:
        latency = await sampling.latency_ms(servers, Protocol.LITTLEHORSE, workload, LATENCY_RUNS, idle)
        figures["latency_ms"] = latency["p50"]
    window = await sampling.window(servers, Protocol.LITTLEHORSE, workload, seconds, size.in_flight, loaded)
    return figures | {"cpu_ms": window.cpu_ms_per_task}


def report(session: Session, samples: Mapping[str, Sequence[Figures]], sizes: Sequence[Size], baseline: str) -> None:
    for style, head in ((Style.PYTHON, "`@workflow`"), (Style.BUILDER, "Builder")):
        rows = list[Row]()
        for size in sizes:
            own, base = (samples[_name(system, style, size)] for system in (CHECKOUT, baseline))
            rows += rows_of(size.metrics(), own, base)
        if baseline != LITTLEHORSE:
            rows = [replace(row, at_most=TIME_RATIO_MAX) for row in rows]
        elif style is Style.BUILDER:
            rows = without_targets(rows)
        else:
            session.write("peers", PEERS, [replace(row, name=f"{LITTLEHORSE}: {row.name}") for row in rows])
        session.report(("Metric", head, baseline), rows)


async def warm_up_again(
    session: Session, littlehorse: str = "", pids: str = "", warm_up: float = WARM_UP_MAX_S
) -> None:
    """Loads LittleHorse until its CPU per task has stopped falling. LITTLEHORSE adds it to the default."""
    if (servers := running(littlehorse, pids)) is None:
        raise SettingError("the part warm-up needs LITTLEHORSE=HOST:PORT,… and PIDS=PID,…")
    _record_of(session, servers).unlink(missing_ok=True)
    await _warm_up_once(session, servers, warm_up)


def _record_of(session: Session, servers: Servers) -> Path:
    first = psutil.Process(servers.pids[0])
    return session.directory / f"warm-up-{first.pid}-{first.create_time():.0f}.txt"


async def _warm_up_once(session: Session, servers: Servers, max_s: float) -> None:
    """A JVM stays warm, so an earlier warm-up of the same processes is enough."""
    record = _record_of(session, servers)
    window_s = min(sampling.WARM_UP_WINDOW_S, max_s)

    def is_warm(windows: Sequence[Window]) -> bool:
        elapsed_s = len(windows) * window_s
        session.log(f"warm-up, {elapsed_s:g} s: {windows[-1].cpu_ms_per_task:.2f} ms of CPU per task")
        return elapsed_s >= max_s or (elapsed_s >= WARM_UP_MIN_S and sampling.has_stopped_falling(windows))

    if not record.exists():
        workload = Workload(Style.BUILDER)
        await sampling.register(servers, workload)
        session.log("raising the load on LittleHorse")
        windows = await sampling.under_load(
            servers, Protocol.LITTLEHORSE, workload, sampling.IN_FLIGHT, min(COLD_RAMP_UP_S, max_s), window_s, is_warm
        )
        record.write_text(describe_warm_up(windows, window_s))
    session.log(record.read_text())


def describe_warm_up(windows: Sequence[Window], window_s: float) -> str:
    if sampling.has_stopped_falling(windows):
        trend = "had stopped falling"
    else:
        trend = "had NOT been shown to stop falling, so a longer warm-up may lower it"
    return (
        f"LittleHorse was warmed up under full load, after a ramp-up, for {len(windows) * window_s / 60:g} minutes. "
        f"Its CPU per task was {windows[0].cpu_ms_per_task:.2f} ms in the first {window_s:g} s and "
        f"{windows[-1].cpu_ms_per_task:.2f} ms in the last, and {trend}."
    )
