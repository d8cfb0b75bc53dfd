"""Commands on ExternalEventDefs and WorkflowEventDefs."""

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.event_requests_pb2 import (
    DeleteExternalEventDefRequest,
    DeleteWorkflowEventDefRequest,
    PutExternalEventDefRequest,
    PutWorkflowEventDefRequest,
)
from konik.api.pb.external_event_pb2 import ExternalEventDef
from konik.api.pb.security_pb2 import ACL_EXTERNAL_EVENT, ACL_WORKFLOW_EVENT, WRITE_METADATA
from konik.api.pb.workflow_event_pb2 import WorkflowEventDef
from konik.statemachine.commands.definitions.usage import Definition, require_unused
from konik.statemachine.context import Context, Reader
from konik.statemachine.limits import EVENTS_QUEUED_MAX
from konik.statemachine.limits.names import require_name, require_workflow_event_name
from konik.statemachine.plan.intake import admitted
from konik.statemachine.registry import command, survey
from konik.statemachine.rejection import already_exists, invalid, not_found
from konik.statemachine.storage.encoding import same, set_timestamp
from konik.statemachine.storage.tables import (
    EXTERNAL_EVENT_DEFS,
    WORKFLOW_EVENT_DEFS,
    external_event_def_key,
    workflow_event_def_key,
)


@command("PutExternalEventDef", PutExternalEventDefRequest, (ACL_EXTERNAL_EVENT, WRITE_METADATA))
def put_external_event_def(context: Context, request: PutExternalEventDefRequest) -> ExternalEventDef:
    """Creates or replaces the ExternalEventDef. An unchanged one keeps its creation time. Raises INVALID_ARGUMENT."""
    require_name("ExternalEventDef", request.name)
    request = admitted(request, f"ExternalEventDef {request.name}", context)
    if not 0 <= request.correlated_event_config.queue_limit <= EVENTS_QUEUED_MAX:
        raise invalid(f"the queue_limit of ExternalEventDef {request.name} must be from 0 to {EVENTS_QUEUED_MAX}")
    event_def = _external_event_def(request)
    key = external_event_def_key(context.tenant, request.name)
    stored = context.load(EXTERNAL_EVENT_DEFS, key)
    if stored is not None:
        event_def.created_at.CopyFrom(stored.created_at)
        event_def.strict_readers.extend(stored.strict_readers)
        if stored.HasField("declared"):
            event_def.declared.CopyFrom(stored.declared)
        if same(event_def, stored):
            return stored
    set_timestamp(event_def.created_at, context.now_ms)
    context.save(EXTERNAL_EVENT_DEFS, key, event_def)
    return event_def


def _external_event_def(request: PutExternalEventDefRequest) -> ExternalEventDef:
    event_def = ExternalEventDef(retention_policy=request.retention_policy, hides_content=request.hides_content)
    event_def.id.name = request.name
    event_def.has_class_code = request.has_class_code
    if request.HasField("content_type"):
        event_def.type_information.CopyFrom(request.content_type)
    if request.HasField("correlated_event_config"):
        event_def.correlated_event_config.CopyFrom(request.correlated_event_config)
    return event_def


@survey("DeleteExternalEventDef")
def _check_external_deletion(reader: Reader, request: DeleteExternalEventDefRequest) -> None:
    if reader.load(EXTERNAL_EVENT_DEFS, external_event_def_key(reader.tenant, request.id.name)) is None:
        raise not_found(f"Couldn't find provided ExternalEventDef {request.id.name}")
    require_unused(reader, request, Definition("ExternalEventDef", request.id.name))


@command("DeleteExternalEventDef", DeleteExternalEventDefRequest, (ACL_EXTERNAL_EVENT, WRITE_METADATA), "id")
def delete_external_event_def(context: Context, request: DeleteExternalEventDefRequest) -> Empty:
    """Deletes the definition, but not its events. Raises NOT_FOUND or FAILED_PRECONDITION."""
    _check_external_deletion(context, request)
    context.remove(EXTERNAL_EVENT_DEFS, external_event_def_key(context.tenant, request.id.name))
    return Empty()


@command("PutWorkflowEventDef", PutWorkflowEventDefRequest, (ACL_WORKFLOW_EVENT, WRITE_METADATA))
def put_workflow_event_def(context: Context, request: PutWorkflowEventDefRequest) -> WorkflowEventDef:
    """Stores the WorkflowEventDef, or returns the stored one if it has the same type. No type means no content.

    Raises INVALID_ARGUMENT, or ALREADY_EXISTS for a different type.
    """
    require_workflow_event_name(request.name)
    request = admitted(request, f"WorkflowEventDef {request.name}", context)
    content_type = request.content_type
    key = workflow_event_def_key(context.tenant, request.name)
    stored = context.load(WORKFLOW_EVENT_DEFS, key)
    if stored is None:
        return _store(context, key, WorkflowEventDef(content_type=content_type), request.name)
    if not same(content_type, stored.content_type):
        raise already_exists(f"WorkflowEventDef with name {request.name} already exists with different type!")
    return stored


def _store(context: Context, key: bytes, event_def: WorkflowEventDef, name: str) -> WorkflowEventDef:
    event_def.id.name = name
    set_timestamp(event_def.created_at, context.now_ms)
    context.save(WORKFLOW_EVENT_DEFS, key, event_def)
    return event_def


@survey("DeleteWorkflowEventDef")
def _check_workflow_deletion(reader: Reader, request: DeleteWorkflowEventDefRequest) -> None:
    if reader.load(WORKFLOW_EVENT_DEFS, workflow_event_def_key(reader.tenant, request.id.name)) is None:
        raise not_found(f"Couldn't find provided WorkflowEventDef {request.id.name}")
    require_unused(reader, request, Definition("WorkflowEventDef", request.id.name))


@command("DeleteWorkflowEventDef", DeleteWorkflowEventDefRequest, (ACL_WORKFLOW_EVENT, WRITE_METADATA), "id")
def delete_workflow_event_def(context: Context, request: DeleteWorkflowEventDefRequest) -> Empty:
    """Raises NOT_FOUND or FAILED_PRECONDITION."""
    _check_workflow_deletion(context, request)
    context.remove(WORKFLOW_EVENT_DEFS, workflow_event_def_key(context.tenant, request.id.name))
    return Empty()
