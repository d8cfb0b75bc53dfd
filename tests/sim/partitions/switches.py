"""Simulations in which runs switch to new code from now on, while there are faults and partitions split."""

from collections.abc import Container
from datetime import timedelta
from functools import cache, partial
from pathlib import Path
from typing import Any, Final

from konik.api.pb.bulk_migration_pb2 import MigrateWfRunsRequest, SwitchRule
from konik.api.pb.enums_pb2 import COMPLETED, RUNNING
from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk import Event, first, sleep, workflow
from tests.sim.faults import Cause
from tests.sim.guarantees import query
from tests.sim.partitions.cluster import Partitioned
from tests.sim.partitions.migrations import call_all
from tests.sim.partitions.splits import Splitting
from tests.sim.python_workload import without_backoff
from tests.sim.world import Violation

NAME: Final = "meter"
IDS: Final = [f"meter-{n}" for n in range(6)]

reading = Event("reading", int, queue=1_000)


@cache
def meter(revision: int) -> Any:
    @workflow(name=NAME)
    def meter(key: str) -> str:
        seen = ""
        while True:
            number = first(lambda: reading.wait(key), lambda: sleep(timedelta(days=1)))
            if not number:
                return seen
            seen += f" {number}:{revision}"

    return meter


class Switcher:
    """Again and again, it deploys from now on, and sends an event to each run while the job replaces their waits."""

    def __init__(self, cluster: Partitioned) -> None:
        self._cluster, self._call = cluster, partial(call_all, cluster)
        self._revision = 0
        self._has_begun = self._is_busy = False

    def begin(self) -> None:
        if not self._has_begun:
            self._has_begun = self._is_busy = True
            self._call("PutExternalEventDef", [meter(0).compiled.events[0]], self._start_runs)

    def _start_runs(self, _: bytes) -> None:
        runs = [RunWfRequest(wf_spec_name=NAME, id=id, variables={"key": {"str": id}}) for id in IDS]
        self._call("PutWfSpec", [without_backoff(meter(0))], lambda _: self._call("RunWf", runs, self._deploy))

    def _deploy(self, _: bytes) -> None:
        if self._revision and not self._cluster.is_faulty:
            self._call("PutCorrelatedEvent", _events(0), self._on_idle)
        else:
            self._revision += 1
            self._call("PutWfSpec", [without_backoff(meter(self._revision))], self._put_rule)

    def _put_rule(self, registered: bytes) -> None:
        self._call("PutSwitchRule", [SwitchRule(wf_spec_id=WfSpec.FromString(registered).id)], self._start_job)

    def _start_job(self, rule: bytes) -> None:
        world, migrate = (
            self._cluster.world,
            {"wf_spec_id": SwitchRule.FromString(rule).wf_spec_id, "from_now_on": True},
        )
        send = partial(self._call, "PutCorrelatedEvent", _events(self._revision), self._deploy)
        delay = world.random.uniform(0, 0.3)
        self._call("MigrateWfRuns", [MigrateWfRunsRequest(migrate=migrate)], lambda _: world.after(delay, send))

    def _on_idle(self, _: bytes) -> None:
        self._is_busy = False

    def _runs(self) -> list[WfRun]:
        return [WfRun.FromString(query(self._cluster.home(id).machine, "GetWfRun", WfRunId(id=id)).body) for id in IDS]

    def is_done(self) -> bool:
        return not self._is_busy and all(run.HasField("id") and run.status != RUNNING for run in self._runs())

    def check(self) -> None:
        """Each event is taken once and in order. Its round has begun after the answer to the previous rule."""
        for run in self._runs():
            seen = [tuple(map(int, each.split(":"))) for each in run.thread_runs[0].output.str.split()]
            is_whole = run.status == COMPLETED and [number for number, _ in seen] == [*range(1, self._revision + 1)]
            is_late = any(revision < number - 1 for number, revision in seen)
            if not is_whole or is_late or run.wf_spec_id.revision != self._revision:
                raise Violation(f"{run.id.id} has seen {seen} in {self._revision} revisions: {run.failure}")
            self._cluster.counts["switches"] += len(run.old_wf_spec_versions)
            # Each round starts two branches, and so does each wait that a job has replaced.
            self._cluster.counts["replaced waits"] += run.greatest_threadrun_number // 2 - len(seen) - 1


def _events(number: int) -> list[PutCorrelatedEventRequest]:
    fields = {"external_event_def_id": {"name": reading.name}, "content": {"int": number}}
    return [PutCorrelatedEventRequest(key=id, **fields) for id in IDS]


class Switching(Splitting):
    def __init__(self, seed: int, directory: Path, left_out: Container[Cause] = ()) -> None:
        super().__init__(seed, directory, left_out)
        self._clients.append(Switcher(self))
