"""What a running node measures of itself, as Prometheus reads it: all is there, and what should move has moved."""

import threading
from collections.abc import Iterator

import pytest
from littlehorse.model import PollTaskRequest, TaskDefId

from tests.polling import eventually
from tests.processes.metrics import read
from tests.processes.published_client import PublishedClient
from tests.processes.server_processes import Cluster

pytestmark = pytest.mark.slow

MOVED_BY_WORK = (
    "entries_applied_total",
    "commands_applied_total",
    "apply_seconds_count",
    "apply_seconds_sum",
    "commit_seconds_count",
    "commit_seconds_sum",
    "entry_commands_count",
    "entry_commands_sum",
    "leader_changes_total",
    "sync_seconds_count",
    "sync_seconds_sum",
    "term",
    "commit_index",
    "applied_index",
    "log_entries",
    "log_bytes",
    "overlay_keys",
    "overlay_bytes",
    "checkpoints_total",
    "checkpoint_seconds",
)
"""On the leader."""

AT_REST = ("apply_backlog", "commands_waiting", "leader_queue", "reads_waiting")

RUNS = 120
"""More commands than a checkpoint is taken after."""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with Cluster(tmp_path_factory.mktemp("cluster"), checkpoint_commands=100, general_node="node-3") as cluster:
        yield cluster.bootstrap()


def test_the_figures_of_a_node_move_with_its_work(cluster: Cluster) -> None:
    leader, still_polling = cluster.leader(), threading.Event()

    def requests() -> Iterator[PollTaskRequest]:
        yield PollTaskRequest(task_def_id=TaskDefId(name="waited-for"), client_id="by hand")
        still_polling.wait()

    with PublishedClient(leader.client) as client:
        client.put_task_def("waited-for")
        client.deploy("nothing", lambda wf: None)
        for _ in range(RUNS):
            client.run("nothing")
        polls = client.stub.PollTask(requests())
        eventually(lambda: read(cluster, leader)["polls_waiting",] == 1, "the poll waits")
        eventually(lambda: not any(read(cluster, leader)[name,] for name in AT_REST), "nothing else waits")
        found = eventually(
            lambda: found if (found := read(cluster, leader))["checkpoints_total",] > 0 else None, "a checkpoint"
        )
        polls.cancel()
        still_polling.set()
        eventually(lambda: read(cluster, leader)["poll_streams",] == 0, "the stream has ended")
        cancelled = "rpcs_total", "PollTask", "CANCELLED"
        eventually(lambda: read(cluster, leader).get(cancelled) == 1, "its call is counted, a moment after it ended")
    assert {name: found[name,] for name in MOVED_BY_WORK if not found[name,] > 0} == {}
    assert found["role",] == 2
    assert found["rpcs_total", "RunWf", "OK"] == RUNS
    assert found["rpc_seconds_count", "RunWf"] == RUNS and found["rpc_seconds_sum", "RunWf"] > 0


def test_each_node_counts_the_path_that_its_setting_allows(cluster: Cluster) -> None:
    with PublishedClient(cluster.leader().client) as client:
        client.deploy("nothing", lambda wf: None)
        client.run("nothing")
    straight, general = (("apply_paths_total", "RunWf", *labels) for labels in (("straight", ""), ("general", "off")))
    eventually(lambda: straight in read(cluster, cluster["node-1"]), "node-1 counts the straight path")
    eventually(lambda: general in read(cluster, cluster["node-3"]), "node-3 counts the general path")
    assert straight not in read(cluster, cluster["node-3"])


def test_refused_calls_are_counted_as_such(cluster: Cluster) -> None:
    follower = cluster.followers()[0]
    with PublishedClient(follower.client) as client, pytest.raises(Exception, match="NOT_FOUND"):
        client.run("unknown")
    found = read(cluster, follower)
    assert found["rpcs_total", "RunWf", "NOT_FOUND"] == 1
    assert found["forwarded_commands_total",] > 0
    assert found["role",] == 0


def test_tasks_that_nobody_does_and_runs_that_end_show(cluster: Cluster) -> None:
    follower = cluster.followers()[0]
    with PublishedClient(follower.client) as client:
        client.put_task_def("forgotten")
        client.deploy("waits-in-vain", lambda wf: wf.execute("forgotten"))
        client.run("waits-in-vain")
    found = read(cluster, follower)
    assert found["tasks_waiting", "default", "forgotten"] == 1
    assert found["status_changes_total", "running_to_completed"] >= RUNS
    assert found["leader_known",] == 1 and found["members",] == found["members_in_reach",] == 3
    assert 0 < found["disk_free_bytes",] < found["disk_bytes",]
