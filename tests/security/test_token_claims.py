"""The principal of each provider's tokens. The claims follow the providers' documentation and published samples."""

import pytest

from konik.server.auth.tokens import Tokens
from konik.statemachine.limits.names import require_principal_id
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.security.identity import name_in
from tests.security.provider import AUDIENCE, call_with, mock_provider

pytestmark = pytest.mark.asyncio

KEYCLOAK = {"typ": "Bearer", "azp": "app", "sub": "7f3c", "scope": "profile email"}
KEYCLOAK_USER = KEYCLOAK | {"preferred_username": "ada", "sid": "s1"}
KEYCLOAK_SERVICE = KEYCLOAK | {"preferred_username": "service-account-app"}
ENTRA_V1 = {"ver": "1.0", "tid": "t", "appid": "app", "appidacr": "1"}
ENTRA_V2 = {"ver": "2.0", "tid": "t", "azp": "app", "azpacr": "1"}
ENTRA_USER = ENTRA_V2 | {"scp": "access", "sub": "pairwise", "oid": "oid-ada", "preferred_username": "ada@example.org"}
ENTRA_SERVICE = ENTRA_V2 | {"sub": "oid-app", "oid": "oid-app", "roles": ["worker"]}
OKTA = {"ver": 1, "jti": "AT.x", "cid": "app", "scp": ["konik"]}
SERVICE_ACCOUNT = "system:serviceaccount:shop:worker"

ACCESS_TOKENS = {
    "Keycloak user": (KEYCLOAK_USER | {"scope": "openid profile", "nonce": "n"}, "ada"),
    "Keycloak user without openid": (KEYCLOAK_USER, "ada"),
    "Keycloak user, introspected": (KEYCLOAK_USER | {"client_id": "app", "username": "ada"}, "ada"),
    "Keycloak service": (KEYCLOAK_SERVICE, "app"),
    "Keycloak service with capitals": (KEYCLOAK_SERVICE | {"azp": "App"}, "App"),
    "Keycloak service without profile": (KEYCLOAK | {"client_id": "app", "clientHost": "10.0.0.1"}, "app"),
    "Keycloak service with openid, as released": (KEYCLOAK_SERVICE | {"scope": "openid"}, "service-account-app"),
    "Auth0 user": ({"sub": "auth0|1", "azp": "app", "scope": "openid", "aud": [AUDIENCE, "userinfo"]}, "auth0|1"),
    "Auth0 user without openid": ({"sub": "auth0|1", "azp": "app", "scope": "read"}, "auth0|1"),
    "Auth0 user without scopes": ({"sub": "auth0|1", "azp": "app", "gty": "password"}, "auth0|1"),
    "Auth0 service": ({"sub": "app@clients", "azp": "app", "gty": "client-credentials"}, "app"),
    "Auth0 service, RFC 9068 profile": ({"sub": "app@clients", "client_id": "app"}, "app"),
    "Okta user": (OKTA | {"sub": "ada@example.org", "uid": "00u1"}, "ada@example.org"),
    "Okta service": (OKTA | {"sub": "app"}, "app"),
    "Entra v2 user": (ENTRA_USER, "oid-ada"),
    "Entra v2, another user": (ENTRA_USER | {"oid": "oid-bob"}, "oid-bob"),
    "Entra v2 service": (ENTRA_SERVICE, "app"),
    "Entra v2 service that is its own audience": (ENTRA_SERVICE | {"azp": AUDIENCE}, AUDIENCE),
    "Entra v1 user": (ENTRA_V1 | {"scp": "access", "sub": "pairwise", "oid": "oid-ada", "upn": "a@b"}, "oid-ada"),
    "Entra v1 service": (ENTRA_V1 | {"sub": "oid-app", "oid": "oid-app"}, "app"),
    "Kubernetes": (
        {"sub": SERVICE_ACCOUNT, "aud": [AUDIENCE], "kubernetes.io": {"namespace": "shop"}},
        SERVICE_ACCOUNT,
    ),
    "RFC 9068 user": ({"sub": "u1", "client_id": "app", "scope": "konik"}, "u1"),
    "RFC 9068 service": ({"sub": "app", "client_id": "app"}, "app"),
    "service without a subject": ({"client_id": "app", "scope": "konik"}, "app"),
}

OTHER_TOKENS = {
    "Keycloak ID token": ({"typ": "ID", "azp": AUDIENCE, "sub": "7f3c", "preferred_username": "ada"}, "an ID token"),
    "Keycloak ID token of a service": (KEYCLOAK_SERVICE | {"typ": "ID"}, "an ID token"),
    "Keycloak refresh token": (KEYCLOAK_USER | {"typ": "Refresh"}, "a refresh token"),
    "Auth0 ID token": ({"sub": "auth0|1", "azp": AUDIENCE, "sid": "s1"}, "an ID token"),
    "Okta ID token": ({"sub": "00u1", "jti": "ID.x", "idp": "00o1", "at_hash": "h"}, "an ID token"),
    "Entra ID token": ({"sub": "pairwise", "oid": "oid-ada", "tid": "t", "ver": "2.0"}, "an ID token"),
    "ID token of another client": ({"sub": "u1", "azp": "app", "nonce": "n"}, "an ID token"),
    "ID token that declares its use": ({"sub": "u1", "azp": "app", "token_use": "id"}, "an ID token"),
    "Keycloak user without a name": ({"typ": "Bearer", "azp": "app", "sid": "s1", "scope": ""}, "set oauth.user_claim"),
}


@pytest.fixture(scope="module")
def provider():
    with mock_provider() as provider:
        yield provider


@pytest.fixture(params=["signature", "introspection"])
def principal(request, provider, tmp_path):
    """Returns the principal of a token with the given claims, for both ways to validate it."""
    secret = tmp_path / "secret"
    secret.write_text("secret")
    client = {"client_id": "konik", "client_secret_file": secret} if request.param == "introspection" else {}

    async def principal(claims, **settings):
        provider.introspection = {"active": True, "aud": AUDIENCE} | claims
        tokens = Tokens(provider.settings(**client, **settings))
        return name_in(await tokens.identify(call_with(provider.sign(claims))))

    return principal


@pytest.mark.parametrize("kind", ACCESS_TOKENS)
async def test_an_access_token_names_its_user_or_service(principal, kind):
    claims, name = ACCESS_TOKENS[kind]
    assert await principal(claims) == name
    require_principal_id(name)


@pytest.mark.parametrize("kind", OTHER_TOKENS)
async def test_other_tokens_are_refused_with_the_reason(principal, kind):
    claims, reason = OTHER_TOKENS[kind]
    with pytest.raises(Rejection) as refused:
        await principal(claims)
    assert refused.value.code is Code.UNAUTHENTICATED and reason in refused.value.message


async def test_the_claims_are_configurable(principal):
    settings = {"user_claim": "preferred_username", "client_claim": "oid"}
    assert await principal(ENTRA_USER, **settings) == "ada@example.org"
    assert await principal(ENTRA_SERVICE, **settings) == "oid-app"


async def test_a_missing_configured_claim_has_no_fallback(principal):
    with pytest.raises(Rejection, match="does not name its user in the claim email"):
        await principal(KEYCLOAK_USER, user_claim="email")


async def test_an_unverified_email_address_names_no_principal(principal):
    claims = KEYCLOAK_USER | {"email": "boss@example.org"}
    assert await principal(claims | {"email_verified": True}, user_claim="email") == "boss@example.org"
    with pytest.raises(Rejection, match="not verified"):
        await principal(claims | {"email_verified": False}, user_claim="email")
