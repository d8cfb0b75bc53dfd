"""Bulk jobs can be stopped, wait for each other only where they must, and follow the load."""

from datetime import timedelta
from unittest.mock import patch

import pytest

from konik.api.pb.bulk_job_pb2 import DeleteBulkJobRequest
from konik.api.pb.enums_pb2 import ERROR
from konik.api.pb.internal_pb2 import RaiseVersion
from konik.api.pb.metadata_requests_pb2 import ApplyWorkflowMigrationPlanRequest, MigrateWfSpecRequest
from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ, REPAIR, RUN, WRITE_METADATA, PutPrincipalRequest
from konik.sdk import Limit, NotFound, PermissionDenied, WorkflowError, to_value, undo, workflow
from konik.sdk.language.attempts import run_blocking
from konik.statemachine import limits, version
from konik.statemachine.commands import bulk_jobs
from konik.statemachine.runs import deletion
from konik.statemachine.runs.bulk_jobs import progress
from konik.statemachine.runs.incidents import backfill
from konik.statemachine.runs.permits import sweeps
from konik.statemachine.storage import keys
from konik.testing import Cluster
from konik.testing.client import EngineClient
from konik.testing.engine import Refused
from tests.workflows.bulk_jobs import RUNS, Shop, bad, charge, done, go, good

pytestmark = pytest.mark.slow


@workflow(name="order")
def newer(key: str, cents: int = 100) -> int:
    go.wait(key)
    return charge(cents + 1)


lock = Limit("lock", concurrent=1)


@workflow
def locked(key: str) -> str:
    with lock:
        go.wait(key)
    return key


@workflow
def owes() -> None:
    undo(charge, -2)
    charge(-1)


@workflow(hold_failures=timedelta(days=1))
def parent(key: str) -> int:
    return good(key, -1)


@pytest.fixture
def shop():
    shop = Shop()
    yield shop
    assert not shop.engine.unexpected
    rows = [key for key in shop.engine.view.pairs if key.startswith(keys.BULK_QUEUE)]
    assert len(rows) == sum(job.state == "running" for job in run_blocking(shop.client.bulk_jobs()))


STOPS = {
    "rollback": lambda shop, id: shop.cluster.rollback(bad),
    "deploy": lambda shop, id: shop.cluster.deploy(newer),
    "undeploy": lambda shop, id: run_blocking(shop.client.undeploy("order", "0.1", force=True)),
    "cancel": Shop.cancel,
}


@pytest.mark.parametrize("stop", STOPS)
def test_a_stopped_migration_moves_no_further_run(shop, stop):
    id = shop.migrate()
    shop.step(4)
    STOPS[stop](shop, id)
    assert shop.overcharged() == shop.job(id).runs == 4
    assert shop.job(id).state == "cancelled"


def sweep(shop, kind):
    """Calls MigrateWfSpec with a plan for the step of this kind, and applies the first batch."""
    nodes = bad.compile().thread_specs["entrypoint"].nodes
    (step,) = (name for name, node in nodes.items() if node.HasField(kind))
    request = MigrateWfSpecRequest(old_wf_spec={"name": "order"}, migration={"new_revision": 1})
    thread = request.migration.thread_spec_migrations["entrypoint"]
    thread.new_thread_spec_name, thread.node_migrations[step].new_node_name = "entrypoint", step
    shop.engine.call("MigrateWfSpec", request)
    shop.step()


@pytest.mark.parametrize("stop", ["rollback", "deploy"])
@pytest.mark.parametrize(("kind", "moved"), [("external_event", 4), ("task", 0)])
def test_a_change_of_the_current_version_withdraws_the_plan_of_a_sweep(shop, stop, kind, moved, monkeypatch):
    monkeypatch.setattr(limits, "MIGRATED_PER_BATCH", 4)
    sweep(shop, kind)
    STOPS[stop](shop, None)
    assert shop.overcharged() == moved


def test_a_withdrawn_plan_is_refused_until_its_sweep_is_started_again(shop):
    sweep(shop, "task")
    shop.cluster.rollback(bad)
    request = ApplyWorkflowMigrationPlanRequest(id={"name": "order-0-0-to-0-1"}, wfRun_id=shop.runs[0].read().id)
    with pytest.raises(Refused, match="has withdrawn"):
        shop.engine.call("ApplyWorkflowMigrationPlan", request)
    sweep(shop, "task")
    assert shop.overcharged() == RUNS


@workflow(name="prepaid")
def prepaid(cents: int) -> str:
    charge(cents)
    return go.wait(str(cents))


@workflow(name="prepaid")
def prepaid_fixed(cents: int) -> str:
    charge(cents)
    return go.wait(str(cents)).strip()


def test_a_migration_returns_to_a_failed_run_that_is_rescued_after_its_turn(shop):
    shop.cluster.deploy(prepaid)
    failed = shop.cluster.start(prepaid, -1)
    shop.engine.wait(1)
    for cents in range(9):
        shop.cluster.start(prepaid, cents)
    shop.cluster.deploy(prepaid_fixed)
    id = shop.migrate(wf_spec_id={"name": "prepaid", "revision": 1})
    shop.step(2)
    failed.rescue(skip=True)
    assert (shop.until_ended(id).runs, failed.read().wf_spec_id.revision) == (10, 1)


def test_a_migration_does_not_take_other_code_with_its_versions_numbers(shop):
    id = shop.migrate()
    run_blocking(shop.client.undeploy("order", "0.1"))
    shop.cluster.deploy(newer)
    assert (shop.overcharged(), shop.job(id).state) == (0, "cancelled")


def test_a_rollback_ends_the_migration_of_an_incident(shop):
    id = shop.resolve("REPAIR", migrate={"wf_spec_id": {"name": "order", "revision": 1}})
    shop.cluster.rollback(bad)
    assert (shop.until_ended(id).state, shop.job(id).runs) == ("cancelled", 0)


def test_a_request_from_before_a_rollback_starts_no_migration(shop):
    shop.cluster.rollback(bad)
    with pytest.raises(Refused, match="has replaced order 0.1"):
        shop.migrate(if_current=True)


def test_the_caller_of_a_cancelled_migration_gets_an_error(shop):
    with pytest.raises(WorkflowError, match=r"order: migrate to 0.1\) has stopped, because a deploy or a rollback"):
        shop.cluster.migrate(bad, on_progress=lambda report: shop.cluster.rollback(bad))


def test_cancelling_a_job_starts_the_next_and_changes_none_that_has_ended(shop):
    first, second, third = shop.migrate(), shop.migrate(), shop.migrate()
    shop.step(2)
    assert [shop.cancel(id).runs for id in (second, first)] == [0, 2]
    assert shop.until_ended(third) == shop.cancel(third)
    assert (shop.job(third).state, shop.job(third).runs) == ("completed", RUNS - 2)


def test_the_batch_of_a_cancelled_job_does_not_continue_a_new_one_with_its_id(shop):
    shop.cancel(shop.delete(id="tidy"))
    shop.engine.call("DeleteBulkJob", DeleteBulkJobRequest(id={"id": "tidy"}))
    shop.delete(id="tidy")
    shop.step()
    assert shop.job("tidy").state == "running"
    assert shop.until_ended("tidy").state == "completed"


@pytest.mark.parametrize("action", [READ, RUN, REPAIR, WRITE_METADATA])
def test_cancelling_needs_the_permission_to_start_that_kind_of_job(shop, action):
    jobs = {REPAIR: shop.migrate(), RUN: shop.resolve("ABORT"), WRITE_METADATA: shop.delete()}
    acls = {"acls": [{"resources": [ACL_WORKFLOW], "allowed_actions": [READ, action]}]}
    shop.engine.call("PutPrincipal", PutPrincipalRequest(id="ada", per_tenant_acls={"default": acls}))
    shop.engine.principal = "ada"
    for needed, id in jobs.items():
        if needed == action:
            assert "ada" in shop.cancel(id).reason
        else:
            with pytest.raises(PermissionDenied):
                shop.cancel(id)


@pytest.mark.parametrize("action", ["ABORT", "RESCUE"])
def test_an_action_on_an_incident_interrupts_a_migration(shop, action):
    migration = shop.migrate()
    shop.step(4)
    assert shop.until_ended(shop.resolve(action)).runs == 3
    assert shop.job(migration).runs == 4
    assert shop.until_ended(migration).state == "completed"
    assert shop.overcharged() == RUNS


def test_a_rescue_waits_for_the_repair_of_its_incident_and_a_deletion_for_both(shop):
    shop.resolve("REPAIR", assign={"variables": {"cents": to_value(7)}})
    shop.resolve("RESCUE")
    shop.delete("order", ERROR)
    shop.cluster.skip(timedelta(seconds=5))
    assert [run.result for run in shop.failed] == [7, 7, 7]


def test_an_abort_overtakes_the_repair_of_its_incident_but_not_its_rescue(shop):
    rescue = shop.resolve("RESCUE")
    repair = shop.resolve("REPAIR", assign={"variables": {"cents": to_value(7)}})
    assert shop.until_ended(shop.resolve("ABORT")).runs == 0
    assert (shop.job(rescue).runs, shop.job(repair).state) == (3, "running")


def test_the_jobs_of_different_workflows_take_turns_with_one_batch_in_an_entry(shop):
    migration, deleting = shop.migrate(), shop.delete()
    shop.engine.wait(10)
    assert (shop.job(migration).runs, shop.job(deleting).state) == (1, "running")
    shop.engine.wait(10)
    assert (shop.job(migration).runs, shop.job(deleting).state) == (1, "completed")


def test_a_deletion_keeps_a_run_until_its_failed_compensation_is_resolved(shop):
    shop.cluster.deploy(owes)
    shop.cluster.start(owes)
    job = shop.until_ended(shop.delete("owes", ERROR))
    assert job.state == "failed" and "failed compensation" in job.reason
    for incident in shop.cluster.incidents(owes):
        assert shop.cluster.abort_incident(incident).succeeded == 1
    assert shop.until_ended(shop.delete("owes", ERROR)).state == "completed"


def test_a_deletion_keeps_only_the_child_that_its_parent_needs_for_a_rescue(shop):
    shop.cluster.deploy(parent, force=True)  # It brings the child's earlier code back.
    run = shop.cluster.start(parent, "child")
    shop.cluster.send(go, "child", "")
    job = shop.until_ended(shop.delete("order", ERROR))
    assert job.state == "failed" and "its parent" in job.reason
    for each in shop.failed:
        with pytest.raises(NotFound):
            each.read()
    calls = len(shop.cluster.calls)
    run.rescue()
    assert len(shop.cluster.calls) == calls + 1


def test_a_failed_batch_is_tried_again(shop):
    first, second = shop.delete(), shop.delete()
    with patch.object(bulk_jobs, "_delete_batch", side_effect=RuntimeError):
        shop.step()
    assert shop.engine.unexpected.pop()
    shop.engine.begin_term(2)
    assert shop.until_ended(second).state == shop.job(first).state == "completed"


@pytest.mark.parametrize(
    ("module", "function", "errors", "reason"),
    [
        (bulk_jobs, "_delete_batch", limits.BULK_ATTEMPTS_MAX, "a batch has failed 5 times"),
        (deletion, "delete_on_request", 3, "could not be deleted"),
    ],
)
def test_a_lasting_error_fails_its_job_alone(shop, module, function, errors, reason):
    first, second, migration = shop.delete(), shop.delete(), shop.migrate()
    with patch.object(module, function, side_effect=RuntimeError):
        failed = shop.until_ended(first)
    assert failed.state == "failed" and reason in failed.reason and len(shop.engine.unexpected) == errors
    shop.engine.unexpected.clear()
    assert shop.until_ended(second).state == shop.until_ended(migration).state == "completed"


def test_a_backfill_outlasts_any_number_of_failures_and_delays_no_job(shop):
    shop.engine.view.put(version.KEY, keys.number(1))
    shop.engine.call("konik.RaiseVersion", RaiseVersion(version=4))
    with patch.object(backfill, "_review", side_effect=RuntimeError):
        assert shop.until_ended(shop.delete()).state == "completed"
        while len(shop.engine.unexpected) <= limits.BULK_ATTEMPTS_MAX:
            shop.step()
    shop.engine.unexpected.clear()
    assert shop.engine.view.get(backfill._KEY)
    shop.cluster.skip(timedelta(hours=1))
    assert not shop.engine.view.get(backfill._KEY)


def test_a_failed_sweep_is_tried_again():
    cluster = Cluster(locked)
    cluster.start(locked, "first")
    second = cluster.start(locked, "second")
    cluster.send(go, "second", "")
    with patch.object(sweeps, "_portion", side_effect=RuntimeError), pytest.raises(RuntimeError):
        run_blocking(EngineClient(cluster.engine).set_limit(lock, concurrent=2))
    cluster.skip(timedelta(minutes=1))
    assert second.result == "second"


def test_a_job_that_cannot_record_a_result_fails(shop):
    first, second = shop.migrate(), shop.migrate()
    with patch.object(progress, "_continue", side_effect=RuntimeError):
        assert "could not be recorded" in shop.until_ended(first).reason
    assert shop.engine.unexpected.pop()
    assert shop.until_ended(second).runs == RUNS - 1


def test_the_upgrade_continues_the_jobs_that_a_failed_batch_had_blocked(shop):
    shop.engine.view.put(version.KEY, keys.number(3))
    first, second = shop.delete(), shop.delete()
    with patch.object(bulk_jobs, "_delete_batch", side_effect=RuntimeError):
        shop.step()
    assert shop.engine.unexpected.pop()
    shop.cluster.skip(timedelta(hours=1))
    assert shop.job(first).state == "running"
    shop.engine.call("konik.RaiseVersion", RaiseVersion(version=4))
    assert shop.until_ended(second).state == shop.job(first).state == "completed"


def test_a_job_pauses_only_while_callers_send_commands(shop):
    def pause_ms():
        shop.step()
        return shop.engine.next_due_ms() - shop.engine.now_ms

    shop.migrate()
    shop.engine.wait(1)
    assert [pause_ms(), pause_ms()] == [1, 1]
    shop.cluster.start(done)
    assert min(pause_ms(), pause_ms()) >= limits.MIGRATION_PAUSE_MS_MIN
    shop.engine.wait(1)
    assert pause_ms() == 1
