"""Commands that concern the runs of every partition: bulk jobs, incidents, migrations and deletions of definitions."""

import pytest

from konik.api.pb.bulk_job_pb2 import BULK_JOB_COMPLETED, BulkJob, CreateBulkJobRequest
from konik.api.pb.ids_pb2 import BulkJobId, TaskDefId, WfSpecId
from konik.api.pb.metadata_requests_pb2 import DeleteTaskDefRequest, DeleteWfSpecRequest
from konik.statemachine import limits
from konik.statemachine.entry import ClientId
from konik.statemachine.rejection import Code
from konik.testing.engine import Refused
from tests.engine import migration_plans as migrations
from tests.engine.bulk_deletions import deletion, runs
from tests.engine.partitions.bulk_jobs import (
    PAUSE_SECONDS,
    fail_in,
    finish,
    job_of,
    other_than_the_jobs,
    start_everywhere,
)
from tests.engine.partitions.bulk_jobs import cluster as cluster
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.routed import call
from tests.engine.partitions.splitting import Splitting
from tests.samples import sample


def delete_all(cluster, id="job"):
    return call(cluster, "CreateBulkJob", CreateBulkJobRequest(id=id, bulk_delete_wf_run=deletion("done")), BulkJob)


def test_a_bulk_job_deletes_the_runs_of_every_partition(cluster):
    start_everywhere(cluster, "done", 4 * limits.BULK_DELETED_PER_BATCH)
    job = finish(cluster, delete_all(cluster))
    assert [runs(partition) for partition in cluster.partitions] == [[], [], []]
    assert job.total_subprocesses == 3
    assert [(each.id, each.status, each.HasField("last_seen_key")) for each in job.subprocesses] == [
        (number, BULK_JOB_COMPLETED, True) for number in range(3)
    ]


def test_a_bulk_job_waits_for_a_partition_that_is_down_and_the_next_job_waits_for_it(cluster):
    start_everywhere(cluster, "done", 9)
    delete_all(cluster, "first")
    second, down = delete_all(cluster, "second"), other_than_the_jobs(cluster)
    for _ in range(10):
        cluster.wait(PAUSE_SECONDS, down=[down])
    assert job_of(cluster, BulkJobId(id="first")).status != BULK_JOB_COMPLETED
    assert job_of(cluster, second.id) == second
    finish(cluster, second)
    assert job_of(cluster, BulkJobId(id="first")).status == BULK_JOB_COMPLETED
    assert runs(cluster.partitions[down]) == []


def test_an_incident_is_resolved_in_every_partition(cluster):
    for partition in range(3):
        request = fail_in(cluster, partition)
    request.totals.wf_runs = 99
    progress = finish(cluster, call(cluster, "ResolveIncident", request, BulkJob)).incident_resolution
    assert (progress.total, progress.reached, progress.succeeded) == (3, 3, 3)
    assert all(partition.poll("work") for partition in cluster.partitions)


def test_an_incident_is_resolved_in_a_partition_whose_time_is_ahead(cluster):
    ahead = other_than_the_jobs(cluster)
    cluster.partitions[ahead].wait(7_200)
    job = call(cluster, "ResolveIncident", fail_in(cluster, ahead), BulkJob)
    assert finish(cluster, job).incident_resolution.succeeded == 1


def test_a_repeated_resolution_gets_its_first_job_although_the_incident_has_gone(cluster):
    request, client_id = fail_in(cluster, other_than_the_jobs(cluster)), ClientId("c", cluster.partitions[0].now_ms)
    job = call(cluster, "ResolveIncident", request, BulkJob, client_id)
    assert finish(cluster, job).incident_resolution.succeeded == 1
    assert call(cluster, "ResolveIncident", request, BulkJob, client_id) == job
    with pytest.raises(Refused, match="has no incident"):
        call(cluster, "ResolveIncident", request)


def test_a_run_in_another_partition_keeps_its_definitions(cluster):
    id = cluster.run_id(2)
    cluster.partitions[2].start(id)
    spec, client_id = DeleteWfSpecRequest(id=WfSpecId(name="wf"), force=False), ClientId("c", 1_000_000)
    with pytest.raises(Refused, match=f"such as {id}") as refused:
        call(cluster, "DeleteWfSpec", spec)
    assert refused.value.code is Code.FAILED_PRECONDITION

    call(cluster, "DeleteWfSpec", DeleteWfSpecRequest(id=spec.id, force=True))
    cluster.deliver()
    task_def = DeleteTaskDefRequest(id=TaskDefId(name="work"), force=False)
    with pytest.raises(Refused, match=f"such as {id}"):
        call(cluster, "DeleteTaskDef", task_def)

    cluster.partitions[2].do("work")
    call(cluster, "DeleteTaskDef", task_def, client_id=client_id)
    cluster.deliver()
    call(cluster, "DeleteTaskDef", task_def, client_id=client_id)
    with pytest.raises(Refused, match="Couldn't find"):
        call(cluster, "DeleteTaskDef", task_def)


def with_runs_to_migrate():
    cluster = Partitioned(3)
    definitions = cluster.partitions[0]
    definitions.put_event_def("paid")
    definitions.put_task_def("old")
    definitions.put_task_def("new")
    definitions.put_workflow(migrations.waiting)
    cluster.deliver()
    cluster.partitions[2].wait(5)
    start_everywhere(cluster, "wf", 15)
    definitions.put_workflow(migrations.working)
    return cluster


def assert_all_migrate(cluster):
    for _ in range(5):
        cluster.wait(PAUSE_SECONDS)
    assert not any(migrations.found(partition, wf_spec_revision=0) for partition in cluster.partitions)


def test_a_migration_reaches_every_partition_even_one_whose_clock_is_ahead():
    cluster = with_runs_to_migrate()
    migrations.migrate_all(cluster.partitions[0])
    assert_all_migrate(cluster)


def test_partitions_generate_different_ids_at_the_same_index(cluster):
    cluster.partitions[0].put_event_def("paid")
    cluster.deliver()
    guids = set()
    for number, partition in enumerate(cluster.partitions):
        partition.index = 1_000
        guids.add(partition.event("paid", id=cluster.run_id(number)).id.guid)
    assert len(guids) == 3


@pytest.mark.parametrize("parent", sample(range(3), every=3))
@pytest.mark.parametrize("batches_before", [0, 2, 4])
def test_a_bulk_job_finds_the_runs_that_a_split_moves(cluster, parent, batches_before):
    start_everywhere(cluster, "done", 4 * limits.BULK_DELETED_PER_BATCH)
    job = delete_all(cluster)
    for _ in range(batches_before):
        cluster.wait(PAUSE_SECONDS)
    splitting = Splitting(cluster.partitions, parent)
    splitting.fork()
    for _ in range(10):  # Partition 0 does not know of the new partition yet.
        cluster.wait(PAUSE_SECONDS, down=[3])
    splitting.finish()
    finish(cluster, job)
    assert [runs(partition) for partition in cluster.partitions] == [[], [], [], []]


def test_a_migration_reaches_a_partition_that_has_split_off_while_it_was_on_its_way():
    cluster = with_runs_to_migrate()
    splitting = Splitting(cluster.partitions, 1)
    splitting.fork()
    assert migrations.found(splitting.child, wf_spec_revision=0)
    migrations.migrate_all(cluster.partitions[0])
    splitting.finish()
    assert_all_migrate(cluster)
