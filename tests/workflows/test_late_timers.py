"""After a late timer, a run continues at the time of the log entry. Only a series of sleeps makes up for the delay."""

from contextlib import suppress
from datetime import UTC, datetime, timedelta

import pytest

from konik.sdk import Calendar, Event, ask, first, reassign, sleep, task, task_context, timeout, workflow
from konik.statemachine import version
from konik.testing import Cluster
from tests.earlier_versions import activate, cluster_of_version, sdk_of_any_version
from tests.workflows.reviews import Review

MINUTE, HOUR, DAY = timedelta(minutes=1), timedelta(hours=1), timedelta(days=1)
MONDAY = datetime(2027, 1, 4, tzinfo=UTC)
BACK = MONDAY + 3.5 * HOUR
"""When the cluster returns."""

paid = Event("paid", int)
office = Calendar("UTC")


@task
def record(time: datetime) -> None:
    pass


def after_outage(function, *arguments, until=BACK):
    flow = workflow(name="flow")(function)
    cluster = Cluster(flow, now=MONDAY)
    run = cluster.start(flow, *arguments)
    cluster.outage(until - MONDAY)
    return cluster, run


def end_of(function, *arguments):
    cluster, run = after_outage(function, *arguments)
    cluster.skip(DAY)
    return run.result


def test_the_clock_and_a_calendar_give_the_time_after_the_outage():
    def flow() -> list[datetime]:
        sleep(HOUR)
        return [datetime.now(UTC), office.after(days=1)]

    _, run = after_outage(flow, until=MONDAY + 2 * DAY)
    assert run.result == [MONDAY + 2 * DAY, MONDAY + 3 * DAY]


def test_a_task_under_a_new_timeout_completes():
    def flow() -> None:
        with suppress(TimeoutError):
            paid.wait("order", timeout=HOUR)
        with timeout(5 * MINUTE):
            record(datetime.now(UTC))

    cluster, run = after_outage(flow)
    assert run.status == "COMPLETED" and cluster.calls == [("record", BACK)]


def test_a_retry_that_was_due_during_the_outage_has_its_whole_timeout():
    @task(retries=1, backoff=HOUR, timeout=MINUTE)
    def charge() -> None:
        if not task_context().attempt_number:
            raise ConnectionError("the bank is down")

    def flow() -> None:
        charge()

    assert after_outage(flow)[1].status == "COMPLETED"


def test_a_form_has_all_of_its_times():
    def flow() -> None:
        sleep(HOUR)
        ask(Review, user="ada", due=20 * MINUTE, escalate=[reassign(30 * MINUTE, user="bob")], deadline=HOUR)

    cluster, _ = after_outage(flow)
    assert [(form.user, form.created, form.due) for form in cluster.forms()] == [("ada", BACK, BACK + 20 * MINUTE)]
    cluster.skip(59 * MINUTE)
    assert [form.user for form in cluster.forms()] == ["bob"]
    cluster.skip(MINUTE)
    assert not cluster.forms()


def test_a_sleep_in_a_race_has_its_whole_duration():
    def flow() -> datetime:
        sleep(HOUR)
        first(lambda: paid.wait("order"), lambda: sleep(HOUR))
        return datetime.now(UTC)

    assert end_of(flow) == BACK + HOUR


def test_a_child_workflow_and_its_parent_continue_after_the_outage():
    @workflow
    def child() -> datetime:
        sleep(HOUR)
        return datetime.now(UTC)

    def flow() -> list[datetime]:
        return [child(), datetime.now(UTC)]

    assert end_of(flow) == [BACK, BACK]


def constant_sleeps(period: timedelta) -> datetime:
    seen = []
    for _ in range(5):
        sleep(HOUR)
        seen.append(datetime.now(UTC))
    return seen[-1]


def computed_sleeps(period: timedelta) -> datetime:
    for _ in range(5):
        sleep(period)
    return datetime.now(UTC)


def backoff(period: timedelta) -> datetime:
    for attempt in range(3):
        sleep(min(2**attempt * period, 2 * HOUR))
    return datetime.now(UTC)


def sleep_until_a_computed_date(period: timedelta) -> datetime:
    sleep(period)
    sleep(datetime.now(UTC) + 1.5 * period)
    return datetime.now(UTC)


def sleep_until_a_date(period: timedelta) -> datetime:
    sleep(period)
    sleep(MONDAY + 5 * period)
    return datetime.now(UTC)


def sleep_for_the_time_until_a_date(period: timedelta) -> datetime:
    sleep(period)
    sleep(MONDAY + 5 * period - datetime.now(UTC))
    return datetime.now(UTC)


SERIES = [constant_sleeps, computed_sleeps, backoff]
DATES = [sleep_until_a_computed_date, sleep_until_a_date, sleep_for_the_time_until_a_date]


@pytest.mark.parametrize("flow", [*SERIES, *DATES])
def test_consecutive_sleeps_and_dates_end_on_time(flow):
    assert end_of(flow, HOUR) == MONDAY + 5 * HOUR


@pytest.mark.parametrize(("minutes", "result"), [(30, "slept"), (90, "timed out")])
def test_an_open_timeout_ends_a_series_of_sleeps_as_without_the_outage(minutes, result):
    def flow(duration: timedelta) -> str:
        try:
            with timeout(2 * HOUR):
                sleep(HOUR)
                sleep(duration)
        except TimeoutError:
            return "timed out"
        return "slept"

    assert end_of(flow, minutes * MINUTE) == result


def test_no_task_starts_after_an_open_timeout():
    def flow() -> None:
        with suppress(TimeoutError), timeout(2 * HOUR):
            sleep(HOUR)
            record(MONDAY)

    cluster, run = after_outage(flow)
    assert run.status == "COMPLETED" and not cluster.calls


@pytest.mark.parametrize(("minutes", "winner"), [(90, "single"), (150, "series")])
def test_the_due_times_decide_a_race_of_sleeps(minutes, winner):
    def flow(duration: timedelta) -> str:
        def series() -> str:
            sleep(HOUR)
            sleep(HOUR)
            return "series"

        def single() -> str:
            sleep(duration)
            return "single"

        return first(series, single)

    assert end_of(flow, minutes * MINUTE) == winner


def test_a_run_of_an_earlier_language_continues_at_the_due_time():
    @workflow
    def flow() -> datetime:
        sleep(HOUR)
        return datetime.now(UTC)

    with sdk_of_any_version():
        cluster = cluster_of_version(8)
        cluster.deploy(flow)
        run = cluster.start(flow)
    started = cluster.now
    activate(cluster, version.KNOWN)
    cluster.outage(3 * HOUR)
    assert run.result == started + HOUR


def series_of(last: timedelta, is_computed: bool = False):
    def flow(period: timedelta) -> list[datetime]:
        sleep(HOUR)
        woken = datetime.now(UTC)
        sleep(HOUR)
        if is_computed:
            sleep(period * (last / HOUR))
        else:
            sleep(last)
        return [woken, datetime.now(UTC)]

    return flow


@pytest.mark.parametrize("is_computed", [False, True])
def test_a_migration_sees_the_same_times_and_keeps_the_series(is_computed):
    cluster, run = after_outage(series_of(3 * HOUR, is_computed), HOUR)
    cluster.deploy(longer := workflow(name="flow")(series_of(4 * HOUR, is_computed)))
    assert cluster.migrate(longer).moved == 1
    cluster.skip(DAY)
    assert run.result == [BACK, MONDAY + 6 * HOUR]


def test_a_rewind_sees_the_same_times():
    def flow() -> None:
        sleep(HOUR)
        woken = datetime.now(UTC)
        sleep(HOUR)
        record(woken)
        paid.wait("order")

    cluster, run = after_outage(flow)
    cluster.skip(HOUR)
    run.rewind("record")
    assert cluster.calls == [("record", BACK)] * 2


def test_a_run_switches_at_once_in_a_shortened_sleep():
    def rounds(first_time: datetime):
        def flow(period: timedelta) -> None:
            while True:
                sleep(period)
                if period > DAY:
                    record(first_time)

        return flow

    cluster, run = after_outage(rounds(MONDAY), HOUR)
    report = cluster.deploy(workflow(name="flow")(rounds(BACK)), from_now_on=True)
    assert report.moved == 1
