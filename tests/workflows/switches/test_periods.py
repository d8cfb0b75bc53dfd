"""Changes from now on where a period spans several runs: child workflows, and chains of restarts."""

import pytest

from konik.api.pb.bulk_migration_pb2 import SwitchRule
from konik.api.pb.queries_pb2 import SearchWfRunRequest, WfRunIdList
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk.errors import DeployError, PermissionDenied
from konik.sdk.resources.switches import CHANGED_CHILDREN_MAX
from konik.statemachine.limits import admission
from konik.testing import Cluster
from konik.testing.engine import Refused
from tests.durations import DAY
from tests.samples import sample
from tests.security.principals import act_with
from tests.workflows.switches.periods import (
    CROSSINGS,
    chain,
    chain_in_advance,
    in_advance,
    in_arrears,
    loop,
    once,
    only_waits,
    repriced,
    started,
)

pytestmark = pytest.mark.slow


def charges(cluster):
    cluster.skip(2 * DAY)
    return [call[1] for call in cluster.calls]


@pytest.mark.parametrize(("old", "new", "consent"), sample(CROSSINGS.values(), every=3), ids=CROSSINGS)
def test_a_step_that_crosses_a_wait_refuses_the_deploy_without_a_consent(old, new, consent):
    cluster = started(old)
    report = cluster.deploy(new, from_now_on=True, dry_run=True)
    assert report.moved == 0 and f"(--accept {consent})" in str(report)
    with pytest.raises(DeployError, match=consent):
        cluster.deploy(new, from_now_on=True)
    assert cluster.sync_client().deploy(old)[0].id.revision == 0
    assert charges(cluster) == charges(started(old))
    report = cluster.deploy(new, from_now_on=True, accept=[consent])
    assert (report.moved, report.stayed) == (1, 0)
    assert cluster.deploy(new, from_now_on=True).stayed == 0


def test_a_later_switch_and_a_rollback_need_the_consent_too():
    old, new, consent = CROSSINGS["in a child"]
    (cluster := started(old)).deploy(new)
    with pytest.raises(DeployError, match=consent):
        cluster.migrate(new, from_now_on=True)
    cluster.migrate(new, from_now_on=True, accept=[consent])
    cluster.skip(DAY)
    with pytest.raises(DeployError, match="skip:charge"):
        cluster.rollback(old, from_now_on=True)
    assert cluster.sync_client().deploy(new)[0].id.revision == 1


@pytest.mark.parametrize(
    ("old", "new", "line"),
    [
        (loop(once(in_arrears)), loop(once(repriced)), "period: 1 run needs no switch"),
        (once(loop(in_arrears)), once(loop(repriced)), "period: 1 run needs no switch"),
        (loop(in_arrears), loop(once(repriced)), "billing: 1 run takes the new code at the next round"),
        (chain(in_arrears), chain(repriced), "billing: 1 run takes the new code at the next `restart`"),
        (chain(once(in_arrears)), chain(once(repriced)), "period: 1 run needs no switch"),
    ],
)
def test_no_run_stays_if_the_next_period_has_the_new_price(old, new, line):
    cluster = started(old)
    planned = cluster.deploy(new, from_now_on=True, dry_run=True)
    assert cluster.deploy(new, from_now_on=True) == planned
    assert (planned.stayed, charges(cluster)[-1]) == (0, 2)
    assert line in str(planned) and "because" not in str(planned)


def test_a_run_stays_if_its_own_code_has_changed_and_nothing_repeats_it():
    cluster = started(once(once(in_arrears), "order"))
    assert cluster.deploy(once(once(repriced), "order"), from_now_on=True).stayed == 1


def test_an_unchanged_workflow_is_not_in_the_report():
    cluster = started(loop(in_arrears))
    cluster.deploy(only_waits)
    cluster.start(only_waits)
    report = cluster.deploy(loop(repriced), only_waits, from_now_on=True)
    assert [each.workflow for each in report.groups] == ["billing"]


@pytest.mark.parametrize(("old", "new", "consent"), sample(CROSSINGS.values(), every=4), ids=CROSSINGS)
def test_the_server_refuses_a_rule_without_the_consent(old, new, consent):
    (cluster := started(old)).deploy(new, force=True)
    id = {"name": "billing", "revision": 1}
    with pytest.raises(Refused, match=f"accept {consent}"):
        cluster.engine.call("PutSwitchRule", SwitchRule(wf_spec_id=id))
    assert cluster.engine.call("PutSwitchRule", SwitchRule(wf_spec_id=id, accept=[consent]), SwitchRule).accept


def current(child):
    def body():
        child.options(version="current")()

    return body


@pytest.mark.parametrize(
    ("old", "new", "is_hit"),
    [
        (chain(in_arrears), chain(in_advance), True),
        (chain(once(in_arrears)), chain(once(in_advance)), True),
        (loop(current(once(in_arrears))), loop(current(once(in_advance))), True),
        (loop(current(once(in_arrears))), once(in_advance), True),
        (chain(in_arrears), chain(repriced), False),
        (loop(once(in_arrears)), loop(once(in_advance)), False),
        (once(in_arrears), once(in_advance), False),
    ],
)
def test_a_plain_deploy_is_refused_if_live_runs_would_repeat_a_step(old, new, is_hit):
    cluster = started(old)
    if is_hit:
        with pytest.raises(DeployError, match="charge now comes before the wait"):
            cluster.deploy(new)
    cluster.deploy(new, force=is_hit)
    assert (len(charges(cluster)) == 3) == is_hit


def test_a_plain_rollback_is_refused_too():
    (cluster := Cluster(chain(in_arrears))).deploy(chain_in_advance)
    cluster.start(chain_in_advance)
    with pytest.raises(DeployError, match="charge now comes after the wait"):
        cluster.rollback("billing")


def test_the_check_names_the_child_that_the_caller_cannot_read():
    (cluster := started(loop(once(in_arrears)))).deploy(loop(once(repriced)))
    act_with(cluster, {"resources": ["ACL_WORKFLOW"], "allowed_actions": ["ALL_ACTIONS"], "name": "billing"})
    with pytest.raises(PermissionDenied, match=r"child workflow period.*READ"):
        cluster.sync_client().migrate("billing", from_now_on=True, dry_run=True)
    with pytest.raises(Refused, match=r"child workflow period.*READ"):
        cluster.engine.call("PutSwitchRule", SwitchRule(wf_spec_id={"name": "billing", "revision": 1}))


def test_too_many_changed_children_need_two_deploys(monkeypatch):
    monkeypatch.setattr("konik.sdk.resources.switches.CHANGED_CHILDREN_MAX", 6)

    def tree(numbers):
        if not numbers:
            return repriced
        left, right = tree(numbers[1::2]), tree(numbers[2::2])

        def both():
            left()
            right()

        return once(both, f"child-{numbers[0]}")

    cluster, new = started(loop(in_arrears)), loop(tree(range(7)))
    with pytest.raises(DeployError, match=r"changed child workflows.*has 7.*limit is 6.*Deploy some"):
        cluster.deploy(new, from_now_on=True)
    cluster.deploy(tree(range(7)[1::2]))
    assert cluster.deploy(new, from_now_on=True, dry_run=True).groups


def test_a_child_without_a_loop_has_no_pending_switch():
    (cluster := started(loop(once(in_arrears)))).deploy(loop(once(repriced)), from_now_on=True)
    (id,) = cluster.engine.call("SearchWfRun", SearchWfRunRequest(wf_spec_name="period"), WfRunIdList).results
    assert not cluster.engine.call("GetWfRun", id, WfRun).HasField("pending_switch")


def test_the_client_knows_the_clusters_limit_of_changed_children():
    assert admission.FIELDS["PreviewMigrationRequest.child_candidates"].most == CHANGED_CHILDREN_MAX
