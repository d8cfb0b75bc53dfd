"""Who may erase which run and when, and what an erased run still does."""

from datetime import timedelta

import pytest

from konik.api.pb.bulk_job_pb2 import BulkJob, GetBulkJobRequest
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.api.pb.runs_pb2 import EraseWfRunRequest
from konik.api.pb.schemas_pb2 import GetOutcomeRequest
from konik.api.pb.security_pb2 import PutPrincipalRequest
from konik.api.pb.wf_run_pb2 import Erasure
from konik.sdk import FailedPrecondition, PermissionDenied, WorkflowError, ask, sleep, spawn, undo, workflow
from konik.sdk.admin.roles import ROLES
from konik.statemachine import limits
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import bulk_job_key
from konik.testing import Cluster
from konik.testing.engine import Refused
from tests.earlier_versions import cluster_of_version
from tests.unit.sdk.cli.terminal import connect, konik
from tests.workflows.erasure.planted import DAY, MARKER, Ballot, check, failing, look_up, reject, tokens, traces


@workflow
def sleeps(name: str) -> None:
    sleep(DAY)


@workflow
def spawns(name: str, count: int) -> None:
    for _ in range(count):
        spawn(check, name)
    spawn(sleeps, name)


@workflow
def spawns_twice(name: str) -> None:
    spawn(spawns, name, 0)


@workflow(retention=3 * DAY)
def waits_after_child(name: str) -> None:
    check(name)
    sleep(DAY)


@workflow
def fails_in_child(name: str) -> None:
    failing(name)


@workflow(name="failing")
def fixed(name: str) -> None:
    look_up(name)


@workflow
def owes(name: str) -> None:
    undo(reject, name)
    reject(name)


@workflow
def asks(name: str) -> None:
    ask(Ballot, group="staff", title=name)


def erase(cluster, id):
    return cluster.engine.call("EraseWfRun", EraseWfRunRequest(wf_run_id=id), Erasure)


def stored_runs(cluster):
    return {key[: keys.end_of_wf_run(key)] for key in cluster.engine.view.pairs if key.startswith(keys.WF_RUN)}


def test_a_live_run_and_the_child_of_a_live_run_are_refused():
    cluster = Cluster(waits_after_child)
    parent = cluster.start(waits_after_child.options(id="parent"), MARKER)
    for run in (parent, *cluster.runs(check)):
        with pytest.raises(FailedPrecondition, match="WfRun parent has not finished"):
            run.erase()


@pytest.mark.parametrize("id", ["short", "long-" * 20 + "id"])
def test_a_live_descendant_is_found_in_any_batch_before_anything_is_erased(id, monkeypatch):
    monkeypatch.setattr(limits, "WORK_PER_ERASED_KEY", limits.WORK_PER_PHASE_MAX // 3)
    cluster = Cluster(spawns)
    run = cluster.start(spawns.options(id=id), MARKER, 4)
    before = traces(cluster.engine)
    with pytest.raises(FailedPrecondition, match="has not finished"):
        run.erase()
    assert traces(cluster.engine) == before

    cluster.skip(2 * DAY)
    run.erase()
    assert traces(cluster.engine) == []


def test_a_descendant_counts_although_its_parent_is_deleted_and_a_chosen_id_with_the_prefix_does_not():
    cluster = Cluster(spawns_twice)
    run = cluster.start(spawns_twice.options(id="order"), MARKER)
    cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=cluster.runs(spawns)[0].id))
    with pytest.raises(FailedPrecondition, match="has not finished"):
        run.erase()

    cluster.skip(2 * DAY)
    other = cluster.start(check.options(id="order_17"), "Ada")
    run.erase()
    assert (traces(cluster.engine), other.result) == ([], "Ada is known")


def test_a_failed_compensation_is_refused_until_it_is_dismissed():
    cluster = Cluster(owes)
    run = cluster.start(owes, MARKER)
    with pytest.raises(FailedPrecondition, match="has a failed compensation"):
        run.erase()
    for incident in cluster.incidents():
        cluster.abort_incident(incident)
    run.erase()
    assert run.read().erasure.is_complete


def test_an_erased_run_has_no_result_and_cannot_be_repaired_and_erasing_it_again_changes_nothing():
    cluster = Cluster(failing)
    run = cluster.start(failing, MARKER)
    run.erase()
    cluster.deploy(fixed)
    assert cluster.migrate("failing", failed=True).groups == ()
    for repair in (run.rescue, run.migrate, lambda: run.rewind(look_up), lambda: run.set(name="Ada")):
        with pytest.raises(FailedPrecondition, match="was erased"):
            repair()
    for read in (lambda: run.result, lambda: run.variables):
        with pytest.raises(WorkflowError, match="was erased by anonymous"):
            read()
    with pytest.raises(FailedPrecondition, match="was erased"):
        run.stream(tokens)
    assert "was erased" in cluster.engine.refusal("GetOutcome", GetOutcomeRequest(wf_run_id=run.id)).message
    before = run.read(), run.history()
    cluster.skip(DAY)
    run.erase()
    assert (run.read(), run.history()) == before


def test_a_parent_is_not_rescued_with_an_erased_child():
    cluster = Cluster(fails_in_child)
    parent = cluster.start(fails_in_child, "Ada")
    cluster.runs(failing)[0].erase()
    with pytest.raises(FailedPrecondition):
        parent.rescue()
    assert parent.variables == {"name": "Ada"}


def test_an_erased_form_takes_no_comment():
    cluster = Cluster(asks)
    run = cluster.start(asks, MARKER)
    [form] = cluster.forms()
    cluster.answer(Ballot(True))
    run.erase()
    with pytest.raises(FailedPrecondition, match="erased"):
        cluster.comment_on_form(form.id, MARKER, user="ada")


@pytest.mark.parametrize("removal", ["retention", "delete", "replace"])
def test_an_erased_run_is_removed_with_its_child(removal):
    cluster = Cluster(waits_after_child, sleeps)
    run = cluster.start(waits_after_child.options(id="run"), MARKER)
    cluster.skip(2 * DAY)
    run.erase()
    if removal == "retention":
        cluster.skip(3 * DAY)
    elif removal == "delete":
        cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=run.id))
    else:
        again = cluster.start(waits_after_child.options(id="run", if_exists="replace"), "Ada")
        assert again.variables == {"name": "Ada"}
    assert len(stored_runs(cluster)) == (2 if removal == "replace" else 0)


def test_the_cluster_finishes_an_erasure_whose_caller_has_left_and_whose_run_was_deleted(monkeypatch):
    monkeypatch.setattr(limits, "WORK_PER_ERASED_KEY", limits.WORK_PER_PHASE_MAX // 4)
    cluster = Cluster(spawns)
    run = cluster.start(spawns, MARKER, 1)
    cluster.skip(2 * DAY)
    erasure = erase(cluster, run.id)
    assert erasure.HasField("time") and not erasure.is_complete
    cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=run.id))
    cluster.skip(timedelta(minutes=1))
    assert traces(cluster.engine) == []


def test_a_bulk_job_loses_the_texts_that_are_only_about_the_run():
    cluster = Cluster(failing)
    run, other = cluster.start(failing, "Ada"), WfRunId(id="other")
    lines = [
        {"verdict": {"findings": [{"text": MARKER}]}, "samples": [run.id]},
        {"verdict": {"findings": [{"text": "shared"}]}, "samples": [run.id, other]},
    ]
    refusals = [{"wf_run_id": run.id, "reason": MARKER}, {"wf_run_id": other, "reason": "its own"}]
    jobs = [
        BulkJob(id={"id": "migration"}, bulk_migration={"report": {"lines": lines}}),
        BulkJob(id={"id": "rescue"}, incident_resolution={"refusals": refusals}),
        BulkJob(id={"id": "control"}, bulk_control={"refusals": refusals}),
    ]
    for job in jobs:
        cluster.engine.view.put(bulk_job_key("default", job.id), job.SerializeToString())

    run.erase()
    assert traces(cluster.engine) == []
    migration, rescue, _ = (cluster.engine.get("GetBulkJob", GetBulkJobRequest(id=job.id), BulkJob) for job in jobs)
    assert migration.bulk_migration.report.lines[1].verdict.findings[0].text == "shared"
    assert [refusal.reason for refusal in rescue.incident_resolution.refusals] == ["the run was erased", "its own"]


@pytest.mark.parametrize("role", ROLES)
def test_only_the_role_eraser_may_erase(role):
    cluster = Cluster(check)
    run = cluster.start(check, "Ada")
    cluster.engine.call("PutPrincipal", PutPrincipalRequest(id="eve", per_tenant_acls={"default": ROLES[role].acls}))
    with cluster.called_by("eve"):
        if role == "eraser":
            run.erase()
        else:
            with pytest.raises(PermissionDenied):
                run.erase()
    assert run.read().erasure.caller == ("eve" if role == "eraser" else "")


def test_neither_the_permission_nor_the_command_exists_before_version_8():
    cluster = cluster_of_version(7)
    with pytest.raises(Refused):
        cluster.engine.call("PutPrincipal", PutPrincipalRequest(id="eve", global_acls=ROLES["eraser"].acls))
    with pytest.raises(Refused, match="EraseWfRun"):
        erase(cluster, WfRunId(id="run"))


def test_the_command_line_erases_shows_the_erasure_and_refuses_the_values(monkeypatch):
    cluster = connect(monkeypatch, Cluster(failing))
    cluster.start(failing.options(id="run"), MARKER)
    konik("erase", "run", "--yes")
    page = konik("show", "run").stdout
    assert "Its values were erased by anonymous" in page
    assert "reject has failed" in page
    for command in ("result", "variables", "rerun", "rescue"):
        assert "was erased" in konik(command, "run", code=1).stderr
