"""The batches of a bulk job that aborts or moves waiting calls. Like an incident's job, it sends each one a message.

It visits a queue's groups in the order of their states, so a call that advances meanwhile is still ahead of it.
"""

from collections.abc import Iterator
from itertools import islice
from typing import Final

from konik.api.pb.bulk_job_pb2 import BulkJob
from konik.api.pb.calls_pb2 import OpenCall, QueueSelection
from konik.api.pb.ids_pb2 import TaskRunId
from konik.api.pb.incidents_pb2 import Incident, IncidentTotals, ResolveIncidentRequest
from konik.api.pb.internal_pb2 import BulkBatchResult, IncidentAction, IncidentOutcome, RemainingKeys
from konik.api.pb.run_actions_pb2 import RunAction
from konik.statemachine import limits, messages, meta, version
from konik.statemachine.context import Context, Reader
from konik.statemachine.indexing import call_lists
from konik.statemachine.indexing.call_lists import CallGroup
from konik.statemachine.runs import run_actions, wf_runs
from konik.statemachine.runs.bulk_jobs import progress
from konik.statemachine.runs.incidents import resolution
from konik.statemachine.runs.queues import backfill, delayed_runs, groups
from konik.statemachine.runs.tasks import changes, task_runs
from konik.statemachine.runs.tasks.task_runs import Task
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds

_ONLY_WAITING: Final = (
    "the run has not failed, and only waits for a worker. To abort it anyway, use `konik abort`, `konik queue abort`, "
    "or `konik incidents abort --include-waiting`"
)


def totals(reader: Reader, request: ResolveIncidentRequest) -> IncidentTotals:
    """Counts this partition's calls. Raises UNAVAILABLE during the backfill, unless the request names an incident."""
    if not request.id:
        backfill.require_complete(reader)
    found = list(_selected(reader, request))
    counted = IncidentTotals(state=Incident.STUCK, wf_runs=sum(each.calls for each in found))
    counted.last_joined_ms = reader.now_ms if found else 0
    if request.id and found:
        call = groups.task_run_of(reader, groups.oldest(reader, found[0]))
        counted.unserved.CopyFrom(QueueSelection(task=call.task_def_id.name, queue=call_lists.queue_of(call)))
    return counted


def _selected(reader: Reader, request: ResolveIncidentRequest, begin: bytes = b"") -> Iterator[CallGroup]:
    if request.id:
        return groups.of_incident(reader, request.wf_spec_name, request.id, begin)
    found = groups.find(reader, request.queues, request.wf_spec_name, begin)
    waiting = (each for each in found if each.state != OpenCall.RUNNING)
    if request.action == ResolveIncidentRequest.ABORT:
        return filter(groups.has_jobs, waiting)
    return (each for each in waiting if each.queue != keys.rare_text(request.to_queue))


def run_batch(context: Context, job: BulkJob, begin: bytes) -> BulkBatchResult:
    """Acts on this partition's next calls. Those that were made after the job's creation are left alone."""
    request, origin = job.incident_resolution.request, run_actions.by_job(job)
    until_ms = max(milliseconds(job.created_at), request.totals.last_joined_ms)
    batch = list(islice(_remaining(context, request, begin), limits.BULK_RESOLVED_PER_BATCH))
    ids = [id for _, id in batch if _made_ms(context, id) <= until_ms]
    for id in ids:
        action = IncidentAction(
            job=job.id, wf_run_id=id.wf_run_id, request=request, task_guid=id.task_guid, origin=origin
        )
        context.send(_on_action, action)
    return BulkBatchResult(reached=len(ids), next=batch[-1][0] if batch else None)


def _remaining(context: Context, request: ResolveIncidentRequest, cursor: bytes) -> Iterator[tuple[bytes, TaskRunId]]:
    """Yields each call with the next cursor. A group ends at the time at which the job has reached it."""
    left = RemainingKeys.FromString(cursor)
    for group in _selected(context, request, left.start):
        stop = (
            left.stop if left.stop.startswith(group.prefix) else group.prefix + keys.long(meta.now_ms(context.txn) + 1)
        )
        for key, id in context.scan(max(group.prefix, left.start), stop):
            yield (
                RemainingKeys(start=key + b"\0", stop=stop).SerializeToString(deterministic=True),
                TaskRunId.FromString(id),
            )


def _made_ms(context: Context, id: TaskRunId) -> int:
    """A job counts from its start, although a delayed one gets its TaskRun later."""
    run = wf_runs.find(context, id.wf_run_id)
    if run is None:
        return 0
    is_own_call = run.plan.is_task or not id.task_guid
    return milliseconds(run.wf_run.start_time if is_own_call else groups.task_run_of(context, id).scheduled_at)


def _on_refused(context: Context, action: IncidentAction, reason: str) -> None:
    context.send(progress.OUTCOME, IncidentOutcome(job=action.job, wf_run_id=action.wf_run_id, refusal=reason))


@messages.on("ActOnCallOfQueue", IncidentAction, otherwise=_on_refused)
def _on_action(context: Context, action: IncidentAction) -> None:
    id, request = TaskRunId(wf_run_id=action.wf_run_id, task_guid=action.task_guid), action.request
    run, task = wf_runs.find(context, id.wf_run_id), task_runs.find(context, id)
    outcome = IncidentOutcome(job=action.job, wf_run_id=id.wf_run_id)
    is_listed = context.txn.get(call_lists.pointer_key(context.tenant, id)) is not None
    if run is None or not (is_listed if task is None else _is_selected(task, request)):
        outcome.skipped = True
    elif request.action == ResolveIncidentRequest.ABORT:
        if request.id and not request.include_waiting and version.EXPLICIT_ABORTS.is_active(context.txn):
            outcome.refusal = _ONLY_WAITING
        elif not progress.is_handled(context, id.wf_run_id, action.job):  # A workflow can have many calls.
            run_actions.record(run, RunAction.ABORTED, action.origin)
            resolution.abort(run, request.reason)
            progress.mark_handled(context, id.wf_run_id, action.job)
    else:
        run_actions.record(run, RunAction.MOVED, action.origin, f"to the queue {request.to_queue}")
        if task is None:
            delayed_runs.move(run, request.to_queue)
        else:
            changes.move(task, "" if request.to_queue == call_lists.DEFAULT_QUEUE else request.to_queue)
    context.send(progress.OUTCOME, outcome)


def _is_selected(task: Task, request: ResolveIncidentRequest) -> bool:
    is_waiting = call_lists.state_of(task.task_run) not in (OpenCall.NONE, OpenCall.RUNNING)
    return is_waiting and (not request.id or groups.lacks_worker(task.context, task.task_run))
