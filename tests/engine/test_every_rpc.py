"""Every RPC of the contract, asked by callers who may do nothing, everything else, and this alone."""

from itertools import product
from typing import Any

import pytest

from konik.api.pb import service_pb2
from konik.api.pb.security_pb2 import (
    ACL_ALL_RESOURCES,
    ACL_PRINCIPAL,
    ACL_QUOTA,
    ACL_TENANT,
    ALL_ACTIONS,
    READ,
    VIEW,
    ACLAction,
    ACLResource,
    PutPrincipalRequest,
    PutTenantRequest,
    ServerACL,
    ServerACLs,
)
from konik.statemachine.registry import METHODS, MethodKind
from konik.statemachine.rejection import Code, Rejection
from konik.testing.engine import Engine

pytestmark = pytest.mark.slow

RPCS = [method.name for method in service_pb2.DESCRIPTOR.services_by_name["LittleHorse"].methods]
GUARDED = [name for name in RPCS if METHODS[name].permission is not None]
PAIRS = [
    pair
    for pair in product(ACLResource.values(), ACLAction.values())
    if pair[0] != ACL_ALL_RESOURCES and pair[1] != ALL_ACTIONS
]


@pytest.fixture(scope="module")
def closed() -> Engine:
    """A cluster in which `anonymous` may do nothing; `boss` is the admin."""
    engine = Engine()
    engine.call("PutTenant", PutTenantRequest(id="acme"))
    put(engine, "boss", global_acls=acls((ACL_ALL_RESOURCES, ALL_ACTIONS)))
    put(engine, "anonymous")
    engine.principal = "boss"
    return engine


def put(engine: Engine, id: str, **granted: Any) -> None:
    engine.call("PutPrincipal", PutPrincipalRequest(id=id, overwrite=True, **granted))


def acls(*pairs: tuple[Any, Any]) -> ServerACLs:
    return ServerACLs(acls=[ServerACL(resources=[resource], allowed_actions=[action]) for resource, action in pairs])


def asked(engine: Engine, rpc: str, principal: str, tenant: str = "default") -> Code:
    """What an empty request is answered with; a stream is only opened."""
    method = METHODS[rpc]
    if method.kind is MethodKind.STREAM:
        try:
            engine.machine.authorise(rpc, tenant, principal, None)
        except Rejection as rejection:
            return rejection.code
        return Code.OK
    if method.kind is MethodKind.QUERY:
        return engine.machine.query(rpc, tenant, principal, b"").code
    return engine.answer(rpc, EMPTY, tenant=tenant, principal=principal).code


EMPTY = PutTenantRequest()
"""Reads as the empty request of every RPC."""

LET_IN = {Code.OK, Code.INVALID_ARGUMENT, Code.NOT_FOUND, Code.FAILED_PRECONDITION, Code.DEADLINE_EXCEEDED}


@pytest.mark.parametrize("rpc", RPCS)
def test_without_credentials_a_closed_cluster_answers_who_one_is_and_its_version(closed: Engine, rpc: str) -> None:
    expected = Code.PERMISSION_DENIED if rpc in GUARDED else Code.OK
    assert asked(closed, rpc, "anonymous") is asked(closed, rpc, "somebody") is expected


@pytest.mark.parametrize("rpc", RPCS)
def test_a_tenant_that_does_not_exist_is_closed_to_admins_too(closed: Engine, rpc: str) -> None:
    assert asked(closed, rpc, "boss", tenant="elsewhere") is Code.PERMISSION_DENIED


@pytest.mark.parametrize("rpc", GUARDED)
def test_all_other_permissions_together_are_not_enough(closed: Engine, rpc: str) -> None:
    enough = METHODS[rpc].permissions
    if METHODS[rpc].kind is MethodKind.QUERY:
        enough += [(resource, VIEW) for resource, action in enough if action == READ]
    put(closed, "ada", global_acls=acls(*(pair for pair in PAIRS if pair not in enough)))
    assert asked(closed, rpc, "ada") is Code.PERMISSION_DENIED


@pytest.mark.parametrize("rpc", GUARDED)
def test_the_one_permission_is_enough(closed: Engine, rpc: str) -> None:
    put(closed, "ada", global_acls=acls(METHODS[rpc].permission))
    assert asked(closed, rpc, "ada") in LET_IN


@pytest.mark.parametrize("rpc", GUARDED)
def test_a_permission_for_a_tenant_counts_in_that_one_alone(closed: Engine, rpc: str) -> None:
    permission = METHODS[rpc].permission
    assert permission is not None
    if permission[0] in (ACL_TENANT, ACL_PRINCIPAL, ACL_QUOTA):
        permission = ACL_ALL_RESOURCES, permission[1]  # which does not reach what belongs to the cluster
    put(closed, "ada", per_tenant_acls={"acme": acls(permission)})
    is_enough = permission == METHODS[rpc].permission
    assert (asked(closed, rpc, "ada", tenant="acme") in LET_IN) is is_enough
    assert asked(closed, rpc, "ada") is Code.PERMISSION_DENIED
