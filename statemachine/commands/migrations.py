"""Migration plans, and sending a running WfRun on the way that one describes."""

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.ids_pb2 import WfSpecId
from konik.api.pb.metadata_requests_pb2 import (
    ApplyWorkflowMigrationPlanRequest,
    DeleteWorkflowMigrationPlanRequest,
    PutWorkflowMigrationPlanRequest,
)
from konik.api.pb.security_pb2 import ACL_WORKFLOW, RUN, WRITE_METADATA
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.pb.workflow_migration_pb2 import WorkflowMigrationPlan
from konik.statemachine.context import Context
from konik.statemachine.plan import migrations
from konik.statemachine.plan.checks.python import refuse_extensions
from konik.statemachine.registry import StoredAnswer, command
from konik.statemachine.rejection import already_exists, failed_precondition, invalid, not_found
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.wf_runs import TERMINAL
from konik.statemachine.storage.encoding import same, set_timestamp
from konik.statemachine.storage.tables import (
    MIGRATION_PLANS,
    WF_RUNS,
    WF_SPECS,
    migration_plan_key,
    wf_run_key,
    wf_spec_key,
)
from konik.statemachine.values.expressions.walk import walk


@command("PutWorkflowMigrationPlan", PutWorkflowMigrationPlanRequest, (ACL_WORKFLOW, WRITE_METADATA), "old_wfSpec")
def put_workflow_migration_plan(context: Context, request: PutWorkflowMigrationPlanRequest) -> WorkflowMigrationPlan:
    """Stores the plan, or returns the stored one if it is the same: WfRuns may be on their way by it.

    Raises INVALID_ARGUMENT, NOT_FOUND, FAILED_PRECONDITION, or ALREADY_EXISTS for another plan of that name.
    """
    if not request.name or "/" in request.name:
        raise invalid("the name of a migration plan must not be empty and must not contain a slash")
    old = request.old_wfSpec
    new = WfSpecId(name=old.name, major_version=request.major_version, revision=request.revision)
    destination, source = _spec(context, new, "Destination"), _spec(context, old, "Source")
    made = WorkflowMigrationPlan(old_wfSpec=old, major_version=new.major_version, revision=new.revision)
    made.workflow_migration_plan_id.name = request.name
    for name, way in migrations.checked(request.thread_migrations, source, destination).items():
        made.thread_migrations[name].CopyFrom(way)
    missing_variables(context, made)
    key = migration_plan_key(context.tenant, made.workflow_migration_plan_id)
    stored = context.load(MIGRATION_PLANS, key)
    if stored is not None:
        made.created_at.CopyFrom(stored.created_at)
        if not same(made, stored):
            raise already_exists(f"there is another WorkflowMigrationPlan called {request.name}")
        return stored
    set_timestamp(made.created_at, context.now_ms)
    context.save(MIGRATION_PLANS, key, made)
    return made


def missing_variables(context: Context, plan: WorkflowMigrationPlan) -> list[str]:
    """Returns the variables for which a run with a module needs values. Raises FAILED_PRECONDITION for a bad plan."""
    old, new = (context.plan(wf_spec_key(context.tenant, id)) for id in (plan.old_wfSpec, wf_runs.destination(plan)))
    assert old is not None and new is not None, "the versions of a plan exist when it is stored"
    return migrations.missing_variables(plan.thread_migrations, old, new)


def _spec(context: Context, id: WfSpecId, which: str) -> WfSpec:
    negative = id.major_version < 0 or id.revision < 0
    found = None if negative else context.load(WF_SPECS, wf_spec_key(context.tenant, id))
    if found is None:
        raise not_found(f"{which} WfSpec {id.name} {id.major_version}.{id.revision} does not exist")
    return found


@command("DeleteWorkflowMigrationPlan", DeleteWorkflowMigrationPlanRequest, (ACL_WORKFLOW, WRITE_METADATA), "id")
def delete_workflow_migration_plan(context: Context, request: DeleteWorkflowMigrationPlanRequest) -> Empty:
    """Threads that have not moved by then stay with their version. Raises NOT_FOUND."""
    key = migration_plan_key(context.tenant, request.id)
    if context.load(MIGRATION_PLANS, key) is None:
        raise not_found(f"Couldn't find provided WorkflowMigrationPlan {request.id.name}")
    context.remove(MIGRATION_PLANS, key)
    return Empty()


@command("ApplyWorkflowMigrationPlan", ApplyWorkflowMigrationPlanRequest, (ACL_WORKFLOW, RUN), "wfRun_id")
def apply_workflow_migration_plan(context: Context, request: ApplyWorkflowMigrationPlanRequest) -> StoredAnswer:
    """The threads of the WfRun move to the new version as they come to the nodes that the plan names.

    Raises NOT_FOUND, INVALID_ARGUMENT for wrong values, or FAILED_PRECONDITION if the WfRun has ended or moves already.
    """
    run = wf_runs.require(context, request.wfRun_id)
    if run.wf_run.status in TERMINAL:
        raise failed_precondition("the WfRun has ended: there is nothing to migrate")
    if run.migration is not None:
        raise failed_precondition(f"the WfRun migrates by {run.wf_run.workflow_migration_plan_id.name} already")
    plan = context.load(MIGRATION_PLANS, migration_plan_key(context.tenant, request.id))
    if plan is None:
        raise not_found(f"Couldn't find specified WorkflowMigrationPlan {request.id.name}")
    refuse_extensions(request)
    if _reads_values(request):  # it could put a masked one where it is seen, as only a WfSpec may
        context.require((ACL_WORKFLOW, WRITE_METADATA), run.wf_run.wf_spec_id.name)
    _check_values(context, plan, request)
    run.follow(plan)
    for thread in sorted(request.migration_vars_by_thread):
        run.wf_run.migration_variables[thread].CopyFrom(request.migration_vars_by_thread[thread])
    engine_of(run.plan).migrate(run)
    run.save()
    wf_runs.wake(context, request.wfRun_id)
    return StoredAnswer(WF_RUNS, wf_run_key(context.tenant, request.wfRun_id))


def _reads_values(request: ApplyWorkflowMigrationPlanRequest) -> bool:
    assignments = (part for _, part in walk(request, "") if isinstance(part, VariableAssignment))
    return any(each.HasField("variable_name") or each.HasField("node_output") for each in assignments)


def _check_values(context: Context, plan: WorkflowMigrationPlan, request: ApplyWorkflowMigrationPlanRequest) -> None:
    new = wf_runs.destination(plan)
    key = wf_spec_key(context.tenant, new)
    version = None if context.txn.get(key) is None else context.plan(key)
    if version is None:
        raise failed_precondition(f"WfSpec {new.name} {new.major_version}.{new.revision} is gone")
    migrations.check_values(plan, request.migration_vars_by_thread, version, context)
