"""The collector removes an erased run's objects without its waiting times, unless another run has them."""

from datetime import timedelta

import pytest

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.objectstore.names import Owner
from konik.sdk import Event, collect_objects, to_value, workflow
from konik.sdk.values.transfers import owned_by
from tests.workflows.envelopes.clinic import Scan, files
from tests.workflows.envelopes.collected_runs import World, returns, spawns, waits

pytestmark = [pytest.mark.slow, pytest.mark.asyncio]

HOURS = timedelta(hours=3)
scanned = Event("scanned", Scan)


@workflow
def receives(key: str) -> Scan:
    return scanned.wait(key)


async def after_pass(world):
    """Returns the contents that one pass with the default times leaves."""
    await collect_objects(world.client, follow=False)
    return sorted(content for file in files(world.objects) if (content := file.read_bytes()))


async def started(objects, monkeypatch, *workflows):
    world = World(objects, monkeypatch, *workflows)
    await after_pass(world)
    world.cluster.skip(HOURS)
    return world


@pytest.mark.parametrize("is_deleted", [False, True])
async def test_one_pass_removes_the_young_objects_of_an_erased_run_and_no_others(objects, monkeypatch, is_deleted):
    world = await started(objects, monkeypatch, returns)
    run = await world.client.start(returns.options(id="ada"), b"ada's")
    await world.client.start(returns.options(id="ada_2"), b"bo's")
    await run.erase()
    if is_deleted:
        world.cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=WfRunId(id="ada_2")))
        world.cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=WfRunId(id="ada")))
    assert await after_pass(world) == [b"bo's"]
    assert not [file for file in files(objects) if "/ada/" in str(file)]


async def test_the_objects_of_an_erased_child_belong_to_its_root(objects, monkeypatch):
    world = await started(objects, monkeypatch, spawns)
    root = await world.client.start(spawns, b"scan")
    [child] = world.cluster.runs(waits)
    child.terminate()
    child.erase()
    assert await after_pass(world) == [b"scan"]
    await root.erase()
    assert await after_pass(world) == []


async def test_the_object_of_an_event_goes_with_the_last_run_that_holds_it_and_so_does_its_key(objects, monkeypatch):
    world = await started(objects, monkeypatch, receives)
    first, second = [await world.client.start(receives, "quixotrevel") for _ in range(2)]
    await world.client.send(scanned, "quixotrevel", b"scan")
    assert await first.result() == await second.result() == b"scan"

    await first.erase()
    for _ in range(3):
        assert await after_pass(world) == [b"scan"]
        world.cluster.skip(HOURS)
    await second.erase()
    assert await after_pass(world) == [b"scan"]  # It is released, and the feed may yet show another holder.
    world.cluster.skip(HOURS)
    assert await after_pass(world) == []
    await after_pass(world)
    assert not [file for file in files(objects) if "quixotrevel" in str(file)]


def upload(world, owner, content):
    """Writes an object a minute later without its command, as an outbox does."""
    world.cluster.skip(timedelta(minutes=1))
    with owned_by(lambda: owner):
        to_value(content, Scan)


@pytest.mark.parametrize("is_deleted", [False, True])
@pytest.mark.parametrize("content", [b"new", b"first"])
async def test_an_upload_for_the_id_of_an_erased_run_stays(objects, monkeypatch, is_deleted, content):
    world = await started(objects, monkeypatch, returns)
    await (await world.client.start(returns.options(id="ada"), b"first")).erase()
    if is_deleted:
        world.delete_all(returns)
    upload(world, Owner("default", "runs", ("ada",)), content)
    assert await after_pass(world) == [content]


async def test_an_upload_for_the_key_of_an_erased_run_stays(objects, monkeypatch):
    world = await started(objects, monkeypatch, receives)
    run = await world.client.start(receives, "ada")
    await world.client.send(scanned, "ada", b"first")
    await run.erase()
    upload(world, Owner("default", "events", ("scanned", "ada")), b"new")
    for _ in range(3):
        left = await after_pass(world)
        world.cluster.skip(HOURS)
    assert left == [b"new"]
