"""What a step costs follows from what it touches, however much else there is: counted in keys and in function calls."""

import gc
import sys
from collections.abc import Callable, Iterable
from types import FrameType
from typing import Any, NamedTuple

import pytest
from littlehorse.model import Comparator
from littlehorse.workflow import WorkflowThread
from sortedcontainers import SortedList

from konik.api.pb.event_requests_pb2 import AwaitWorkflowEventRequest, PutWorkflowEventDefRequest
from konik.api.pb.external_event_pb2 import CorrelatedEventConfig
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.run_requests_pb2 import StopWfRunRequest
from konik.api.pb.workflow_event_pb2 import WorkflowEvent
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import node_run_part, task_run_part, workflow_event_key
from tests.engine.counting_view import CountingView
from tests.engine.reading import status_of, thread
from tests.engine.workshop import Cluster


class Cost(NamedTuple):
    reads: int
    writes: int
    calls: int
    """Of functions: what is walked through in memory shows here."""


@pytest.fixture
def make(monkeypatch: pytest.MonkeyPatch) -> Callable[[], Cluster]:
    """Makes clusters with a task to do."""
    monkeypatch.setattr("konik.testing.engine.MemoryView", CountingView)

    def made() -> Cluster:
        cluster = Cluster()
        cluster.put_task_def("work")
        return cluster

    return made


def cost_of(cluster: Cluster, act: Callable[[], Any]) -> Cost:
    view, calls = cluster.view, 0
    assert isinstance(view, CountingView)

    def count(frame: FrameType, event: str, argument: object) -> None:
        nonlocal calls
        calls += event in ("call", "c_call")

    view.reads = view.writes = 0
    before = sys.getprofile()
    gc.disable()  # a collection calls whoever wants to know of it, as hypothesis does
    sys.setprofile(count)
    try:
        act()
    finally:
        sys.setprofile(before)
        gc.enable()
    return Cost(view.reads, view.writes, calls)


def is_same(one: Cost, other: Cost) -> bool:
    """As many keys; of the calls some are made only if something is not in a cache any more, or not yet."""
    return one[:2] == other[:2] and abs(one.calls - other.calls) < 0.05 * one.calls


def step(cluster: Cluster) -> Cost:
    """What it costs that a task is done and the next one begins."""
    return cost_of(cluster, lambda: cluster.do("work"))


def crowd(cluster: Cluster, places: Iterable[bytes]) -> None:
    """Puts something at places in the state that are in order."""
    view = cluster.view
    view.pairs.update(dict.fromkeys(places, b""))
    view._keys = SortedList(view.pairs)


def test_a_step_costs_the_same_with_ten_node_runs_and_with_ten_thousand(make: Callable[[], Cluster]) -> None:
    def endless(thread: WorkflowThread) -> None:
        thread.do_while(thread.condition(True, Comparator.EQUALS, True), lambda body: body.execute("work"))

    cluster = make()
    cluster.put_workflow(endless)
    cluster.start()
    while thread(cluster, 0).current_node_position < 10:
        cluster.do("work")
    before = step(cluster)
    run = keys.wf_run("default", WfRunId(id="run"))
    for part in (node_run_part, lambda thread, position: task_run_part(f"{thread}-{position}")):
        crowd(cluster, (run + part(0, 100 + position) for position in range(10_000)))
    assert is_same(before, step(cluster))


def test_to_wait_for_an_event_costs_the_same_however_many_were_thrown(make: Callable[[], Cluster]) -> None:
    cluster = make()
    for name in ("done", "sold"):
        cluster.call("PutWorkflowEventDef", PutWorkflowEventDefRequest(name=name))
    cluster.put_workflow(lambda thread: [thread.throw_event(name, name) for name in ("done", "sold", "sold")])
    cluster.start()
    any_event = AwaitWorkflowEventRequest(wf_run_id=WfRunId(id="run"))
    second = AwaitWorkflowEventRequest(wf_run_id=WfRunId(id="run"))
    second.event_def_ids.add(name="sold")
    second.workflow_events_to_ignore.add(wf_run_id=WfRunId(id="run")).workflow_event_def_id.name = "sold"

    def cost(request: AwaitWorkflowEventRequest) -> Cost:
        return cost_of(cluster, lambda: cluster.get("AwaitWorkflowEvent", request, WorkflowEvent))

    cost(any_event)  # from now on the parts of keys are in their caches
    before = cost(any_event), cost(second)
    last = workflow_event_key("default", second.workflow_events_to_ignore[0])
    crowd(cluster, (last[:-4] + keys.number(100 + number) for number in range(10_000)))
    assert is_same(before[0], cost(any_event)) and is_same(before[1], cost(second))


@pytest.mark.slow
def test_a_step_costs_the_same_with_a_million_other_wf_runs(make: Callable[[], Cluster]) -> None:
    cluster = make()
    cluster.put_workflow(lambda thread: [thread.execute("work") for _ in range(5)])
    cluster.start()
    step(cluster)  # The first one fills the caches.
    before = step(cluster)
    crowd(cluster, (keys.WF_RUN + b"default\0%07d\0\1" % number for number in range(1_000_000)))
    assert is_same(before, step(cluster))


def parallel(cluster: Cluster, children: int, tasks: int) -> None:
    """Starts a WfRun whose threads have so many tasks each, and are waited for."""

    def child(thread: WorkflowThread) -> None:
        for _ in range(tasks):
            thread.execute("work")

    def workflow(thread: WorkflowThread) -> None:
        numbers = thread.declare_json_arr("numbers", default_value=list(range(children)))
        thread.wait_for_threads(thread.spawn_thread_for_each(numbers, child, "child"))

    cluster.put_workflow(workflow)
    cluster.start()


def test_a_step_of_a_thread_does_not_look_at_the_others(make: Callable[[], Cluster]) -> None:
    def cost(children: int) -> Cost:
        cluster = make()
        parallel(cluster, children, tasks=2)
        return step(cluster)

    few, many = cost(2), cost(64)
    assert (many.reads, many.writes) == (few.reads, few.writes)
    assert many.calls < 1.5 * few.calls


@pytest.mark.slow
def test_a_thread_that_ends_costs_the_same_with_a_hundred_others_and_with_a_thousand(
    make: Callable[[], Cluster],
) -> None:
    def cost(children: int) -> Cost:
        cluster = make()
        parallel(cluster, children, tasks=1)
        for _ in range(20):  # by now those that end are archived, and others take their places
            cluster.do("work")
        return step(cluster)

    assert is_same(cost(100), cost(1_000))


def test_children_of_a_stopped_thread_cost_others_nothing_while_they_wait_for_their_start(
    make: Callable[[], Cluster],
) -> None:
    def cost(waiting: int) -> Cost:
        def family(thread: WorkflowThread) -> None:
            items = thread.declare_json_arr("items", default_value=[0] * waiting)
            thread.spawn_thread_for_each(items, lambda child: child.execute("rest"), "rest")

        def workflow(thread: WorkflowThread) -> None:
            items = thread.declare_json_arr("mine", default_value=[0] * 20)
            thread.spawn_thread_for_each(items, lambda child: child.execute("work"), "work")
            thread.spawn_thread(family, "family")

        cluster = make()
        cluster.put_task_def("rest")
        cluster.put_workflow(workflow)
        cluster.start()
        cluster.call("StopWfRun", StopWfRunRequest(wf_run_id=WfRunId(id="run"), thread_run_number=21))
        for _ in range(10):
            cluster.do("work")
        return step(cluster)

    assert is_same(cost(100), cost(1_000))


@pytest.mark.slow
@pytest.mark.no_oracle
def test_an_event_costs_each_wf_run_that_it_meets_the_same(make: Callable[[], Cluster]) -> None:
    def cost(waiting: int) -> Cost:
        cluster = make()
        cluster.put_event_def("paid", correlated=CorrelatedEventConfig())
        cluster.put_workflow(lambda thread: thread.wait_for_event("paid", correlation_id="order"))
        for number in range(waiting):
            cluster.start(f"run-{number}")

        def meet() -> None:
            cluster.correlate("paid", "order")
            while cluster.is_due:
                cluster.apply()

        found = cost_of(cluster, meet)
        assert status_of(cluster, f"run-{waiting - 1}") == "COMPLETED"
        return found

    few, many = cost(100), cost(1_000)
    assert all(much < 11 * little for little, much in zip(few, many, strict=True)), (few, many)
