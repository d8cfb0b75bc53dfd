"""Bulk jobs, which control, delete, repair or migrate WfRuns, or change their retention, in background batches.

`runs/bulk_jobs/` has their order and their progress, and `timing/batches.py` their pace.
"""

from typing import Final

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.bulk_control_pb2 import BulkControl
from konik.api.pb.bulk_job_pb2 import (
    BULK_JOB_RUNNING,
    BulkDeleteWfRun,
    BulkJob,
    CreateBulkJobRequest,
    DeleteBulkJobRequest,
)
from konik.api.pb.enums_pb2 import COMPLETED, ERROR, EXCEPTION, HALTED, LHStatus
from konik.api.pb.ids_pb2 import BulkJobId, WfRunId
from konik.api.pb.internal_pb2 import BulkBatch, BulkBatchResult, BulkDeletion, BulkRepair, BulkWork, IncidentOutcome
from konik.api.pb.run_actions_pb2 import RunAction
from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ, REPAIR, RUN, WRITE_METADATA
from konik.statemachine import limits, messages, version
from konik.statemachine.context import Context
from konik.statemachine.indexing import indexes
from konik.statemachine.limits.names import is_name
from konik.statemachine.partitions import outbox
from konik.statemachine.queries.calls import union
from konik.statemachine.queries.shared.pagination import between, created
from konik.statemachine.registry import command
from konik.statemachine.rejection import failed_precondition, invalid, not_found
from konik.statemachine.runs import (
    bulk_control,
    bulk_migration,
    bulk_retention,
    deletion,
    deliveries,
    run_actions,
    wf_runs,
)
from konik.statemachine.runs.bulk_jobs import progress, queue
from konik.statemachine.runs.failures import cut
from konik.statemachine.runs.incidents import bulk_repair, resolution
from konik.statemachine.runs.queues import actions
from konik.statemachine.security import carriers
from konik.statemachine.security.subject import wf_spec_of_job
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.storage.tables import (
    BULK_JOBS,
    BULK_REPAIRS,
    WF_RUNS,
    bulk_job_key,
    bulk_repair_key,
    wf_run_key,
)
from konik.statemachine.timing import batches, timers
from konik.statemachine.topology import routing

_STATUSES: Final = (COMPLETED, HALTED, ERROR, EXCEPTION)

_BATCH: Final = messages.MessageKind("RunBatchOfBulkJob", BulkBatch, otherwise_since=version.JOB_QUEUES)
_DELETION: Final = messages.MessageKind("DeleteWfRunOfBulkJob", BulkDeletion, otherwise_since=version.JOB_QUEUES)


def _wf_spec_name(request: CreateBulkJobRequest) -> str:
    return request.bulk_delete_wf_run.wf_spec_name or request.bulk_retention.wf_spec_name


@command("CreateBulkJob", CreateBulkJobRequest, (ACL_WORKFLOW, WRITE_METADATA), _wf_spec_name)
def create_bulk_job(context: Context, request: CreateBulkJobRequest) -> BulkJob:
    """Starts a job. If the id exists, returns that job instead, even if its operation differs.

    Raises INVALID_ARGUMENT for an invalid id, or for a missing or invalid filter.
    """
    if request.HasField("id") and not is_name(request.id):
        raise invalid(f"{request.id!r} is no BulkJob id: letters, digits and inner hyphens only")
    job = BulkJob(id=BulkJobId(id=request.id if request.HasField("id") else context.new_id()))
    key = bulk_job_key(context.tenant, job.id)
    known = context.load(BULK_JOBS, key)
    if known is not None:
        context.require((ACL_WORKFLOW, WRITE_METADATA), wf_spec_of_job(known))
        return known
    if request.HasField("bulk_retention"):
        if not request.bulk_retention.wf_spec_name.strip():
            raise invalid("wf_spec_name is missing")
        job.bulk_retention.CopyFrom(request.bulk_retention)
        return start(context, job, request.reason)
    if not request.HasField("bulk_delete_wf_run"):
        raise invalid("the operation is missing: bulk_delete_wf_run")
    _check(request.bulk_delete_wf_run)
    job.bulk_delete_wf_run.CopyFrom(request.bulk_delete_wf_run)
    return start(context, job, request.reason)


def start(context: Context, job: BulkJob, reason: str) -> BulkJob:
    """Stores a new job, which has its id and its operation, and adds it to its queue."""
    job.status = BULK_JOB_RUNNING
    if version.RUN_ACTIONS.is_active(context.txn):
        job.caller, job.caller_reason = context.principal, cut(reason, limits.ACTION_TEXT_BYTES_MAX)
    progress.cover(context, job)
    for share, term in zip(job.subprocesses, deliveries.latest_review(context).scope.terms, strict=False):
        share.recovery_term = term
    set_timestamp(job.created_at, context.now_ms)
    queue.add(context, job)
    context.create(BULK_JOBS, bulk_job_key(context.tenant, job.id), job)
    return job


def _check(operation: BulkDeleteWfRun) -> None:
    if not operation.wf_spec_name.strip():
        raise invalid("wf_spec_name is missing")
    if not operation.HasField("earliest_start") or not operation.HasField("latest_start"):
        raise invalid("earliest_start and latest_start are required")
    if milliseconds(operation.earliest_start) > milliseconds(operation.latest_start):
        raise invalid("earliest_start is after latest_start")
    if not operation.HasField("wf_run_status") or operation.wf_run_status not in _STATUSES:
        raise invalid(f"wf_run_status must be one of {', '.join(map(LHStatus.Name, _STATUSES))}")


@timers.on("bulk_work")
def _on_batch_due(context: Context, work: BulkWork, created_ms: int) -> None:
    if queue.is_obsolete(context, work):
        return
    job = _require(context, work.id)
    assert job.status == BULK_JOB_RUNNING, "a batch belongs to a job that is not running"
    repair = context.load(BULK_REPAIRS, bulk_repair_key(context.tenant, job.id)) if progress.is_repair(job) else None
    if bulk_migration.is_superseded(context, repair or job.bulk_migration):
        progress.end(
            context, job, "a deploy or a rollback has changed the workflow's current version", is_cancelled=True
        )
    elif (
        job.HasField("bulk_retention")
        and bulk_retention.current(context, wf_spec_of_job(job)) != job.bulk_retention.retention
    ):
        progress.end(context, job, "the workflow's retention has changed", is_cancelled=True)
    elif not progress.awaits_review(context, job) and queue.take_turn(context, job, work):
        _start_batch(context, job, work, repair)


def _start_batch(context: Context, job: BulkJob, work: BulkWork, repair: BulkRepair | None) -> None:
    """Runs the batch, or asks its partition to run it."""
    if job.HasField("bulk_control"):
        bulk_control.run_batch(context, job, work)
    elif work.partition != routing.own_number(context.txn):
        batch = BulkBatch(job=job, work=work, repair=repair)
        if job.HasField("bulk_migration"):
            batch.job.bulk_migration.ClearField("report")
        outbox.send_to(context, work.partition, _BATCH, batch)
    elif job.HasField("bulk_migration"):
        bulk_migration.run_batch(context, job, work)
    elif repair is not None:
        bulk_repair.run_batch(context, job, work, repair)
    else:
        progress.on_batch_done(context, _run_batch(context, job, work))


def _on_batch_failed(context: Context, batch: BulkBatch, reason: str) -> None:
    progress.answer(context, BulkBatchResult(work=batch.work, failure=reason))


@_BATCH.on_receipt(_on_batch_failed)
def _on_batch_requested(context: Context, batch: BulkBatch) -> None:
    if progress.awaits_review(context, batch.job):
        return
    if batch.job.HasField("bulk_migration"):
        bulk_migration.run_batch(context, batch.job, batch.work)
    elif batch.HasField("repair"):
        bulk_repair.run_batch(context, batch.job, batch.work, batch.repair)
    else:
        progress.answer(context, _run_batch(context, batch.job, batch.work))


def _run_batch(context: Context, job: BulkJob, work: BulkWork) -> BulkBatchResult:
    """Sends a message to each of this partition's next WfRuns."""
    if job.incident_resolution.request.HasField("queues"):
        result = actions.run_batch(context, job, work.begin)
    elif job.HasField("incident_resolution"):
        result = resolution.run_batch(context, job, work.begin)
    elif job.HasField("bulk_retention"):
        result = _retention_batch(context, job, work.begin)
    else:
        result = _delete_batch(context, job, work.begin)
    result.work.CopyFrom(work)
    return result


def _retention_batch(context: Context, job: BulkJob, begin: bytes) -> BulkBatchResult:
    """WfRuns that start after the job get the retention by themselves."""
    prefix = indexes.wf_runs(context.tenant, job.bulk_retention.wf_spec_name)
    _, first, stop = between(prefix, None, milliseconds(job.created_at))
    found, cursor = batches.take(context.scan(max(first, begin), stop), limits.BULK_DELETED_PER_BATCH)
    for _, raw in found:
        context.send(
            _DELETION, BulkDeletion(id=WfRunId.FromString(raw), job=job.id, retention=job.bulk_retention.retention)
        )
    if not version.RETENTION_PROGRESS.is_active(context.txn):
        return BulkBatchResult(reached=len(found), next=cursor)
    return _passed(context, found, cursor)


def _delete_batch(context: Context, job: BulkJob, begin: bytes) -> BulkBatchResult:
    """Deletes the next WfRuns."""
    operation = job.bulk_delete_wf_run
    names = carriers.wf_specs(context.txn, context.tenant, operation.wf_spec_name)
    prefixes = [indexes.wf_runs(context.tenant, name, status=operation.wf_run_status) for name in names]
    _, first, stop = created(prefixes[0], operation)
    first, scan = max(first, begin), union(context, prefixes, prefixes[0])
    found, cursor = batches.take(scan(first, stop) if first < stop else (), limits.BULK_DELETED_PER_BATCH)
    id = job.id if version.JOB_QUEUES.is_active(context.txn) else None
    status, origin = operation.wf_run_status, run_actions.by_job(job)
    for _, raw in found:
        context.send(_DELETION, BulkDeletion(id=WfRunId.FromString(raw), status=status, job=id, origin=origin))
    return _passed(context, found, cursor)


def _passed(context: Context, found: list[tuple[bytes, bytes]], cursor: bytes | None) -> BulkBatchResult:
    """Returns the result of a batch of index entries. Clients estimate a job's progress from its `last_start`."""
    result = BulkBatchResult(reached=len(found), next=cursor)
    if found:
        last = context.load(WF_RUNS, wf_run_key(context.tenant, WfRunId.FromString(found[-1][1])))
        assert last is not None, "an index entry without its WfRun"
        result.last_start.CopyFrom(last.start_time)
    return result


def _on_deletion_failed(context: Context, request: BulkDeletion, reason: str) -> None:
    refusal = f"the run {keys.wf_run_text(request.id)} could not be deleted: {reason}"
    context.send(progress.OUTCOME, IncidentOutcome(job=request.job, refusal=refusal))


@_DELETION.on_receipt(_on_deletion_failed)
def _on_deletion(context: Context, request: BulkDeletion) -> None:
    """Deletes one WfRun, unless it has been rescued or resumed since the batch selected it."""
    if request.HasField("retention"):
        if (run := wf_runs.find(context, request.id, or_erased=True)) is not None:
            bulk_retention.apply(run, request.retention)
        return
    wf_run = context.load(WF_RUNS, wf_run_key(context.tenant, request.id))
    if wf_run is not None and wf_run.status == request.status:
        if request.HasField("job") and (run := wf_runs.find(context, request.id, or_erased=True)) is not None:
            deletion.require_unneeded(run)
            run_actions.record(run, RunAction.DELETED, request.origin)
        deletion.delete_on_request(context, request.id)


@command("CancelBulkJob", BulkJobId, (ACL_WORKFLOW, READ), since=version.JOB_QUEUES)
def cancel_bulk_job(context: Context, id: BulkJobId) -> BulkJob:
    """Ends a running job. Raises NOT_FOUND, or PERMISSION_DENIED unless the caller may start a job of its kind."""
    job = _require(context, id)
    is_repair = job.HasField("bulk_migration") or progress.is_repair(job)
    # Cancelling a job needs the same permission as starting one of its kind.
    deletes = job.HasField("bulk_delete_wf_run") or job.HasField("bulk_retention")
    deletes |= job.bulk_control.action == BulkControl.DELETE
    action = WRITE_METADATA if deletes else REPAIR if is_repair else RUN
    context.require((ACL_WORKFLOW, action), wf_spec_of_job(job))
    if job.status == BULK_JOB_RUNNING:
        progress.end(context, job, f"the principal {context.principal} has cancelled it", is_cancelled=True)
    return job


@command("DeleteBulkJob", DeleteBulkJobRequest, (ACL_WORKFLOW, WRITE_METADATA), "id")
def delete_bulk_job(context: Context, request: DeleteBulkJobRequest) -> Empty:
    """Deletes the record of a finished job. Raises NOT_FOUND, or FAILED_PRECONDITION while it is running."""
    if _require(context, request.id).status == BULK_JOB_RUNNING:
        raise failed_precondition("Cannot delete a RUNNING BulkJob")
    context.remove(BULK_JOBS, bulk_job_key(context.tenant, request.id))
    return Empty()


def _require(context: Context, id: BulkJobId) -> BulkJob:
    if (job := progress.find(context, id)) is None:
        raise not_found(f"Couldn't find BulkJob {id.id}")
    return job
