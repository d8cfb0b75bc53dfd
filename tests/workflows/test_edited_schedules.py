"""A program registers its schedules at every start: edited, or unchanged after an upgrade of the cluster."""

from datetime import UTC, date, datetime, timedelta

import pytest

from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import SCHEDULED_TIME, AlreadyExists, InvalidArgument, WorkflowError, task
from konik.testing import Cluster
from tests.earlier_versions import activate
from tests.security.principals import act_with

NOW = datetime(2027, 3, 1, 7, tzinfo=UTC)
SECOND, HOUR, DAY, WEEK = timedelta(seconds=1), timedelta(hours=1), timedelta(days=1), timedelta(weeks=1)


@task
def bill(time: datetime, amount: int = 1) -> str:
    return f"{time:%d %H:%M}"


@pytest.fixture
def cluster():
    return Cluster(bill, now=NOW)


def put(cluster, when, amount=1, **options):
    return cluster.start(bill.every(when, **options), SCHEDULED_TIME, amount)


@pytest.mark.parametrize(
    "edit", [{"when": "0 9 * * *"}, {"when": DAY}, {"amount": 2}, {"timezone": "Asia/Tokyo"}, {"id": "daily"}]
)
def test_an_edit_that_would_double_a_schedule_is_refused_with_the_id_that_changes_it(cluster, edit):
    first, edited = put(cluster, "0 8 * * *"), {"when": "0 8 * * *", **edit}
    with pytest.raises(WorkflowError, match=f"id='{first.id}'"):
        put(cluster, **edited)
    put(cluster, **edited | {"id": first.id})
    assert len(cluster.schedules()) == 1


def test_removing_the_id_does_not_double_a_schedule(cluster):
    put(cluster, "0 8 * * *", id="daily")
    with pytest.raises(WorkflowError, match="id='daily'"):
        put(cluster, "0 8 * * *")


def test_further_schedules_have_ids(cluster):
    for _ in range(2):
        put(cluster, "0 8 * * *", 2, id="other amount")
        put(cluster, "0 8 * * *")
        put(cluster, "0 9 * * *", id="other time")
    assert len(cluster.schedules()) == 3


def test_a_caller_that_cannot_read_schedules_needs_an_id_for_a_new_one(cluster):
    first = put(cluster, "0 8 * * *")
    act_with(cluster, {"resources": ["ACL_WORKFLOW", "ACL_TASK"], "allowed_actions": ["RUN"]})
    assert put(cluster, "0 8 * * *").id == first.id
    with pytest.raises(WorkflowError, match="needs an id"):
        put(cluster, "0 9 * * *")


@pytest.mark.parametrize(
    ("when", "start", "end", "is_refused"),
    [("@daily", 60, 70, True), ("@daily", 2, 5, True), ("@daily", 15, 70, False), (WEEK, 13, 20, True)],
)
def test_replacing_another_period_or_other_days_needs_the_id(cluster, when, start, end, is_refused):
    first = put(cluster, when, start=NOW + 10 * DAY, end=NOW + 20 * DAY)
    period = {"start": NOW + start * DAY, "end": NOW + end * DAY}
    if is_refused:
        with pytest.raises(AlreadyExists, match=first.id):
            put(cluster, when, **period)
    assert put(cluster, when, id="second" if is_refused else None, **period).status.start == period["start"]
    assert len(cluster.schedules()) == 1 + is_refused


@pytest.mark.parametrize(
    ("edit", "expected"),
    [
        ({"when": "0 8,20 * * *"}, ["01 08:00"]),
        ({"when": "0 10 * * *"}, ["01 08:00", "01 10:00"]),
        ({"jitter": None}, ["01 08:00"]),
        ({"jitter": 3 * HOUR}, ["01 08:00"]),
        ({"skip": [NOW.date()]}, []),
    ],
)
def test_a_run_that_waits_for_its_jitter_starts_once_after_an_edit_unless_that_excludes_it(cluster, edit, expected):
    options = {"when": "0 8 * * *", "id": "daily", "jitter": HOUR, "catch_up": timedelta()}
    schedule = put(cluster, **options)
    cluster.skip(HOUR + 90 * SECOND)
    assert not schedule.runs
    put(cluster, **options | edit)
    cluster.skip(5 * HOUR)
    assert [run.result for run in schedule.runs] == expected


STORED = [
    {"when": WEEK, "start": NOW + 2 * HOUR},
    {"when": WEEK, "start": NOW + 2 * HOUR, "id": "weekly"},
    {"when": WEEK, "start": NOW + 2 * HOUR, "phase": HOUR},
    {"when": "0 6 * * 6L"},
    {"when": "0 6 * * 2#1", "id": "monthly"},
    {"when": "0 0 */45 * *"},
    {"when": "0 8 1-7 * MON", "end": date(2027, 3, 9)},
    {"when": "59 23 * * *", "jitter": 2 * HOUR, "skip": [date(2027, 3, 3)], "end": date(2027, 3, 4)},
]


@pytest.mark.parametrize("options", STORED)
@pytest.mark.usefixtures("any_version")
def test_a_stored_schedule_keeps_its_times_when_the_same_program_registers_it_after_the_upgrade(options):
    def starts(upgraded):
        activate(cluster := Cluster(bill, now=NOW), 7)
        schedule = put(cluster, **options)
        activate(cluster, upgraded)
        found = []
        for _ in range(2):
            assert put(cluster, **options).id == schedule.id
            found.append(schedule.status.next_times)
            cluster.skip(2 * DAY)
        return found, [cluster.engine.get("GetWfRun", run.id, WfRun).start_time for run in schedule.runs]

    assert starts(8) == starts(7)


def test_stored_schedules_without_ids_can_all_be_registered_again(cluster):
    activate(cluster, 7)
    ids = [put(cluster, "0 8 * * *", amount).id for amount in (1, 2)]
    activate(cluster, 8)
    assert [put(cluster, "0 8 * * *", amount).id for amount in (1, 2)] == ids


@pytest.mark.usefixtures("any_version")
def test_a_stored_schedule_gets_the_current_rules_for_the_part_that_is_edited(cluster):
    activate(cluster, 7)
    thursday = put(cluster, WEEK, id="weekly", start=NOW).status.next_time
    put(cluster, "0 6 * * 6L", id="monthly")
    activate(cluster, 8)
    cluster.skip(HOUR)
    skipping = put(cluster, WEEK, id="weekly", start=cluster.now, skip=[date(2030, 1, 1)], roll="never")
    assert skipping.status.next_time == thursday
    assert put(cluster, WEEK, id="weekly", start=NOW + DAY).status.next_time == NOW + DAY
    with pytest.raises(InvalidArgument, match="SATL"):
        put(cluster, "0 7 * * 6L", id="monthly")
