"""A restored run that takes the same steps again has the same idempotency keys, and no other call has them."""

from datetime import timedelta

import pytest

from konik.api.pb.internal_pb2 import SetRandomSecret
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.sdk import Event, parallel, sleep, spawn, task, task_context, wf_run_id, workflow
from konik.statemachine.machine import Machine
from konik.statemachine.partitions.restores import LINEAGE_TERMS
from konik.testing import Cluster

HOUR = timedelta(hours=1)

charged = []
ordered = Event("ordered", str)


@task
def charge(what: str) -> None:
    charged.append((what, task_context().idempotency_key))


@workflow
def leaf(what: str) -> None:
    charge(what)


@workflow
def branch(what: str) -> None:
    leaf(what)


@workflow
def family() -> None:
    sleep(HOUR)
    charge("own")
    for _ in range(2):
        branch("grandchild")
    branch.options(id="chosen")("below a chosen id")
    leaf.options(id="named")("chosen id")
    for side in parallel(["left", "right"]):
        leaf(side)
    spawn(leaf, "detached")


@workflow
def cart() -> None:
    item = ordered.wait(key="ada")
    sleep(HOUR)
    charge(item)


def elect(cluster, term):
    cluster.engine.begin_term(term)
    cluster.engine.call("konik.SetRandomSecret", SetRandomSecret(secret=term.to_bytes(32)))


def new_cluster(term=2):
    cluster = Cluster(family, cart, branch, leaf, retries=False)
    elect(cluster, term)
    return cluster


def calls_within(cluster, time):
    charged.clear()
    cluster.skip(time)
    assert len({key for _, key in charged}) == len(charged)
    return set(charged)


def restored(cluster):
    """Returns a copy with another leader, random secret and log position, whose clock is a little later."""
    copy = new_cluster()
    old, new = cluster.engine, copy.engine
    new.view.restore(old.view.snapshot())
    new.machine = Machine(new.view, lambda index, command, error: new.unexpected.append(error))
    new.index, new.number, new.tickets, new.now_ms = old.index + 50, old.number, old.tickets, old.now_ms + 7
    elect(copy, 2 + LINEAGE_TERMS)
    return copy


def two_orders(cluster):
    for item in ("tea", "jam"):
        cluster.start(cart.options(id="ada", if_exists="use-running").with_event(ordered, item))


def backfill(cluster):
    cluster.skip(3 * HOUR)
    schedule = cluster.start(family.every(HOUR))
    schedule.pause()
    schedule.backfill(cluster.now - 2 * HOUR, cluster.now)


@pytest.mark.parametrize(
    ("start", "count"),
    [
        (lambda cluster: cluster.start(family), 8),
        (lambda cluster: cluster.start(family.options(id="smith")), 8),
        (lambda cluster: cluster.start(branch.every(HOUR), "scheduled workflow"), 3),
        (lambda cluster: cluster.start(charge.every(HOUR), "scheduled job"), 3),
        (two_orders, 2),
        (backfill, 16),
    ],
    ids=["generated id", "chosen id", "schedule", "scheduled job", "successor", "backfill"],
)
def test_a_restored_cluster_repeats_calls_only_under_their_keys(start, count):
    start(cluster := new_cluster())
    copy = restored(cluster)
    calls = calls_within(cluster, 3 * HOUR)
    assert len(calls) == count
    assert calls_within(copy, 3 * HOUR) == calls


def test_the_children_of_a_reused_id_have_new_keys():
    cluster, calls = new_cluster(), set()
    for _ in range(2):
        cluster.start(family.options(id="smith"))
        calls |= calls_within(cluster, HOUR)
        cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=wf_run_id("smith")))
    assert len(calls) == 16


def test_each_backfill_and_trigger_of_a_time_has_new_keys():
    cluster = new_cluster()
    schedule = cluster.start(leaf.every(HOUR), "report")
    calls_within(cluster, HOUR)
    for _ in range(2):
        schedule.backfill(cluster.now - HOUR, cluster.now)
        schedule.trigger()
    assert len(set(charged)) == 5


def test_equal_schedules_of_two_clusters_share_no_key():
    calls = set()
    for cluster in (new_cluster(2), new_cluster(3)):
        cluster.start(leaf.every(HOUR), "report")
        calls |= calls_within(cluster, HOUR)
    assert len(calls) == 2
