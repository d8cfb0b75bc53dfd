"""Schedules: WfRuns that the clock starts."""

from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from littlehorse.workflow import WorkflowThread

from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.ids_pb2 import ScheduledWfRunId
from konik.api.pb.internal_pb2 import RaiseVersion
from konik.api.pb.metadata_requests_pb2 import DeleteWfSpecRequest
from konik.api.pb.overview_pb2 import ListSchedulesRequest, ScheduleList
from konik.api.pb.queries_pb2 import (
    ScheduledWfRunIdList,
    SearchScheduledWfRunRequest,
    SearchWfRunRequest,
    WfRunIdList,
)
from konik.api.pb.run_requests_pb2 import DeleteScheduledWfRunRequest, ScheduleWfRequest
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.api.pb.schedules_pb2 import ScheduleOptions, ScheduleState
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine.rejection import Code
from konik.statemachine.storage import keys
from konik.statemachine.timing import cron
from tests.engine.reading import run_of
from tests.engine.workshop import Cluster, value

NOON = datetime(2026, 12, 17, 12, tzinfo=UTC)


@pytest.fixture
def nightly(cluster: Cluster) -> Cluster:
    """It is a Thursday noon."""
    cluster.now_ms = int(NOON.timestamp()) * 1000
    cluster.put_workflow(lambda thread: thread.declare_int("n"), name="nightly")
    return cluster


def schedule(cluster: Cluster, expression: str, id: str = "nights", **more: Any) -> ScheduledWfRun:
    request = ScheduleWfRequest(id=id, wf_spec_name="nightly", cron_expression=expression, **more)
    made: ScheduledWfRun = cluster.call("ScheduleWf", request, ScheduledWfRun)
    return made


def started(cluster: Cluster) -> list[datetime]:
    request = SearchWfRunRequest(wf_spec_name="nightly")
    ids: WfRunIdList = cluster.get("SearchWfRun", request, WfRunIdList)
    return [run_of(cluster, id.id).start_time.ToDatetime(UTC) for id in ids.results]


def test_runs_start_at_each_moment_that_the_expression_names(nightly: Cluster) -> None:
    schedule(nightly, "30 2 * * FRI-SAT", variables={"n": value(7)})
    nightly.wait(24 * 3600)
    assert started(nightly) == [datetime(2026, 12, 18, 2, 30, tzinfo=UTC)]
    for _ in range(8):
        nightly.wait(24 * 3600)
    assert started(nightly) == [datetime(2026, 12, day, 2, 30, tzinfo=UTC) for day in (18, 19, 25, 26)]


def test_a_schedule_does_not_tell_what_it_gives_to_masked_variables(nightly: Cluster) -> None:
    def workflow(thread: WorkflowThread) -> None:
        thread.declare_int("n")
        thread.declare_str("password").masked()

    nightly.put_workflow(workflow, name="nightly")
    id = schedule(nightly, "0 * * * *", variables={"n": value(7), "password": value("hunter2")}).id
    told = nightly.get("GetScheduledWfRun", id, ScheduledWfRun).variables
    assert (told["n"], told["password"]) == (value(7), value("*****"))


def test_moments_that_nobody_saw_are_made_up_for_one_entry_at_a_time(nightly: Cluster) -> None:
    schedule(nightly, "0 * * * *")
    nightly.wait(5.5 * 3600)
    assert started(nightly) == [NOON + timedelta(hours=1)]
    for _ in range(9):
        nightly.now_ms += 1
        nightly.apply()
    assert len(started(nightly)) == 5
    nightly.wait(3600)
    assert started(nightly)[-1] == NOON + timedelta(hours=6)


def test_a_schedule_that_is_replaced_or_deleted_starts_nothing_more(nightly: Cluster) -> None:
    schedule(nightly, "0 * * * *")
    schedule(nightly, "30 * * * *")
    nightly.wait(3600)
    assert started(nightly) == [NOON + timedelta(minutes=30)]
    id = ScheduledWfRunId(id="nights")
    assert nightly.get("GetScheduledWfRun", id, ScheduledWfRun).cron_expression == "30 * * * *"
    for _ in range(2):
        nightly.call("DeleteScheduledWfRun", DeleteScheduledWfRunRequest(id=id))
    nightly.wait(3600)
    assert len(started(nightly)) == 1


def test_a_run_that_cannot_start_does_not_end_its_schedule(nightly: Cluster) -> None:
    schedule(nightly, "0 * * * *")
    delete = DeleteWfSpecRequest()
    delete.id.name = "nightly"
    nightly.call("DeleteWfSpec", delete)
    nightly.wait(3600)
    nightly.put_workflow(lambda thread: None, name="nightly")
    nightly.wait(3600)
    assert started(nightly) == [NOON + timedelta(hours=2)]


@pytest.mark.parametrize(
    ("expression", "reason"),
    [
        ("", "it has 0 fields"),
        ("@daily", "it has 1 fields"),
        ("* * * * * *", "it has 6 fields"),
        ("0 0 L * *", "the field L cannot be read"),
        ("0 0 * * 1#2", "the field 1#2 cannot be read"),
        ("61 * * * *", "Bad minute"),
        ("0 0 30 2 *", "no cron expression"),
    ],
)
def test_what_is_no_cron_expression_is_refused_with_what_is_wrong(
    nightly: Cluster, expression: str, reason: str
) -> None:
    request = ScheduleWfRequest(wf_spec_name="nightly", cron_expression=expression)
    refused = nightly.refusal("ScheduleWf", request)
    assert (refused.code, reason in refused.message) == (Code.INVALID_ARGUMENT, True), refused.message


def test_schedules_are_found_by_their_workflow(nightly: Cluster) -> None:
    schedule(nightly, "0 * * * *")
    assert nightly.refusal("ScheduleWf", ScheduleWfRequest(wf_spec_name="x", cron_expression="* * * * *"))

    def found(**criteria: Any) -> list[str]:
        request = SearchScheduledWfRunRequest(**criteria)
        results: ScheduledWfRunIdList = nightly.get("SearchScheduledWfRun", request, ScheduledWfRunIdList)
        return [id.id for id in results.results]

    assert found(wf_spec_name="nightly") == found(wf_spec_name="nightly", major_version=0, revision=0) == ["nights"]
    assert found(wf_spec_name="nightly", major_version=1) == found(wf_spec_name="other") == []


def test_a_list_says_when_each_schedule_starts_the_next_run(nightly: Cluster) -> None:
    nightly.put_workflow(lambda thread: None, name="other")
    schedule(nightly, "30 2 * * *", variables={"n": value(7)})
    nightly.call("ScheduleWf", ScheduleWfRequest(id="other", wf_spec_name="other", cron_expression="0 13 * * *"))
    found: ScheduleList = nightly.get("ListSchedules", ListSchedulesRequest(), ScheduleList)
    assert [(each.schedule.id.id, each.next_start.ToDatetime(UTC)) for each in found.results] == [
        ("nights", datetime(2026, 12, 18, 2, 30, tzinfo=UTC)),
        ("other", datetime(2026, 12, 17, 13, tzinfo=UTC)),
    ]
    of_one = nightly.get("ListSchedules", ListSchedulesRequest(wf_spec_name="other"), ScheduleList)
    assert [each.schedule.id.id for each in of_one.results] == ["other"]


def test_the_calendar_has_its_odd_days() -> None:
    leap = int(datetime(2027, 1, 1, tzinfo=UTC).timestamp()) * 1000
    due = cron.Cron("0 0 29 2 *").next_ms(leap)
    assert due is not None and datetime.fromtimestamp(due / 1000, UTC) == datetime(2028, 2, 29, tzinfo=UTC)


def state(cluster: Cluster) -> ScheduleState:
    return cluster.get("GetScheduledWfRun", ScheduledWfRunId(id="nights"), ScheduledWfRun).state


def test_two_requests_without_id_and_options_make_two_schedules(nightly: Cluster) -> None:
    request = ScheduleWfRequest(wf_spec_name="nightly", cron_expression="0 * * * *")
    assert (
        nightly.call("ScheduleWf", request, ScheduledWfRun).id != nightly.call("ScheduleWf", request, ScheduledWfRun).id
    )


@pytest.mark.parametrize("has_options", [False, True])
def test_a_refused_run_of_a_builder_workflow_is_stored_only_with_options(nightly: Cluster, has_options: bool) -> None:
    schedule(nightly, "0 * * * *", options=ScheduleOptions() if has_options else None)
    nightly.put_workflow(lambda thread: thread.declare_int("m").required(), name="nightly")
    nightly.wait(3600)
    assert (len(started(nightly)), state(nightly).failed_to_start) == (has_options, 1)
    assert state(nightly).recent[0].error_message == "the required variable m is missing"


def test_a_schedule_with_a_parent_tracks_its_runs(nightly: Cluster) -> None:
    nightly.put_workflow(lambda thread: thread.sleep(10**6), name="parent")
    nightly.put_workflow(
        lambda thread: None, "nightly", lambda request: setattr(request.parent_wf_spec, "wf_spec_name", "parent")
    )
    schedule(nightly, "0 * * * *", parent_wf_run_id=nightly.start(name="parent").id)
    nightly.wait(3600)
    (firing,) = state(nightly).recent
    assert nightly.get("GetWfRun", firing.wf_run_id, WfRun).status == firing.status == COMPLETED


@pytest.mark.parametrize("method", ["PauseSchedule", "ResumeSchedule", "TriggerSchedule", "CancelBackfill"])
def test_an_unknown_schedule_is_not_found(nightly: Cluster, method: str) -> None:
    refused = nightly.refusal(method, ScheduledWfRunId(id="none"))
    assert (refused.code, refused.message) == (Code.NOT_FOUND, "there is no schedule none")


@pytest.fixture
def old() -> Cluster:
    """A cluster at state machine version 1, with an hourly schedule that is pinned to major version 0."""
    cluster = Cluster(active_version=1)
    cluster.now_ms = int(NOON.timestamp()) * 1000
    cluster.put_workflow(lambda thread: None, name="nightly")
    schedule(cluster, "0 * * * *", major_version=0, options=ScheduleOptions(catch_up_seconds=0))
    cluster.put_workflow(lambda thread: thread.declare_int("m").required(), name="nightly")
    return cluster


def test_version_1_stores_nothing_new(old: Cluster) -> None:
    old.wait(3600)
    (run,) = old.get("SearchWfRun", SearchWfRunRequest(wf_spec_name="nightly"), WfRunIdList).results
    assert not old.get("GetWfRun", run, WfRun).HasField("scheduled_by")
    found = old.get("GetScheduledWfRun", ScheduledWfRunId(id="nights"), ScheduledWfRun)
    assert not found.HasField("options") and not found.HasField("state")
    assert old.view.first(keys.SCHEDULE_STATE, keys.after(keys.SCHEDULE_STATE)) is None
    assert old.refusal("PauseSchedule", found.id).code is Code.UNIMPLEMENTED


def test_a_schedule_of_version_1_can_be_controlled_after_the_upgrade_and_keeps_its_pin(old: Cluster) -> None:
    old.call("konik.RaiseVersion", RaiseVersion(version=2))
    id = ScheduledWfRunId(id="nights")
    assert state(old).HasField("major_version")
    old.call("PauseSchedule", id)
    old.wait(3600)
    old.call("TriggerSchedule", id)
    old.call("ResumeSchedule", id)
    old.wait(3600)
    assert (state(old).skipped_paused, state(old).started, len(started(old))) == (1, 2, 2)


def test_a_schedule_of_version_1_that_is_catching_up_refuses_control_until_it_fires(old: Cluster) -> None:
    old.now_ms += 3 * 3600 * 1000
    old.call("konik.RaiseVersion", RaiseVersion(version=2))
    assert old.refusal("PauseSchedule", ScheduledWfRunId(id="nights")).code is Code.FAILED_PRECONDITION
    for _ in range(2):
        old.wait(1)
    assert len(started(old)) == 3
    old.call("PauseSchedule", ScheduledWfRunId(id="nights"))
