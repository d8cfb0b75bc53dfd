"""A bulk job sets variables of all runs of an incident, rewinds them or migrates them."""

import asyncio

import pytest

from konik.api.pb.bulk_job_pb2 import BulkJob, GetBulkJobRequest
from konik.api.pb.incidents_pb2 import ResolveIncidentRequest
from konik.sdk import FailedPrecondition, WorkflowError, to_value, wait_until, workflow
from konik.statemachine import limits
from konik.statemachine.entry import Accepted, Command, CommandId
from konik.statemachine.security import audit
from konik.statemachine.storage import keys
from konik.testing.engine import Refused
from tests.engine import invariants
from tests.workflows.held_failures import Desk, compensations, owing
from tests.workflows.incident_workflows import checked_share, fixed_total, look_up, old_total, share, with_runs

pytestmark = pytest.mark.slow


@workflow
def gate(level: int) -> int:
    wait_until(lambda: level > 0)
    return level


def outcome(cluster, **repair):
    end = cluster.repair_incident(*cluster.incidents(), **repair)
    invariants.check_incidents(cluster.engine.view)
    assert not any(key.startswith(keys.BULK_REPAIR) for key in cluster.engine.view.pairs)
    return end


def request_for(cluster, repair, action="REPAIR"):
    (incident,) = cluster.incidents()
    return ResolveIncidentRequest(wf_spec_name=incident.workflow, id=incident.id, action=action, repair=repair)


def test_held_runs_get_a_value_and_are_rewound():
    cluster, seen = with_runs(share, 0, 0, 0), []
    assert outcome(cluster, set={"seats": 4}, on_progress=seen.append).succeeded == 3
    assert (seen[0].succeeded, seen[0].total, cluster.incidents()[0].runs) == (0, 3, 3)
    end = outcome(cluster, rewind=look_up)
    assert end.refused == 3 and "it owes" in end.refusals["run-2"]
    assert outcome(cluster, rewind=look_up, compensate=True).succeeded == 3
    assert [cluster.run(share, f"run-{number}").result for number in range(3)] == [30] * 3


def test_a_run_that_fails_again_is_rewound_once():
    cluster = with_runs(old_total, 1, 1)
    assert outcome(cluster, rewind=look_up).succeeded == 2
    assert (cluster.calls, cluster.incidents()[0].runs) == ([("look-up",)] * 4, 2)


def test_a_value_that_does_not_fit_is_refused_by_each_run():
    end = outcome(with_runs(share, 0, 0), set={"seats": to_value("four")})  # The client checks only Python values.
    assert (end.succeeded, end.refused) == (0, 2) and "does not fit its type" in end.refusals["run-0"]


def test_a_value_ends_the_wait_of_stuck_runs():
    cluster = with_runs(gate, 0)
    assert outcome(cluster, set={"level": 2}).succeeded == 1
    assert cluster.run(gate, "run-0").result == 2


def test_a_run_that_stays_is_a_refusal_that_names_its_consent():
    cluster = with_runs(share, 0)
    cluster.deploy(checked_share)
    reason = outcome(cluster, migrate=True).refusals["run-0"]
    assert reason.startswith("the run stays: it has not called check (") and reason.endswith(", accept skip:check)")
    assert outcome(cluster, migrate=True, accept=["skip:check"]).succeeded == 1
    assert cluster.run(share, "run-0").result == 120


def test_failed_runs_migrate_and_a_long_one_gets_a_limited_number_of_slices(monkeypatch):
    cluster = with_runs(old_total, 100, 1)
    cluster.deploy(fixed_total)
    with monkeypatch.context() as patch:
        patch.setattr(limits, "MIGRATION_SLICES_MAX", 1)
        end = outcome(cluster, migrate=True)
    assert (end.succeeded, end.refusals) == (1, {"run-0": "the run has too many steps for a job; repair it alone"})
    assert asyncio.run(cluster.client().repair_incident(*cluster.incidents(), migrate=True)).succeeded == 1
    assert [cluster.run(fixed_total, id).result for id in ("run-0", "run-1")] == [12_000, 120]


def test_a_job_does_not_move_back_a_run_of_a_later_deploy():
    cluster = with_runs(share, 0)
    job = cluster.engine.call(
        "ResolveIncident", request_for(cluster, {"migrate": {"wf_spec_id": {"name": "share"}}}), BulkJob
    )
    cluster.deploy(checked_share)
    cluster.run(share, "run-0").migrate(accept=["skip:check"])
    cluster.engine.wait(1)
    progress = cluster.engine.get("GetBulkJob", GetBulkJobRequest(id=job.id), BulkJob).incident_resolution
    assert (progress.succeeded, cluster.run(share, "run-0").read().wf_spec_id.revision) == (0, 1)


def test_neither_the_job_nor_the_audit_record_has_the_values():
    cluster = with_runs(share, 0)
    request = request_for(cluster, {"assign": {"variables": {"note": {"str": "hunter2"}}}})
    job = cluster.engine.call("ResolveIncident", request, BulkJob)
    command = Command("ResolveIncident", "default", "ada", CommandId("n", b"", 1), None, request.SerializeToString())
    record = audit.record(Accepted(1, 1, 1, command, job.SerializeToString()))
    (stored,) = (raw for key, raw in cluster.engine.view.pairs.items() if key.startswith(keys.BULK_JOB))
    for raw in (job.SerializeToString(), stored, record.request):
        assert b"note" in raw and b"hunter2" not in raw
    cluster.engine.wait(1)
    assert cluster.run(share, "run-0").variables()["note"] == "hunter2"


@pytest.mark.parametrize(
    ("action", "repair", "message"),
    [
        ("REPAIR", None, "needs a repair"),
        ("ABORT", {"rewind": {"position": 1}}, "and no other"),
        ("REPAIR", {"assign": {}}, "no variable is given"),
        ("REPAIR", {"rewind": {}}, "no step is given"),
        ("REPAIR", {"assign": {"variables": {"note": {"str": "x" * 64_000}}}}, "may have 64,000"),
        ("REPAIR", {"migrate": {"wf_spec_id": {"name": "other"}}}, "its own workflow"),
        ("REPAIR", {"migrate": {"wf_spec_id": {"name": "share", "revision": 7}}}, "Couldn't find WfSpec share 0.7"),
    ],
)
def test_a_repair_that_fits_no_run_starts_no_job(action, repair, message):
    cluster = with_runs(share, 0)
    with pytest.raises(Refused, match=message):
        cluster.engine.call("ResolveIncident", request_for(cluster, repair, action))


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({}, "exactly one"),
        ({"rewind": 0, "migrate": True}, "exactly one"),
        ({"set": {}}, "name a variable"),
        ({"migrate": True, "compensate": True}, "only with rewind"),
    ],
)
def test_the_arguments_describe_one_repair(arguments, message):
    with pytest.raises(WorkflowError, match=message):
        outcome(with_runs(share, 0), **arguments)


def test_failed_compensations_are_not_repaired():
    desk = Desk(owing)
    with pytest.raises(FailedPrecondition, match="rescue or dismiss it"):
        desk.repair_incident(compensations(desk), migrate=True)
