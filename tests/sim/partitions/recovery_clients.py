"""The clients of `recoveries.py`.

A recovery may lose only what began before it in the same round, and of that only what no survivor has applied. Whatever
is lost, every run that exists must complete, no permit may leak, and all partitions must agree on the definitions.
"""

from datetime import timedelta
from typing import TYPE_CHECKING

from google.protobuf.message import Message

from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.metadata_requests_pb2 import PutTaskDefRequest
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.sdk import Limit, sleep, workflow
from konik.statemachine.machine import Machine
from konik.statemachine.rejection import Code
from tests.engine import permits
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


def definitions() -> list[tuple[str, Message]]:
    return [
        *(("PutLimit", each) for each in takes_a_turn.compiled.limits),
        ("PutWfSpec", without_backoff(takes_a_turn)),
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
