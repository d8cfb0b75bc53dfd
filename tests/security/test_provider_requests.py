"""How nodes and the SDK talk to an identity provider: keys, secrets, errors, proxies and private CAs."""

import json
from types import SimpleNamespace

import grpc
import pytest
from starlette.requests import Request

from konik.sdk import TokenError, from_environment
from konik.sdk.transport import tokens as sdk_tokens
from konik.sdk.transport.tokens import ClientCredentials
from konik.server.auth import tokens as node_tokens
from konik.server.auth.tokens import Tokens
from konik.server.http.login import Login
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.security.identity import CallerIdentity
from tests.processes.authority import Authority
from tests.security.provider import JWK, call_with, mock_provider, mock_proxy, resolve_only_loopback

pytestmark = pytest.mark.asyncio

BILLING = CallerIdentity("billing", is_service=True).pack()
SERVICE = {"client_id": "billing"}


@pytest.fixture(autouse=True)
def isolated(monkeypatch):
    resolve_only_loopback(monkeypatch)
    for name in ("http_proxy", "https_proxy", "all_proxy", "no_proxy", "requests_ca_bundle", "curl_ca_bundle"):
        monkeypatch.delenv(name, raising=False)
        monkeypatch.delenv(name.upper(), raising=False)


@pytest.fixture
def provider():
    with mock_provider() as provider:
        yield provider


@pytest.fixture
def remote(tmp_path):
    """A provider with a private CA, whose name only the proxy can resolve."""
    ca = Authority(tmp_path / "ca")
    with mock_provider("id.test", ca.issue("id", "id.test")) as provider, mock_proxy(provider.port) as proxy:
        yield SimpleNamespace(provider=provider, proxy=proxy, ca=ca.root)


def introspecting(provider, tmp_path, secret="secret"):
    (tmp_path / "secret").write_text(secret, encoding="utf-8")
    provider.introspection = SERVICE | {"active": True}
    return Tokens(provider.settings(client_id=provider.client[0], client_secret_file=tmp_path / "secret"))


async def refusal(tokens, token):
    with pytest.raises(Rejection) as refused:
        await tokens.identify(call_with(token))
    return refused.value


@pytest.mark.parametrize("algorithm", ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"])
async def test_an_rsa_key_without_alg_verifies_every_rsa_algorithm(provider, algorithm):
    assert "alg" not in JWK
    assert await Tokens(provider.settings()).identify(call_with(provider.sign(SERVICE, algorithm))) == BILLING


async def test_a_key_with_alg_verifies_only_that_algorithm(provider):
    provider.keys = [JWK | {"alg": "RS256"}]
    assert (await refusal(Tokens(provider.settings()), provider.sign(SERVICE, "PS256"))).code is Code.UNAUTHENTICATED


async def test_an_encryption_key_verifies_nothing(provider):
    provider.keys = [JWK | {"use": "enc"}, JWK | {"kid": "other"}]
    assert "has no key k" in (await refusal(Tokens(provider.settings()), provider.sign(SERVICE))).message


async def test_an_introspection_result_without_exp_is_cached_for_a_minute(provider, tmp_path, monkeypatch):
    tokens = introspecting(provider, tmp_path)
    assert await tokens.identify(call_with("opaque")) == BILLING
    provider.introspection = {"active": False}
    assert await tokens.identify(call_with("opaque")) == BILLING
    later = node_tokens.time() + 61
    monkeypatch.setattr(node_tokens, "time", lambda: later)
    assert (await refusal(tokens, "opaque")).code is Code.UNAUTHENTICATED


@pytest.mark.parametrize("decodes", [True, False])
@pytest.mark.parametrize("secret", ["a+b/c=", "50%25 of:it", "gehëim€"])
async def test_any_secret_works_whether_or_not_the_provider_decodes_it(provider, tmp_path, secret, decodes):
    provider.client, provider.decodes_credentials = ("konik", secret), decodes
    assert await ClientCredentials(f"{provider.issuer}/token", "konik", secret)() == "issued"
    assert len(provider.requests) == (1 if decodes else 2)
    tokens = introspecting(provider, tmp_path, f"\ufeff{secret}\r\n")
    assert await tokens.identify(call_with("first")) == BILLING
    provider.requests.clear()
    assert await tokens.identify(call_with("second")) == BILLING
    assert len(provider.requests) == 1


async def test_a_wrong_secret_is_reported_in_the_providers_words(provider, tmp_path):
    refused = await refusal(introspecting(provider, tmp_path, "wrong+"), "opaque")
    assert refused.code is Code.UNAVAILABLE and "invalid_client: Invalid client credentials" in refused.message
    with pytest.raises(TokenError, match="invalid_client: Invalid client credentials") as error:
        await ClientCredentials(f"{provider.issuer}/token", "konik", "wrong+")()
    assert error.value.code is grpc.StatusCode.UNAUTHENTICATED


async def test_an_error_page_is_quoted(provider):
    provider.failures = [(502, "upstream\nis down", {})] * 2
    assert "502 upstream is down" in (await refusal(Tokens(provider.settings()), provider.sign(SERVICE))).message
    with pytest.raises(TokenError, match="502 upstream is down"):
        await ClientCredentials(f"{provider.issuer}/token", "konik", "secret")()


async def test_the_sdk_requests_a_scope_and_an_audience(provider):
    variables = {
        "LHC_API_PROTOCOL": "TLS",
        "LHC_OAUTH_ACCESS_TOKEN_URL": f"{provider.issuer}/token",
        "LHC_OAUTH_CLIENT_ID": "konik",
        "LHC_OAUTH_CLIENT_SECRET": "secret",
        "KONIK_OAUTH_SCOPE": "api://konik/.default read",
        "KONIK_OAUTH_AUDIENCE": "https://konik",
    }
    assert await from_environment(variables)["token"]() == "issued"
    form = {"grant_type": "client_credentials", "scope": "api://konik/.default read", "audience": "https://konik"}
    assert provider.requests == [("/token", form)]


async def test_the_sdk_retries_after_429_when_the_provider_allows_it(provider, monkeypatch):
    now = 1_000.0
    monkeypatch.setattr(sdk_tokens, "monotonic", lambda: now)
    provider.failures = [(429, {"error": "too_many_requests"}, {"Retry-After": 5})]
    token = ClientCredentials(f"{provider.issuer}/token", "konik", "secret")
    for now in (1_000.0, 1_004.0):  # noqa: B007
        with pytest.raises(TokenError, match="too_many_requests") as error:
            await token()
        assert error.value.code is grpc.StatusCode.UNAVAILABLE and len(provider.requests) == 1
    now = 1_005.0
    assert await token() == "issued"


async def test_the_sdk_follows_a_token_file(tmp_path, monkeypatch):
    file, now = tmp_path / "token", 1_000.0
    monkeypatch.setattr(sdk_tokens, "monotonic", lambda: now)
    token = from_environment({"LHC_API_PROTOCOL": "TLS", "KONIK_TOKEN_FILE": str(file)})["token"]
    with pytest.raises(TokenError, match="cannot be read: No such file"):
        await token()
    for content, encoding in (("first", "utf-8-sig"), ("second", "utf-16")):
        file.write_text(f"{content}\n", encoding=encoding)
        assert await token() == content
        now += sdk_tokens.FILE_REREAD_S


async def test_a_node_reaches_the_provider_through_https_proxy(remote, monkeypatch):
    monkeypatch.setenv("https_proxy", remote.proxy.url)
    settings, token = remote.provider.settings(ca=remote.ca), remote.provider.sign(SERVICE)
    assert await Tokens(settings).identify(call_with(token)) == BILLING
    assert set(remote.proxy.targets) == {f"id.test:{remote.provider.port}"}
    assert "CERTIFICATE_VERIFY_FAILED" in (await refusal(Tokens(remote.provider.settings()), token)).message
    monkeypatch.setenv("no_proxy", "id.test")
    assert "Name or service not known" in (await refusal(Tokens(settings), token)).message


async def test_the_sdk_uses_https_proxy_and_the_systems_cas(remote, monkeypatch):
    monkeypatch.setenv("https_proxy", remote.proxy.url)
    arguments = f"{remote.provider.issuer}/token", "konik", "secret"
    with pytest.raises(TokenError, match="CERTIFICATE_VERIFY_FAILED"):
        await ClientCredentials(*arguments)()
    monkeypatch.setenv("SSL_CERT_FILE", str(remote.ca))
    assert await ClientCredentials(*arguments)() == "issued"


async def test_a_provider_on_loopback_is_reached_without_the_proxy(provider, monkeypatch):
    with mock_proxy(provider.port) as proxy:  # it answers everything but CONNECT with an error
        monkeypatch.setenv("http_proxy", proxy.url)
        assert await Tokens(provider.settings()).identify(call_with(provider.sign(SERVICE))) == BILLING
        assert await ClientCredentials(f"{provider.issuer}/token", "konik", "secret")() == "issued"


async def test_discovery_can_require_a_token_as_on_kubernetes(provider, tmp_path):
    provider.discovery_token, token = "of-the-pod", provider.sign(SERVICE)
    assert "system:anonymous" in (await refusal(Tokens(provider.settings()), token)).message
    (tmp_path / "token").write_text("of-the-pod")
    tokens = Tokens(provider.settings(discovery_token_file=tmp_path / "token"))
    assert await tokens.identify(call_with(token)) == BILLING


@pytest.mark.parametrize(("name", "is_trusted"), [("127.0.0.1", True), ("other.test", False)])
async def test_a_private_ca_needs_no_key_usage_but_the_host_name_must_match(tmp_path, name, is_trusted):
    ca = Authority(tmp_path / "ca", has_key_usage=False)
    with mock_provider(files=ca.issue("api", name)) as provider:
        tokens, token = Tokens(provider.settings(ca=ca.root)), provider.sign(SERVICE)
        if is_trusted:
            assert await tokens.identify(call_with(token)) == BILLING
        else:
            assert "IP address mismatch" in (await refusal(tokens, token)).message


async def test_the_console_is_told_the_scope_and_the_providers_reason_for_a_failed_login(provider):
    settings = provider.settings(login_client="console", login_scope="openid k", login_parameters={"audience": "a"})
    start, finish, _ = (route.endpoint for route in Login(settings).routes())
    told = json.loads((await start(None)).body)
    assert (told["scope"], told["parameters"]) == ("openid k", {"audience": "a"})

    callback = {"code": "c", "verifier": "v", "address": "https://localhost/"}
    provider.failures = [(403, {"error": "invalid_grant", "error_description": "Code expired"}, {})]
    provider.failures.append((200, {"access_token": "issued"}, {}))
    assert "invalid_grant: Code expired" in (await post(finish, **callback))[1]["message"]
    assert await post(finish, **callback) == (200, {"token": "issued"})


async def post(endpoint, **fields):
    async def body():
        return {"type": "http.request", "body": json.dumps(fields).encode()}

    response = await endpoint(Request({"type": "http", "headers": []}, body))
    return response.status_code, json.loads(response.body)


async def test_a_login_or_logout_that_is_too_large_gets_413(provider):
    _, *routes = Login(provider.settings(login_client="console")).routes()
    assert [(await post(route.endpoint, refresh_token="x" * 20_000))[0] for route in routes] == [413, 413]


async def test_a_login_is_renewed_until_the_provider_refuses_and_survives_its_outage(provider):
    start, finish, _ = (route.endpoint for route in Login(provider.settings(login_client="console")).routes())
    await start(None)
    session = {"refresh_token": "second", "id_token": "id", "expires_in": 300}
    provider.failures = [
        (200, {"access_token": "a"} | session, {}),
        (400, {"error": "invalid_grant"}, {}),
        (502, "", {}),
    ]
    assert await post(finish, refresh_token="first") == (200, {"token": "a"} | session)
    assert provider.requests[-1][1] == {"grant_type": "refresh_token", "client_id": "console", "refresh_token": "first"}
    assert [(await post(finish, refresh_token=each))[0] for each in ("second", "second", 7)] == [401, 503, 400]


async def test_no_callers_input_pauses_the_requests_of_others(provider):
    start, finish, _ = (route.endpoint for route in Login(provider.settings(login_client="console")).routes())
    await start(None)
    for odd in ("", "a&b=%zz €#", "\0"):
        provider.failures = [(400, {"error": "invalid_grant"}, {})] * 2
        assert (await post(finish, code=odd, verifier=odd, address=odd))[0] == 401
        assert (await post(finish, refresh_token=odd))[0] == 401
    assert provider.requests[-1][1]["refresh_token"] == "\0"
    provider.failures = [(200, {"access_token": "a"}, {})]
    assert await post(finish, refresh_token="first") == (200, {"token": "a"})


async def test_a_redirect_to_another_server_is_followed_without_the_secret(provider, tmp_path):
    (tmp_path / "token").write_text("of-the-pod")
    with mock_provider() as other:
        other.discovery_token = "of-the-pod"
        provider.failures = [(302, "", {"Location": other.issuer})]
        tokens = Tokens(provider.settings(discovery_token_file=tmp_path / "token"))
        assert "system:anonymous" in (await refusal(tokens, provider.sign(SERVICE))).message


@pytest.mark.parametrize("content", ["", "hunter2\nhunter2"])
async def test_a_file_without_exactly_one_secret_is_named_and_not_quoted(provider, tmp_path, content):
    (tmp_path / "token").write_text(content)
    refused = await refusal(Tokens(provider.settings(discovery_token_file=tmp_path / "token")), provider.sign(SERVICE))
    assert "must hold one secret" in refused.message and "hunter2" not in refused.message


async def test_a_logout_revokes_the_refresh_token_and_the_console_learns_where_the_session_ends(provider):
    start, _, end = (route.endpoint for route in Login(provider.settings(login_client="console")).routes())
    urls = {f"{name}_endpoint": f"{provider.issuer}/{name}" for name in ("authorization", "revocation", "end_session")}
    provider.failures = [(200, {"issuer": provider.issuer} | urls, {}), (200, "", {})]
    assert await post(end, refresh_token="first") == (200, {})
    path, form = provider.requests[-1]
    assert (path, form["token"]) == ("/revocation", "first")
    assert json.loads((await start(None)).body)["metadata"]["end_session_endpoint"] == urls["end_session_endpoint"]
