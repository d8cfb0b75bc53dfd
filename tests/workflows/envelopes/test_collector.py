"""An object is removed after the last run that can read it, and never before."""

import asyncio
import hashlib
import shutil
from datetime import timedelta
from typing import Annotated

import pytest

from konik.objectstore.stores import Directory
from konik.sdk import (
    Event,
    NotFound,
    Sealed,
    SettingError,
    Stored,
    Var,
    collect_objects,
    interrupt,
    sleep,
    workflow,
)
from konik.sdk.client import collector
from konik.testing import Cluster
from tests.durations import DAY, MONTH
from tests.workflows.envelopes.clinic import Patient, Scan, files, go, size
from tests.workflows.envelopes.collected_runs import World, nothing, returns, spawns, taker, waits

pytestmark = [pytest.mark.slow, pytest.mark.asyncio]


@workflow(retention=DAY)
def sleeps(scan: Scan) -> int:
    sleep(MONTH)
    return size(scan)


@pytest.fixture
def world(objects, monkeypatch):
    async def start(*workflows):
        made = World(objects, monkeypatch, nothing, returns, *workflows)
        made.cluster.start(returns, b"shows that the location is this cluster's")
        assert await made.after(DAY) != []
        made.delete_all(returns)
        assert await made.after(DAY / 4) == []
        return made

    return start


async def test_a_result_that_starts_another_run_is_kept_for_each_of_them(world, objects):
    world = await world(returns, waits)
    first = world.cluster.start(returns, b"scan")
    second = world.cluster.start(waits, first.result, "key")

    assert await world.after(MONTH - DAY) == [b"scan"] * 2
    assert await world.after(MONTH) == [b"scan"]
    world.cluster.send(go, "key", "")
    assert second.result == 4
    assert await world.after(2 * DAY) == []
    assert [each.name for each in (objects / "default").iterdir()] == ["collector"]


async def test_a_sweep_says_how_many_objects_it_has_kept_and_why(world, caplog):
    world = await world(returns)
    world.cluster.start(returns, b"old")
    world.cluster.skip(2 * DAY)
    for scan in (b"new", b"newer"):
        world.cluster.start(returns, scan)
    world.cluster.skip(timedelta(minutes=11))
    caplog.set_level("INFO", collector.log.name)

    assert await collect_objects(world.client, min_age=timedelta(minutes=10), follow=False) == 0
    assert caplog.messages[-1] == (
        "Objects kept: 2 too young (the minimum age counts from the end of the hour in which an object was written), "
        "1 still in use (tenant default)"
    )


async def test_the_feed_prompts_a_removal_without_a_sweep(world, monkeypatch):
    world = await world(returns)
    world.cluster.start(returns, b"scan")
    monkeypatch.setattr(collector._Collector, "sweep", lambda _: asyncio.sleep(0))

    assert await world.after(MONTH + DAY) == []
    assert (await world.client.subscriptions())[0].waiting == 0


async def test_a_spawned_child_keeps_the_objects_of_its_deleted_root(world):
    world = await world(spawns)
    world.cluster.start(spawns.options(id="order_17"), b"scan")

    assert await world.after(MONTH) == [b"scan"]
    assert world.cluster.runs(spawns) == []
    world.cluster.send(go, "child", "")
    assert world.cluster.runs(waits)[0].result == 4
    assert await world.after(2 * DAY) == []


async def test_ids_that_only_start_alike_or_differ_in_case_are_independent(world):
    world = await world(waits)
    for id in ("order_1", "order_17", "Order_1"):
        world.cluster.start(waits.options(id=id), id.encode(), id)
    world.cluster.send(go, "order_1", "")

    assert await world.after(MONTH) == [b"Order_1", b"order_17"]


async def test_a_run_that_reuses_an_id_and_a_content_during_the_removal_keeps_its_object(world, monkeypatch):
    world = await world(returns, waits)
    world.cluster.start(returns.options(id="a"), b"scan")
    remove, runs = Directory.remove, []

    def start_and_remove(store, path):
        runs.append(world.cluster.start(waits.options(id="a"), b"scan", "key"))
        remove(store, path)

    monkeypatch.setattr(Directory, "remove", start_and_remove)

    assert await world.after(MONTH + DAY) == [b"scan"]
    world.cluster.send(go, "key", "")
    assert [each.result for each in runs] == [4]


async def test_a_replaced_run_leaves_the_objects_of_its_successor(world):
    world = await world(waits)
    for _ in range(2):
        run = world.cluster.start(waits.options(id="a", if_exists="replace"), b"scan", "key")

    assert await world.after(MONTH) == [b"scan"]
    world.cluster.send(go, "key", "")
    assert run.result == 4


async def test_the_objects_of_a_failed_start_stay_for_the_minimum_age(world, objects):
    world = await world()

    with pytest.raises(NotFound):
        await world.client.start(waits, b"scan", "key")
    (file,) = files(objects / "default/runs")
    file.with_name(f"{file.name}.0123.tmp").write_bytes(b"sc")
    (objects / "default/runs/notes.txt").write_bytes(b"foreign")

    assert await world.after(DAY / 2) == [b"foreign", b"sc", b"scan"]
    assert await world.after(DAY) == [b"foreign"]


async def test_an_event_for_a_run_that_has_not_started_keeps_its_object(world):
    scanned = Event("scanned", Scan)

    @workflow
    def takes() -> None:
        @interrupt(scanned)
        def on_scanned(scan: Scan) -> None:
            size(scan)

        sleep(DAY)

    world = await world(takes)
    world.cluster.interrupt("later", scanned, b"scan")

    assert await world.after(MONTH) == [b"scan"]
    world.cluster.start(takes.options(id="later"))
    assert world.cluster.calls == [("size", b"scan")]


async def test_another_tenants_objects_are_left_alone(world, objects):
    world = await world(returns)
    other = objects / "other/runs/a" / f"2026010100-{hashlib.sha256().hexdigest()}"
    other.parent.mkdir(parents=True)
    other.touch()

    await world.after(MONTH)

    assert other.exists()


async def test_a_schedules_objects_stay_for_the_schedule_and_for_each_run_that_has_them(world):
    world = await world(sleeps)
    monthly = sleeps.every("0 0 15 * *", id="monthly")
    world.cluster.start(monthly, b"old")
    assert await world.after(20 * DAY) == [b"old"]

    schedule = world.cluster.start(monthly, b"newer")
    assert await world.after(10 * DAY) == [b"newer", b"old"]  # The run of 15 January sleeps until 14 February.
    assert await world.after(15 * DAY) == [b"newer"]

    schedule.delete()
    assert await world.after(10 * DAY) == [b"newer"]
    assert await world.after(MONTH) == []
    assert world.cluster.calls == [("size", b"old"), ("size", b"newer")]


@pytest.mark.parametrize(
    ("content", "value"),
    [
        (Scan, b"scan"),
        (Annotated[bytes, Stored(), Var(masked=True)], b"scan"),
        (Annotated[Patient, Sealed()], Patient("Ada", "1", b"scan")),
    ],
    ids=["visible", "masked", "inside a sealed value"],
)
async def test_a_keyed_events_object_stays_while_it_waits_and_while_its_taker_exists(world, content, value):
    event, takes = taker(content)
    world = await world(takes)
    world.cluster.send(event, "key", value)
    assert await world.after(MONTH) == [b"scan"]

    world.cluster.start(takes, "key")
    assert await world.after(MONTH) == [b"scan"]

    world.cluster.send(go, "key", "")
    assert world.cluster.calls == [("print-size", value)]
    assert await world.after(2 * DAY) == []


async def test_after_a_gap_a_runs_objects_are_still_removed_and_those_with_unknown_takers_are_kept(world):
    event, takes = taker(Scan)
    world = await world(takes, returns)
    await world.lose_changes()
    world.cluster.start(returns, b"of a run")
    world.cluster.send(event, "key", b"of an event")
    world.cluster.start(takes, "key")
    world.cluster.skip(MONTH + DAY)
    world.crowd_the_feed()
    assert (await world.client.subscriptions())[0].has_gap

    assert await world.after(DAY) == [b"of an event"]
    assert await world.after(MONTH) == [b"of an event"]


async def test_an_event_that_was_taken_before_the_first_collector_keeps_its_object(objects, monkeypatch):
    event, takes = taker(Scan)
    world = World(objects, monkeypatch, takes)
    world.cluster.send(event, "key", b"scan")
    world.cluster.start(takes, "key")

    assert await world.after(MONTH) == [b"scan"]


@pytest.mark.parametrize("filter", [{"workflows": [returns]}, {"statuses": ["completed"]}], ids=min)
async def test_a_collector_refuses_a_subscription_with_a_filter(world, filter):
    world = await world()
    (found,) = await world.client.subscriptions()
    await world.client.subscribe(found.name, found.kinds, **filter)

    with pytest.raises(SettingError, match="it lacks some changes"):
        await collect_objects(world.client, follow=False)


async def test_a_collector_refuses_the_objects_of_another_cluster(world, objects):
    world = await world(waits)
    world.cluster.start(waits, b"scan", "key")
    world.cluster.skip(MONTH)

    with pytest.raises(SettingError, match="this cluster has no such subscription.* delete default/collector"):
        await collect_objects(Cluster(waits).client(), follow=False)
    with pytest.raises(SettingError, match="at least 10 minutes"):
        await collect_objects(world.client, min_age=timedelta(), follow=False)
    shutil.rmtree(objects / "default/collector")

    assert await world.after(DAY) == [b"scan"]


async def test_a_following_collector_outlasts_a_failure_of_the_store(world, monkeypatch, objects):
    world = await world(returns)
    world.cluster.start(returns, b"scan")
    world.cluster.skip(MONTH + DAY)
    unlink, failures, is_removed, loop = type(objects).unlink, [], asyncio.Event(), asyncio.get_running_loop()

    def fail_once(path, **options):
        if not failures:
            failures.append(path)
            raise OSError("the disk has failed")
        unlink(path, **options)
        loop.call_soon_threadsafe(is_removed.set)

    monkeypatch.setattr(type(objects), "unlink", fail_once)
    following = asyncio.create_task(collect_objects(world.client, keep_unused=timedelta()))
    await asyncio.wait([following, asyncio.create_task(is_removed.wait())], return_when=asyncio.FIRST_COMPLETED)

    assert following.cancel()
    assert not failures[0].exists()
