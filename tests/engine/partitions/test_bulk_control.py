"""A job on listed runs over several partitions, with splits and failovers."""

import pytest

from konik.api.pb.bulk_job_pb2 import BULK_JOB_RUNNING
from konik.api.pb.runs_pb2 import StartedBulkJobs
from konik.statemachine import limits
from konik.statemachine.topology import slots
from tests.engine.incidents import crash
from tests.engine.partitions import bulk_jobs as commands
from tests.engine.partitions.bulk_jobs import PAUSE_SECONDS, finish, job_of, other_than_the_jobs
from tests.engine.partitions.routed import call
from tests.engine.partitions.splitting import Splitting
from tests.workflows.bulk_jobs import has_rows, listed, request_for

cluster = commands.cluster

RUNS = 30


def every_run(cluster):
    return [run for partition in cluster.partitions for run in listed(partition)]


def start(cluster, action, runs):
    return call(cluster, "ControlWfRuns", request_for(action, runs), StartedBulkJobs).jobs[0]


@pytest.mark.parametrize("parent", range(3))
def test_each_listed_run_is_deleted_once_through_a_split_and_failovers(cluster, parent):
    commands.start_everywhere(cluster, "wf", RUNS)
    spared, *chosen = sorted(every_run(cluster), key=lambda run: run.id.id)
    job = start(cluster, "DELETE", chosen)
    cluster.owner(slots.of_bulk_jobs("default")).wait(PAUSE_SECONDS)  # Its messages stay in the outbox.
    assert job_of(cluster, job.id).bulk_control.reached == limits.BULK_RESOLVED_PER_BATCH
    splitting = Splitting(cluster.partitions, parent)
    splitting.fork()
    cluster.fail_over()
    splitting.finish()

    job = finish(cluster, job)
    assert (job.bulk_control.reached, job.bulk_control.succeeded) == (len(chosen), len(chosen))
    assert every_run(cluster) == [spared] and not any(map(has_rows, cluster.partitions))


def test_the_job_waits_for_a_partition_that_is_down_and_records_its_time_for_a_recovery(cluster):
    down = other_than_the_jobs(cluster)
    for number in range(RUNS):
        cluster.partitions[down].start(cluster.run_id(down, f"run-{number}"))
    job = start(cluster, "ABORT", every_run(cluster))
    for _ in range(5):
        cluster.wait(PAUSE_SECONDS, down=[down])
    waiting = job_of(cluster, job.id)
    assert (waiting.status, waiting.bulk_control.reached) == (BULK_JOB_RUNNING, limits.BULK_RESOLVED_PER_BATCH)
    job = finish(cluster, job)
    assert job.bulk_control.succeeded == RUNS
    assert [share.id for share in job.subprocesses if share.last_batch_ms] == [down]


def test_a_run_that_fails_again_in_another_partition_tells_its_job(cluster):
    other = other_than_the_jobs(cluster)
    commands.fail_in(cluster, other)
    job = finish(cluster, start(cluster, "RESCUE", every_run(cluster)))
    crash(cluster.partitions[other], "work")
    cluster.deliver()
    assert job_of(cluster, job.id).bulk_control.failed_again == 1
