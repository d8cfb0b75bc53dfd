"""Clients that start background work in all partitions: the runs of schedules, and bulk jobs."""

from collections import Counter
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final

from google.protobuf.message import Message
from littlehorse.workflow import Workflow

from konik.api.pb.bulk_control_pb2 import ControlWfRunsRequest, RunSelection
from konik.api.pb.bulk_job_pb2 import (
    BULK_JOB_COMPLETED,
    BulkDeleteWfRun,
    BulkJob,
    CreateBulkJobRequest,
    GetBulkJobRequest,
)
from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.ids_pb2 import BulkJobId, ScheduledWfRunId
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.run_requests_pb2 import RunWfRequest, ScheduleWfRequest
from konik.api.pb.runs_pb2 import StartedBulkJobs
from konik.api.pb.schedule_control_pb2 import BackfillScheduleRequest
from konik.api.pb.schedules_pb2 import ScheduleState
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine.entry import Result
from konik.statemachine.rejection import Code
from konik.statemachine.runs.bulk_jobs.selections import instance_of
from konik.statemachine.storage.tables import SCHEDULE_STATES, WF_RUNS, schedule_state_key
from konik.statemachine.topology import slots
from tests.sim.counts import stored
from tests.sim.guarantees import query
from tests.sim.workload import AT_ONCE, FIRST, OTHER
from tests.sim.world import Violation

if TYPE_CHECKING:
    from tests.sim.partitions.cluster import Partitioned

TICK: Final = "tick"
YEARS: Final = range(2018, 2022)


def definitions() -> list[tuple[str, Message]]:
    compiled = Workflow(TICK, lambda thread: None).compile()
    return [("PutWfSpec", PutWfSpecRequest.FromString(compiled.SerializeToString()))]


class Backfiller:
    """Creates yearly schedules and backfills them. Each run starts only after the report of the one before."""

    def __init__(self, cluster: "Partitioned", pause: float) -> None:
        self._cluster, self._pause = cluster, pause
        self._ids: list[ScheduledWfRunId] = []
        self._open = 0

    def begin(self) -> None:
        cluster, world = self._cluster, self._cluster.world
        if not cluster.is_faulty:
            return
        self._ids.append(id := ScheduledWfRunId(id=f"yearly-{len(self._ids)}"))
        self._open += 1
        cluster.counts["backfills"] += 1
        backfill = BackfillScheduleRequest(
            id=id, start=datetime(YEARS[0], 1, 1, tzinfo=UTC), end=datetime(YEARS[-1], 1, 1, tzinfo=UTC)
        )
        request = ScheduleWfRequest(id=id.id, wf_spec_name=TICK, cron_expression="0 0 1 1 *")
        cluster.call("ScheduleWf", request, lambda _: cluster.call("BackfillSchedule", backfill, self._on_started))
        world.after(world.between(0, 2) * self._pause, self.begin)

    def _on_started(self, _: Result) -> None:
        self._open -= 1

    def is_done(self) -> bool:
        return not self._open and not any(state.backfill or state.running for state in map(self._state, self._ids))

    def _state(self, id: ScheduledWfRunId) -> ScheduleState:
        home = self._cluster.owner(slots.of_schedule(FIRST, id))
        return SCHEDULE_STATES.parse(home.machine.view.get(schedule_state_key(FIRST, id)) or b"")

    def check(self) -> None:
        """Each time of each backfill has exactly one run."""
        runs = (run for group in self._cluster.groups for run in stored(group.machine.view, FIRST, WF_RUNS))
        origins = (run.scheduled_by for run in runs if run.wf_spec_id.name == TICK)
        found = Counter((each.schedule_id.id, each.time.ToDatetime().year) for each in origins)
        if found != (wanted := Counter((id.id, year) for id in self._ids for year in YEARS)):
            raise Violation(f"scheduled runs are missing: {wanted - found}; too many: {found - wanted}")


BULK_JOBS_MAX = 30
"""A tenant's jobs run one after the other, and all must finish in the time that the cluster gets to settle."""


class Cleaner:
    """Starts runs in the other tenant that finish at once, and now and then a bulk job that deletes all of them."""

    def __init__(self, cluster: "Partitioned") -> None:
        self._cluster = cluster
        self._runs: list[str] = []
        self._jobs: list[BulkJobId] = []
        self._must_be_deleted: set[str] = set()
        """The runs that had finished before a job was created."""
        self._is_busy = False

    def begin(self, _: Result | None = None) -> None:
        cluster = self._cluster
        self._is_busy = cluster.is_faulty
        if not self._is_busy:
            return
        if self._runs and cluster.world.chance(0.25) and len(self._jobs) < BULK_JOBS_MAX:
            self._must_be_deleted.update(self._runs)
            self._jobs.append(BulkJobId(id=f"job-{len(self._jobs)}"))
            cluster.counts["bulk jobs"] += 1
            everything = BulkDeleteWfRun(wf_spec_name=AT_ONCE, wf_run_status=COMPLETED, earliest_start={})
            everything.latest_start.FromDatetime(datetime(2100, 1, 1, tzinfo=UTC))
            request = CreateBulkJobRequest(id=self._jobs[-1].id, bulk_delete_wf_run=everything)
            cluster.call("CreateBulkJob", request, self.begin, OTHER)
        else:
            self._runs.append(f"run-{len(self._runs)}")
            run = RunWfRequest(id=self._runs[-1], wf_spec_name=AT_ONCE, variables={"n": {"int": 0}})
            cluster.call("RunWf", run, self.begin, OTHER)

    def is_done(self) -> bool:
        return not self._is_busy and all(job.status == BULK_JOB_COMPLETED for job in _jobs(self._cluster, self._jobs))

    def check(self) -> None:
        if missed := _stored_runs(self._cluster) & self._must_be_deleted:
            raise Violation(f"no bulk job has deleted {sorted(missed)}")


class Selector:
    """Starts runs like `Cleaner`, and now and then a bulk job that deletes a list of them, which leaves one out."""

    def __init__(self, cluster: "Partitioned") -> None:
        self._cluster = cluster
        self._unlisted: list[WfRun] = []
        self._spared: set[str] = set()
        self._listed: set[str] = set()
        self._jobs: list[BulkJobId] = []
        self._is_busy = False

    def begin(self) -> None:
        cluster = self._cluster
        self._is_busy = cluster.is_faulty
        if not self._is_busy:
            return
        if len(self._unlisted) > 1 and cluster.world.chance(0.5) and len(self._jobs) < BULK_JOBS_MAX:
            spared, *listed = self._unlisted
            self._unlisted = []
            self._spared.add(spared.id.id)
            self._listed.update(run.id.id for run in listed)
            cluster.counts["bulk jobs on listed runs"] += 1
            runs = [RunSelection.Run(id=run.id, instance=instance_of(run)) for run in listed]
            request = ControlWfRunsRequest(action="DELETE", selections=[RunSelection(wf_spec_name=AT_ONCE, runs=runs)])
            cluster.call("ControlWfRuns", request, self._on_job, OTHER)
        else:
            id = f"listed-{len(self._listed) + len(self._spared) + len(self._unlisted)}"
            run = RunWfRequest(id=id, wf_spec_name=AT_ONCE, variables={"n": {"int": 0}})
            cluster.call("RunWf", run, self._on_run, OTHER)

    def _on_run(self, result: Result) -> None:
        self._unlisted.append(WfRun.FromString(result.body))
        self.begin()

    def _on_job(self, result: Result) -> None:
        self._jobs.append(StartedBulkJobs.FromString(result.body).jobs[0].id)
        self.begin()

    def is_done(self) -> bool:
        return not self._is_busy and all(job.status == BULK_JOB_COMPLETED for job in _jobs(self._cluster, self._jobs))

    def check(self) -> None:
        left = _stored_runs(self._cluster)
        if wrong := (left & self._listed) | (self._spared - left):
            raise Violation(f"a bulk job has missed a listed run, or deleted another: {sorted(wrong)}")
        if sum(job.bulk_control.succeeded for job in _jobs(self._cluster, self._jobs)) != len(self._listed):
            raise Violation("the bulk jobs have not counted each listed run once")


def _jobs(cluster: "Partitioned", ids: list[BulkJobId]) -> list[BulkJob]:
    """A job that is not stored yet counts as running."""
    home = cluster.owner(slots.of_bulk_jobs(OTHER)).machine
    found = (query(home, "GetBulkJob", GetBulkJobRequest(id=id), OTHER) for id in ids)
    return [BulkJob.FromString(result.body) if result.code is Code.OK else BulkJob() for result in found]


def _stored_runs(cluster: "Partitioned") -> set[str]:
    return {run.id.id for group in cluster.groups for run in stored(group.machine.view, OTHER, WF_RUNS)}
