"""Commands on WorkflowEventDefs, which declare the events that a WfRun can publish. Their type is immutable."""

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.event_requests_pb2 import DeleteWorkflowEventDefRequest, PutWorkflowEventDefRequest
from konik.api.pb.security_pb2 import ACL_WORKFLOW_EVENT, WRITE_METADATA
from konik.api.pb.workflow_event_pb2 import WorkflowEventDef
from konik.statemachine.commands.definitions.usage import Definition, require_unused
from konik.statemachine.context import Context, Reader
from konik.statemachine.names import require_workflow_event_name
from konik.statemachine.plan.intake import admitted
from konik.statemachine.registry import command, survey
from konik.statemachine.rejection import already_exists, not_found
from konik.statemachine.storage.canonical import same
from konik.statemachine.storage.tables import WORKFLOW_EVENT_DEFS, workflow_event_def_key
from konik.statemachine.timing.timestamps import set_timestamp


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
def _check_deletion(reader: Reader, request: DeleteWorkflowEventDefRequest) -> None:
    if reader.load(WORKFLOW_EVENT_DEFS, workflow_event_def_key(reader.tenant, request.id.name)) is None:
        raise not_found(f"Couldn't find provided WorkflowEventDef {request.id.name}")
    require_unused(reader, request, Definition("WorkflowEventDef", request.id.name))


@command("DeleteWorkflowEventDef", DeleteWorkflowEventDefRequest, (ACL_WORKFLOW_EVENT, WRITE_METADATA), "id")
def delete_workflow_event_def(context: Context, request: DeleteWorkflowEventDefRequest) -> Empty:
    """Raises NOT_FOUND or FAILED_PRECONDITION."""
    _check_deletion(context, request)
    context.remove(WORKFLOW_EVENT_DEFS, workflow_event_def_key(context.tenant, request.id.name))
    return Empty()
