"""Stores a cluster's certificates as Kubernetes Secrets, so that pods get them without a manual step.

The layout is cert-manager's: `tls.crt`, `tls.key`, and the CA in `ca.crt`.
"""

import json
import os
import ssl
import tempfile
from base64 import b64decode, b64encode
from collections.abc import Iterator, Mapping, Sequence
from http import HTTPStatus
from pathlib import Path
from typing import Final, Protocol
from urllib.error import HTTPError
from urllib.request import Request, urlopen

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

    def __init__(self, url: str, token: str, trusted: ssl.SSLContext | None) -> None:
        """`url` is that of the namespace's Secrets."""
        self._url, self._token, self._trusted = url, token, trusted

    def read(self, name: str) -> Data | None:
        try:
            found = self._request("GET", f"/{name}")
        except HTTPError as error:
            if error.code == HTTPStatus.NOT_FOUND:
                return None
            raise
        return {key: b64decode(value) for key, value in found.get("data", {}).items()}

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

    def _request(self, method: str, path: str, body: object = None) -> dict[str, dict[str, str]]:
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self._token}", "Content-Type": kind}
        content = None if body is None else json.dumps(body).encode()
        request = Request(self._url + path, content, headers, method=method)
        with urlopen(request, timeout=SECONDS_MAX, context=self._trusted) as answer:
            found: dict[str, dict[str, str]] = json.load(answer)
        return found


def in_cluster() -> InCluster:
    """Returns the Secrets of this pod's namespace. Raises ValueError outside a pod."""
    host, port = os.environ.get("KUBERNETES_SERVICE_HOST"), os.environ.get("KUBERNETES_SERVICE_PORT", "443")
    if host is None or not ACCOUNT.exists():
        raise ValueError("this command must run in a Kubernetes pod that has a service account")
    namespace = (ACCOUNT / "namespace").read_text()
    written = f"[{host}]" if ":" in host else host
    url = f"https://{written}:{port}/api/v1/namespaces/{namespace}/secrets"
    trusted = ssl.create_default_context(cafile=str(ACCOUNT / "ca.crt"))
    return InCluster(url, (ACCOUNT / "token").read_text(), trusted)


def renew(secrets: Secrets, name: str, nodes: Sequence[str], hosts: Sequence[str], client: str) -> Iterator[str]:
    """Issues new certificates, and yields the name of each Secret that it writes.

    The CAs are in the Secret `NAME-authorities`, which the first call creates. Raises ValueError for an invalid node,
    host or client name, and URLError if the Kubernetes API refuses or does not answer.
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
