"""What a command or a query reads follows from what it touches, however much else there is."""

from collections.abc import Callable
from typing import Any

import pytest
from google.protobuf.empty_pb2 import Empty
from google.protobuf.message import Message
from littlehorse.workflow import WorkflowThread

from konik.api.pb.ids_pb2 import TaskDefId
from konik.api.pb.internal_pb2 import ForgetNode, LoseNode, WithdrawTickets
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.task_requests_pb2 import RegisterTaskWorkerRequest
from konik.statemachine import dedup
from konik.statemachine.registry import METHODS
from konik.testing.engine import NODE, NONCE
from tests.engine import key_writes
from tests.engine.counting_view import CountingView
from tests.engine.reading import status_of
from tests.engine.workshop import Cluster, compiled, value

pytestmark = pytest.mark.slow

GONE = "node-2"
"""Whose process is dropped; that of NODE stays."""


@pytest.fixture
def make(monkeypatch: pytest.MonkeyPatch) -> Callable[[], Cluster]:
    monkeypatch.setattr("konik.testing.engine.MemoryView", CountingView)

    def made() -> Cluster:
        def workflow(thread: WorkflowThread) -> None:
            thread.execute("work")

        cluster = Cluster()
        cluster.put_task_def("work")
        cluster.put_workflow(workflow)
        return cluster

    return made


def withdraw_one_ticket(cluster: Cluster, others: int) -> Message:
    cluster.offer("work", stream=7)
    cluster.offer(*("work",) * others)
    request = WithdrawTickets(node=NODE, nonce=NONCE)
    request.tickets.add(stream=7, number=1)
    return request


def withdraw_all_of_a_process(cluster: Cluster, others: int) -> Message:
    cluster.offer("work", "work", node=GONE)
    cluster.offer(*("work",) * others)
    return WithdrawTickets(node=GONE, nonce=NONCE)


def lose_a_node(cluster: Cluster, others: int) -> Message:
    """It has a ticket, and an attempt that it did not deliver, as others have."""
    cluster.offer("work", node=GONE)
    cluster.offer(*("work",) * others)
    for number in range(others):
        cluster.start(f"run-{number}")
    cluster.offer("work", node=GONE)
    return LoseNode(node=GONE, nonce=NONCE)


def forget_a_process(cluster: Cluster, others: int) -> Message:
    for _ in range(others):
        cluster.offer("other")
    cluster.answer("konik.WithdrawTickets", WithdrawTickets(node=GONE, nonce=NONCE), node=GONE)
    return ForgetNode(node=GONE, nonce=NONCE)


def hear_a_worker(cluster: Cluster, others: int) -> Message:
    for number in range(others):
        cluster.call("RegisterTaskWorker", heartbeat(f"worker-{number}"))
    return heartbeat("worker-0")


def heartbeat(worker: str) -> RegisterTaskWorkerRequest:
    return RegisterTaskWorkerRequest(task_def_id=TaskDefId(name="work"), task_worker_id=worker)


@pytest.mark.parametrize(
    "prepare",
    [withdraw_one_ticket, withdraw_all_of_a_process, lose_a_node, forget_a_process, hear_a_worker],
    ids=lambda prepare: prepare.__name__,
)
def test_a_command_reads_no_more_if_there_is_more_that_it_does_not_touch(
    make: Callable[[], Cluster], prepare: Callable[[Cluster, int], Message]
) -> None:
    def reads(others: int) -> int:
        cluster = make()
        request = prepare(cluster, others)
        name = request.DESCRIPTOR.name.removesuffix("Request")
        method = name if name == "RegisterTaskWorker" else f"konik.{name}"
        view = cluster.view
        assert isinstance(view, CountingView)
        view.reads = 0
        cluster.call(method, request)
        return view.reads

    assert reads(300) == reads(3)


def test_what_a_command_takes_from_the_front_of_a_queue_is_not_in_the_way_of_what_follows(
    make: Callable[[], Cluster],
) -> None:
    """A node hands in many tickets with one command, and many tasks may wait."""

    def reads(tasks: int) -> int:
        cluster = make()
        for number in range(tasks):
            cluster.start(f"run-{number}")
        view = cluster.view
        assert isinstance(view, CountingView)
        view.reads = 0
        cluster.offer(*("work",) * tasks)
        assert len(cluster.deliveries) == tasks
        return view.reads

    few, many = reads(20), reads(200)
    assert many < 11 * few


def test_an_event_that_expires_does_not_look_at_those_that_stay(make: Callable[[], Cluster]) -> None:
    def reads(others: int) -> int:
        cluster = make()
        cluster.put_event_def("paid", retention_s=10)
        cluster.event("paid")
        cluster.wait(1)
        for _ in range(others):
            cluster.event("paid")
        view = cluster.view
        assert isinstance(view, CountingView)
        view.reads = 0
        cluster.wait(9)
        return view.reads

    assert reads(300) == reads(3)


def test_a_node_that_waits_for_an_event_does_not_look_through_those_for_others(make: Callable[[], Cluster]) -> None:
    def reads(others: int) -> int:
        cluster = make()
        cluster.put_event_def("paid")
        cluster.put_workflow(lambda thread: thread.wait_for_event("paid"), name="waiting")
        cluster.start(name="waiting")
        for _ in range(others):
            cluster.event("paid", thread_run_number=7)
        view = cluster.view
        assert isinstance(view, CountingView)
        view.reads = 0
        cluster.event("paid")
        assert status_of(cluster) == "COMPLETED"
        return view.reads

    assert reads(300) == reads(3)


def test_processes_that_have_ended_are_not_looked_at_to_find_those_that_live(make: Callable[[], Cluster]) -> None:
    cluster = make()
    for number in range(100):
        nonce = number.to_bytes(16, "big")
        cluster.answer("konik.WithdrawTickets", WithdrawTickets(node=GONE, nonce=nonce), node=GONE, nonce=nonce)
        cluster.call("konik.ForgetNode", ForgetNode(node=GONE, nonce=nonce))
    view = cluster.view
    assert isinstance(view, CountingView)
    view.reads = 0
    dedup.sessions(view)
    assert view.reads <= 1


QUESTIONS: list[tuple[str, dict[str, Any]]] = [
    ("SearchWfRun", {"wf_spec_name": "found", "limit": 3}),
    ("SearchWfRun", {"wf_spec_name": "found", "status": "ERROR"}),
    ("SearchWfRun", {"wf_spec_name": "found", "earliest_start": {"seconds": 2**33}}),
    ("SearchWfRun", {"wf_spec_name": "found", "variable_filters": [{"var_name": "n", "value": {"int": 7}}]}),
    ("SearchVariable", {"wf_spec_name": "found", "var_name": "n", "value": {"int": 7}}),
    ("SearchTaskRun", {"task_def_name": "work", "limit": 3}),
    ("SearchTaskRun", {"task_def_name": "work", "status": "TASK_FAILED"}),
    ("ListNodeRuns", {"wf_run_id": {"id": "run-7"}}),
    ("CountNodeRun", {"wf_spec_filter": {"wf_spec_name": "found"}}),
    ("CountTaskRun", {"task_def_name": "work", "status": "TASK_SCHEDULED"}),
]


@pytest.mark.parametrize(("method", "fields"), QUESTIONS)
def test_a_page_or_a_count_reads_no_more_among_ten_times_as_many_runs(make: Any, method: str, fields: Any) -> None:
    def workflow(thread: WorkflowThread) -> None:
        thread.declare_int("n").searchable()
        thread.execute("work")

    def reads(runs: int) -> int:
        cluster = make()
        cluster.call("PutWfSpec", compiled(workflow, "found"))
        for n in range(runs):
            cluster.call("RunWf", RunWfRequest(wf_spec_name="found", id=f"run-{n}", variables={"n": value(n)}))
        cluster.view.reads = 0
        cluster.get(method, METHODS[method].request(**fields), Empty)
        return int(cluster.view.reads)

    assert reads(100) == reads(10) > 0


@pytest.mark.parametrize(("polls", "writes_max"), [(64, 24.3), (8, 28.6)], ids=["tickets wait", "tasks wait"])
@pytest.mark.no_oracle
def test_a_task_under_load_writes_a_bounded_number_of_keys(polls: int, writes_max: float) -> None:
    assert key_writes.per_task(polls) <= writes_max
