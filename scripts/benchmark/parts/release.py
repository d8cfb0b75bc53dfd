"""Compares this checkout with a release."""

import asyncio
import json
import sys
from dataclasses import asdict, replace
from statistics import median

from konik.bench.cluster import output_of
from konik.bench.comparison import job_lives, sampling, worker_cpu
from konik.bench.comparison.servers import Security, new_cluster
from konik.bench.comparison.tables import COUNT, MIB, MILLIONS, MS, ROUGH_MS, Figures, Metric, Row, rows_of
from konik.bench.scenarios.instructions import counted_node
from konik.bench.workers import Protocol
from konik.bench.workloads import Workload
from scripts.benchmark.session import ROOT, Session
from scripts.benchmark.versions import CHECKOUT, in_new_process, million_instructions, versions
from tests.releases.history import LAST_RELEASE

# Nothing may be worse than in the release. The margins are the noise between rounds; key writes have none.
KEY_WRITES_RATIO_MAX = 1.0
INSTRUCTIONS_RATIO_MAX = 1.05
TIME_RATIO_MAX = 1.1
MEMORY_RATIO_MAX = 1.1
WORKER_RATIO_MAX = 1.05

CPU = Metric("Server CPU per task", "cpu_ms_per_task", MS, TIME_RATIO_MAX)
THROUGHPUT = Metric("Tasks per second", "tasks_per_s", COUNT)
P50 = Metric("Latency, p50", "latency_p50_ms", ROUGH_MS, TIME_RATIO_MAX)
P99 = Metric("Latency, p99", "latency_p99_ms", ROUGH_MS)
MEMORY = Metric("A node's memory", "memory_mib", MIB, MEMORY_RATIO_MAX)
RESULT = Metric("From the last task's report to `result()`, median", "result_ms", ROUGH_MS)

LATENCY_RUNS = 40
SAGAS_PER_S = 40
"""The sagas of a sample, for each of its nominal seconds."""

IN_MEMORY = ROOT / "tests" / "engine"
"""The folder of the programs that measure a state machine without a node."""


async def ten_steps(session: Session, seconds: float, python: str, security: Security = Security.PLAIN) -> Figures:
    """Samples a new cluster with the workflow of ten tasks."""
    workload = Workload()
    async with new_cluster(python, security, session.directory) as servers:
        await sampling.register(servers, workload)
        figures = asdict(await sampling.sample(servers, Protocol.KONIK, workload, seconds, LATENCY_RUNS))
        if python == sys.executable and security is Security.PLAIN:
            figures[RESULT.figure] = await sampling.result_ms(servers, Protocol.KONIK, workload, LATENCY_RUNS)
    return figures


async def steps(session: Session, against: str = LAST_RELEASE, rounds: int = 5, seconds: float = 6) -> None:
    """CPU, throughput, latency and memory with ten sequential tasks, against the last release."""
    samples = await session.alternate(versions(against), rounds, lambda python: ten_steps(session, seconds, python))
    session.compare(samples, [CPU, THROUGHPUT, P50, P99, MEMORY])
    metrics = (
        replace(THROUGHPUT, name="Throughput", format=f"{COUNT} tasks per second"),
        replace(CPU, name="Server CPU per task, over all three nodes"),
        replace(P50, name="From a task's report to the next task, median"),
        replace(P99, name="The same, 99th percentile"),
        RESULT,
    )
    rows = rows_of(metrics, samples[CHECKOUT])
    session.write("one partition", ("Measure", "Result"), rows)
    session.write("headline", ("Measure", "Result"), rows[:3], in_readme=True, with_conditions=False)


async def saga(session: Session, against: str = LAST_RELEASE, rounds: int = 3, seconds: float = 6) -> None:
    """CPU of each version's own `konik bench saga`, against the last release."""
    file = session.directory / "saga.json"

    async def sample(python: str) -> Figures:
        options = ("--runs", round(SAGAS_PER_S * seconds), "--data-dir", session.directory, "--json", file)
        await output_of(python, "-m", "konik.sdk.cli", "bench", "saga", *options)
        report = json.loads(file.read_text())
        rates = {"orders": report["workflows_per_s"], "tasks": report["tasks_per_s"]}
        return {**rates, "servers": report["server_cpu_ms_per_task"], **report["client_cpu_ms_per_task"]}

    samples = await session.alternate(versions(against), rounds, sample)
    session.compare(samples, [Metric("Server CPU per task of the order saga", "servers", MS, TIME_RATIO_MAX)])
    tasks_per_s = median(figures["tasks"] for figures in samples[CHECKOUT])
    metrics = (
        Metric("Completed", "orders", f"{COUNT} orders, or {tasks_per_s:.0f} tasks, per second"),
        Metric("CPU per task, over all three nodes", "servers", MS),
        Metric("CPU per task, worker", "worker", MS),
        Metric("CPU per task, client", "client", MS),
    )
    rows = rows_of(metrics, samples[CHECKOUT])
    session.write("saga", ("Order saga", "Result"), rows, with_conditions=False)
    session.write("saga headline", ("Order saga", "Result"), rows[:2], in_readme=True, with_conditions=False)


async def jobs(session: Session, against: str = LAST_RELEASE, rounds: int = 3, seconds: float = 6) -> None:
    """The servers' CPU for a job from its start to its deletion, against the last release."""

    async def sample(python: str) -> Figures:
        async with new_cluster(python, Security.PLAIN, session.directory) as servers:
            return await in_new_process(job_lives.cpu_ms, servers.addresses, servers.pids, seconds, python=python)

    samples = await session.alternate(versions(against), rounds, sample)
    metrics = [Metric(way, way, MS, TIME_RATIO_MAX) for way in samples[CHECKOUT][0]]
    session.compare(samples, metrics, "Server CPU per job with its deletion, `{}`")


async def workers(session: Session, against: str = LAST_RELEASE, rounds: int = 3, seconds: float = 6) -> None:
    """A worker's CPU per job in its event loop, in threads and in child processes, against the last release."""

    async def sample(python: str) -> Figures:
        async with new_cluster(python, Security.PLAIN, session.directory) as servers:
            return await in_new_process(worker_cpu.cpu_ms, servers.addresses, seconds, python=python)

    samples = await session.alternate(versions(against), rounds, sample)
    metrics = [Metric(mode, mode, MS, WORKER_RATIO_MAX) for mode in samples[CHECKOUT][0]]
    session.compare(samples, metrics, "Worker CPU per job {}")


async def pauses(session: Session, against: str = LAST_RELEASE, rounds: int = 3) -> None:
    """The longest pause of workflows that use all their fuel, against the last release."""

    async def sample(python: str) -> Figures:
        cases = json.loads(await output_of(python, IN_MEMORY / "longest_pauses.py"))
        return {"longest": max(cases.values()), **cases}

    samples = await session.alternate(versions(against), rounds, sample)
    _, *cases = samples[CHECKOUT][0]
    longest = Metric("Longest pause at the fuel limit", "longest", ROUGH_MS, TIME_RATIO_MAX)
    session.compare(samples, [longest, *(Metric(f"Pause for {case}", case, ROUGH_MS) for case in cases)])


async def instructions_per_task(
    session: Session, against: str = LAST_RELEASE, rounds: int = 3, count: int = 64
) -> None:
    """A node's instructions and key writes per task, against the last release."""
    pythons = versions(against)
    ready = asyncio.Barrier(len(pythons))

    async def key_writes(python: str) -> Figures:
        return {"writes": float(await output_of(python, IN_MEMORY / "key_writes.py"))}

    async def instructions(name: str) -> list[float]:
        millions = []
        async with counted_node(session.directory, Workload(lines=0), python=pythons[name]) as node:
            for _ in range(rounds):
                await ready.wait()
                millions.append(await node.millions_per_task(count))
                session.log(f"{name}: {millions[-1]:.2f} million")
        return millions

    samples = await session.alternate(pythons, 1, key_writes)
    session.compare(samples, [Metric("Key writes per task", "writes", "{:.1f}", KEY_WRITES_RATIO_MAX)])
    session.log("starting nodes under valgrind")
    # Timers add instructions as time passes, so the versions run concurrently instead of in turn.
    async with asyncio.TaskGroup() as group:
        own, base = [group.create_task(instructions(name)) for name in pythons]
    row = Row("Instructions per task with a number", MILLIONS, own.result(), base.result(), INSTRUCTIONS_RATIO_MAX)
    session.report(("Metric", *pythons), [row])


async def general_path(session: Session, against: str = LAST_RELEASE) -> None:
    """Instructions of commands that the straight path declines, against the last release.

    They are counted in memory, because a node's other commands would hide a loss behind their gains.
    """
    program = IN_MEMORY / "declined_commands.py"
    samples = await session.alternate(versions(against), 1, lambda python: million_instructions(python, program))
    metrics = [Metric(case, case, MILLIONS, INSTRUCTIONS_RATIO_MAX) for case in samples[CHECKOUT][0]]
    session.compare(samples, metrics, "Instructions on the general path, {}")
