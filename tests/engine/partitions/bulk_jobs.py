"""Spreads runs and incidents over three partitions, and waits for the bulk jobs that act on them."""

import pytest

from konik.api.pb.bulk_job_pb2 import BULK_JOB_COMPLETED, BulkJob, GetBulkJobRequest
from konik.api.pb.incidents_pb2 import ResolveIncidentRequest
from konik.sdk import workflow
from konik.statemachine import limits
from konik.statemachine.topology import slots
from tests.engine.bulk_deletions import ends_at_once, runs
from tests.engine.incidents import crash, incidents
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.routed import call
from tests.engine.workshop import works

PAUSE_SECONDS = limits.BACKGROUND_PAUSE_MS / 1000
IDS = [f"run-{number}" for number in range(24)]


@pytest.fixture
def cluster():
    """Three partitions with the workflow `wf`, which does the task `work`, and the empty workflow `done`."""
    cluster = Partitioned(3)
    cluster.partitions[0].put_task_def("work")
    cluster.partitions[0].put_workflow(works("work"))
    cluster.partitions[0].put_workflow(ends_at_once, "done")
    cluster.deliver()
    yield cluster
    assert not any(partition.unexpected for partition in cluster.partitions)


def start_everywhere(cluster, name, count):
    for number in range(count):
        cluster.home(f"{name}-{number}").start(f"{name}-{number}", name)
    assert all(runs(partition, wf_spec_name=name) for partition in cluster.partitions)


def job_of(cluster, id):
    return call(cluster, "GetBulkJob", GetBulkJobRequest(id=id), BulkJob)


def finish(cluster, job):
    for _ in range(100):
        cluster.wait(PAUSE_SECONDS)
        if (job := job_of(cluster, job.id)).status == BULK_JOB_COMPLETED:
            return job
    raise AssertionError("the job does not finish")


def other_than_the_jobs(cluster):
    """Returns the number of a partition that holds neither the definitions nor the bulk jobs."""
    return 2 if cluster.routing.owner(slots.of_bulk_jobs("default")) == 1 else 1


def fail_in(cluster, partition, prefix="run"):
    """Fails one run in the partition, and returns the request that rescues its incident."""
    cluster.partitions[partition].start(cluster.run_id(partition, prefix))
    crash(cluster.partitions[partition], "work")
    (incident,) = incidents(cluster.partitions[partition]).results
    return ResolveIncidentRequest(wf_spec_name="wf", id=incident.id, action=ResolveIncidentRequest.RESCUE)


@workflow(name="wf")
def share(seats: int) -> int:
    return 120 // seats
