"""Stores a cluster's certificates as Kubernetes Secrets, so that pods get them without a manual step.

The layout is cert-manager's: `tls.crt`, `tls.key`, and the CA in `ca.crt`.
"""

import os
import ssl
import tempfile
from base64 import b64decode, b64encode
from collections.abc import Iterator, Mapping, Sequence
from http import HTTPStatus
from pathlib import Path
from typing import Final, Protocol

import httpx2

from konik.api.inputs.documents import read_text
from konik.cluster.peers.pem import client_context
from konik.httpclient.proxies import proxy_for
from konik.httpclient.responses import error_text, failure_text, json_object
from konik.server.pki.ca import issue_for_client, issue_for_nodes

ACCOUNT: Final = Path("/var/run/secrets/kubernetes.io/serviceaccount")
"""The directory with the credentials of the pod's service account."""

SECONDS_MAX = 10.0

Data = Mapping[str, bytes]


class Secrets(Protocol):
    """The Secrets of one namespace."""

    def read(self, name: str) -> Data | None:
        """Returns the Secret's data, or None if it does not exist."""

    def write(self, name: str, data: Data) -> None:
        """Creates the Secret, or replaces its data."""


class InCluster:
    """The Secrets of the pod's own namespace, accessed through the Kubernetes API."""

    def __init__(self, url: str, token: str, trusted: ssl.SSLContext) -> None:
        """`url` is that of the namespace's Secrets."""
        self._url, self._token, self._trusted = url, token, trusted

    def read(self, name: str) -> Data | None:
        response = self._request("GET", f"/{name}")
        if response.status_code == HTTPStatus.NOT_FOUND:
            return None
        return {key: b64decode(value) for key, value in response.json().get("data", {}).items()}

    def write(self, name: str, data: Data) -> None:
        secret = {
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": {"name": name},
            "data": {key: b64encode(value).decode() for key, value in data.items()},
        }
        if self.read(name) is None:
            self._request("POST", "", secret)
        else:
            self._request("PATCH", f"/{name}", secret)

    def _request(self, method: str, path: str, body: object = None) -> httpx2.Response:
        """Raises OSError unless the request succeeds, or reads a Secret that does not exist."""
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self._token}", "Content-Type": kind}
        url = httpx2.URL(self._url + path)
        try:
            with httpx2.Client(proxy=proxy_for(url), verify=self._trusted, trust_env=False) as session:
                response = session.request(method, url, json=body, headers=headers, timeout=SECONDS_MAX)
        except httpx2.RequestError as error:
            raise OSError(f"the Kubernetes API at {url} cannot be reached: {failure_text(error)}") from None
        if response.is_success or (method, response.status_code) == ("GET", HTTPStatus.NOT_FOUND):
            return response
        reason = (json_object(response) or {}).get("message") or error_text(response)
        raise OSError(f"the Kubernetes API refuses {method} {url}: {response.status_code} {reason}")


def in_cluster() -> InCluster:
    """Returns the Secrets of this pod's namespace. Raises ValueError outside a pod."""
    host, port = os.environ.get("KUBERNETES_SERVICE_HOST"), os.environ.get("KUBERNETES_SERVICE_PORT", "443")
    if host is None or not ACCOUNT.exists():
        raise ValueError("this command must run in a Kubernetes pod that has a service account")
    namespace = read_text(ACCOUNT / "namespace")
    written = f"[{host}]" if ":" in host else host
    url = f"https://{written}:{port}/api/v1/namespaces/{namespace}/secrets"
    return InCluster(url, read_text(ACCOUNT / "token").strip(), client_context(ACCOUNT / "ca.crt"))


def renew(secrets: Secrets, name: str, nodes: Sequence[str], hosts: Sequence[str], client: str) -> Iterator[str]:
    """Issues new certificates, and yields the name of each Secret that it writes.

    The CAs are in the Secret `NAME-authorities`, which the first call creates. Raises ValueError for an invalid node,
    host or client name, and OSError if the Kubernetes API refuses or does not answer.
    """
    with tempfile.TemporaryDirectory() as temporary:
        directory = Path(temporary)
        authorities, kept = directory / "authorities", secrets.read(f"{name}-authorities")
        authorities.mkdir()
        for file, content in (kept or {}).items():
            (authorities / file).write_bytes(content)
        node, principal = issue_for_nodes(directory, name, nodes, hosts), issue_for_client(directory, client)
        if kept is None:  # Store the CAs first: a certificate whose CA is lost can never be renewed.
            secrets.write(f"{name}-authorities", {file.name: file.read_bytes() for file in authorities.iterdir()})
            yield f"{name}-authorities"
        written = {
            f"{name}-nodes-tls": (node / "nodes-ca.pem", node / "node.pem", node / "node.key"),
            f"{name}-clients-tls": (node / "clients-ca.pem", node / "server.pem", node / "server.key"),
            f"{name}-{client}-tls": (principal / "ca.pem", principal / "certificate.pem", principal / "key.pem"),
        }
        for secret, files in written.items():
            data = zip(("ca.crt", "tls.crt", "tls.key"), files, strict=True)
            secrets.write(secret, {key: file.read_bytes() for key, file in data})
            yield secret
