"""PauseQueues, and what each partition does when a tenant's pauses have changed."""

from konik.api.pb.calls_pb2 import OpenCall, PauseQueuesRequest, QueuePauses, QueueSelection
from konik.api.pb.ids_pb2 import TaskRunId
from konik.api.pb.internal_pb2 import RemainingKeys
from konik.api.pb.security_pb2 import ACL_TASK, WRITE_METADATA
from konik.statemachine import limits, messages, version
from konik.statemachine.context import Context
from konik.statemachine.indexing import call_lists
from konik.statemachine.registry import command
from konik.statemachine.rejection import failed_precondition, invalid, not_found
from konik.statemachine.runs.queues import groups
from konik.statemachine.runs.tasks import attempts, parking, queue, queue_pauses, task_runs
from konik.statemachine.storage.tables import QUEUE_PAUSES, TASK_DEFS, task_def_key
from konik.statemachine.timing import batches
from konik.statemachine.values.value import MASK


@command("PauseQueues", PauseQueuesRequest, (ACL_TASK, WRITE_METADATA), "queues.task", since=version.CALL_STATES)
def pause_queues(context: Context, request: PauseQueuesRequest) -> QueuePauses:
    """Raises INVALID_ARGUMENT, NOT_FOUND or FAILED_PRECONDITION."""
    wanted, before = request.queues, queue_pauses.stored(context.txn, context.tenant)
    if not wanted.task and not wanted.queue:
        raise invalid("name a task, a queue or both")
    if wanted.queue == MASK.str:
        raise invalid(f"{MASK.str} stands for masked queues; name one of them, or pause their task")
    is_known = not wanted.task or any(each.task == wanted.task for each in before.paused)
    if not is_known and context.definition(TASK_DEFS, task_def_key(context.tenant, wanted.task)) is None:
        raise not_found(f"there is no task {wanted.task}; `konik queue` shows the tasks")
    if request.resume:
        paused = [each for each in before.paused if not _lies_within(each, wanted)]
        if wider := next((each for each in paused if _lies_within(wanted, each)), None):
            whole = f"task {wider.task}" if wider.task else f"queue {wider.queue}"
            raise failed_precondition(f"the whole {whole} is paused; resume that instead")
    else:
        paused = [*before.paused] if wanted in before.paused else [*before.paused, wanted]
    if len(paused) > limits.QUEUE_PAUSES_MAX:
        raise failed_precondition(f"a tenant has at most {limits.QUEUE_PAUSES_MAX} pauses; pause a whole task or queue")
    if (after := QueuePauses(paused=paused)) != before:
        store(context, after)
    return after


def _lies_within(inner: QueueSelection, outer: QueueSelection) -> bool:
    return outer.task in ("", inner.task) and outer.queue in ("", inner.queue)


def store(context: Context, pauses: QueuePauses) -> None:
    """Stores the pauses in this partition, whose tickets and calls then follow them."""
    context.save(QUEUE_PAUSES, queue_pauses.key(context.tenant), pauses if pauses.paused else None)
    queue.rematch(context)
    context.send(_on_sweep, RemainingKeys())


@batches.on("ReviewPausedCalls", RemainingKeys)
def _on_sweep(context: Context, left: RemainingKeys) -> None:
    """Visits the calls that are parked, and the queued ones that have permits."""
    found = (
        entry
        for group in groups.find(context, begin=left.start)
        if group.state == OpenCall.PAUSED or (group.state == OpenCall.QUEUED and group.has_permits)
        for entry in groups.entries(context, group, left.start)
    )
    batch, cursor = batches.take(found, limits.HELD_PER_TRANSACTION_MAX)
    for _, id in batch:
        context.send(_on_review, id)
    if cursor is not None:
        batches.send(context, _on_sweep, RemainingKeys(start=cursor))


@messages.on("ReviewPausedCall", TaskRunId)
def _on_review(context: Context, id: TaskRunId) -> None:
    if (task := task_runs.find(context, id)) is None:
        return
    state = call_lists.state_of(task.task_run)
    if state == OpenCall.QUEUED and parking.park_for_queue(task):
        queue.remove(task)
    elif state == OpenCall.PAUSED:
        attempts.schedule_or_park(task)
        task.save()
