"""Who uses the cluster in its other tenant, in which WfRuns, requests and definitions are named as in the first one.

Its quota is often used up. Nobody works there, so its WfRuns end at once or never. Those that have ended are deleted by
bulk jobs.
"""

from random import Random
from typing import TYPE_CHECKING

from google.protobuf.message import Message
from google.protobuf.timestamp_pb2 import Timestamp

from konik.api.pb.bulk_job_pb2 import (
    BULK_JOB_COMPLETED,
    BULK_JOB_RUNNING,
    BulkDeleteWfRun,
    BulkJob,
    BulkJobIdList,
    CreateBulkJobRequest,
    SearchBulkJobRequest,
)
from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine.entry import ClientId, Result
from konik.statemachine.machine import Machine
from konik.statemachine.rejection import Code
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import BULK_JOBS, WF_RUNS
from konik.statemachine.storage.transaction import Readable
from konik.statemachine.timing.timestamps import milliseconds
from tests.sim.clients import Call
from tests.sim.counts import stored
from tests.sim.guarantees import query
from tests.sim.workload import AT_ONCE, OTHER, WAITING
from tests.sim.world import Violation

if TYPE_CHECKING:
    from tests.sim.nodes import Nodes


OPEN_MAX = 3
"""Calls that wait for their answer. The more there are, the longer the quota lets each of them wait."""


class OtherTenant:
    def __init__(self, cluster: "Nodes", seed: int) -> None:
        self.cluster = cluster
        self.chance = Random(f"{seed}/other tenant")
        self._pause, self._jobs_often = self.chance.choice((0.1, 0.3)), self.chance.choice((0.03, 0.2))
        self.begun = 0
        self.open = 0
        """Calls that are not answered yet."""
        self.given_up: set[str] = set()
        """WfRuns and jobs that the quota has refused, and nobody has asked for again."""
        self._wf_runs: dict[str, WfRun] = {}
        self._jobs: dict[str, BulkJob] = {}
        """What was acknowledged, as it was then."""

    def begin(self) -> None:
        """One WfRun after the other, and a bulk job now and then."""
        if not self.cluster.is_faulty:
            return
        self.cluster.world.after(2 * self.chance.random() * self._pause, self.begin)
        if self.open == OPEN_MAX:
            return
        self.begun += 1
        if self._wf_runs and self.chance.random() < self._jobs_often:
            self._delete_until(self.chance.choice([*self._wf_runs.values()]).start_time)
        else:
            request = RunWfRequest(id=f"run-{self.begun}", wf_spec_name=self.chance.choice((AT_ONCE, WAITING)))
            request.variables["n"].int = self.begun
            Limited(self, "RunWf", request.id, request).send()

    def _delete_until(self, latest: Timestamp) -> None:
        ended = BulkDeleteWfRun(wf_spec_name=AT_ONCE, wf_run_status=COMPLETED, latest_start=latest)
        ended.earliest_start.SetInParent()
        request = CreateBulkJobRequest(id=f"job-{self.begun}", bulk_delete_wf_run=ended)
        Limited(self, "CreateBulkJob", request.id, request).send()

    def acknowledged(self, method: str, id: str, result: Result) -> None:
        self.open -= 1
        if result.code is not Code.OK:
            return  # it was there, and may be gone
        if method == "RunWf":
            self._wf_runs[id] = WfRun.FromString(result.body)
        else:
            self._jobs[id] = BulkJob.FromString(result.body)

    def find(self, state: Readable) -> None:
        """Whatever was acknowledged, what is there counts from now on."""
        self._wf_runs, self._jobs = _wf_runs(state), _jobs(state)

    # at rest

    def is_done(self, machine: Machine) -> bool:
        """Whether all has been answered, and all jobs have ended."""
        running = query(machine, "SearchBulkJob", SearchBulkJobRequest(status=BULK_JOB_RUNNING), OTHER)
        return not self.open and not BulkJobIdList.FromString(running.body).results

    def check(self, state: Readable) -> None:
        """What was refused was not done, and of the WfRuns exactly those are gone that jobs were to delete."""
        wf_runs, jobs = _wf_runs(state), _jobs(state)
        if done := self.given_up & (wf_runs.keys() | jobs.keys()):
            raise Violation(f"{sorted(done)} are there, which the quota has refused")
        if lost := self._jobs.keys() - jobs.keys():
            raise Violation(f"jobs are lost: {sorted(lost)}")
        if open := [id for id, job in jobs.items() if job.status != BULK_JOB_COMPLETED]:
            raise Violation(f"jobs have not ended: {open}")
        if left := [id for id, run in wf_runs.items() if any(_must_delete(job, run) for job in jobs.values())]:
            raise Violation(f"no job has deleted {left}")
        gone = [run for id, run in self._wf_runs.items() if id not in wf_runs]
        if lost := {run.id.id for run in gone if not any(_may_delete(job, run) for job in jobs.values())}:
            raise Violation(f"{sorted(lost)} are gone, which no job was to delete")
        self.cluster.counts["WfRuns deleted by jobs"] += len(gone)


class Limited(Call):
    """A call under the quota. Who makes it may give up when it is refused at once."""

    def __init__(self, tenant: OtherTenant, method: str, id: str, request: Message) -> None:
        super().__init__(
            tenant.cluster, method, request, lambda result: tenant.acknowledged(method, id, result), True, OTHER
        )
        self._of, self._id = tenant, id
        tenant.open += 1

    def answered(self, sent_as: ClientId | None, result: Result) -> None:
        if result.code is Code.RESOURCE_EXHAUSTED:
            self.cluster.counts["calls over the quota"] += 1
            if self.tries == 1 and self._of.chance.random() < 0.5:
                self._of.given_up.add(self._id)
                self._of.open -= 1
                return
        super().answered(sent_as, result)


def _wf_runs(state: Readable) -> dict[str, WfRun]:
    return {run.id.id: run for run in stored(state, OTHER, WF_RUNS)}


def _jobs(state: Readable) -> dict[str, BulkJob]:
    prefix = keys.BULK_JOB + keys.text(OTHER)
    found = (BULK_JOBS.parse(raw) for _, raw in state.scan(prefix, keys.after(prefix)))
    return {job.id.id: job for job in found}


def _may_delete(job: BulkJob, run: WfRun) -> bool:
    latest = job.bulk_delete_wf_run.latest_start
    return run.wf_spec_id.name == AT_ONCE and milliseconds(run.start_time) <= milliseconds(latest)


def _must_delete(job: BulkJob, run: WfRun) -> bool:
    """Not what has begun later than the job: the clock of a cluster that was restored may have been behind."""
    return _may_delete(job, run) and milliseconds(run.start_time) <= milliseconds(job.created_at)
