"""Runs the comparison: alternating rounds of samples, instruction counts, a saga and a fail-over."""

import asyncio
import sys
from collections import defaultdict
from collections.abc import Sequence
from contextlib import AsyncExitStack
from dataclasses import dataclass, field, replace
from pathlib import Path

from rich.progress import Progress

from konik.bench import machine
from konik.bench.cluster import started
from konik.bench.comparison import sampling, sizes
from konik.bench.comparison.sampling import Sample, Window
from konik.bench.comparison.servers import NODES, Security, Servers, Subject, in_turn, new_cluster
from konik.bench.comparison.sizes import Series
from konik.bench.report import Report
from konik.bench.scenarios import failover, instructions, saga
from konik.bench.workers import Protocol
from konik.bench.workloads import Style, Workload

COLD_RAMP_UP_S = 60.0
"""A cold LittleHorse lets task claims time out if the full load arrives at once."""
WARM_UP_MIN_S = 300.0
"""A JVM's CPU per task can stay level for minutes and then fall again."""


SECURITY = {Subject.CERTIFICATES: Security.CERTIFICATES, Subject.TOKENS: Security.TOKENS}
KONIK = (Subject.RELEASE, Subject.CHECKOUT, *SECURITY)


@dataclass(frozen=True)
class Settings:
    """What is compared, and for how long. The clusters keep their data below `directory`."""

    release: str
    release_python: str
    directory: Path
    littlehorse: Servers | None = None
    warm_up_max_s: float = 1200.0
    rounds: int = 5
    seconds: float = 6.0
    only_littlehorse: bool = False
    latency_runs: int = 40
    instruction_rounds: int = 3
    instruction_runs: int = 64
    kills: int = 5
    size_rounds: int = 3
    sagas: int = 1000


@dataclass(frozen=True)
class Results:
    """The raw results. The lists in `samples` and `million_instructions` have one item per round.

    `failover` and `saga` are None, and there are only `sizes`, if only LittleHorse was compared.
    """

    samples: dict[Subject, list[Sample]]
    million_instructions: dict[Subject, list[float]]
    failover: Report | None
    warm_up: list[Window]
    key_writes: dict[Subject, float] = field(default_factory=dict)
    """Per task. The count is deterministic, so it has no rounds."""
    sizes: list[Series] = field(default_factory=list)
    saga: Report | None = None


async def compare(settings: Settings, progress: Progress) -> Results:
    """Runs all measurements. Raises KonikError if one of them cannot be completed."""
    if not settings.only_littlehorse:
        instructions.require_valgrind()
    settings.directory.mkdir(parents=True, exist_ok=True)
    machine.file_system(settings.directory)
    warm_up = await _warm_up(settings.littlehorse, settings.warm_up_max_s, progress) if settings.littlehorse else []
    by_size = await _size_rounds(settings, progress)
    if settings.only_littlehorse:
        return Results({}, {}, None, warm_up, sizes=by_size)
    samples = await _sample_rounds(settings, progress)
    counts = await _count_instructions(settings, progress)
    async with started(len(NODES), settings.directory) as cluster:
        sagas = await saga.measure(cluster, saga.Settings(settings.sagas), progress)
    async with started(len(NODES), settings.directory) as cluster:
        killing = failover.Settings(settings.kills, rate=200.0, callers=8, graceful=False)
        killed = await failover.measure(cluster, killing, progress)
    return Results(samples, counts, killed, warm_up, sizes=by_size, saga=sagas)


async def _warm_up(servers: Servers, max_s: float, progress: Progress) -> list[Window]:
    window_s = min(sampling.WARM_UP_WINDOW_S, max_s)
    bar = progress.add_task("LittleHorse warm-up", total=max_s, now="raising the load")

    def is_warm(windows: Sequence[Window]) -> bool:
        elapsed_s = len(windows) * window_s
        progress.update(bar, completed=elapsed_s, now="full load")
        progress.console.print(f"warm-up, {elapsed_s:g} s: {windows[-1].cpu_ms_per_task:.2f} ms of CPU per task")
        return elapsed_s >= max_s or (elapsed_s >= WARM_UP_MIN_S and sampling.has_stopped_falling(windows))

    workload, ramp_up_s = Workload(Style.BUILDER), min(COLD_RAMP_UP_S, max_s)
    await sampling.register(servers, workload)
    windows = await sampling.under_load(
        servers, Protocol.LITTLEHORSE, workload, sampling.IN_FLIGHT, ramp_up_s, window_s, is_warm
    )
    progress.update(bar, completed=max_s)
    return windows


async def _size_rounds(settings: Settings, progress: Progress) -> list[Series]:
    """Each round has new Konik clusters."""
    own = [Subject.CHECKOUT] if settings.only_littlehorse else [Subject.CHECKOUT, Subject.RELEASE]
    servers = {Subject.LITTLEHORSE: settings.littlehorse} if settings.littlehorse else {}
    series = sizes.series_of([*servers, *own])
    for _ in range(min(settings.rounds, settings.size_rounds)):
        async with AsyncExitStack() as stack:
            for subject in own:
                cluster = new_cluster(_python(subject, settings), Security.PLAIN, settings.directory)
                servers[subject] = await stack.enter_async_context(cluster)
            await sizes.add_round(series, servers, settings.seconds, settings.latency_runs, progress)
    return series


async def _sample_rounds(settings: Settings, progress: Progress) -> dict[Subject, list[Sample]]:
    bar = progress.add_task("CPU and latency", total=settings.rounds * len(KONIK), now="")
    samples = defaultdict[Subject, list[Sample]](list)
    for number in range(settings.rounds):
        for subject in in_turn(KONIK, number):
            progress.update(bar, now=f"round {number + 1}: {subject}")
            taken = await _sample(subject, settings)
            samples[subject].append(taken)
            progress.console.print(f"round {number + 1}, {subject}: {taken}", highlight=False)
            progress.advance(bar)
    return dict(samples)


async def _sample(subject: Subject, settings: Settings) -> Sample:
    protocol, workload = Protocol.KONIK, Workload()
    security = SECURITY.get(subject, Security.PLAIN)
    async with new_cluster(_python(subject, settings), security, settings.directory) as servers:
        await sampling.register(servers, workload)
        taken = await sampling.sample(servers, protocol, workload, settings.seconds, settings.latency_runs)
        if subject is not Subject.CHECKOUT:
            return taken
        return replace(taken, result=await sampling.result_latency(servers, protocol, workload, settings.latency_runs))


async def _count_instructions(settings: Settings, progress: Progress) -> dict[Subject, list[float]]:
    """Counts both versions concurrently. Timers add instructions as time passes, so both must see the same machine."""
    subjects = (Subject.RELEASE, Subject.CHECKOUT)
    bar = progress.add_task("instructions", total=settings.instruction_rounds, now="starting nodes under valgrind")
    counts: dict[Subject, list[float]] = {subject: [] for subject in subjects}
    ready = asyncio.Barrier(len(subjects))

    async def count(subject: Subject) -> None:
        async with instructions.counted_node(settings.directory, Workload(), python=_python(subject, settings)) as node:
            for number in range(settings.instruction_rounds):
                await ready.wait()
                progress.update(bar, completed=number, now=f"round {number + 1}")
                counts[subject].append(await node.millions_per_task(settings.instruction_runs))

    try:
        async with asyncio.TaskGroup() as group:
            for subject in subjects:
                group.create_task(count(subject))
    except ExceptionGroup as errors:
        raise errors.exceptions[0] from None
    progress.update(bar, completed=settings.instruction_rounds)
    return counts


def _python(subject: Subject, settings: Settings) -> str:
    return settings.release_python if subject is Subject.RELEASE else sys.executable
