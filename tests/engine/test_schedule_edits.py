"""An edit changes only the parts that it names, and a new schedule can refuse to replace one."""

from datetime import UTC, date, datetime, timedelta
from typing import Annotated

import pytest

from konik.api.pb.ids_pb2 import ScheduledWfRunId
from konik.api.pb.run_requests_pb2 import ScheduleWfRequest
from konik.api.pb.schedule_control_pb2 import EditScheduleRequest
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.sdk import SCHEDULED_TIME, Var, task, workflow
from konik.statemachine.rejection import Code
from konik.testing import Cluster
from konik.testing.engine import Refused

ID = ScheduledWfRunId(id="nightly")
DAY = timedelta(days=1)
calls = []


@task
def fetch(time: datetime, region: str, password: str) -> None:
    calls.append((f"{time:%d %H:%M}", region, password))


@workflow
def report(time: datetime, password: Annotated[str, Var(masked=True)], region: str = "all") -> None:
    fetch(time, region, password)


@workflow(name="report")
def unmasked_report(time: datetime, password: str, region: str = "all") -> None:
    fetch(time, region, password)


@pytest.fixture
def cluster():
    calls.clear()
    cluster = Cluster(report, fetch, now=datetime(2027, 1, 4, 12, tzinfo=UTC))
    calendar = {"start": date(2027, 1, 6), "end": date(2027, 1, 8), "skip": [date(2027, 1, 7)]}
    nightly = report.every(
        "30 2 * * *", id=ID.id, timezone="Europe/Berlin", overlap="skip", jitter=timedelta(minutes=5), **calendar
    )
    cluster.start(nightly, SCHEDULED_TIME, "s3cret", "north")
    return cluster


def stored(cluster):
    schedule = cluster.engine.get("GetScheduledWfRun", ID, ScheduledWfRun)
    schedule.ClearField("next_times")
    return schedule


def edit(cluster, *paths, **values):
    return cluster.engine.call("EditSchedule", EditScheduleRequest(id=ID, paths=paths, **values), ScheduledWfRun)


def test_an_empty_edit_changes_nothing(cluster):
    before = stored(cluster)
    edit(cluster, cron_expression="0 0 * * *", options={})
    assert stored(cluster) == before


def test_a_new_hour_keeps_the_options_and_the_masked_inputs(cluster):
    before = stored(cluster)
    answer = edit(cluster, "cron_expression", cron_expression="30 4 * * *")
    assert answer.options == before.options and "s3cret" not in str(answer)
    cluster.skip(6 * DAY)
    assert calls == [("06 04:30", "north", "s3cret"), ("08 04:30", "north", "s3cret")]


def test_a_named_part_without_a_value_is_cleared(cluster):
    edit(cluster, "options.calendar.end_ms", "options.calendar.skipped_days", removed_variables=["region"])
    cluster.skip(5 * DAY)
    assert calls == [(f"0{day} 02:30", "all", "s3cret") for day in (6, 7, 8, 9)]


def test_an_input_is_replaced(cluster):
    edit(cluster, variables={"password": {"str": "new"}})
    cluster.skip(2 * DAY)
    assert calls == [("06 02:30", "north", "new")]


def test_a_kept_input_stays_masked_after_a_version_that_would_show_it(cluster):
    cluster.deploy(unmasked_report, force=True)
    edit(cluster, "cron_expression", cron_expression="30 4 * * *")
    assert "s3cret" not in str(stored(cluster))


def test_the_first_option_keeps_the_version_and_the_catching_up_of_a_schedule_without_options(cluster):
    inputs = {"time": {"utc_timestamp": {}}, "password": {"str": "s3cret"}}
    plain = ScheduleWfRequest(
        id=ID.id, wf_spec_name="report", major_version=0, revision=0, cron_expression="0 8 * * *", variables=inputs
    )
    cluster.engine.call("ScheduleWf", plain)
    assert not edit(cluster, "cron_expression", cron_expression="0 9 * * *").HasField("options")
    edited = edit(cluster, "options.overlap", options={"overlap": "OVERLAP_SKIP"})
    assert edited.state.HasField("major_version") and edited.state.HasField("revision")
    assert timedelta(seconds=edited.options.catch_up_seconds) > 1000 * 365 * DAY


@pytest.mark.parametrize(
    ("paths", "values", "reason"),
    [
        (["wf_spec_name"], {}, "no part wf_spec_name"),
        (["cron_expression"], {"cron_expression": "daily"}, "no cron expression"),
        (["interval_seconds"], {"interval_seconds": 60}, "an interval has no cron expression"),
        ([], {"removed_variables": ["password"]}, "password"),
    ],
)
def test_a_wrong_edit_is_refused(cluster, paths, values, reason):
    before = stored(cluster)
    with pytest.raises(Refused, match=reason):
        edit(cluster, *paths, **values)
    assert stored(cluster) == before


def test_a_schedule_that_must_be_new_replaces_none(cluster):
    before = stored(cluster)
    second = report.every("0 8 * * *", id=ID.id).request(SCHEDULED_TIME, "other")
    second.must_be_new = True
    with pytest.raises(Refused) as refused:
        cluster.engine.call("ScheduleWf", second)
    assert refused.value.code is Code.ALREADY_EXISTS and stored(cluster) == before
    second.id = "second"
    assert cluster.engine.call("ScheduleWf", second, ScheduledWfRun).id.id == "second"
