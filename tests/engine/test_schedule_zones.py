"""Time zones of schedules: clock changes, and rules that come only from the log."""

import zoneinfo
from datetime import UTC, datetime, timedelta
from random import Random

import pytest
from cronsim import CronSim

from konik.api.pb.ids_pb2 import ScheduledWfRunId
from konik.api.pb.run_requests_pb2 import ScheduleWfRequest
from konik.api.pb.schedule_control_pb2 import RefreshTimeZoneRequest
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.api.pb.schedules_pb2 import ScheduleOptions, TimeZone
from konik.sdk.resources import time_zones
from konik.statemachine.rejection import Code
from konik.statemachine.timing import cron, timers, zones
from tests.samples import fuzzed

ID = ScheduledWfRunId(id="it")
HOUR_S = 3600


def ms(time):
    return int(time.timestamp()) * 1000


def firings(expression, name, after, count):
    found = [ms(after)]
    for _ in range(count):
        found.append(cron.Cron(expression, time_zones.rules(name)).next_ms(found[-1]))
    return [datetime.fromtimestamp(each // 1000, time_zones.load(name)) for each in found[1:]]


SPRING, AUTUMN = datetime(2027, 3, 27, 23, 50, tzinfo=UTC), datetime(2027, 10, 30, 22, 50, tzinfo=UTC)


@pytest.mark.parametrize(
    ("expression", "after", "expected"),
    [
        ("30 2 * * *", SPRING, "03:00 CEST, 02:30 CEST"),
        ("0,30 2,3 * * *", SPRING, "03:00 CEST, 03:30 CEST, 02:00 CEST"),
        ("30 * * * *", SPRING, "01:30 CET, 03:30 CEST"),
        ("0 */2 * * *", SPRING, "04:00 CEST"),
        ("30 2 * * *", AUTUMN, "02:30 CEST, 02:30 CET"),
        ("30 1-3 * * *", AUTUMN, "01:30 CEST, 02:30 CEST, 03:30 CET"),
        ("30 * * * *", AUTUMN, "01:30 CEST, 02:30 CEST, 02:30 CET, 03:30 CET"),
    ],
)
def test_skipped_and_repeated_times_in_berlin(expression, after, expected):
    found = firings(expression, "Europe/Berlin", after, expected.count(",") + 1)
    assert ", ".join(f"{each:%H:%M %Z}" for each in found) == expected


def test_a_schedule_created_in_the_repeated_hour_waits_for_the_next_day():
    (found,) = firings("30 2 * * *", "Europe/Berlin", datetime(2027, 10, 31, 1, 10, tzinfo=UTC), 1)
    assert found.isoformat() == "2027-11-01T02:30:00+01:00"


def test_a_day_that_a_zone_has_skipped_fires_when_the_next_one_begins():
    found = firings("0 8 * * *", "Pacific/Apia", datetime(2011, 12, 29, 20, tzinfo=UTC), 2)
    assert [f"{each:%d %H:%M}" for each in found] == ["31 00:00", "31 08:00"]


@pytest.mark.parametrize("name", ["Europe/Berlin", "America/Santiago", "Africa/Casablanca"])
def test_times_around_transitions_are_those_of_cronsim_with_zoneinfo(name):
    chance, zone = Random(name), time_zones.load(name)
    recent = [each for each in time_zones.rules(name).transitions if each > 1_500_000_000]
    for _ in range(60):
        minute = chance.choice(("0", "30", "15,45", "*/20"))
        expression = f"{minute} {chance.choice(('*', '0', '2', '23', '1-3', '*/2'))} * * *"
        after = datetime.fromtimestamp(chance.choice(recent) - chance.randrange(2 * HOUR_S, 30 * HOUR_S), zone)
        oracle = CronSim(expression, after)
        assert [ms(each) for each in firings(expression, name, after, 8)] == [ms(next(oracle)) for _ in range(8)]


@pytest.mark.slow
@pytest.mark.parametrize("stride", [20, *fuzzed(1)])
def test_the_table_of_every_zone_agrees_with_zoneinfo(stride):
    chance = Random(0)
    for name in sorted(time_zones._names().values())[::stride]:
        table, zone = time_zones.rules(name), time_zones.load(name)
        zones.check(table)
        edges = [each + step for each in table.transitions for step in (-1, 0)]
        for second in (*edges, *(chance.randrange(4_102_444_800) for _ in range(200))):
            offset = timedelta(seconds=table.offsets[zones.period_at(table, second * 1000)])
            assert offset == datetime.fromtimestamp(second, zone).utcoffset(), (name, second)


def fixed(hours, version, name="Europe/Berlin"):
    return TimeZone(name=name, version=version, offsets=[hours * HOUR_S])


def request(**options):
    return ScheduleWfRequest(
        id="it", wf_spec_name="wf", cron_expression="0 8 * * *", options=ScheduleOptions(**options)
    )


@pytest.fixture
def cluster(cluster):
    cluster.put_workflow(lambda thread: None)
    return cluster


def next_hour(cluster):
    found = cluster.get("GetScheduledWfRun", ID, ScheduledWfRun)
    return found.state.next_time.ToDatetime().hour, found.options.time_zone.version


def test_the_rules_in_the_request_count_and_not_those_of_the_host(cluster, monkeypatch):
    monkeypatch.setattr(zoneinfo, "ZoneInfo", None)
    cluster.call("ScheduleWf", request(time_zone=fixed(5, "2030a")))
    assert next_hour(cluster) == (3, "2030a")


@pytest.mark.parametrize("method", ["ScheduleWf", "RefreshTimeZone"])
def test_later_rules_replace_earlier_ones_and_never_the_reverse(cluster, method):
    def send(zone):
        is_put = method == "ScheduleWf"
        cluster.call(method, request(time_zone=zone) if is_put else RefreshTimeZoneRequest(id=ID, time_zone=zone))
        return next_hour(cluster)

    cluster.call("ScheduleWf", request(time_zone=fixed(1, "2026b")))
    pending = len(list(cluster.view.scan(*timers.RANGE)))
    assert [send(fixed(2, "2027a")), send(fixed(1, "2026b")), send(fixed(3, ""))] == [(6, "2027a")] * 3
    assert len(list(cluster.view.scan(*timers.RANGE))) == pending
    for _ in range(2):
        cluster.wait(8 * HOUR_S)
    assert cluster.get("GetScheduledWfRun", ID, ScheduledWfRun).state.started == 1


def test_a_refresh_cannot_change_the_zone(cluster):
    cluster.call("ScheduleWf", request())
    refused = cluster.refusal("RefreshTimeZone", RefreshTimeZoneRequest(id=ID, time_zone=fixed(1, "")))
    assert refused.message == "schedule it runs in UTC, not in Europe/Berlin"


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"time_zone": TimeZone(name="Europe/Berlin")}, "must come with its rules"),
        ({"time_zone": TimeZone(offsets=[0])}, "needs a name"),
        ({"time_zone": TimeZone(name="a", transitions=[5, 5], offsets=[0, 1, 0])}, "must ascend"),
        ({"time_zone": TimeZone(name="a", transitions=[2**62], offsets=[0, 1])}, "must ascend"),
        ({"time_zone": TimeZone(name="a", transitions=range(1001), offsets=[0] * 1002)}, "more than 1000"),
        ({"time_zone": fixed(24, "")}, "24 hours or more"),
        ({"overlap": 9}, "9 is not an overlap policy"),
        ({"catch_up_seconds": -1}, "must not be negative"),
        ({"time_variable": "when"}, "there is no variable when"),
    ],
)
def test_bad_options_are_refused(cluster, options, message):
    refused = cluster.refusal("ScheduleWf", request(**options))
    assert (refused.code, message in refused.message) == (Code.INVALID_ARGUMENT, True), refused.message


@pytest.mark.parametrize("name", ["Europe/Berlin", "America/Santiago", "Pacific/Auckland"])
def test_days_by_their_place_in_the_month_are_those_of_cronsim(name):
    chance, zone = Random(name), time_zones.load(name)
    days = ["L * *", "LW * *", "1,L 2 *", "L 2 *", "* * SUN#1", "* 2 MON#5", "* * 0L", "* 3,10 5L,1#2", "L * FRI#2"]
    for _ in range(60):
        expression = f"30 {chance.choice(('0', '2', '23'))} {chance.choice(days)}"
        after = datetime(
            chance.choice((2027, 2028, 2031)), chance.randrange(1, 13), chance.randrange(1, 29), 12, tzinfo=zone
        )
        oracle = CronSim(expression, after)
        count = 2 if "#5" in expression else 14
        expected = [ms(next(oracle)) for _ in range(count)]
        assert [ms(each) for each in firings(expression.lower(), name, after, count)] == expected, expression
