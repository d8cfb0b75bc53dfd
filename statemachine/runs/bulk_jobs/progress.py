"""Records the results of a bulk job's batches, and continues, retries or ends the job.

A job visits the partitions in the order of their numbers, with one batch in flight. Only the job's home stores its
position. A split gives runs to a partition with the highest number, so the job cannot miss them.

A batch that fails five times fails its job. A deletion that has to keep some runs deletes the others, and then fails.
"""

from typing import Final

from konik.api.pb.bulk_control_pb2 import BulkControl
from konik.api.pb.bulk_job_pb2 import BULK_JOB_COMPLETED, BULK_JOB_FAILED, BULK_JOB_RUNNING, BulkJob
from konik.api.pb.ids_pb2 import BulkJobId, WfRunId
from konik.api.pb.incidents_pb2 import IncidentResolution
from konik.api.pb.internal_pb2 import BulkBatchResult, BulkWork, IncidentOutcome, MigrationPass, Timer
from konik.api.pb.reviews_pb2 import ReviewScope
from konik.statemachine import limits, messages, version
from konik.statemachine.context import Context
from konik.statemachine.runs import deliveries, migration_reports, wf_runs
from konik.statemachine.runs.bulk_jobs import queue, selections
from konik.statemachine.runs.failures import cut
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import BULK_JOBS, BULK_REPAIRS, bulk_job_key, bulk_repair_key
from konik.statemachine.timing import batches
from konik.statemachine.topology import routing

_BATCH_DONE: Final = messages.MessageKind("RecordBatchOfBulkJob", BulkBatchResult, otherwise_since=version.JOB_QUEUES)

OUTCOME: Final = messages.MessageKind(
    "RecordOutcomeOfIncidentAction", IncidentOutcome, otherwise_since=version.JOB_QUEUES
)
"""What one WfRun has done, if its batch has not waited for that. A deletion sends only its failures."""


def find(context: Context, id: BulkJobId) -> BulkJob | None:
    return context.load(BULK_JOBS, bulk_job_key(context.tenant, id))


def _save(context: Context, job: BulkJob) -> None:
    context.save(BULK_JOBS, bulk_job_key(context.tenant, job.id), job)


def is_repair(job: BulkJob) -> bool:
    return job.incident_resolution.request.HasField("repair")


def cover(context: Context, job: BulkJob) -> None:
    """Gives the job a subprocess for each partition that has none."""
    for number in context.routing.partitions[len(job.subprocesses) :]:
        job.subprocesses.add(id=number, status=job.status)
    job.total_subprocesses = len(job.subprocesses)


def recovered_since(job: BulkJob, scope: ReviewScope) -> list[int]:
    """Returns the partitions that were recovered after the job's start."""
    known = {share.id: share.recovery_term for share in job.subprocesses}
    return [number for number, term in enumerate(scope.terms) if term > known.get(number, 0)]


def awaits_review(context: Context, job: BulkJob) -> bool:
    """Returns whether a running job must not continue, because the review after a recovery will fail it."""
    is_reviewed = version.WAIT_REVIEWS.is_active(context.txn)
    return is_reviewed and bool(recovered_since(job, deliveries.latest_review(context).scope))


def answer(context: Context, result: BulkBatchResult) -> None:
    """Sends the result of a batch to its job. Every batch has exactly one."""
    if result.work.place:
        result.is_busy, result.time_ms = batches.is_busy(context), context.now_ms
    context.send(_BATCH_DONE, result)


def on_batch_done(context: Context, result: BulkBatchResult) -> None:
    """Records the batch, and schedules the next one. What an obsolete batch has done is still counted."""
    work, job = result.work, find(context, result.work.id)
    if result.HasField("failure"):
        on_batch_failed(context, work, result.failure)
    elif job is not None:
        _save(context, job)
        if job.HasField("incident_resolution"):
            job.incident_resolution.reached += result.reached
        if result.HasField("outcome"):
            _count(job.incident_resolution, result.outcome)
        for line in result.judged.lines:
            migration_reports.count(job.bulk_migration.report, line.samples[0], line.verdict)
        if not queue.is_obsolete(context, work) and not awaits_review(context, job):
            _continue(context, job, result)


def _continue(context: Context, job: BulkJob, result: BulkBatchResult) -> None:
    cover(context, job)  # A message arrives only after its sender's table, which shows every split before the batch.
    work, counts = result.work, job.incident_resolution
    share, work.failures = job.subprocesses[work.partition], 0
    if work.partition != routing.own_number(context.txn):
        share.last_batch_ms = result.time_ms
    if result.HasField("last_start"):
        share.last_seen_key.CopyFrom(result.last_start)
    if result.HasField("next"):
        work.begin = result.next
        queue.schedule(context, work, _pause_ms(job, result), must_pause=result.is_busy)
    elif counts.succeeded + counts.refused + counts.skipped < counts.reached:
        queue.schedule(context, work, must_pause=True)
    else:
        share.status = BULK_JOB_COMPLETED
        _leave_partition(context, job, work)


def _leave_partition(context: Context, job: BulkJob, work: BulkWork) -> None:
    """Continues in the next partition, starts another pass of a migration, or ends the job."""
    so_far = work.migration_pass if work.HasField("migration_pass") else None
    if (following := work.partition + 1) < job.total_subprocesses:
        queue.schedule(context, BulkWork(id=job.id, partition=following, place=work.place, migration_pass=so_far))
    # A failed run that this pass left out may have been rescued meanwhile, and would keep the old version.
    elif so_far is not None and so_far.has_judged and so_far.failed_until_ms:
        for share in job.subprocesses:
            share.status = BULK_JOB_RUNNING
        again = MigrationPass(until_ms=so_far.failed_until_ms)
        queue.schedule(context, BulkWork(id=job.id, place=work.place, migration_pass=again))
    else:
        end(context, job, job.reason)


def _pause_ms(job: BulkJob, result: BulkBatchResult) -> int:
    if job.HasField("bulk_migration") or is_repair(job):
        return limits.MIGRATION_PAUSE_MS_MIN + result.fuel // limits.MIGRATION_FUEL_PER_MS
    return limits.BACKGROUND_PAUSE_MS


def end(context: Context, job: BulkJob, reason: str, *, is_cancelled: bool = False) -> None:
    """Ends the job. It has completed if there is no reason."""
    _save(context, job)
    job.status = BULK_JOB_FAILED if reason else BULK_JOB_COMPLETED
    job.reason, job.is_cancelled = cut(reason, limits.BULK_REFUSAL_BYTES_MAX), is_cancelled
    for share in job.subprocesses:
        if share.status == BULK_JOB_RUNNING:
            share.status = job.status
    if is_repair(job):
        context.remove(BULK_REPAIRS, bulk_repair_key(context.tenant, job.id))
    elif job.HasField("bulk_control"):
        selections.remove(context, job.id)
    queue.remove(context, job)


def on_batch_failed(context: Context, work: BulkWork, reason: str) -> None:
    if queue.is_obsolete(context, work):
        return
    work.failures += 1
    if work.failures < limits.BULK_ATTEMPTS_MAX:
        batches.retry(context, work.place, Timer(bulk_work=work), work.failures)
    else:
        fail(context, work.id, f"a batch has failed {work.failures} times: {reason}")


def _on_not_recorded(context: Context, lost: BulkBatchResult | IncidentOutcome, reason: str) -> None:
    """The batch has had its effect, so repeating it would leave its WfRuns out of the counts."""
    id = lost.work.id if isinstance(lost, BulkBatchResult) else lost.job
    fail(context, id, f"the result of a batch could not be recorded: {reason}")


def fail(context: Context, id: BulkJobId, reason: str) -> None:
    if (job := find(context, id)) is not None and job.status != BULK_JOB_FAILED:
        end(context, job, reason)


batches.FAILURE_HANDLERS["bulk_work"] = on_batch_failed
_BATCH_DONE.on_receipt(_on_not_recorded)(on_batch_done)


@OUTCOME.on_receipt(_on_not_recorded)
def _on_outcome(context: Context, outcome: IncidentOutcome) -> None:
    """A job that could not delete a WfRun deletes the others, and then counts as failed."""
    if (job := find(context, outcome.job)) is None:
        return
    _save(context, job)
    if job.HasField("incident_resolution"):
        _count(job.incident_resolution, outcome)
    elif job.HasField("bulk_control"):
        _count_listed(context, job, outcome)
    elif job.status == BULK_JOB_RUNNING:
        job.reason = job.reason or outcome.refusal
    else:
        fail(context, job.id, outcome.refusal)


def _count_listed(context: Context, job: BulkJob, outcome: IncidentOutcome) -> None:
    """The time of another partition tells a review whether a recovery may have lost what the job did there."""
    control = job.bulk_control
    _count(control, outcome)
    if outcome.skipped and len(control.skips) < limits.BULK_REFUSALS_LISTED_MAX:
        control.skips.add(wf_run_id=outcome.wf_run_id, reason=outcome.skip_reason)
    if outcome.partition != routing.own_number(context.txn):
        cover(context, job)
        job.subprocesses[outcome.partition].last_batch_ms = outcome.time_ms


def _count(counts: IncidentResolution | BulkControl, outcome: IncidentOutcome) -> None:
    if outcome.skipped:
        counts.skipped += 1
    elif outcome.HasField("refusal"):
        counts.refused += 1
        if len(counts.refusals) < limits.BULK_REFUSALS_LISTED_MAX:
            counts.refusals.add(wf_run_id=outcome.wf_run_id, reason=outcome.refusal)
    else:
        counts.succeeded += 1


def mark_handled(context: Context, id: WfRunId, job: BulkJobId) -> None:
    """A job meets a WfRun again after a split or a restart, and must then skip it."""
    if (run := wf_runs.find(context, id)) is not None:
        jobs = [*_handled_by(context, id), job.id.encode()]
        kept = limits.BULK_JOBS_NOTED_MAX if version.JOB_QUEUES.is_active(context.txn) else 1
        context.txn.put(run.prefix + keys.PART_JUDGED_BY, b" ".join(jobs[-kept:]))


def is_handled(context: Context, id: WfRunId, job: BulkJobId) -> bool:
    return job.id.encode() in _handled_by(context, id)


def _handled_by(context: Context, id: WfRunId) -> list[bytes]:
    return (context.txn.get(keys.wf_run(context.tenant, id) + keys.PART_JUDGED_BY) or b"").split()
