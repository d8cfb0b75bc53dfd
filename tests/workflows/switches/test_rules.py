"""Which runs a workflow's rule covers, and when the rule ends."""

from contextlib import closing

import pytest

from konik.api.pb.bulk_migration_pb2 import MigrateWfRunsRequest, SwitchRule
from konik.api.pb.internal_pb2 import RaiseVersion
from konik.cluster.data_directory import STATE_DIRECTORY
from konik.cluster.recovery.restore import restore_data_directory
from konik.cluster.store.startup import open_store
from konik.sdk import DeployError, sleep, workflow
from konik.sdk.language.attempts import run_blocking
from konik.statemachine import version
from konik.statemachine.machine import Machine
from konik.statemachine.rejection import Code
from konik.statemachine.storage.tables import switch_rule_key
from konik.testing.client import EngineClient
from konik.testing.engine import Engine, Refused
from tests.unit.cluster.recovery.backup_making import backup_of, configuration, state
from tests.workflows.retracing.library import DAY, HOUR, charge, deploy, keys, note
from tests.workflows.switches.subscriptions import charged, costing, from_now_on, obstacles

pytestmark = pytest.mark.slow


def test_a_run_finishes_its_round_and_then_takes_the_new_code(started):
    cluster, run = started(costing(10), 2)
    from_now_on(cluster, costing(12))
    assert (run.read().wf_spec_id.revision, run.read().pending_switch.wf_spec_id.revision) == (0, 1)
    assert charged(cluster, 2) == [24, 24]
    assert run.variables["total"] == 68
    assert not run.read().HasField("pending_switch")
    assert len(set(keys)) == 3


def test_a_dry_run_of_undeployed_code_changes_nothing(started):
    cluster, _ = started(costing(10))
    assert cluster.deploy(workflow(name="flow")(costing(12)), from_now_on=True, dry_run=True).moved == 1
    assert charged(cluster) == [10]


def test_a_run_that_is_several_versions_behind_switches_once(started):
    cluster, run = started(costing(10))
    for price in (11, 12, 13):
        from_now_on(cluster, costing(price))
    assert charged(cluster) == [13]
    assert len(run.read().old_wf_spec_versions) == 1


def test_a_plain_deploy_leaves_the_rule_which_does_not_pull_its_runs_back(started):
    cluster, _ = started(costing(10))
    from_now_on(cluster, costing(12))
    deploy(cluster, costing(15))
    cluster.run_wf("flow")
    assert charged(cluster) == [12, 15]


def test_a_rollback_stops_further_switches(started):
    cluster, run = started(costing(10))
    from_now_on(cluster, costing(12))
    cluster.rollback("flow")
    assert not run.read().HasField("pending_switch")
    assert charged(cluster) == [10]


def test_a_rollback_of_a_later_deploy_leaves_the_rule(started):
    cluster, _ = started(costing(10))
    from_now_on(cluster, costing(12))
    deploy(cluster, costing(15))
    cluster.rollback("flow")
    assert charged(cluster) == [12]


def test_a_rollback_from_now_on_brings_back_only_the_runs_that_have_switched(started):
    cluster, early = started(costing(10))
    cluster.skip(12 * HOUR)
    late = cluster.run_wf("flow")
    from_now_on(cluster, costing(12))
    assert charged(cluster, 0.5) == [12]
    assert cluster.rollback("flow", from_now_on=True).moved == 1
    assert charged(cluster) == [10, 10]
    assert (early.variables["total"], late.read().switch_position) == (32, 0)


def test_other_code_with_the_numbers_of_a_deleted_version_gets_no_runs(started):
    cluster, _ = started(costing(10))
    from_now_on(cluster, costing(12))
    cluster.undeploy("flow", "0.1")
    deploy(cluster, costing(99))
    assert charged(cluster) == [10]


def test_a_run_of_a_deleted_version_switches(started):
    cluster, _ = started(costing(10))
    deploy(cluster, costing(11))
    cluster.undeploy("flow", "0.0", force=True)
    assert from_now_on(cluster, costing(12)).moved == 1
    assert charged(cluster) == [12]


@pytest.mark.usefixtures("any_version")
def test_no_rule_is_stored_until_every_node_knows_rules():
    engine = Engine(active_version=version.SWITCHES.version - 1)
    run_blocking(workflow(name="flow")(costing(10)).register(EngineClient(engine)))
    rule, key = SwitchRule(wf_spec_id={"name": "flow"}), switch_rule_key(engine.tenant, "flow")
    assert (engine.answer("PutSwitchRule", rule).code, engine.view.get(key)) == (Code.UNIMPLEMENTED, None)
    engine.call("konik.RaiseVersion", RaiseVersion(version=version.SWITCHES.version))
    assert engine.call("PutSwitchRule", rule, SwitchRule) == rule
    assert engine.view.get(key) is not None


def test_a_run_switches_by_a_rule_that_is_restored_from_a_backup(started, tmp_path):
    cluster, run = started(costing(10))
    from_now_on(cluster, costing(12))
    engine, config = cluster.engine, configuration(tmp_path / "data")
    with closing(state(tmp_path)) as store:
        store.write(engine.view.pairs)
        backup = backup_of(store, tmp_path / "backup")
    restore_data_directory(config, backup)
    with closing(open_store(config.data_dir / STATE_DIRECTORY, config.cluster_bytes, config.node)) as store:
        engine.view.write({key: store.get(key) for key in engine.view.pairs})
    engine.machine = Machine(engine.view, lambda index, command, error: engine.unexpected.append(error))
    assert (run.read().wf_spec_id.revision, run.read().pending_switch.wf_spec_id.revision) == (0, 1)
    assert (charged(cluster), run.variables["total"]) == ([12], 22)


def test_a_late_request_cannot_undo_a_rollback(started):
    cluster, _ = started(costing(10))
    deploy(cluster, costing(12))
    cluster.rollback("flow")
    id = {"name": "flow", "revision": 1}
    with pytest.raises(Refused, match="has replaced flow"):
        cluster.engine.call("PutSwitchRule", SwitchRule(wf_spec_id=id))
    with pytest.raises(Refused, match="has no rule"):
        cluster.engine.call("MigrateWfRuns", MigrateWfRunsRequest(migrate={"wf_spec_id": id, "from_now_on": True}))


def test_a_run_waits_for_the_consent_to_a_step_that_has_crossed_a_wait(started):
    def in_arrears(seats: int = 1):
        price = seats * 12
        total = 0
        while True:
            sleep(DAY)
            total += charge(price)

    cluster, run = started(costing(10))
    assert from_now_on(cluster, in_arrears).stayed == 1
    assert obstacles(run) == ["skip:charge"]
    assert charged(cluster) == [10]
    from_now_on(cluster, in_arrears, ["skip:charge"])
    assert obstacles(run) == []
    assert charged(cluster, 2) == [12]


def test_a_loop_that_runs_have_left_does_not_hide_one_that_keeps_them(started):
    def old():
        for each in "ab":
            note(each)
        while True:
            charge(10)
            sleep(DAY)

    def new():
        for each in "ab":
            note(each)
        while True:
            sleep(DAY)
            charge(10)

    cluster, _ = started(old)
    assert from_now_on(cluster, new).stayed == 1


def test_a_child_switches_while_its_parent_waits(started):
    def paying(cents):
        @workflow
        def instalments() -> int:
            total = 0
            for _ in range(3):
                total += charge(cents)
                sleep(DAY)
            return total

        return instalments

    child = paying(10)

    def parent() -> int:
        return child()

    cluster, run = started(parent)
    cluster.deploy(paying(12), from_now_on=True)
    cluster.skip(3 * DAY)
    assert run.result == 34


@pytest.mark.parametrize(("is_same", "revision"), [(True, 1), (False, 0)])
def test_a_run_before_the_loop_moves_at_once_only_if_it_is_unchanged(started, is_same, revision):
    def with_trial(fee, cents):
        def subscription():
            owed = fee + charge(1)
            sleep(DAY)
            while True:
                charge(owed + cents)
                sleep(DAY)

        return subscription

    cluster, run = started(with_trial(1, 10))
    from_now_on(cluster, with_trial(1 if is_same else 5, 20))
    assert run.read().wf_spec_id.revision == revision
    assert charged(cluster) == [22]


def with_descendant(cents, depth):
    def parent_of(child):
        def parent():
            child()

        return parent

    function = costing(cents)
    for level in range(depth):
        function = parent_of(workflow(name=f"child-{level}")(function))
    return function


@pytest.mark.parametrize("depth", [1, 2])
@pytest.mark.parametrize("brings_back", [False, True])
def test_a_rollback_is_refused_while_its_children_would_switch_to_the_abandoned_code(started, depth, brings_back):
    cluster, run = started(with_descendant(10, depth))
    from_now_on(cluster, with_descendant(12, depth))
    cluster.terminate(run)
    with pytest.raises(DeployError, match=r"konik rollback child-0 0\.0"):
        cluster.rollback("flow")
    for level in range(depth):
        cluster.rollback(f"child-{level}", from_now_on=brings_back)
    cluster.rollback("flow")
    cluster.run_wf("flow")
    assert charged(cluster) == [10]


def test_a_rollback_ignores_the_rule_of_a_child_that_was_deployed_alone(started):
    cluster, _ = started(with_descendant(10, 1))
    deploy(cluster, with_descendant(10, 1), retention=DAY)
    cluster.deploy(workflow(name="child-0")(costing(12)), from_now_on=True)
    cluster.rollback("flow")
    assert charged(cluster) == [12]


@pytest.mark.parametrize("has_switched", [False, True])
def test_a_fix_warns_if_runs_that_stay_still_switch_to_the_faulty_version(started, has_switched):
    cluster, _ = started(costing(10))
    from_now_on(cluster, costing(120))
    if has_switched:
        cluster.skip(DAY)
    for dry_run in (True, False):
        report = cluster.deploy(workflow(name="flow")(costing(12)), migrate=True, dry_run=dry_run)
        assert (report.stayed, len(report.warnings)) == (1, 0 if has_switched else 1)
        assert ("stay in 0.0 will still switch to 0.1" in str(report)) != has_switched
    cluster.migrate("flow", from_now_on=True)
    assert not cluster.migrate("flow").warnings
    assert charged(cluster) == [12]
