"""Schedules on three real nodes, through `Client`, `SyncClient` and `konik schedule`."""

import asyncio
import json
from datetime import UTC, date, datetime, timedelta

import pytest
from typer.testing import CliRunner

from konik.sdk import (
    SCHEDULED_TIME,
    Calendar,
    Client,
    FailedPrecondition,
    NotFound,
    RunFailed,
    SyncClient,
    sleep,
    workflow,
)
from konik.sdk.cli.main import app
from konik.sdk.resources import time_zones
from tests.polling import eventually

pytestmark = pytest.mark.slow

NEVER_SOON = "0 0 29 2 *"


@workflow(name="scheduled-report")
def report(region: str, time: datetime) -> str:
    return f"{region} {time.isoformat()}"


@workflow(name="scheduled-wait")
def wait() -> None:
    sleep(timedelta(days=1))


@pytest.fixture(scope="module")
def sync(cluster):
    with SyncClient(cluster.addresses) as client:
        client.register(report)
        client.register(wait)
        yield client


def konik(cluster, *words, exit_code=0):
    ended = CliRunner().invoke(app, ["schedule", *words, "--server", cluster.addresses[0]])
    assert ended.exit_code == exit_code, ended.output or ended.exception
    return ended.output.strip()


@pytest.mark.asyncio
async def test_a_daily_report_is_paused_resumed_triggered_and_backfilled(cluster, sync):
    daily = report.every("0 8 * * *", timezone="Europe/Berlin", id="daily", overlap="skip", catch_up=timedelta(hours=1))
    async with Client(cluster.addresses) as client:
        schedule = await client.start(daily, "north", SCHEDULED_TIME)
        assert (await schedule.status()).next_time.astimezone(time_zones.load("Europe/Berlin")).hour == 8
        await schedule.pause()
        assert (await client.schedule(report, "daily").status()).paused
        assert (await (await schedule.trigger()).result()).startswith("north 20")
        assert await schedule.backfill(datetime(2024, 3, 30, tzinfo=UTC), datetime(2024, 4, 1, tzinfo=UTC)) == 2
        status = await schedule.status()
        runs = [client.run(report, each.run_id) for each in status.recent if each.cause == "backfill"]
        assert [await run.result() for run in runs] == [
            "north 2024-03-30T08:00:00+01:00",
            "north 2024-03-31T08:00:00+02:00",
        ]
        assert await schedule.refresh_timezone() == status.timezone_version
        await schedule.resume()
        assert not (await schedule.status()).paused
        await schedule.delete()
        with pytest.raises(NotFound, match="there is no schedule daily"):
            await schedule.pause()


office = Calendar("Europe/Berlin", holidays={2024: [date(2024, 12, 31)], 2025: [date(2025, 1, 1)]})


@workflow(name="scheduled-payment")
def payment(time: datetime) -> str:
    return f"{time:%d.%m.} {office.after(days=1, start=time):%d.%m.}"


def test_a_rolled_payment_starts_once_and_counts_working_days(sync):
    sync.register(payment)
    schedule = sync.start(payment.every("0 6 LW * *", calendar=office, roll="before"), SCHEDULED_TIME)
    assert schedule.backfill(datetime(2024, 12, 1, tzinfo=UTC), datetime(2025, 1, 10, tzinfo=UTC)) == 1
    (firing,) = schedule.status.recent
    assert sync.run(payment, firing.run_id).result() == "30.12. 02.01."
    schedule.delete()


@pytest.mark.asyncio
async def test_programs_that_start_together_at_different_nodes_leave_one_schedule(cluster, sync):
    async def program(address):
        async with Client(address) as client:
            await report.register(client)
            return (await client.start(report.every(NEVER_SOON), "twice", SCHEDULED_TIME)).id

    (id,) = set(await asyncio.gather(*map(program, cluster.addresses)))
    assert [each.id for each in sync.schedules(report) if each.cron == NEVER_SOON] == [id]
    sync.schedule(report, id).delete()


def test_the_blocking_client_controls_a_schedule(sync):
    schedule = sync.start(wait.every(NEVER_SOON, id="blocking", overlap="skip"))
    run = schedule.trigger()
    with pytest.raises(FailedPrecondition, match=run.id):
        schedule.trigger()
    assert schedule.backfill(datetime(2019, 1, 1, tzinfo=UTC), datetime(2025, 1, 1, tzinfo=UTC)) == 2
    run.abort()
    eventually(lambda: schedule.status.backfill_left == 1, "the backfill's first run")
    schedule.cancel_backfill()
    schedule.pause()
    assert (schedule.status.started, schedule.status.backfill_left, schedule.status.paused) == (2, 0, True)
    schedule.resume()
    assert schedule.refresh_timezone() is None
    schedule.delete()


def test_the_command_line_controls_a_schedule(cluster, sync):
    start = ("start", report.name, "0 8 * * *", "region=[red]", "--time-input", "time", "--timezone", "asia/tokyo")
    id = konik(cluster, *start)
    assert konik(cluster, *start, "--overlap", "queue", "--catch-up", "90m") == id
    konik(cluster, "pause", id)
    row = next(line for line in konik(cluster, "list").splitlines() if id in line)
    assert all(text in row for text in ("0 8 * * * Asia/Tokyo", "paused", "region=[red], time=<scheduled time>"))
    assert "backfilling 3 times" in konik(cluster, "backfill", id, "2024-05-01T08:00", "2024-05-03")
    assert "'soon' is not a time" in konik(cluster, "backfill", id, "soon", exit_code=2)
    konik(cluster, "cancel-backfill", id)
    assert sync.run(report, run := konik(cluster, "trigger", id)).result().endswith("+09:00")
    shown = konik(cluster, "show", id)
    assert all(text in shown for text in ("queue", "at most 1:30:00", "2024-05-02 08:00 JST", run))
    assert f"{id}: Asia/Tokyo stays at 20" in konik(cluster, "refresh")
    konik(cluster, "resume", id)
    assert json.loads(konik(cluster, "show", id, "-o", "json"))["state"]["paused"] is False
    konik(cluster, "delete", id)


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (("start", "scheduled-wait", NEVER_SOON, "--timezone", "Tokio"), "there is no time zone 'Tokio'"),
        (("start", "scheduled-wait", NEVER_SOON, "--catch-up", "soon"), "--catch-up: "),
        (("start", "scheduled-wait", NEVER_SOON, "--time-input", "day"), "has no input 'day'"),
        (("pause", "unknown"), "there is no schedule unknown"),
    ],
)
def test_the_command_line_names_what_is_wrong(cluster, sync, words, message):
    assert message in konik(cluster, *words, exit_code=2)


@workflow(name="scheduled-stranded")
def before(region: str = "all") -> None:
    pass


@workflow(name="scheduled-stranded")
def after(limit: int, region: str = "all") -> None:
    pass


def test_the_clock_fires_and_a_stranded_schedule_leaves_a_failed_run(sync):
    """It waits for the next full minute."""
    sync.register(before)
    working = sync.start(report.every("* * * * *", id="clock", timezone="Asia/Kathmandu"), "clock", SCHEDULED_TIME)
    stranded = sync.start(before.every("* * * * *"), "north")
    sync.deploy(after, force=True)
    eventually(lambda: working.status.started and stranded.status.failed_to_start, "both firings", 90)
    assert sync.run(report, working.status.recent[0].run_id).result().endswith(":00+05:45")
    with pytest.raises(RunFailed, match="could not start this run: the required variable limit is missing"):
        sync.run(after, stranded.status.recent[-1].run_id).result()
    working.delete()
    stranded.delete()
