"""A restored cluster finds its objects, and removes none of the original's."""

import asyncio
from datetime import timedelta
from uuid import uuid4

import pytest

from konik.api.pb.changes_pb2 import SubscriptionList
from konik.api.pb.founding_pb2 import Founding
from konik.api.pb.overview_pb2 import MachineVersion
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.objectstore import names as object_names
from konik.objectstore.stores import Directory
from konik.sdk import SettingError, WorkflowError, collect_objects, to_value
from konik.sdk.client import collector
from konik.sdk.client.object_handover import hand_over
from konik.sdk.resources import machine_version
from konik.statemachine import meta
from konik.statemachine.machine import Machine
from konik.statemachine.partitions.restores import LINEAGE_TERMS
from konik.testing import Cluster
from tests.durations import DAY, MONTH
from tests.workflows.envelopes.clinic import Scan, files, go
from tests.workflows.envelopes.collected_runs import World, taker, waits

pytestmark = pytest.mark.asyncio

HOUR = timedelta(hours=1)
scanned, takes = taker(Scan)


class Site(World):
    """One of several clusters that share a location. Its collector has the default settings."""

    def __init__(self, objects, monkeypatch):
        super().__init__(objects, monkeypatch, waits, takes)
        self.monkeypatch = monkeypatch

    def found(self, name):
        self.cluster.engine.call("konik.RecordFounding", Founding(id=uuid4().hex, name=name), Founding)
        return self

    def restored(self):
        """Returns a copy that has not yet replaced the original's founding."""
        copy = Site(self.objects, self.monkeypatch)
        old, new = self.cluster.engine, copy.cluster.engine
        new.view.restore(old.view.snapshot())
        new.machine = Machine(new.view, lambda index, command, error: new.unexpected.append(error))
        new.index, new.number, new.tickets, new.now_ms = old.index + 50, old.number, old.tickets, old.now_ms
        new.begin_term(meta.term(old.view) + LINEAGE_TERMS)
        self.skip(timedelta())
        return copy

    def skip(self, time):
        """Continues from the latest time of any cluster, and dates the objects from now on."""
        self.cluster.skip(time + timedelta(seconds=max(0, object_names.now() - self.cluster.now.timestamp())))
        self.monkeypatch.setattr(object_names, "now", lambda: self.cluster.now.timestamp())

    async def collect(self, later=timedelta()):
        self.skip(later)
        return await collect_objects(self.client, follow=False)

    async def take_over(self):
        self.skip(timedelta())
        await hand_over(self.client, Directory(self.objects))

    def start(self, id):
        return self.cluster.start(waits.options(id=id), id.encode(), id)

    def delete(self, workflow=waits):
        for run in self.cluster.runs(workflow):
            self.cluster.terminate(run)
        self.delete_all(workflow)

    def contents(self):
        return sorted(filter(None, (file.read_bytes() for file in files(self.objects))))

    def marks(self):
        return files(self.objects / "default/unused")


@pytest.fixture
def live(objects, monkeypatch):
    return Site(objects, monkeypatch).found("live")


async def marked(live):
    """Leaves the object of the run `a`, which was just found unused."""
    await live.collect()
    live.start("a")
    live.skip(8 * DAY)
    live.delete()
    assert await live.collect() == 0


def start_again(live):
    """Starts `a` with its earlier object, as a late outbox or an HTTP caller does."""
    (file,) = files(live.objects / "default/runs")
    scan = to_value({"$stored": f"bytes:{file.relative_to(live.objects)}"})
    live.cluster.engine.call(
        "RunWf", RunWfRequest(wf_spec_name="waits", id="a", variables={"scan": scan, "key": to_value("a")})
    )


async def test_an_object_stays_for_15_days_after_it_is_first_found_unused(live, caplog):
    await marked(live)
    caplog.set_level("INFO", collector.log.name)

    assert await live.collect(15 * DAY - HOUR) == 0
    assert "Objects kept: 1 unused, for a restore" in caplog.text
    assert await live.collect(2 * HOUR) == 1
    assert live.contents() == live.marks() == []


async def test_the_time_counts_from_the_first_pass_and_not_from_the_deletion(live):
    await live.collect()
    live.start("a")
    live.delete()

    assert await live.collect(2 * MONTH) == 0
    assert await live.collect(16 * DAY) == 1


@pytest.mark.parametrize("seen_by", ["sweep", "feed"])
async def test_an_object_that_is_used_again_starts_over(live, monkeypatch, seen_by):
    await marked(live)
    live.skip(10 * DAY)
    start_again(live)
    if seen_by == "sweep":
        monkeypatch.setattr(collector._Collector, "_on_deleted", lambda *_: [])
        await live.collect()
    live.delete()
    await live.collect()

    assert await live.collect(14 * DAY) == 0
    assert await live.collect(2 * DAY) == 1


async def test_the_mark_on_an_object_that_is_gone_is_dropped(live):
    await marked(live)
    files(live.objects / "default/runs")[0].unlink()

    assert await live.collect(16 * DAY) == 0
    assert live.marks() == []


@pytest.mark.parametrize("has_collected", [True, False])
@pytest.mark.parametrize("name", ["drill", "live"])
async def test_a_restored_cluster_changes_nothing_in_the_location(live, has_collected, name):
    if has_collected:
        await live.collect()
    live.start("early")
    drill = live.restored().found(name)
    live.start("later")
    before = files(live.objects)

    for _ in range(2):
        with pytest.raises(SettingError, match="was restored or recovered.*`konik objects take-over`"):
            await drill.collect(MONTH)
    assert files(live.objects) == before


@pytest.mark.parametrize("has_collected", [True, False])
@pytest.mark.slow
async def test_after_a_handover_only_the_restored_cluster_collects(live, has_collected):
    live.start("early")
    if has_collected:
        await live.collect()
    successor = live.restored().found("successor")
    live.start("lost")
    await live.collect()

    await successor.take_over()
    successor.start("new")

    with pytest.raises(SettingError, match="handed over to another cluster"):
        await live.collect(MONTH)
    assert [await successor.collect(), await successor.collect(16 * DAY)] == [0, 1]
    assert live.contents() == [b"early", b"new"]


@pytest.mark.slow
async def test_a_handover_is_not_inherited_by_a_copy_or_a_namesake(live):
    live.start("early")
    successor, namesake = live.restored().found("successor"), live.restored().found("successor")
    await successor.take_over()

    for other in (namesake, successor.restored()):
        with pytest.raises(SettingError, match="handed over to another cluster"):
            await other.collect()


@pytest.mark.slow
async def test_a_mistaken_handover_can_be_undone(live):
    await marked(live)
    await live.restored().found("drill").take_over()

    await live.take_over()

    assert await live.collect(16 * DAY) == 1


@pytest.mark.slow
async def test_the_marks_of_the_original_count_from_the_handover(live):
    await live.collect()
    live.start("a")
    successor = live.restored().found("successor")
    live.delete()
    await live.collect(8 * DAY)
    successor.skip(MONTH)
    await successor.lose_changes()
    successor.delete()
    for id in "bcdefghijk":  # The deletion is lost in a gap.
        successor.start(id)
    await successor.take_over()

    assert await successor.collect() == 0
    assert await successor.collect(16 * DAY) == 1


@pytest.mark.slow
async def test_a_restored_run_keeps_a_shared_object_whose_hold_the_original_has_dropped(live):
    await live.collect()
    live.skip(2 * HOUR)
    live.cluster.send(scanned, "key", b"scan")
    live.cluster.start(takes, "key")
    await live.collect(8 * DAY)
    successor = live.restored().found("successor")
    live.delete(takes)
    for _ in range(2):  # The first pass releases the object.
        await live.collect(DAY)
    assert live.marks()

    await successor.take_over()
    for _ in range(2):
        await successor.collect(MONTH)

    successor.cluster.send(go, "key", "")
    assert successor.cluster.calls == [("print-size", b"scan")]


async def test_a_handover_stops_a_sweep_that_has_started(live, monkeypatch):
    await marked(live)
    successor, review = live.restored().found("successor"), collector._Collector._review

    async def review_and_hand_over(self, marks):
        waiting = await review(self, marks)
        await hand_over(successor.client, Directory(live.objects))
        return waiting

    monkeypatch.setattr(collector._Collector, "_review", review_and_hand_over)

    with pytest.raises(SettingError, match="handed over to another cluster"):
        await live.collect(MONTH)
    assert live.contents() == [b"a"]


@pytest.mark.slow
async def test_a_following_collector_waits_for_the_handover(live, monkeypatch, caplog):
    await marked(live)
    successor = live.restored().found("successor")

    async def sleep(_):
        if not live.contents():
            raise asyncio.CancelledError
        assert "konik objects take-over" in caplog.text
        await successor.take_over()
        successor.skip(8 * DAY)

    monkeypatch.setattr(successor.client.clock, "sleep", sleep)

    with pytest.raises(asyncio.CancelledError):
        await collect_objects(successor.client)


async def test_nodes_that_do_not_say_whether_they_were_restored_get_nothing_removed(live, monkeypatch):
    await marked(live)
    call = live.client.call

    async def call_of_0_7(name, *arguments, **options):
        if name == "GetMachineVersion":
            return MachineVersion(active=7, supported=7)
        answer = await call(name, *arguments, **options)
        return SubscriptionList(results=answer.results) if name == "ListSubscriptions" else answer

    monkeypatch.setattr(live.client, "call", call_of_0_7)
    machine_version._ACTIVE.clear()

    with pytest.raises(WorkflowError, match="the collector needs Konik 0.8 or later"):
        await live.collect(MONTH)
    with pytest.raises(SettingError, match="the cluster has no id yet"):
        await live.take_over()


async def test_a_negative_time_is_refused():
    with pytest.raises(SettingError, match="cannot be negative"):
        await collect_objects(Cluster().client(), keep_unused=-DAY)
