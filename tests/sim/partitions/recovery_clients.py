"""The clients of `recoveries.py`.

A recovery may lose only what began before it in the same round, and of that only what no survivor has applied. Whatever
is lost, every run that exists must complete or be in an incident, no event may arrive twice without an incident, no
permit may leak, and all partitions must agree on the definitions.
"""

from datetime import timedelta
from functools import partial
from typing import TYPE_CHECKING

from google.protobuf.message import Message

from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest
from konik.api.pb.ids_pb2 import CorrelatedEventId, WfRunId
from konik.api.pb.metadata_requests_pb2 import PutTaskDefRequest
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import Event, Limit, sleep, workflow
from konik.statemachine.machine import Machine
from konik.statemachine.rejection import Code
from konik.statemachine.runs import deliveries
from konik.statemachine.storage.tables import correlated_event_key
from tests.engine import permits
from tests.engine.partitions.recovering import errors_of
from tests.sim.data_loss import wf_run
from tests.sim.guarantees import query
from tests.sim.partitions import tracers
from tests.sim.partitions.group import Group
from tests.sim.python_workload import without_backoff
from tests.sim.world import Violation

if TYPE_CHECKING:
    from tests.sim.partitions.recoveries import Recovering

KEYS = 8

turns = Limit("turns", concurrent=2)


@workflow
def takes_a_turn(n: int) -> None:
    with turns(n % KEYS):
        sleep(timedelta(milliseconds=200))


parcel = Event("parcel", int, queue=10)


@workflow
def collects(key: str) -> int:
    return parcel.wait(key) + parcel.wait(key)


@workflow
def dispatches(key: str) -> None:
    sleep(timedelta(milliseconds=300))
    parcel.send(key, 1)


def definitions() -> list[tuple[str, Message]]:
    return [
        *(("PutLimit", each) for each in takes_a_turn.compiled.limits),
        ("PutWfSpec", without_backoff(takes_a_turn)),
        *(("PutExternalEventDef", each) for each in collects.compiled.events),
        *(("PutWfSpec", each.compiled.request) for each in (collects, dispatches)),
    ]


class _Repeater:
    """Sends a command at random intervals while there are faults."""

    pause: float

    def __init__(self, cluster: "Recovering") -> None:
        self._cluster = cluster
        self._count = self._open = 0

    def begin(self) -> None:
        if self._cluster.is_faulty:
            self._count += 1
            self._open += 1
            self._send()
            self._cluster.world.after(self._cluster.world.between(0, 2 * self.pause), self.begin)

    def _send(self) -> None:
        raise NotImplementedError

    def _on_answer(self, _: object) -> None:
        self._open -= 1

    def is_done(self) -> bool:
        return not self._open


class Definer(_Repeater):
    pause = 0.4

    def _send(self) -> None:
        self._cluster.call("PutTaskDef", PutTaskDefRequest(name=f"passing-{self._count}"), self._on_answer)

    def check(self) -> None:
        """The cluster compares the definitions of all partitions."""


class Starter(_Repeater):
    """Starts runs whose permits are in either partition."""

    pause = 0.1

    def __init__(self, cluster: "Recovering") -> None:
        super().__init__(cluster)
        self._ids: list[str] = []
        self._may_be_lost: set[str] = set()

    def _send(self) -> None:
        cluster, id = self._cluster, f"turn-{self._count}"
        self._ids.append(id)
        if cluster.may_lose and cluster.home(id) is cluster.victim:
            self._may_be_lost.add(id)
        request = RunWfRequest(wf_spec_name=takes_a_turn.name, id=id, variables={"n": {"int": self._count}})
        cluster.call("RunWf", request, self._on_answer)

    def keep_what_survives(self, group: Group) -> None:
        machines = [node.services.machine for node in group.nodes if node.services is not None]
        self._may_be_lost -= {id for id in self._may_be_lost if any(_has(machine, id) for machine in machines)}

    def is_done(self) -> bool:
        runs = (wf_run(self._cluster.home(id).machine, id) for id in self._ids)
        return super().is_done() and all(run is None or run.status == COMPLETED for run in runs)

    def check(self) -> None:
        lost = {id for id in self._ids if not _has(self._cluster.home(id).machine, id)}
        if lost - self._may_be_lost:
            raise Violation(f"{sorted(lost - self._may_be_lost)} are lost, although the recovery had to keep them")
        self._cluster.counts["runs lost"] += len(lost)
        self._ids, self._may_be_lost = [id for id in self._ids if id not in lost], set()
        if held := [state.id for group in self._cluster.groups for state, _, *rows in _keys(group) if any(rows)]:
            raise Violation(f"all runs have completed, but {held} have holders or waiters")


class Correspondent(_Repeater):
    """Starts runs that wait for two events: one from a workflow, and one from a client.

    After the recovery it repeats its commands with their ids, as an application does that knows of the loss.
    """

    pause = 0.15

    def __init__(self, cluster: "Recovering") -> None:
        super().__init__(cluster)
        self._keys: list[str] = []
        self._unrepeated: list[tuple[str, Message]] = []

    def _send(self) -> None:
        cluster, key = self._cluster, f"parcel-{self._count}"
        event = PutCorrelatedEventRequest(
            key=key, external_event_def_id={"name": "parcel"}, content={"int": 2}, guid=key
        )
        commands: list[tuple[str, Message]] = [("PutCorrelatedEvent", event)]
        for name in (collects.name, dispatches.name):
            commands.append(
                ("RunWf", RunWfRequest(wf_spec_name=name, id=f"{name}-{key}", variables={"key": {"str": key}}))
            )
        self._keys.append(key)
        self._unrepeated += commands
        self._open += len(commands) - 1
        for command in commands:
            cluster.world.after(cluster.world.between(0, 0.6), partial(cluster.call, *command, self._on_answer))

    def is_done(self) -> bool:
        while self._unrepeated:
            self._open += 1
            self._cluster.call(*self._unrepeated.pop(), self._on_answer)
        if not super().is_done() or any(group.state.get(deliveries.REVIEWING_KEY) for group in self._cluster.groups):
            return False
        return all(self._run(id).status == COMPLETED or self._errors(id) for key in self._keys for id in _pair(key))

    def check(self) -> None:
        for key in self._keys:
            if any(map(self._errors, _pair(key))):
                self._cluster.counts["exchanges with an incident"] += 1
                continue
            self._cluster.counts["exchanges completed"] += 1
            stored = correlated_event_key(
                "default", CorrelatedEventId(key=key, external_event_def_id={"name": "parcel"})
            )
            is_left = any(group.state.get(stored) for group in self._cluster.groups)
            if is_left or self._run(_pair(key)[0]).thread_runs[0].output.int != 3:
                raise Violation(
                    f"an event of {key} has arrived twice, or is still at its key, and there is no incident"
                )
        self._keys = []

    def _run(self, id: str):
        return wf_run(self._cluster.home(id).machine, id) or WfRun()

    def _errors(self, id: str) -> list[str]:
        return errors_of(self._cluster.home(id).machine.view, id)


def _pair(key: str) -> tuple[str, str]:
    return f"{collects.name}-{key}", f"{dispatches.name}-{key}"


def _keys(group: Group):
    return permits.stored_keys(group.machine.view)


def _has(machine: Machine, id: str) -> bool:
    return query(machine, "GetWfRun", WfRunId(id=id)).code is Code.OK


class LossyWriter(tracers.Writer):
    """A tracer from before the recovery may be lost or doubled. Any later one must arrive once."""

    _cluster: "Recovering"

    def __init__(self, cluster: "Recovering", name: str, pause: float) -> None:
        super().__init__(cluster, name, pause)
        self._certain: set[str] = set()

    def begin(self) -> None:
        super().begin()
        if self._is_busy and not self._cluster.may_lose:
            self._certain.add(f"{self._name}/{self._count}")

    def check(self) -> None:
        homes = ((self._cluster.home(address).state, address) for address in tracers.ADDRESSES)
        arrived = [guid for home in homes for guid in tracers.received(*home) if guid in self._certain]
        self._cluster.counts["tracers after a recovery"] += len(arrived)
        if sorted(arrived) != sorted(self._certain):
            raise Violation(f"{sorted(self._certain)} were sent after the recovery, and {sorted(arrived)} have arrived")
