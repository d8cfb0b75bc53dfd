"""Task workers make themselves known, and are told which nodes to poll."""

import pytest

from konik.api.pb.ids_pb2 import TaskDefId
from konik.api.pb.internal_pb2 import (
    ConfigureCluster,
)
from konik.api.pb.task_requests_pb2 import (
    RegisterTaskWorkerRequest,
    RegisterTaskWorkerResponse,
    TaskWorkerGroup,
)
from konik.testing.engine import Refused
from tests.engine.workshop import Cluster


def configure(cluster: Cluster, *nodes: str) -> None:
    request = ConfigureCluster()
    for node in nodes:
        request.members.add(node=node, host=f"{node}.example", port=2023)
    cluster.call("konik.ConfigureCluster", request)


def register(cluster: Cluster, worker: str) -> RegisterTaskWorkerResponse:
    request = RegisterTaskWorkerRequest(task_def_id=TaskDefId(name="work"), task_worker_id=worker)
    answer: RegisterTaskWorkerResponse = cluster.call("RegisterTaskWorker", request, RegisterTaskWorkerResponse)
    return answer


def group(cluster: Cluster) -> TaskWorkerGroup:
    found: TaskWorkerGroup = cluster.get("GetTaskWorkerGroup", TaskDefId(name="work"), TaskWorkerGroup)
    return found


def test_a_worker_is_told_all_nodes_in_an_order_that_does_not_depend_on_who_leads(cluster: Cluster) -> None:
    configure(cluster, "node-2", "node-3", "node-1")
    answer = register(cluster, "w1")
    assert [(host.host, host.port) for host in answer.your_hosts] == [
        ("node-1.example", 2023),
        ("node-2.example", 2023),
        ("node-3.example", 2023),
    ]
    assert answer.is_cluster_healthy


def test_a_worker_that_has_been_silent_for_ninety_seconds_is_dropped(cluster: Cluster) -> None:
    configure(cluster, "node-1")
    register(cluster, "silent")
    cluster.wait(89.999)
    register(cluster, "loud")
    assert set(group(cluster).task_workers) == {"silent", "loud"}
    cluster.wait(0.001)
    register(cluster, "loud")
    assert set(group(cluster).task_workers) == {"loud"}


def test_a_worker_that_comes_back_after_a_silence_is_registered_again(cluster: Cluster) -> None:
    cluster.put_task_def("work")
    configure(cluster, "node-1")
    register(cluster, "w1")
    created = group(cluster).created_at
    cluster.wait(1000)
    register(cluster, "w1")
    (worker,) = group(cluster).task_workers.values()
    assert worker.latest_heartbeat.ToMilliseconds() == cluster.now_ms
    assert group(cluster).created_at == created


def test_a_group_of_workers_for_a_task_that_nobody_knows_ends_with_the_last_of_them(cluster: Cluster) -> None:
    configure(cluster, "node-1")
    register(cluster, "w1")
    cluster.wait(60)
    register(cluster, "w2")
    cluster.wait(30)
    assert set(group(cluster).task_workers) == {"w2"}
    cluster.wait(60)
    with pytest.raises(Refused, match="NOT_FOUND"):
        group(cluster)


def test_all_workers_of_a_group_learn_of_a_new_member(cluster: Cluster) -> None:
    configure(cluster, "node-1")
    register(cluster, "w1")
    configure(cluster, "node-1", "node-2")
    register(cluster, "w2")
    assert [len(worker.hosts) for _, worker in sorted(group(cluster).task_workers.items())] == [2, 2]
