"""Keeps the checkpoints of a task call in a local run, so that its retries get them as on a cluster."""

from collections.abc import Coroutine
from typing import Any

from konik.api.pb.ids_pb2 import CheckpointId
from konik.api.pb.task_requests_pb2 import PutCheckpointRequest, PutCheckpointResponse, ReportTaskRun
from konik.api.pb.task_run_pb2 import Checkpoint
from konik.objectstore.names import DEFAULT_TENANT
lazy from konik.sdk.language import task_loop


class LocalCheckpoints:
    """The `Checkpoints` of one call, in memory."""

    tenant = DEFAULT_TENANT

    def __init__(self) -> None:
        self.stored: list[Checkpoint] = []

    async def put(self, request: PutCheckpointRequest) -> PutCheckpointResponse:
        self.stored.append(Checkpoint(value=request.value, logs=request.logs))
        return PutCheckpointResponse(flow_control_continue_type=PutCheckpointResponse.CONTINUE_TASK)

    async def get(self, id: CheckpointId) -> Checkpoint:
        return self.stored[id.checkpoint_number]

    def wait_for[T](self, call: Coroutine[Any, Any, T]) -> T:
        return task_loop.result_of(task_loop.start(call, task_loop.reentrant_loop()))

    def beat(self, heartbeat: ReportTaskRun) -> None:
        """A local attempt has no timeout."""
