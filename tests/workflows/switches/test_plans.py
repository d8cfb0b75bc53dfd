"""The plan of a switch is computed before the log. Replicas check it, store it and carry it out."""

from dataclasses import replace
from typing import Annotated
from unittest.mock import patch

import msgspec
import pytest

from konik.api.pb.bulk_migration_pb2 import SwitchRule
from konik.api.pb.internal_pb2 import PutSwitchPlan
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import Var, reveal, sleep, workflow
from konik.statemachine import version
from konik.statemachine.commands import switch_plans as planning
from konik.statemachine.moves.analysis.rounds.carry import Setup
from konik.statemachine.moves.analysis.rounds.loops import Version
from konik.statemachine.moves.switch import plans as switch_plans
from konik.statemachine.storage import keys
from tests.workflows.retracing.library import DAY, charge, deploy, note
from tests.workflows.switches.subscriptions import charged, costing, from_now_on, obstacles, with_points

pytestmark = pytest.mark.slow


def start_revision(cluster, revision):
    """Returns the obstacles of a new run of an old version."""
    request = RunWfRequest(wf_spec_name="flow", major_version=0, revision=revision)
    id = cluster.engine.call("RunWf", request, WfRun).id
    cluster.skip(0 * DAY)
    return cluster.engine.get("GetWfRun", id, WfRun).pending_switch.obstacles


def plans(cluster):
    return len(list(cluster.engine.view.scan(keys.SWITCH_PLAN, keys.after(keys.SWITCH_PLAN))))


def test_apply_compares_no_versions(started, monkeypatch):
    cluster, run = started(costing(10))
    machine = cluster.engine.machine

    def apply(*arguments, apply=machine.apply):
        machine.replaced()
        with patch.object(Version, "__init__", side_effect=AssertionError("`apply` analyses a version")):
            yield from apply(*arguments)

    monkeypatch.setattr(machine, "apply", apply)
    from_now_on(cluster, with_points())
    run.set(price=7)
    assert charged(cluster) == [7]
    deploy(cluster, with_points(50))
    assert cluster.migrate("flow", dry_run=True).moved == cluster.migrate("flow").moved == 1
    deploy(cluster, with_points(70))
    run.rewind(to=charge)
    assert (run.variables["points"], run.variables["total"]) == (51, 17)


def instalments(count):
    def invoice():
        for _ in range(count):
            charge(120 // count)
            sleep(DAY)

    return invoice


def test_another_number_of_instalments_needs_a_consent(started):
    def in_four_parts():
        for _ in range(4):
            charge(30)  # No line has its old text.
            sleep(DAY)

    cluster, run = started(instalments(12))
    from_now_on(cluster, in_four_parts)
    assert (charged(cluster), obstacles(run)) == ([10], ["reset:charge"])


def repriced():
    for _ in range(4):
        charge(30)
        sleep(DAY)


def with_rule_of_version_4(started, active=version.KNOWN):
    cluster, run = started(instalments(12))
    deploy(cluster, repriced)
    cluster.engine.view.put(version.KEY, keys.number(version.SWITCHES.version))
    cluster.engine.call("PutSwitchRule", SwitchRule(wf_spec_id={"name": "flow", "revision": 1}))
    cluster.engine.view.put(version.KEY, keys.number(active))
    return cluster, run


@pytest.mark.parametrize(("active", "consents"), [(5, ["reset:charge"]), (6, [])])
@pytest.mark.usefixtures("any_version")
def test_a_rule_of_version_4_keeps_its_verdict_unless_version_5_sets_it_again(started, active, consents):
    cluster, run = with_rule_of_version_4(started, active)
    assert (plans(cluster), charged(cluster, 2)) == (0, [30, 30])
    cluster.migrate("flow", from_now_on=True)
    run.rewind(to=charge)
    assert [each.consent for each in start_revision(cluster, 0)] == consents


@pytest.mark.parametrize("target", [instalments(6), repriced], ids=["other code", "the same code again"])
def test_the_verdict_of_version_4_does_not_pass_a_deploy_of_other_code(started, target):
    cluster, run = with_rule_of_version_4(started)
    deploy(cluster, instalments(6))
    from_now_on(cluster, target)
    assert (charged(cluster), obstacles(run)) == ([10], ["reset:charge"])


def test_the_consent_gives_the_switch_that_version_4_made_unasked(started):
    cluster, _ = started(instalments(12))
    cluster.deploy(workflow(name="flow")(repriced), from_now_on=True, accept=["reset:charge"])
    assert charged(cluster, 2) == [30, 30]


def test_only_the_plans_of_the_rule_outlast_a_deploy(started):
    cluster, _ = started(costing(10))
    for cents in (11, 12):
        from_now_on(cluster, costing(cents))
    deploy(cluster, costing(13))
    assert plans(cluster) == 2
    cluster.undeploy("flow", "0.2")
    assert plans(cluster) == 0


def test_an_old_version_gets_a_plan_only_when_it_has_runs(started, monkeypatch):
    monkeypatch.setattr(planning, "RECENT_VERSIONS_MAX", 0)
    cluster, _ = started(costing(10))
    deploy(cluster, costing(11))
    from_now_on(cluster, costing(12))
    late = start_revision(cluster, 1)
    assert sorted(charged(cluster)) == [11, 12]
    assert "no plan is stored" in late[0].text
    cluster.migrate("flow", from_now_on=True)
    assert charged(cluster) == [12, 12]


def test_a_first_value_that_can_have_read_a_set_variable_is_kept_too(started):
    def with_trial(cents):
        def subscription(seats: int = 1):
            fee = seats * cents
            sleep(DAY)
            price = seats * cents
            while True:
                charge(price + fee)
                sleep(DAY)

        return subscription

    cluster, run = started(with_trial(10))
    run.set(seats=3)
    assert charged(cluster) == [40]
    from_now_on(cluster, with_trial(12))
    assert charged(cluster) == [42]


def secret():
    pin: Annotated[str, Var(masked=True)] = reveal("1234")
    count = 0
    while pin:
        count += charge(1)
        sleep(DAY)


def public():
    text = ""
    while True:
        note(text)
        sleep(DAY)


def test_replicas_refuse_a_wrong_plan(started):
    cluster, _ = started(secret)
    (spec,) = cluster.sync_client().deploy(workflow(name="flow")(public), force=True)
    survey = PutSwitchPlan(migrate={"wf_spec_id": spec.id, "from_now_on": True})
    request = cluster.engine.get(planning.METHOD, survey, PutSwitchPlan)
    compared = switch_plans.decoded(request.plan)
    ((head, loop),) = compared.loops.items()
    for problem, fields in {
        "lose its mask": {"renamed": {"text": "pin"}},
        "another type": {"renamed": {"text": "count"}},
        "without unbinding": {"renamed": {"text": "other"}},
        "does not exist": {"target": "nowhere"},
        "is invalid": {"setup": Setup(('["unknown"]',), (), {})},
        "does not list": {"setup": Setup(('["at",5]',), (), {})},
        "cannot be read": {"target": 5},
        "at most": {"source": "x" * 2**20},
    }.items():
        compared.loops[head] = replace(loop, carry=replace(loop.carry, **fields))
        request.plan.comparison = msgspec.json.encode(compared)
        assert problem in cluster.engine.refusal(planning.METHOD, request).message
    request.plan.fingerprints[1] = "other code"
    assert "try again" in cluster.engine.refusal(planning.METHOD, request).message
    assert plans(cluster) == 0
