"""Measures how many tasks a cluster completes per second, and how much CPU time each takes.

Many workflows of ten sequential tasks are in flight. When one completes, the next is started. After a warm-up the
measurement lasts until every node has written a checkpoint and cut its log, so that their cost is included.
"""

import asyncio
import itertools
import secrets
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from rich.progress import Progress

from konik.api.pb.cluster_pb2 import NodeStatus
from konik.api.pb.task_requests_pb2 import ReportTaskRun, ScheduledTask
from konik.bench.cluster import Cluster
from konik.bench.load import (
    STEPS,
    Background,
    RawClient,
    run_of,
)
from konik.bench.machine import cpu_s
from konik.bench.report import Report, node_figures, percentiles_ms
from konik.bench.workers import Protocol, reporting_worker
from konik.bench.workloads import Workload, execute, step_of
from konik.sdk.errors import KonikError

WARM_UP_S = 5.0
SAMPLE_INTERVAL_S = 1.0


class NoCheckpoint(KonikError):
    """Not every node took a checkpoint during the measurement, so that part of the cost would be missing."""


@dataclass(frozen=True)
class Settings:
    """`in_flight` workflows at once, `polls` at each node, and a measurement of `seconds` to `seconds_max`."""

    protocol: Protocol
    in_flight: int
    polls: int
    seconds: float
    seconds_max: float
    workload: Workload = Workload()


class Load:
    """Keeps workflows in flight and counts completions, either indefinitely or for `runs` workflows."""

    def __init__(
        self, wire: RawClient, background: Background, hosts: Sequence[str], workload: Workload, runs: int | None = None
    ) -> None:
        self._workload = workload
        self._wire = wire
        self._background = background
        self._hosts = itertools.cycle(hosts)
        self._prefix = secrets.token_hex(4)
        self._numbers: Iterator[int] = itertools.count() if runs is None else iter(range(runs))
        self._reported: dict[str, float] = {}
        self.started = 0
        self.tasks = 0
        self.workflows = 0
        self.next_task_s: list[float] = []

    def start_run(self) -> None:
        """Starts the next workflow, if there is one, without waiting for it."""
        for number in itertools.islice(self._numbers, 1):
            self.started += 1
            self._background.spawn(self._run(f"{self._prefix}-{number}"))

    def stop_starting(self) -> None:
        """Starts no more workflows. Those in flight continue."""
        self._numbers = iter(())

    async def _run(self, id: str) -> None:
        await self._wire.call(next(self._hosts), "RunWf", self._workload.run_request(id))

    def do(self, task: ScheduledTask, _: str) -> ReportTaskRun:
        """Executes a task. The report must be sent at once."""
        reported_at, report = self._reported.pop(run_of(task), None), execute(task)
        if reported_at is not None:
            self.next_task_s.append(time.monotonic() - reported_at)
        if step_of(report.output) < STEPS:
            self._reported[run_of(task)] = time.monotonic()
        return report

    def stored(self, report: ReportTaskRun) -> None:
        """Counts a stored report, and starts the next workflow if this one has completed."""
        self.tasks += 1
        if step_of(report.output) == STEPS:
            self.workflows += 1
            self.start_run()

    def forget(self) -> None:
        """Resets the counts. The workflows in flight continue."""
        self.tasks = self.workflows = 0
        self.next_task_s.clear()


@dataclass(frozen=True)
class Moment:
    """The nodes' CPU times and status at one point in time."""

    at: float
    cpu_s: dict[str, float]
    nodes: dict[str, NodeStatus]


async def moment(cluster: Cluster) -> Moment:
    """Samples the nodes' CPU times and status."""
    nodes = await cluster.figures()
    return Moment(time.monotonic(), {node: cpu_s(answer.pid) for node, answer in nodes.items()}, nodes)


async def measure(cluster: Cluster, settings: Settings, progress: Progress) -> Report:
    """Runs the benchmark. Raises NoCheckpoint, or the error of a failed command."""
    workload = settings.workload
    await workload.register(cluster.client)
    wire, background = RawClient(), Background()
    addresses = [member.address for member in (await cluster.status()).members]
    load = Load(wire, background, addresses, workload)
    async with reporting_worker(
        cluster.client, settings.protocol, wire, background, load.do, load.stored, settings.polls, workload.task
    ):
        for _ in range(settings.in_flight):
            load.start_run()

        bar = progress.add_task("throughput", total=settings.seconds, now="warming up")
        await background.until(asyncio.sleep(WARM_UP_S))
        before = await moment(cluster)
        load.forget()
        while True:
            await background.until(asyncio.sleep(SAMPLE_INTERVAL_S))
            after = await moment(cluster)
            tasks, passed = load.tasks, after.at - before.at
            expected = max(settings.seconds, passed + SAMPLE_INTERVAL_S)
            progress.update(bar, completed=passed, total=expected, now=f"{tasks / passed:.0f} tasks/s")
            if passed >= settings.seconds and _has_checkpoints(before, after):
                return _report(cluster, settings, load, before, after)
            if passed >= settings.seconds_max:
                raise NoCheckpoint(
                    f"not every node wrote a checkpoint and cut its log within {passed:.0f} s; raise --seconds-max"
                )


def _has_checkpoints(before: Moment, after: Moment) -> bool:
    return all(
        answer.checkpoints > before.nodes[node].checkpoints and answer.log_cuts > before.nodes[node].log_cuts
        for node, answer in after.nodes.items()
    )


def _report(cluster: Cluster, settings: Settings, load: Load, before: Moment, after: Moment) -> Report:
    passed = after.at - before.at
    by_node = {node: (after.cpu_s[node] - before.cpu_s[node]) * 1000 / load.tasks for node in after.cpu_s}
    return Report(
        "throughput",
        vars(settings) | settings.workload.settings,
        tasks_per_s=load.tasks / passed,
        workflows_per_s=load.workflows / passed,
        server_cpu_ms_per_task=sum(by_node.values()),
        server_cpu_ms_per_task_by_node=by_node,
        next_task_ms=percentiles_ms(load.next_task_s),
        acknowledged=load.tasks,
        measured_s=passed,
        file_system=cluster.file_system,
        **node_figures(before.nodes, after.nodes),
    )
