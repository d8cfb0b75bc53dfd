"""Measures how long an idle cluster takes from a worker's report until the worker has the next task.

Only one workflow is in flight at a time. Polls wait at every node, so that followers deliver most tasks, as they do in
production.
"""

import asyncio
import itertools
import secrets
import time
from collections import Counter
from dataclasses import dataclass

from rich.progress import Progress

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.task_requests_pb2 import ReportTaskRun, ScheduledTask
from konik.bench.cluster import Cluster
from konik.bench.load import (
    STEPS,
    Background,
    RawClient,
)
from konik.bench.report import Report, percentiles_ms
from konik.bench.workers import Protocol, reporting_worker
from konik.bench.workloads import Workload, execute, step_of
from konik.sdk import Run
from konik.sdk.client.async_client import Client

# The first runs open connections and fill caches.
WARM_UP_RUNS = 5


@dataclass(frozen=True)
class Settings:
    """`runs` workflows are measured, one after the other; `polls` wait at each node."""

    protocol: Protocol
    runs: int
    polls: int = 1
    workload: Workload = Workload()


class Load:
    """Runs workflows one after the other, and records the latencies."""

    def __init__(self, wire: RawClient, workload: Workload) -> None:
        self._workload = workload
        self._wire = wire
        self._reported_at: float | None = None
        self._completed = asyncio.Event()
        self.next_task_s: list[float] = []
        self.result_s: list[float] = []
        self.delivered_by: Counter[str] = Counter()

    async def run(self, id: str, address: str) -> None:
        """Runs one workflow, and waits until its last report is stored."""
        self._reported_at = None
        self._completed.clear()
        await self._wire.call(address, "RunWf", self._workload.run_request(id))
        await self._completed.wait()

    async def run_to_result(self, id: str, address: str, client: Client) -> None:
        """Runs one workflow, and records the time from its last report until the SDK's `result()` returns."""
        self._reported_at = None
        await self._wire.call(address, "RunWf", self._workload.run_request(id))
        await Run[object](client, WfRunId(id=id), object).result()
        assert self._reported_at is not None, "a run that has completed has had tasks"
        self.result_s.append(time.monotonic() - self._reported_at)

    def do(self, task: ScheduledTask, address: str) -> ReportTaskRun:
        """Executes a task that the node at `address` has delivered. The report must be sent at once."""
        if self._reported_at is not None:
            self.next_task_s.append(time.monotonic() - self._reported_at)
            self.delivered_by[address] += 1
        self._reported_at = time.monotonic()
        return execute(task)

    def stored(self, report: ReportTaskRun) -> None:
        """Records that the cluster has stored a report."""
        if step_of(report.output) == STEPS:
            self._completed.set()

    def forget(self) -> None:
        """Drops the measurements so far."""
        self.next_task_s.clear()
        self.result_s.clear()
        self.delivered_by.clear()


async def measure(cluster: Cluster, settings: Settings, progress: Progress) -> Report:
    """Runs the benchmark. Raises the error of a failed command."""
    workload = settings.workload
    await workload.register(cluster.client)
    wire, background = RawClient(), Background()
    load = Load(wire, workload)
    async with reporting_worker(
        cluster.client, settings.protocol, wire, background, load.do, load.stored, settings.polls, workload.task
    ) as hosts:
        bar = progress.add_task("latency", total=settings.runs, now="")
        addresses, prefix = itertools.cycle(hosts), secrets.token_hex(4)
        for number in range(WARM_UP_RUNS + settings.runs):
            if number == WARM_UP_RUNS:
                load.forget()
                before = await cluster.figures()
            await background.until(load.run(f"{prefix}-{number}", next(addresses)))
            progress.update(bar, completed=number - WARM_UP_RUNS + 1)
        names = {member.address: member.node for member in (await cluster.status()).members}
        return Report(
            "latency",
            vars(settings) | settings.workload.settings,
            next_task_ms=percentiles_ms(load.next_task_s),
            next_tasks_by_node={names.get(address, address): count for address, count in load.delivered_by.items()},
            acknowledged=settings.runs * STEPS,
            **await cluster.report_fields(before),
        )
