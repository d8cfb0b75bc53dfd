"""Events that interrupt threads, operators who stop, resume and rescue them, and WfRuns that are not kept for ever."""

from typing import Any

import pytest
from littlehorse.workflow import SpawnedThreads, WorkflowThread

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.run_requests_pb2 import RescueThreadRunRequest, ResumeWfRunRequest, StopWfRunRequest
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine import limits
from konik.statemachine.rejection import Code
from konik.testing.engine import Refused
from tests.engine.reading import history, last_failure, node_status, run_of, status_of, thread, thread_status, variable
from tests.engine.workshop import Cluster


@pytest.fixture
def shop(cluster: Cluster) -> Cluster:
    for name in ("work", "ask", "after"):
        cluster.put_task_def(name)
    for name in ("changed", "paid", "answered"):
        cluster.put_event_def(name, "INT")
    return cluster


def interrupted(*body: str, handler: Any = None) -> Any:
    """Does the tasks, or waits for the event, of those names; `changed` interrupts and adds to `total`."""

    def workflow(thread: WorkflowThread) -> None:
        total = thread.declare_int("total", default_value=0)

        def change(handling: WorkflowThread) -> None:
            by = handling.declare_int("INPUT")
            total.assign(total.add(by))
            if handler is not None:
                handler(handling)

        thread.add_interrupt_handler("changed", change)
        for step in body:
            if step == "paid":
                thread.wait_for_event(step)
            else:
                thread.execute(step)

    return workflow


def test_an_interrupt_halts_the_thread_while_its_handler_runs(shop: Cluster) -> None:
    shop.put_workflow(interrupted("paid", handler=lambda handling: handling.wait_for_event("answered")))
    shop.start()
    assert shop.event("changed", 5).claimed
    assert [status_of(shop), thread_status(shop, 0), node_status(shop, 0, 1)] == ["RUNNING", "HALTED", "HALTED"]
    assert not shop.event("paid", 1).claimed, "whoever waits for it stands still"
    shop.event("answered", 1)
    assert (status_of(shop), variable(shop, "total").int) == ("COMPLETED", 5)


def test_a_task_that_is_under_way_is_finished_before_the_handler_starts(shop: Cluster) -> None:
    shop.put_workflow(interrupted("work", "after"))
    shop.start()
    shop.event("changed", 5)
    assert (thread_status(shop, 0), run_of(shop).greatest_threadrun_number) == ("HALTING", 0)
    shop.do("work")
    assert thread_status(shop, 1) == "COMPLETED"
    shop.do("after")
    assert status_of(shop) == "COMPLETED"


def test_several_interrupts_are_all_handled(shop: Cluster) -> None:
    shop.put_workflow(interrupted("work", handler=lambda handling: handling.execute("ask")))
    shop.start()
    for by in (1, 10, 100):
        shop.event("changed", by)
    shop.do("work")
    for _ in range(3):
        shop.do("ask")
    assert (status_of(shop), variable(shop, "total").int) == ("COMPLETED", 111)


def test_an_event_that_came_before_its_run_interrupts_nothing(shop: Cluster) -> None:
    shop.put_workflow(interrupted("paid"))
    assert not shop.event("changed", 5).claimed
    shop.start()
    assert thread_status(shop, 0) == "RUNNING"


def test_an_interrupt_that_fails_fails_the_thread_under_its_name(shop: Cluster) -> None:
    shop.put_workflow(interrupted("paid", handler=lambda handling: handling.fail("no-way", "it cannot be changed")))
    shop.start()
    shop.event("changed", 5)
    failure = last_failure(shop, 0, 1)
    assert (failure.failure_name, failure.message) == ("no-way", "Interrupt thread with id 1 failed!")
    assert status_of(shop) == "EXCEPTION"


def stop(cluster: Cluster, number: int = 0) -> None:
    cluster.call("StopWfRun", StopWfRunRequest(wf_run_id=WfRunId(id="run"), thread_run_number=number))


def resume(cluster: Cluster, number: int = 0) -> None:
    cluster.call("ResumeWfRun", ResumeWfRunRequest(wf_run_id=WfRunId(id="run"), thread_run_number=number))


def test_a_stopped_run_takes_reports_and_goes_on_when_it_is_resumed(shop: Cluster) -> None:
    shop.put_workflow(interrupted("work", "after"))
    shop.start()
    stop(shop)
    stop(shop)
    assert (status_of(shop), thread_status(shop, 0)) == ("RUNNING", "HALTING")
    shop.do("work")
    assert (status_of(shop), shop.poll("after")) == ("HALTED", None)
    resume(shop)
    resume(shop)
    assert status_of(shop) == "RUNNING"
    assert history(shop)[-1] == "after-TASK RUNNING"


def test_a_run_that_is_stopped_in_the_middle_of_a_handler_goes_on_there(shop: Cluster) -> None:
    shop.put_workflow(interrupted("paid", handler=lambda handling: handling.wait_for_event("answered")))
    shop.start()
    shop.event("changed", 5)
    stop(shop)
    assert (status_of(shop), thread_status(shop, 1)) == ("HALTED", "HALTED")
    shop.event("answered", 1)
    resume(shop)
    shop.event("paid", 1)
    assert status_of(shop) == "COMPLETED"


def test_nothing_of_a_stopped_run_moves_not_even_a_handler(shop: Cluster) -> None:
    shop.put_workflow(interrupted("paid", handler=lambda handling: handling.execute("ask")))
    shop.start()
    stop(shop)
    assert shop.event("changed", 5).claimed
    assert (status_of(shop), run_of(shop).greatest_threadrun_number) == ("HALTED", 0)
    resume(shop)
    shop.do("ask")
    assert (thread_status(shop, 0), variable(shop, "total").int) == ("RUNNING", 5)


@pytest.mark.parametrize("number", [-1, 1])
def test_only_threads_that_exist_can_be_stopped(shop: Cluster, number: int) -> None:
    shop.put_workflow(interrupted("work"))
    shop.start()
    for act in (stop, resume):
        with pytest.raises(Refused) as refused:
            act(shop, number)
        assert refused.value.code is Code.INVALID_ARGUMENT


def rescue(cluster: Cluster, number: int = 0, skip: bool = False) -> WfRun:
    request = RescueThreadRunRequest(wf_run_id=WfRunId(id="run"), thread_run_number=number, skip_current_node=skip)
    run: WfRun = cluster.call("RescueThreadRun", request, WfRun)
    return run


@pytest.mark.parametrize(("skip", "next_task"), [(False, "work"), (True, "after")])
def test_a_rescued_run_tries_the_failed_node_again_or_skips_it(shop: Cluster, skip: bool, next_task: str) -> None:
    shop.put_workflow(interrupted("work", "after"))
    shop.start()
    shop.fail_task("work")
    assert status_of(shop) == "ERROR"
    assert rescue(shop, skip=skip).thread_runs[0].current_node_position == 2
    assert (status_of(shop), run_of(shop).HasField("end_time")) == ("RUNNING", False)
    shop.do(next_task)
    if not skip:
        shop.do("after")
    assert status_of(shop) == "COMPLETED"


def test_the_parent_that_failed_with_its_child_is_rescued_with_it(shop: Cluster) -> None:
    def workflow(thread: WorkflowThread) -> None:
        child = thread.spawn_thread(lambda child: child.execute("work"), "child")
        thread.wait_for_threads(SpawnedThreads.from_list(child))
        thread.execute("after")

    shop.put_workflow(workflow)
    shop.start()
    shop.fail_task("work")
    assert (status_of(shop), thread(shop, 0).current_node_position) == ("ERROR", 2)
    rescue(shop, 1)
    assert thread(shop, 0).current_node_position == 3, "it waits again"
    shop.do("work")
    shop.do("after")
    assert status_of(shop) == "COMPLETED"


def test_what_did_not_fail_cannot_be_rescued(shop: Cluster) -> None:
    shop.put_workflow(interrupted("work"))
    shop.start()
    with pytest.raises(Refused, match="did not end with ERROR") as refused:
        rescue(shop)
    assert refused.value.code is Code.FAILED_PRECONDITION


@pytest.mark.parametrize(("active_version", "message"), [(1, "cannot go on behind"), (2, "cannot continue after")])
def test_a_rescue_that_leads_nowhere_changes_nothing(active_version: int, message: str) -> None:
    shop = Cluster(active_version=active_version)
    shop.put_task_def("work")
    shop.put_workflow(lambda thread: thread.spawn_thread(lambda child: child.execute("work"), "child"))
    shop.start()
    shop.fail_task("work")
    before = run_of(shop)
    with pytest.raises(Refused, match=message) as refused:
        rescue(shop, skip=True)
    assert refused.value.code is Code.FAILED_PRECONDITION
    assert run_of(shop) == before


def test_a_run_is_forgotten_some_time_after_its_end(shop: Cluster) -> None:
    def change(compiled: PutWfSpecRequest) -> None:
        compiled.retention_policy.seconds_after_wf_termination = 60

    shop.put_workflow(interrupted("work"), change=change)
    empty = dict(shop.view.pairs)
    shop.start()
    shop.wait(100)
    shop.fail_task("work")
    shop.wait(59)
    rescue(shop)
    shop.wait(1)
    assert status_of(shop) == "RUNNING", "it was rescued in time"
    shop.do("work")
    shop.wait(59)
    assert status_of(shop) == "COMPLETED"
    shop.wait(1)
    left = shop.view.pairs.keys() - empty.keys()
    assert not [key for key in left if key[:1] in (b"r", b"i") and b"run" in key], "nor is it in the indexes"


def test_a_long_history_is_deleted_portion_by_portion(shop: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "DELETED_PER_TRANSACTION_MAX", 3)
    monkeypatch.setattr(limits, "SENT_PER_ENTRY_MAX", 2)
    shop.put_workflow(interrupted(*["work"] * 10))
    shop.start()
    for _ in range(10):
        shop.do("work")
    shop.delete()
    with pytest.raises(Refused, match="already exists"):
        shop.start()
    while shop.is_due:
        shop.apply()
    assert not [key for key in shop.view.pairs if key[:1] == b"r"]
    shop.start()


def test_deleting_a_run_with_a_queued_task_takes_one_batch_per_key(
    shop: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Release 71a44a8 does the same. Replicas that differ in the number of batches would have different states."""
    monkeypatch.setattr(limits, "DELETED_PER_TRANSACTION_MAX", 1)
    monkeypatch.setattr(limits, "SENT_PER_ENTRY_MAX", 1)
    shop.put_workflow(interrupted("work"))
    shop.start()

    def keys_left() -> int:
        return sum(key[:1] == b"r" for key in shop.view.pairs)

    before = keys_left() + 1  # The command first records who has deleted the run.
    shop.delete()
    counts = [keys_left()]
    while shop.is_due:
        shop.apply()
        counts.append(keys_left())
    assert counts == list(range(before - 2, -1, -1)), "the command deletes one batch, and each message another"
