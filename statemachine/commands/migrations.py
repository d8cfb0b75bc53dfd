"""Migration plans, which move running WfRuns to another version of their WfSpec.

ApplyWorkflowMigrationPlan gives a plan to one WfRun. MigrateWfSpec gives one to all WfRuns of a version, in background
batches, and each partition migrates its own WfRuns.
"""

import heapq
from collections.abc import Iterator
from typing import Final

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.enums_pb2 import HALTED, RUNNING
from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.ids_pb2 import WfRunId, WfSpecId
from konik.api.pb.internal_pb2 import MigrationStart, MigrationWork, Timer
from konik.api.pb.metadata_requests_pb2 import (
    ApplyWorkflowMigrationPlanRequest,
    DeleteWorkflowMigrationPlanRequest,
    MigrateWfSpecRequest,
    PutWorkflowMigrationPlanRequest,
)
from konik.api.pb.run_actions_pb2 import RunAction
from konik.api.pb.security_pb2 import ACL_WORKFLOW, RUN, WRITE_METADATA
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.pb.workflow_migration_pb2 import WorkflowMigrationPlan
from konik.statemachine import limits, messages, version
from konik.statemachine.context import Context
from konik.statemachine.indexing import indexes
from konik.statemachine.moves.handover import plan_checks
from konik.statemachine.partitions import outbox
from konik.statemachine.plan.checks.python import refuse_extensions
from konik.statemachine.registry import StoredAnswer, Traits, command
from konik.statemachine.rejection import already_exists, failed_precondition, invalid, not_found
from konik.statemachine.runs import migration_reports, run_actions, wf_runs
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.wf_runs import TERMINAL
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds, same, set_timestamp
from konik.statemachine.storage.tables import (
    MIGRATION_PLANS,
    WF_RUNS,
    WF_SPECS,
    migration_plan_key,
    wf_run_key,
    wf_spec_key,
)
from konik.statemachine.timing import batches, timers
from konik.statemachine.values.walk import walk


@command("PutWorkflowMigrationPlan", PutWorkflowMigrationPlanRequest, (ACL_WORKFLOW, WRITE_METADATA), "old_wfSpec")
def put_workflow_migration_plan(context: Context, request: PutWorkflowMigrationPlanRequest) -> WorkflowMigrationPlan:
    """Stores the plan, or returns the stored one if it is the same. Its steps never change, as WfRuns follow it.

    Raises INVALID_ARGUMENT, NOT_FOUND, FAILED_PRECONDITION, or ALREADY_EXISTS for another plan of that name.
    """
    if not request.name or "/" in request.name:
        raise invalid("the name of a migration plan must not be empty and must not contain a slash")
    old = request.old_wfSpec
    new = WfSpecId(name=old.name, major_version=request.major_version, revision=request.revision)
    destination, source = _require_spec(context, new, "Destination"), _require_spec(context, old, "Source")
    plan = WorkflowMigrationPlan(old_wfSpec=old, major_version=new.major_version, revision=new.revision)
    plan.workflow_migration_plan_id.name = request.name
    for name, migration in plan_checks.checked(request.thread_migrations, source, destination, context).items():
        plan.thread_migrations[name].CopyFrom(migration)
    missing_variables(context, plan)
    key = migration_plan_key(context.tenant, plan.workflow_migration_plan_id)
    stored = context.load(MIGRATION_PLANS, key)
    if stored is not None:
        plan.created_at.CopyFrom(stored.created_at)
        if stored.HasField("latest"):
            plan.latest.CopyFrom(stored.latest)
            plan.latest_fingerprint = stored.latest_fingerprint
        if not same(plan, stored):
            raise already_exists(f"there is another WorkflowMigrationPlan called {request.name}")
        return stored
    set_timestamp(plan.created_at, context.now_ms)
    context.save(MIGRATION_PLANS, key, plan)
    return plan


def missing_variables(context: Context, plan: WorkflowMigrationPlan) -> list[str]:
    """Returns the variables for which a run with a module needs values. Raises FAILED_PRECONDITION for a bad plan."""
    old, new = (context.plan(wf_spec_key(context.tenant, id)) for id in (plan.old_wfSpec, wf_runs.destination(plan)))
    assert old is not None and new is not None, "the versions of a plan exist when it is stored"
    return plan_checks.missing_variables(plan.thread_migrations, old, new, context)


def _require_spec(context: Context, id: WfSpecId, role: str) -> WfSpec:
    negative = id.major_version < 0 or id.revision < 0
    found = None if negative else context.load(WF_SPECS, wf_spec_key(context.tenant, id))
    if found is None:
        raise not_found(f"{role} WfSpec {id.name} {id.major_version}.{id.revision} does not exist")
    return found


@command("DeleteWorkflowMigrationPlan", DeleteWorkflowMigrationPlanRequest, (ACL_WORKFLOW, WRITE_METADATA), "id")
def delete_workflow_migration_plan(context: Context, request: DeleteWorkflowMigrationPlanRequest) -> Empty:
    """Deletes the plan. Threads that have not migrated yet stay in their version. Raises NOT_FOUND."""
    key = migration_plan_key(context.tenant, request.id)
    if context.load(MIGRATION_PLANS, key) is None:
        raise not_found(f"Couldn't find provided WorkflowMigrationPlan {request.id.name}")
    context.remove(MIGRATION_PLANS, key)
    return Empty()


@command(
    "ApplyWorkflowMigrationPlan",
    ApplyWorkflowMigrationPlanRequest,
    (ACL_WORKFLOW, RUN),
    "wfRun_id",
    traits=Traits(answers_with=WF_RUNS),
)
def apply_workflow_migration_plan(context: Context, request: ApplyWorkflowMigrationPlanRequest) -> StoredAnswer:
    """Gives the plan to a WfRun. Each thread migrates when it reaches a node that the plan names.

    Raises NOT_FOUND, INVALID_ARGUMENT for a wrong value, or FAILED_PRECONDITION if it has finished or has a plan.
    """
    _apply(context, request, context.principal)
    return StoredAnswer(WF_RUNS, wf_run_key(context.tenant, request.wfRun_id))


def _apply(context: Context, request: ApplyWorkflowMigrationPlanRequest, caller: str) -> None:
    run = wf_runs.require(context, request.wfRun_id)
    if run.wf_run.status in TERMINAL:
        raise failed_precondition("the WfRun has ended: there is nothing to migrate")
    if run.migration is not None:
        raise failed_precondition(f"the WfRun migrates by {run.wf_run.workflow_migration_plan_id.name} already")
    plan = context.load(MIGRATION_PLANS, migration_plan_key(context.tenant, request.id))
    if plan is None:
        raise not_found(f"Couldn't find specified WorkflowMigrationPlan {request.id.name}")
    if wf_runs.is_withdrawn(context, plan):
        raise failed_precondition(
            f"a deploy or a rollback has withdrawn the plan {request.id.name}. Call MigrateWfSpec again to use it"
        )
    origin = RunAction(caller=caller, reason=request.reason, via=RunAction.MIGRATION_PLAN, via_id=request.id.name)
    request.caller = request.reason = ""  # These two extensions are allowed for any WfSpec.
    refuse_extensions(request)
    if _reads_values(request):  # It could copy a masked value to a visible variable, which only a WfSpec may do.
        context.require((ACL_WORKFLOW, WRITE_METADATA), run.wf_run.wf_spec_id.name)
    _check_values(context, plan, request)
    run_actions.record(run, RunAction.MIGRATED, origin, run_actions.to_version(wf_runs.destination(plan)))
    run.follow(plan)
    for thread in sorted(request.migration_vars_by_thread):
        run.wf_run.migration_variables[thread].CopyFrom(request.migration_vars_by_thread[thread])
    engine_of(run.plan).migrate(run)
    run.save()
    wf_runs.wake(context, request.wfRun_id)


def _reads_values(request: ApplyWorkflowMigrationPlanRequest) -> bool:
    """Returns whether the request reads a variable or a node's output of the WfRun."""
    assignments = (part for _, part in walk(request, "") if isinstance(part, VariableAssignment))
    return any(each.HasField("variable_name") or each.HasField("node_output") for each in assignments)


def _check_values(context: Context, plan: WorkflowMigrationPlan, request: ApplyWorkflowMigrationPlanRequest) -> None:
    new = wf_runs.destination(plan)
    key = wf_spec_key(context.tenant, new)
    target = None if context.txn.get(key) is None else context.plan(key)
    if target is None:
        raise failed_precondition(f"WfSpec {new.name} {new.major_version}.{new.revision} is gone")
    plan_checks.check_values(plan, request.migration_vars_by_thread, target, context)


@command("MigrateWfSpec", MigrateWfSpecRequest, (ACL_WORKFLOW, WRITE_METADATA), "old_wf_spec")
def migrate_wf_spec(context: Context, request: MigrateWfSpecRequest) -> WfSpec:
    """Stores a plan, and starts to apply it to the WfRuns of the old version. Returns that version with the migration.

    Raises the errors of PutWorkflowMigrationPlan, and INVALID_ARGUMENT if both versions are the same.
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
    work.caller, work.reason = run_actions.caller(context), request.reason
    if version.JOB_QUEUES.is_active(context.txn) and _leads_to_function(context, plan):
        latest = migration_reports.latest(context, old.name)
        plan.latest.CopyFrom(latest.id)
        plan.latest_fingerprint = latest.fingerprint
        context.save(MIGRATION_PLANS, migration_plan_key(context.tenant, work.plan), plan)
    _start(context, MigrationStart(work=work, plan_created_ms=milliseconds(plan.created_at), partitions=1))
    stored = context.txn.get(wf_spec_key(context.tenant, old))
    assert stored is not None, "a plan was accepted for a version that does not exist"
    answer = WF_SPECS.parse(stored)
    answer.migration.CopyFrom(new)
    return answer


def _leads_to_function(context: Context, plan: WorkflowMigrationPlan) -> bool:
    target = context.plan(wf_spec_key(context.tenant, wf_runs.destination(plan)))
    return target is not None and target.semantics.can_be_retraced


def _as_plan(request: MigrateWfSpecRequest) -> PutWorkflowMigrationPlanRequest:
    old, major, revision = request.old_wf_spec, request.migration.new_major_version, request.migration.new_revision
    name = f"{old.name}-{old.major_version}-{old.revision}-to-{major}-{revision}"
    plan = PutWorkflowMigrationPlanRequest(name=name, old_wfSpec=old, major_version=major, revision=revision)
    threads = request.migration.thread_spec_migrations
    for thread in sorted(threads):
        given, migration = threads[thread], plan.thread_migrations[thread]
        migration.new_thread_name = given.new_thread_spec_name
        for node in sorted(given.node_migrations):
            migration.node_migrations[node].new_node_name = given.node_migrations[node].new_node_name
    return plan


def _start(context: Context, start: MigrationStart) -> None:
    """Starts this partition's batches, and those of each partition that the sender has not addressed.

    Such a partition has split off while the message was on its way. Several receivers may address it, which is harmless
    because a WfRun takes a plan only once.
    """
    start.work.asked_ms = max(start.work.asked_ms, context.now_ms)  # The partitions' clocks differ.
    _schedule_batch(context, start.work, start.plan_created_ms)
    known = context.routing.partitions
    unaddressed, start.partitions = known[start.partitions :], len(known)
    for partition in unaddressed:
        outbox.send_to(context, partition, _START, start)


_START: Final = messages.MessageKind("StartMigration", MigrationStart, _start)


def _schedule_batch(context: Context, work: MigrationWork, created_ms: int) -> None:
    timer = Timer(migration_work=work, subject_created_ms=created_ms)
    batches.schedule(context, migration_plan_key(context.tenant, work.plan), timer)


@timers.on("migration_work")
def _on_batch_due(context: Context, work: MigrationWork, created_ms: int) -> None:
    """Gives the plan to the next batch of WfRuns, unless the plan was deleted or withdrawn."""
    plan = context.load(MIGRATION_PLANS, migration_plan_key(context.tenant, work.plan))
    # The creation time tells this plan from a later one with the same id.
    if plan is None or milliseconds(plan.created_at) != created_ms or wf_runs.is_withdrawn(context, plan):
        return
    found, cursor = batches.take(_unfinished(context, plan.old_wfSpec, work), limits.MIGRATED_PER_BATCH)
    for _, id in found:
        request = ApplyWorkflowMigrationPlanRequest(id=work.plan, wfRun_id=WfRunId.FromString(id))
        request.caller, request.reason = work.caller, work.reason
        context.send(_on_migrate, request)
    if cursor is not None:
        work.begin = cursor
        _schedule_batch(context, work, created_ms)


def _unfinished(context: Context, old: WfSpecId, work: MigrationWork) -> Iterator[tuple[bytes, bytes]]:
    """Yields the suffix of the index key and the id of each unfinished WfRun, from the cursor on.

    Both statuses are scanned together, so a WfRun that is stopped or resumed meanwhile is not missed.
    """

    def with_status(status: int) -> Iterator[tuple[bytes, bytes]]:
        prefix = indexes.wf_runs(context.tenant, old.name, old.major_version, old.revision, status)
        entries = context.scan(prefix + work.begin, prefix + keys.long(work.asked_ms + 1))
        return ((key.removeprefix(prefix), id) for key, id in entries)

    return heapq.merge(with_status(RUNNING), with_status(HALTED))


@messages.on("MigrateWfRun", ApplyWorkflowMigrationPlanRequest, otherwise=lambda context, request, reason: None)
def _on_migrate(context: Context, request: ApplyWorkflowMigrationPlanRequest) -> None:
    """Gives the plan to one WfRun. A WfRun that refuses it, for example because it has another plan, is skipped."""
    _apply(context, request, request.caller)
