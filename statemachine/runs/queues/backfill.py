"""Lists the calls that were waiting when `version.CALL_STATES` became active. It runs once, in background batches.

A TaskRun that changes meanwhile lists itself, so it does not matter if it moves between two ranges.
"""

from collections.abc import Iterator
from typing import Final

from konik.api.pb.ids_pb2 import TaskRunId, WfRunId
from konik.api.pb.internal_pb2 import RemainingKeys
from konik.statemachine import limits, messages, version
from konik.statemachine.context import Context, Reader
from konik.statemachine.indexing import call_lists, indexes
from konik.statemachine.indexing.index_keys import letter
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.migration_reports import UNFINISHED
from konik.statemachine.runs.queues import delayed_runs
from konik.statemachine.runs.tasks.task_runs import OPEN
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import TASK_DEFS, TASK_RUNS, TENANTS, task_run_key
from konik.statemachine.timing import batches

_RANGES: Final = keys.META + b"calls filling\0"
"""Continues with the end of each range that is not finished."""


def begin(context: Context) -> None:
    for _, tenant in list(context.txn.scan(keys.TENANT, keys.after(keys.TENANT))):
        context.enter(TENANTS.parse(tenant).id.id)
        for prefix in list(_ranges(context)):
            if context.txn.first(prefix, stop := prefix + keys.long(context.now_ms + 1)) is not None:
                context.txn.put(_RANGES + stop, b"")
                batches.send(context, _on_batch, RemainingKeys(start=prefix, stop=stop))


def _ranges(context: Context) -> Iterator[bytes]:
    task_defs = keys.TASK_DEF + keys.text(context.tenant)
    for _, raw in context.txn.scan(task_defs, keys.after(task_defs)):
        yield from (indexes.task_runs(context.tenant, TASK_DEFS.parse(raw).id.name, each) for each in sorted(OPEN))
    yield from (indexes.all_wf_runs(context.tenant, each) for each in UNFINISHED)


@batches.on("ListEarlierCalls", RemainingKeys)
def _on_batch(context: Context, left: RemainingKeys) -> None:
    found, cursor = batches.take(context.txn.scan(left.start, left.stop), limits.INCIDENTS_FILLED_PER_BATCH)
    has_runs = letter(left.start) == letter(indexes.all_wf_runs(""))
    for _, id in found:
        context.send(_on_call, TaskRunId(wf_run_id=WfRunId.FromString(id)) if has_runs else TaskRunId.FromString(id))
    if cursor is None:
        context.txn.delete(_RANGES + left.stop)
    else:
        batches.send(context, _on_batch, RemainingKeys(start=cursor, stop=left.stop))


@messages.on("ListEarlierCall", TaskRunId)
def _on_call(context: Context, id: TaskRunId) -> None:
    if id.task_guid:
        key = task_run_key(context.tenant, id)
        if (task_run := context.load(TASK_RUNS, key)) is not None:
            call_lists.put_with_pointer(context, key, task_run)
    elif (run := wf_runs.find(context, id.wf_run_id)) is not None:
        delayed_runs.add(run)


def is_complete(reader: Reader) -> bool:
    return version.CALL_STATES.is_active(reader.txn) and reader.txn.first(_RANGES, keys.after(_RANGES)) is None


def require_complete(reader: Reader) -> None:
    """Raises UNAVAILABLE."""
    if not is_complete(reader):
        raise Rejection(
            Code.UNAVAILABLE, "the cluster has not yet indexed its waiting calls after the upgrade to 0.5.0"
        )
