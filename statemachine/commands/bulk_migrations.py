"""MigrateWfSpec: one migration plan for all WfRuns of a version, applied in the background, a batch at a time.

Each partition migrates its own WfRuns.
"""

from itertools import islice
from typing import Final

from konik.api.pb.enums_pb2 import HALTED, RUNNING
from konik.api.pb.ids_pb2 import WfRunId, WfSpecId
from konik.api.pb.internal_pb2 import MigrationStart, MigrationWork, Timer
from konik.api.pb.metadata_requests_pb2 import (
    ApplyWorkflowMigrationPlanRequest,
    MigrateWfSpecRequest,
    PutWorkflowMigrationPlanRequest,
)
from konik.api.pb.security_pb2 import ACL_WORKFLOW, WRITE_METADATA
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.statemachine import limits, messages
from konik.statemachine.commands.migrations import (
    apply_workflow_migration_plan,
    missing_variables,
    put_workflow_migration_plan,
)
from konik.statemachine.context import Context
from konik.statemachine.indexing import indexes
from konik.statemachine.partitions import outbox
from konik.statemachine.registry import command
from konik.statemachine.rejection import failed_precondition, invalid
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import MIGRATION_PLANS, WF_SPECS, migration_plan_key, wf_spec_key
from konik.statemachine.timing import timers


@command("MigrateWfSpec", MigrateWfSpecRequest, (ACL_WORKFLOW, WRITE_METADATA), "old_wf_spec")
def migrate_wf_spec(context: Context, request: MigrateWfSpecRequest) -> WfSpec:
    """Stores a plan, and begins to apply it to the WfRuns of the old version. Returns that version with the migration.

    Raises what PutWorkflowMigrationPlan does, and INVALID_ARGUMENT if both versions are the same.
    """
    old, new = request.old_wf_spec, request.migration
    if (old.major_version, old.revision) == (new.new_major_version, new.new_revision):
        raise invalid(f"the migration leads from version {old.major_version}.{old.revision} to the same; name another")
    plan = put_workflow_migration_plan(context, _as_plan(request))
    if missing := missing_variables(context, plan):
        raise failed_precondition(
            f"the new version needs a value for {', '.join(missing)}. Make it a parameter with a default, or pass a "
            "value for each run to ApplyWorkflowMigrationPlan"
        )
    work = MigrationWork(plan=plan.workflow_migration_plan_id, asked_ms=context.now_ms)
    _start(context, MigrationStart(work=work, plan_created_ms=milliseconds(plan.created_at), partitions=1))
    stored = context.txn.get(wf_spec_key(context.tenant, old))
    assert stored is not None, "a plan was accepted for a version that does not exist"
    answer = WF_SPECS.parse(stored)
    answer.migration.CopyFrom(new)
    return answer


def _as_plan(request: MigrateWfSpecRequest) -> PutWorkflowMigrationPlanRequest:
    old, major, revision = request.old_wf_spec, request.migration.new_major_version, request.migration.new_revision
    name = f"{old.name}-{old.major_version}-{old.revision}-to-{major}-{revision}"
    plan = PutWorkflowMigrationPlanRequest(name=name, old_wfSpec=old, major_version=major, revision=revision)
    threads = request.migration.thread_spec_migrations
    for thread in sorted(threads):
        given, way = threads[thread], plan.thread_migrations[thread]
        way.new_thread_name = given.new_thread_spec_name
        for node in sorted(given.node_migrations):
            way.node_migrations[node].new_node_name = given.node_migrations[node].new_node_name
    return plan


def _start(context: Context, start: MigrationStart) -> None:
    """Starts this partition's batches, and those of each partition that the sender has not addressed.

    Such a partition has split off while the message was on its way. Several receivers may address it, which is harmless
    because a WfRun takes a plan only once.
    """
    start.work.asked_ms = max(start.work.asked_ms, context.now_ms)  # The partitions' clocks differ.
    _go_on(context, start.work, start.plan_created_ms)
    known = context.routing.partitions
    unaddressed, start.partitions = known[start.partitions :], len(known)
    for partition in unaddressed:
        outbox.send_to(context, partition, _START, start)


_START: Final = messages.MessageKind("StartMigration", MigrationStart, _start)


def _go_on(context: Context, work: MigrationWork, created_ms: int) -> None:
    timer = Timer(migration_work=work, subject_created_ms=created_ms)
    timers.schedule_batch(context, migration_plan_key(context.tenant, work.plan), timer)


@timers.on("migration_work")
def _work(context: Context, work: MigrationWork, created_ms: int) -> None:
    """A portion of the WfRuns gets the plan, unless that was deleted."""
    plan = context.load(MIGRATION_PLANS, migration_plan_key(context.tenant, work.plan))
    if plan is None or milliseconds(plan.created_at) != created_ms:
        return
    found = _portion(context, plan.old_wfSpec, work)
    for _, id in found:
        context.send(_apply, ApplyWorkflowMigrationPlanRequest(id=work.plan, wfRun_id=WfRunId.FromString(id)))
    if len(found) == limits.MIGRATED_PER_BATCH:
        _go_on(context, MigrationWork(plan=work.plan, begin=found[-1][0] + b"\0", asked_ms=work.asked_ms), created_ms)


def _portion(context: Context, old: WfSpecId, work: MigrationWork) -> list[tuple[bytes, bytes]]:
    """The next WfRuns that have not ended: how their index keys end, and their ids.

    Both statuses are scanned together, so a WfRun that is stopped or resumed meanwhile is not missed.
    """
    found = []
    for status in (RUNNING, HALTED):
        prefix = indexes.wf_runs(context.tenant, old.name, old.major_version, old.revision, status)
        entries = context.scan(prefix + work.begin, prefix + keys.long(work.asked_ms + 1))
        found += [(key.removeprefix(prefix), id) for key, id in islice(entries, limits.MIGRATED_PER_BATCH)]
    return sorted(found)[: limits.MIGRATED_PER_BATCH]


@messages.on("MigrateWfRun", ApplyWorkflowMigrationPlanRequest, otherwise=lambda context, request, reason: None)
def _apply(context: Context, request: ApplyWorkflowMigrationPlanRequest) -> None:
    """A WfRun that refuses the plan, say because it follows another one, stays as it is."""
    apply_workflow_migration_plan(context, request)
