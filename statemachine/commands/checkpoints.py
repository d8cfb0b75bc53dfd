"""PutCheckpoint: a worker stores the result of a part of its task, so that a later attempt can skip that part."""

from konik.api.pb.security_pb2 import ACL_TASK, RUN
from konik.api.pb.task_requests_pb2 import PutCheckpointRequest, PutCheckpointResponse
from konik.api.pb.task_run_pb2 import Checkpoint
from konik.statemachine.context import Context
from konik.statemachine.registry import Traits, command
from konik.statemachine.rejection import invalid
from konik.statemachine.runs.tasks import task_runs
from konik.statemachine.timing.timestamps import set_timestamp
from konik.statemachine.values.errors import InvalidValue
from konik.statemachine.values.ingest import ingest


@command("PutCheckpoint", PutCheckpointRequest, (ACL_TASK, RUN), "task_run_id", traits=Traits(from_worker=True))
def put_checkpoint(context: Context, request: PutCheckpointRequest) -> PutCheckpointResponse:
    """Stores the checkpoint and restarts the attempt's timeout.

    If the attempt has finished, tells the worker to stop.
    """
    task = task_runs.find(context, request.task_run_id)
    if task is None:
        raise invalid("there is no such TaskRun: was its WfRun deleted?")
    if not task.is_running(request.task_attempt):
        return PutCheckpointResponse(flow_control_continue_type=PutCheckpointResponse.STOP_TASK)
    checkpoint = Checkpoint(logs=request.logs if request.HasField("logs") else None)
    checkpoint.id.task_run.CopyFrom(request.task_run_id)
    checkpoint.id.checkpoint_number = task.task_run.total_checkpoints
    try:
        checkpoint.value.CopyFrom(ingest(request.value, None, "value", context))
    except InvalidValue as error:
        raise invalid(f"Invalid checkpoint: {error}") from error
    set_timestamp(checkpoint.created_at, context.now_ms)
    task.add_checkpoint(checkpoint)
    return PutCheckpointResponse(created_checkpoint=checkpoint)
