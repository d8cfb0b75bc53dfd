"""The counts that let an alert name a failing task."""

from konik.api.pb.enums_pb2 import TASK_METRIC
from konik.statemachine.metrics.failing_tasks import TASKS_MAX, FailingTasks


def ended(task, outcome):
    return ("shop", TASK_METRIC, task), f"taskattempt_running_to_{outcome}", 0


def test_only_the_tasks_with_the_latest_errors_are_counted():
    tasks = FailingTasks()
    for number in range(2 * TASKS_MAX):
        tasks.add([ended("pay", "error"), ended("pay", "success"), ended(str(number), "error"), ended("ok", "success")])
    assert len(tasks.outcomes) == TASKS_MAX and ("shop", "ok") not in tasks.outcomes
    assert tasks.outcomes["shop", "pay"] == {"error": 2 * TASKS_MAX, "success": 2 * TASKS_MAX}
