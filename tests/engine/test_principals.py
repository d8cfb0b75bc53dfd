"""Who is known to a cluster, and what each may do: principals are put, found, changed and deleted by one another."""

from typing import Any

import pytest
from google.protobuf.empty_pb2 import Empty
from google.protobuf.message import Message
from google.protobuf.timestamp_pb2 import Timestamp
from hypothesis import given, settings
from hypothesis import strategies as st

from konik.api.pb.ids_pb2 import PrincipalId
from konik.api.pb.queries_pb2 import PrincipalIdList, SearchPrincipalRequest
from konik.api.pb.security_pb2 import (
    ACL_ALL_RESOURCES,
    ACL_PRINCIPAL,
    ACL_QUOTA,
    ACL_TASK,
    ACL_TENANT,
    ALL_ACTIONS,
    READ,
    WRITE_METADATA,
    DeletePrincipalRequest,
    Principal,
    PutPrincipalRequest,
    PutTenantRequest,
    ServerACL,
    ServerACLs,
)
from konik.statemachine.rejection import Code
from konik.testing.engine import Engine, Refused
from tests.engine.workshop import Cluster


def acls(*granted: tuple[Any, Any], **filter: str) -> ServerACLs:
    """Each on one resource one action."""
    return ServerACLs(
        acls=[ServerACL(resources=[resource], allowed_actions=[action], **filter) for resource, action in granted]
    )


ADMIN = acls((ACL_ALL_RESOURCES, ALL_ACTIONS))
KEEPER = acls((ACL_PRINCIPAL, WRITE_METADATA))


def put(id: str, **more: Any) -> PutPrincipalRequest:
    return PutPrincipalRequest(id=id, **more)


def delete(id: str) -> DeletePrincipalRequest:
    return DeletePrincipalRequest(id=PrincipalId(id=id))


def found(engine: Engine, **criteria: Any) -> list[str]:
    page = engine.get("SearchPrincipal", SearchPrincipalRequest(**criteria), PrincipalIdList)
    return [id.id for id in page.results]


@pytest.fixture
def closed(cluster: Cluster) -> Cluster:
    """`boss` is its only admin, `keeper` may change principals, and `anonymous` may do nothing. `boss` calls."""
    for request in (
        put("boss", global_acls=ADMIN),
        put("keeper", global_acls=KEEPER),
        put("anonymous", overwrite=True),
    ):
        cluster.call("PutPrincipal", request)
    cluster.principal = "boss"
    return cluster


def test_a_principal_is_returned_as_it_was_put(cluster: Cluster) -> None:
    cluster.call("PutTenant", PutTenantRequest(id="acme"))
    wanted = put("ada@example.org", per_tenant_acls={"acme": ADMIN}, global_acls=acls((ACL_TASK, READ), prefix="print"))
    made = cluster.call("PutPrincipal", wanted, Principal)
    assert made == cluster.get("GetPrincipal", PrincipalId(id="ada@example.org"), Principal)
    assert made.global_acls == wanted.global_acls
    assert dict(made.per_tenant_acls) == {"acme": ADMIN}
    assert made.created_at.seconds == cluster.now_ms // 1000


def test_an_overwritten_one_has_the_new_permissions_alone_and_keeps_its_time(cluster: Cluster) -> None:
    first = cluster.call("PutPrincipal", put("ada", per_tenant_acls={"default": WRITER}), Principal)
    cluster.wait(5)
    second = cluster.call("PutPrincipal", put("ada", global_acls=KEEPER, overwrite=True), Principal)
    assert (second.created_at, second.global_acls, len(second.per_tenant_acls)) == (first.created_at, KEEPER, 0)


WRITER = acls((ACL_TASK, WRITE_METADATA))
NOWHERE = {"nowhere": acls((ACL_TASK, READ))}


@pytest.mark.parametrize(
    ("caller", "request_", "code", "text"),
    [
        ("boss", put("a/b"), Code.INVALID_ARGUMENT, "slashes"),
        ("boss", put("a\\b"), Code.INVALID_ARGUMENT, "slashes"),
        ("boss", put(""), Code.INVALID_ARGUMENT, "empty"),
        ("boss", put("a" * 501), Code.INVALID_ARGUMENT, "501 characters"),
        ("boss", put("keeper", global_acls=KEEPER), Code.ALREADY_EXISTS, "overwrite"),
        ("boss", put("boss"), Code.ALREADY_EXISTS, "overwrite"),
        ("boss", put("boss", overwrite=True), Code.FAILED_PRECONDITION, "boss is the last Admin left."),
        ("keeper", put("boss", global_acls=KEEPER, overwrite=True), Code.FAILED_PRECONDITION, "last Admin"),
        ("keeper", put("ada", global_acls=KEEPER), Code.INVALID_ARGUMENT, "Only admin users"),
        ("keeper", put("ada", global_acls=KEEPER, per_tenant_acls=NOWHERE), Code.INVALID_ARGUMENT, "Only admin users"),
        ("nobody", put("ada"), Code.PERMISSION_DENIED, "[WRITE_METADATA] over resources [ACL_PRINCIPAL]"),
        *(
            (
                "boss",
                put("ada", per_tenant_acls={"nowhere": acls((of, READ))}),
                Code.INVALID_ARGUMENT,
                "Per-Tenant ACLs",
            )
            for of in (ACL_TENANT, ACL_PRINCIPAL, ACL_QUOTA)
        ),
        ("boss", put("ada", per_tenant_acls=NOWHERE), Code.INVALID_ARGUMENT, "nonexistent tenant: nowhere"),
        ("boss", put("ada", global_acls=acls((77, READ))), Code.INVALID_ARGUMENT, "77 is no ACLResource"),
        ("boss", put("ada", global_acls=acls((ACL_TASK, 55))), Code.INVALID_ARGUMENT, "55 is no ACLAction"),
        (
            "boss",
            put("ada", global_acls=acls(*[(ACL_TASK, READ)] * 70, name="x" * 1_000)),
            Code.INVALID_ARGUMENT,
            "may have 65536 at most",
        ),
        ("boss", delete("anonymous"), Code.INVALID_ARGUMENT, "remove its permissions"),
        ("boss", delete("boss"), Code.PERMISSION_DENIED, "Cannot delete your own principal"),
        ("nobody", delete("keeper"), Code.PERMISSION_DENIED, "[WRITE_METADATA] over resources [ACL_PRINCIPAL]"),
        ("keeper", delete("boss"), Code.INVALID_ARGUMENT, "boss is the last Admin left."),
        ("boss", delete("ada"), Code.NOT_FOUND, "ada"),
    ],
    ids=lambda value: str(value)[:40],
)
def test_what_is_refused_says_why_and_changes_nothing(
    closed: Cluster, caller: str, request_: Message, code: Code, text: str
) -> None:
    """Of several reasons the first one, in this order."""
    closed.principal = caller
    before = found(closed) if caller == "boss" else None
    refused = closed.refusal(
        "PutPrincipal" if isinstance(request_, PutPrincipalRequest) else "DeletePrincipal", request_
    )
    assert refused.code is code
    assert text in refused.message
    assert before is None or found(closed) == before


def test_whoever_may_change_principals_gives_any_permission_in_a_tenant_and_none_everywhere(closed: Cluster) -> None:
    closed.principal = "keeper"
    closed.call("PutPrincipal", put("ada", per_tenant_acls={"default": ADMIN}))
    assert closed.refusal("PutPrincipal", put("bob", global_acls=ADMIN)).code is Code.INVALID_ARGUMENT


def test_a_permission_for_some_names_is_one_to_change_those_principals(closed: Cluster) -> None:
    closed.call("PutPrincipal", put("lead", global_acls=acls((ACL_PRINCIPAL, WRITE_METADATA), prefix="team-")))
    closed.principal = "lead"
    closed.call("PutPrincipal", put("team-ada"))
    assert closed.refusal("PutPrincipal", put("boss", overwrite=True)).code is Code.PERMISSION_DENIED
    assert closed.refusal("DeletePrincipal", delete("keeper")).code is Code.PERMISSION_DENIED
    closed.call("DeletePrincipal", delete("team-ada"))


def test_an_admin_may_go_once_there_is_another_one(closed: Cluster) -> None:
    closed.call("PutPrincipal", put("second", global_acls=ADMIN))
    closed.call("PutPrincipal", put("boss", overwrite=True))
    closed.principal = "second"
    closed.call("DeletePrincipal", delete("boss"))
    assert found(closed, is_admin=True) == ["second"]


def test_of_two_admins_who_delete_each_other_one_stays(closed: Cluster) -> None:
    closed.call("PutPrincipal", put("second", global_acls=ADMIN))
    first = closed.command("DeletePrincipal", delete("second"), principal="boss")
    other = closed.command("DeletePrincipal", delete("boss"), principal="second")
    assert [result.code for result in closed.apply(first, other)] == [Code.OK, Code.PERMISSION_DENIED]
    assert found(closed, is_admin=True) == ["boss"]


def test_what_waits_to_be_carried_out_needs_the_permission_that_its_caller_has_then(closed: Cluster) -> None:
    """It was let in, and stands behind the command that takes the permission away."""
    closed.call("PutPrincipal", put("ada", global_acls=acls((ACL_TENANT, WRITE_METADATA))))
    before = closed.command("PutTenant", PutTenantRequest(id="early"), principal="ada")
    taken = closed.command("PutPrincipal", put("ada", global_acls=KEEPER, overwrite=True))
    after = closed.command("PutTenant", PutTenantRequest(id="late"), principal="ada")
    assert [result.code for result in closed.apply(before, taken, after)] == [Code.OK, Code.OK, Code.PERMISSION_DENIED]


def test_whoever_is_deleted_counts_as_anonymous_from_the_next_command_on(closed: Cluster) -> None:
    gone = closed.command("DeletePrincipal", delete("keeper"))
    after = closed.command("PutPrincipal", put("ada"), principal="keeper")
    assert [result.code for result in closed.apply(gone, after)] == [Code.OK, Code.PERMISSION_DENIED]
    closed.principal = "keeper"
    assert closed.get("Whoami", Empty(), Principal).id.id == "anonymous"
    with pytest.raises(Refused) as refused:
        found(closed)
    assert refused.value.code is Code.PERMISSION_DENIED


def test_a_command_that_was_carried_out_keeps_its_answer_though_its_caller_is_gone(closed: Cluster) -> None:
    done = closed.command("PutPrincipal", put("ada"), principal="keeper")
    (first,) = closed.apply(done)
    closed.call("DeletePrincipal", delete("keeper"))
    assert closed.apply(done) == [first]


def test_principals_are_found_by_what_they_are(cluster: Cluster) -> None:
    cluster.call("PutTenant", PutTenantRequest(id="acme"))
    cluster.call("PutPrincipal", put("zoe", global_acls=ADMIN))
    cluster.wait(10)
    cluster.call("PutPrincipal", put("ada", per_tenant_acls={"acme": ServerACLs()}))
    cluster.call("PutPrincipal", put("bob", per_tenant_acls={"acme": ADMIN, "default": ADMIN}))
    assert found(cluster) == ["ada", "anonymous", "bob", "zoe"]
    assert found(cluster, is_admin=True) == ["anonymous", "zoe"]
    assert found(cluster, is_admin=False) == ["ada", "bob"]
    assert found(cluster, tenant_id="acme") == ["ada", "bob"]
    assert found(cluster, tenant_id="default") == ["bob"]
    assert found(cluster, tenant_id="elsewhere") == []
    since = Timestamp(seconds=cluster.now_ms // 1000)
    assert found(cluster, earliest_start=since) == ["ada", "bob"]
    assert found(cluster, earliest_start=since, is_admin=True) == []


def test_what_has_changed_is_found_as_it_is_now_and_from_every_tenant(cluster: Cluster) -> None:
    cluster.call("PutTenant", PutTenantRequest(id="acme"))
    cluster.call("PutPrincipal", put("ada", global_acls=ADMIN))
    cluster.call("PutPrincipal", put("ada", per_tenant_acls={"default": ADMIN}, overwrite=True))
    cluster.tenant = "acme"
    assert found(cluster, is_admin=True) == ["anonymous"]
    assert found(cluster, tenant_id="default") == ["ada"]
    cluster.call("DeletePrincipal", delete("ada"))
    assert found(cluster, tenant_id="default") == found(cluster, is_admin=False) == []


def test_pages_of_principals_follow_one_another(cluster: Cluster) -> None:
    for id in "abc":
        cluster.call("PutPrincipal", put(id))
    for criteria in ({}, {"is_admin": False}):
        seen, request = list[str](), SearchPrincipalRequest(limit=1, **criteria)
        while True:
            page = cluster.get("SearchPrincipal", request, PrincipalIdList)
            seen += [id.id for id in page.results]
            if not page.HasField("bookmark"):
                break
            request.bookmark = page.bookmark
        assert [id for id in seen if id != "anonymous"] == ["a", "b", "c"]


IDS = st.sampled_from(["anonymous", "ada", "bob"])
PERMISSIONS = st.sampled_from([ADMIN, KEEPER, ServerACLs()])
CHANGES = st.one_of(
    st.builds(lambda id, acls: put(id, global_acls=acls, overwrite=True), IDS, PERMISSIONS), st.builds(delete, IDS)
)


@settings(max_examples=150, deadline=None)
@given(st.lists(st.tuples(IDS, CHANGES), max_size=12))
def test_whatever_principals_do_to_one_another_an_admin_is_left(changes: list[tuple[str, Message]]) -> None:
    engine = Engine()
    for caller, change in changes:
        method = change.DESCRIPTOR.name.removesuffix("Request")
        engine.answer(method, change, principal=caller)
        assert not engine.unexpected
        engine.principal = next(id for id in ("anonymous", "ada", "bob") if is_admin(engine, id))
        assert engine.principal in found(engine, is_admin=True)


def is_admin(engine: Engine, id: str) -> bool:
    engine.principal = id
    me: Principal = engine.get("Whoami", Empty(), Principal)
    return me.id.id == id and me.global_acls == ADMIN
