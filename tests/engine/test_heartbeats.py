"""Heartbeats: a worker says that it is still at a long task, so that a short timeout finds those that are not."""

import pytest
from littlehorse.workflow import WorkflowThread

from konik.api.pb.enums_pb2 import TASK_RUNNING
from konik.api.pb.task_requests_pb2 import ReportTaskRun, ScheduledTask
from konik.statemachine import limits
from konik.statemachine.rejection import Code
from tests.engine.invariants import check_far_timers
from tests.engine.reading import attempts, status_of
from tests.engine.workshop import Cluster, value


@pytest.fixture
def baking(cluster: Cluster) -> Cluster:
    return begun(cluster, timeout_s=10)


def begun(cluster: Cluster, timeout_s: int) -> Cluster:
    def workflow(thread: WorkflowThread) -> None:
        thread.execute("bake", retries=1, timeout_seconds=timeout_s)

    cluster.put_task_def("bake")
    cluster.put_workflow(workflow)
    cluster.start()
    return cluster


def beat(cluster: Cluster, task: ScheduledTask) -> None:
    cluster.report(task, status=TASK_RUNNING)


def is_over(cluster: Cluster, task: ScheduledTask) -> bool:
    request = ReportTaskRun(task_run_id=task.task_run_id, attempt_number=task.attempt_number, status=TASK_RUNNING)
    return cluster.refusal("ReportTask", request).code is Code.FAILED_PRECONDITION


def test_each_heartbeat_begins_the_timeout_anew(baking: Cluster) -> None:
    task = baking.poll("bake")
    for _ in range(3):
        baking.wait(9)
        beat(baking, task)
    baking.wait(9)
    assert attempts(baking, "0-1") == ["TASK_RUNNING"]
    baking.wait(1)
    assert attempts(baking, "0-1") == ["TASK_TIMEOUT", "TASK_SCHEDULED"]
    assert is_over(baking, task)


def test_a_task_with_heartbeats_ends_as_others_do(baking: Cluster) -> None:
    task = baking.poll("bake")
    baking.wait(5)
    beat(baking, task)
    baking.report(task, output=value(None))
    assert status_of(baking) == "COMPLETED"
    assert is_over(baking, task)


def test_the_time_of_a_new_attempt_does_not_begin_with_an_old_heartbeat(baking: Cluster) -> None:
    first = baking.poll("bake")
    beat(baking, first)
    baking.fail(first)
    baking.wait(9)
    second = baking.poll("bake")
    assert is_over(baking, first)
    baking.wait(9)
    assert attempts(baking, "0-1") == ["TASK_FAILED", "TASK_RUNNING"]
    baking.wait(1)
    assert attempts(baking, "0-1") == ["TASK_FAILED", "TASK_TIMEOUT"]
    assert is_over(baking, second)


def test_a_worker_hears_that_its_run_was_deleted(baking: Cluster) -> None:
    task = baking.poll("bake")
    beat(baking, task)
    baking.delete()
    assert is_over(baking, task)


def test_a_timeout_that_is_far_off_can_begin_anew(cluster: Cluster) -> None:
    begun(cluster, timeout_s=2 * limits.TIMER_FAR_MS // 1000)
    task = cluster.poll("bake")
    cluster.wait(60)
    beat(cluster, task)
    check_far_timers(cluster.view)
    cluster.report(task, output=value(None))
    check_far_timers(cluster.view)
