"""A restored run that takes the same steps again has the same idempotency keys, and no other call has them."""

import pytest

from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.sdk import wf_run_id
from tests.durations import HOUR
from tests.workflows.restored_clusters import (
    branch,
    cart,
    charge,
    charged,
    family,
    leaf,
    new_cluster,
    ordered,
    restored,
)


def calls_within(cluster, time):
    charged.clear()
    cluster.skip(time)
    assert len({key for _, key in charged}) == len(charged)
    return set(charged)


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
