"""Reading migration plans."""

from konik.api.pb.ids_pb2 import WorkflowMigrationPlanId
from konik.api.pb.queries_pb2 import SearchWorkflowMigrationPlanRequest, WorkflowMigrationPlanIdList
from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ
from konik.api.pb.workflow_migration_pb2 import WorkflowMigrationPlan
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.queries.shared.lookups import get
from konik.statemachine.queries.shared.pagination import beginning_with, everything, fill
from konik.statemachine.registry import query
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import MIGRATION_PLANS, migration_plan_key


@query("GetWorkflowMigrationPlan", WorkflowMigrationPlanId, (ACL_WORKFLOW, READ))
def get_workflow_migration_plan(reader: Reader, request: WorkflowMigrationPlanId) -> WorkflowMigrationPlan:
    key = migration_plan_key(reader.tenant, request)
    return get(reader, MIGRATION_PLANS, key, "Couldn't find specified WorkflowMigrationPlan")


@query("SearchWorkflowMigrationPlan", SearchWorkflowMigrationPlanRequest, (ACL_WORKFLOW, READ), "wf_spec_name")
def search_workflow_migration_plan(
    reader: Reader, request: SearchWorkflowMigrationPlanRequest
) -> WorkflowMigrationPlanIdList:
    """Finds the plans of a WfSpec, ordered by creation time, or plans by prefix, ordered by name."""
    if request.wf_spec_name:
        wanted = everything(indexes.migration_plans(reader.tenant, request.wf_spec_name))
        return fill(reader, request, WorkflowMigrationPlanIdList(), wanted)
    wanted = everything(keys.MIGRATION_PLAN + keys.text(reader.tenant) + keys.text_prefix(request.prefix))
    pick = beginning_with(request.prefix, lambda raw: MIGRATION_PLANS.parse(raw).workflow_migration_plan_id)
    return fill(reader, request, WorkflowMigrationPlanIdList(), wanted, pick=pick)
