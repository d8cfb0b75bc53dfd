"""A `Calendar` gives the times of waits, in the cluster as in Python."""

from calendar import FRIDAY, SATURDAY, SUNDAY
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta
from random import Random
from zoneinfo import ZoneInfo

import holidays
import pytest
import tzdata

from konik.sdk import (
    Calendar,
    Event,
    RunFailed,
    WorkflowError,
    WorkflowSyntaxError,
    ask,
    reassign,
    reminder,
    sleep,
    task,
    timeout,
    wait_until,
    workflow,
)
from konik.sdk.cli.differences import workflow_difference
from konik.sdk.language.days_off import YEARS
from konik.statemachine import limits
from konik.statemachine.limits.budget import FuelBudget
from konik.testing import Cluster
from tests.engine.fan_out_costs import _stored_bytes

BERLIN = ZoneInfo("Europe/Berlin")
THURSDAY = datetime(2027, 3, 25, 10, tzinfo=BERLIN)
TUESDAY = datetime(2027, 3, 30, 10, tzinfo=BERLIN)
"""One working day later, after Easter and a change of the clock."""
SECOND, DAY = timedelta(seconds=1), timedelta(days=1)

office = Calendar("Europe/Berlin", holidays=holidays.DE())
paid = Event("paid", str, queue=5)
nudges = []


@dataclass
class Approval:
    agrees: bool


@task
def nudge() -> None:
    nudges.append(1)


def sleeps():
    sleep(office.after(days=1))


def limits_a_block():
    with timeout(office.after(days=1)):
        sleep(30 * DAY)


def waits_for_an_event():
    paid.wait("key", timeout=office.after(days=1))


def collects():
    paid.collect("key", timeout=office.after(days=1))


def waits_for_a_condition():
    wait_until(lambda: False, timeout=office.after(days=1))


def asks():
    ask(Approval, group="finance", deadline=office.after(days=1))


def votes():
    ask.several(Approval, group="finance", count=2, deadline=office.after(days=1))


def until(cluster, timestamp):
    cluster.skip(timestamp - cluster.now)


def with_slow(first, *others):
    return [first, *(pytest.param(other, marks=pytest.mark.slow) for other in others)]


@pytest.mark.parametrize(
    "wait", with_slow(sleeps, limits_a_block, waits_for_an_event, collects, waits_for_a_condition, asks, votes)
)
def test_each_wait_ends_on_the_working_day(wait):
    @workflow
    def flow() -> bool:
        try:
            wait()
        except TimeoutError:
            return False
        return True

    cluster = Cluster(flow, now=THURSDAY)
    run = cluster.start(flow)
    until(cluster, TUESDAY - SECOND)
    assert run.status == "RUNNING"
    until(cluster, TUESDAY)
    assert run.result is flow() is (wait is sleeps)


@workflow
def approve() -> None:
    ask(
        Approval,
        group="finance",
        due=office.after(days=3, at=time(17)),
        reminders=[reminder(office.after(days=1), nudge)],
        escalate=[reassign(office.after(days=2), group="heads")],
        deadline=office.after(days=4),
    )


@pytest.mark.slow
def test_a_form_is_due_reminded_and_escalated_on_working_days():
    nudges.clear()
    cluster = Cluster(approve, now=THURSDAY)
    cluster.start(approve)
    assert cluster.forms()[0].due == datetime(2027, 4, 1, 17, tzinfo=BERLIN)
    seen = []
    for timestamp in (TUESDAY - SECOND, TUESDAY, TUESDAY + DAY - SECOND, TUESDAY + DAY):
        until(cluster, timestamp)
        seen.append((len(nudges), cluster.forms()[0].group))
    assert seen == [(0, "finance"), (1, "finance"), (1, "finance"), (1, "heads")]
    with pytest.raises(TimeoutError):
        approve()
    assert len(nudges) == 2


def counting(calendar):
    @workflow(name="count")
    def count(starts: list[datetime], days: int, at: time | None) -> list[str]:
        return [calendar.after(days=days, start=start, at=at).isoformat() for start in starts]

    return count


@pytest.mark.parametrize(
    ("start", "expected"),
    [
        ("2027-01-08T23:59:59+01:00", "2027-01-11T23:59:59+01:00"),
        ("2027-01-08T23:00:00+00:00", "2027-01-11T23:59:59.999999+01:00"),  # It is Saturday in Berlin.
        ("2027-01-10T23:00:00+00:00", "2027-01-12T00:00:00+01:00"),
        ("2027-03-26T09:00:00+01:00", "2027-03-30T23:59:59.999999+02:00"),  # Good Friday
    ],
)
def test_a_later_start_is_never_due_earlier(start, expected):
    assert office.after(days=1, start=datetime.fromisoformat(start)).isoformat() == expected


def test_a_date_counts_until_its_end_and_a_datetime_in_the_calendars_zone():
    @workflow
    def flow(day: date, timestamp: datetime) -> str:
        return f"{office.after(days=1, start=day)} {office.is_working_day(day)} {office.is_working_day(timestamp)}"

    given = date(2027, 3, 25), datetime(2027, 3, 25, 23, tzinfo=UTC)
    assert Cluster(flow).start(flow, *given).result == flow(*given) == "2027-03-30 23:59:59.999999+02:00 True False"


def oracle(country, zone, start, days, at):
    """The package counts the days, and a scan of the UTC clock finds the time."""
    local = start.astimezone(zone)
    clock = at or (local.time() if country.is_working_day(local.date()) else time.max)
    wanted = datetime.combine(country.get_nth_working_day(local.date(), days), clock)
    instants = [wanted.replace(tzinfo=UTC) + timedelta(minutes=15 * quarter) for quarter in range(-60, 61)]
    shown = {instant: instant.astimezone(zone).replace(tzinfo=None) for instant in instants}
    if matches := [instant for instant in instants if shown[instant] == wanted]:
        return matches[-1].astimezone(zone).isoformat()
    before_gap = max(instant for instant in instants if shown[instant] < wanted)
    return (before_gap + (wanted - shown[before_gap])).astimezone(zone).isoformat()


PLACES = {
    "Africa/Cairo": "EG",  # Its clock changes at the end of a working day.
    "Asia/Jerusalem": "IL",
    "Europe/Berlin": "DE",
    "Asia/Shanghai": "CN",  # Some weekends are working days.
    "Asia/Dubai": "AE",  # Its weekend has moved.
    "Australia/Lord_Howe": "AU",
    "America/Santiago": "CL",
}


def starts_in(zone, random):
    """Half of them lie shortly before a change of the clock."""
    noons = [datetime(2020, 1, 1, 12, tzinfo=UTC) + number * DAY for number in range(15 * 365)]
    changes = [noon for noon in noons if noon.astimezone(zone).dst() != (noon + DAY).astimezone(zone).dst()]
    for days in (noons, changes or noons):
        for noon in random.choices(days, k=20):
            day = noon.date() - random.randint(0, 3) * DAY
            clock = time(random.choice((0, 1, 2, 12, 23)), random.choice((0, 15, 59)))
            yield datetime.combine(max(day, date(2020, 1, 2)), clock, zone).astimezone(UTC)


@pytest.mark.parametrize("key", with_slow(*PLACES))
def test_the_cluster_python_and_an_oracle_agree(key):
    random, zone, country = Random(key), ZoneInfo(key), holidays.country_holidays(PLACES[key])
    count = counting(Calendar(key, holidays=country))
    assert not country
    cluster = Cluster(count)
    starts = list(starts_in(zone, random))
    for days, at in ((1, None), (2, None), (1, time(2, 30)), (1, time()), (random.randint(3, 25), None)):
        expected = [oracle(country, zone, start, days, at) for start in starts]
        assert cluster.start(count, starts, days, at).result == count(starts, days, at) == expected


def test_the_later_reading_of_a_skipped_or_repeated_time_counts():
    count = counting(Calendar(BERLIN, weekend=[]))
    given = [datetime(2027, 3, 27, 2, 30, tzinfo=BERLIN), datetime(2027, 10, 30, 2, 30, tzinfo=BERLIN)], 1, None
    expected = ["2027-03-28T03:30:00+02:00", "2027-10-31T02:30:00+01:00"]
    assert Cluster(count).start(count, *given).result == count(*given) == expected


@pytest.mark.slow
@pytest.mark.parametrize(
    ("start", "days", "at", "message"),
    [
        (datetime(2027, 12, 31, tzinfo=UTC), 1, None, "Europe/Berlin has no holidays for 2028"),
        (datetime(2026, 12, 31, tzinfo=UTC), 1, None, "no holidays for 2026"),
        (datetime(2027, 12, 1, tzinfo=UTC), 400, None, "no holidays for 2028"),
        (THURSDAY, 0, None, "1 to 1000 working days, not 0"),
        (THURSDAY, 1, time(9, tzinfo=UTC), "Leave out its tzinfo"),
    ],
)
def test_what_a_calendar_cannot_know_raises(start, days, at, message):
    count = counting(Calendar(BERLIN, holidays={2027: [date(2027, 12, 25)], 2029: []}, closed=[date(2028, 1, 3)]))
    with pytest.raises(ValueError, match=message):
        count([start], days, at)
    with pytest.raises(RunFailed, match=f"ValueError.*{message}"):
        assert Cluster(count).start(count, [start], days, at).result


def with_day(country, day):
    country.append(day)
    return country


def test_a_day_off_can_be_added_on_a_working_saturday():
    saturday = date(2026, 8, 8)

    def hungary():
        return holidays.HU(years=2026, expand=False)

    assert Calendar("UTC", holidays=hungary()).is_working_day(saturday)
    assert not Calendar("UTC", holidays=with_day(hungary(), saturday)).is_working_day(saturday)
    assert not Calendar("UTC", holidays=hungary(), closed=[saturday]).is_working_day(saturday)


@pytest.mark.slow
def test_days_that_were_added_to_a_sum_or_removed_from_it_count():
    eve, labour_day = date(2027, 12, 24), date(2028, 5, 1)
    both = holidays.DE() + holidays.AT() + with_day(holidays.HolidayBase(), eve)
    both.pop(labour_day)
    calendar = Calendar("UTC", holidays=both)
    assert [calendar.is_working_day(day) for day in (eve, labour_day, date(2029, 5, 1))] == [False, True, False]


def test_a_year_in_which_the_package_has_no_holiday_is_known():
    calendar = Calendar("Europe/Kyiv", holidays=holidays.UA(years=2027, expand=False))
    assert calendar.after(days=1, start=date(2027, 1, 11)).date() == date(2027, 1, 12)


def test_closed_days_alone_leave_every_year_known():
    count = counting(Calendar(BERLIN, closed=[date(2027, 3, 26), date(2027, 3, 29)]))
    given = [THURSDAY, THURSDAY.replace(year=2030)], 1, None
    assert Cluster(count).start(count, *given).result == [TUESDAY.isoformat(), "2030-03-26T10:00:00+01:00"]


def test_a_naive_start_raises():
    with pytest.raises(ValueError, match="with a time zone"):
        office.after(days=1, start=THURSDAY.replace(tzinfo=None))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("country", "last"),
    [
        (holidays.DE(years=2027), 2050),
        (holidays.DE(years=2027, expand=False), 2027),
        (holidays.IN(), 2035),
        (with_day(holidays.DE(years=2027, expand=False), date(2028, 1, 3)), 2027),
        (holidays.DE() + holidays.LK(), holidays.LK().end_year),
    ],
    ids=["filled", "fixed", "warning", "closure", "sum"],
)
def test_a_calendar_ends_where_the_package_does(country, last):
    calendar = Calendar("UTC", holidays=country)
    assert not calendar.is_working_day(date(last, 12, 25))
    with pytest.raises(ValueError, match=f"no holidays for {last + 1}"):
        calendar.is_working_day(date(last + 1, 6, 1))


def test_the_years_reach_twenty_beyond_the_pinned_time_zone_data():
    assert int(tzdata.IANA_VERSION[:4]) + 20 in YEARS


@pytest.mark.slow
def test_the_weekend_is_the_countrys_unless_it_is_given():
    def week(**options):
        calendar = Calendar("Asia/Jerusalem", **options)
        return [calendar.is_working_day(date(2027, 1, day)) for day in (8, 9, 10)]

    assert week() == week(holidays=holidays.IL(), weekend=[SATURDAY, SUNDAY]) == [True, False, False]
    assert week(holidays=holidays.IL()) == week(weekend=[FRIDAY, SATURDAY]) == [False, False, True]
    assert week(holidays=holidays.IL() + holidays.EG()) == [False, False, True]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"timezone": "Berlin"}, "no time zone 'Berlin'"),
        ({"holidays": {}}, "dates by year"),
        ({"holidays": [*holidays.DE(), date(2027, 12, 24)]}, "plain list.*closed="),
        ({"holidays": dict(holidays.DE(years=2027))}, "plain list"),
        ({"holidays": holidays.HolidayBase()}, "plain list"),
        ({"holidays": holidays.DE(years=1999, expand=False)}, "knows none of the years"),
        ({"holidays": {2027: ["2027-12-25"]}}, "takes dates"),
        ({"holidays": {2027: [THURSDAY]}}, "takes dates"),
        ({"holidays": {2027: [date(2028, 1, 3)]}}, "has 2028-01-03. List it under its own year"),
        ({"holidays": {2027: holidays.DE()}}, "lists no dates"),
        ({"closed": date(2027, 12, 24)}, "closed takes dates in a list"),
        ({"holidays": holidays.DE() + holidays.IL()}, "weekends differ"),
        ({"weekend": range(7)}, "up to six"),
        ({"weekend": ["SAT"]}, "up to six"),
    ],
)
def test_a_wrong_calendar_is_refused(options, message):
    with pytest.raises(WorkflowError, match=message):
        Calendar(**{"timezone": "UTC"} | options)


def test_a_calendar_is_defined_outside_the_workflow_and_replaces_the_packages_object():
    germany = holidays.DE()

    @workflow
    def flow(day: date) -> bool:
        sleep(Calendar("UTC").after(days=1))
        return day in germany

    with pytest.raises(WorkflowSyntaxError, match=r"(?s)top level of the module.*pass it to a Calendar"):
        flow.compile()


def test_code_stays_unchanged_whichever_year_the_program_has_asked_for():
    calendars = (Calendar(BERLIN, holidays=holidays.DE(years=year)) for year in (2027, 2028))
    this_year, next_year = (counting(calendar).compile() for calendar in calendars)
    assert this_year == next_year


def sleeping(*days):
    company = Calendar(BERLIN, holidays={2027: [date(2027, 1, 1)], 2028: []}, closed=days)

    @workflow(name="flow")
    def flow() -> list[datetime]:
        sleep(company.after(days=2))
        woken = datetime.now(UTC)
        sleep(company.after(days=1))
        return [woken, datetime.now(UTC)]

    return flow


@pytest.mark.parametrize("day", with_slow(date(2027, 3, 29), date(2027, 3, 30), date(2028, 1, 1)))
def test_a_migrated_run_has_the_times_of_its_twin(day):
    old, new = sleeping(), sleeping(day)
    clusters = Cluster(old, now=THURSDAY), Cluster(new, now=THURSDAY)
    moved, twin = (cluster.start(flow) for cluster, flow in zip(clusters, (old, new), strict=True))
    clusters[0].skip(DAY)
    clusters[0].deploy(new)
    moved.migrate()
    for cluster in clusters:
        cluster.skip(9 * DAY)
    assert moved.result == twin.result


def test_a_deploy_shows_the_changed_holidays_and_none_of_the_sdks_code():
    old, new = sleeping().compile(), sleeping(date(2027, 12, 24)).compile()
    lines = [line.partition("  #")[0] for line in workflow_difference(old, new)]
    assert lines == ["-company[2027] = 01-01", "+company[2027] = 01-01 12-24"]


@pytest.mark.slow
def test_the_fuel_is_bounded_and_a_run_stores_no_holidays(monkeypatch):
    @workflow
    def counted(days: int) -> None:
        sleep(office.after(days=days))

    @workflow
    def uncounted(days: int) -> None:
        sleep(datetime.now(UTC) + timedelta(days=days))

    def cost(flow, days):
        charges.clear()
        before = _stored_bytes(cluster)
        assert cluster.start(flow, days).status == "RUNNING"
        return sum(charges), _stored_bytes(cluster) - before

    charges = []
    cluster = Cluster(counted, uncounted, now=THURSDAY)
    monkeypatch.setattr(FuelBudget, "charge", lambda budget, tenant, fuel: charges.append(fuel))
    monkeypatch.setattr(limits, "FUEL_PER_UNSHARED_SLICE", 1_000_000)  # A queued computation charges no tenant.
    cost(counted, 1), cost(uncounted, 1)
    for days, fuel_max in ((3, 8_000), (1000, 500_000)):
        (fuel, size), (plain_fuel, plain_size) = cost(counted, days), cost(uncounted, days)
        assert 0 < fuel - plain_fuel < fuel_max and size < plain_size + 50
