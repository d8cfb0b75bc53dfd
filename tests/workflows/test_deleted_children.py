"""Deleting a run deletes the children that it awaits."""

from datetime import timedelta

import pytest

from konik.api.pb.queries_pb2 import SearchWfRunRequest, WfRunIdList
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.sdk import sleep, spawn, workflow
from konik.statemachine import limits
from konik.testing import Cluster
from tests.earlier_versions import cluster_of_version, sdk_of_any_version

HOUR = timedelta(hours=1)


@workflow
def grandchild() -> None:
    sleep(HOUR)


@workflow
def child() -> None:
    grandchild()


@workflow
def spawned() -> None:
    pass


@workflow(retention=timedelta(days=7))
def retained() -> None:
    pass


@workflow
def parent() -> None:
    spawn(spawned)
    retained()
    child()


def left(cluster):
    def has_run(flow):
        return cluster.engine.get("SearchWfRun", SearchWfRunRequest(wf_spec_name=flow.name), WfRunIdList).results

    cluster.skip(timedelta(seconds=1))
    return [flow.name for flow in (parent, child, grandchild, spawned, retained) if has_run(flow)]


@pytest.mark.parametrize("hours", [0, 1], ids=["live", "finished"])
@pytest.mark.parametrize("batch", [3, limits.DELETED_PER_TRANSACTION_MAX])
def test_awaited_children_go_with_their_parent(hours, batch, monkeypatch):
    monkeypatch.setattr(limits, "DELETED_PER_TRANSACTION_MAX", batch)
    cluster = Cluster(parent)
    run = cluster.start(parent)
    cluster.skip(hours * HOUR)
    cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=run.id))
    assert left(cluster) == ["spawned", "retained"]


def test_a_bulk_deletion_takes_them_too():
    cluster = Cluster(parent)
    cluster.start(parent)
    cluster.skip(2 * HOUR)
    cluster.sync_client().delete_runs(parent, status="completed", until=cluster.now)
    assert left(cluster) == ["spawned", "retained"]


def test_an_entry_of_the_last_release_leaves_them():
    cluster = cluster_of_version(7)
    with sdk_of_any_version():
        cluster.deploy(parent)
        cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=cluster.start(parent).id))
    assert left(cluster) == ["child", "grandchild", "spawned", "retained"]


def test_a_replaced_run_takes_its_finished_children_with_it():
    cluster = Cluster(parent)
    cluster.start(parent.options(id="a"))
    cluster.skip(HOUR)
    cluster.start(parent.options(id="a", if_exists="replace"))
    assert [run.status for run in cluster.runs(grandchild)] == ["RUNNING"]
