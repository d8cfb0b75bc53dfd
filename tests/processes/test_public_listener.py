"""The public listener of a real node. tests/unit/server/http/test_public_budgets.py has the rules of its budgets."""

import asyncio
import json
import re
import ssl
from collections import Counter
from contextlib import closing, suppress
from datetime import UTC, datetime
from http.client import HTTPSConnection

import grpc
import pytest
import standardwebhooks

from konik.cluster.config.address import Address
from konik.sdk import Client, Event, Webhook, workflow
from konik.server.grpc.methods import RPCS
from konik.server.http import connect, console, event_source, login, nodes
from konik.server.http.plain import dispatch
from konik.server.http.public.listener import ROUTES
from tests.polling import SECONDS_MAX
from tests.ports import free_ports
from tests.processes.authority import Authority
from tests.processes.server_processes import Cluster

pytestmark = pytest.mark.slow

SECRET = "whsec_c2VjcmV0IG9mIGEgdGVzdCdzIGJhbms="
HOOK = "/webhooks/default/bank"

paid = Event("paid", int)
bank = Webhook("bank", paid, signature="standard", key="order", content="cents")


@workflow
def buy(order: str) -> int:
    return paid.wait(order)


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


UNSIGNED = f"POST {HOOK} HTTP/1.1\r\nHost: a\r\nwebhook-signature: v1,AAAA\r\nContent-Length: 2\r\n\r\n{{}}".encode()
FLOODS = {
    "unsigned": UNSIGNED,
    "wrong link": b"GET /guest/form HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer abcd\r\n\r\n",
    "stalled": UNSIGNED[:-1],
    "malformed": b"\x00\r\n\r\n",
}


async def flood(node, kind, statuses):
    """Sends its request again after each response, and connects again when it is disconnected."""
    while True:
        with suppress(OSError, EOFError):
            reader, writer = await asyncio.open_connection(*Address.parse(node.address), ssl=node.tls)
            with closing(writer):
                while True:
                    writer.write(FLOODS[kind])
                    head = await reader.readuntil(b"\r\n\r\n")
                    await reader.readexactly(int(re.search(rb"content-length: (\d+)", head)[1]))
                    statuses[kind, int(head.split()[1])] += 1
                    if b"connection: close" in head:
                        break


@pytest.mark.asyncio
async def test_a_flood_reaches_no_log_and_displaces_nobody(node):
    [server] = node.cluster.nodes
    node.secrets.mkdir()
    (node.secrets / "default.bank").write_text(SECRET)
    statuses = Counter()
    async with Client(node.cluster.addresses) as client:
        await client.deploy(buy)
        logged = server.tail(1 << 30)
        # More bodies stall than may arrive at once.
        counts = {"unsigned": 100, "wrong link": 20, "stalled": 400, "malformed": 2}
        floods = [asyncio.create_task(flood(node, kind, statuses)) for kind in counts for _ in range(counts[kind])]
        try:
            expected = {("unsigned", 401), ("wrong link", 401), ("stalled", 503), ("malformed", 400)}
            async with asyncio.timeout(SECONDS_MAX):
                while not expected <= statuses.keys():
                    await asyncio.sleep(0.1)
            for cents in range(3):
                run = await client.start(buy, order := f"order-{cents}")
                body = json.dumps({"order": order, "cents": cents})
                signature = standardwebhooks.Webhook(SECRET).sign(order, now := datetime.now(UTC), body)
                headers = {
                    "webhook-id": order,
                    "webhook-timestamp": int(now.timestamp()),
                    "webhook-signature": signature,
                }
                assert await asyncio.to_thread(node.status, "POST", HOOK, body, headers) == 200
                assert await run.result(SECONDS_MAX) == cents
        finally:
            for task in floods:
                task.cancel()
            await asyncio.wait(floods)
    assert server.tail(1 << 30) == logged
    assert node.cluster.committed() < 100 < statuses.total()


def test_an_added_parameter_is_ignored(node):
    assert node.status("GET", "/guest/?utm_source=mail") == 200
