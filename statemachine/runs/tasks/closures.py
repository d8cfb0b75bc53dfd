"""Closes the key of a limit on behalf of a task that was told to back off."""

from collections.abc import Iterator

from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.internal_pb2 import PermitUpdate
from konik.api.pb.permits_pb2 import Permit
from konik.api.pb.wf_run_pb2 import CHILD
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.permits import claims, protocol
from konik.statemachine.runs.tasks.task_runs import Task


def close(task: Task, limit: str, until_ms: int) -> None:
    """Closes the keys of that limit which the call uses, or which the blocks around it hold."""
    for permit in (*task.task_run.permits, *_of_blocks(task)):
        if permit.limit.name == limit:
            task.context.send(protocol.UPDATE, PermitUpdate(limit=permit.limit, closes_until_ms=until_ms))


def _of_blocks(task: Task) -> Iterator[Permit]:
    context, number = task.context, task.node_run_id.thread_run_number
    run = wf_runs.find(context, task.task_run.id.wf_run_id)
    while run is not None and (thread := run.active_thread(number)) is not None:
        if (claim := claims.find(context, NodeRunId(wf_run_id=run.wf_run.id, thread_run_number=number))) is not None:
            yield from claim.permits
        if number == 0:
            number, run = run.wf_run.parent_trigger.waiting_node_run.thread_run_number, wf_runs.awaiting_parent(run)
        elif thread.type == CHILD:
            number = thread.parent_thread_id
        else:
            return
