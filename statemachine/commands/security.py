"""Commands on tenants, principals and quotas."""

from collections.abc import Callable, Iterable, Iterator
from itertools import filterfalse, islice

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.credentials_pb2 import ANY_CREDENTIAL, CredentialKind
from konik.api.pb.ids_pb2 import PrincipalId
from konik.api.pb.security_pb2 import (
    ACL_ALL_RESOURCES,
    ACL_PRINCIPAL,
    ACL_QUOTA,
    ACL_TENANT,
    ALL_ACTIONS,
    ANSWER,
    ERASE,
    REASSIGN,
    REPAIR,
    REQUEST,
    SUPERVISE,
    VIEW,
    WRITE_METADATA,
    ACLAction,
    DeletePrincipalRequest,
    DeleteQuotaRequest,
    Principal,
    PutPrincipalRequest,
    PutQuotaRequest,
    PutTenantRequest,
    Quota,
    Tenant,
)
from konik.statemachine import version
from konik.statemachine.context import Context, Plans
from konik.statemachine.indexing import indexes
from konik.statemachine.limits import GROUP_CHARACTERS_MAX, PRINCIPAL_BYTES_MAX
from konik.statemachine.limits.names import require_principal_id, require_tenant_id
from konik.statemachine.plan.intake import admitted
from konik.statemachine.registry import command
from konik.statemachine.rejection import Code, Rejection, already_exists, failed_precondition, invalid, not_found
from konik.statemachine.security.access import ANONYMOUS, CLUSTER_SCOPED, DEFAULT_TENANT, is_admin, is_tenant, resolve
from konik.statemachine.security.identity import group_name, is_group
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import set_timestamp
from konik.statemachine.storage.tables import PRINCIPALS, QUOTAS, TENANTS, principal_key, quota_key, tenant_key
from konik.statemachine.storage.transaction import View

_ACTIONS_SINCE = {REPAIR: version.REPAIR_PERMISSION, **dict.fromkeys((ANSWER, REASSIGN, VIEW), version.PEOPLE)}
_ACTIONS_SINCE[ERASE] = version.ERASURE
_ACTIONS_SINCE[SUPERVISE] = version.SUPERVISED_GROUPS
_ACTIONS_SINCE[REQUEST] = version.REQUESTERS

# The initial state: the tenant `default`, and the principal `anonymous` with all permissions.
#
# It is written only once, with the first entry. A restart therefore does not give `anonymous` revoked permissions back.


def write_initial_state(view: View, now_ms: int) -> None:
    """Writes the initial objects into an empty state. `now_ms` is the time of the first entry."""
    assert view.get(principal_key(ANONYMOUS)) is None, "the state is not empty"
    context = Context(view, Plans(), DEFAULT_TENANT, ANONYMOUS, now_ms, index=0, counter=0)
    tenant = Tenant()
    tenant.id.id = DEFAULT_TENANT
    set_timestamp(tenant.created_at, now_ms)
    context.save(TENANTS, tenant_key(DEFAULT_TENANT), tenant)
    anonymous = Principal()
    anonymous.id.id = ANONYMOUS
    set_timestamp(anonymous.created_at, now_ms)
    anonymous.global_acls.acls.add(resources=[ACL_ALL_RESOURCES], allowed_actions=[ALL_ACTIONS])
    context.save(PRINCIPALS, principal_key(ANONYMOUS), anonymous)
    context.commit()


@command("PutTenant", PutTenantRequest, (ACL_TENANT, WRITE_METADATA), "id")
def put_tenant(context: Context, request: PutTenantRequest) -> Tenant:
    """Creates the tenant, or replaces its output topic configuration. A request without one clears it.

    The configuration is only stored: Konik writes no topic. Raises INVALID_ARGUMENT or ALREADY_EXISTS.
    """
    require_tenant_id(request.id)
    request = admitted(request, f"Tenant {request.id}", context)
    key = tenant_key(request.id)
    tenant = context.load(TENANTS, key)
    if tenant is not None and request.must_be_new:
        raise already_exists(f"the tenant {request.id} exists already; choose another name")
    if tenant is None:
        tenant = Tenant()
        tenant.id.id = request.id
        set_timestamp(tenant.created_at, context.now_ms)
    tenant.ClearField("output_topic_config")
    if request.HasField("output_topic_config"):
        tenant.output_topic_config.CopyFrom(request.output_topic_config)
    context.save(TENANTS, key, tenant)
    return tenant


# Commands on principals and their permissions. Principals are cluster-wide.
#
# There is always at least one admin. `anonymous`, which unknown callers count as, cannot be deleted, but it can lose
# all its permissions.


@command("PutPrincipal", PutPrincipalRequest, (ACL_PRINCIPAL, WRITE_METADATA), "id")
def put_principal(context: Context, request: PutPrincipalRequest) -> Principal:
    """Creates the principal, or replaces all permissions of an existing one if the request sets `overwrite`.

    Raises INVALID_ARGUMENT; ALREADY_EXISTS, even if nothing would change; or FAILED_PRECONDITION if no admin would be
    left, or if the caller would no longer match its own principal.
    """
    _check_id(context, request.id)
    actions = ACLAction.DESCRIPTOR.values_by_number
    inactive = [actions[action] for action, change in _ACTIONS_SINCE.items() if not change.is_active(context.txn)]
    request = admitted(request, f"Principal {request.id}", context, inactive)
    for acl in (acl for each in (request.global_acls, *request.per_tenant_acls.values()) for acl in each.acls):
        is_alone = acl.allowed_actions == [SUPERVISE] and not (acl.name or acl.prefix)
        if (acl.user_groups or SUPERVISE in acl.allowed_actions) and not is_alone:
            raise invalid("SUPERVISE and its user_groups need an ACL of their own, without a name or prefix")
    key = principal_key(request.id)
    stored = context.load(PRINCIPALS, key)
    if stored is not None and not request.overwrite:
        raise already_exists(f"Must set overwrite == true to modify existing Principal {request.id}")
    principal = Principal(per_tenant_acls=request.per_tenant_acls, global_acls=request.global_acls)
    principal.id.id = request.id
    if request.HasField("credential"):
        _check_credential(context, request)
        principal.credential = request.credential
    elif stored is not None:
        principal.credential = stored.credential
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


def _check_id(context: Context, id: str) -> None:
    if not (is_group(id) and version.PEOPLE.is_active(context.txn)):
        require_principal_id(id)
    elif not (0 < len(group_name(id)) <= GROUP_CHARACTERS_MAX):
        raise invalid(f"the id of a group is a slash and its name, which has 1 to {GROUP_CHARACTERS_MAX} characters")


def _check_credential(context: Context, request: PutPrincipalRequest) -> None:
    if request.credential == ANY_CREDENTIAL:
        return
    if request.id == ANONYMOUS or is_group(request.id):
        raise invalid(f"{request.id} stands for many callers, so it cannot be bound to a kind of credential")
    own = context.identity.credential
    if request.id == _caller(context).id.id and request.credential != own:
        raise failed_precondition(
            f"you are calling as {request.id} with a credential of the kind {CredentialKind.Name(own)}, and would lose "
            f"its permissions. Call with one of the kind {CredentialKind.Name(request.credential)}, or as another admin"
        )


def _caller(context: Context) -> Principal:
    return resolve(context.txn, context.identity.pack())


def _is_last_admin(context: Context, principal: Principal) -> bool:
    """Returns whether the principal is the only admin. A group does not count, because it may have no members."""
    if not is_admin(principal) or is_group(principal.id.id):
        return False
    found = list(islice(admins(context.scan), 2))
    assert found, "an admin is stored that is not indexed as one"
    return len(found) == 1


def admins(scan: Callable[[bytes, bytes], Iterable[tuple[bytes, bytes]]]) -> Iterator[str]:
    """Returns the ids of the admins that are not groups. `scan` reads a range of the state."""
    index = indexes.principals(are_admins=True)
    return filterfalse(is_group, (PrincipalId.FromString(raw).id for _, raw in scan(index, keys.after(index))))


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


# Commands on quotas, which limit the write requests per second of a tenant, or of one principal in it.
#
# The state only stores quotas. Each node enforces them for its own callers.


@command("PutQuota", PutQuotaRequest, (ACL_QUOTA, WRITE_METADATA), "tenant.id")
def put_quota(context: Context, request: PutQuotaRequest) -> Quota:
    """Creates the quota, or changes the rate of an existing one. Raises INVALID_ARGUMENT or ALREADY_EXISTS."""
    tenant, principal = request.tenant.id, request.principal.id
    if not tenant:
        raise invalid("tenant is missing")
    if request.write_requests_per_second <= 0:
        raise invalid("write_requests_per_second must be greater than zero")
    if context.load(TENANTS, tenant_key(tenant)) is None:
        raise invalid(f"Could not find tenant {tenant}")
    if request.HasField("principal") and context.load(PRINCIPALS, principal_key(principal)) is None:
        raise invalid(f"Could not find principal {principal}")
    if is_group(principal):
        raise invalid(f"the group {principal} cannot have a quota; give one to its members, or to the tenant")
    key = quota_key(tenant, principal)
    quota = context.load(QUOTAS, key)
    if quota is not None and request.must_be_new:
        owner = f"{principal} in the tenant {tenant}" if principal else f"the tenant {tenant}"
        raise already_exists(f"{owner} has a quota of {quota.write_requests_per_second} already; change that one")
    if quota is None:
        quota = Quota()
        quota.id.tenant.CopyFrom(request.tenant)
        if request.HasField("principal"):
            quota.id.principal.CopyFrom(request.principal)
        set_timestamp(quota.created_at, context.now_ms)
    quota.write_requests_per_second = request.write_requests_per_second
    context.save(QUOTAS, key, quota)
    return quota


@command("DeleteQuota", DeleteQuotaRequest, (ACL_QUOTA, WRITE_METADATA), "id.tenant.id")
def delete_quota(context: Context, request: DeleteQuotaRequest) -> Empty:
    """Deletes the quota. Raises INVALID_ARGUMENT if the id is missing, or NOT_FOUND."""
    tenant, principal = request.id.tenant.id, request.id.principal.id
    if not tenant:
        raise invalid("id is missing, or its tenant")
    key = quota_key(tenant, principal)
    if context.load(QUOTAS, key) is None:
        raise not_found(f"Could not find quota {tenant}{principal and f'/{principal}'}")
    context.remove(QUOTAS, key)
    return Empty()
