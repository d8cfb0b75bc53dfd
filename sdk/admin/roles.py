"""Roles: presets of ACLs for the command line and the console. The cluster stores only the ACLs."""

from collections.abc import Sequence
from copy import deepcopy
from typing import Final, NamedTuple

from konik.api.pb.credentials_pb2 import ANY_CREDENTIAL, CredentialKind
from konik.api.pb.ids_pb2 import PrincipalId
from konik.api.pb.queries_pb2 import PrincipalIdList, SearchPrincipalRequest
from konik.api.pb.security_pb2 import ACL_WORKFLOW, REQUEST, Principal, PutPrincipalRequest, ServerACL, ServerACLs
from konik.sdk.admin.credentials import Credential, binding
from konik.sdk.client.async_client import Client
from konik.sdk.errors import NotFound, WorkflowError
from konik.sdk.names import ANONYMOUS
from konik.sdk.resources.machine_version import require_konik
from konik.sdk.resources.owners import tenant_of
from konik.sdk.resources.searches import every_page

GROUP_PREFIX: Final = "/"
"""Starts the id of the principal that holds a group's ACLs."""
LEAD: Final = "lead"
"""Its ACL also names the groups that it leads."""
REQUESTER: Final = "requester"
"""It has one ACL for each of its workflows."""


class Role(NamedTuple):
    description: str
    acls: ServerACLs


def _acls(*grants: tuple[str, str]) -> ServerACLs:
    return ServerACLs(
        acls=[
            ServerACL(allowed_actions=actions.split(), resources=[f"ACL_{each}" for each in resources.split()])
            for actions, resources in grants
        ]
    )


ROLES: Final = {
    "reviewer": Role("Answers their own forms and those of their groups.", _acls(("ANSWER", "USER_TASK"))),
    "supervisor": Role(
        "A reviewer who also sees and reassigns all forms. They can assign any form to themselves, and answer it.",
        _acls(("READ ANSWER REASSIGN", "USER_TASK")),
    ),
    LEAD: Role(
        "Sees the forms of the named groups, and passes them to other people. Cannot take them.",
        _acls(("SUPERVISE", "USER_TASK")),
    ),
    REQUESTER: Role("Starts the named workflows, and follows only their own runs.", _acls(("REQUEST", "WORKFLOW"))),
    "support": Role(
        "Finds and reads runs and jobs, and the times of their steps. Changes nothing.",
        _acls(("VIEW", "WORKFLOW TASK USER_TASK EXTERNAL_EVENT WORKFLOW_EVENT STRUCT TASK_WORKER_GROUP")),
    ),
    "auditor": Role("Reads everything in the tenant, and changes nothing.", _acls(("VIEW", "ALL_RESOURCES"))),
    "operator": Role(
        "Starts, stops and repairs runs and jobs. Cannot deploy, or answer forms.",
        _acls(
            ("READ RUN REPAIR", "WORKFLOW TASK EXTERNAL_EVENT"),
            ("READ", "USER_TASK WORKFLOW_EVENT STRUCT TASK_WORKER_GROUP"),
        ),
    ),
    "eraser": Role(
        "Finds and reads runs and jobs, and erases the values of finished ones, which nobody can undo.",
        _acls(
            ("VIEW ERASE", "WORKFLOW"),
            ("VIEW", "TASK USER_TASK EXTERNAL_EVENT WORKFLOW_EVENT STRUCT TASK_WORKER_GROUP"),
        ),
    ),
    "backend": Role(
        "An application: starts runs and jobs, sends events, and answers forms in the name of its users.",
        _acls(
            ("VIEW RUN", "WORKFLOW TASK EXTERNAL_EVENT"),
            ("READ RUN REASSIGN", "USER_TASK"),
            ("READ", "WORKFLOW WORKFLOW_EVENT STRUCT"),
        ),
    ),
    "deployer": Role(
        "Runs `konik deploy`, with its migrations and schedules. It can therefore run any code in the tenant.",
        _acls(
            ("READ RUN WRITE_METADATA REPAIR", "WORKFLOW TASK EXTERNAL_EVENT"),
            ("READ WRITE_METADATA", "USER_TASK WORKFLOW_EVENT STRUCT TASK_WORKER_GROUP"),
        ),
    ),
    "worker": Role("Registers and runs tasks.", _acls(("READ", "WORKFLOW"), ("READ RUN WRITE_METADATA", "TASK"))),
}
"""No two roles share an ACL, so revoking one leaves the others complete."""


def group_id(name: str) -> str:
    """Returns the id of a group's principal. One leading slash of the name is ignored, as in a token."""
    return GROUP_PREFIX + name.removeprefix(GROUP_PREFIX)


def roles_in(acls: Sequence[ServerACL]) -> list[str]:
    held = [_without_scope(acl) for acl in acls]
    return [name for name, role in ROLES.items() if all(acl in held for acl in role.acls.acls)]


def _without_scope(acl: ServerACL) -> ServerACL:
    """Returns the ACL without a lead's groups or a requester's workflow."""
    plain = deepcopy(acl)
    plain.ClearField("user_groups")
    if plain.allowed_actions == [REQUEST] and plain.name:
        plain.ClearField("name")
    return plain


def requested_in(acls: Sequence[ServerACL]) -> list[str]:
    """Returns the workflows for which the ACLs have the role requester."""
    return [acl.name for acl in acls if _without_scope(acl) in ROLES[REQUESTER].acls.acls]


def acls_in(principal: Principal, tenant: str) -> Sequence[ServerACL]:
    return principal.per_tenant_acls.get(tenant, principal.global_acls).acls


async def grant(
    client: Client, role: str, id: str, scope: Sequence[str] = (), credential: Credential | None = None
) -> bool:
    """Adds the role's ACLs to a principal or group, in the client's tenant. Returns False if it has them already.

    `scope` has a lead's groups or a requester's workflows, which add to the earlier ones. A new principal is bound to
    a kind of credential, as `binding` chooses it.
    """
    principal, added = await principal_of(client, id), deepcopy(ROLES[role].acls).acls
    current = list(acls_in(principal, tenant_of(client)))
    if role == LEAD:
        await require_konik(client, "the role lead")
        earlier = {group for acl in current for group in acl.user_groups}
        current = [acl for acl in current if _without_scope(acl) not in added]
        added[0].user_groups.extend(sorted(earlier.union(scope)))
    if role == REQUESTER:
        await require_konik(client, "the role requester")
        added.pop()
        for workflow in dict.fromkeys(scope):
            added.add(resources=[ACL_WORKFLOW], allowed_actions=[REQUEST], name=workflow)
    is_shared = id == ANONYMOUS or id.startswith(GROUP_PREFIX)
    kind = ANY_CREDENTIAL if is_shared else await binding(client, principal, credential)
    return await _replace(client, principal, [*current, *(acl for acl in added if acl not in current)], kind)


async def revoke(client: Client, role: str, id: str, workflows: Sequence[str] = ()) -> bool:
    """The opposite of `grant`. The principal stays, because a caller without one can fall back to `anonymous`.

    With `workflows`, a requester keeps the others.
    """
    principal = await principal_of(client, id)
    current = acls_in(principal, tenant_of(client))
    removed = [acl for acl in current if _without_scope(acl) in ROLES[role].acls.acls]
    others = [acl for acl in current if acl not in removed or (workflows and acl.name not in workflows)]
    return role in roles_in(current) and await _replace(client, principal, others, principal.credential)


async def principals(client: Client) -> list[Principal]:
    """Returns all principals and groups."""
    ids = await every_page(client, "SearchPrincipal", SearchPrincipalRequest(), PrincipalIdList)
    return [await principal_of(client, each.id) for each in ids]


async def principal_of(client: Client, id: str) -> Principal:
    """Returns the stored principal, or one that has only this id."""
    try:
        return await client.call("GetPrincipal", PrincipalId(id=id), Principal)
    except NotFound:
        return Principal(id=PrincipalId(id=id))


async def _replace(client: Client, principal: Principal, acls: list[ServerACL], kind: CredentialKind) -> bool:
    tenant = tenant_of(client)
    if acls == list(acls_in(principal, tenant)) and kind == principal.credential:
        return False
    if principal.global_acls.acls and tenant not in principal.per_tenant_acls:
        raise WorkflowError(
            f"{principal.id.id} has global ACLs, and a role in the tenant {tenant} would replace them there. "
            "Change them on the console's Access page, or with PutPrincipal"
        )
    request = PutPrincipalRequest(
        id=principal.id.id,
        global_acls=principal.global_acls,
        per_tenant_acls={**principal.per_tenant_acls, tenant: ServerACLs(acls=acls)},
        overwrite=principal.HasField("created_at"),
        credential=kind,
    )
    await client.call("PutPrincipal", request, Principal)
    return True
