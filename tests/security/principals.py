"""Creates principals with chosen permissions in a cluster in memory, and acts as them."""

from typing import Any

from konik.api.pb.security_pb2 import ACL_WORKFLOW, ALL_ACTIONS, PutPrincipalRequest, ServerACL, ServerACLs
from konik.sdk.admin import roles
from konik.statemachine.security.identity import CallerIdentity
from tests.engine.workshop import Cluster


def go_on_as_clerk(cluster: Cluster, action: Any = ALL_ACTIONS, **names: str) -> None:
    """Who may do that with workflows, and nothing else."""
    acl = ServerACL(resources=[ACL_WORKFLOW], allowed_actions=[action], **names)
    cluster.call("PutPrincipal", PutPrincipalRequest(id="clerk", global_acls=ServerACLs(acls=[acl])))
    cluster.principal = "clerk"


def act_with(cluster, *acls):
    cluster.engine.call("PutPrincipal", PutPrincipalRequest(id="ada", per_tenant_acls={"default": {"acls": acls}}))
    cluster.engine.principal = "ada"


def act_as_reader(cluster, **names):
    acl = {"resources": ["ACL_WORKFLOW"], "allowed_actions": ["READ"], **names}
    cluster.engine.call("PutPrincipal", PutPrincipalRequest(id="sam", per_tenant_acls={"default": {"acls": [acl]}}))
    cluster.engine.principal = "sam"


def grant(kit, name, action, *resources):
    acls = {"acls": [{"resources": resources, "allowed_actions": [action]}]}
    kit.engine.call("PutPrincipal", PutPrincipalRequest(id=name, per_tenant_acls={"default": acls}))


def with_role(kit, name, role, groups=(), led=()):
    """Returns a caller that has only this role."""
    acls = ServerACLs(acls=roles.ROLES[role].acls.acls)
    acls.acls[0].user_groups.extend(led)
    kit.engine.call("PutPrincipal", PutPrincipalRequest(id=name, per_tenant_acls={"default": acls}))
    return CallerIdentity(name, tuple(groups), is_login=True).pack()
