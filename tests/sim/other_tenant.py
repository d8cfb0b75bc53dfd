"""The client of the second tenant, which uses the same run ids, request ids and names as the first.

It often exceeds its quota. It has no workers, so its runs finish at once or never. Bulk jobs delete the finished ones.
"""

from random import Random
from typing import TYPE_CHECKING

from google.protobuf.message import Message
from google.protobuf.timestamp_pb2 import Timestamp

from konik.api.pb.bulk_job_pb2 import (
    BULK_JOB_COMPLETED,
    BULK_JOB_FAILED,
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
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import BULK_JOBS, WF_RUNS
from konik.statemachine.storage.transaction import Readable
from tests.sim.clients import Call
from tests.sim.counts import stored
from tests.sim.guarantees import query
from tests.sim.workload import AT_ONCE, OTHER, WAITING
from tests.sim.world import Violation

if TYPE_CHECKING:
    from tests.sim.nodes import Nodes


OPEN_MAX = 3
"""The limit of unanswered calls. With more of them, the quota would delay each one for too long."""


class OtherTenant:
    def __init__(self, cluster: "Nodes", seed: int) -> None:
        self.cluster = cluster
        self.rng = Random(f"{seed}/other tenant")
        self._pause, self._job_probability = self.rng.choice((0.1, 0.3)), self.rng.choice((0.03, 0.2))
        self.started = 0
        self.open = 0
        """The number of unanswered calls."""
        self.given_up: set[str] = set()
        """The runs and jobs that the quota has refused, and that were not requested again."""
        self._wf_runs: dict[str, WfRun] = {}
        self._jobs: dict[str, BulkJob] = {}
        """The acknowledged runs and jobs, as they were returned."""
        self._interrupted: set[str] = set()
        """The jobs that were running at a recovery or a restore, which must fail them."""

    def begin(self) -> None:
        """Keeps starting runs, and sometimes a bulk job."""
        if not self.cluster.is_faulty:
            return
        self.cluster.world.after(2 * self.rng.random() * self._pause, self.begin)
        if self.open == OPEN_MAX:
            return
        self.started += 1
        if self._wf_runs and self.rng.random() < self._job_probability:
            self._delete_until(self.rng.choice([*self._wf_runs.values()]).start_time)
        else:
            request = RunWfRequest(id=f"run-{self.started}", wf_spec_name=self.rng.choice((AT_ONCE, WAITING)))
            request.variables["n"].int = self.started
            LimitedCall(self, "RunWf", request.id, request).send()

    def _delete_until(self, latest: Timestamp) -> None:
        finished = BulkDeleteWfRun(wf_spec_name=AT_ONCE, wf_run_status=COMPLETED, latest_start=latest)
        finished.earliest_start.SetInParent()
        request = CreateBulkJobRequest(id=f"job-{self.started}", bulk_delete_wf_run=finished)
        LimitedCall(self, "CreateBulkJob", request.id, request).send()

    def acknowledged(self, method: str, id: str, result: Result) -> None:
        self.open -= 1
        if result.code is not Code.OK:
            return  # It already existed, and may have been deleted since.
        if method == "RunWf":
            self._wf_runs[id] = WfRun.FromString(result.body)
        else:
            self._jobs[id] = BulkJob.FromString(result.body)

    def limit_to_state(self, state: Readable) -> None:
        """Expects only what this state has, after a recovery or a restore."""
        self._wf_runs, self._jobs = _wf_runs(state), _jobs(state)
        self._interrupted |= {id for id, job in self._jobs.items() if job.status == BULK_JOB_RUNNING}

    # at rest

    def is_done(self, machine: Machine) -> bool:
        """Returns whether all calls are answered and all jobs have finished."""
        running = query(machine, "SearchBulkJob", SearchBulkJobRequest(status=BULK_JOB_RUNNING), OTHER)
        return not self.open and not BulkJobIdList.FromString(running.body).results

    def check(self, state: Readable) -> None:
        """Checks that refused calls had no effect, and that the jobs have deleted exactly their runs."""
        wf_runs, jobs = _wf_runs(state), _jobs(state)
        if done := self.given_up & (wf_runs.keys() | jobs.keys()):
            raise Violation(f"{sorted(done)} exist, although the quota has refused them")
        if lost := self._jobs.keys() - jobs.keys():
            raise Violation(f"jobs are lost: {sorted(lost)}")
        expected = {id: BULK_JOB_FAILED if id in self._interrupted else BULK_JOB_COMPLETED for id in jobs}
        if wrong := [id for id, job in jobs.items() if job.status != expected[id]]:
            raise Violation(f"jobs have the wrong status: {wrong}")
        completed = [job for job in jobs.values() if job.status == BULK_JOB_COMPLETED]
        if left := [id for id, run in wf_runs.items() if any(_must_delete(job, run) for job in completed)]:
            raise Violation(f"no job has deleted {left}")
        gone = [run for id, run in self._wf_runs.items() if id not in wf_runs]
        if lost := {run.id.id for run in gone if not any(_may_delete(job, run) for job in jobs.values())}:
            raise Violation(f"{sorted(lost)} are deleted, although no job selects them")
        self.cluster.counts["WfRuns deleted by jobs"] += len(gone)


class LimitedCall(Call):
    """A call under the quota. The caller may give up if its first attempt is refused."""

    def __init__(self, tenant: OtherTenant, method: str, id: str, request: Message) -> None:
        super().__init__(
            tenant.cluster, method, request, lambda result: tenant.acknowledged(method, id, result), True, OTHER
        )
        self._client, self._id = tenant, id
        tenant.open += 1

    def answered(self, sent_as: ClientId | None, result: Result) -> None:
        if result.code is Code.RESOURCE_EXHAUSTED:
            self.cluster.counts["calls over the quota"] += 1
            if self.tries == 1 and self._client.rng.random() < 0.5:
                self._client.given_up.add(self._id)
                self._client.open -= 1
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
    """Excludes runs that started after the job was created, because a restored cluster's clock may lag."""
    return _may_delete(job, run) and milliseconds(run.start_time) <= milliseconds(job.created_at)
