"""Behind nginx, which spreads their calls over three nodes, only a worker whose process has stopped is lost."""

import signal
import time
from contextlib import ExitStack

import pytest

from konik.api.pb.task_requests_pb2 import RegisterTaskWorkerRequest
from konik.sdk import SyncClient
from tests.chaos.bad_day import held_tasks
from tests.chaos.bad_day.held_tasks import hold_a_slot, hold_the_gil, hold_the_loop
from tests.chaos.bad_day.proxy import nginx
from tests.chaos.bad_day.workers import WorkerProcess
from tests.polling import eventually
from tests.processes.partitioned import PartitionedCluster
from tests.samples import fuzzed

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("partitions", [1, *fuzzed(2)])
def test_a_frozen_worker_is_lost_and_blocked_ones_are_not(ledger, tmp_path, partitions):
    """nginx ends the silent streams after 5 s, as it does after 60 s by default."""
    with ExitStack() as stack:
        cluster = stack.enter_context(PartitionedCluster(tmp_path / "nodes", partitions=partitions))
        address = stack.enter_context(nginx(cluster, body_timeout="5s"))
        client, file = stack.enter_context(SyncClient(cluster.bootstrap().addresses)), tmp_path / "released"

        def start(name, only=""):
            arguments = held_tasks.__name__ + only, "--server", address, "--concurrency", "1"
            return stack.enter_context(WorkerProcess(name, ledger, arguments))

        tasks = {task.function.__name__: task for task in (hold_the_loop, hold_the_gil, hold_a_slot)}
        workers = [start(name, f":{name}") for name in tasks]
        for worker in workers:
            worker.wait_until_ready()
        runs = [client.start(task, str(file)) for task in tasks.values()]
        eventually(lambda: len(ledger.read("start")) == 3, "each worker is busy")
        workers[-1].signal(signal.SIGSTOP)
        start("spare")
        eventually(lambda: len(ledger.read("start")) > 3, "the spare worker repeats a job", 90)
        time.sleep(6)  # The blocked workers fell silent at about the same time.
        file.touch()
        assert [run.result(60) for run in runs] == ["hold_the_loop", "hold_the_gil", "spare"]
        assert len(ledger.read("start")) == 4

        heartbeat = RegisterTaskWorkerRequest(task_def_id={"name": hold_a_slot.name}, only_hosts=True)

        def is_log_quiet():
            before = cluster.leader().status().applied_index
            assert client.wait_for(client.client.register_task_worker(heartbeat)).your_hosts
            time.sleep(6)
            return cluster.leader().status().applied_index == before

        eventually(is_log_quiet, "idle workers cause no log entries", 60)
