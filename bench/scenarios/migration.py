"""Migrates many live runs, and measures the job's speed, the nodes' memory, and another tenant's latency meanwhile.

A second job then moves the runs back while nobody else calls, which shows how much of a core it takes.

Every step of the runs is a real task. They are run on a single node, which costs a third of what three nodes do. The
measured cluster is restored from that node's backup, which can be kept for the next measurement.
"""

import asyncio
import tempfile
import time
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from rich.progress import Progress

from konik.api.pb.security_pb2 import PutTenantRequest, Tenant
from konik.bench import programs
from konik.bench.cluster import Cluster, started
from konik.bench.load import RawClient, concurrently, define, identity
from konik.bench.machine import MemorySamples, cpu_s, memory_bytes
from konik.bench.report import Report
from konik.bench.scenarios.departure import WORKFLOW, Callers, ends_at_once
from konik.sdk.admin.backup import take_backup
from konik.sdk.builder import Workflow
from konik.sdk.client.async_client import Client
from konik.sdk.errors import KonikError, NotFound
from konik.sdk.resources.migration_reports import MigrationReport
from konik.sdk.worker.worker import Worker

TENANT: Final = "bench-neighbour"
IN_FLIGHT: Final = 256
WARM_UP_S: Final = 3.0
START_MAX_S: Final = 300.0


@dataclass(frozen=True)
class Settings:
    """`runs` migrate, while another tenant makes `rate` calls per second. It also calls for `seconds` before that."""

    runs: int
    nodes: int
    rate: float
    seconds: float


async def measure(base: Path, tls: bool, backup: Path | None, settings: Settings, progress: Progress) -> Report:
    """Runs the benchmark. `backup` is written if it does not exist. Raises KonikError if a run does not move."""
    base.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="konik-bench-", dir=base) as directory:
        backup = backup or Path(directory) / "runs.backup"
        if not backup.exists():
            async with started(1, base, variables={"KONIK_CLUSTER_ID": "bench-source"}) as source:
                await _prepare(source.client, settings.runs, progress)
                await take_backup(source.client, backup)
        bar = progress.add_task("restoring", total=None, now="")
        async with started(settings.nodes, base, tls, start_max_s=START_MAX_S, backup=backup) as cluster:
            progress.remove_task(bar)
            await _require_runs(cluster.client, settings.runs, backup)
            report = await _migrate(cluster, settings, progress)
            rate, cores = await _migrate_back(cluster, settings.runs - 1, progress)  # One has finished.
            return replace(report, idle_workflows_per_s=rate, idle_cores=cores)


async def _prepare(client: Client, runs: int, progress: Progress) -> None:
    """Starts the runs, and returns when each has done its tasks and waits for its event."""
    bar = progress.add_task("preparing", total=runs, now="")
    await client.deploy(programs.billing)

    async def start(number: int) -> None:
        run = await client.start(programs.billing.options(id=_id(number)), _id(number))
        await run.event(programs.billed)
        progress.advance(bar)

    async with Worker(client, [programs.double], concurrency=IN_FLIGHT):
        await concurrently(start, range(runs), IN_FLIGHT)


def _id(number: int) -> str:
    return f"billing-{number}"


async def _require_runs(client: Client, runs: int, backup: Path) -> None:
    """Checks for the last run, and for the absence of the next one."""
    for number in (runs - 1, runs):
        try:
            exists = bool(await client.get_wf_run(_id(number)))
        except NotFound:
            exists = False
        if exists != (number < runs):
            raise KonikError(
                f"{backup} does not hold {runs:,} runs. Pass the --runs that it was made with, or delete it"
            )


async def _migrate(cluster: Cluster, settings: Settings, progress: Progress) -> Report:
    client, nodes = cluster.client, [member.address for member in (await cluster.status()).members]
    await client.call("PutTenant", PutTenantRequest(id=TENANT), Tenant)
    async with Client(nodes, tenant=TENANT, **identity()) as neighbour:
        await define(neighbour, Workflow(WORKFLOW, ends_at_once))
    await client.deploy(programs.corrected_billing)
    wire, memory = RawClient(TENANT), MemorySamples(settings.runs)
    callers = Callers(wire, nodes, settings.rate)
    bar = progress.add_task("migration", total=settings.runs, now="the other tenant alone")
    try:
        await callers.watch(WARM_UP_S)
        alone = await callers.watch(settings.seconds)
        before = await cluster.figures()

        def on_progress(report: MigrationReport) -> None:
            progress.update(bar, completed=report.moved, now=f"{report.moved:,} runs")
            memory.add(report.moved, {node: memory_bytes(answer.pid) for node, answer in before.items()})

        began_s = time.monotonic()
        job = asyncio.create_task(client.migrate(programs.corrected_billing, on_progress=on_progress))
        during = await callers.watch_until(job)
        report, measured_s = await job, time.monotonic() - began_s
    finally:
        await wire.close()
    await _require_moved(client, report, settings.runs)
    return Report(
        "migration",
        vars(settings),
        workflows_per_s=settings.runs / measured_s,
        answers_ms={"alone": alone, "beside the migration": during},
        p99_ratio=during["p99"] / alone["p99"],
        refused_commands=callers.refused,
        measured_s=measured_s,
        memory_max_mib={node: held / 2**20 for node, held in memory.most().items()},
        memory_growth_percent={node: 100 * share for node, share in memory.growth().items()},
        **await cluster.report_fields(before),
    )


async def _migrate_back(cluster: Cluster, runs: int, progress: Progress) -> tuple[float, dict[str, float]]:
    """Returns the runs moved per second, and the share of a core that each node has used."""
    await cluster.client.rollback(programs.billing)
    bar, nodes = progress.add_task("idle migration", total=runs, now=""), await cluster.figures()
    began_s, before_s = time.monotonic(), {node: cpu_s(status.pid) for node, status in nodes.items()}
    report = await cluster.client.migrate(
        programs.billing, on_progress=lambda report: progress.update(bar, completed=report.moved)
    )
    measured_s = time.monotonic() - began_s
    if report.moved != runs:
        raise KonikError(f"not all of the {runs:,} runs have moved back:\n{report}")
    return runs / measured_s, {node: (cpu_s(nodes[node].pid) - before_s[node]) / measured_s for node in nodes}


async def _require_moved(client: Client, report: MigrationReport, runs: int) -> None:
    """Checks the report, and that the last run ends with the result of the new code."""
    if (report.moved, report.stayed) != (runs, 0):
        raise KonikError(f"not all of the {runs:,} runs have moved:\n{report}")
    await client.send(programs.closed, _id(runs - 1), "")
    result = await client.run(programs.corrected_billing, _id(runs - 1)).result(START_MAX_S)
    if result != (expected := sum(2 * month + 1 for month in range(programs.MONTHS))):
        raise KonikError(f"a migrated run has returned {result} instead of {expected}")
