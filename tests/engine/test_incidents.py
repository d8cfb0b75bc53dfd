"""Incidents of LittleHorse's workflows, their backfill after an upgrade, and their permissions."""

import pytest

from konik.api.pb.enums_pb2 import COMPLETED, TASK_PENDING
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.incidents_pb2 import Incident, IncidentList, ResolveIncidentRequest
from konik.api.pb.internal_pb2 import RaiseVersion
from konik.api.pb.runs_pb2 import TerminateWfRunRequest
from konik.api.pb.security_pb2 import (
    ACL_WORKFLOW,
    READ,
    RUN,
    PutPrincipalRequest,
    PutTenantRequest,
    ServerACL,
    ServerACLs,
)
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine import limits
from konik.statemachine.rejection import Code
from konik.statemachine.storage import keys
from konik.testing.engine import Refused
from tests.engine.incidents import crash, fail_runs, finish, incidents, resolve
from tests.engine.invariants import check_incidents
from tests.engine.workshop import Cluster, works

RESCUE, ABORT = ResolveIncidentRequest.RESCUE, ResolveIncidentRequest.ABORT


def prepare(cluster):
    cluster.put_task_def("work")
    cluster.put_task_def("flaky")
    cluster.put_workflow(works("work"))
    cluster.put_workflow(lambda thread: thread.execute("flaky", retries=3), "retried")


def summary(cluster):
    return [(each.wf_spec_name, each.state, each.step.label, each.wf_runs) for each in incidents(cluster).results]


def test_a_failed_child_thread_is_listed_and_rescued_at_its_task(cluster):
    prepare(cluster)
    cluster.put_workflow(lambda thread: thread.spawn_thread(works("work"), "child"), "forks")
    cluster.start(name="forks")
    crash(cluster, "work")
    (incident,) = incidents(cluster).results
    assert (incident.step.label, incident.rescuable) == ("work", 1) and "row # is locked" in incident.pattern
    assert finish(cluster, resolve(cluster, incident, RESCUE)).succeeded == 1
    cluster.do("work")
    assert cluster.get("GetWfRun", WfRunId(id="run"), WfRun).status == COMPLETED
    assert summary(cluster) == []


def test_a_run_that_leaves_before_its_turn_is_not_touched(cluster):
    prepare(cluster)
    fail_runs(cluster, 3)
    job = resolve(cluster, incidents(cluster).results[0], RESCUE)
    cluster.delete("run-1")
    progress = finish(cluster, job)
    assert (progress.total, progress.succeeded, progress.refused) == (3, 2, 0)


def test_two_jobs_for_one_incident_rescue_each_run_once(cluster):
    prepare(cluster)
    fail_runs(cluster, 15)
    first, second = (resolve(cluster, incidents(cluster).results[0], RESCUE) for _ in range(2))
    assert (finish(cluster, first).succeeded, finish(cluster, second).succeeded) == (15, 0)


def test_an_attempt_that_a_worker_hands_back_is_no_incident(cluster):
    prepare(cluster)
    cluster.start(name="retried")
    for _ in range(2):
        cluster.report(cluster.poll("flaky"), status=TASK_PENDING)
    assert summary(cluster) == []
    crash(cluster, "flaky")
    cluster.report(cluster.poll("flaky"), status=TASK_PENDING)
    assert summary(cluster) == [("retried", Incident.RETRYING, "flaky", 1)]
    cluster.call("TerminateWfRun", TerminateWfRunRequest(wf_run_id=WfRunId(id="run")))
    assert summary(cluster) == []


def test_runs_from_before_the_upgrade_are_added_in_the_background(monkeypatch):
    monkeypatch.setattr(limits, "INCIDENTS_FILLED_PER_BATCH", 2)
    cluster = Cluster(active_version=1)
    for tenant in ("empty", "other"):
        cluster.call("PutTenant", PutTenantRequest(id=tenant))
    for cluster.tenant in ("default", "other"):
        prepare(cluster)
        fail_runs(cluster, 5)
        cluster.start("retrying", "retried")
        crash(cluster, "flaky")
    assert cluster.view.first(keys.INCIDENT, keys.after(keys.INCIDENT)) is None
    with pytest.raises(Refused, match="once every node"):
        incidents(cluster)
    cluster.call("konik.RaiseVersion", RaiseVersion(version=2))
    assert incidents(cluster).incomplete
    cluster.delete("run-4")
    cluster.start("later")
    crash(cluster, "work")
    for _ in range(10):
        cluster.wait(limits.BACKGROUND_PAUSE_MS / 1000)
    for cluster.tenant in ("default", "other"):
        assert not incidents(cluster).incomplete
        assert summary(cluster) == [("retried", Incident.RETRYING, "flaky", 1), ("wf", Incident.FAILED, "work", 5)]
    check_incidents(cluster.view)


def test_a_new_cluster_has_nothing_to_add():
    cluster = Cluster(active_version=1)
    cluster.call("konik.RaiseVersion", RaiseVersion(version=2))
    assert incidents(cluster) == IncidentList()


@pytest.mark.parametrize(
    ("fields", "code"),
    [
        ({"wf_spec_name": "wf", "id": "abc"}, Code.INVALID_ARGUMENT),
        ({"wf_spec_name": "wf", "id": "abc", "action": 9}, Code.INVALID_ARGUMENT),
        ({"id": "abc", "action": ABORT}, Code.INVALID_ARGUMENT),
        ({"wf_spec_name": "wf", "id": "abc" * 1000, "action": ABORT}, Code.NOT_FOUND),
    ],
)
def test_an_incomplete_request_starts_no_job(cluster, fields, code):
    assert cluster.refusal("ResolveIncident", ResolveIncidentRequest(**fields)).code is code


def test_a_permission_for_one_workflow_covers_its_incidents_and_their_jobs(cluster):
    prepare(cluster)
    fail_runs(cluster, 1)
    cluster.start("other", "retried")
    crash(cluster, "flaky")
    foreign, own = incidents(cluster).results
    acl = ServerACL(resources=[ACL_WORKFLOW], allowed_actions=[READ, RUN], name="wf")
    cluster.call("PutPrincipal", PutPrincipalRequest(id="ada", global_acls=ServerACLs(acls=[acl])))
    cluster.principal = "ada"
    assert list(incidents(cluster, "wf").results) == [own]
    for refused in (lambda: incidents(cluster), lambda: resolve(cluster, foreign, ABORT)):
        with pytest.raises(Refused, match="PERMISSION_DENIED"):
            refused()
    with pytest.raises(Refused, match="NOT_FOUND"):
        resolve(cluster, Incident(wf_spec_name="wf", id=foreign.id), ABORT)
    assert finish(cluster, resolve(cluster, own, RESCUE)).succeeded == 1
