"""An unchanged deploy or a restart writes no log entry, and gives what its commands would have given."""

import pytest

from konik.api.pb.ids_pb2 import TaskDefId
from konik.api.pb.metadata_requests_pb2 import DeleteTaskDefRequest, PutWfSpecRequest
from konik.api.pb.registrations_pb2 import Registration, UnchangedDefinition
from konik.api.pb.security_pb2 import PutPrincipalRequest
from konik.sdk import KonikError
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration import unchanged
from konik.sdk.registration.tasks import is_stub
from konik.sdk.registration.workflows import register_served
from konik.statemachine import version
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import DEFINITIONS
from konik.testing import Cluster
from konik.testing.client import EngineClient
from konik.testing.engine import Engine, Refused
from tests.workflows.shop import edited, release

PROGRAM = """\
from dataclasses import dataclass
from datetime import timedelta

from konik.sdk import Event, Limit, ask, struct, task, workflow

paid = Event("paid", str)
bank = Limit("bank", concurrent=2)


@struct
@dataclass
class Order:
    cents: int


@dataclass
class Approval:
    is_given: bool


@task(name="charge", limit=bank, retries=1)
def charge(order: Order) -> int:
    return order.cents


@task(name="ship")
def ship(cents: int) -> int: ...


@workflow
def price(cents: int) -> int:
    return cents - 30


@workflow(retention=timedelta(days=3))
def buy(order: Order) -> int:
    paid.wait("key")
    ask(Approval, group="clerks")
    return ship(price(charge(order)))
"""

EDITS = {
    "nothing": ("bank", "bank"),
    "a child": ("- 30", "- 10"),
    "a comment": ('    paid.wait("key")', '    # It can take days.\n    paid.wait("key")'),
    "the retention": ("days=3", "days=4"),
    "a limit": ("concurrent=2", "concurrent=3"),
    "an option": ("retries=1", "retries=2"),
    "a form": ("is_given: bool", 'is_given: bool\n    note: str = ""'),
}


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("releases")


@pytest.fixture(scope="module")
def program(folder):
    return release(PROGRAM, folder)


def deploy(cluster, program):
    return run_blocking(EngineClient(cluster.engine).deploy(program.buy, force=True))


def restart(cluster, program):
    client = EngineClient(cluster.engine)
    revisions = run_blocking(register_served(client, [task for task in program.buy.tasks if not is_stub(task)]))
    return revisions, run_blocking(program.buy.register(client))


def roll_back(cluster, _):
    return cluster.rollback("buy", force=True)


def delete_task(cluster, _):
    cluster.engine.call("DeleteTaskDef", DeleteTaskDefRequest(id=TaskDefId(name="charge"), force=True))


def may_not_write(resource):
    def restrict(cluster, _):
        resources = {"ACL_WORKFLOW", "ACL_TASK", "ACL_STRUCT", "ACL_USER_TASK", "ACL_EXTERNAL_EVENT"}
        acls = [
            {"resources": sorted(resources), "allowed_actions": ["READ"]},
            {"resources": sorted(resources - {resource}), "allowed_actions": ["WRITE_METADATA"]},
        ]
        cluster.engine.call("PutPrincipal", PutPrincipalRequest(id="ada", per_tenant_acls={"default": {"acls": acls}}))
        cluster.engine.principal = "ada"

    return restrict


def history(steps, caplog):
    """Returns the result, the log messages and the stored definitions after each step."""
    cluster, found = Cluster(), []
    for step, program in steps:
        caplog.clear()
        try:
            result = step(cluster, program)
        except KonikError as error:
            result = repr(error)
        stored = {key: value for key, value in cluster.engine.view.items() if key.startswith(tuple(DEFINITIONS))}
        found.append((result, caplog.messages, stored))
    return found


def assert_like_the_commands(steps, caplog, monkeypatch):
    """Returns the history."""

    async def always_changed(*_):
        return None

    skipping = history(steps, caplog)
    monkeypatch.setattr(unchanged, "response", always_changed)
    assert skipping == history(steps, caplog)
    return skipping


def test_an_unchanged_deploy_and_a_restart_write_no_log_entry(program):
    cluster = Cluster()
    first = deploy(cluster, program), restart(cluster, program)
    index, state = cluster.engine.index, cluster.engine.view.snapshot()
    assert (deploy(cluster, program), restart(cluster, program)) == first
    assert (cluster.engine.index, cluster.engine.view.snapshot()) == (index, state)


@pytest.mark.slow
@pytest.mark.parametrize("edit", EDITS)
def test_deploys_restarts_and_a_rollback_give_what_their_commands_give(edit, program, folder, caplog, monkeypatch):
    new = release(edited(PROGRAM, EDITS[edit]), folder)
    steps = [(deploy, program), (restart, program), (deploy, new), (restart, program), (restart, new), (deploy, new)]
    steps += [(roll_back, None), (restart, new), (deploy, new), (deploy, program), (restart, new)]
    assert_like_the_commands(steps, caplog, monkeypatch)


@pytest.mark.slow
@pytest.mark.parametrize("action", [deploy, restart])
@pytest.mark.parametrize("resource", ["WORKFLOW", "TASK", "STRUCT", "USER_TASK", "EXTERNAL_EVENT"])
def test_an_unchanged_definition_still_needs_its_permission(action, resource, program, caplog, monkeypatch):
    steps = [(deploy, program), (restart, program), (may_not_write(f"ACL_{resource}"), None), (action, program)]
    assert "PermissionDenied" in assert_like_the_commands(steps, caplog, monkeypatch)[-1][0]


@pytest.mark.parametrize("action", [deploy, restart])
def test_a_deleted_task_is_registered_again(action, program, caplog, monkeypatch):
    steps = [(deploy, program), (restart, program), (delete_task, None), (action, program)]
    assert_like_the_commands(steps, caplog, monkeypatch)


def is_unchanged(engine, **request):
    return engine.get("GetUnchangedDefinition", Registration(**request), UnchangedDefinition).HasField("response")


def test_a_stored_version_is_not_unchanged_if_its_command_would_be_refused(program):
    cluster, sent = Cluster(), []
    cluster.engine.adapt = lambda request: sent.append(request) or request
    deploy(cluster, program)
    request = [request for request in sent if isinstance(request, PutWfSpecRequest)][-1]
    assert is_unchanged(cluster.engine, wf_spec=request)
    delete_task(cluster, program)
    assert not is_unchanged(cluster.engine, wf_spec=request)
    with pytest.raises(Refused, match="nonexistent TaskDef charge"):
        cluster.engine.call("PutWfSpec", request)


def test_a_command_that_was_only_tried_leaves_nothing_behind(program):
    cluster = Cluster()
    deploy(cluster, program)
    state, plans = cluster.engine.view.snapshot(), cluster.engine.machine._transactions.plans._cached
    cached = dict(plans)
    job = {"task": {"task_def_id": {"name": "ship"}}, "inputs": [{"name": "cents"}], "is_named": True}
    assert not is_unchanged(cluster.engine, standalone_task=job)
    assert cluster.engine.view.snapshot() == state
    assert plans == cached


def test_nothing_is_unchanged_until_an_upgrade_is_finished():
    engine = Engine(active_version=version.KNOWN - 1)
    engine.call("PutWorkflowEventDef", Registration(workflow_event_def={"name": "late"}).workflow_event_def)
    assert not is_unchanged(engine, workflow_event_def={"name": "late"})
    engine.view.put(version.KEY, keys.number(version.KNOWN))
    assert is_unchanged(engine, workflow_event_def={"name": "late"})
