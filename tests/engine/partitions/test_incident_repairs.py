"""The repair of a whole incident over several partitions, with splits and failovers."""

from datetime import timedelta

import pytest

from konik.api.pb.bulk_job_pb2 import BULK_JOB_COMPLETED, BulkJob
from konik.api.pb.enums_pb2 import COMPLETED, ERROR, RUNNING
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.incidents_pb2 import ResolveIncidentRequest
from konik.api.pb.node_run_pb2 import Repair
from konik.api.pb.queries_pb2 import ListNodeRunsRequest, NodeRunList
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import sleep, to_value, workflow
from konik.statemachine import limits
from konik.statemachine.storage import keys
from tests.engine.incidents import incidents
from tests.engine.partitions.bulk_jobs import IDS, PAUSE_SECONDS, finish, job_of, share
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.purchases import deploy
from tests.engine.partitions.routed import call
from tests.engine.partitions.splitting import Splitting
from tests.samples import sample


@workflow(name="wf")
def slow_share(seats: int) -> int:
    sleep(timedelta(seconds=1))
    sleep(timedelta(hours=1))
    return 120 // seats


@workflow(name="wf")
def fixed_share(seats: int) -> int:
    sleep(timedelta(seconds=1))
    sleep(timedelta(hours=1))
    return 120 // max(seats, 1)


@pytest.mark.parametrize(("parent", "batches_before"), sample([(0, 0), (0, 5), (1, 14), (2, 22)], every=2))
def test_each_run_is_repaired_once_although_it_stays_in_the_incident_during_a_split(parent, batches_before):
    cluster = Partitioned(3)
    deploy(cluster, share)
    for id in IDS:
        cluster.home(id).call("RunWf", RunWfRequest(wf_spec_name="wf", id=id, variables={"seats": to_value(0)}))
    cluster.deliver()
    (incident,) = incidents(cluster.partitions[0]).results
    repair = {"assign": {"variables": {"seats": to_value(4)}}}
    request = ResolveIncidentRequest(wf_spec_name="wf", id=incident.id, action="REPAIR", repair=repair)
    job = call(cluster, "ResolveIncident", request, BulkJob)
    for _ in range(batches_before):
        cluster.wait(PAUSE_SECONDS)
    splitting = Splitting(cluster.partitions, parent)
    splitting.fork()
    splitting.finish()

    progress = finish(cluster, job).incident_resolution
    assert (progress.total, progress.reached, progress.succeeded) == (len(IDS),) * 3
    assert {call(cluster, "GetWfRun", WfRunId(id=id), WfRun).repairs_made for id in IDS} == {1}
    assert not any(key.startswith(keys.BULK_REPAIR) for each in cluster.partitions for key in each.view.pairs)
    assert not any(each.unexpected for each in cluster.partitions)


@pytest.mark.parametrize(
    ("repair", "status"),
    [
        ({"assign": {"variables": {"seats": to_value(4)}}}, ERROR),
        ({"rewind": {"position": 2}}, RUNNING),
        ({"migrate": {"wf_spec_id": {"name": "wf", "revision": 1}, "failed": True}}, COMPLETED),
    ],
    ids=["assign", "rewind", "migrate"],
)
def test_each_run_is_repaired_once_although_every_batch_has_a_new_leader(repair, status, monkeypatch):
    monkeypatch.setattr(limits, "FUEL_PER_RETRACED_SLICE", limits.JOB_SLICES_PER_SLICE)  # One record in each slice.
    cluster = Partitioned(2)
    ids = [cluster.run_id(partition, prefix) for partition in (0, 1) for prefix in "ab"]
    deploy(cluster, slow_share)
    for id in ids:
        cluster.home(id).call("RunWf", RunWfRequest(wf_spec_name="wf", id=id, variables={"seats": to_value(0)}))
    cluster.wait(1)
    cluster.wait(3_600)
    deploy(cluster, fixed_share)
    (incident,) = incidents(cluster.partitions[0]).results
    request = ResolveIncidentRequest(wf_spec_name="wf", id=incident.id, action="REPAIR", repair=repair)
    job, failovers = call(cluster, "ResolveIncident", request, BulkJob), 0
    while job.status != BULK_JOB_COMPLETED and failovers < 100:
        cluster.fail_over()
        cluster.wait(PAUSE_SECONDS)
        job, failovers = job_of(cluster, job.id), failovers + 1

    progress = job.incident_resolution
    assert (job.status, progress.reached, progress.succeeded) == (BULK_JOB_COMPLETED, len(ids), len(ids))
    assert failovers >= len(ids) * (1 if "assign" in repair else 3)
    for run in (call(cluster, "GetWfRun", WfRunId(id=id), WfRun) for id in ids):
        nodes = call(cluster, "ListNodeRuns", ListNodeRunsRequest(wf_run_id=run.id), NodeRunList).results
        repairs = [each for node in nodes for each in node.repairs if each.kind != Repair.RESCUE]
        assert (run.status, len(repairs)) == (status, 1)
    assert not any(key.startswith(keys.BULK_REPAIR) for each in cluster.partitions for key in each.view.pairs)
    assert not any(each.unexpected for each in cluster.partitions)
