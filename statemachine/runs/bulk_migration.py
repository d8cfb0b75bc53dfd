"""The batches of a bulk job that migrates the WfRuns of a WfSpec by retracing.

A batch is one slice of one WfRun, because every other caller of the partition waits for it. The job stores only its
position and a bounded report, whatever the number of WfRuns.
"""

from konik.api.pb.bulk_job_pb2 import BulkJob
from konik.api.pb.bulk_migration_pb2 import BulkMigration
from konik.api.pb.ids_pb2 import BulkJobId
from konik.api.pb.internal_pb2 import BulkBatchResult, BulkRepair, BulkWork, MigrationSlice
from konik.api.pb.repairs_pb2 import RepairAction, Verdict
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine import limits, messages, version
from konik.statemachine.context import Context, Reader
from konik.statemachine.definitions import is_latest
from konik.statemachine.moves.switch import rules as switch_rules
from konik.statemachine.rejection import failed_precondition
from konik.statemachine.runs import migration_reports, run_actions, wf_runs
from konik.statemachine.runs.bulk_jobs import progress
from konik.statemachine.storage import keys


def with_latest[Operation: (BulkMigration, BulkRepair)](
    context: Context, operation: Operation, migrate: RepairAction.Migrate
) -> Operation:
    """Checks the version that a new job migrates to, and records which one is the latest. Raises Rejection."""
    migration_reports.target(context, migrate.wf_spec_id)
    require_current(context, migrate)
    latest = migration_reports.latest(context, migrate.wf_spec_id.name)
    operation.latest.CopyFrom(latest.id)
    if version.JOB_QUEUES.is_active(context.txn):
        operation.latest_fingerprint = latest.fingerprint
    return operation


def require_current(reader: Reader, migrate: RepairAction.Migrate) -> None:
    id = migrate.wf_spec_id
    if migrate.if_current and migration_reports.latest(reader, id.name).id != id:
        raise failed_precondition(
            f"a deploy or a rollback has replaced {id.name} {id.major_version}.{id.revision}, so no run moves to it. "
            "Migrate again to move runs to the current version"
        )


def is_superseded(context: Context, operation: BulkMigration | BulkRepair) -> bool:
    """Returns whether the operation is a migration, and the latest version has changed since its start.

    A deploy is answered when every partition has it. Each slice asks this, so no WfRun moves after that answer.
    """
    if not operation.HasField("latest") or not version.JOB_QUEUES.is_active(context.txn):
        return False
    if isinstance(operation, BulkMigration) and operation.migrate.from_now_on:
        return not follows_rule(context, operation.migrate)  # A plain deploy leaves the rule, and so its job.
    return not is_latest(context, operation.latest, operation.latest_fingerprint)


def follows_rule(context: Context, migrate: RepairAction.Migrate) -> bool:
    rule = switch_rules.find(context, migrate.wf_spec_id.name)
    # A rule for another version, or one that lacks a consent of this job, has replaced the job's own.
    return rule is not None and rule.wf_spec_id == migrate.wf_spec_id and {*migrate.accept} <= {*rule.accept}


def run_batch(context: Context, job: BulkJob, work: BulkWork) -> None:
    """Sends a message to this partition's next WfRun, which answers the job.

    WfRuns that start after the job has reached the partition are left alone, so that the job ends.
    """
    result, migration = BulkBatchResult(work=work), job.bulk_migration
    result.work.until_ms = work.until_ms or work.migration_pass.until_ms or context.now_ms
    if version.JOB_QUEUES.is_active(context.txn) and migration_reports.omits_failed(context, migration.migrate):
        result.work.migration_pass.failed_until_ms = max(work.migration_pass.failed_until_ms, result.work.until_ms)
    found = migration_reports.wf_runs(context, migration.migrate, work.begin, keys.long(result.work.until_ms + 1))
    for passed, (position, wf_run) in enumerate(found):
        result.next, result.fuel = position, passed * limits.FUEL_PER_PASSED_WF_RUN
        result.last_start.CopyFrom(wf_run.start_time)
        if _is_due(context, job.id, migration, wf_run):
            if position != work.begin:
                result.work.slices = 0
            operation = BulkMigration(
                migrate=migration.migrate, latest=migration.latest, latest_fingerprint=migration.latest_fingerprint
            )
            origin = run_actions.by_job(job)
            context.send(
                _on_slice, MigrationSlice(wf_run_id=wf_run.id, migration=operation, result=result, origin=origin)
            )
            return
        if passed == limits.MIGRATION_PASSED_PER_BATCH:
            break
    else:
        result.ClearField("next")
    result.work.slices = 0
    progress.answer(context, result)


def _is_due(context: Context, job: BulkJobId, migration: BulkMigration, wf_run: WfRun) -> bool:
    """A WfRun of a version that was deployed after the job's start must not be moved back."""
    latest = migration.migrate.wf_spec_id if migration.migrate.from_now_on else migration.latest
    return (
        migration_reports.is_subject(wf_run, migration.migrate)
        and not switch_rules.is_later(wf_run.wf_spec_id, latest)
        and not progress.is_handled(context, wf_run.id, job)
    )


def _on_refused(context: Context, request: MigrationSlice, reason: str) -> None:
    _conclude(context, request, migration_reports.staying(reason))


@messages.on("MigrateWfRunOfBulkJob", MigrationSlice, otherwise=_on_refused)
def _on_slice(context: Context, request: MigrationSlice) -> None:
    run, work = wf_runs.find(context, request.wf_run_id), request.result.work
    if is_superseded(context, request.migration):
        continue_later(context, request.result)  # The job ends at its next batch.
    elif run is None or not _is_due(context, work.id, request.migration, run.wf_run):
        _conclude(context, request, None)
    elif work.slices == limits.MIGRATION_SLICES_MAX:
        _conclude(context, request, migration_reports.staying("it has too many steps for a job; migrate it alone"))
    elif (
        done := run_actions.repair(run, RepairAction(migrate=request.migration.migrate), request.origin, is_of_job=True)
    ).is_done:
        _conclude(context, request, done.verdict)
    else:
        continue_later(context, request.result)


def _conclude(context: Context, request: MigrationSlice, verdict: Verdict | None) -> None:
    """Lets the job continue after the WfRun. Without a verdict, the WfRun is not counted."""
    result = after_wf_run(context, request.result)
    if verdict is not None:
        migration_reports.count(result.judged, request.wf_run_id, verdict)
        if version.JOB_QUEUES.is_active(context.txn):
            result.work.migration_pass.has_judged = True
        if not verdict.moves:
            progress.mark_handled(context, request.wf_run_id, result.work.id)
    progress.answer(context, result)


def continue_later(context: Context, so_far: BulkBatchResult) -> None:
    """Ends a batch whose WfRun needs another slice."""
    result = _result(context, so_far)
    result.work.slices += 1
    progress.answer(context, result)


def after_wf_run(context: Context, so_far: BulkBatchResult) -> BulkBatchResult:
    """Returns the result of a batch that has finished its WfRun."""
    result = _result(context, so_far)
    result.next += b"\0"
    result.work.slices = 0
    return result


def _result(context: Context, so_far: BulkBatchResult) -> BulkBatchResult:
    result = BulkBatchResult()
    result.CopyFrom(so_far)
    result.fuel += context.fuel
    return result
