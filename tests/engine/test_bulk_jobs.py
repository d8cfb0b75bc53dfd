"""Bulk jobs: many WfRuns deleted in the background, while everybody else goes on."""

from typing import Any

import pytest
from google.protobuf.timestamp_pb2 import Timestamp
from littlehorse.workflow import WorkflowThread

from konik.api.pb.bulk_job_pb2 import (
    BULK_JOB_COMPLETED,
    BULK_JOB_RUNNING,
    BulkJob,
    BulkJobIdList,
    CreateBulkJobRequest,
    DeleteBulkJobRequest,
    GetBulkJobRequest,
    SearchBulkJobRequest,
)
from konik.api.pb.enums_pb2 import ERROR, HALTED, RUNNING
from konik.api.pb.ids_pb2 import BulkJobId
from konik.api.pb.internal_pb2 import Timer
from konik.api.pb.run_requests_pb2 import ResumeWfRunRequest, StopWfRunRequest
from konik.api.pb.security_pb2 import PutTenantRequest
from konik.statemachine import limits
from konik.statemachine.rejection import Code
from konik.statemachine.storage import keys
from konik.testing.engine import Refused
from tests.engine.bulk_deletions import deletion, ends_at_once, runs
from tests.engine.workshop import Cluster


def works(wf: WorkflowThread) -> None:
    wf.execute("work")


def waits(wf: WorkflowThread) -> None:
    wf.wait_for_event("go")


def create(cluster: Cluster, id: str = "job", **operation: Any) -> BulkJob:
    request = CreateBulkJobRequest(id=id, bulk_delete_wf_run=deletion(**operation))
    job: BulkJob = cluster.call("CreateBulkJob", request, BulkJob)
    return job


def job_of(cluster: Cluster, id: str = "job") -> BulkJob:
    job: BulkJob = cluster.get("GetBulkJob", GetBulkJobRequest(id=BulkJobId(id=id)), BulkJob)
    return job


def jobs(cluster: Cluster, **criteria: Any) -> list[str]:
    return [id.id for id in cluster.get("SearchBulkJob", SearchBulkJobRequest(**criteria), BulkJobIdList).results]


def pause(cluster: Cluster) -> None:
    cluster.wait(limits.BACKGROUND_PAUSE_MS / 1000)


@pytest.fixture
def with_runs(cluster: Cluster) -> Cluster:
    """25 that have ended."""
    cluster.put_workflow(ends_at_once)
    for number in range(25):
        cluster.start(f"run-{number:02}")
    return cluster


def test_a_job_deletes_in_portions_and_says_how_far_it_is(with_runs: Cluster) -> None:
    cluster = with_runs
    started_ms = cluster.now_ms
    created = create(cluster)
    assert created.status == BULK_JOB_RUNNING and created.total_subprocesses == len(created.subprocesses) == 1
    assert not created.subprocesses[0].HasField("last_seen_key")
    assert len(runs(cluster)) == 25
    for left in (15, 5):
        pause(cluster)
        assert len(runs(cluster)) == left
        assert job_of(cluster).status == BULK_JOB_RUNNING
        assert job_of(cluster).subprocesses[0].last_seen_key.ToMilliseconds() == started_ms
    pause(cluster)
    assert runs(cluster) == []
    ended = job_of(cluster)
    assert ended.status == ended.subprocesses[0].status == BULK_JOB_COMPLETED
    timers = [Timer.FromString(raw) for _, raw in cluster.view.scan(keys.TIMER, keys.after(keys.TIMER))]
    assert not [timer for timer in timers if timer.HasField("bulk_work")]


def test_only_what_was_chosen_is_deleted(cluster: Cluster) -> None:
    cluster.put_task_def("work")
    cluster.put_workflow(ends_at_once)
    cluster.put_workflow(ends_at_once, name="other")
    cluster.put_workflow(works, name="working")
    for id in ("early", "first", "last", "late"):
        cluster.start(id)
        cluster.wait(1)
    cluster.start("other", name="other")
    cluster.start("working", name="working")
    first, last = cluster.now_ms - 3000, cluster.now_ms - 2000
    latest = Timestamp()
    latest.FromMilliseconds(last)
    create(cluster, earliest=first // 1000, latest=latest)
    create(cluster, "errors", name="working", status=ERROR)
    pause(cluster)
    pause(cluster)
    assert runs(cluster) == ["early", "late", "other", "working"]
    assert jobs(cluster, status=BULK_JOB_COMPLETED) == ["errors", "job"]


def test_a_run_that_was_resumed_since_it_was_chosen_stays(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster.put_event_def("go")
    cluster.put_workflow(waits)
    run = cluster.start()
    cluster.call("StopWfRun", StopWfRunRequest(wf_run_id=run.id))
    create(cluster, status=HALTED)
    monkeypatch.setattr(limits, "SENT_PER_ENTRY_MAX", 0)
    pause(cluster)
    assert job_of(cluster).status == BULK_JOB_COMPLETED
    monkeypatch.undo()
    cluster.now_ms += 1
    # What the entry had no room for is done first in the next one, so the WfRun changes before that here.
    view = cluster.view
    deferred = [(key, raw) for key, raw in view.items() if key[:1] == keys.DEFERRED]
    assert len(deferred) == 1
    view.delete(deferred[0][0])
    cluster.call("ResumeWfRun", ResumeWfRunRequest(wf_run_id=run.id))
    view.put(*deferred[0])
    cluster.machine.replaced()
    cluster.wait(1)
    assert runs(cluster, status=RUNNING) == ["run"]


def test_a_job_outlives_its_leader_and_makes_up_for_no_pause(with_runs: Cluster) -> None:
    """After an hour without a leader one portion is due, not all at once."""
    create(with_runs)
    pause(with_runs)
    with_runs.begin_term(7)
    with_runs.wait(3600)
    assert len(runs(with_runs)) == 5
    pause(with_runs)
    assert runs(with_runs) == []


def test_tenants_take_turns_and_touch_only_their_own(with_runs: Cluster) -> None:
    cluster = with_runs
    cluster.call("PutTenant", PutTenantRequest(id="other"))
    cluster.tenant = "other"
    cluster.put_workflow(ends_at_once)
    cluster.start("theirs")
    cluster.tenant = "default"
    for id in ("first", "second"):
        create(cluster, id)
    cluster.tenant = "other"
    with pytest.raises(Refused) as refused:
        job_of(cluster, "first")
    assert refused.value.code is Code.NOT_FOUND and jobs(cluster) == []
    create(cluster, "first")
    pause(cluster)
    assert runs(cluster) == ["theirs"]
    pause(cluster)
    assert runs(cluster) == [] and jobs(cluster, status=BULK_JOB_COMPLETED) == ["first"]
    cluster.tenant = "default"
    assert len(runs(cluster)) == 15
    assert jobs(cluster, status=BULK_JOB_RUNNING) == ["first", "second"]
    for _ in range(3):
        pause(cluster)
    assert jobs(cluster, status=BULK_JOB_COMPLETED) == ["first", "second"]


def test_an_id_that_is_taken_gives_the_job_that_has_it(with_runs: Cluster) -> None:
    first = create(with_runs)
    assert create(with_runs, name="another") == first
    assert with_runs.call("CreateBulkJob", CreateBulkJobRequest(id="job"), BulkJob) == first
    unnamed = CreateBulkJobRequest(bulk_delete_wf_run=deletion())
    assert len(with_runs.call("CreateBulkJob", unnamed, BulkJob).id.id) == 32


def test_a_record_is_deleted_once_the_job_has_ended_and_its_id_serves_again(with_runs: Cluster) -> None:
    cluster, request = with_runs, DeleteBulkJobRequest(id=BulkJobId(id="job"))
    assert cluster.refusal("DeleteBulkJob", request).code is Code.NOT_FOUND
    create(cluster)
    assert cluster.refusal("DeleteBulkJob", request).code is Code.FAILED_PRECONDITION
    for _ in range(3):
        pause(cluster)
    cluster.call("DeleteBulkJob", request)
    assert jobs(cluster) == jobs(cluster, status=BULK_JOB_COMPLETED) == []
    cluster.start("again")
    create(cluster)
    pause(cluster)
    assert runs(cluster) == []


@pytest.mark.parametrize(
    ("missing", "says"),
    (
        ("bulk_delete_wf_run", "operation"),
        ("wf_spec_name", "wf_spec_name"),
        ("earliest_start", "earliest_start"),
        ("latest_start", "latest_start"),
        ("wf_run_status", "wf_run_status"),
    ),
)
def test_a_job_says_exactly_which_runs_it_is_for(cluster: Cluster, missing: str, says: str) -> None:
    request = CreateBulkJobRequest(id="job", bulk_delete_wf_run=deletion())
    part: Any = request if missing == "bulk_delete_wf_run" else request.bulk_delete_wf_run
    part.ClearField(missing)
    refused = cluster.refusal("CreateBulkJob", request)
    assert refused.code is Code.INVALID_ARGUMENT and says in refused.message


@pytest.mark.parametrize(
    ("id", "operation"),
    (("no/name", {}), ("job", {"status": RUNNING}), ("job", {"earliest": 20_000_000}), ("job", {"name": " "})),
)
def test_a_job_that_makes_no_sense_is_refused(cluster: Cluster, id: str, operation: dict[str, Any]) -> None:
    request = CreateBulkJobRequest(id=id, bulk_delete_wf_run=deletion(**operation))
    assert cluster.refusal("CreateBulkJob", request).code is Code.INVALID_ARGUMENT
    assert jobs(cluster) == []
