"""Reads and searches of definitions: WfSpecs, TaskDefs, StructDefs, the definitions of events, and migration plans."""

from collections.abc import Iterator

from konik.api.pb.external_event_pb2 import ExternalEventDef
from konik.api.pb.ids_pb2 import (
    ExternalEventDefId,
    StructDefId,
    TaskDefId,
    WfSpecId,
    WorkflowEventDefId,
    WorkflowMigrationPlanId,
)
from konik.api.pb.metadata_requests_pb2 import (
    GetLatestWfSpecRequest,
    ValidateStructDefEvolutionRequest,
    ValidateStructDefEvolutionResponse,
)
from konik.api.pb.queries_pb2 import (
    ExternalEventDefIdList,
    SearchExternalEventDefRequest,
    SearchStructDefRequest,
    SearchTaskDefRequest,
    SearchWfSpecRequest,
    SearchWorkflowEventDefRequest,
    SearchWorkflowMigrationPlanRequest,
    StructDefIdList,
    TaskDefIdList,
    WfSpecIdList,
    WorkflowEventDefIdList,
    WorkflowMigrationPlanIdList,
)
from konik.api.pb.security_pb2 import ACL_EXTERNAL_EVENT, ACL_STRUCT, ACL_TASK, ACL_WORKFLOW, ACL_WORKFLOW_EVENT, READ
from konik.api.pb.struct_def_pb2 import StructDef
from konik.api.pb.task_def_pb2 import TaskDef
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.pb.workflow_event_pb2 import WorkflowEventDef
from konik.api.pb.workflow_migration_pb2 import WorkflowMigrationPlan
from konik.statemachine.context import Reader
from konik.statemachine.definitions import fingerprint_key, latest_key
from konik.statemachine.indexing import indexes
from konik.statemachine.limits.names import TASK_PREFIX, is_task_name
from konik.statemachine.plan.intake import admitted_schema
from konik.statemachine.queries.shared.lookups import get, require_natural
from konik.statemachine.queries.shared.pagination import Pair, Scan, beginning_with, everything, fill
from konik.statemachine.registry import query
from konik.statemachine.rejection import not_found
from konik.statemachine.runs.tasks import job_versions
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import (
    EXTERNAL_EVENT_DEFS,
    MIGRATION_PLANS,
    TASK_DEFS,
    WF_SPECS,
    WORKFLOW_EVENT_DEFS,
    external_event_def_key,
    migration_plan_key,
    task_def_key,
    wf_spec_key,
    workflow_event_def_key,
)
from konik.statemachine.values.schemas import incompatible_fields

_MISSING = "Couldn't find specified WfSpec"


@query("GetWfSpec", WfSpecId, (ACL_WORKFLOW, READ))
def get_wf_spec(reader: Reader, request: WfSpecId) -> WfSpec:
    """Returns exactly this version. An omitted number means 0."""
    require_natural(request.major_version, request.revision, missing=_MISSING)
    return get(reader, WF_SPECS, wf_spec_key(reader.tenant, request), _MISSING)


@query("GetLatestWfSpec", GetLatestWfSpecRequest, (ACL_WORKFLOW, READ))
def get_latest_wf_spec(reader: Reader, request: GetLatestWfSpecRequest) -> WfSpec:
    """Returns the latest version, or the latest one with a given major version or fingerprint.

    For a standalone task, the latest version is the newest one that is served.
    """
    if request.fingerprint:
        key = fingerprint_key(reader, request.name, request.fingerprint)
    elif is_task_name(request.name) and not request.HasField("major_version"):
        served = job_versions.served(reader, request.name.removeprefix(TASK_PREFIX))
        key = wf_spec_key(reader.tenant, served[0].spec.id) if served else None
    else:
        key = latest_key(reader, request.name, request.major_version if request.HasField("major_version") else None)
    if key is None:
        raise not_found(_MISSING)
    return get(reader, WF_SPECS, key, _MISSING)


@query("SearchWfSpec", SearchWfSpecRequest, (ACL_WORKFLOW, READ))
def search_wf_spec(reader: Reader, request: SearchWfSpecRequest) -> WfSpecIdList:
    """Finds WfSpecs, ordered by name and version. A search by TaskDef is ordered by creation time.

    Those of standalone tasks are found only by their name, or by a prefix that starts with `task:`.
    """
    every = indexes.wf_specs(reader.tenant)
    if request.task_def_name:
        prefix = indexes.wf_specs_of_task_def(reader.tenant, request.task_def_name)
        return fill(reader, request, WfSpecIdList(), everything(prefix), pick=_unless_of_task)
    if request.name:
        return fill(reader, request, WfSpecIdList(), everything(every + keys.text(request.name)))
    wanted = everything(every + keys.text_prefix(request.prefix))
    scan = None if is_task_name(request.prefix) else _around(reader, every + keys.text_prefix(TASK_PREFIX))
    pick = beginning_with(request.prefix, WfSpecId.FromString)
    return fill(reader, request, WfSpecIdList(), wanted, scan=scan, pick=pick)


def _unless_of_task(raw: bytes) -> bytes | None:
    return None if is_task_name(WfSpecId.FromString(raw).name) else raw


def _around(reader: Reader, prefix: bytes) -> Scan:
    """Returns a scan that leaves out the keys with this prefix."""

    def scan(start: bytes, stop: bytes) -> Iterator[Pair]:
        ranges = [(start, min(stop, prefix)), (max(start, keys.after(prefix)), stop)]
        for low, high in reversed(ranges) if reader.last_first else ranges:
            if low < high:
                yield from (reader.scan_back if reader.last_first else reader.scan)(low, high)

    return scan


@query("GetTaskDef", TaskDefId, (ACL_TASK, READ))
def get_task_def(reader: Reader, request: TaskDefId) -> TaskDef:
    key = task_def_key(reader.tenant, request.name)
    return get(reader, TASK_DEFS, key, f"Couldn't find TaskDef {request.name}")


# LittleHorse requires the WfSpec permission here, and existing principals are set up for that.
@query("SearchTaskDef", SearchTaskDefRequest, (ACL_WORKFLOW, READ))
def search_task_def(reader: Reader, request: SearchTaskDefRequest) -> TaskDefIdList:
    """Finds TaskDefs, ordered by name."""
    wanted = everything(keys.TASK_DEF + keys.text(reader.tenant) + keys.text_prefix(request.prefix))
    pick = beginning_with(request.prefix, lambda raw: TASK_DEFS.parse(raw).id)
    return fill(reader, request, TaskDefIdList(), wanted, pick=pick)


@query("GetStructDef", StructDefId, (ACL_STRUCT, READ))
def get_struct_def(reader: Reader, request: StructDefId) -> StructDef:
    """Returns one version of a StructDef. Version -1 means the latest."""
    found = reader.struct_def(request)
    if found is None:
        raise not_found(f"Couldn't find StructDef {request.name} version {request.version}")
    return found


@query("SearchStructDef", SearchStructDefRequest, (ACL_STRUCT, READ))
def search_struct_def(reader: Reader, request: SearchStructDefRequest) -> StructDefIdList:
    """Finds StructDefs, ordered by name and version."""
    name = keys.text(request.name) if request.name else keys.text_prefix(request.prefix)
    wanted = everything(indexes.struct_defs(reader.tenant) + name)
    return fill(reader, request, StructDefIdList(), wanted, pick=beginning_with(request.prefix, StructDefId.FromString))


@query("ValidateStructDefEvolution", ValidateStructDefEvolutionRequest, (ACL_STRUCT, READ), "struct_def_id")
def validate_struct_def_evolution(
    reader: Reader, request: ValidateStructDefEvolutionRequest
) -> ValidateStructDefEvolutionResponse:
    """Checks that the schema is compatible with the stored one, if any. Raises INVALID_ARGUMENT if it is invalid."""
    schema = admitted_schema(request.struct_def, "StructDef evolution request invalid", reader)
    stored = reader.struct_def(request.struct_def_id)
    fields = incompatible_fields(schema, stored.struct_def, request.compatibility_type) if stored is not None else []
    return ValidateStructDefEvolutionResponse(is_valid=not fields)


@query("GetExternalEventDef", ExternalEventDefId, (ACL_EXTERNAL_EVENT, READ))
def get_external_event_def(reader: Reader, request: ExternalEventDefId) -> ExternalEventDef:
    key = external_event_def_key(reader.tenant, request.name)
    return get(reader, EXTERNAL_EVENT_DEFS, key, f"Couldn't find ExternalEventDef {request.name}")


@query("SearchExternalEventDef", SearchExternalEventDefRequest, (ACL_EXTERNAL_EVENT, READ))
def search_external_event_def(reader: Reader, request: SearchExternalEventDefRequest) -> ExternalEventDefIdList:
    """Finds ExternalEventDefs, ordered by name."""
    wanted = everything(keys.EXTERNAL_EVENT_DEF + keys.text(reader.tenant) + keys.text_prefix(request.prefix))
    pick = beginning_with(request.prefix, lambda raw: EXTERNAL_EVENT_DEFS.parse(raw).id)
    return fill(reader, request, ExternalEventDefIdList(), wanted, pick=pick)


@query("GetWorkflowEventDef", WorkflowEventDefId, (ACL_WORKFLOW_EVENT, READ))
def get_workflow_event_def(reader: Reader, request: WorkflowEventDefId) -> WorkflowEventDef:
    key = workflow_event_def_key(reader.tenant, request.name)
    return get(reader, WORKFLOW_EVENT_DEFS, key, f"Couldn't find WorkflowEventDef {request.name}")


@query("SearchWorkflowEventDef", SearchWorkflowEventDefRequest, (ACL_WORKFLOW_EVENT, READ))
def search_workflow_event_def(reader: Reader, request: SearchWorkflowEventDefRequest) -> WorkflowEventDefIdList:
    """Finds WorkflowEventDefs, ordered by name."""
    wanted = everything(keys.WORKFLOW_EVENT_DEF + keys.text(reader.tenant) + keys.text_prefix(request.prefix))
    pick = beginning_with(request.prefix, lambda raw: WORKFLOW_EVENT_DEFS.parse(raw).id)
    return fill(reader, request, WorkflowEventDefIdList(), wanted, pick=pick)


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
