"""A bulk job acts on exactly the runs that its caller has listed, and reports the outcome for each."""

from datetime import timedelta

import pytest

from konik.api.pb.bulk_control_pb2 import ControlWfRunsRequest
from konik.api.pb.bulk_job_pb2 import BULK_JOB_COMPLETED, BULK_JOB_FAILED, BULK_JOB_RUNNING, BulkJob, GetBulkJobRequest
from konik.api.pb.incidents_pb2 import ResolveIncidentRequest
from konik.api.pb.overview_pb2 import CountRecentRunsRequest, RecentRuns
from konik.api.pb.runs_pb2 import StartedBulkJobs
from konik.api.pb.security_pb2 import READ, RUN, WRITE_METADATA
from konik.sdk import sleep, task, undo, workflow
from konik.statemachine import limits
from konik.statemachine.rejection import Code
from konik.testing import Cluster
from konik.testing.engine import Refused
from tests.engine import incidents as built
from tests.engine import workshop
from tests.security.principals import go_on_as_clerk
from tests.workflows.bulk_jobs import has_rows, listed, request_for
from tests.workflows.retracing.library import DAY
from tests.workflows.run_records import WHY, told

SECOND = timedelta(seconds=1)
BROKEN = set()


@pytest.fixture(autouse=True)
def _broken_bank():
    BROKEN.clear()
    BROKEN.add("pay")


@task(retries=0)
def pay(cents: int) -> None:
    if cents < 0 and "pay" in BROKEN:
        raise ConnectionError("the bank is down")


@task(retries=0)
def pay_back() -> None:
    if "pay_back" in BROKEN:
        raise ConnectionError("the bank is down")


@workflow
def order(cents: int) -> None:
    pay(cents)
    if cents:
        sleep(DAY)


@workflow(hold_failures=DAY)
def held_order(cents: int) -> None:
    undo(pay_back)
    pay(cents)
    sleep(DAY)


def start(engine, action, runs):
    return engine.call("ControlWfRuns", request_for(action, runs), StartedBulkJobs).jobs


def current(engine, job):
    return engine.get("GetBulkJob", GetBulkJobRequest(id=job.id), BulkJob)


def finish(engine, job):
    for _ in range(100):
        engine.wait(limits.BACKGROUND_PAUSE_MS / 1000)
        if (job := current(engine, job)).status != BULK_JOB_RUNNING:
            assert job.status == BULK_JOB_COMPLETED
            return job.bulk_control
    raise AssertionError("the job does not finish")


def reasons(explained):
    return {line.wf_run_id.id: line.reason for line in explained}


def builder_runs(count, name="wf", engine=None):
    engine = engine or workshop.Cluster()
    engine.put_task_def("work")
    engine.put_workflow(workshop.works("work"), name)
    for number in range(count):
        engine.start(f"{name}-{number}", name)
    return engine


FINISHED = dict.fromkeys(("completed", "failed", "aborted"), "the run has finished")
NOT_FAILED = dict.fromkeys(("live", "paused"), "the run has not failed")


@pytest.mark.parametrize(
    ("action", "kind", "statuses", "skips"),
    [
        ("PAUSE", "paused", {"live": "HALTED"}, FINISHED | {"paused": "the run is already paused"}),
        ("RESUME", "resumed", {"paused": "RUNNING"}, FINISHED | {"live": "the run is not paused"}),
        ("RESCUE", "rescued", {"failed": "RUNNING"}, NOT_FAILED | {"completed": "the run has finished"}),
        ("ABORT", "aborted", {"live": "EXCEPTION", "paused": "EXCEPTION"}, FINISHED),
        ("TERMINATE", "terminated", {"live": "EXCEPTION", "paused": "EXCEPTION"}, FINISHED),
    ],
)
def test_each_run_is_changed_with_its_caller_and_reason_or_is_named_with_the_cause(action, kind, statuses, skips):
    cluster = Cluster(order)
    inputs = {"live": 1, "paused": 1, "completed": 0, "failed": -1, "aborted": 1}
    runs = {id: cluster.start(order.options(id=id), cents) for id, cents in inputs.items()}
    runs["paused"].pause()
    runs["aborted"].abort()
    BROKEN.clear()
    before = {id: run.status for id, run in runs.items()}
    with cluster.called_by("bob"):
        (job,) = start(cluster.engine, action, listed(cluster.engine))
    report = finish(cluster.engine, job)
    cluster.skip(SECOND)

    refused = inputs.keys() - statuses.keys() - skips.keys()
    assert (report.total, report.succeeded, report.skipped, report.refused) == (
        5,
        len(statuses),
        len(skips),
        len(refused),
    )
    assert reasons(report.skips) == skips and reasons(report.refusals).keys() == refused
    assert {id: run.status for id, run in runs.items()} == before | statuses
    for id, run in runs.items():
        assert [line for line in told(run) if line[2]] == [(kind, "bob", WHY, "bulk_job")] * (id in statuses)
    (shown,) = cluster.sync_client().bulk_jobs()
    assert (shown.workflow, shown.action, shown.runs) == ("order", f"{action.lower()} selected runs", len(statuses))


@pytest.mark.parametrize("is_builder", [True, False])
def test_a_deletion_spares_an_unlisted_run_a_later_one_and_one_that_reuses_an_id(is_builder):
    cluster = Cluster(order)
    engine = builder_runs(0) if is_builder else cluster.engine
    begin = engine.start if is_builder else lambda id: cluster.start(order.options(id=id), 1)
    for id in ("listed", "reused", "unlisted"):
        begin(id)
    counted = [run for run in listed(engine) if run.id.id != "unlisted"]
    engine.wait(0.001 * is_builder)
    workshop.Cluster.delete(engine, "reused")
    for id in ("reused", "later"):
        begin(id)

    report = finish(engine, *start(engine, "DELETE", counted))
    assert (report.succeeded, reasons(report.skips)) == (1, {"reused": "the run no longer exists"})
    assert {run.id.id for run in listed(engine)} == {"reused", "unlisted", "later"}


def test_a_deletion_keeps_a_run_whose_compensation_is_owed():
    cluster = Cluster(held_order)
    BROKEN.add("pay_back")
    cluster.start(held_order.options(id="owing"), 1).abort()
    report = finish(cluster.engine, *start(cluster.engine, "DELETE", listed(cluster.engine)))
    assert "failed compensation" in reasons(report.refusals)["owing"] and len(listed(cluster.engine)) == 1


def test_jobs_keep_their_order_list_only_the_first_skips_and_leave_no_rows(monkeypatch):
    monkeypatch.setattr(limits, "BULK_SELECTED_PER_ROW", 15)
    engine = builder_runs(32)
    jobs = [start(engine, action, listed(engine))[0] for action in ("PAUSE", "RESUME", "RESUME", "ABORT")]
    reports = [finish(engine, job) for job in jobs]
    assert [(report.succeeded, report.skipped) for report in reports] == [(32, 0), (32, 0), (0, 32), (32, 0)]
    assert len(reports[2].skips) == limits.BULK_REFUSALS_LISTED_MAX
    assert not has_rows(engine)


def test_a_cancelled_job_reaches_no_further_run_and_leaves_no_rows():
    engine = builder_runs(25)
    (job,) = start(engine, "DELETE", listed(engine))
    engine.wait(limits.BACKGROUND_PAUSE_MS / 1000)
    go_on_as_clerk(engine, RUN)
    assert engine.answer("CancelBulkJob", job.id).code is Code.PERMISSION_DENIED
    engine.principal = "anonymous"
    engine.call("CancelBulkJob", job.id)
    engine.wait(10)
    job = current(engine, job)
    assert job.status == BULK_JOB_FAILED and 0 < len(listed(engine)) == 25 - job.bulk_control.succeeded < 25
    assert not has_rows(engine)


@pytest.mark.parametrize(
    ("action", "granted", "names", "is_allowed"),
    [
        ("PAUSE", RUN, {}, True),
        ("PAUSE", RUN, {"prefix": "shop"}, True),
        ("PAUSE", RUN, {"name": "shop"}, False),
        ("PAUSE", WRITE_METADATA, {}, False),
        ("PAUSE", READ, {}, False),
        ("DELETE", WRITE_METADATA, {"prefix": "shop"}, True),
        ("DELETE", WRITE_METADATA, {"prefix": "shopping"}, False),
        ("DELETE", RUN, {}, False),
    ],
)
def test_the_caller_needs_the_permission_for_every_run_or_no_job_starts(action, granted, names, is_allowed):
    engine = builder_runs(1, "shopping", builder_runs(1, "shop"))
    request = request_for(action, listed(engine))
    go_on_as_clerk(engine, granted, **names)
    assert engine.answer("ControlWfRuns", request).code is (Code.OK if is_allowed else Code.PERMISSION_DENIED)
    assert has_rows(engine) == is_allowed


def test_a_run_is_not_reached_under_the_name_of_another_workflow():
    engine = builder_runs(1, "payroll")
    request = request_for("DELETE", listed(engine))
    request.selections[0].wf_spec_name = "shop"
    go_on_as_clerk(engine, name="shop")
    report = finish(engine, *engine.call("ControlWfRuns", request, StartedBulkJobs).jobs)
    engine.principal = "anonymous"
    assert (reasons(report.skips), len(listed(engine))) == ({"payroll-0": "the run no longer exists"}, 1)


ONE = {"id": {"id": "a"}, "instance": "1"}


@pytest.mark.parametrize(
    ("action", "selections", "message"),
    [
        (0, [{"wf_spec_name": "wf", "runs": [ONE]}], "action must be one of PAUSE, "),
        (99, [{"wf_spec_name": "wf", "runs": [ONE]}], "action must be one of PAUSE, "),
        ("PAUSE", [], "at least one selection"),
        ("PAUSE", [{"runs": [ONE]}], "each with its wf_spec_name"),
        ("PAUSE", [{"wf_spec_name": "wf"}], "at least one run"),
        ("PAUSE", [{"wf_spec_name": "wf", "runs": [{"id": {"id": "a"}}]}], "needs its id and its instance"),
        ("PAUSE", [{"wf_spec_name": "wf", "runs": [ONE]}] * 2, "the run a is listed twice"),
    ],
)
def test_an_incomplete_request_is_refused(action, selections, message):
    with pytest.raises(Refused, match=message):
        workshop.Cluster().call("ControlWfRuns", ControlWfRunsRequest(action=action, selections=selections))


def test_it_is_refused_before_version_8():
    engine = builder_runs(1, engine=workshop.Cluster(active_version=7))
    assert engine.answer("ControlWfRuns", request_for("PAUSE", listed(engine))).code is Code.UNIMPLEMENTED


def rescue_listed(cluster):
    (job,) = start(cluster.engine, "RESCUE", listed(cluster.engine))
    finish(cluster.engine, job)
    return lambda: current(cluster.engine, job).bulk_control


def rescue_incident(cluster):
    job = built.resolve(cluster.engine, built.incidents(cluster.engine).results[0], "RESCUE")
    built.finish(cluster.engine, job)
    return lambda: current(cluster.engine, job).incident_resolution


def unresolved(engine):
    recent = engine.get("CountRecentRuns", CountRecentRunsRequest(), RecentRuns)
    return sum(minute.unresolved for minute in recent.minutes), recent.is_capped


@pytest.mark.parametrize("rescue", [rescue_listed, rescue_incident])
@pytest.mark.parametrize("of", [order, held_order], ids=["failed", "held"])
def test_a_vain_rescue_counts_the_runs_that_fail_again_and_a_good_one_none(of, rescue):
    cluster = Cluster(of)
    for _ in range(3):
        cluster.start(of, -1)
    vain = rescue(cluster)
    cluster.skip(SECOND)
    assert unresolved(cluster.engine) == (3 * (of is order), False)
    BROKEN.clear()
    good = rescue(cluster)
    cluster.skip(SECOND)
    assert [(report().succeeded, report().failed_again) for report in (vain, good)] == [(3, 3), (3, 0)]
    assert unresolved(cluster.engine) == (0, False)


def test_a_vain_rescue_of_compensations_counts_them_too():
    cluster = Cluster(held_order)
    BROKEN.add("pay_back")
    cluster.start(held_order, 1).abort()
    report = rescue_incident(cluster)
    cluster.skip(SECOND)
    assert (report().succeeded, report().failed_again, unresolved(cluster.engine)) == (1, 1, (0, False))


def test_an_action_on_an_incident_spares_a_run_that_has_joined_since_it_was_confirmed():
    engine = builder_runs(1)
    built.crash(engine, "work")
    (seen,) = built.incidents(engine).results
    engine.wait(0.001)
    built.fail_runs(engine, 1)
    confirmed = {"wf_runs": seen.wf_runs, "until": seen.latest.time}
    request = ResolveIncidentRequest(wf_spec_name="wf", id=seen.id, action="RESCUE", confirmed=confirmed)
    report = built.finish(engine, engine.call("ResolveIncident", request, BulkJob))
    assert (report.total, report.succeeded) == (1, 1)
    assert [run.id.id for run in listed(engine, status="ERROR")] == ["run-0"]


def test_unresolved_failures_are_those_of_the_last_hour_without_business_errors_and_say_if_capped(monkeypatch):
    engine = builder_runs(1)
    built.crash(engine, "work")
    engine.wait(3_660)
    built.fail_runs(engine, 3)
    engine.start("declined")
    engine.throw("work", "declined")
    assert unresolved(engine) == (3, False)
    monkeypatch.setattr(limits, "RECENT_FAILURES_COUNTED_MAX", 2)
    assert unresolved(engine) == (2, True)


@pytest.mark.parametrize(
    ("search", "expected"),
    [
        ({}, ["a-1", "a-2", "b-1"]),
        ({"limit": 1, "wf_spec_name": "held-order"}, ["a-1", "a-2", "b-1"]),
        ({"id_prefix": "a"}, ["a-1", "a-2"]),
        ({"wf_spec_name": "order"}, []),
    ],
)
def test_a_search_finds_the_runs_that_hold_a_failure(search, expected):
    cluster = Cluster(order, held_order)
    cluster.start(order.options(id="a-failed"), -1)
    cluster.start(held_order.options(id="a-live"), 1)
    for id in ("a-1", "a-2", "b-1"):
        cluster.start(held_order.options(id=id), -1)
    assert [run.id.id for run in listed(cluster.engine, held_only=True, **search)] == expected
