"""`konik certs secrets` against a stand-in for the Kubernetes API, whose CA has no key usage extension."""

import json
import ssl
from contextlib import ExitStack

import pytest

from konik.server.pki.secrets import in_cluster, renew
from tests.processes.authority import Authority
from tests.security.provider import QuietHandler, serving


@pytest.fixture
def ca(tmp_path, monkeypatch):
    """The cluster's CA. Its directory is that of the pod's service account."""
    ca = Authority(tmp_path / "account", has_key_usage=False)
    ca.root.copy(ca.root.with_name("ca.crt"))
    ca.root.with_name("namespace").write_text("work")
    ca.root.with_name("token").write_text("token")
    monkeypatch.setattr("konik.server.pki.secrets.ACCOUNT", ca.root.parent)
    return ca


@pytest.fixture
def serve(monkeypatch):
    """Returns a function that starts the API with a certificate and its key."""
    stored = {}

    class Handler(QuietHandler):
        def do_GET(self):
            if self.command != "GET":
                secret = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                stored[secret["metadata"]["name"]] = secret
            found = stored.get(self.path.rpartition("/")[2], {})
            status = 200 if found or self.command == "POST" else 404
            if self.headers["Authorization"] != "Bearer token":
                status = 403
                found = {"kind": "Status", "message": "secrets is forbidden"}
            body = json.dumps(found).encode()
            self.send_response(status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        do_POST = do_PATCH = do_GET

    def serve(files):
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(*files)
        monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1")
        monkeypatch.setenv("KUBERNETES_SERVICE_PORT", str(servers.enter_context(serving(Handler, tls))))

    with ExitStack() as servers:
        yield serve


def test_a_renewal_replaces_the_certificates_and_keeps_the_cas(ca, serve):
    serve(ca.issue("api", "127.0.0.1"))
    secrets = in_cluster()
    assert "konik-authorities" in list(renew(secrets, "konik", ["a"], ["a.example"], "operator"))
    first = secrets.read("konik-nodes-tls")
    assert "konik-authorities" not in list(renew(secrets, "konik", ["a"], ["a.example"], "operator"))
    second = secrets.read("konik-nodes-tls")
    assert first["ca.crt"] == second["ca.crt"] and first["tls.crt"] != second["tls.crt"]


def test_a_refusal_names_the_request_and_the_reason(ca, serve):
    serve(ca.issue("api", "127.0.0.1"))
    ca.root.with_name("token").write_text("wrong")
    with pytest.raises(
        OSError, match=r"refuses GET https://.+/namespaces/work/secrets/konik: 403 secrets is forbidden$"
    ):
        in_cluster().read("konik")


def test_a_certificate_for_another_host_is_refused(ca, serve):
    serve(ca.issue("api", "other.test"))
    with pytest.raises(OSError, match="IP address mismatch"):
        in_cluster().read("konik")


def test_an_expired_certificate_is_refused(ca, serve):
    serve(ca.issue("api", "127.0.0.1", expired=True))
    with pytest.raises(OSError, match="certificate has expired"):
        in_cluster().read("konik")


def test_a_certificate_of_another_ca_is_refused_even_if_the_system_trusts_it(ca, serve, tmp_path, monkeypatch):
    other = Authority(tmp_path / "other")
    monkeypatch.setenv("SSL_CERT_FILE", str(other.root))
    serve(other.issue("api", "127.0.0.1"))
    with pytest.raises(OSError, match="unable to get local issuer certificate"):
        in_cluster().read("konik")
