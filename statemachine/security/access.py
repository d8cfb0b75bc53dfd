"""Authorisation of calls, from the stored tenants and principals alone.

The node that receives a call checks it first, so that a denied call costs no log entry. The state machine checks it
again when it runs, and that check decides: a caller that has lost the permission in between is denied.

A caller without a Principal counts as `anonymous`. To close a cluster, remove the permissions of `anonymous`. On a
listener with groups nobody does, and a call is allowed if the caller's Principal or that of any one group allows it.
A Principal that is bound to one kind of credential does not exist for callers with another kind.

Each `principal` in this module is a packed `CallerIdentity`.

Some requests need a second permission.

* `ScheduleWf` or `CreateBulkJob` with an existing id: the same permission for the WfSpec of the existing object.
* Any that needs `RUN` on the workflow `task:NAME`, such as starting, scheduling or rescuing a job: `RUN` on the task
  `NAME` (`ACL_TASK`), which also allows reporting that task's results.
* `ControlWfRuns`: for the WfSpec of each selection, `WRITE_METADATA` to delete, and otherwise `RUN`.
* `CancelBulkJob`: `REPAIR` for a migration or a repair, `WRITE_METADATA` for a deletion, and otherwise `RUN`.
* `ResolveIncident` with `FAIL` or `REPAIR`, or on an incident of failed compensations: `REPAIR` for the WfSpec.
* `GetMetricWindow` of a quota: `READ` on `ACL_QUOTA`.
* `PreviewMigration` with a candidate, whose verdicts could reveal masked values: `WRITE_METADATA` and `REPAIR` for the
  WfSpec.
* `ApplyWorkflowMigrationPlan` with values computed from variables or outputs, which may be masked: `WRITE_METADATA` for
  the WfSpec.
"""

from collections.abc import Callable, Sequence
from functools import cache, lru_cache, partial
from typing import Final, NamedTuple

from konik.api.pb.credentials_pb2 import ANY_CREDENTIAL, CERTIFICATE, CredentialKind
from konik.api.pb.security_pb2 import (
    ACL_ALL_RESOURCES,
    ACL_PRINCIPAL,
    ACL_QUOTA,
    ACL_TASK,
    ACL_TENANT,
    ACL_USER_TASK,
    ACL_WORKFLOW,
    ALL_ACTIONS,
    ANSWER,
    READ,
    REQUEST,
    RUN,
    SUPERVISE,
    VIEW,
    ACLAction,
    ACLResource,
    Principal,
    ServerACL,
    ServerACLs,
)
from konik.statemachine import version
from konik.statemachine.limits.names import TASK_PREFIX, is_task_name
from konik.statemachine.registry import Permission
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.security import carriers, identity
from konik.statemachine.storage.tables import PRINCIPALS, principal_key, tenant_key
from konik.statemachine.storage.transaction import Readable

DEFAULT_TENANT: Final = "default"
ANONYMOUS: Final = identity.ANONYMOUS

CLUSTER_SCOPED: Final = frozenset((ACL_TENANT, ACL_PRINCIPAL, ACL_QUOTA))
"""Resources that belong to no tenant. Per-tenant ACLs never cover them."""

_EVERYTHING: Final = (ACL_ALL_RESOURCES, ALL_ACTIONS)


class Holder(NamedTuple):
    """One source of a caller's permissions: its own Principal, or a group's. It is shared, so do not change it."""

    principal: Principal
    is_admin: bool

    def acls(self, tenant: str) -> Sequence[ServerACL]:
        """The ACLs for a tenant replace the global ones, except an admin's."""
        if tenant in self.principal.per_tenant_acls and not self.is_admin:
            return self.principal.per_tenant_acls[tenant].acls
        return self.principal.global_acls.acls


_VISITOR_ACLS: Final = (
    ServerACL(resources=[ACL_USER_TASK], allowed_actions=[ANSWER]),
    ServerACL(resources=[ACL_WORKFLOW], allowed_actions=[REQUEST]),
)
_VISITOR: Final = Holder(Principal(global_acls=ServerACLs(acls=_VISITOR_ACLS)), False)


def authorise(
    state: Readable,
    tenant: str,
    principal: str,
    permission: Permission,
    name: Callable[[], str] | None = None,
    alternatives: tuple[ACLAction, ...] = (),
) -> Principal:
    """Checks that the caller has the permission in the tenant, or one of its alternatives. Returns its Principal.

    `name` returns the name of the call's subject, and is called only if the ACLs are limited to names. Pass None if the
    subject is not known yet, as when a stream is opened. The permission for any one name is then enough.

    Raises PERMISSION_DENIED if the tenant or the permission is missing, and UNAVAILABLE before the first entry.
    """
    require_tenant(state, tenant)
    holders = _holders(state, principal)
    own = holders[0]
    if permission is not None and (refused := refusal(state, own, tenant, permission, name)) is not None:
        resource, action = permission
        actions = (action, *alternatives) if version.PEOPLE.is_active(state) else (action,)
        if not any(_any_allows(state, holders, tenant, (resource, each), name) for each in actions):
            raise Rejection(Code.PERMISSION_DENIED, refused)
    if not own.is_admin and permission == (ACL_WORKFLOW, RUN) and name is not None:
        _require_task(state, holders, tenant, name)
    return own.principal


def allows(
    state: Readable, tenant: str, principal: str, permission: tuple[ACLResource, ACLAction], name: str | None
) -> bool:
    """Whether the caller has the permission for that name. The empty name stands for all, and None for any one."""
    (resource, action), holders = permission, _holders(state, principal)
    subject = None if name is None else lambda: name
    actions = (action, *query_alternatives(permission))
    return any(_any_allows(state, holders, tenant, (resource, each), subject) for each in actions)


def only_views(state: Readable, tenant: str, principal: str, resource: ACLResource, name: str) -> bool:
    """Whether the caller has VIEW for that name, but not READ."""
    has = partial(_any_allows, state, _holders(state, principal), tenant, name=lambda: name)
    return not has((resource, READ)) and has((resource, VIEW))


def supervised_groups(state: Readable, tenant: str, principal: str) -> set[str]:
    """Returns the groups whose forms the caller has SUPERVISE for."""
    acls = (acl for holder in _holders(state, principal) for acl in holder.acls(tenant) if acl.user_groups)
    granting = (acl for acl in acls if _grants(acl, ACL_USER_TASK, SUPERVISE) and not _is_narrow(acl))
    return {identity.group_name(group) for acl in granting for group in acl.user_groups}


def query_alternatives(permission: Permission) -> tuple[ACLAction, ...]:
    """VIEW admits each query that READ does. Only READ admits a command or a stream, such as a worker's poll."""
    return (VIEW,) if permission is not None and permission[1] == READ else ()


def require_kind_of_caller(principal: str, *, is_guest: bool) -> None:
    """Raises PERMISSION_DENIED unless the caller is a guest, or is none, as the method needs."""
    if identity.unpack(principal).is_guest != is_guest:
        problem = "this call needs a guest's link on the public listener" if is_guest else "a guest cannot call this"
        raise Rejection(Code.PERMISSION_DENIED, problem)


def require_tenant(state: Readable, tenant: str) -> None:
    """Raises PERMISSION_DENIED for a tenant that does not exist."""
    if not is_tenant(state, tenant):
        raise Rejection(Code.PERMISSION_DENIED, "Tenant not allowed")


def is_tenant(state: Readable, tenant: str) -> bool:
    """Returns whether the tenant exists. `default` always does."""
    return tenant == DEFAULT_TENANT or state.get(tenant_key(tenant)) is not None


def resolve(state: Readable, principal: str) -> Principal:
    """Returns the caller's Principal, with the ACLs of its groups added. Raises UNAVAILABLE before the first entry."""
    holders = _holders(state, principal)
    own = holders[0].principal
    if len(holders) == 1:
        return own
    merged = Principal()
    merged.CopyFrom(own)
    merged.global_acls.CopyFrom(_union([each.principal.global_acls.acls for each in holders]))
    for tenant in sorted({tenant for each in holders for tenant in each.principal.per_tenant_acls}):
        merged.per_tenant_acls[tenant].CopyFrom(_union([each.acls(tenant) for each in holders]))
    return merged


def cluster_acls(state: Readable, tenant: str, principal: str) -> ServerACLs:
    """Returns the caller's ACLs that count for `CLUSTER_SCOPED` resources, in a call with that tenant."""
    principals = (holder.principal for holder in _holders(state, principal))
    return _union([held.global_acls.acls for held in principals if tenant not in held.per_tenant_acls])


def _union(lists: list[Sequence[ServerACL]]) -> ServerACLs:
    return ServerACLs(acls={acl.SerializeToString(deterministic=True): acl for acls in lists for acl in acls}.values())


def of_groups(state: Readable, groups: tuple[str, ...]) -> dict[str, Holder]:
    """Returns the groups that have a Principal, by name."""
    stored = ((group, state.get(principal_key(identity.GROUP_PREFIX + group))) for group in groups)
    return {group: _parsed(raw) for group, raw in stored if raw is not None}


def _holders(state: Readable, principal: str) -> tuple[Holder, ...]:
    """Returns the sources of the caller's permissions. Its own Principal is the first."""
    if identity.is_bare(principal):
        return (_named(state, principal, CERTIFICATE),)
    caller = identity.unpack(principal)
    if caller.is_public:
        return (Holder(Principal(id={"id": caller.name}), False),)
    own = _named(state, caller.name, caller.credential)
    if caller.groups is None:
        return (own,)
    if own.principal.id.id == ANONYMOUS:
        own = Holder(Principal(id={"id": caller.name}), False)
    return own, *of_groups(state, caller.groups).values(), *([_VISITOR] if caller.is_visitor else [])


def _named(state: Readable, name: str, credential: CredentialKind) -> Holder:
    """Returns the Principal of that name, or `anonymous`. A caller whose name is a group's id is not that group."""
    if not identity.is_group(name) and (raw := state.get(principal_key(name))):
        named = _parsed(raw)
        if named.principal.credential in (ANY_CREDENTIAL, credential):
            return named
    raw = state.get(principal_key(ANONYMOUS))
    if raw is None:
        raise Rejection(Code.UNAVAILABLE, "Server Initializing")
    return _parsed(raw)


@lru_cache(maxsize=1024)
def _parsed(raw: bytes) -> Holder:
    principal = PRINCIPALS.parse(raw)
    return Holder(principal, is_admin(principal))


def is_admin(principal: Principal) -> bool:
    """Returns whether one of the principal's global ACLs allows everything."""
    return any(_grants(acl, *_EVERYTHING) and not _is_narrow(acl) for acl in principal.global_acls.acls)


def _any_allows(
    state: Readable,
    holders: tuple[Holder, ...],
    tenant: str,
    permission: tuple[ACLResource, ACLAction],
    name: Callable[[], str] | None,
) -> bool:
    subject = cache(name) if name is not None and len(holders) > 1 else name
    return any(refusal(state, holder, tenant, permission, subject) is None for holder in holders)


def refusal(
    state: Readable,
    holder: Holder,
    tenant: str,
    permission: tuple[ACLResource, ACLAction],
    name: Callable[[], str] | None,
) -> str | None:
    """Returns why this one holder lacks the permission, or None if it has it."""
    principal, is_admin = holder
    resource, action = permission
    if resource in CLUSTER_SCOPED and tenant in principal.per_tenant_acls:
        return (
            f"Current Principal {principal.id.id} has per-tenant ACLs for Tenant {tenant}, but is trying to access a "
            f"cluster-scoped resource. Use a Principal with global ACLs only."
        )
    if is_admin:
        return None
    granting = [acl for acl in holder.acls(tenant) if _grants(acl, resource, action)]
    is_granted = bool(granting)
    # Finding the subject's name can cost a lookup, so it happens only if every granting ACL is limited to names.
    if granting and name is not None and all(map(_is_narrow, granting)):
        subject = name()
        carrier_of = carriers.of_task if resource == ACL_TASK else carriers.of_wf_spec
        is_granted = _covers(granting, subject) or _covers(granting, carrier_of(state, tenant, subject))
    if not is_granted:
        missing = f"[{ACLAction.Name(action)}] over resources [{ACLResource.Name(resource)}]"
        but = "; there are some for single names, but this call is about none of them" if granting else ""
        return f"Missing permissions {missing}{but}"
    return None


def _require_task(state: Readable, holders: tuple[Holder, ...], tenant: str, name: Callable[[], str]) -> None:
    """RUN on a standalone task needs RUN on its TaskDef too, or an ACL for all workflows would reach every task."""
    if not version.STANDALONE_TASKS.is_active(state) or not is_task_name(wf_spec := name()):
        return
    task = wf_spec.removeprefix(TASK_PREFIX)
    if not _any_allows(state, holders, tenant, (ACL_TASK, RUN), lambda: task):
        raise Rejection(
            Code.PERMISSION_DENIED,
            f"Missing permissions [RUN] over resources [ACL_TASK] for the task {task}. Starting or controlling a "
            f"task without a workflow needs them besides RUN on the workflow {wf_spec}",
        )


def _grants(acl: ServerACL, resource: ACLResource, action: ACLAction) -> bool:
    """Returns whether this one ACL has both the resource and the action, ignoring names."""
    resources, actions = acl.resources, acl.allowed_actions
    return (resource in resources or ACL_ALL_RESOURCES in resources) and (action in actions or ALL_ACTIONS in actions)


def _is_narrow(acl: ServerACL) -> bool:
    """Returns whether the ACL is limited to a name or prefix. Clients send an empty name to mean no limit."""
    return bool(acl.name or acl.prefix)


def _covers(narrow: list[ServerACL], name: str) -> bool:
    """Returns whether one of the ACLs covers the name. None covers a call that has no single name."""
    return name != "" and any(acl.name == name if acl.name else name.startswith(acl.prefix) for acl in narrow)
