"""The public listener of a real node. tests/unit/server/http/test_public_budgets.py has the rules of its budgets."""

import re
import ssl
from contextlib import closing
from http.client import HTTPSConnection

import grpc
import pytest

from konik.server.grpc.methods import RPCS
from konik.server.http import connect, console, event_source, login, nodes
from konik.server.http.plain import dispatch
from konik.server.http.public.listener import ROUTES
from tests.polling import SECONDS_MAX
from tests.ports import free_ports
from tests.processes.authority import Authority
from tests.processes.server_processes import Cluster

pytestmark = pytest.mark.slow


class PublicNode:
    def __init__(self, directory):
        self.authority = Authority(directory / "authority")
        certificate, key = self.authority.issue("server", "127.0.0.1")
        self.address = f"127.0.0.1:{free_ports(1)[0]}"
        self.secrets = directory / "webhooks"
        table = f"""
            [public]
            listen = "{self.address}"
            url = "https://{self.address}"
            certificate = "{certificate}"
            key = "{key}"
            webhook_secrets = "{self.secrets}"
        """
        self.cluster = Cluster(directory / "nodes", 1, lambda node: table)
        self.tls = ssl.create_default_context(cafile=self.authority.root)

    def status(self, method, path, body=None, headers=None):
        with closing(HTTPSConnection(self.address, timeout=SECONDS_MAX, context=self.tls)) as connection:
            connection.request(method, path, body, {"Content-Type": "application/json", **(headers or {})})
            return connection.getresponse().status


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    node = PublicNode(tmp_path_factory.mktemp("public"))
    with node.cluster:
        node.cluster.bootstrap()
        yield node


def test_it_has_no_other_route_or_rpc(node):
    """The node is open, so each of these would succeed on another port."""
    pages = {route.path for route in console.routes()} - {route.path for route, _ in ROUTES.handlers}
    pages |= {"/metrics", "/healthz", "/readyz", nodes.PATH, login.PATH, f"{event_source.PATH}x"}
    rpcs = {f"/{name}/{method.name}" for name, service in connect.SERVED.items() for method in service.methods}
    rpcs |= {login.PATH, login.LOGOUT_PATH, "/grpc.health.v1.Health/Check", *(rpc.path for rpc in RPCS.values())}
    calls = [(route.method, re.sub(r"{\w+}", "x", route.path)) for route, _ in dispatch.ROUTES.handlers]
    calls += [*(("GET", path) for path in pages), *(("POST", path) for path in rpcs)]
    assert len(calls) > 200
    statuses = {call: node.status(*call) for call in calls}
    assert {call: status for call, status in statuses.items() if status != 404} == {}


def test_it_speaks_no_grpc(node):
    credentials = grpc.ssl_channel_credentials(node.authority.root.read_bytes())
    with grpc.secure_channel(node.address, credentials) as channel, pytest.raises(grpc.RpcError) as refusal:
        channel.unary_unary("/littlehorse.LittleHorse/Whoami")(b"", timeout=SECONDS_MAX)
    assert refusal.value.code() is grpc.StatusCode.UNAVAILABLE
