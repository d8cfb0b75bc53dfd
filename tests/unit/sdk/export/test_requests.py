"""An HTTP request of the SDK carries only what its user has configured, and goes through the environment's proxy."""

import asyncio
import base64
import os
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from httpx2 import URL

from konik.httpclient.proxies import proxy_for
from konik.sdk.errors import SettingError
from konik.sdk.export.webhook import target_of
from konik.sdk.transport.token_endpoint import TokenEndpoint
from tests.unit.sdk.export.feeds import feed_of
from tests.unit.sdk.export.receiver import SkippingClock, export


def basic(login):
    return f"Basic {base64.b64encode(login.encode()).decode()}"


@contextmanager
def recording():
    """Yields the address of a server that also passes for a proxy, and each request's target and two logins."""
    seen = []

    class Handler(BaseHTTPRequestHandler):
        protocol_version, wbufsize = "HTTP/1.1", -1

        def do_POST(self):
            seen.append((self.path, self.headers["Authorization"], self.headers["Proxy-Authorization"]))
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            body = b'{"access_token": "token"}'
            self.send_response(307 if self.path.endswith("/moved") else 200)
            self.send_header("Location", "/token")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def do_CONNECT(self):
            seen.append((self.path, self.headers["Authorization"], self.headers["Proxy-Authorization"]))
            self.send_error(407)

        def log_message(self, *_):
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            yield f"127.0.0.1:{server.server_port}", seen
        finally:
            server.shutdown()


@pytest.fixture(autouse=True)
def netrc(tmp_path, monkeypatch):
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)
    (file := tmp_path / "netrc").write_text("default login me password made-up\n")
    monkeypatch.setenv("NETRC", str(file))
    return file


def post_to(url, clock=None):
    async def main():
        await export(await feed_of("a"), url, clock or SkippingClock())

    asyncio.run(main())


@pytest.mark.parametrize("entry", ["default", "machine 127.0.0.1"])
def test_a_webhook_has_its_url_as_written_and_no_login_from_netrc(netrc, entry):
    netrc.write_text(f"{entry} login me password made-up\n")
    target = "/a%2fb/../%7Ec?sp=%2Ftriggers%2Frun&sig=a%3D%2B+&list[]=%41"
    with recording() as (address, seen):
        post_to(f"http://{address}{target}")
    assert set(seen) == {(target, None, None)}


def test_a_login_in_the_webhooks_url_is_sent():
    with recording() as (address, seen):
        post_to(f"http://ada:a%2Fb%40c@{address}")
    assert set(seen) == {("/", basic("ada:a/b@c"), None)}


def test_only_what_a_request_cannot_hold_is_escaped():
    assert target_of("https://bücher.example/a b/ü%2F?q=100%&r=%2f#part") == b"/a%20b/%C3%BC%2F?q=100%25&r=%2f"


def test_httpx2_does_not_log_a_webhooks_secrets(caplog):
    caplog.set_level("DEBUG")
    with recording() as (address, _):
        post_to(f"http://ada:hunter2@{address}/hunter2?token=hunter2")
    assert address in caplog.text and "hunter2" not in caplog.text


@pytest.fixture
def remote(monkeypatch):
    """Makes the servers on loopback count as other machines."""
    monkeypatch.setattr("konik.httpclient.proxies.is_loopback", lambda host: False)


@pytest.mark.parametrize(("proxy", "login"), [("{}", None), ("http://ada:a%40b@{}", basic("ada:a@b"))])
def test_a_webhook_goes_through_the_proxy_with_the_proxys_own_login(remote, monkeypatch, proxy, login):
    with recording() as (address, seen), recording() as (endpoint, direct):
        monkeypatch.setenv("http_proxy", proxy.format(address))
        post_to(url := f"http://{endpoint}/hook?sp=%2F")
    assert set(seen) == {(url, None, login)} and len(seen) > 1 and not direct


def test_a_proxy_that_refuses_the_tunnel_is_named_without_its_password(remote, monkeypatch, caplog):
    class Impatient(SkippingClock):
        async def sleep(self, seconds):
            raise InterruptedError

    with recording() as (address, seen), recording() as (endpoint, _), pytest.raises(InterruptedError):
        monkeypatch.setenv("https_proxy", f"http://ada:hunter2@{address}")
        post_to(f"https://{endpoint}/hook", Impatient())
    assert set(seen) == {(endpoint, None, basic("ada:hunter2"))}
    assert "the proxy has answered 407" in caplog.text and "hunter2" not in caplog.text


@pytest.mark.parametrize(
    ("host", "exempt", "is_direct"),
    [
        ("a.example", ".example", True),
        ("a:81", "a:81", True),
        ("a:81", "a:82", False),
        ("[::1]:81", "::1", True),
        ("10.96.0.1:443", ".svc, 10.96.0.0/12", True),
        ("[fd00::1]:443", "10.96.0.0/12,fd00::/108", True),
        ("10.112.0.1", "10.96.0.0/12", False),
        ("a.example", "10.96.0.0/12,a/b", False),
    ],
)
def test_no_proxy_exempts_hosts(monkeypatch, host, exempt, is_direct):
    monkeypatch.setenv("https_proxy", "https://proxy.example")
    monkeypatch.setenv("no_proxy", exempt)
    assert proxy_for(URL(f"https://{host}")) == (None if is_direct else URL("https://proxy.example"))


@pytest.mark.parametrize("proxy", ["socks5://ada:hunter2@127.0.0.1", "http://ada:hunter2@127.0.0.1:port"])
def test_an_unusable_proxy_is_an_error_and_not_bypassed(remote, monkeypatch, proxy):
    monkeypatch.setenv("http_proxy", proxy)
    with recording() as (endpoint, _), pytest.raises(SettingError, match="http_proxy is not of the form") as raised:
        post_to(f"http://{endpoint}")
    assert "hunter2" not in str(raised.value)


def test_a_redirected_token_request_has_no_login_from_netrc(remote, monkeypatch):
    with recording() as (address, seen), recording() as (provider, _):
        monkeypatch.setenv("http_proxy", f"http://{address}")
        assert TokenEndpoint(f"http://{provider}/a%2Fb/moved", "id", "secret", None, None).fetch()[0] == "token"
    assert seen == [(f"http://{provider}/{path}", basic("id:secret"), None) for path in ("a%2Fb/moved", "token")]
