"""A new cluster is closed as deploy/README.md says: `operator` may do everything, and who is not known nothing."""

import os
import re
import subprocess
import sys
from pathlib import Path

import grpc
import pytest

from konik.server.pki.ca import issue_for_client, issue_for_node
from tests.ports import free_ports
from tests.processes.published_client import PublishedClient
from tests.processes.server_processes import Cluster

pytestmark = pytest.mark.slow

KONIK = (sys.executable, "-m", "konik.sdk.cli")
README = Path(__file__).parents[2] / "deploy" / "README.md"
LISTENER = """
[listeners.clients]
listen = "{address}"
certificate = "{files}/server.pem"
key = "{files}/server.key"
client_ca = "{files}/clients-ca.pem"
"""


def test_a_new_cluster_is_the_operators_once_the_documented_command_has_run(tmp_path: Path) -> None:
    [port] = free_ports(1)
    table = LISTENER.format(address=f"127.0.0.1:{port}", files=issue_for_node(tmp_path, "node-1", []))
    own = issue_for_client(tmp_path, "operator")
    files = {"CA_CERT": own / "ca.pem", "CLIENT_CERT": own / "certificate.pem", "CLIENT_KEY": own / "key.pem"}
    settings = {f"LHC_{key}": str(file) for key, file in files.items()} | {"LHC_API_PROTOCOL": "TLS"}
    [line] = re.findall(r"^konik (administrator operator .*)$", README.read_text(), re.MULTILINE)
    close = line.replace("konik-1.example.org:2023", f"127.0.0.1:{port}").split()

    known = os.environ | {"KONIK_CERTIFICATES": str(own)}

    def backup(server: str, *more: str) -> subprocess.CompletedProcess[str]:
        command = [*KONIK, "backup", str(tmp_path / "copy"), "--server", server, *more]
        return subprocess.run(command, capture_output=True, text=True)

    with Cluster(tmp_path / "nodes", size=1, tables=lambda node: table) as cluster:
        plain = cluster.nodes[0].client
        cluster.configure(listen=plain)
        cluster.bootstrap()
        for said in ("anonymous callers have no permissions", "nothing was changed"):
            closed = subprocess.run([*KONIK, *close], env=known, capture_output=True, text=True)
            assert said in closed.stdout, closed
        with PublishedClient(f"127.0.0.1:{port}", **settings) as operator:
            operator.put_task_def("mine")
        with PublishedClient(plain) as stranger, pytest.raises(grpc.RpcError) as refused:
            stranger.put_task_def("theirs")
        assert refused.value.code() is grpc.StatusCode.PERMISSION_DENIED
        denied, taken = backup(plain), backup(f"127.0.0.1:{port}", "--certificates", str(own))
        assert denied.returncode == 1 and "anonymous may not do this" in denied.stderr
        assert taken.returncode == 0, taken.stderr
