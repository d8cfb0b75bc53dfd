"""Commands on UserTaskDefs, which are forms. Any change creates the next version."""

from collections import Counter

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.ids_pb2 import UserTaskDefId
from konik.api.pb.security_pb2 import ACL_USER_TASK, WRITE_METADATA
from konik.api.pb.user_task_pb2 import UserTaskDef
from konik.api.pb.user_task_requests_pb2 import DeleteUserTaskDefRequest, PutUserTaskDefRequest
from konik.statemachine.commands.definitions.usage import Definition, require_unused
from konik.statemachine.context import Context, Reader
from konik.statemachine.definitions import StoredDefinitions
from konik.statemachine.limits.names import require_name
from konik.statemachine.plan.intake import admitted
from konik.statemachine.registry import command, survey
from konik.statemachine.rejection import invalid, not_found
from konik.statemachine.storage.encoding import same, set_timestamp
from konik.statemachine.storage.tables import USER_TASK_DEFS, user_task_def_key


@command("PutUserTaskDef", PutUserTaskDefRequest, (ACL_USER_TASK, WRITE_METADATA))
def put_user_task_def(context: Context, request: PutUserTaskDefRequest) -> UserTaskDef:
    """Stores the form as the next version, or returns the latest one if it is equal.

    Raises INVALID_ARGUMENT for an invalid name, or for two fields with the same name.
    """
    require_name("UserTaskDef", request.name)
    request = admitted(request, f"UserTaskDef {request.name}", context)
    duplicates = sorted(name for name, count in Counter(field.name for field in request.fields).items() if count > 1)
    if duplicates:
        raise invalid(f"UserTaskDef {request.name} has two fields called {duplicates[0]}")
    form = UserTaskDef(name=request.name, fields=request.fields)
    if request.HasField("description"):
        form.description = request.description
    latest = StoredDefinitions(context).user_task_def(request.name, None)
    if latest is not None:
        form.version = latest.version
        form.created_at.CopyFrom(latest.created_at)
        if same(form, latest):
            return latest
        form.version = latest.version + 1
    set_timestamp(form.created_at, context.now_ms)
    id = UserTaskDefId(name=form.name, version=form.version)
    context.save(USER_TASK_DEFS, user_task_def_key(context.tenant, id), form)
    return form


@survey("DeleteUserTaskDef")
def _check_deletion(reader: Reader, request: DeleteUserTaskDefRequest) -> None:
    id = request.id
    if id.version < 0 or reader.load(USER_TASK_DEFS, user_task_def_key(reader.tenant, id)) is None:
        raise not_found(f"Couldn't find provided UserTaskDef {id.name} version {id.version}")
    require_unused(reader, request, Definition("UserTaskDef", id.name, (id.version,)))


@command("DeleteUserTaskDef", DeleteUserTaskDefRequest, (ACL_USER_TASK, WRITE_METADATA), "id")
def delete_user_task_def(context: Context, request: DeleteUserTaskDefRequest) -> Empty:
    """Deletes exactly that version. Raises NOT_FOUND or FAILED_PRECONDITION."""
    _check_deletion(context, request)
    context.remove(USER_TASK_DEFS, user_task_def_key(context.tenant, request.id))
    return Empty()
