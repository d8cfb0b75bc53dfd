"""Closes the key of a limit on behalf of a task that was told to back off."""

from collections.abc import Iterator

from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.internal_pb2 import PermitUpdate
from konik.api.pb.permits_pb2 import Permit
from konik.api.pb.wf_run_pb2 import CHILD
from konik.statemachine import limits
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.permits import claims, protocol
from konik.statemachine.runs.tasks import block_claims
from konik.statemachine.runs.tasks.task_runs import Task


def close(task: Task, limit: str, until_ms: int) -> None:
    """Closes the keys of that limit which the call, the blocks around it, or the last block inside it use."""
    blocks = task.attempt.blocks
    # A worker releases in the background, so its report can overtake the release of its last blocks.
    held = filter(None, (block_claims.find(task.context, task.task_run.id, each) for each in blocks.held))
    inside = [each for each in held if each.limit.name == limit] or blocks.recent
    for permit in (*task.task_run.permits, *of_blocks(task), *inside):
        if permit.limit.name == limit:
            task.context.send(protocol.UPDATE, PermitUpdate(limit=permit.limit, closes_until_ms=until_ms))


def on_block_left(task: Task, permit: Permit, until_ms: int) -> None:
    """Closes the key of a block inside the attempt, or else remembers it for the attempt's report."""
    recent = task.attempt.blocks.recent
    kept = [each for each in recent if each.limit.name != permit.limit.name]
    if until_ms:
        task.context.send(protocol.UPDATE, PermitUpdate(limit=permit.limit, closes_until_ms=until_ms))
    else:
        kept.append(Permit(limit=permit.limit, masked=permit.masked))
    del recent[:]
    recent.extend(kept[-limits.PERMITS_PER_REQUEST_MAX :])


def of_blocks(task: Task) -> Iterator[Permit]:
    """Yields the permits of the workflow's blocks around the call."""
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
