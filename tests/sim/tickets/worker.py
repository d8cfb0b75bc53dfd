"""A worker that polls for each free slot, and checks every task that it gets."""

import copy
from collections import Counter
from functools import partial
from typing import TYPE_CHECKING

from konik.api.pb.enums_pb2 import TASK_SUCCESS
from konik.api.pb.ids_pb2 import TaskDefId
from konik.api.pb.task_requests_pb2 import PollTaskRequest, PollTaskResponse, ReportTaskRun, ScheduledTask, TaskSet
from konik.cluster.callers.cancellations import Notices
from konik.cluster.callers.workers import shared_worker
from konik.cluster.tickets.session import RelayedTask
from tests.sim.clients import Call
from tests.sim.tickets.partition import TASK_DEFS
from tests.sim.world import Violation

if TYPE_CHECKING:
    from tests.sim.tickets.simulation import Simulation


class Worker:
    def __init__(self, simulation: "Simulation", name: str, task_def: str, slots: int) -> None:
        self._simulation, self._world, self.name, self._slots = simulation, simulation.world, name, slots
        self.task_def = task_def
        self._request = PollTaskRequest(task_def_id=TaskDefId(name=task_def), client_id=name)
        self._running = 0
        self._connect()

    @property
    def tickets(self) -> int:
        """How many tickets the partitions hold for it at rest."""
        return self.polls

    def asks_for(self, task_def: str) -> bool:
        return self.polls > 0 and task_def == self.task_def

    def reconnect(self) -> None:
        if not self.gateway.time.dead:
            self.stream.close()
        self._connect()

    def _connect(self) -> None:
        self.gateway = self._world.random.choice(self._simulation.gateways)
        self.stream = self.gateway.dispatcher.open("default", self._on_ready)
        self.polls = 0
        """Its unanswered polls."""
        self._poll()

    def _poll(self) -> None:
        if not self.polls:
            self.idle_since = self._world.now
        while self.polls + self._running < self._slots:
            self.polls += 1
            if self._world.chance(0.1):  # LittleHorse's protocol allows another request for each poll.
                self._request = PollTaskRequest.FromString(self._request.SerializeToString())
                self._request.task_worker_version = str(self._world.random.randrange(3))
            self.stream.ask(self._request)

    def _on_ready(self) -> None:
        self.gateway.time.after(self._world.between(0, self._simulation.link_seconds), self._write)

    def _write(self) -> None:
        while (relayed := self.stream.take()) is not None:
            if self._world.chance(0.02):
                self.stream.give_back(relayed)
                self.reconnect()
            else:
                self._start(relayed)
                self.gateway.time.after(0.001, partial(self.stream.written, relayed))

    def _start(self, relayed: RelayedTask) -> None:
        task = PollTaskResponse.FromString(relayed.response()).result
        self._world.note(self.name, "gets", *_name(task))
        if not self.asks_for(task.task_def_id.name):
            raise Violation(f"{self.name} did not ask for {_name(task)}")
        if _name(task) in self._simulation.delivered:
            raise Violation(f"{_name(task)} was delivered twice")
        self._simulation.delivered.add(_name(task))
        self._simulation.counts["attempts replaced"] += task.attempt_number > 0
        self.polls, self._running, self.idle_since = self.polls - 1, self._running + 1, self._world.now
        self._world.after(self._world.between(0, self._simulation.task_seconds), partial(self._finish, task))

    def _finish(self, task: ScheduledTask) -> None:
        report = ReportTaskRun(task_run_id=task.task_run_id, attempt_number=task.attempt_number, status=TASK_SUCCESS)
        Call(self._simulation.homes[task.task_run_id.wf_run_id.id], "ReportTask", report, lambda _: None).send()
        self._running -= 1
        self._poll()


class SharedWorker(Worker):
    """Serves all tasks on one stream. Some of its polls ask only for `task_def`, and at times it withdraws them all."""

    _masks = None

    @property
    def tickets(self) -> int:
        return self.polls + len(self._simulation.partitions)

    def asks_for(self, task_def: str) -> bool:
        return self.polls > 0 if task_def == self.task_def else self._masks[b""] > 0

    def reconnect(self) -> None:
        if not self.gateway.time.dead:
            self.stream.close()
            self._disconnect()
        self._masks = None
        self._connect()

    def _poll(self) -> None:
        if self._masks is None:
            tasks = TaskSet(queues=[{"task_def": name} for name in TASK_DEFS])
            self._masks, self._shared = Counter(), shared_worker("default", self._request, "process", tasks)
            self._disconnect = self.gateway.dispatcher.connect(self._shared, list, Notices())
        if not self._masks[b""]:
            self.idle_since = self._world.now
        others = sum(1 << number for number, name in enumerate(TASK_DEFS) if name != self.task_def)
        while self.polls + self._running < self._slots:
            request = copy.deepcopy(self._shared.poll)
            request.shared.excluded = self._world.random.choice((b"", bytes([others])))
            self.polls += 1
            self._masks[request.shared.excluded] += 1
            self.stream.ask(request)

    def _write(self) -> None:
        super()._write()
        if self._world.chance(0.1):
            self.stream.withdraw()
            self.polls, self._masks = 0, Counter()
            self._poll()

    def _start(self, relayed: RelayedTask) -> None:
        task = PollTaskResponse.FromString(relayed.response()).result
        if not self._masks[relayed.excluded] or (relayed.excluded and task.task_def_id.name != self.task_def):
            raise Violation(f"{self.name} has no poll that {_name(task)} could answer")
        super()._start(relayed)
        self._masks[relayed.excluded] -= 1


def _name(task: ScheduledTask) -> tuple[str, str, int]:
    return task.task_run_id.wf_run_id.id, task.task_run_id.task_guid, task.attempt_number
