"""MigrateWfRuns: a bulk job that moves the WfRuns of a WfSpec to one of its versions, by retracing."""

from konik.api.pb.bulk_job_pb2 import BulkJob
from konik.api.pb.bulk_migration_pb2 import BulkMigration, MigrateWfRunsRequest
from konik.api.pb.ids_pb2 import BulkJobId
from konik.api.pb.security_pb2 import ACL_WORKFLOW, REPAIR
from konik.statemachine import version
from konik.statemachine.commands import bulk_jobs
from konik.statemachine.context import Context
from konik.statemachine.registry import command
from konik.statemachine.runs import bulk_migration


@command(
    "MigrateWfRuns", MigrateWfRunsRequest, (ACL_WORKFLOW, REPAIR), "migrate.wf_spec_id", since=version.BULK_MIGRATIONS
)
def migrate_wf_runs(context: Context, request: MigrateWfRunsRequest) -> BulkJob:
    """Starts the job. Raises NOT_FOUND, or FAILED_PRECONDITION for a version without a module."""
    migration = bulk_migration.with_latest(context, BulkMigration(migrate=request.migrate), request.migrate)
    return bulk_jobs.start(context, BulkJob(id=BulkJobId(id=context.new_id()), bulk_migration=migration))
