"""Schedules with a start, an end, a phase, a jitter and skipped dates."""

from datetime import UTC, date, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest

from konik.sdk import SCHEDULED_TIME, InvalidArgument, WorkflowError, task, workflow
from konik.statemachine.timing import dialects
from konik.testing import Cluster
from tests.durations import DAY, HOUR, MINUTE
from tests.earlier_versions import activate
from tests.workflows.scheduled_bills import bill, times

NOW = datetime(2027, 3, 26, 12, tzinfo=UTC)


def begin(when, **options):
    cluster = Cluster(bill, now=NOW, retries=False)
    return cluster, cluster.start(bill.every(when, **options), SCHEDULED_TIME)


@pytest.mark.parametrize(
    ("expression", "expected"),
    [
        ("0 6 L * *", "03-31 04-30 05-31 06-30 07-31"),
        ("0 6 LW * *", "03-31 04-30 05-31 06-30 07-30"),
        ("0 6 L-3 * *", "03-28 04-27 05-28 06-27 07-28"),
        ("0 6 L-29 * *", "04-01 05-02 06-01 07-02 08-02"),
        ("0 6 L-3W * *", "03-29 04-27 05-28 06-28 07-28"),
        ("0 6 15w * *", "04-15 05-14 06-15 07-15 08-16"),
        ("0 6 1W * *", "04-01 05-03 06-01 07-01 08-02"),
        ("0 6 31W * *", "03-31 05-31 07-30 08-31 10-29"),
        ("0 6 * * MON#1", "04-05 05-03 06-07 07-05 08-02"),
        ("0 6 * * FRIL", "04-30 05-28 06-25 07-30 08-27"),
        ("0 6 * * L5", "04-30 05-28 06-25 07-30 08-27"),
        ("0 6 * * FRI-MON", "03-27 03-28 03-29 04-02 04-03"),
        ("0 6 * * 6-1", "03-27 03-28 03-29 04-03 04-04"),
        ("0 6 30-2 * *", "03-30 03-31 04-01 04-02 04-30"),
        ("0 6 1,15 oct-apr *", "04-01 04-15 10-01 10-15 11-01"),
        (" @Monthly ", "04-01 05-01 06-01 07-01 08-01"),
    ],
)
def test_a_schedule_fires_at_the_next_times_that_it_shows(expression, expected):
    cluster, schedule = begin(expression)
    assert [f"{each:%m-%d}" for each in schedule.status.next_times] == expected.split()
    cluster.skip(70 * DAY)
    assert times(schedule, "%m-%d")[:2] == expected.split()[:2]


def test_dates_are_days_of_the_zone_also_when_the_clock_changes():
    options = {"start": date(2027, 3, 27), "end": date(2027, 3, 29), "skip": iter([date(2027, 3, 28)])}
    cluster, schedule = begin("0 0,23 * * *", timezone="Europe/Berlin", **options)
    cluster.skip(9 * DAY)
    assert times(schedule) == ["27 00:00", "27 23:00", "29 00:00", "29 23:00"]
    assert (schedule.status.next_time, schedule.status.skip) == (None, (date(2027, 3, 28),))


def test_only_the_phase_changes_the_derived_id_and_an_ended_schedule_can_be_started_again(caplog):
    cluster, schedule = begin(HOUR, phase=15 * MINUTE)
    cluster.skip(2 * HOUR)
    ended = bill.every(HOUR, phase=15 * MINUTE, end=NOW, jitter=MINUTE, skip=[date(2030, 1, 1)])
    assert cluster.start(ended, SCHEDULED_TIME).id == schedule.id and "no time left" in caplog.text
    with pytest.raises(WorkflowError, match="already has the schedule"):
        cluster.start(bill.every(HOUR), SCHEDULED_TIME)
    cluster.skip(2 * HOUR)
    assert times(schedule) == ["26 12:15", "26 13:15"]


@pytest.mark.parametrize("jitter", [30 * MINUTE, DAY])
def test_a_jitter_delays_each_time_and_no_update_loses_or_repeats_one(jitter):
    cluster, schedule = begin("@hourly", jitter=jitter, catch_up=timedelta())
    for minutes in range(0, 8 * 60, 10):
        cluster.skip(10 * MINUTE)
        changed = bill.every("@hourly", jitter=jitter, catch_up=timedelta(), skip=[date(2030, 1, 1) + minutes * DAY])
        cluster.start(changed, SCHEDULED_TIME)
    assert times(schedule, "%H") == [str(hour) for hour in range(13, 20)]
    delays = {started - time for time, started in (run.result for run in schedule.runs)}
    assert len(delays) == 7 and max(delays) < min(jitter, HOUR)


def test_the_schedule_of_a_task_has_the_same_options():
    @task
    def remind() -> None:
        pass

    status = Cluster(remind, now=NOW).start(remind.every("@daily", start=date(2027, 5, 1))).status
    assert status.next_time == status.start == datetime(2027, 5, 1, tzinfo=UTC)


@pytest.mark.parametrize(
    ("when", "options", "error", "reason"),
    [
        ("@daily", {"start": NOW.replace(tzinfo=None)}, WorkflowError, "with a time zone"),
        ("@daily", {"skip": ["2027-01-01"]}, WorkflowError, "list of dates"),
        ("@daily", {"jitter": 5}, WorkflowError, "a timedelta"),
        ("@daily", {"until": NOW}, TypeError, "'until'"),
        ("@daily", {"start": NOW, "end": NOW - DAY}, InvalidArgument, "after its end"),
        ("@daily", {"phase": HOUR}, InvalidArgument, "needs an interval"),
        (HOUR, {"phase": HOUR}, InvalidArgument, "shorter"),
        (7 * DAY, {"start": date(2027, 4, 5), "phase": 9 * HOUR}, InvalidArgument, "leave out the phase"),
        ("0 0 * * MON#6", {}, InvalidArgument, "MON#6"),
    ],
)
def test_a_wrong_option_is_refused(when, options, error, reason):
    with pytest.raises(error, match=reason):
        begin(when, **options)


def test_both_kinds_of_day_get_a_warning(caplog):
    begin("0 8 1,15 * MON")
    assert "and also each weekday MON" in caplog.text


@pytest.mark.parametrize(
    ("interval", "options", "expected"),
    [
        (14 * DAY, {"start": datetime(2027, 4, 5, 9, tzinfo=UTC)}, ["05 09:00", "19 09:00"]),
        (7 * DAY, {"start": datetime(2027, 3, 1, 9, tzinfo=UTC)}, ["29 09:00", "05 09:00"]),
        (HOUR, {"start": NOW + 20 * MINUTE}, ["26 12:20", "26 13:20"]),
        (HOUR, {"start": NOW + 20 * MINUTE, "phase": 15 * MINUTE}, ["26 13:15", "26 14:15"]),
        (HOUR, {"timezone": "Asia/Kathmandu"}, ["26 12:15", "26 13:15"]),
        (DAY, {"timezone": "Europe/Berlin", "start": NOW + DAY}, ["27 12:00", "28 11:00"]),
        (2 * DAY, {"timezone": "Europe/Berlin", "start": date(2027, 3, 27)}, ["26 23:00", "28 22:00"]),
        (HOUR, {"timezone": "Europe/Berlin", "start": datetime(2027, 10, 31, tzinfo=UTC)}, ["31 00:00", "31 01:00"]),
    ],
)
def test_an_interval_counts_from_its_start_on_the_clock_of_its_zone(interval, options, expected):
    status = begin(interval, **options)[1].status
    assert [f"{time:%d %H:%M}" for time in status.next_times[:2]] == expected
    assert status.next_time == status.next_times[0]


@pytest.mark.parametrize("bound", [{"skip": [date(2027, 3, 27)]}, {"end": date(2027, 3, 26)}])
def test_jitter_ends_before_a_skipped_date_and_the_end(bound):
    cluster, schedule = begin("59 23 * * *", timezone="America/New_York", jitter=9 * HOUR, **bound)
    cluster.skip(2 * DAY - HOUR)
    ((time, started),) = (run.result for run in schedule.runs)
    assert time <= started < time + MINUTE


@pytest.mark.parametrize(
    ("written", "spelling"),
    [
        ("0 6 * * 6L", "'0 6 * * FRIL' if Sunday is 1"),
        ("0 6 * * 2#1", "'0 6 * * TUE#1' if Sunday is 0"),
        ("0 9 ? * 2-6", "'0 9 * * MON-FRI' if Sunday is 1"),
        ("0 15 10 ? * 6L *", "'15 10 * * FRIL' if Sunday is 1"),
        ("0 9 ? * MON-FRI", "'0 9 * * MON-FRI'"),
        ("0 0 12 * * ?", "'0 12 * * *'"),
        ("cron(0 12 * * ? *)", "'0 12 * * *'"),
        ("00 00 12 * * ?", "'00 12 * * *'"),
        ("0 0 12 15W * ?", "'0 12 15W * *'"),
        ("0 15 10 L-2 * ?", "'15 10 L-2 * *'"),
        ("0 0 12 ? * SAT-SUN", "'0 12 * * SAT-SUN'"),
        ("0 0 12 ? * 2/2", "'0 12 * * MON-SAT/2' if Sunday is 1"),
        ("cron(0 9 ? * L *)", "'0 9 * * SAT'"),
        ("H H * * *", "'0 0 * * *', and pass `jitter`"),
        ("H/15 H(9-16)/2 H,15 H THU", "'*/15 9-16/2 1,15 1 THU'"),
        ("H(5-29) 8 * * 1-5", "'5 8 * * 1-5'"),
        ("10~30 ~ * * *", "'10 0 * * *', and pass `jitter`"),
        ("~/10 2~8/2 * * *", "'*/10 2-8/2 * * *'"),
        ("@reboot", "start a run"),
        ("at(2027-11-20T13:00:00)", "`delay`"),
        ("@every_minute", "is an interval"),
        ("0 22-2 ? * *", "'0 22-23,0-2 * * *'"),
        ("0 22-4/2 * * *", "'0 22,0,2,4 * * *'"),
        ("0 0 1 november-february *", "'0 0 1 NOV,DEC,JAN,FEB *'"),
        ("/5 * * April,July Monday-Friday", "'*/5 * * APR,JUL MON-FRI'"),
        ("0 8 8-14 * 1", "'0 8 * * MON#2'"),
        ("*/10 * * * * *", "For seconds, use an interval"),
        ("*/90 * * * *", "Use an interval"),
        ("0 0 * * */14", "Use an interval"),
        ("@every 5m", "is an interval"),
        ("CRON_TZ=Asia/Tokyo 0 6 * * *", "'0 6 * * *', and pass the zone"),
    ],
)
def test_the_refusal_of_another_dialect_has_the_spelling(written, spelling):
    with pytest.raises(InvalidArgument) as refused:
        begin(written)
    assert spelling in refused.value.message


@pytest.mark.parametrize(
    "expression", ["0 6 * * fril,MON#2", "0 0 * * FRI-SUN", "*/60 */24 */31 */12 *", "0 0 L,LW JUL *", "0 0 * * 1-5/2"]
)
def test_an_expression_in_the_own_dialect_gets_no_advice(expression):
    dialects.check(expression)


@pytest.mark.parametrize("days", ["0W *", "32W *", "L-0 *", "L-31 *", "1-5W *", "30W FEB", "L-29 FEB"])
def test_a_day_that_no_month_has_is_refused(days):
    with pytest.raises(InvalidArgument, match="is no cron expression"):
        begin(f"0 6 {days} *")


@pytest.mark.parametrize("day", ["15W", "L-3"])
def test_the_previous_machine_version_reads_no_nearest_weekday_and_no_offset(day):
    activate(cluster := Cluster(bill, now=NOW), 7)
    with pytest.raises(InvalidArgument, match=f"the field {day} cannot be read"):
        cluster.start(bill.every(f"0 6 {day} * *"), SCHEDULED_TIME)


class Holidays(dict):
    """Fills in a year when it is asked for one of its days, like the calendars of the package `holidays`."""

    def __contains__(self, day):
        self[date(day.year, 12, 25)] = "Christmas"
        return super().__contains__(day)


def test_a_calendar_that_lists_no_dates_is_refused():
    @workflow
    def daily() -> None:
        pass

    calendar = Holidays()
    for _ in range(2):
        with pytest.raises(WorkflowError, match="lists no dates"):
            daily.every("0 8 * * *", skip=calendar)
    cluster = Cluster(daily)
    assert date(2027, 12, 25) in calendar
    for days in (calendar, {}, []):
        assert cluster.start(daily.every("0 8 * * *", id="daily", skip=days)).status.skip == tuple(days)


def test_version_8_refuses_a_range_past_the_end_of_its_field():
    cluster = Cluster(bill, now=NOW)
    activate(cluster, 8)
    with pytest.raises(InvalidArgument, match="NOV,DEC,JAN,FEB"):
        cluster.start(bill.every("0 6 1 NOV-FEB *"), SCHEDULED_TIME)


NINE_IN_BERLIN = datetime(2027, 3, 27, 9, tzinfo=ZoneInfo("Europe/Berlin"))
"""The clocks change in the night after it."""


@pytest.mark.parametrize("when", [DAY, "0 9 * * *"])
def test_a_new_schedule_takes_the_zone_of_its_start(when):
    _, schedule = begin(when, start=NINE_IN_BERLIN)
    assert schedule.status.timezone == "Europe/Berlin"
    assert schedule.status.next_times == tuple(NINE_IN_BERLIN + days * DAY for days in range(5))
    assert begin(when, start=NINE_IN_BERLIN, timezone="UTC")[1].status.timezone == "UTC"
    assert begin(when, start=NINE_IN_BERLIN.astimezone(UTC))[1].status.timezone == "UTC"


@pytest.mark.parametrize("id", [None, "daily"])
@pytest.mark.parametrize("zone", ["UTC", "Europe/Berlin", "Asia/Tokyo"])
def test_a_stored_schedule_keeps_its_zone(id, zone):
    options = {"id": id, "start": NINE_IN_BERLIN, "end": date(2027, 12, 31)}
    cluster, schedule = begin("0 9 * * *", timezone=zone, **options)
    before = schedule.status
    again = cluster.start(bill.every("0 9 * * *", **options), SCHEDULED_TIME)
    assert again.status == before and len(cluster.schedules()) == 1
