"""A new limit does not count the runs of earlier versions, so whatever registers it warns while they are live."""

from datetime import timedelta

import pytest

from konik.sdk import Limit, sleep, task, workflow
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration.workflows import register_served
from konik.testing import Cluster
from konik.testing.client import EngineClient

DAY = timedelta(days=1)
crm = Limit("crm", concurrent=1)


@task
def sync() -> None:
    pass


@task(name="sync", limit=crm)
def limited_sync() -> None:
    pass


@task(limit=crm)
def report() -> None:
    pass


@workflow
def visit() -> None:
    sleep(DAY)
    sync()


@workflow(name="visit")
def with_limited_task() -> None:
    sleep(DAY)
    limited_sync()


@workflow(name="visit")
def with_block() -> None:
    sleep(DAY)
    with crm:
        sync()


@workflow(name="visit")
def with_new_task() -> None:
    sleep(DAY)
    sync()
    report()


@pytest.fixture
def cluster():
    (cluster := Cluster(visit)).start(visit)
    return cluster


@pytest.mark.parametrize("way", ["register", "deploy"])
@pytest.mark.parametrize(("new", "action"), [(with_limited_task, "call sync"), (with_block, "continue")])
def test_new_code_names_the_runs_that_lack_its_limit(cluster, way, new, action, caplog):
    getattr(cluster.sync_client(), way)(new)
    assert f"live runs of visit 0.0 {action} without the limit crm" in caplog.text


def test_a_deploy_from_now_on_warns_too(cluster, caplog):
    cluster.deploy(with_limited_task, from_now_on=True)
    assert "call sync without the limit crm, so it can be exceeded until they switch" in caplog.text


@pytest.mark.parametrize("from_now_on", [False, True])
def test_a_rollback_that_restores_a_limit_warns_too(from_now_on, caplog):
    cluster = Cluster(with_limited_task)
    cluster.deploy(visit)
    cluster.start(visit)
    cluster.sync_client().rollback(visit, from_now_on=from_now_on)
    assert "live runs of visit 0.1 call sync without the limit crm" in caplog.text


def test_runs_that_are_migrated_cause_no_warning(cluster, caplog):
    cluster.deploy(with_limited_task, migrate=True)
    assert "crm" not in caplog.text


def test_runs_that_have_finished_cause_no_warning(cluster, caplog):
    cluster.skip(DAY)
    cluster.deploy(with_limited_task)
    assert "crm" not in caplog.text


def test_the_limit_of_a_task_that_live_runs_never_call_causes_no_warning(cluster, caplog):
    cluster.deploy(with_new_task)
    assert "crm" not in caplog.text


@pytest.mark.parametrize(("delay", "warnings"), [(DAY, 1), (None, 0)])
def test_the_first_worker_with_a_new_limit_warns_of_unfinished_jobs(delay, warnings, caplog):
    cluster = Cluster(sync)
    cluster.start(sync.options(delay=delay))
    for _ in range(2):
        run_blocking(register_served(EngineClient(cluster.engine), [limited_sync]))
    assert caplog.text.count("Jobs of sync that were started without the limit crm") == warnings
