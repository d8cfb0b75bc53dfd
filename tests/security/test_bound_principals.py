"""A principal that is bound to one kind of credential gives its permissions to no other kind."""

import pytest

from konik.statemachine import version
from konik.statemachine.rejection import Code
from konik.statemachine.security.identity import CallerIdentity
from konik.testing.engine import Engine
from tests.security.form_matrix import EVERYTHING, OWNER, Calls, succeed

ROOT = CallerIdentity("root")
CALLERS = {
    "CERTIFICATE": [CallerIdentity("ada")],
    "LOGIN": [CallerIdentity("ada", groups, is_login=True) for groups in (None, (), ("credit",))],
    "SERVICE": [CallerIdentity("ada", groups, is_service=True) for groups in (None, (), ("credit",))],
}


def closed(engine):
    call = Calls(engine)
    succeed(call, OWNER, "PutPrincipal", id="root", global_acls=EVERYTHING)
    succeed(call, OWNER, "PutPrincipal", id="anonymous", overwrite=True)
    return call


def put_ada(call, **fields):
    succeed(call, ROOT, "PutPrincipal", id="ada", global_acls=EVERYTHING, overwrite=True, **fields)


def allowed_kinds(call):
    """Every caller of a kind gets the same verdict, for a command and for a query."""
    verdicts = {
        kind: {call(caller, method, id="default")[0] for caller in callers for method in ("PutTenant", "GetTenant")}
        for kind, callers in CALLERS.items()
    }
    assert all(codes in ({Code.OK}, {Code.PERMISSION_DENIED}) for codes in verdicts.values()), verdicts
    return [kind for kind, codes in verdicts.items() if codes == {Code.OK}]


@pytest.mark.parametrize("kind", CALLERS)
def test_a_binding_lasts_until_a_request_names_another_kind(kind):
    call = closed(Engine())
    put_ada(call)
    assert allowed_kinds(call) == list(CALLERS)
    put_ada(call, credential=kind)
    assert allowed_kinds(call) == [kind]
    put_ada(call)
    assert allowed_kinds(call) == [kind]
    put_ada(call, credential="ANY_CREDENTIAL")
    assert allowed_kinds(call) == list(CALLERS)


@pytest.mark.parametrize(
    ("id", "code"),
    [("anonymous", Code.INVALID_ARGUMENT), ("/credit", Code.INVALID_ARGUMENT), ("root", Code.FAILED_PRECONDITION)],
)
def test_a_binding_that_would_lock_out_its_callers_is_refused(id, code):
    call = closed(Engine())
    assert call(ROOT, "PutPrincipal", id=id, global_acls=EVERYTHING, overwrite=True, credential="LOGIN")[0] is code


def test_an_earlier_version_binds_nobody():
    call = closed(Engine(active_version=version.BOUND_PRINCIPALS.version - 1))
    put_ada(call, credential="CERTIFICATE")
    assert allowed_kinds(call) == list(CALLERS)
