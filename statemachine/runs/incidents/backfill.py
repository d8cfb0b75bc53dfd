"""Adds the WfRuns that failed, or began to retry, before incidents existed. It runs once, in background batches."""

from typing import Final

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.internal_pb2 import IncidentFilling, Timer
from konik.statemachine import limits
from konik.statemachine.context import Context, Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.incidents import steps
from konik.statemachine.runs.tasks import task_runs
from konik.statemachine.runs.wf_runs import FAILED, TERMINAL
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import TENANTS, WF_RUNS, tenant_key, wf_run_key
from konik.statemachine.timing import batches, timers

_KEY: Final = keys.META + b"incidents filling"
"""Exists during the backfill, and holds the time at which it began."""


def begin(context: Context) -> None:
    """Starts the backfill. Call it when incidents become active."""
    context.txn.put(_KEY, keys.long(context.now_ms))
    _next_tenant(context, keys.TENANT)


def is_running(reader: Reader) -> bool:
    return reader.txn.get(_KEY) is not None


@timers.on("incident_filling")
def _on_batch_due(context: Context, filling: IncidentFilling, created_ms: int) -> None:
    """Visits WfRuns in any status, because one that moves between the ranges of two statuses could be missed."""
    began_ms = int.from_bytes(context.txn.get(_KEY) or b"", "big")
    prefix = indexes.all_wf_runs(context.tenant)
    entries = context.scan(prefix + filling.begin, prefix + keys.long(began_ms + 1))
    batch, cursor = batches.take(entries, limits.INCIDENTS_FILLED_PER_BATCH)
    for _, id in batch:
        _review(context, WfRunId.FromString(id), began_ms)
    if cursor is not None:
        _schedule_batch(context, cursor.removeprefix(prefix))
    else:
        _next_tenant(context, tenant_key(context.tenant) + b"\0")


def _review(context: Context, id: WfRunId, began_ms: int) -> None:
    wf_run = context.load_existing(WF_RUNS, wf_run_key(context.tenant, id))
    # A WfRun that failed later has been reviewed, and an operator may have taken it out of its incident since.
    if wf_run.status in FAILED and milliseconds(wf_run.end_time) <= began_ms:
        context.send(wf_runs.REVIEW_INCIDENT, id)
    elif wf_run.status not in TERMINAL:
        for node_run in steps.waiting(context, wf_run):
            if steps.retried_attempt(steps.task_run_of(context, node_run)) is not None:
                context.send(task_runs.REVIEW_INCIDENT, node_run.task.task_run_id)


def _next_tenant(context: Context, start: bytes) -> None:
    """Continues with the first tenant at or after the key `start` that has WfRuns, or finishes if there is none."""
    while (found := context.first(start, keys.after(keys.TENANT))) is not None:
        tenant, start = TENANTS.parse(found[1]).id.id, found[0] + b"\0"
        prefix = indexes.all_wf_runs(tenant)
        if context.first(prefix, keys.after(prefix)) is not None:
            context.enter(tenant)
            _schedule_batch(context, b"")
            return
    context.txn.delete(_KEY)


def _schedule_batch(context: Context, begin: bytes) -> None:
    batches.schedule(context, _KEY, Timer(incident_filling=IncidentFilling(begin=begin)))
