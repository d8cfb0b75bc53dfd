"""What needs the permission REPAIR, and what a cluster does with it and with holds before version 3."""

import pytest

from konik.api.pb.ids_pb2 import WfSpecId
from konik.api.pb.incidents_pb2 import ResolveIncidentRequest
from konik.api.pb.internal_pb2 import RaiseVersion
from konik.api.pb.node_run_pb2 import Repair
from konik.api.pb.runs_pb2 import FailWfRunRequest, RetryCompensationsRequest
from konik.api.pb.security_pb2 import PutPrincipalRequest
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk import FailedPrecondition, PermissionDenied
from konik.statemachine.rejection import Code
from konik.testing.engine import Engine, Refused
from tests.engine.python import specs
from tests.engine.workshop import Cluster as Workshop
from tests.workflows.held_failures import Desk, bank, compensations, owing, saga


def principal(*actions, name=""):
    acl = {"resources": ["ACL_WORKFLOW"], "allowed_actions": actions, "name": name}
    of_worker = {"resources": ["ACL_TASK"], "allowed_actions": ["ALL_ACTIONS"]}  # The test kit's worker has her name.
    return PutPrincipalRequest(id="ada", per_tenant_acls={"default": {"acls": [acl, of_worker]}}, overwrite=True)


def act_as(desk, *actions, name=""):
    desk.engine.principal = "anonymous"
    desk.engine.call("PutPrincipal", principal(*actions, name=name))
    desk.engine.principal = "ada"


ACTIONS = {
    "fail": (saga, lambda desk: desk.kit.fail()),
    "fail the incident": (saga, lambda desk: desk.fail_incident(*desk.incidents(saga))),
    "repair the incident": (saga, lambda desk: desk.repair_incident(*desk.incidents(saga), migrate=True)),
    "retry compensations": (owing, lambda desk: desk.kit.rescue(compensations=True)),
    "retry their incident": (owing, lambda desk: desk.rescue_incident(compensations(desk))),
    "skip their incident": (owing, lambda desk: desk.rescue_incident(compensations(desk), skip=True)),
    "dismiss their incident": (owing, lambda desk: desk.abort_incident(compensations(desk))),
}


@pytest.mark.parametrize("name", ACTIONS)
def test_an_action_that_changes_what_is_undone_needs_repair_for_its_workflow(name):
    flow, action = ACTIONS[name]
    desk = Desk(flow)
    for actions, workflow_name in ((("READ", "RUN", "WRITE_METADATA"), flow.name), (("READ", "RUN", "REPAIR"), "x")):
        act_as(desk, *actions, name=workflow_name)
        with pytest.raises(PermissionDenied, match="Missing permissions"):
            action(desk)
    act_as(desk, "READ", "RUN", "REPAIR", name=flow.name)
    action(desk)


def test_a_deploy_that_may_not_migrate_says_that_it_has_deployed():
    desk = Desk(saga)
    request = principal("READ", "RUN", "WRITE_METADATA")
    request.per_tenant_acls["default"].acls[0].ClearField("name")
    desk.engine.call("PutPrincipal", request)
    desk.engine.principal = "ada"
    with pytest.raises(PermissionDenied, match="the new code is deployed, but its runs were not migrated: Missing"):
        desk.deploy(saga, migrate=True)


def test_retrying_a_held_step_needs_only_the_permission_to_run():
    desk = Desk(saga)
    act_as(desk, "READ", "RUN")
    desk.fix()
    desk.kit.rescue()
    assert desk.kit.result == 1


def test_the_failed_compensations_of_one_run_are_retried_as_the_same_calls():
    desk = Desk(owing)
    other = desk.start(owing)
    keys = bank.keys[:2]
    desk.fix()
    desk.kit.rescue(compensations=True)
    assert (desk.kit.read().compensations_failed, other.read().compensations_failed) == (0, 2)
    assert (sorted(bank.keys[4:]), desk.incident_runs(compensations(desk))) == (sorted(keys), [other.id.id])
    assert [each.kind for node_run in desk.kit._node_runs() for each in node_run.repairs] == [Repair.RESCUE] * 2
    with pytest.raises(FailedPrecondition, match="WfRun run has no failed compensation"):
        desk.kit.rescue(compensations=True)


def test_repair_cannot_be_granted_before_version_3():
    engine = Engine(active_version=2)
    with pytest.raises(Refused, match="Principal ada: 1000 is no ACLAction"):
        engine.call("PutPrincipal", principal("REPAIR"))
    engine.call("konik.RaiseVersion", RaiseVersion(version=3))
    engine.call("PutPrincipal", principal("REPAIR"))


def test_version_2_knows_neither_the_option_nor_its_actions():
    engine = Workshop(active_version=2)
    engine.call("PutWfSpec", spec := specs.Spec([], name="held").request())
    spec.retention_policy.seconds_holding_failures = 60
    stored = engine.get("GetWfSpec", WfSpecId(name="held"), WfSpec)
    assert engine.call("PutWfSpec", spec, WfSpec).retention_policy == stored.retention_policy
    for request in (FailWfRunRequest(), RetryCompensationsRequest()):
        assert engine.answer(request.DESCRIPTOR.name.removesuffix("Request"), request).code is Code.UNIMPLEMENTED
    for action in ({"action": "FAIL"}, {"action": "REPAIR", "repair": {"rewind": {"position": 1}}}):
        refusal = engine.answer("ResolveIncident", ResolveIncidentRequest(wf_spec_name="held", id="1", **action))
        assert refusal.message == "action must be RESCUE, SKIP or ABORT"
