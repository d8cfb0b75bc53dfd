"""`konik certs secrets` against a stand-in for the Kubernetes API."""

import json
import ssl

import pytest

from konik.server.pki.secrets import InCluster, renew
from tests.security.provider import QuietHandler, serving


@pytest.fixture
def url():
    stored = {}

    class Handler(QuietHandler):
        def do_GET(self):
            if self.command != "GET":
                secret = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                stored[secret["metadata"]["name"]] = secret
            found = stored.get(self.path.rpartition("/")[2], {})
            status = 200 if found or self.command == "POST" else 404
            self.send_response(status if self.headers["Authorization"] == "Bearer token" else 403)
            self.end_headers()
            self.wfile.write(json.dumps(found).encode())

        do_POST = do_PATCH = do_GET

    with serving(Handler) as port:
        yield f"http://127.0.0.1:{port}/secrets"


def test_a_renewal_replaces_the_certificates_and_keeps_the_cas(url):
    secrets = InCluster(url, "token", ssl.create_default_context())
    assert "konik-authorities" in list(renew(secrets, "konik", ["a"], ["a.example"], "operator"))
    first = secrets.read("konik-nodes-tls")
    assert "konik-authorities" not in list(renew(secrets, "konik", ["a"], ["a.example"], "operator"))
    second = secrets.read("konik-nodes-tls")
    assert first["ca.crt"] == second["ca.crt"] and first["tls.crt"] != second["tls.crt"]


def test_a_refusal_names_the_request(url):
    with pytest.raises(OSError, match=f"refuses GET {url}/konik: 403"):
        InCluster(url, "wrong", ssl.create_default_context()).read("konik")
