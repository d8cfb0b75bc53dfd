"""The repair of a whole incident over several partitions, with splits."""

import pytest

from konik.api.pb.bulk_job_pb2 import BulkJob
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.incidents_pb2 import ResolveIncidentRequest
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import to_value, workflow
from konik.statemachine.storage import keys
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.routed import call
from tests.engine.partitions.splitting import Splitting
from tests.engine.partitions.test_bulk_migrations import deploy
from tests.engine.partitions.test_cluster_wide_commands import PAUSE_SECONDS, finish
from tests.engine.test_incidents import incidents

IDS = [f"run-{number}" for number in range(24)]


@workflow(name="wf")
def share(seats: int) -> int:
    return 120 // seats


@pytest.mark.parametrize(("parent", "batches_before"), [(0, 0), (0, 5), (1, 14), (2, 22)])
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
