"""TASK: schedules a TaskRun for a worker, and waits for it to finish."""

from konik.api.pb.enums_pb2 import (
    TASK_EXCEPTION,
    TASK_FAILED,
    TASK_INPUT_VAR_SUB_ERROR,
    TASK_OUTPUT_SERDE_ERROR,
    TASK_SUCCESS,
    TASK_TIMEOUT,
    TaskStatus,
)
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.steps.kinds import Kind
from konik.statemachine.runs.failures import NodeFailure
from konik.statemachine.runs.node_type import At, NodeType, register
from konik.statemachine.runs.tasks import creation
from konik.statemachine.runs.tasks.task_runs import OPEN
from konik.statemachine.runs.variables import Scope
from konik.statemachine.storage.tables import TASK_RUNS, task_run_part

# The node failure for each status of a failed TaskRun. TASK_EXCEPTION has its own name and message. Details from the
# worker, such as a stack trace, stay in the attempt.
_FAILURES: dict[TaskStatus, tuple[str, str]] = {
    TASK_FAILED: ("TASK_FAILURE", "Task execution failed"),
    TASK_TIMEOUT: ("TIMEOUT", "Task timed out"),
    TASK_OUTPUT_SERDE_ERROR: ("VAR_MUTATION_ERROR", "Failed serializing or deserializing Task Output"),
    TASK_INPUT_VAR_SUB_ERROR: ("VAR_SUB_ERROR", "Failed calculating Task Input Variables"),
}


def _arrive(at: At) -> None:
    assert at.plan.fresh_task is not None
    task_run = TaskRun()
    task_run.CopyFrom(at.plan.fresh_task)
    id = task_run.id
    id.task_guid = at.run.guid(at.node_run.id)
    task_run.source.task_node.node_run_id.CopyFrom(at.node_run.id)
    creation.create(at.run, task_run, at.plan.node.task, Scope(at.run, at.thread))
    at.node_run.task.task_run_id.CopyFrom(id)
    at.run.save_node_run(at.node_run)


def _task_run(at: At) -> TaskRun:
    guid = at.run.guid(at.node_run.id)
    task_run = at.run.context.load(TASK_RUNS, at.run.prefix + task_run_part(guid))
    if task_run is None:
        raise AssertionError(f"the TASK NodeRun {guid} has no TaskRun")
    return task_run


def _proceed(at: At) -> bool:
    at.work = task_run = _task_run(at)
    if task_run.status in OPEN:
        return False
    last = task_run.attempts[-1]
    if task_run.status == TASK_SUCCESS:
        at.node_run.end_time.CopyFrom(last.end_time)
        return True
    if task_run.status == TASK_EXCEPTION:
        raise NodeFailure(last.exception.name, last.exception.message, last.exception.content)
    raise NodeFailure(*_FAILURES[task_run.status])


def _output(at: At) -> VariableValue | None:
    task_run: TaskRun = at.work
    return task_run.attempts[-1].output


def _can_halt(at: At) -> bool:
    """A worker cannot be stopped, so the thread halts only when the TaskRun has finished."""
    if not at.node_run.task.HasField("task_run_id"):
        return True
    return _task_run(at).status not in OPEN


register(NodeType(Kind.TASK, arrive=_arrive, proceed=_proceed, output=_output, can_halt=_can_halt, always_waits=True))
