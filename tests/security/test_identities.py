"""The groups of each provider's tokens, and the visitors of `konik dev`."""

from types import SimpleNamespace

import pytest

from konik.cluster.config import OAuth
from konik.server.auth import visitors
from konik.server.auth.tokens import identity_of
from konik.statemachine.rejection import Rejection
from konik.statemachine.security.identity import CallerIdentity, unpack

USER = {"sub": "ada", "scope": "openid"}


def identity(claims, claim):
    settings = OAuth(issuer="https://id.example.org", audience="konik", groups_claim=claim)
    return unpack(identity_of(claims, settings).pack())


@pytest.mark.parametrize(
    ("claim", "claims", "groups"),
    [
        (None, {"groups": ["credit"]}, None),
        ("groups", {}, ()),
        ("groups", {"groups": ["/credit", "credit", "/eu/credit", "//x"]}, ("/x", "credit", "eu/credit")),
        ("groups", {"groups": "Credit, Risk"}, ("Credit, Risk",)),
        ("groups", {"groups": [17, "BANK\\Kredyt ż"]}, ("17", "BANK\\Kredyt ż")),
        ("groups", {"groups": ["", "/", "a\x1fadmin", "\ud800", "x" * 257, "credit"]}, ("credit",)),
        ("realm_access.roles", {"realm_access": {"roles": ["credit"]}}, ("credit",)),
        ("realm_access.roles", {"realm_access": ["roles"]}, ()),
        ("resource_access.bank.app.roles", {"resource_access": {"bank": {}, "bank.app": {"roles": ["a"]}}}, ("a",)),
        ("https://example.org/groups", {"https://example.org/groups": ["credit"]}, ("credit",)),
        ("roles", {"roles": ["credit"], "_claim_names": {"groups": "src1"}}, ("credit",)),
    ],
)
def test_groups_come_from_the_configured_claim(claim, claims, groups):
    assert identity(USER | claims, claim) == CallerIdentity("ada", groups, is_login=True)


@pytest.mark.parametrize(
    ("claims", "reason"),
    [
        ({"_claim_names": {"groups": "src1"}}, "more than 200"),
        ({"hasgroups": True}, "more than 200"),
        ({"groups": [{"name": "credit"}]}, "not a list of names"),
        ({"groups": {"roles": []}}, "not a list of names"),
    ],
)
def test_a_token_whose_groups_are_unknown_is_refused_with_the_reason(claims, reason):
    with pytest.raises(Rejection, match=reason):
        identity(USER | claims, "groups")


def test_a_service_has_groups_but_is_no_login():
    portal = CallerIdentity("portal", ("apps",), is_service=True)
    assert identity({"client_id": "portal", "groups": ["apps"]}, "groups") == portal


@pytest.mark.asyncio
async def test_a_visitor_is_who_its_headers_say():
    async def visitor(user, groups):
        headers = [(visitors.USER, user), (visitors.GROUPS, groups)]
        return unpack(await visitors.identify(SimpleNamespace(invocation_metadata=lambda: headers)))

    assert await visitor("%C5%BCak", "/credit, a%2Cb,") == CallerIdentity("żak", ("a,b", "credit"), True, True)
    assert await visitor("", "credit") == CallerIdentity("anonymous")
    with pytest.raises(Rejection, match="Invalid name"):
        await visitor("ada%1Fg", "")
