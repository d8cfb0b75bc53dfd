"""PutTaskOwners and PutWorkflowOwners, which keep two services from sharing a default name by chance.

Workers and deploys send them before they register anything. A name belongs to the first project that asks for it, until
another one adopts it or its definition is deleted.
"""

from itertools import product
from typing import Final

from konik.api.pb.name_owners_pb2 import (
    FormerOwners,
    NameOrigin,
    NameOwner,
    PutTaskOwnersRequest,
    PutWorkflowOwnersRequest,
)
from konik.api.pb.security_pb2 import ACL_TASK, ACL_WORKFLOW, WRITE_METADATA
from konik.api.programs import module_names
from konik.statemachine import limits, version
from konik.statemachine.context import Context
from konik.statemachine.definitions import fingerprint_key
from konik.statemachine.limits.names import TASK_PREFIX, require_name
from konik.statemachine.registry import Traits, command
from konik.statemachine.rejection import Rejection, already_exists, invalid
from konik.statemachine.runs.tasks import job_versions
from konik.statemachine.storage.tables import NAME_OWNERS, name_owner_key

_WRITE_TASK: Final = (ACL_TASK, WRITE_METADATA)
_WRITE_WORKFLOW: Final = (ACL_WORKFLOW, WRITE_METADATA)
_BY_NAME: Final = Traits(filters_names=True)


@command("PutTaskOwners", PutTaskOwnersRequest, _WRITE_TASK, since=version.NAME_OWNERS, traits=_BY_NAME)
def put_task_owners(context: Context, request: PutTaskOwnersRequest) -> FormerOwners:
    """Raises INVALID_ARGUMENT, PERMISSION_DENIED or ALREADY_EXISTS."""
    former = FormerOwners()
    for origin in request.origins:
        context.require(_WRITE_TASK, origin.name)
        require_name("TaskDef", origin.name)
        if not origin.project:
            raise invalid(f"the owner of the task {origin.name} needs a project")
        owner = _owner(context, TASK_PREFIX + origin.name)
        if owner.project == origin.project:
            continue
        if owner.project:
            if not request.adopts:
                raise _refusal("task", origin.name, f"the project {origin.project}", f"the project {owner.project}")
            former.owners.append(owner)
        # PutStandaloneTask is about to refuse such a worker, and it must not keep the name from the live one.
        if request.adopts or not job_versions.namesake(context, origin.name, origin.module):
            _save(context, NameOwner(name=owner.name, project=origin.project))
    return former


@command("PutWorkflowOwners", PutWorkflowOwnersRequest, _WRITE_WORKFLOW, since=version.NAME_OWNERS, traits=_BY_NAME)
def put_workflow_owners(context: Context, request: PutWorkflowOwnersRequest) -> FormerOwners:
    """Raises INVALID_ARGUMENT, PERMISSION_DENIED or ALREADY_EXISTS."""
    former = FormerOwners()
    for origin in request.origins:
        context.require(_WRITE_WORKFLOW, origin.name)
        require_name("WfSpec", origin.name)
        owner = _owner(context, origin.name)
        if (conflict := _conflict(context, owner, origin)) is not None:
            if not request.adopts:
                raise conflict
            former.owners.append(owner)
            owner = NameOwner(name=origin.name)
        modules = list(owner.modules)
        if origin.module and origin.module not in modules:
            modules = [*modules, origin.module][-limits.OWNER_MODULES_KEPT :]
        _save(context, NameOwner(name=origin.name, project=owner.project or origin.project, modules=modules))
    return former


def _conflict(context: Context, owner: NameOwner, origin: NameOrigin) -> Rejection | None:
    """Returns the refusal of a workflow that is not the owner's."""
    if owner.project and origin.project:
        if owner.project == origin.project:
            return None
        return _refusal("workflow", origin.name, f"the project {origin.project}", f"the project {owner.project}")
    pairs = product((origin.module, *origin.copies), owner.modules)
    if not owner.modules or not all(module_names.are_different(own, other) for own, other in pairs):
        return None
    if origin.fingerprint and fingerprint_key(context, origin.name, origin.fingerprint) is not None:
        return None  # The same code has moved.
    return _refusal("workflow", origin.name, f"the module {origin.module}", f"the module {owner.modules[-1]}")


def _refusal(kind: str, name: str, place: str, owners_place: str) -> Rejection:
    return already_exists(
        f"the {kind} {name} is defined in {place}, but that name belongs to {owners_place}. If they are two {kind}s, "
        f"give this one another name, with @{kind}(name='…') or KONIK_PREFIX. If the code has moved or its project "
        "was renamed, run `konik adopt .` in the code's folder"
    )


def _owner(context: Context, name: str) -> NameOwner:
    return context.load(NAME_OWNERS, name_owner_key(context.tenant, name)) or NameOwner(name=name)


def _save(context: Context, owner: NameOwner) -> None:
    if owner != _owner(context, owner.name):
        context.save(NAME_OWNERS, name_owner_key(context.tenant, owner.name), owner)


def on_deleted(context: Context, name: str) -> None:
    """Frees the name of a workflow, or `task:NAME`."""
    if version.NAME_OWNERS.is_active(context.txn) and context.has(key := name_owner_key(context.tenant, name)):
        context.remove(NAME_OWNERS, key)
