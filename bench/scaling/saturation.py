"""Keeps a cluster saturated, and measures its throughput and the CPU time of each of its processes."""

import asyncio
import time
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Final, override

from konik.api.pb.task_requests_pb2 import ReportTaskRun
from konik.bench.cluster import Cluster
from konik.bench.load import STEPS, Background, RawClient
from konik.bench.machine import cpu_s
from konik.bench.scaling.processes import GATEWAY, Process
from konik.bench.scenarios.throughput import Load
from konik.bench.workers import Protocol, reporting_worker
from konik.bench.workloads import Workload, step_of
from konik.sdk.errors import KonikError

UPDATE_S: Final = 0.5
"""How often the progress is shown."""

Show = Callable[[str], None]


@dataclass(frozen=True)
class Window:
    """What a cluster has done during some seconds."""

    seconds: float
    tasks: int
    cpu_s: dict[Process, float]

    @property
    def tasks_per_s(self) -> float:
        return self.tasks / self.seconds

    @property
    def cpu_ms_per_task(self) -> dict[str, float]:
        """By the name of the process."""
        return {process.name: seconds * 1000 / self.tasks for process, seconds in self.cpu_s.items()}

    @property
    def cpu_ms_per_task_by_part(self) -> dict[str, float]:
        """The sum of the gateways, and that of each partition's replicas."""
        parts: dict[str, float] = {}
        for process, seconds in self.cpu_s.items():
            parts[process.part] = parts.get(process.part, 0.0) + seconds * 1000 / self.tasks
        return parts

    @property
    def core_percent(self) -> dict[str, float]:
        """The share of a core that each process has used."""
        return {process.name: 100 * seconds / self.seconds for process, seconds in self.cpu_s.items()}

    @property
    def busiest_partition_percent(self) -> float:
        """The largest share that one partition has of the CPU time of all partitions."""
        partitions = [ms for part, ms in self.cpu_ms_per_task_by_part.items() if part != GATEWAY]
        return 100 * max(partitions) / sum(partitions)


class StaggeredLoad(Load):
    """Reaches its number of runs gradually, so that they are spread evenly over their steps.

    Runs that start together also end together, and a short window would have either all of their starts or none.
    """

    def __init__(self, wire: RawClient, background: Background, hosts: Sequence[str], in_flight: int) -> None:
        super().__init__(wire, background, hosts, Workload())
        self.wanted = in_flight
        for _ in range(-(-in_flight // STEPS)):
            self.start_run()

    @property
    def in_flight(self) -> int:
        return self.started - self.workflows

    @override
    def stored(self, report: ReportTaskRun) -> None:
        super().stored(report)
        if step_of(report.output) == 1 and self.in_flight < self.wanted:
            self.start_run()

    async def wait_until(self, holds: Callable[[], bool], show: Callable[[], None]) -> None:
        """Raises the error of a failed call."""
        while not holds():
            show()
            await self._background.until(asyncio.sleep(UPDATE_S))

    async def warm_up(self, seconds: float) -> None:
        await self._background.until(asyncio.sleep(seconds))

    async def window(self, processes: Sequence[Process], seconds: float, show: Show) -> Window:
        started, tasks, before = time.monotonic(), self.tasks, {each: cpu_s(each.pid) for each in processes}
        await self.wait_until(
            lambda: time.monotonic() - started >= seconds,
            lambda: show(f"{(self.tasks - tasks) / (time.monotonic() - started):.0f} tasks/s"),
        )
        if self.tasks == tasks:
            raise KonikError(f"no task was completed in {seconds:g} s; raise --seconds or --share")
        used = {each: cpu_s(each.pid) - before[each] for each in processes}
        return Window(time.monotonic() - started, self.tasks - tasks, used)


@asynccontextmanager
async def saturated(cluster: Cluster, protocol: Protocol, in_flight: int, show: Show) -> AsyncIterator[StaggeredLoad]:
    """Keeps `in_flight` runs in flight during the block, and lets them finish afterwards."""
    await Workload().register(cluster.client)
    wire, background = RawClient(), Background()
    load = StaggeredLoad(wire, background, [member.address for member in (await cluster.status()).members], in_flight)
    async with reporting_worker(
        cluster.client, protocol, wire, background, load.do, load.stored, -(-in_flight // 2), Workload().task
    ):
        await load.wait_until(lambda: load.in_flight >= in_flight, lambda: show(f"warming up, {load.in_flight} runs"))
        yield load
        load.stop_starting()
        await load.wait_until(lambda: not load.in_flight, lambda: show(f"finishing {load.in_flight} runs"))
