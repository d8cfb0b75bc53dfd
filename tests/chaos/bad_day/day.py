"""Runs a bad day: three nodes, three workers, the load and the faults. It judges nothing."""

import asyncio
import signal
import time
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator, Sequence
from contextlib import ExitStack, asynccontextmanager, contextmanager, suppress
from dataclasses import dataclass
from itertools import count, cycle
from pathlib import Path
from random import Random
from typing import Any

from konik.sdk import Client, Run, RunFailed
from konik.sdk.language.tasks import Task
from tests.chaos.bad_day import history, tasks
from tests.chaos.bad_day.checks import RESCUE_S
from tests.chaos.bad_day.ledger import Ledger
from tests.chaos.bad_day.proxy import nginx
from tests.chaos.bad_day.workers import KONIK, WorkerProcess
from tests.chaos.network import Network
from tests.polling import eventually
from tests.processes.partitioned import PartitionedCluster, children_of, wait_for_exit

MACHINES = ("a", "b", "c")
SLOTS, CONCURRENCY, GRACE_S = 4, 8, 5
MODES = {
    "threads": f"--concurrency-in-all {SLOTS}".split(),
    "processes": f"--processes {SLOTS} --max-attempts-per-child 50 --max-memory-per-child 120MB".split(),
}
ABSENCES_S = (35, 4, 28, 12, 20)
"""The durations of freezes and cuts. After some of them the worker counts as lost, and after some it does not."""
DRAIN_SECONDS_MAX = 120.0
LOOK_S = 0.1
LEDGER = "ledger.jsonl"


@dataclass(frozen=True)
class Plan:
    """Jobs and faults start for `seconds`."""

    seconds: float
    mode: str
    seed: int
    partitions: int = 1
    has_proxy: bool = False

    @property
    def has_processes(self) -> bool:
        return self.mode == "processes"

    @property
    def needs_network(self) -> bool:
        """A day that ends during the first rescue cuts no worker off, and so needs no privileges."""
        return self.seconds > RESCUE_S


class Day:
    """A context manager that leaves only the ledger, the logs and the nodes' data. Raises NotPermitted."""

    def __init__(self, plan: Plan, directory: Path) -> None:
        self._plan, self._directory, self._ledger = plan, directory, Ledger(directory / LEDGER)
        self._workers: dict[str, WorkerProcess] = {}
        self._reserved = set[str]()
        self._numbers = count(1)
        self._jobs = set[asyncio.Task[None]]()
        self._watchers = set[asyncio.Task[None]]()
        self._is_over = asyncio.Event()

    def __enter__(self) -> "Day":
        with ExitStack() as stack:
            self._network = stack.enter_context(Network(MACHINES)) if self._plan.needs_network else None
            host = self._network.clients if self._network else "127.0.0.1"
            self._cluster = PartitionedCluster(
                self._directory, partitions=self._plan.partitions, host=host, allow_anonymous=True
            )
            self._proxy = stack.enter_context(nginx(self._cluster, host)) if self._plan.has_proxy else None
            self._servers = ",".join(stack.enter_context(self._cluster).bootstrap().addresses)
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    async def run(self) -> history.History:
        plan = self._plan
        described = [_described(load)._asdict() for load in (*tasks.HEALTHY, *tasks.FAILING, *tasks.FATAL)]
        self._ledger.write("day", has_processes=plan.has_processes, slots=SLOTS, grace_s=GRACE_S, tasks=described)
        async with Client(self._servers) as self._client, asyncio.TaskGroup() as self._background:
            await asyncio.gather(*map(self._start_worker, MACHINES))
            for worker in self._workers.values():
                assert worker.is_running, worker.log.read_text()
            await self._start_jobs(tasks.export, 1)  # Ahead of the backlog, so that the first kill interrupts it.
            await asyncio.to_thread(eventually, lambda: self._ledger.read("start"), "the first job starts")
            asyncio.get_running_loop().call_later(plan.seconds, self._is_over.set)
            loads = (*tasks.HEALTHY, *tasks.FAILING, *(tasks.FATAL if plan.has_processes else ()))
            await asyncio.gather(*map(self._load, loads), self._harm_workers(), self._deploy(), self._kill_leaders())
            await asyncio.wait(self._jobs, timeout=DRAIN_SECONDS_MAX)
            self._ledger.write("evening")
            for each in (*self._jobs, *self._watchers):
                each.cancel()
        return history.History(self._ledger.read())

    def _random(self, purpose: str) -> Random:
        return Random(f"{self._plan.seed} {purpose}")

    async def _continues_after(self, seconds: float) -> bool:
        """Sleeps, but not beyond the end of the day."""
        with suppress(TimeoutError):
            await asyncio.wait_for(self._is_over.wait(), seconds)
        return not self._is_over.is_set()

    # Jobs

    async def _load(self, load: tasks.Load) -> None:
        rng, size = self._random(load.task.name), load.batch
        while not self._is_over.is_set():
            jobs = await self._start_jobs(load.task, size)
            while 2 * sum(job.done() for job in jobs) < size and await self._continues_after(0.5):
                pass
            await self._continues_after(load.pause_s * rng.uniform(0.5, 1.5))
            size = rng.randint(1, load.batch)

    async def _start_jobs(self, task: Task[Any], size: int) -> list[asyncio.Task[None]]:
        runs = await self._client.start_many(task, [()] * size)
        jobs = [self._background.create_task(self._follow(task, run)) for run in runs]
        self._jobs.update(jobs)
        return jobs

    async def _follow(self, task: Task[Any], run: Run[None]) -> None:
        self._ledger.write("accepted", call=run.id, task=task.name)
        try:
            await run.result()
        except RunFailed as error:
            self._ledger.write("finished", call=run.id, error=str(error))
        else:
            self._ledger.write("finished", call=run.id, error=None)

    # Workers

    async def _start_worker(self, machine: str) -> None:
        arguments = [tasks.__name__, "--server", self._proxy or self._servers, *MODES[self._plan.mode]]
        arguments += ["--grace", f"{GRACE_S}s", "--concurrency", str(CONCURRENCY)]
        konik, host = KONIK, "127.0.0.1"
        if self._network:
            konik, host = (*self._network.command(machine), *konik), self._network.hosts[machine]
        worker = WorkerProcess(f"worker-{next(self._numbers)}", self._ledger, arguments, konik, host)
        await asyncio.to_thread(self._stack.enter_context(worker).wait_until_ready)
        worker.ledger.write("ready")
        self._workers[machine] = worker
        self._watchers.add(self._background.create_task(self._supervise(machine, worker)))

    async def _supervise(self, machine: str, worker: WorkerProcess) -> None:
        while worker.is_running:
            await asyncio.sleep(LOOK_S)
        worker.ledger.write("exited")
        async with self._reserve([machine]):
            if self._workers[machine] is worker:
                await self._start_worker(machine)

    @asynccontextmanager
    async def _reserve(self, candidates: Sequence[str]) -> AsyncIterator[str]:
        """Waits for the first of these machines to which nothing else is happening."""
        while not (free := [each for each in candidates if each not in self._reserved]):
            await asyncio.sleep(LOOK_S)
        self._reserved.add(free[0])
        yield free[0]
        self._reserved.remove(free[0])

    def _busiest(self) -> list[str]:
        """Sorts the machines by the long jobs that they run, so that a fault has something to interrupt."""
        ended = {each["attempt"] for each in self._ledger.read("end")}
        running = [each for each in self._ledger.read("start") if each["attempt"] not in ended]
        busy = [each["worker"] for each in running if each["task"] == tasks.export.name]
        return sorted(MACHINES, key=lambda machine: -busy.count(self._workers[machine].name))

    # Faults

    async def _harm_workers(self) -> None:
        """One fault at a time. Otherwise the next one could delay a rescue, and its deadline would prove nothing."""
        rng = self._random("workers")
        freezes, cuts = cycle(ABSENCES_S), cycle(ABSENCES_S)
        faults: list[Callable[[], Coroutine[Any, Any, None]]] = [
            self._kill,
            lambda: self._cut_off(next(cuts), rng),
            lambda: self._freeze(next(freezes), rng),
            *([] if self._plan.has_processes else [self._crash]),
        ]
        while True:
            for fault in faults:
                if not await self._continues_after(rng.uniform(3, 6)):
                    return
                await fault()
            rng.shuffle(faults)

    async def _kill(self) -> None:
        async with self._reserve(self._busiest()) as machine:
            self._workers[machine].signal(signal.SIGKILL)
            self._workers[machine].ledger.write("killed")
            rescued = time.monotonic() + RESCUE_S
            await self._start_worker(machine)
        await self._continues_after(rescued - time.monotonic())

    async def _crash(self) -> None:
        await asyncio.wait(await self._start_jobs(tasks.run_out_of_memory, 1), timeout=DRAIN_SECONDS_MAX)
        await self._continues_after(RESCUE_S - tasks.BOUNDED["timeout"].total_seconds())

    async def _freeze(self, seconds: float, rng: Random) -> None:
        async with self._reserve(_shuffled(rng)) as machine:
            worker = self._workers[machine]
            with _timed(worker.ledger, "frozen"):
                worker.signal_all(signal.SIGSTOP)
                await asyncio.sleep(seconds)
                worker.signal_all(signal.SIGCONT)

    async def _cut_off(self, seconds: float, rng: Random) -> None:
        assert self._network is not None
        async with self._reserve(_shuffled(rng)) as machine:
            with _timed(self._workers[machine].ledger, "cut_off"):
                self._network.unplug(machine)
                await asyncio.sleep(seconds)
                self._network.plug(machine)

    async def _deploy(self) -> None:
        rng, pause_s = self._random("deploys"), 10.0
        while await self._continues_after(pause_s):
            async with self._reserve(_shuffled(rng)) as machine:
                old = self._workers[machine]
                old.ledger.write("terminated")
                old.signal(signal.SIGTERM)
                await self._start_worker(machine)
                while old.is_running and await self._continues_after(LOOK_S):
                    pass
            pause_s = rng.uniform(30, 90)

    async def _kill_leaders(self) -> None:
        rng, pause_s = self._random("leaders"), 7.0
        while await self._continues_after(pause_s):
            await asyncio.to_thread(self._kill_leader)
            if await self._continues_after(rng.uniform(10, 25)):
                await asyncio.to_thread(self._cluster.start)
            pause_s = rng.uniform(20, 60)

    def _kill_leader(self) -> None:
        leader = self._cluster.leader()
        children = children_of(leader).values()
        with _timed(self._ledger, "failover"):
            leader.kill()
            wait_for_exit(children)
            self._cluster.whole()


def _shuffled(rng: Random) -> list[str]:
    return rng.sample(MACHINES, len(MACHINES))


@contextmanager
def _timed(ledger: Ledger, event: str) -> Iterator[None]:
    start = time.monotonic()
    yield
    ledger.write(event, seconds=time.monotonic() - start)


def _described(load: tasks.Load) -> history.Task:
    task = load.task
    return history.Task(
        task.name,
        task.timeout.total_seconds(),
        task.retries,
        task.concurrency or CONCURRENCY,
        task.is_async,
        is_locked=task is tasks.book,
        is_healthy=load in tasks.HEALTHY,
    )
