"""A retention is set in partition 0, and holds in all partitions."""

from konik.api.pb.bulk_job_pb2 import BulkJob, CreateBulkJobRequest, GetBulkJobRequest
from konik.api.pb.queries_pb2 import SearchWfRunRequest, WfRunIdList
from konik.api.pb.retention_pb2 import PutRetentionRequest, Retention
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.statemachine.topology import slots
from tests.engine.partitions.harness import Partitioned


def test_a_default_reaches_new_runs_and_then_the_earlier_ones_in_every_partition():
    cluster, minute = Partitioned(3), Retention(seconds=60, source=Retention.TENANT)

    def start(prefix):
        cluster.deliver()
        for number, partition in enumerate(cluster.partitions):
            partition.call("RunWf", RunWfRequest(wf_spec_name="wf", id=cluster.run_id(number, prefix)))

    def left_later():
        for _ in range(10):
            cluster.wait(10)
        pages = (
            each.get("SearchWfRun", SearchWfRunRequest(wf_spec_name="wf"), WfRunIdList) for each in cluster.partitions
        )
        return [id.id.partition("-")[0] for page in pages for id in page.results]

    cluster.partitions[0].put_workflow(lambda thread: thread.sleep(1))
    start("old")
    assert left_later() == ["old"] * 3
    cluster.partitions[0].call("PutRetention", PutRetentionRequest(retention=minute))
    start("new")
    assert left_later() == ["old"] * 3
    request = CreateBulkJobRequest(bulk_retention={"wf_spec_name": "wf", "retention": minute})
    home = cluster.owner(slots.of_bulk_jobs("default"))
    job = home.call("CreateBulkJob", request, BulkJob)
    assert left_later() == []
    shares = home.get("GetBulkJob", GetBulkJobRequest(id=job.id), BulkJob).subprocesses
    assert [share.HasField("last_seen_key") for share in shares] == [True] * 3, "its command shows progress by these"
