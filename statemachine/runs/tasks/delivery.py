"""The effects that concern workers' streams: an assigned task, its cancellation, and a change of the waiting tasks."""

from typing import NamedTuple

from konik.api.pb.task_requests_pb2 import PollTaskResponse
from konik.api.pb.task_run_pb2 import TaskRun


class Delivery(NamedTuple):
    """Answers request `number` of a worker's stream with the latest attempt of the TaskRun.

    The response is built on demand, because only the node that holds the stream needs it.
    """

    node: str
    nonce: bytes
    stream: int
    number: int
    attempt_number: int
    task_run: TaskRun

    @property
    def task_run_id(self) -> bytes:
        """The serialised TaskRunId."""
        return self.task_run.id.SerializeToString(deterministic=True)

    @property
    def timeout_s(self) -> int:
        return self.task_run.timeout_seconds

    def response(self) -> bytes:
        """The serialised PollTaskResponse."""
        task_run = self.task_run
        answer = PollTaskResponse()
        task = answer.result
        task.task_run_id.CopyFrom(task_run.id)
        task.task_def_id.CopyFrom(task_run.task_def_id)
        task.attempt_number = self.attempt_number
        task.variables.extend(task_run.input_variables[:])  # A list is faster to iterate.
        task.created_at.CopyFrom(task_run.attempts[-1].schedule_time)
        task.source.CopyFrom(task_run.source)
        task.total_observed_checkpoints = task_run.total_checkpoints
        return answer.SerializeToString()


class Cancellation(NamedTuple):
    """A workflow has cancelled a running attempt. Nodes pass that on to the worker that has it."""

    tenant: str
    task_run_id: bytes
    """A serialised TaskRunId."""
    attempt_number: int


class QueueChanged(NamedTuple):
    """An attempt has entered or left the task queue whose keys start with `prefix`."""

    prefix: bytes
