"""The SDK's reader follows a subscription through splits, outages and a restore."""

import asyncio
from contextlib import aclosing

import grpc
import pytest

from konik.api.pb.changes_pb2 import AwaitChangesRequest, ChangeBatch
from konik.api.pb.external_event_pb2 import CorrelatedEventConfig
from konik.api.pb.task_requests_pb2 import PutCheckpointRequest
from konik.sdk import Change, Client, Unavailable
from konik.sdk.transport.statuses import from_status
from konik.statemachine.entry import KeyChanged
from konik.statemachine.topology import slots
from konik.testing.engine import Refused
from tests.engine.feed import Feed, stored
from tests.engine.partitions import routed
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.merged import Gateway, in_simulated_time
from tests.engine.partitions.splitting import Splitting
from tests.engine.workshop import works

STATUSES = {status.value[0]: status for status in grpc.StatusCode}


class LoopClock:
    sleep = staticmethod(asyncio.sleep)

    def monotonic(self) -> float:
        return asyncio.get_running_loop().time()


class RoutedClient(Client):
    """Calls the partitions directly. A call that would wait fails after a moment instead."""

    def __init__(self, cluster: Partitioned) -> None:
        super().__init__(clock=LoopClock())
        self.cluster, self.down = cluster, set()

    async def call(self, name, request, answer, **options):
        if name == "ListSubscriptions":
            return answer.FromString((await Gateway(self.cluster).query(name, request)).body)
        cursor = getattr(request, "after", None) or getattr(request, "cursor", None)
        if cursor is not None and self.cluster.routing.owner(cursor.first_slot) in self.down:
            raise Unavailable(name, grpc.StatusCode.UNAVAILABLE, "no leader")
        try:
            return routed.call(self.cluster, name, request, answer)
        except Refused as refused:
            await asyncio.sleep(0.1)
            raise from_status(name, STATUSES[refused.code], refused.message) from None


def founded(count: int) -> tuple[Partitioned, RoutedClient]:
    cluster = Partitioned(count)
    Feed(cluster.partitions[0])
    cluster.partitions[0].put_workflow(lambda thread: None)
    cluster.deliver()
    return cluster, RoutedClient(cluster)


def start(cluster: Partitioned, prefix: str) -> list[str]:
    ids = [f"{prefix}-{number}" for number in range(12)]
    for id in ids:
        cluster.home(id).start(id)
    return ids


def split(cluster: Partitioned, parent: int) -> None:
    splitting = Splitting(cluster.partitions, parent)
    splitting.fork()
    splitting.finish()
    cluster.deliver()


async def take(changes, count: int) -> list:
    async with asyncio.timeout(60):
        return [await anext(changes) for _ in range(count)]


async def unacknowledged(client: Client) -> list:
    return [change async for change in client.changes("feed", follow=False)]


def roots(changes) -> list[str]:
    return sorted(change.root_id for change in changes if change.kind == "wf_run")


@in_simulated_time
async def test_a_reader_gets_each_change_once_through_splits_and_its_last_ack_covers_all():
    cluster, client = founded(1)
    async with aclosing(client.changes("feed")) as changes:
        ids = start(cluster, "read")
        found = await take(changes, 13)
        for parent in (0, 1, 0):
            ids += start(cluster, f"before-{len(ids)}")
            split(cluster, parent)
            ids += start(cluster, f"after-{len(ids)}")
            found += await take(changes, 1 + len(ids) - len(found))
        assert roots(found) == sorted(ids) and len({change.id for change in found}) == len(found)
        assert {change.id for change in await unacknowledged(client)} == {change.id for change in found}
        await found[-1].ack()
    assert await unacknowledged(client) == []
    assert [each.waiting for each in await client.subscriptions()] == [0]


@in_simulated_time
async def test_an_ack_from_before_a_split_reaches_both_halves_and_no_later_change():
    cluster, client = founded(1)
    start(cluster, "early")
    *_, last = await unacknowledged(client)
    split(cluster, 0)
    late = start(cluster, "late")
    await last.ack()
    assert roots(await unacknowledged(client)) == sorted(late)


@in_simulated_time
async def test_an_ack_covers_no_change_that_was_yielded_after_it():
    cluster, client = founded(3)
    start(cluster, "run")
    found = await unacknowledged(client)
    for number, change in enumerate(found, 1):
        await change.ack()
        assert [each.id for each in await unacknowledged(client)] == [each.id for each in found[number:]]


def test_each_half_of_a_split_shows_the_earlier_changes_of_its_own_homes():
    cluster, _ = founded(1)
    parent = cluster.partitions[0]
    parent.put_task_def("work")
    parent.put_event_def("signed", correlated=CorrelatedEventConfig())
    parent.put_workflow(works("work"), "works")
    for number in range(8):
        parent.start(id := f"run-{number}", "works")
        task = parent.poll("work")
        parent.call("PutCheckpoint", PutCheckpointRequest(task_run_id=task.task_run_id, value={"int": 1}))
        parent.event("signed", id=id)
        parent.correlate("signed", id)
        parent.delete(id)
    before = Feed(parent).read()
    split(cluster, 0)
    halves = [
        each.get("AwaitChanges", AwaitChangesRequest(name="feed", after=cursor), ChangeBatch).changes
        for each, cursor in zip(
            cluster.partitions, ({"end_slot": 2048}, {"first_slot": 2048, "end_slot": 4096}), strict=True
        )
    ]
    assert sorted((*halves[0], *halves[1]), key=lambda change: change.position) == before
    for partition, changes in zip(cluster.partitions, halves, strict=True):
        roots = {Change(each, None).root_id for each in changes} - {None}
        assert {cluster.home(root) for root in roots} == {partition}
        keys = [each.record.correlated_event.id for each in changes if each.record.HasField("correlated_event")]
        assert {cluster.owner(slots.of_correlation("default", key)) for key in keys} == {partition}


def test_a_split_wakes_a_waiting_reader_and_tells_it_of_the_new_range():
    cluster, _ = founded(1)
    parent = cluster.partitions[0]
    feed = Feed(parent)
    feed.read()
    waited = parent.machine.query("AwaitChanges", "default", "anonymous", feed.request().SerializeToString())
    parent.effects.clear()
    Splitting(cluster.partitions).fork()
    assert KeyChanged(waited.awaits) in parent.effects
    assert parent.get("AwaitChanges", feed.request(), ChangeBatch).cursor.end_slot == 2048


@in_simulated_time
async def test_a_partition_that_is_down_delays_only_its_own_changes_and_acks():
    cluster, client = founded(2)
    start(cluster, "early")
    async with aclosing(client.changes("feed")) as changes:
        await take(changes, 13)
        client.down.add(1)
        ids = start(cluster, "late")
        reachable = [id for id in ids if cluster.home(id) is cluster.partitions[0]]
        found = await take(changes, len(reachable))
        await found[-1].ack()
        assert roots(found) == sorted(reachable)
        with pytest.raises(Unavailable):
            await unacknowledged(client)
        client.down.clear()
        found += await take(changes, len(ids) - len(found))
        await found[-1].ack()
    assert roots(found) == sorted(ids) and await unacknowledged(client) == []


@in_simulated_time
async def test_a_reader_starts_again_if_a_restore_has_undone_a_split():
    cluster, client = founded(1)
    early, parent = start(cluster, "early"), cluster.partitions[0]
    backup = parent.view.snapshot()
    split(cluster, 0)
    async with aclosing(client.changes("feed")) as changes:
        *_, last = await take(changes, 13)
        del cluster.partitions[1]
        parent.view.restore(backup)
        parent.machine.replaced()
        parent.begin_term(1_000_000)
        late = start(cluster, "late")
        await last.ack()
        assert roots(await take(changes, 25)) == sorted(early + late)


@in_simulated_time
async def test_all_partitions_count_the_backlog_and_delete_it_with_the_subscription():
    cluster, client = founded(3)
    start(cluster, "run")
    assert [each.waiting for each in await client.subscriptions()] == [13]
    await client.unsubscribe("feed")
    cluster.deliver()
    assert not any(map(stored, cluster.partitions))
