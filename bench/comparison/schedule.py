"""Runs the comparison: alternating rounds of samples, instruction counts, sagas, jobs and a failover."""

import asyncio
import json
import sys
from asyncio.subprocess import PIPE
from collections.abc import Awaitable, Callable, Collection, Sequence
from contextlib import AsyncExitStack
from dataclasses import dataclass, field, replace
from enum import StrEnum
from functools import partial
from pathlib import Path
from typing import Any, TypeVar

from rich.progress import Progress

from konik.bench import machine
from konik.bench.cluster import own_packages_only, started
from konik.bench.comparison import backlog, job_rounds, jobs, sampling, sizes
from konik.bench.comparison.jobs import Figures, Way
from konik.bench.comparison.sampling import Sample, Window
from konik.bench.comparison.servers import NODES, Security, Servers, Subject, in_turn, new_cluster
from konik.bench.comparison.sizes import Series
from konik.bench.report import Report
from konik.bench.scenarios import failover, instructions
from konik.bench.workers import Protocol
from konik.bench.workloads import Style, Workload
from konik.sdk.errors import KonikError

K = TypeVar("K")
T = TypeVar("T")

COLD_RAMP_UP_S = 240.0
"""A cold LittleHorse lets task claims time out if the full load arrives at once."""
WARM_UP_MIN_S = 300.0
"""A JVM's CPU per task can stay level for minutes and then fall again."""


SECURITY = {Subject.CERTIFICATES: Security.CERTIFICATES, Subject.TOKENS: Security.TOKENS}
KONIK = (Subject.RELEASE, Subject.CHECKOUT, *SECURITY)
VERSIONS = (Subject.RELEASE, Subject.CHECKOUT)
ON_RELEASE = {way: f"{way} on the release" for way in (Way.START, Way.START_MANY)}

LONG_ROUNDS_MAX = 3
JOBS_PER_RUN = 3
"""The jobs whose instructions are counted, for each of `Settings.instruction_runs`."""
SAGAS_PER_S = 40
"""The sagas of a sample, for each of `Settings.seconds`."""


class Part(StrEnum):
    """A part of the comparison that can run alone."""

    SIZES = "sizes"
    STEPS = "steps"
    INSTRUCTIONS = "instructions"
    SAGA = "saga"
    JOBS = "jobs"
    BACKLOG = "backlog"
    FAILOVER = "failover"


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
    instruction_runs: int = 64
    kills: int = 5
    parts: Collection[Part] = tuple(Part)

    @property
    def long_rounds(self) -> int:
        """The rounds of every part but `STEPS`."""
        return min(self.rounds, LONG_ROUNDS_MAX)


@dataclass(frozen=True)
class Results:
    """The raw results. The lists in the dicts have one item per round. A part that did not run is empty or None."""

    samples: dict[Subject, list[Sample]]
    million_instructions: dict[Subject, list[float]]
    failover: Report | None
    warm_up: list[Window]
    key_writes: dict[Subject, float] = field(default_factory=dict)
    """Per task. The count is deterministic, so it has no rounds."""
    sizes: list[Series] = field(default_factory=list)
    sagas: dict[Subject, list[Report]] = field(default_factory=dict)
    jobs: dict[str, list[Figures]] = field(default_factory=dict)
    """By `Way` on this checkout, and by the names in `ON_RELEASE`."""
    job_instructions: dict[Subject, list[float]] = field(default_factory=dict)
    """In millions."""
    view_ms: dict[int, list[float]] = field(default_factory=dict)
    """By the number of waiting jobs."""


async def compare(settings: Settings, progress: Progress) -> Results:
    """Runs the parts of the settings. Raises KonikError if one of them cannot be completed."""
    parts, rounds = settings.parts, settings.long_rounds
    if Part.INSTRUCTIONS in parts:
        instructions.require_valgrind()
    settings.directory.mkdir(parents=True, exist_ok=True)
    machine.file_system(settings.directory)
    found = Results({}, {}, None, [])
    if Part.SIZES in parts:
        if settings.littlehorse:
            found.warm_up.extend(await _warm_up(settings.littlehorse, settings.warm_up_max_s, progress))
        found.sizes.extend(await _size_rounds(settings, progress))
    if Part.STEPS in parts:
        found.samples.update(await alternate(Part.STEPS, KONIK, settings.rounds, partial(_sample, settings), progress))
    if Part.INSTRUCTIONS in parts:
        await _count_instructions(settings, found, progress)
    if Part.SAGA in parts:
        found.sagas.update(await alternate(Part.SAGA, VERSIONS, rounds, partial(_saga, settings), progress))
    if Part.JOBS in parts:
        names = (*ON_RELEASE.values(), *Way)
        found.jobs.update(await alternate(Part.JOBS, names, rounds, partial(_jobs, settings), progress))
    if Part.BACKLOG in parts:
        found.view_ms.update(await backlog.view_ms(settings.directory, settings.rounds, progress))
    if Part.FAILOVER not in parts:
        return found
    async with started(len(NODES), settings.directory) as cluster:
        killing = failover.Settings(settings.kills, rate=200.0, callers=8, graceful=False)
        return replace(found, failover=await failover.measure(cluster, killing, progress))


async def alternate(
    title: str, subjects: Sequence[K], rounds: int, measure: Callable[[K], Awaitable[T]], progress: Progress
) -> dict[K, list[T]]:
    """Measures each subject once in every round, and returns its results by round."""
    bar = progress.add_task(title, total=rounds * len(subjects), now="")
    found: dict[K, list[T]] = {subject: [] for subject in subjects}
    for number in range(rounds):
        for subject in in_turn(subjects, number):
            progress.update(bar, now=(now := f"round {number + 1}: {subject}"))
            if not progress.console.is_terminal:  # The bars are drawn only at the end then.
                progress.console.print(f"{title}, {now}", highlight=False)
            found[subject].append(await measure(subject))
            progress.advance(bar)
    return found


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
    for _ in range(settings.long_rounds):
        async with AsyncExitStack() as stack:
            for subject in own:
                cluster = new_cluster(_python(subject, settings), Security.PLAIN, settings.directory)
                servers[subject] = await stack.enter_async_context(cluster)
            await sizes.add_round(series, servers, settings.seconds, settings.latency_runs, progress)
    return series


async def _sample(settings: Settings, subject: Subject) -> Sample:
    protocol, workload = Protocol.KONIK, Workload()
    security = SECURITY.get(subject, Security.PLAIN)
    async with new_cluster(_python(subject, settings), security, settings.directory) as servers:
        await sampling.register(servers, workload)
        taken = await sampling.sample(servers, protocol, workload, settings.seconds, settings.latency_runs)
        if subject is not Subject.CHECKOUT:
            return taken
        return replace(taken, result=await sampling.result_latency(servers, protocol, workload, settings.latency_runs))


async def _count_instructions(settings: Settings, found: Results, progress: Progress) -> None:
    """Counts both versions concurrently. Timers add instructions as time passes, so both must see the same machine."""
    bar = progress.add_task("instructions", total=settings.long_rounds, now="starting nodes under valgrind")
    ready = asyncio.Barrier(len(VERSIONS))

    async def count(subject: Subject) -> None:
        python = _python(subject, settings)
        async with instructions.counted_node(settings.directory, Workload(lines=0), python=python) as node:
            for number in range(settings.long_rounds):
                await ready.wait()
                progress.update(bar, completed=number, now=f"round {number + 1}")
                millions = await node.millions_per_task(settings.instruction_runs)
                found.million_instructions.setdefault(subject, []).append(millions)
            found.job_instructions[subject] = await _count_jobs(node, python, settings, ready)

    try:
        async with asyncio.TaskGroup() as group:
            for subject in VERSIONS:
                group.create_task(count(subject))
    except ExceptionGroup as errors:
        raise errors.exceptions[0] from None
    progress.update(bar, completed=settings.long_rounds)


async def _count_jobs(
    node: instructions.CountedNode, python: str, settings: Settings, ready: asyncio.Barrier
) -> list[float]:
    """Each version runs its own SDK. Most of the jobs wait in the queue, which costs more than finding a worker."""
    command = python, job_rounds.__file__, *node.cluster.client.servers.addresses
    process = await asyncio.create_subprocess_exec(*command, stdin=PIPE, stdout=PIPE, env=own_packages_only())

    async def run(count: int) -> None:
        assert process.stdin is not None and process.stdout is not None
        process.stdin.write(b"%d\n" % count)
        if not await process.stdout.readline():
            raise KonikError(f"`{' '.join(command)}` has ended early")

    try:
        await run(2 * job_rounds.SLOTS)
        found, count = list[float](), JOBS_PER_RUN * settings.instruction_runs
        for _ in range(settings.long_rounds):
            await ready.wait()
            found.append(await node.millions(run(count)) / count)
        return found
    finally:
        if process.returncode is None:
            process.kill()
            await process.wait()


async def _saga(settings: Settings, subject: Subject) -> Report:
    """Each version runs its own `konik bench saga`, and so its own SDK."""
    file, runs = settings.directory / "saga.json", round(SAGAS_PER_S * settings.seconds)
    options = ("--runs", runs, "--data-dir", settings.directory, "--json", file)
    await _output(_python(subject, settings), "-m", "konik.sdk.cli", "bench", "saga", *options)
    return Report(**json.loads(file.read_text()))


async def _jobs(settings: Settings, name: str) -> Figures:
    released = {each: way for way, each in ON_RELEASE.items()}
    subject, way = (Subject.RELEASE, released[name]) if name in released else (Subject.CHECKOUT, Way(name))
    python = _python(subject, settings)
    async with new_cluster(python, Security.PLAIN, settings.directory) as servers:
        arguments = json.dumps([way, servers.addresses, servers.pids, settings.seconds])
        return Figures(**json.loads(await _output(python, jobs.__file__, arguments)))


async def _output(*command: Any) -> bytes:
    """Runs a program and returns its output. Raises KonikError if it fails."""
    words = list(map(str, command))
    process = await asyncio.create_subprocess_exec(*words, stdout=PIPE, stderr=PIPE, env=own_packages_only())
    try:
        output, errors = await process.communicate()
    finally:
        if process.returncode is None:
            process.terminate()
            await process.wait()
    if process.returncode:
        raise KonikError(f"`{' '.join(words)}` failed: {errors.decode()}")
    return output


def _python(subject: Subject, settings: Settings) -> str:
    return settings.release_python if subject is Subject.RELEASE else sys.executable
