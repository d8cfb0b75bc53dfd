"""Schedules with a `Calendar`, and runs that roll from a skipped date to a working day."""

from contextlib import nullcontext
from datetime import UTC, date, datetime, timedelta
from random import Random

import holidays
import pytest

from konik.api.pb.schedule_control_pb2 import EditScheduleRequest
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.api.pb.schedules_pb2 import ROLL_AFTER, ROLL_BEFORE, ROLL_NEVER, ScheduleCalendar
from konik.sdk import SCHEDULED_TIME, Calendar, InvalidArgument, WorkflowError, task
from konik.statemachine.timing import cron
from konik.testing import Cluster
from konik.testing.engine import Refused
from tests.durations import DAY, HOUR
from tests.earlier_versions import activate
from tests.unit.sdk.cli.terminal import connect, konik
from tests.workflows.scheduled_bills import bill, times

NOW = datetime(2027, 12, 22, 12, tzinfo=UTC)
EVE = date(2027, 12, 31)
"""A Friday."""
office = Calendar("Europe/Berlin", holidays={2027: [date(2027, 12, 24), EVE], 2028: [date(2028, 1, 3)]})


def begin(when, **options):
    cluster = Cluster(bill, now=NOW, retries=False)
    return cluster, cluster.start(bill.every(when, id="bill", **options), SCHEDULED_TIME)


@pytest.mark.parametrize(
    ("when", "options", "expected"),
    [
        ("0 6 LW * *", {"skip": [EVE], "roll": "before"}, "12-30 01-31"),
        ("0 6 LW * *", {"skip": [EVE], "roll": "after"}, "01-03 01-31"),
        ("0 6 LW * *", {"skip": [EVE], "roll": "never"}, "01-31"),
        ("0 6 1 * *", {"skip": [EVE], "roll": "before"}, "01-01 02-01"),
        ("0 6 1 * *", {"calendar": office, "roll": "before"}, "12-30 02-01"),
        ("0 6 L * *", {"calendar": office, "roll": "after"}, "01-04 01-31"),
        ("0 6 L * *", {"calendar": office, "skip": [EVE - DAY], "roll": "before"}, "12-29 01-31"),
        ("0 6 30,31,1 * *", {"calendar": office, "roll": "before"}, "12-30 01-28 01-31 02-01"),
        (14 * DAY, {"calendar": office, "start": date(2027, 12, 24), "roll": "after"}, "12-27 01-07 01-21"),
    ],
)
def test_a_skipped_run_rolls_and_starts_once(when, options, expected):
    cluster, schedule = begin(when, **options)
    shown = schedule.status.next_times
    cluster.skip(42 * DAY)
    assert times(schedule, "%m-%d") == expected.split()
    assert [run.result[0] for run in schedule.runs] == list(shown[: len(expected.split())])
    assert schedule.status.roll == options["roll"]


def test_a_daily_schedule_needs_no_roll_and_has_its_calendars_zone_and_week():
    _, schedule = begin("0 8 * * *", calendar=Calendar("Asia/Jerusalem", holidays=holidays.IL()))
    assert [f"{time:%a %H}" for time in schedule.status.next_times[:3]] == ["Thu 06", "Sun 06", "Mon 06"]


@pytest.mark.parametrize("when", ["0 6 LW * *", "0 6 L * *", "0 6 * * FRI", "0 6 1-15 * *", 2 * DAY])
@pytest.mark.parametrize("options", [{"skip": [EVE]}, {"calendar": office}], ids=["skip", "calendar"])
def test_a_new_schedule_loses_no_rare_run_unasked(when, options):
    with pytest.raises(InvalidArgument, match="Pass roll='before'"):
        begin(when, **options)


@pytest.mark.usefixtures("any_version")
def test_a_stored_schedule_keeps_its_rules_until_its_times_change():
    activate(cluster := Cluster(bill, now=NOW), 7)
    cluster.start(bill.every("0 6 LW * *", id="bill", skip=[EVE]), SCHEDULED_TIME)
    activate(cluster, 8)
    schedule = cluster.start(bill.every("0 6 LW * *", id="bill", skip=[EVE, date(2028, 1, 31)]), SCHEDULED_TIME)
    assert schedule.status.next_time.date() == date(2028, 2, 29)
    with pytest.raises(InvalidArgument, match="roll="):
        cluster.start(bill.every("0 6 L * *", id="bill", skip=[EVE]), SCHEDULED_TIME)


def test_jitter_stays_on_the_working_day_and_a_restart_of_the_program_repeats_nothing():
    options = {"calendar": office, "roll": "before", "jitter": 3 * DAY}
    cluster, schedule = begin("0 6 L * *", **options)
    for _ in range(30):
        cluster.skip(12 * HOUR)
        cluster.start(bill.every("0 6 L * *", id="bill", **options), SCHEDULED_TIME)
    ((time, started),) = (run.result for run in schedule.runs)
    assert datetime(2027, 12, 30, 5, tzinfo=UTC) == time < started < datetime(2027, 12, 30, 23, tzinfo=UTC)


def test_jitter_ends_before_the_weekend():
    cluster, schedule = begin("0 23 * * FRI", calendar=Calendar("UTC"), roll="never", jitter=2 * DAY)
    cluster.skip(21 * DAY)
    assert [f"{run.result[1]:%a}" for run in schedule.runs] == ["Fri"] * 3


def test_an_outage_is_caught_up_with_each_rolled_time_once():
    cluster, schedule = begin("0 6 * * MON,FRI", calendar=office, roll="after", catch_up=timedelta.max)
    cluster.outage(17 * DAY)
    assert times(schedule, "%m-%d") == ["12-27", "01-04", "01-07"]


def test_a_time_beyond_the_calendars_years_fails_visibly_and_can_be_backfilled():
    cluster, schedule = begin("0 6 L * *", calendar=Calendar("Europe/Berlin", holidays={2027: [EVE]}), roll="after")
    cluster.skip(14 * DAY)
    (firing,) = schedule.status.recent
    assert (firing.outcome, firing.run_status) == ("failed_to_start", "ERROR")
    assert "no holidays for 2028" in firing.error and schedule.trigger().status == "COMPLETED"
    cluster.start(bill.every("0 6 L * *", id="bill", calendar=office, roll="after"), SCHEDULED_TIME)
    assert schedule.backfill(NOW, cluster.now) == 1
    assert f"{schedule.status.recent[-1].time:%m-%d}" == "01-04"


@pytest.mark.parametrize(
    ("roll", "old", "new", "now", "expected"),
    [
        ("before", [], [EVE], "12-30T05", "12-30"),
        ("before", [], [EVE], "12-30T07", None),
        ("before", [EVE], [], "12-30T07", None),
        ("after", [], [EVE], "12-31T05", "01-03"),
        ("after", [], [EVE], "12-31T07", None),
        ("after", [EVE], [], "12-31T07", None),
        ("before", [], [EVE], "12-31T07", "12-31"),
    ],
)
def test_a_change_of_holidays_neither_loses_nor_repeats_a_run(roll, old, new, now, expected):
    cluster, schedule = begin("0 6 L * *", skip=old, roll=roll)
    cluster.skip(datetime.fromisoformat(f"2027-{now}Z") - NOW)
    with nullcontext() if expected else pytest.raises(InvalidArgument, match="2027-12-31 across the present"):
        cluster.start(bill.every("0 6 L * *", id="bill", skip=new, roll=roll), SCHEDULED_TIME)
    cluster.skip(7 * DAY)
    (fired,) = times(schedule, "%m-%d")
    assert expected in (fired, None)


def edit(cluster, *paths, **values):
    cluster.engine.call("EditSchedule", EditScheduleRequest(id={"id": "bill"}, paths=paths, **values), ScheduledWfRun)


def test_an_edit_keeps_the_roll_and_the_calendar():
    cluster, schedule = begin("0 6 L * *", calendar=office, roll="after")
    edit(cluster, "cron_expression", cron_expression="0 7 LW * *")
    assert schedule.status.next_time == datetime(2028, 1, 4, 6, tzinfo=UTC)
    for path, calendar, message in (
        ("roll", {}, "Pass roll="),
        ("roll", {"roll": 9}, "not a way to roll"),
        ("working_days", {"working_days": {"weekend": range(7)}}, "up to six days"),
    ):
        with pytest.raises(Refused, match=message):
            edit(cluster, f"options.calendar.{path}", options={"calendar": calendar})


@pytest.mark.parametrize(
    ("options", "error", "message"),
    [
        ({"roll": "nearest"}, WorkflowError, "roll is 'before'"),
        ({"skip": office}, WorkflowError, "as calendar="),
        ({"calendar": holidays.DE()}, WorkflowError, "takes a Calendar"),
        ({"calendar": office, "timezone": "UTC"}, WorkflowError, "is for Europe/Berlin"),
        ({"calendar": Calendar("UTC"), "roll": "never"}, InvalidArgument, "next execution time"),
        ({"skip": [EVE + n * DAY for n in range(32)], "roll": "after"}, InvalidArgument, "over 31 days"),
    ],
)
def test_wrong_options_are_refused(options, error, message):
    with pytest.raises(error, match=message):
        begin("0 6 * * SUN", **options)


def test_a_task_takes_a_calendar():
    @task
    def pay() -> None:
        pass

    status = Cluster(pay, now=NOW).start(pay.every("0 6 L * *", calendar=office, roll="before")).status
    assert (status.timezone, status.next_time.day) == ("Europe/Berlin", 30)


@pytest.mark.slow
def test_the_command_line_rolls_and_shows_a_calendar(monkeypatch):
    cluster = connect(monkeypatch, begin("0 6 L * *", calendar=office, roll="after")[0])
    assert "Mon Tue Wed Thu Fri, with holidays until 2028" in konik("schedule", "show", "bill").stdout
    start = ("schedule", "start", "bill", "0 6 LW * *", "--time-input=time", "--id=pay", f"--skip={EVE}")
    assert "roll=" in konik(*start, code=1).stderr
    konik(*start, "--roll=before")
    assert cluster.schedule(bill, "pay").status.next_time.day == 30


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(12))
def test_the_next_time_is_that_of_a_list_of_all_moved_times(seed):
    random, day_ms = Random(seed), 86_400_000
    days = range(21_000, 21_060)
    step = {ROLL_BEFORE: -1, ROLL_AFTER: 1, ROLL_NEVER: 0}[roll := (ROLL_BEFORE, ROLL_AFTER, ROLL_NEVER)[seed % 3]]
    calendar = ScheduleCalendar(skipped_days=random.sample(days, 15), roll=roll)
    weekend, exceptions = random.sample(range(7), 2), random.sample(days, 8)
    if has_week := seed % 4 > 0:
        calendar.MergeFrom(ScheduleCalendar(working_days={"weekend": weekend, "exceptions": exceptions}))

    def is_skipped(day):
        weekday = (date(1970, 1, 1) + day * DAY).weekday()
        return day in calendar.skipped_days or (has_week and (weekday in weekend) != (day in exceptions))

    def moved(time_ms):
        if not is_skipped(time_ms // day_ms):
            return time_ms
        while step and (is_skipped(day := time_ms // day_ms) or (not has_week and day % 7 in (2, 3))):
            time_ms += step * day_ms
        return time_ms if step else 0

    for series in (
        {"interval_seconds": 17 * 3600},
        {"interval_seconds": 100 * 3600},
        {"cron_expression": "0 6,9 */4 * *"},
    ):
        plain = cron.times_of(ScheduledWfRun(**series))
        listed = [plain.next_ms((days[0] - 30) * day_ms)]
        while listed[-1] < (days[-1] + 90) * day_ms:
            listed.append(plain.next_ms(listed[-1]))
        expected = sorted(set(map(moved, listed)))
        rolled = cron.times_of(ScheduledWfRun(**series, options={"calendar": calendar}))
        inner = [time_ms for time_ms in expected if time_ms // day_ms in days]
        for after_ms in (*inner, *(random.randrange(days[0] * day_ms, days[-1] * day_ms) for _ in range(30))):
            assert rolled.next_ms(after_ms) == min(time_ms for time_ms in expected if time_ms > after_ms)
