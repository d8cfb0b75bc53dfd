"""Bulk jobs, which delete, rescue, abort, repair or migrate WfRuns in background batches, between other requests.

A tenant's jobs run one at a time, oldest first. Tenants take turns.

A job visits the partitions in the order of their numbers, with one batch in flight. Only the job's home stores its
position. A split gives runs to a partition with the highest number, so the job cannot miss them.
"""

from itertools import islice
from typing import Final

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.bulk_job_pb2 import (
    BULK_JOB_COMPLETED,
    BULK_JOB_RUNNING,
    BulkDeleteWfRun,
    BulkJob,
    CreateBulkJobRequest,
    DeleteBulkJobRequest,
)
from konik.api.pb.enums_pb2 import COMPLETED, ERROR, EXCEPTION, HALTED, LHStatus
from konik.api.pb.ids_pb2 import BulkJobId, WfRunId
from konik.api.pb.internal_pb2 import BulkBatch, BulkBatchResult, BulkDeletion, BulkWork, Timer
from konik.api.pb.security_pb2 import ACL_WORKFLOW, WRITE_METADATA
from konik.statemachine import limits, messages
from konik.statemachine.context import Context
from konik.statemachine.indexing import indexes
from konik.statemachine.names import is_name
from konik.statemachine.partitions import outbox
from konik.statemachine.queries.shared.pagination import created
from konik.statemachine.registry import command
from konik.statemachine.rejection import failed_precondition, invalid, not_found
from konik.statemachine.runs import bulk_migration, deletion, migration_reports
from konik.statemachine.runs.incidents import bulk_repair, resolution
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


@command("CreateBulkJob", CreateBulkJobRequest, (ACL_WORKFLOW, WRITE_METADATA), "bulk_delete_wf_run.wf_spec_name")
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
    if not request.HasField("bulk_delete_wf_run"):
        raise invalid("the operation is missing: bulk_delete_wf_run")
    _check(request.bulk_delete_wf_run)
    job.bulk_delete_wf_run.CopyFrom(request.bulk_delete_wf_run)
    return start(context, job)


def start(context: Context, job: BulkJob) -> BulkJob:
    """Stores a new job, which has its id and its operation. It begins once the tenant's older jobs have finished."""
    job.status = BULK_JOB_RUNNING
    _cover(context, job)
    set_timestamp(job.created_at, context.now_ms)
    others = _oldest_running(context)
    context.create(BULK_JOBS, bulk_job_key(context.tenant, job.id), job)
    if others is None:
        _schedule_batch(context, BulkWork(id=job.id))
    return job


def _cover(context: Context, job: BulkJob) -> None:
    """Gives the job a subprocess for each partition that has none."""
    for number in context.routing.partitions[len(job.subprocesses) :]:
        job.subprocesses.add(id=number, status=BULK_JOB_RUNNING)
    job.total_subprocesses = len(job.subprocesses)


def _check(operation: BulkDeleteWfRun) -> None:
    if not operation.wf_spec_name.strip():
        raise invalid("wf_spec_name is missing")
    if not operation.HasField("earliest_start") or not operation.HasField("latest_start"):
        raise invalid("earliest_start and latest_start are required")
    if milliseconds(operation.earliest_start) > milliseconds(operation.latest_start):
        raise invalid("earliest_start is after latest_start")
    if not operation.HasField("wf_run_status") or operation.wf_run_status not in _STATUSES:
        raise invalid(f"wf_run_status must be one of {', '.join(map(LHStatus.Name, _STATUSES))}")


def _oldest_running(context: Context) -> BulkJobId | None:
    prefix = indexes.bulk_jobs(context.tenant, BULK_JOB_RUNNING)
    found = context.first(prefix, keys.after(prefix))
    return None if found is None else BulkJobId.FromString(found[1])


def _schedule_batch(context: Context, work: BulkWork, pause_ms: int = limits.BACKGROUND_PAUSE_MS) -> None:
    batches.schedule(context, keys.BULK_JOB + keys.text(context.tenant), Timer(bulk_work=work), pause_ms)


@timers.on("bulk_work")
def _on_batch_due(context: Context, work: BulkWork, created_ms: int) -> None:
    """Runs the next batch of the tenant's oldest job, or asks the batch's partition to run it."""
    job = _running_job(context, work.id)
    repair = context.load(BULK_REPAIRS, bulk_repair_key(context.tenant, job.id)) if bulk_repair.is_repair(job) else None
    if work.partition != routing.own_number(context.txn):
        batch = BulkBatch(job=job, work=work, repair=repair)
        if job.HasField("bulk_migration"):
            batch.job.bulk_migration.ClearField("report")
        outbox.send_to(context, work.partition, _on_batch_requested, batch)
    elif job.HasField("bulk_migration"):
        bulk_migration.run_batch(context, job, work)
    elif repair is not None:
        bulk_repair.run_batch(context, job, work, repair)
    else:
        _on_batch_done(context, _run_batch(context, job, work))


@messages.on("RunBatchOfBulkJob", BulkBatch)
def _on_batch_requested(context: Context, batch: BulkBatch) -> None:
    if batch.job.HasField("bulk_migration"):
        bulk_migration.run_batch(context, batch.job, batch.work)
    elif batch.HasField("repair"):
        bulk_repair.run_batch(context, batch.job, batch.work, batch.repair)
    else:
        context.send(bulk_migration.BATCH_DONE, _run_batch(context, batch.job, batch.work))


def _run_batch(context: Context, job: BulkJob, work: BulkWork) -> BulkBatchResult:
    """Sends a message to each of this partition's next WfRuns."""
    run_batch = resolution.run_batch if job.HasField("incident_resolution") else _delete_batch
    result = run_batch(context, job, work.begin)
    result.work.CopyFrom(work)
    return result


def _on_batch_done(context: Context, result: BulkBatchResult) -> None:
    """Records the batch, and schedules the next one: of the same partition, the next partition or the next job."""
    work = result.work
    job = _running_job(context, work.id)
    context.save(BULK_JOBS, bulk_job_key(context.tenant, job.id), job)
    _cover(context, job)  # A message arrives only after its sender's table, which shows every split before the batch.
    share = job.subprocesses[work.partition]
    if result.HasField("last_start"):
        share.last_seen_key.CopyFrom(result.last_start)
    if job.HasField("incident_resolution"):
        job.incident_resolution.reached += result.reached
    if result.HasField("outcome"):
        resolution.count(job.incident_resolution, result.outcome)
    for line in result.judged.lines:
        migration_reports.count(job.bulk_migration.report, line.samples[0], line.verdict)
    if result.HasField("next"):
        work.begin = result.next
        is_metered = job.HasField("bulk_migration") or bulk_repair.is_repair(job)
        _schedule_batch(context, work, bulk_migration.pause_ms(result) if is_metered else limits.BACKGROUND_PAUSE_MS)
    elif resolution.awaits_outcomes(job):
        _schedule_batch(context, work)
    elif work.partition + 1 < job.total_subprocesses:
        share.status = BULK_JOB_COMPLETED
        _schedule_batch(context, BulkWork(id=job.id, partition=work.partition + 1))
    else:
        job.status = share.status = BULK_JOB_COMPLETED
        if bulk_repair.is_repair(job):
            context.remove(BULK_REPAIRS, bulk_repair_key(context.tenant, job.id))
        if (following := _oldest_running(context)) is not None:
            _schedule_batch(context, BulkWork(id=following))


bulk_migration.BATCH_DONE.on_receipt()(_on_batch_done)


def _running_job(context: Context, id: BulkJobId) -> BulkJob:
    job = context.load(BULK_JOBS, bulk_job_key(context.tenant, id))
    assert job is not None and job.status == BULK_JOB_RUNNING, "a batch belongs to a job that is not running"
    return job


def _delete_batch(context: Context, job: BulkJob, begin: bytes) -> BulkBatchResult:
    """Deletes the next WfRuns."""
    operation = job.bulk_delete_wf_run
    prefix = indexes.wf_runs(context.tenant, operation.wf_spec_name, status=operation.wf_run_status)
    _, first, stop = created(prefix, operation)
    first = max(first, begin)
    found = list(islice(context.scan(first, stop), limits.BULK_DELETED_PER_BATCH)) if first < stop else []
    for _, raw in found:
        context.send(_on_deletion, BulkDeletion(id=WfRunId.FromString(raw), status=operation.wf_run_status))
    result = BulkBatchResult(reached=len(found))
    if found:
        last = context.load(WF_RUNS, wf_run_key(context.tenant, WfRunId.FromString(found[-1][1])))
        assert last is not None, "an index entry without its WfRun"
        result.last_start.CopyFrom(last.start_time)
    if len(found) == limits.BULK_DELETED_PER_BATCH:
        result.next = found[-1][0] + b"\0"
    return result


@messages.on("DeleteWfRunOfBulkJob", BulkDeletion)
def _on_deletion(context: Context, request: BulkDeletion) -> None:
    """Deletes one WfRun, unless it has been rescued or resumed since the batch selected it."""
    wf_run = context.load(WF_RUNS, wf_run_key(context.tenant, request.id))
    if wf_run is not None and wf_run.status == request.status:
        deletion.delete(context, request.id)


@command("DeleteBulkJob", DeleteBulkJobRequest, (ACL_WORKFLOW, WRITE_METADATA), "id")
def delete_bulk_job(context: Context, request: DeleteBulkJobRequest) -> Empty:
    """Deletes the record of a finished job. Raises NOT_FOUND, or FAILED_PRECONDITION while it is running."""
    key = bulk_job_key(context.tenant, request.id)
    job = context.load(BULK_JOBS, key)
    if job is None:
        raise not_found(f"Couldn't find BulkJob {request.id.id}")
    if job.status == BULK_JOB_RUNNING:
        raise failed_precondition("Cannot delete a RUNNING BulkJob")
    context.remove(BULK_JOBS, key)
    return Empty()
