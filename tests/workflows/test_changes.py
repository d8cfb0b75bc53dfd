"""`client.changes` in the test kit, with `@workflow` runs."""

import asyncio
from contextlib import aclosing
from datetime import timedelta
from typing import Annotated
from unittest.mock import Mock

import pytest

from konik.sdk import NotFound, Var, WorkflowError, parallel, task, task_context, workflow
from konik.testing import Cluster
from tests.workflows.run_records import unread


def charged(card: str) -> str:
    return f"charged {card}"


@task
def charge(card: str) -> str:
    return task_context().checkpoint(charged, card)


@workflow
def pays(card: Annotated[str, Var(masked=True)]) -> None:
    charge(card)


@workflow(retention=timedelta(hours=1))
def order(card: Annotated[str, Var(masked=True)]) -> None:
    pays(card)


@task
def double(n: int) -> int:
    return 2 * n


@workflow
def doubles(count: int) -> list[int]:
    return [double(n) for n in parallel(range(count))]


def test_the_changes_of_a_child_have_the_id_of_its_root_and_its_retention_deletes_both():
    cluster = Cluster(order)
    client = cluster.sync_client()
    client.subscribe("feed", ["wf_run", "deleted"])
    client.start(order.options(id="order_17"), "4111")
    cluster.skip(timedelta(hours=2))
    changes = unread(client)
    assert {change.root_id for change in changes} == {"order_17"}
    assert sorted(change.deleted.wf_spec_id.name for change in changes if change.deleted) == ["order", "pays"]
    assert changes[-1].time - changes[0].time == timedelta(hours=1)


def test_a_replaced_run_is_deleted_before_its_successor_starts():
    client = Cluster(doubles).sync_client()
    client.start(doubles.options(id="same"), 0)
    client.subscribe("feed")
    client.start(doubles.options(id="same", if_exists="replace"), 0)
    deleted, started = unread(client)
    assert (deleted.kind, started.kind) == ("deleted", "wf_run")
    assert deleted.deleted.incarnation != started.record.wf_run.incarnation


def test_masked_values_stay_masked_after_their_run_is_gone():
    cluster = Cluster(pays)
    client = cluster.sync_client()
    client.subscribe("feed")
    client.start(pays.options(id="same"), "4111-SECRET")
    client.start(pays.options(id="same", if_exists="replace"), "other")
    changes = unread(client)
    assert {"task_run", "task_checkpoint"} <= {change.kind for change in changes}
    assert not any("SECRET" in str(change.record) for change in changes)


def test_acks_are_batched_and_none_is_lost_by_leaving_the_loop(monkeypatch):
    cluster = Cluster(doubles)
    client = cluster.sync_client()
    assert unread(client) == []
    client.start(doubles, 20)
    everything = unread(client)
    monkeypatch.setattr(cluster.engine, "call", commands := Mock(wraps=cluster.engine.call))
    for number, change in enumerate(client.changes("feed"), 1):
        change.ack()
        if number == 30:
            break
    assert [change.id for change in unread(client)] == [change.id for change in everything[30:]]
    for change in client.changes("feed", follow=False):
        change.ack()
    assert [call.args[0] for call in commands.mock_calls].count("AcknowledgeChanges") == 2
    assert [(each.name, each.waiting, each.waiting_since) for each in client.subscriptions()] == [("feed", 0, None)]


@pytest.mark.asyncio
async def test_an_ack_after_the_iterator_has_closed_covers_only_what_it_yielded():
    client = Cluster(doubles).client()
    await client.subscribe("feed", ["wf_run"])
    for _ in range(3):
        await client.start(doubles, 0)
    async with aclosing(client.changes("feed")) as changes:
        first = await anext(changes)
    await first.ack()
    assert [each.waiting for each in await client.subscriptions()] == [2]


@pytest.mark.asyncio
async def test_two_readers_get_the_same_changes_and_wait_until_the_subscription_is_deleted():
    client, seen = Cluster(doubles).client(), ([], [])
    await client.subscribe("feed", ["wf_run"])
    arrived = asyncio.Semaphore(0)

    async def read(into):
        async for change in client.changes("feed"):
            into.append(change.id)
            arrived.release()

    readers = asyncio.gather(*map(read, seen), return_exceptions=True)
    await asyncio.sleep(0)
    await client.start(doubles, 0)
    for _ in seen:
        await arrived.acquire()
    await client.unsubscribe("feed")
    assert [type(error) for error in await readers] == [NotFound, NotFound]
    assert len(seen[0]) == 1 and seen[0] == seen[1]


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"kinds": "deleted"}, r"write kinds=\['deleted'\]"),
        ({"kinds": ["runs"]}, "'runs' is not a kind of change; choose from wf_run"),
        ({"kinds": []}, "kinds selects no change"),
        ({"max_bytes": "1GB"}, "max_bytes is a positive number of bytes"),
    ],
)
def test_wrong_settings_name_their_cause(settings, message):
    with pytest.raises(WorkflowError, match=message):
        Cluster().sync_client().subscribe("feed", **settings)
