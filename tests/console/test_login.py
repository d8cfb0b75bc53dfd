"""People log in at the identity provider of their cluster."""

import json
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

import pytest
from playwright.sync_api import Browser, expect

from tests.ports import free_ports
from tests.processes.authority import Authority
from tests.processes.identity_provider import PASSWORD, USER, IdentityProvider
from tests.processes.ports import TOKENS, WEB, Ports
from tests.processes.server_processes import Cluster
from tests.security.provider import mock_provider

pytestmark = pytest.mark.slow


def test_a_person_logs_in_and_leaves(tmp_path: Path, browser: Browser) -> None:
    with IdentityProvider(tmp_path / "provider") as provider, Ports(tmp_path, provider) as ports:
        context = browser.new_context(base_url=f"https://{ports.addresses[WEB[TOKENS]]}", ignore_https_errors=True)
        page = context.new_page()
        allowed = {"acls": [{"resources": ["ACL_ALL_RESOURCES"], "allowedActions": ["READ"]}]}
        plain = f"http://{ports.cluster.http[ports.cluster.nodes[0].name]}/littlehorse.LittleHorse"
        assert page.request.post(f"{plain}/PutPrincipal", data={"id": USER, "globalAcls": allowed}).ok
        page.goto("/#/cluster")
        assert page.request.get("/nodes").json() == {"isServing": True}, "the nodes' names need a login"
        for token, message in (("wrong", "The cluster has refused the token"), ("cut…", "Token has characters")):
            page.get_by_label("Token").fill(token)
            page.get_by_role("button", name="Use token").click()
            expect(page.get_by_role("alert").filter(has_text=message)).to_contain_text("Paste a current access token")
        page.get_by_role("button", name="Log in").click()
        for field, text in (("username", USER), ("password", PASSWORD)):
            page.locator(f"#{field}").fill(text)
            page.locator(f"form:has(#{field}) button[type=submit]").click()
        expect(page.get_by_role("heading", level=1)).to_have_text("Cluster")
        expect(page.locator(".me")).to_contain_text(USER)
        page.get_by_role("button", name="Log out").click()
        expect(page.get_by_role("heading", level=1)).to_have_text("Authentication required")
        context.close()


@pytest.mark.sampled(1)
@pytest.mark.parametrize(
    ("response", "shown"),
    [
        ({"error": "access_denied", "error_description": "Not assigned"}, "Login failed: access_denied: Not assigned"),
        ({"code": "c", "state": "of another tab"}, 'unexpected "state"'),
        ({"code": "c", "iss": "https://other.example.org"}, 'unexpected "iss"'),
        ({"code": "c"}, "invalid_client: Invalid client credentials"),
    ],
)
def test_the_login_requests_the_configured_scope_and_shows_why_it_failed(
    tmp_path: Path, browser: Browser, response: dict[str, str], shown: str
) -> None:
    ca, (port,) = Authority(tmp_path / "ca"), free_ports(1)
    certificate, key = ca.issue("server", "127.0.0.1")
    with mock_provider() as provider:
        listener = f"""
            [listeners.web]
            listen = "127.0.0.1:{port}"
            protocol = "http"
            certificate = "{certificate}"
            key = "{key}"
            [listeners.web.oauth]
            issuer = "{provider.issuer}"
            audience = "konik"
            login_client = "console"
            login_scope = "openid api://konik/access"
            login_parameters = {{ audience = "https://konik" }}
        """
        provider.authorization_response = response
        with Cluster(tmp_path / "nodes", size=1, tables=lambda node: listener) as cluster:
            cluster.bootstrap()
            with browser.new_context(ignore_https_errors=True) as context:
                page = context.new_page()
                page.goto(f"https://127.0.0.1:{port}/")
                page.get_by_role("button", name="Log in").click()
                expect(page.locator("body")).to_contain_text(shown, timeout=15_000)
    [query] = [query for path, query in provider.requests if path == "/authorize"]
    expected = {"policy": "sign-in", "scope": "openid api://konik/access", "audience": "https://konik"}
    assert expected.items() <= query.items()


def test_a_logout_has_the_id_token_as_its_hint_except_at_entra_id(tmp_path: Path, browser: Browser) -> None:
    id_token = "x" * 5000
    hints = {
        "https://example.okta.com/oauth2/default": [id_token],
        "https://keycloak.example.org/realms/login.microsoftonline.com": [id_token],
        "https://login.microsoftonline.com/tenant/v2.0": None,
        "https://login.microsoftonline.us/tenant/v2.0": None,
        "https://sts.windows.net/tenant/": None,
    }
    with Cluster(tmp_path, size=1) as cluster:
        (address,) = cluster.bootstrap().http.values()
        endpoint = f"http://{address}/end-session"
        for issuer, hint in hints.items():
            provider = {"client": "console", "metadata": {"issuer": issuer, "end_session_endpoint": endpoint}}
            session = {"token": "t", "tokens": json.dumps({"id_token": id_token}), "provider": json.dumps(provider)}
            with browser.new_context() as context:
                page = context.new_page()
                page.add_init_script(f"Object.assign(sessionStorage, {json.dumps(session)})")
                page.goto(f"http://{address}")
                with page.expect_request(lambda request: request.url.startswith(endpoint)) as logout:
                    page.get_by_role("button", name="Log out").click()
                assert parse_qs(urlsplit(logout.value.url).query).get("id_token_hint") == hint, issuer
