"""Closes a cluster in which callers without a principal have every permission, and binds administrators."""

from konik.api.pb.security_pb2 import (
    ACL_ALL_RESOURCES,
    ALL_ACTIONS,
    Principal,
    PutPrincipalRequest,
    ServerACL,
    ServerACLs,
)
from konik.sdk.admin import credentials
from konik.sdk.admin.credentials import Credential
from konik.sdk.admin.roles import principal_of
from konik.sdk.client.async_client import Client
from konik.sdk.errors import WorkflowError
from konik.sdk.names import ANONYMOUS


def administrator(name: str) -> PutPrincipalRequest:
    """Returns the request that creates a principal with every permission."""
    everything = ServerACL(resources=[ACL_ALL_RESOURCES], allowed_actions=[ALL_ACTIONS])
    return PutPrincipalRequest(id=name, global_acls=ServerACLs(acls=[everything]))


async def close_cluster(client: Client, name: str, credential: Credential | None = None) -> bool:
    """Makes the principal an administrator, and removes all permissions of `anonymous`.

    Returns False and changes nothing if `anonymous` is no admin.
    """
    if not _is_admin(await principal_of(client, ANONYMOUS)):
        return False
    made = administrator(name)
    made.overwrite = True  # An interrupted earlier attempt may have created it.
    made.credential = await credentials.binding(client, await principal_of(client, name), credential)
    await _require_accepted(client, name, credential)
    await client.call("PutPrincipal", made, Principal)
    await client.call("PutPrincipal", PutPrincipalRequest(id=ANONYMOUS, overwrite=True), Principal)
    return True


async def bind(client: Client, name: str, credential: Credential) -> bool:
    """Binds an administrator to one kind of credential. Returns False if it is bound to that kind already."""
    stored = await principal_of(client, name)
    if not _is_admin(stored):
        raise WorkflowError(f"{name} is no administrator; `konik role grant` binds other principals")
    if (kind := await credentials.binding(client, stored, credential)) == stored.credential:
        return False
    await _require_accepted(client, name, credential)
    request = PutPrincipalRequest(
        id=name, global_acls=stored.global_acls, per_tenant_acls=stored.per_tenant_acls, overwrite=True, credential=kind
    )
    await client.call("PutPrincipal", request, Principal)
    return True


async def _require_accepted(client: Client, name: str, credential: Credential | None) -> None:
    if credential is not None and credential.kind not in (await credentials.node_status(client)).credentials:
        raise WorkflowError(f"no listener accepts a {credential}, so {name} could not connect; add the listener first")


def _is_admin(principal: Principal) -> bool:
    unlimited = (acl for acl in principal.global_acls.acls if not acl.name and not acl.prefix)
    return any(ACL_ALL_RESOURCES in acl.resources and ALL_ACTIONS in acl.allowed_actions for acl in unlimited)
