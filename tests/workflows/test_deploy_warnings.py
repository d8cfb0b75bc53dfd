"""What a deploy or a registration reports or refuses, apart from the types of live runs."""

import pytest

from konik.sdk import DeployError, PermissionDenied, workflow
from konik.sdk.admin.roles import ROLES
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration.workflows import register_workflows
from konik.testing import Cluster
from konik.testing.client import EngineClient
from tests.security.principals import act_with
from tests.workflows.editable_sources import APPENDED, DAILY, INSERTED, TYPES
from tests.workflows.shop import edited, release
from tests.workflows.switches.periods import chain, in_advance, in_arrears, repriced, started

REVIEW = """
decided = Event("decided", Action)

@task
def prepare(count: int) -> float:
    return 1 / count

@workflow
def review(count: int) -> str:
    prepare(count)
    ask(Scope, group="staff")
    return decided.wait("o-1").name
"""


@pytest.fixture
def load(tmp_path):
    return lambda *pairs: release(edited(TYPES + REVIEW, *pairs), tmp_path).review


def register(cluster, flow):
    return run_blocking(flow.register(EngineClient(cluster.engine)))


def test_a_registration_is_refused_if_a_restart_would_repeat_a_step():
    cluster = started(chain(in_arrears))
    with pytest.raises(DeployError, match="charge now comes before the wait"):
        register(cluster, chain(in_advance))
    assert register(cluster, chain(repriced)).id.revision == 1


def test_a_registration_is_refused_if_a_schedule_no_longer_fits(load):
    cluster = Cluster(old := load())
    cluster.start(old.every(DAILY, id="daily"), 1)
    register(cluster, load(("review(count: int", "review(count: int, reason: str = ''")))
    with pytest.raises(DeployError, match="the schedule daily could no longer start review"):
        register(cluster, load(("review(count: int", "review(count: int, reason: str")))


def test_a_failed_run_that_would_misread_an_event_refuses_the_deploy(load):
    cluster = Cluster(old := load(), retries=False)
    assert cluster.start(old, 0).status == "ERROR"
    cluster.deploy(load(('decided.wait("o-1").name', '"decided"')))
    with pytest.raises(DeployError, match=r"failed runs of review 0\.0: Action\.REFUND would arrive"):
        cluster.deploy(load(INSERTED))


@pytest.mark.parametrize("pair", [APPENDED, ("region: str", "region: str\n    reason: str")], ids=["event", "form"])
def test_a_deploy_warns_of_failed_runs_that_a_rescue_would_bring_back(load, pair, caplog):
    cluster = Cluster(old := load(), retries=False)
    assert cluster.start(old, 0).status == "ERROR"
    cluster.deploy(load(("1 / count", "2 / count"), ("o-1", "o-2")))
    assert "failed runs" not in caplog.text
    cluster.deploy(load(pair))
    assert "incompatibly for failed runs of review 0.0" in caplog.text


@pytest.mark.parametrize("readable", [[], ["ACL_WORKFLOW", "ACL_TASK", "ACL_USER_TASK"]])
def test_a_caller_who_may_not_check_registers_only_by_force(load, readable):
    cluster = Cluster(load())
    acls = [{"resources": [each], "allowed_actions": ["READ"]} for each in readable]
    act_with(cluster, *acls, {"resources": ["ACL_ALL_RESOURCES"], "allowed_actions": ["WRITE_METADATA"]})
    with pytest.raises(PermissionDenied, match="cannot be checked"):
        register(cluster, load(APPENDED))
    (spec,) = run_blocking(register_workflows(EngineClient(cluster.engine), [load(APPENDED).compiled], force=True))
    assert spec.id.revision == 1


def test_the_deployer_role_has_the_permissions_of_the_check(load):
    cluster = Cluster(old := load())
    cluster.start(old, 1)
    act_with(cluster, *ROLES["deployer"].acls.acls)
    with pytest.raises(DeployError, match="would arrive"):
        cluster.deploy(load(INSERTED))
    assert register(cluster, load(("o-1", "o-2"))).id.revision == 1


def family(price):
    @workflow
    def child() -> int:
        return price

    @workflow
    def parent() -> int:
        return child()

    return parent


def test_a_parent_that_brings_an_older_child_does_not_undo_the_childs_deploy(caplog):
    cluster = Cluster(old := family(1))
    cluster.deploy(*family(2).compiled.children)
    register(cluster, old)
    assert "child 0.0, and the current version stays 0.1" in caplog.text
    with pytest.raises(DeployError, match=r"child 0\.1 with the older code of 0\.0"):
        cluster.deploy(old)
    cluster.deploy(*old.compiled.children, old)
    assert cluster.start(old).result == 1


def test_a_parent_takes_back_the_child_that_it_has_brought():
    cluster = Cluster(old := family(1))
    cluster.deploy(family(2))
    cluster.deploy(old)
    assert cluster.start(old).result == 1
