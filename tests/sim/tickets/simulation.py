"""Workers at two gateways serve several partitions, while processes die, channels break and a partition is added.

* No worker gets a task that it did not ask for, and no attempt is delivered twice (`worker.py`).
* No task waits at a healthy partition while a worker for it is idle, whatever happens to the other partitions.
* Every run completes although no task ever times out, so no task was lost.
* At rest, the partitions hold one ticket for each unanswered poll, and no unconfirmed assignment.
"""

from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from structlog.testing import capture_logs

from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.ids_pb2 import WfRunId
from konik.statemachine.runs.tasks.task_sets import queue_prefix
from konik.statemachine.runs.tasks.tickets import in_row
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import WF_RUNS, wf_run_key
from tests.sim.tickets.gateway import Gateway
from tests.sim.tickets.partition import TASK_DEFS, Partition
from tests.sim.tickets.worker import Worker
from tests.sim.world import Violation, World

CHECK_SECONDS = 0.05
WAIT_SECONDS_MAX = 2.0
"""A ticket may first wait at a partition that has just stopped serving, until the gateway notices that."""
RECOVERY_SECONDS = 1.5
"""After a fault, a partition may need an election."""
COMPLETION_SECONDS_MAX = 60.0


class Simulation:
    def __init__(self, seed: int, directory: Path) -> None:
        self.world = world = World(seed)
        draw = world.random.choice
        self.partitions = [Partition(world, seed, directory / str(number)) for number in range(draw((3, 3, 4)))]
        self.known = len(self.partitions) - 1
        """The gateways learn of the last partition later, as after a split."""
        self.link_seconds, self.task_seconds = draw((0.0005, 0.005, 0.05)), draw((0.002, 0.1))
        self._run_seconds, self._fault_seconds = draw((0.15, 0.5)), draw((0.5, 2.0))
        self.counts = Counter[str]()
        self.homes: dict[str, Partition] = {}
        self.delivered: set[tuple[str, str, int]] = set()
        self.gateways: list[Gateway] = []
        self._workers: list[Worker] = []
        self._waiting_since: dict[tuple[int, bytes], float] = {}
        self._end = 0.0

    @property
    def is_faulty(self) -> bool:
        return self.world.now < self._end

    def start(self) -> None:
        """Starts the partitions and the gateways."""
        for partition in self.partitions:
            partition.start()
        while not all(partition.is_ready for partition in self.partitions):
            self.world.run(self.world.now + CHECK_SECONDS)
        self.gateways = [Gateway(self), Gateway(self)]

    def start_run(self, partition: Partition) -> str:
        id = f"run-{len(self.homes)}"
        self.homes[id] = partition
        partition.run(id)
        return id

    def simulate(self, seconds: float, kinds=(Worker,)) -> None:
        """Runs workers and workflows, with faults for `seconds`, and then until all is at rest. Raises Violation."""
        world = self.world
        for task_def in TASK_DEFS:
            for number in range(world.random.choice((1, 1, 3))):
                kind = kinds[number % len(kinds)]
                self._workers.append(kind(self, f"{task_def}-{number}", task_def, world.random.choice((1, 1, 4))))
        self._end = world.now + seconds
        world.after(world.between(0, seconds / 2), self._add_partition)
        self._start_runs()
        self._cause_fault()
        while self.is_faulty or not self._is_at_rest():
            if world.now > self._end + COMPLETION_SECONDS_MAX:
                raise Violation(f"unfinished runs: {self._unfinished()}; leftovers: {self._leftovers()}")
            world.run(world.now + CHECK_SECONDS)
            self._close_dead_channels()
            self._check_waiting_tasks()

    def _add_partition(self) -> None:
        self.known += 1
        for gateway in self.gateways:
            gateway.dispatcher.set_partitions(self.known)

    def _start_runs(self) -> None:
        if self.is_faulty:
            self.start_run(self.world.random.choice(self.partitions[: self.known]))
            self.world.after(self.world.random.expovariate(1 / self._run_seconds), self._start_runs)

    # -- faults -----------------------------------------------------------------------------------------------------

    def _cause_fault(self) -> None:
        world, draw = self.world, self.world.random.choice
        if not self.is_faulty:
            return
        world.after(world.between(0, self._fault_seconds), self._cause_fault)
        partition, seconds = draw(self.partitions), draw((0.05, 0.5, 4.0))
        node, gateway = draw(partition.nodes), draw(self.gateways)
        fault = draw(
            ("crash", "leader crash", "suspension", "no quorum", "broken channel", "gateway crash", "reconnect")
        )
        world.note("", fault, self.partitions.index(partition), node.name, seconds)
        self.counts[fault] += 1
        match fault:
            case "crash":
                partition.crash(node, seconds)
            case "leader crash":
                for leader in partition.leaders():
                    partition.crash(leader, seconds)
            case "suspension":
                node.time.suspend(seconds)
                partition.disturb(seconds)
            case "no quorum":
                partition.separate(seconds)
            case "broken channel" if gateway.channels:
                draw(gateway.channels[-len(self.partitions) :]).cut()
            case "gateway crash":
                gateway.crash()
                self.gateways[self.gateways.index(gateway)] = Gateway(self)
                for worker in self._workers:
                    if worker.gateway is gateway:
                        worker.reconnect()
            case "reconnect":
                draw(self._workers).reconnect()

    def _close_dead_channels(self) -> None:
        for gateway in self.gateways:
            for channel in gateway.channels:
                if channel.has_dead_replica:
                    channel.cut()

    # -- checks -----------------------------------------------------------------------------------------------------

    def _check_waiting_tasks(self) -> None:
        now, before, self._waiting_since = self.world.now, self._waiting_since, {}
        for number, partition in enumerate(self.partitions):
            if now < partition.disturbed_until + RECOVERY_SECONDS:
                continue
            for task_def in TASK_DEFS:
                for key, _ in partition.stored(queue_prefix(keys.TASK_QUEUE, "default", task_def))[:1]:
                    since = self._waiting_since[number, key] = before.get((number, key), now)
                    for worker in self._workers:
                        is_idle = worker.asks_for(task_def)
                        if is_idle and now - max(since, worker.idle_since) > WAIT_SECONDS_MAX:
                            raise Violation(f"a task waits at partition {number} while {worker.name} is idle")

    def _is_at_rest(self) -> bool:
        is_healed = all(self.world.now > partition.disturbed_until for partition in self.partitions)
        return is_healed and not self._unfinished() and not self._leftovers()

    def _unfinished(self) -> list[str]:
        def is_completed(id: str, home: Partition) -> bool:
            found = home.stored(wf_run_key("default", WfRunId(id=id)))
            return bool(found) and WF_RUNS.parse(found[0][1]).status == COMPLETED

        return [id for id, home in self.homes.items() if not is_completed(id, home)]

    def _leftovers(self) -> dict[str, int]:
        """Returns the unconfirmed assignments, and each worker's tickets minus its polls. Zeros are left out."""
        stored = (raw for partition in self.partitions for _, raw in partition.stored(keys.TICKET))
        found = Counter(ticket.worker_id for raw in stored for ticket in in_row(raw))
        found.subtract({worker.name: worker.tickets for worker in self._workers})
        found["assignments"] = sum(len(partition.stored(keys.ASSIGNED)) for partition in self.partitions)
        return {name: number for name, number in found.items() if number}


@contextmanager
def started(seed: int, directory: Path) -> Iterator[Simulation]:
    """Yields a simulation without workers, runs or faults. Raises Violation if a node logs an error."""
    simulation = Simulation(seed, directory)
    try:
        with capture_logs() as lines:
            simulation.start()
            yield simulation
    except Violation as violation:
        violation.add_note("\n".join(map(str, list(simulation.world.trace)[-60:])))
        raise
    finally:
        for partition in simulation.partitions:
            for node in partition.running():
                node.crash()
    if errors := [line for line in lines if simulation.partitions[0].is_error(line)]:
        raise Violation(f"logged: {errors}")
