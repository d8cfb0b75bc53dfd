"""The workers and deploys of several programs declare one limit."""

from datetime import timedelta
from weakref import WeakValueDictionary

import pytest

from konik.api.pb.limits_pb2 import PutLimitRequest
from konik.sdk import DeployError, Limit, Rate, task, workflow
from konik.sdk.client import standalone
from konik.sdk.client.deployment import jobs
from konik.sdk.language import primitives, tasks
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration.workflows import register_served
from konik.testing import Cluster
from konik.testing.client import EngineClient
from tests.earlier_versions import activate
from tests.security.principals import act_with


def with_option(name, **settings):
    @task(name=name, limit=Limit("smtp", **settings))
    def send() -> None:
        print(end="")

    return send


def with_block(name, **settings):
    smtp = Limit("smtp", **settings)

    @task(name=name)
    def send() -> None:
        with smtp:
            print(end="")

    return send


each_kind = pytest.mark.parametrize("limited", [with_option, with_block])


@pytest.fixture
def cluster():
    return Cluster()


@pytest.fixture
def serve(cluster, monkeypatch):
    """Starts a worker, and returns the limit's count. The next program does not have its code."""

    def start(*served):
        try:
            run_blocking(register_served(EngineClient(cluster.engine), served))
        finally:
            monkeypatch.setattr(tasks, "_DEFINED", WeakValueDictionary())
            monkeypatch.setattr(primitives, "_CALLEES", WeakValueDictionary())
        return cluster.sync_client().limit("smtp").concurrent

    return start


@each_kind
def test_a_worker_changes_a_limit_only_if_its_program_has_all_users(serve, limited):
    assert [serve(limited("mail", concurrent=count)) for count in (2, 1)] == [2, 1]
    with pytest.raises(DeployError, match="task:news declares .*concurrent=50.*concurrent=1 for task:mail"):
        serve(limited("news", concurrent=50))
    with pytest.raises(DeployError, match="settings differ"):
        serve(limited("mail", concurrent=3), limited("news", concurrent=4))
    assert serve(limited("mail", concurrent=3), limited("news", concurrent=3)) == 3
    program = [limited("mail", concurrent=4), limited("news", concurrent=4)]
    assert [serve(served) for served in program] == [4, 4]


@each_kind
def test_a_forced_deploy_changes_it_and_the_old_code_of_the_others_still_starts(cluster, serve, limited, caplog):
    serve(limited("mail", concurrent=1), limited("news", concurrent=1))
    client, new = EngineClient(cluster.engine), limited("news", concurrent=5)
    changes = run_blocking(jobs.plan(client, [new], ()))
    assert "concurrent=1 for task:mail" in changes[0].refusals[0]
    run_blocking(jobs.deploy(client, changes))
    assert serve(new) == serve(limited("mail", concurrent=1)) == 5
    assert "keeps concurrent=5 for task:news" in caplog.text


@each_kind
def test_a_workflow_and_the_job_of_another_program_must_agree(cluster, serve, limited):
    serve(limited("mail", concurrent=1))
    step = limited("step", concurrent=7)

    @workflow
    def flow() -> None:
        step()

    with pytest.raises(DeployError, match="concurrent=1 for task:mail"):
        cluster.deploy(flow)
    cluster.deploy(flow, force=True)
    assert serve(limited("step", concurrent=8)) == 7  # The deploy of its workflow follows.
    with pytest.raises(DeployError, match="concurrent=7 for flow"):
        serve(limited("mail", concurrent=2))


def test_an_unchanged_rate_that_becomes_strict_contradicts_nobody(cluster, serve):
    rate = Rate(5, timedelta(seconds=1))
    serve(with_option("mail", rate=Rate(5, rate.per, burst=1)))
    activate(cluster, 7)
    cluster.engine.call("PutLimit", PutLimitRequest(name="smtp", settings={"rate": {"count": 5, "period_ms": 1000}}))
    activate(cluster, 8)
    serve(with_option("news", rate=rate))
    assert cluster.sync_client().limit("smtp").rate == rate


@task
def greet() -> None:
    print(end="")


def start_with(cluster, client=None, **settings):
    """Prepares a start as a new process does, or with `client` as a running one."""
    started = greet.options(limit=Limit("smtp", **settings))
    run_blocking(standalone.prepare(client or EngineClient(cluster.engine), started))


@pytest.mark.parametrize("is_same_process", [False, True])
@pytest.mark.parametrize("actions", [["ALL_ACTIONS"], ["READ", "RUN"]])
def test_a_start_with_other_settings_is_refused(cluster, is_same_process, actions):
    client = EngineClient(cluster.engine) if is_same_process else None
    start_with(cluster, client, concurrent=5)
    act_with(cluster, {"resources": ["ACL_ALL_RESOURCES"], "allowed_actions": actions})
    start_with(cluster, client, concurrent=5)
    with pytest.raises(DeployError, match="smtp with concurrent=2, but the cluster has concurrent=5.*konik limit set"):
        start_with(cluster, client, concurrent=2)
    assert cluster.sync_client().limit("smtp").concurrent == 5


def test_an_override_lets_old_and_new_starts_continue(cluster):
    api = cluster.sync_client()
    start_with(cluster, concurrent=5)
    api.set_limit("smtp", concurrent=0)
    start_with(cluster, concurrent=2)
    with pytest.raises(DeployError, match="a strict rate of 1"):
        start_with(cluster, concurrent=5, rate=Rate(1, timedelta(seconds=1)))
    api.set_limit("smtp", concurrent=2)
    for count in (2, 5):
        start_with(cluster, concurrent=count)
    api.set_limit("smtp", reset=True)
    assert api.limit("smtp").concurrent == 2


@each_kind
@pytest.mark.parametrize("is_called", [False, True])
def test_deployed_code_decides_the_settings_of_a_start(cluster, serve, limited, is_called):
    step = limited("step", concurrent=7)

    @workflow
    def flow() -> None:
        step()

    cluster.deploy(flow) if is_called else serve(step)
    start_with(cluster, concurrent=2)
    assert cluster.sync_client().limit("smtp").concurrent == 7
