"""Counts the instructions that a node executes per task.

Times depend on the processor and on other load. Instruction counts hardly do, so they show whether the code has become
more expensive. On a busy machine they were a tenth higher, because the run took longer.

Valgrind counts them, and slows the node down about forty times. A single node is enough, because the other replicas
would repeat the same work.
"""

import asyncio
import shutil
import sys
import tempfile
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass
from pathlib import Path

from rich.progress import Progress

from konik.bench.cluster import Cluster, started
from konik.bench.load import STEPS, Background, RawClient
from konik.bench.report import Report
from konik.bench.scenarios.throughput import Load
from konik.bench.workers import Protocol, reporting_worker
from konik.bench.workloads import Workload
from konik.sdk.client.async_client import Client
from konik.sdk.errors import KonikError

IN_FLIGHT = 32
WARM_UP_RUNS = 40
"""The first runs compile the workflow and fill caches."""
TRANSLATING_RUNS = 4
"""Valgrind instruments code when it first runs. That takes time, in which the node's timers would add instructions."""
START_MAX_S = CALL_MAX_S = 300.0
POLL_INTERVAL_S = 0.1

VALGRIND, CONTROL = "valgrind", "callgrind_control"
TOTALS = "summary: "


class CannotCount(KonikError):
    """Valgrind is missing, or produced no counts."""


@dataclass(frozen=True)
class Settings:
    """Instructions are counted over `runs` workflows of ten tasks."""

    runs: int
    workload: Workload = Workload()


class Counts:
    """Controls valgrind, and reads the counts that it writes to a directory."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        # Without instrumentation the node starts and warms up several times faster.
        options = ("--tool=callgrind", "--instr-atstart=no", "--trace-children=yes")
        self.command = (VALGRIND, *options, f"--callgrind-out-file={directory}/%p")

    async def start(self, pids: Sequence[int]) -> None:
        """Turns instrumentation on."""
        await asyncio.gather(*(self._control("--instr=on", pid) for pid in pids))

    async def millions(self, pids: Sequence[int], work: Awaitable[object]) -> float:
        """Returns the millions of instructions that the processes execute during the work. Raises CannotCount."""
        await asyncio.gather(*(self._control("--zero", pid) for pid in pids))
        await work
        return sum(await asyncio.gather(*map(self._since_reset, pids))) / 1e6

    async def _since_reset(self, pid: int) -> int:
        await self._control("--dump", pid)
        dumps = list(self._directory.glob(f"{pid}.*"))
        written = [line for dump in dumps for line in dump.read_text().splitlines()]
        for dump in dumps:
            dump.unlink()  # The next count must not read this one.
        totals = [int(line.removeprefix(TOTALS)) for line in written if line.startswith(TOTALS)]
        if not totals:
            raise CannotCount(f"{VALGRIND} has written no counts into {self._directory}")
        return totals[0]

    async def _control(self, what: str, pid: int) -> None:
        process = await asyncio.create_subprocess_exec(
            CONTROL, what, str(pid), stdout=asyncio.subprocess.DEVNULL, stderr=asyncio.subprocess.DEVNULL
        )
        if await process.wait():
            raise CannotCount(f"{CONTROL} {what} has failed")


class CountedNode:
    """A single node that runs under valgrind."""

    def __init__(self, cluster: Cluster, counts: Counts, pid: int, workload: Workload) -> None:
        self.cluster, self._counts, self._pid, self._workload = cluster, counts, pid, workload

    async def millions_per_task(self, runs: int, on_progress: Callable[[int], None] = lambda _: None) -> float:
        """Runs that many workflows and returns the millions of instructions per task. Raises CannotCount."""
        work = complete(self.cluster.client, self._workload, runs, on_progress)
        return await self._counts.millions([self._pid], work) / (runs * STEPS)


def require_valgrind() -> None:
    """Raises CannotCount if valgrind is not installed."""
    if shutil.which(VALGRIND) is None:
        raise CannotCount("counting instructions needs valgrind, which is not installed: apt-get install valgrind")


@contextmanager
def counting() -> Iterator[Counts]:
    """Raises CannotCount if valgrind is not installed."""
    require_valgrind()
    with tempfile.TemporaryDirectory() as directory:
        yield Counts(Path(directory))


@asynccontextmanager
async def counted_node(
    base: Path, workload: Workload, tls: bool = False, python: str = sys.executable
) -> AsyncIterator[CountedNode]:
    """Starts a node in a new directory below `base` and warms it up. Raises CannotCount."""
    with counting() as counts:
        async with started(1, base, tls, counts.command, START_MAX_S, python) as cluster:
            (node,) = (await cluster.figures()).values()
            await workload.register_with(python, cluster.client)
            await complete(cluster.client, workload, WARM_UP_RUNS)
            await counts.start([node.pid])
            await complete(cluster.client, workload, TRANSLATING_RUNS)
            yield CountedNode(cluster, counts, node.pid, workload)


async def measure(base: Path, tls: bool, settings: Settings, progress: Progress) -> Report:
    """Runs the benchmark. Raises CannotCount, or the error of a failed command."""
    bar = progress.add_task("instructions", total=settings.runs, now="starting and warming up a node")
    async with counted_node(base, settings.workload, tls) as node:
        progress.update(bar, now="counting")
        millions = await node.millions_per_task(settings.runs, lambda runs: progress.update(bar, completed=runs))
        return Report(
            "instructions",
            vars(settings) | settings.workload.settings,
            million_instructions_per_task=millions,
            acknowledged=settings.runs * STEPS,
            file_system=node.cluster.file_system,
        )


async def complete(
    client: Client,
    workload: Workload,
    runs: int,
    on_progress: Callable[[int], None] = lambda _: None,
) -> None:
    """Runs `runs` workflows concurrently, and periodically reports how many have completed."""
    wire, background = RawClient(timeout_s=CALL_MAX_S), Background()
    load = Load(wire, background, client.servers.addresses, workload, runs)
    await asyncio.gather(*map(wire.connect, client.servers.addresses))  # Under valgrind, a handshake can time out.
    async with reporting_worker(
        client, Protocol.KONIK, wire, background, load.do, load.stored, 2 * IN_FLIGHT, workload.task
    ):
        for _ in range(IN_FLIGHT):
            load.start_run()
        while load.workflows < runs:
            await background.until(asyncio.sleep(POLL_INTERVAL_S))
            on_progress(load.workflows)
