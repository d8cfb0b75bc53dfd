"""Commands on principals and their permissions. Principals are cluster-wide.

There is always at least one admin. `anonymous`, which unknown callers count as, cannot be deleted, but it can lose all
its permissions.
"""

from itertools import islice

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.security_pb2 import (
    ACL_PRINCIPAL,
    WRITE_METADATA,
    DeletePrincipalRequest,
    Principal,
    PutPrincipalRequest,
)
from konik.statemachine.context import Context
from konik.statemachine.indexing import indexes
from konik.statemachine.limits import PRINCIPAL_BYTES_MAX
from konik.statemachine.names import require_principal_id
from konik.statemachine.plan.intake import admitted
from konik.statemachine.registry import command
from konik.statemachine.rejection import Code, Rejection, already_exists, failed_precondition, invalid, not_found
from konik.statemachine.security.access import ANONYMOUS, CLUSTER_SCOPED, is_admin, is_tenant, resolve
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import PRINCIPALS, principal_key
from konik.statemachine.timing.timestamps import set_timestamp


@command("PutPrincipal", PutPrincipalRequest, (ACL_PRINCIPAL, WRITE_METADATA), "id")
def put_principal(context: Context, request: PutPrincipalRequest) -> Principal:
    """Creates the principal, or replaces all permissions of an existing one if the request sets `overwrite`.

    Raises INVALID_ARGUMENT; ALREADY_EXISTS, even if nothing would change; or FAILED_PRECONDITION if no admin would be
    left.
    """
    require_principal_id(request.id)
    request = admitted(request, f"Principal {request.id}", context)
    key = principal_key(request.id)
    stored = context.load(PRINCIPALS, key)
    if stored is not None and not request.overwrite:
        raise already_exists(f"Must set overwrite == true to modify existing Principal {request.id}")
    principal = Principal(per_tenant_acls=request.per_tenant_acls, global_acls=request.global_acls)
    principal.id.id = request.id
    if stored is not None and not is_admin(principal) and _is_last_admin(context, stored):
        raise failed_precondition(f"{request.id} is the last Admin left.")
    if principal.global_acls.acls and not is_admin(_caller(context)):
        raise invalid("Only admin users can create a principal with global privileges")
    _check_tenants(context, principal)
    if (size := principal.ByteSize()) > PRINCIPAL_BYTES_MAX:
        raise invalid(
            f"Principal {request.id} has {size} bytes, and may have {PRINCIPAL_BYTES_MAX} at most; one ACL "
            "may list several resources and actions"
        )
    if stored is None:
        set_timestamp(principal.created_at, context.now_ms)
    else:
        principal.created_at.CopyFrom(stored.created_at)
    context.save(PRINCIPALS, key, principal)
    return principal


@command("DeletePrincipal", DeletePrincipalRequest, (ACL_PRINCIPAL, WRITE_METADATA), "id.id")
def delete_principal(context: Context, request: DeletePrincipalRequest) -> Empty:
    """Deletes the principal. Callers with its name then count as `anonymous`.

    Raises INVALID_ARGUMENT for `anonymous` or the last admin, PERMISSION_DENIED for the caller's own, or NOT_FOUND.
    """
    id = request.id.id
    if id == ANONYMOUS:
        raise invalid(
            "Deleting the anonymous principal is not allowed. However, you can remove its permissions via the "
            "PutPrincipal request."
        )
    if id == _caller(context).id.id:
        raise Rejection(Code.PERMISSION_DENIED, "Cannot delete your own principal")
    key = principal_key(id)
    stored = context.load(PRINCIPALS, key)
    if stored is None:
        raise not_found(f"Couldn't find provided Principal {id}")
    if _is_last_admin(context, stored):
        raise invalid(f"{id} is the last Admin left.")
    context.remove(PRINCIPALS, key)
    return Empty()


def _caller(context: Context) -> Principal:
    return resolve(context.txn, context.principal)


def _is_last_admin(context: Context, principal: Principal) -> bool:
    """Returns whether the principal is the only admin."""
    if not is_admin(principal):
        return False
    admins = indexes.principals(are_admins=True)
    found = list(islice(context.scan(admins, keys.after(admins)), 2))
    assert found, "an admin is stored that is not indexed as one"
    return len(found) == 1


def _check_tenants(context: Context, principal: Principal) -> None:
    """Raises INVALID_ARGUMENT for per-tenant ACLs that name a cluster-wide resource or an unknown tenant."""
    tenants = principal.per_tenant_acls
    if any(CLUSTER_SCOPED.intersection(acl.resources) for acls in tenants.values() for acl in acls.acls):
        raise invalid(
            "PutPrincipalRequest does not allow Per-Tenant ACLs containing permissions over Tenants, Principals, or "
            "Quotas."
        )
    for tenant in sorted(tenants):
        if not is_tenant(context.txn, tenant):
            raise invalid(f"PutPrincipalRequest specified ACLs for a nonexistent tenant: {tenant}")
