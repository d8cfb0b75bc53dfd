"""Clients and workers that have the address of one node, which is lost."""

import queue
import signal
from contextlib import ExitStack

import grpc
import pytest

from konik.api.pb.task_requests_pb2 import PollTaskRequest, PollTaskResponse, RegisterTaskWorkerRequest, ReportTaskRun
from konik.sdk import SyncClient, task, workflow
from konik.sdk.transport.connection import SERVICE
from tests.polling import eventually
from tests.processes.partitioned import PartitionedCluster, children_of
from tests.processes.server_processes import Cluster

pytestmark = pytest.mark.slow

TASK = {"name": "charge"}


@task
def charge() -> None: ...


@workflow
def buy() -> None:
    charge()


def poll(channel, worker, times):
    """Yields the tasks that a worker gets for its polls."""
    requests = queue.SimpleQueue()
    for _ in range(times):
        requests.put(PollTaskRequest(task_def_id=TASK, client_id=worker).SerializeToString())
    stream = channel.stream_stream(SERVICE + "PollTask")(iter(requests.get, None), timeout=180)
    stream.add_done_callback(lambda _: requests.put(None))
    return (PollTaskResponse.FromString(raw).result for raw in stream)


@pytest.mark.parametrize(
    ("partitions", "fault"), [(1, signal.SIGKILL), pytest.param(2, signal.SIGSTOP, marks=pytest.mark.fuzz)]
)
def test_the_client_fails_over_and_the_worker_gets_only_what_no_other_asks_for(tmp_path, partitions, fault):
    with Cluster(tmp_path) if partitions == 1 else PartitionedCluster(tmp_path, partitions=partitions) as cluster:
        lost, other, _ = cluster.bootstrap().running
        with (
            SyncClient(lost.client, timeout_s=90) as client,
            grpc.insecure_channel(other.client) as channel,
            ExitStack() as frozen,
        ):
            client.deploy(buy)
            heartbeat = RegisterTaskWorkerRequest(task_def_id=TASK, task_worker_id="java")
            client.wait_for(client.client.register_task_worker(heartbeat))
            stranded, healthy = poll(channel, "java", 4), poll(channel, "healthy", 4)
            for child in children_of(lost).values():
                child.send_signal(fault)
                frozen.callback(child.kill)
            lost.signal(fault)
            eventually(lambda: other.logged("a worker is on standby"), "the node notices the loss")
            client.queues(charge)  # Waits for the leaders.
            for tasks in *[healthy] * 4, *[stranded] * 4:
                run, given = client.start(buy), next(tasks)
                report = ReportTaskRun(task_run_id=given.task_run_id, status="TASK_SUCCESS")
                channel.unary_unary(SERVICE + "ReportTask")(report.SerializeToString(), timeout=60)
                run.result(timeout=60)
