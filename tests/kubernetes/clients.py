"""The clients in a pod of their own, and when the nodes that they call were not ready."""

import json
import subprocess
import tarfile
import threading
import time
from importlib.util import find_spec
from math import inf
from pathlib import Path
from typing import Any

from tests.kubernetes.pods import NAME, NAMESPACE, PYTHON, SECONDS_MAX, is_ready, kubectl, name
from tests.operations.clients import PROGRAM, Clients

PUBLISHED_CLIENT = (
    "littlehorse",
    "authlib",
    "joserfc",
    "jproperties",
    "requests",
    "urllib3",
    "certifi",
    "charset_normalizer",
    "six",
)
"""What it needs beyond what is in the image. It is copied, so that the pod needs no registry."""

AROUND_SECONDS = 1.5
"""By how much a pod may have gone before it was seen to be."""

SERVERS = [f"{NAME}-{number}.{NAME}-nodes.{NAMESPACE}.svc.cluster.local:2023" for number in range(3)]


class Watch:
    """Remembers when each node was not ready. It follows a watch, because polling takes CPU time from the nodes."""

    def __init__(self) -> None:
        self._gone: list[tuple[str, float, float]] = []
        self._gone_since: dict[str, float] = {}
        command = ["kubectl", "--namespace", NAMESPACE, "get", "pods", "--watch", "--output-watch-events", "-o=json"]
        self._process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        self._thread = threading.Thread(target=self._follow, daemon=True)
        self._thread.start()

    def _follow(self) -> None:
        assert self._process.stdout is not None
        for event in map(json.loads, self._process.stdout):
            node = name(event["object"])
            if event["type"] == "DELETED" or not is_ready(event["object"]):
                self._gone_since.setdefault(node, time.time())
            elif node in self._gone_since:
                self._gone.append((node, self._gone_since[node], time.time()))
                del self._gone_since[node]

    def was_gone(self, server: str, since: float, until: float) -> bool:
        """As `WasGone`."""
        if not self._thread.is_alive():
            raise RuntimeError("`kubectl get pods --watch` has ended, so it is unknown which errors count")
        node = server.partition(".")[0]
        periods = [(node, self._gone_since.get(node, inf), inf), *self._gone]
        return any(
            node == gone and since - AROUND_SECONDS <= end and begin <= until + AROUND_SECONDS
            for gone, begin, end in periods
        )

    def stop(self) -> None:
        self._process.terminate()
        self._thread.join()
        self._process.wait()


def in_a_pod(image: str) -> Clients:
    kubectl("apply", "--filename", "-", given=json.dumps(_pod(image)))
    kubectl("wait", "--for=condition=Ready", "pod/clients", f"--timeout={SECONDS_MAX}s")
    there = ["kubectl", "--namespace", NAMESPACE, "exec", "--stdin", "clients", "--"]
    with subprocess.Popen([*there, "tar", "-x", "-C", "/tmp"], stdin=subprocess.PIPE) as unpacking:
        assert unpacking.stdin is not None
        with tarfile.open(fileobj=unpacking.stdin, mode="w|", dereference=True) as archive:
            archive.add(PROGRAM, PROGRAM.name)
            for package in PUBLISHED_CLIENT:
                spec = find_spec(package)
                if spec is not None and spec.origin is not None:
                    file = Path(spec.origin)
                    archive.add(*((file.parent, package) if file.name == "__init__.py" else (file, file.name)))
    assert unpacking.returncode == 0
    return Clients([*there, "env", "PYTHONPATH=/tmp", PYTHON, f"/tmp/{PROGRAM.name}", *SERVERS])


def _pod(image: str) -> dict[str, Any]:
    files = {"ca.crt": "ca.pem", "tls.crt": "certificate.pem", "tls.key": "key.pem"}
    variables = {"CA_CERT": "ca.pem", "CLIENT_CERT": "certificate.pem", "CLIENT_KEY": "key.pem"}
    environment = {f"LHC_{key}": f"/etc/konik/tls/{file}" for key, file in variables.items()}
    environment["LHC_API_PROTOCOL"] = "TLS"
    container = {
        "name": "clients",
        "image": image,
        "command": ["sleep", "infinity"],
        "env": [{"name": key, "value": value} for key, value in environment.items()],
        "volumeMounts": [{"name": "tls", "mountPath": "/etc/konik/tls", "readOnly": True}],
    }
    items = [{"key": key, "path": path} for key, path in files.items()]
    volume = {"name": "tls", "secret": {"secretName": f"{NAME}-operator-tls", "items": items}}
    spec = {"containers": [container], "volumes": [volume], "terminationGracePeriodSeconds": 0}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "clients"}, "spec": spec}
