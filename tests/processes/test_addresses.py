"""Nodes are reached at whatever address they have, and say which one they cannot have."""

import json
import socket
import subprocess
import sys
import urllib.request
from pathlib import Path
from typing import Any

import pytest
from littlehorse.model import LHStatus

from konik.api.pb.cluster_pb2 import LEADER
from konik.bench.cluster import DEV_PORT_OFFSETS
from konik.cluster.config.address import Address
from tests.polling import eventually
from tests.ports import free_ports
from tests.processes.published_client import PublishedClient
from tests.processes.server_processes import START_SECONDS_MAX, STOP_SECONDS_MAX, Cluster
from tests.samples import sample

pytestmark = pytest.mark.slow

KONIK = (sys.executable, "-m", "konik.sdk.cli")
EXAMPLE = Path(__file__).parents[2] / "examples" / "littlehorse" / "with_konik_builder.py"
NOBODY = "http://127.0.0.1:1"


def address_of(cluster: Cluster, which: str) -> str:
    node = cluster.nodes[0]
    return {"client": node.client, "peer": cluster.peers[node.name], "http": cluster.http[node.name]}[which]


@pytest.mark.parametrize("which", sample(["client", "peer", "http"], every=3))
def test_a_node_whose_address_is_taken_names_it_and_starts_when_it_is_free(tmp_path: Path, which: str) -> None:
    with Cluster(tmp_path, size=1) as cluster:
        node = cluster.nodes[0]
        address = address_of(cluster, which)
        with socket.create_server(Address.parse(address)):
            node.bootstrap()
            assert node.ended(START_SECONDS_MAX) == 1
        assert node.logged(address) and not node.logged("Traceback") and not node.logged("critical"), node.tail()
        node.start()
        eventually(lambda: (it := node.status()) and it.role == LEADER, "it leads", why_not=node.tail)


def konik_status(*arguments: str) -> Any:
    ran = subprocess.run([*KONIK, "status", "-o", "json", *arguments], capture_output=True, text=True, check=True)
    return json.loads(ran.stdout)


async def greet() -> str:
    """A task."""
    return "hello"


@pytest.mark.usefixtures("ipv6")
def test_nodes_at_ipv6_addresses_serve_workers_and_operators(tmp_path: Path) -> None:
    with Cluster(tmp_path, host="[::1]") as cluster:
        cluster.bootstrap()
        node = cluster.followers()[0]
        with PublishedClient(node.client) as client:
            client.work(greet, "greet")
            client.deploy("greets", lambda wf: wf.execute("greet") and None)
            assert client.ended(client.run("greets")).status == LHStatus.COMPLETED
            assert client.log.lines == []
        members = konik_status("--server", node.client)["members"]
        assert {member["address"]: member["role"] for member in members} == {
            each.client: "leader" if each is cluster.leader() else "follower" for each in cluster.nodes
        }
        with urllib.request.urlopen(f"http://{cluster.http[node.name]}/readyz", timeout=5) as answer:
            assert answer.status == 200
        ran = subprocess.run([sys.executable, EXAMPLE, node.client], capture_output=True, text=True, timeout=60)
        assert "COMPLETED" in ran.stdout, ran.stderr


def test_a_cluster_on_this_machine_needs_no_proxy(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for variable in ("http_proxy", "https_proxy", "grpc_proxy"):
        monkeypatch.setenv(variable, NOBODY)
    (port,) = free_ports(1, DEV_PORT_OFFSETS)
    said = tmp_path / "said"
    with said.open("w") as output:
        process = subprocess.Popen([*KONIK, "dev", "--port", str(port)], stdout=output, stderr=output)
    try:
        eventually(lambda: said.read_text().startswith("ready"), "it is ready", START_SECONDS_MAX, said.read_text)
        assert konik_status("--server", f"localhost:{port}")["leader"] == "node-1"
    finally:
        process.terminate()
        process.wait(STOP_SECONDS_MAX)
