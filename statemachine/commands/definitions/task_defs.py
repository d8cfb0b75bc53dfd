"""Commands on TaskDefs, which declare a task's inputs and output. A TaskDef only gains revisions and masks."""

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.metadata_requests_pb2 import DeleteTaskDefRequest, PutTaskDefRequest
from konik.api.pb.security_pb2 import ACL_TASK, WRITE_METADATA
from konik.api.pb.task_def_pb2 import TaskDef
from konik.statemachine.commands.definitions import name_owners, standalone_tasks
from konik.statemachine.commands.definitions.task_def_revisions import merge_masks, revise
from konik.statemachine.commands.definitions.usage import Definition, require_unused
from konik.statemachine.context import Context, Reader
from konik.statemachine.limits.names import TASK_PREFIX, require_name
from konik.statemachine.plan.intake import admitted
from konik.statemachine.registry import command, survey
from konik.statemachine.rejection import already_exists, not_found
from konik.statemachine.runs.tasks import plain_workers
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import same, set_timestamp
from konik.statemachine.storage.tables import (
    TASK_DEFS,
    TASK_WORKER_GROUPS,
    TASK_WORKERS,
    task_def_key,
    task_worker_group_key,
    task_workers_prefix,
)


@command("PutTaskDef", PutTaskDefRequest, (ACL_TASK, WRITE_METADATA))
def put_task_def(context: Context, request: PutTaskDefRequest) -> TaskDef:
    """Stores the TaskDef, or returns the stored one if it is equal, including the description.

    A request with a fingerprint may add a revision instead. Raises INVALID_ARGUMENT, or ALREADY_EXISTS for a different
    TaskDef of this name.
    """
    require_name("TaskDef", request.name)
    request = admitted(request, f"TaskDef {request.name}", context)
    task_def = _task_def(context, request)
    key = task_def_key(context.tenant, request.name)
    stored = context.load(TASK_DEFS, key) or task_def
    if request.fingerprint:
        revise(stored, request)
    elif stored is not task_def:
        _require_equal(stored, task_def, request)
    if stored is task_def or request.fingerprint or request.merge_masks:
        context.save(TASK_DEFS, key, stored)
    return stored


def _require_equal(stored: TaskDef, task_def: TaskDef, request: PutTaskDefRequest) -> None:
    """Compares the first signature, which is the only one that LittleHorse's clients see."""
    if request.merge_masks:
        merge_masks(stored, task_def)
        merge_masks(task_def, stored)
    task_def.created_at.CopyFrom(stored.created_at)
    task_def.revisions.extend(stored.revisions)
    if not same(task_def, stored):
        raise already_exists(f"TaskDef [{request.name}] already exists and is immutable.")


def _task_def(context: Context, request: PutTaskDefRequest) -> TaskDef:
    task_def = TaskDef(input_vars=request.input_vars, return_type=request.return_type)
    task_def.id.name = request.name
    if request.HasField("description"):
        task_def.description = request.description
    set_timestamp(task_def.created_at, context.now_ms)
    return task_def


@survey("DeleteTaskDef")
def _check_deletion(reader: Reader, request: DeleteTaskDefRequest) -> None:
    name = request.id.name
    if reader.load(TASK_DEFS, task_def_key(reader.tenant, name)) is None:
        raise not_found(f"Couldn't find provided TaskDef {name}")
    require_unused(reader, request, Definition("TaskDef", name))


@command("DeleteTaskDef", DeleteTaskDefRequest, (ACL_TASK, WRITE_METADATA), "id")
def delete_task_def(context: Context, request: DeleteTaskDefRequest) -> Empty:
    """Deletes the TaskDef and its registered workers. Raises NOT_FOUND or FAILED_PRECONDITION."""
    _check_deletion(context, request)
    remove(context, request.id.name)
    standalone_tasks.retire(context, request.id.name)
    name_owners.on_deleted(context, TASK_PREFIX + request.id.name)
    return Empty()


def remove(context: Context, name: str) -> None:
    """Deletes the TaskDef, and the workers that have registered for it in this partition."""
    context.remove(TASK_DEFS, task_def_key(context.tenant, name))
    context.remove(TASK_WORKER_GROUPS, task_worker_group_key(context.tenant, name))
    workers = task_workers_prefix(context.tenant, name)
    for worker, _ in list(context.scan(workers, keys.after(workers))):
        context.remove(TASK_WORKERS, worker)
    if plain_workers.exist(context, name):
        plain_workers.review(context, name)
