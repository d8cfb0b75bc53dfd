"""Who may call what, and what a fresh cluster lets in."""

from itertools import product
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from konik.api.pb.security_pb2 import (
    ACL_ALL_RESOURCES,
    ACL_QUOTA,
    ACL_TASK,
    ACL_TENANT,
    ACL_WORKFLOW,
    ALL_ACTIONS,
    READ,
    RUN,
    Principal,
    ServerACL,
    Tenant,
)
from konik.statemachine.commands import security
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.security import access
from konik.statemachine.storage import tables

ACL = tuple[list[Any], list[Any]]
EVERYTHING: ACL = ([ACL_ALL_RESOURCES], [ALL_ACTIONS])


def add(view: Any, id: str, global_acls: tuple[ACL, ...] = (), **tenants: tuple[ACL, ...]) -> None:
    principal = Principal()
    principal.id.id = id
    for resources, actions in global_acls:
        principal.global_acls.acls.add(resources=resources, allowed_actions=actions)
    for tenant, acls in tenants.items():
        principal.per_tenant_acls[tenant].SetInParent()
        for resources, actions in acls:
            principal.per_tenant_acls[tenant].acls.add(resources=resources, allowed_actions=actions)
        view.put(tables.tenant_key(tenant), Tenant().SerializeToString())
    view.put(tables.principal_key(id), principal.SerializeToString())


def refusal(
    view: Any, tenant: str, principal: str, permission: Any, name: str | None = None
) -> tuple[Code, str] | None:
    """`name` is that of what the call is about, if that is known."""
    try:
        access.authorise(view, tenant, principal, permission, None if name is None else lambda: name)
    except Rejection as rejection:
        return rejection.code, rejection.message
    return None


def test_a_fresh_cluster_is_open_to_everybody(view: Any) -> None:
    security.write_initial_state(view, 1)
    assert access.authorise(view, "default", "whoever", (ACL_TENANT, READ)).id.id == "anonymous"


def test_a_state_that_is_not_fresh_is_not_written_again(view: Any) -> None:
    security.write_initial_state(view, 1)
    with pytest.raises(AssertionError):
        security.write_initial_state(view, 2)


def test_before_the_first_entry_nobody_is_known(view: Any) -> None:
    assert refusal(view, "default", "anonymous", None) == (Code.UNAVAILABLE, "Server Initializing")


@pytest.mark.parametrize("tenant", ("", "unknown", "Default"))
def test_an_unknown_tenant_is_refused_even_where_no_permission_is_needed(view: Any, tenant: str) -> None:
    security.write_initial_state(view, 1)
    assert refusal(view, tenant, "anonymous", None) == (Code.PERMISSION_DENIED, "Tenant not allowed")


def test_a_known_principal_has_its_own_permissions_and_not_those_of_anonymous(view: Any) -> None:
    security.write_initial_state(view, 1)
    add(view, "reader", (([ACL_WORKFLOW], [READ]),))
    assert refusal(view, "default", "reader", (ACL_WORKFLOW, READ)) is None
    assert refusal(view, "default", "reader", (ACL_WORKFLOW, RUN)) == (
        Code.PERMISSION_DENIED,
        "Missing permissions [RUN] over resources [ACL_WORKFLOW]",
    )


def test_a_principal_without_permissions_may_do_what_needs_none(view: Any) -> None:
    add(view, "nobody")
    assert refusal(view, "default", "nobody", None) is None
    assert refusal(view, "default", "nobody", (ACL_WORKFLOW, READ)) is not None


def test_resource_and_action_must_stand_in_the_same_acl(view: Any) -> None:
    add(view, "half", (([ACL_WORKFLOW], [READ]), ([ACL_TASK], [RUN])))
    assert refusal(view, "default", "half", (ACL_TASK, READ)) is not None
    add(view, "all-of-one", (([ACL_TASK], [ALL_ACTIONS]), ([ACL_ALL_RESOURCES], [READ])))
    assert refusal(view, "default", "all-of-one", (ACL_TASK, RUN)) is None
    assert refusal(view, "default", "all-of-one", (ACL_WORKFLOW, READ)) is None
    assert refusal(view, "default", "all-of-one", (ACL_WORKFLOW, RUN)) is not None


def test_permissions_in_a_tenant_replace_the_global_ones_there(view: Any) -> None:
    add(view, "worker", (([ACL_TASK], [ALL_ACTIONS]),), north=(([ACL_WORKFLOW], [READ]),))
    assert refusal(view, "north", "worker", (ACL_WORKFLOW, READ)) is None
    assert refusal(view, "north", "worker", (ACL_TASK, READ)) is not None
    assert refusal(view, "default", "worker", (ACL_TASK, READ)) is None


@pytest.mark.parametrize("resource", (ACL_TENANT, ACL_QUOTA))
def test_whoever_has_permissions_in_a_tenant_reaches_nothing_of_the_cluster_from_there(
    view: Any, resource: Any
) -> None:
    add(view, "boss", (EVERYTHING,), north=(EVERYTHING,))
    refused = refusal(view, "north", "boss", (resource, READ))
    assert refused is not None
    assert refused[1].startswith("Current Principal boss has per-tenant ACLs for Tenant north")
    assert refusal(view, "default", "boss", (resource, READ)) is None


def test_an_admin_may_do_everything_in_a_tenant_where_it_has_fewer_permissions(view: Any) -> None:
    add(view, "boss", (EVERYTHING,), north=())
    assert refusal(view, "north", "boss", (ACL_TASK, RUN)) is None


@pytest.mark.parametrize(
    ("filter", "names"),
    [
        ({"name": "order"}, ["order"]),
        ({"prefix": "order"}, ["order", "order-refund", "orders"]),
        ({"name": ""}, ["order", "order-refund", "orders", "Order", "reorder", ""]),
        ({"prefix": ""}, ["order", "order-refund", "orders", "Order", "reorder", ""]),
    ],
    ids=str,
)
def test_an_acl_may_be_for_one_name_or_for_all_with_a_prefix(
    view: Any, filter: dict[str, str], names: list[str]
) -> None:
    """A call that is about no single object has the empty name."""
    add_narrow(view, ServerACL(resources=[ACL_TASK], allowed_actions=[READ], **filter))
    asked = ("order", "order-refund", "orders", "Order", "reorder", "")
    assert [name for name in asked if refusal(view, "default", "narrow", (ACL_TASK, READ), name) is None] == names
    assert refusal(view, "default", "narrow", (ACL_TASK, RUN), "order") is not None


def add_narrow(view: Any, *acls: ServerACL) -> None:
    principal = Principal()
    principal.id.id = "narrow"
    principal.global_acls.acls.extend(acls)
    view.put(tables.principal_key("narrow"), principal.SerializeToString())


def test_whoever_may_do_it_for_some_name_may_open_a_stream_for_it(view: Any) -> None:
    add_narrow(view, ServerACL(resources=[ACL_TASK], allowed_actions=[READ], name="order"))
    assert refusal(view, "default", "narrow", (ACL_TASK, READ)) is None
    assert refusal(view, "default", "narrow", (ACL_WORKFLOW, READ)) is not None


def test_of_several_acls_one_that_covers_the_name_is_enough(view: Any) -> None:
    one, other = (ServerACL(resources=[ACL_TASK], allowed_actions=[READ], name=name) for name in ("order", "refund"))
    add_narrow(view, one, other)
    assert refusal(view, "default", "narrow", (ACL_TASK, READ), "refund") is None
    add_narrow(view, one, ServerACL(resources=[ACL_TASK], allowed_actions=[READ]))
    assert refusal(view, "default", "narrow", (ACL_TASK, READ), "refund") is None


def test_who_may_do_everything_for_one_name_is_no_admin(view: Any) -> None:
    add_narrow(view, ServerACL(resources=[ACL_ALL_RESOURCES], allowed_actions=[ALL_ACTIONS], name="order"))
    assert refusal(view, "default", "narrow", (ACL_TASK, RUN), "order") is None
    refused = refusal(view, "default", "narrow", (ACL_TASK, RUN), "refund")
    assert refused == (
        Code.PERMISSION_DENIED,
        "Missing permissions [RUN] over resources [ACL_TASK]; there are some for single names, but this call is about "
        "none of them",
    )


RESOURCES = [ACL_TASK, ACL_WORKFLOW, ACL_TENANT]
ACTIONS = [READ, RUN]
NAMES = ["order", "order-refund", "refund"]
FILTERS: list[dict[str, str]] = [{}, {"name": ""}, {"name": "order"}, {"prefix": "order"}, {"prefix": "refund"}]
ANY_ACLS = st.lists(
    st.builds(
        lambda resources, actions, filter: ServerACL(resources=resources, allowed_actions=actions, **filter),
        st.lists(st.sampled_from([*RESOURCES, ACL_ALL_RESOURCES]), max_size=2),
        st.lists(st.sampled_from([*ACTIONS, ALL_ACTIONS]), max_size=2),
        st.sampled_from(FILTERS),
    ),
    max_size=3,
)

Permitted = set[tuple[Any, Any, str]]


def permitted(acls: list[ServerACL]) -> Permitted:
    """All that they permit, written out: resource, action and name."""
    return {
        (resource, action, name)
        for acl in acls
        for resource in (RESOURCES if ACL_ALL_RESOURCES in acl.resources else acl.resources)
        for action in (ACTIONS if ALL_ACTIONS in acl.allowed_actions else acl.allowed_actions)
        for name in NAMES
        if name.startswith(acl.prefix) and acl.name in ("", name)
    }


@settings(max_examples=300, deadline=None)
@given(everywhere=ANY_ACLS, in_north=st.none() | ANY_ACLS)
def test_any_permissions_allow_what_they_say_and_nothing_else(
    memory_view: Any, everywhere: list[ServerACL], in_north: list[ServerACL] | None
) -> None:
    """As written out in full. Permissions in `north` take the place of the others there, but for an admin."""
    view = memory_view()
    view.put(tables.tenant_key("north"), b"")
    principal = Principal()
    principal.global_acls.acls.extend(everywhere)
    if in_north is not None:
        principal.per_tenant_acls["north"].acls.extend(in_north)
    view.put(tables.principal_key("ada"), principal.SerializeToString())

    written_out = permitted(everywhere)
    is_admin = any(
        ACL_ALL_RESOURCES in acl.resources and ALL_ACTIONS in acl.allowed_actions and not (acl.name or acl.prefix)
        for acl in everywhere
    )
    for tenant, resource, action, name in product(("default", "north"), RESOURCES, ACTIONS, NAMES):
        expected = (resource, action, name) in written_out
        if tenant == "north" and in_north is not None:
            expected = resource != ACL_TENANT and (is_admin or (resource, action, name) in permitted(in_north))
        assert (refusal(view, tenant, "ada", (resource, action), name) is None) is expected
