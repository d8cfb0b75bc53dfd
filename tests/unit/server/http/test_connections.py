"""A client can read every refusal, and no crowd locks a port. Each test runs on uvloop, with and without TLS."""

import asyncio
import gc
import gzip
import logging
import socket
import ssl
import threading
import weakref
from contextlib import ExitStack, suppress
from http.client import HTTPResponse
from types import SimpleNamespace

import pytest
import uvloop
from starlette.applications import Starlette
from starlette.requests import ClientDisconnect
from starlette.responses import Response
from starlette.routing import Route

from konik.cluster.callers.fairness import Capacity
from konik.cluster.config.address import Address
from konik.server.auth.callers import Listener
from konik.server.http import bodies, connections
from konik.server.http.calls import until_disconnect
from konik.server.http.capacity import PortCapacity
from konik.server.http.connect import Connect
from konik.server.http.origins import SAME_ORIGIN
from konik.server.http.plain.dispatch import PlainRoutes
from konik.server.http.server import Http
from konik.statemachine.rejection import Code, Rejection
from tests.polling import SECONDS_MAX, eventually
from tests.ports import free_ports
from tests.security.forgery import Certificate

CONNECTIONS_MAX = 12
CALL = "/littlehorse.LittleHorse/GetWfRun"
WAIT = "/konik.v1.Runs/AwaitWfRun"
START = "/v1/workflows/order"
LARGE = 16 << 20
"""More than the buffers of both sockets take."""


class Port:
    """Real routes in a thread. A call with the id `hold` gets no answer, and neither does /hold."""

    def __init__(self, server_tls, client_tls, closing):
        self._client_tls = client_tls
        self._closing = closing
        self.held = 0
        self.address = Address("127.0.0.1", *free_ports(1))
        capacity = PortCapacity(CONNECTIONS_MAX, Capacity(1 << 30))
        handler = SimpleNamespace(unary_unary=self._serve, unary_stream=None)
        routes = [
            Route("/readyz", Response("OK!")),
            Route("/large", Response(bytes(LARGE))),
            Route("/hold", self._hold_page),
            PlainRoutes(None, Listener(self._identify), SAME_ORIGIN, None, capacity),
            Connect({CALL: handler, WAIT: handler}, {}, self._identify, SAME_ORIGIN, capacity).route,
        ]
        self.http = Http(self.address, Starlette(routes=routes), "clients", server_tls, CONNECTIONS_MAX)

    async def _identify(self, context):
        if "authorization" in dict(context.invocation_metadata()):
            raise Rejection(Code.UNAUTHENTICATED, "the token has expired")
        return "anonymous"

    async def _serve(self, request, context):
        if b"hold" in request:
            await self._hold()
        return b""

    async def _hold_page(self, request):
        with suppress(ClientDisconnect):
            await until_disconnect(request, self._hold(), None)
        return Response()

    async def _hold(self):
        self.held += 1
        try:
            await asyncio.Event().wait()
        finally:
            self.held -= 1

    def connect(self):
        connection = socket.create_connection(self.address, SECONDS_MAX)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, True)
        if self._client_tls is not None:
            connection = self._client_tls.wrap_socket(connection, server_hostname="localhost")
        return self._closing.enter_context(connection)

    def send(self, data):
        connection = self.connect()
        connection.sendall(data)
        return connection

    def hold(self, data):
        """Returns once the request is being served."""
        before = self.held
        connection = self.send(data)
        eventually(lambda: self.held > before, "the request is held")
        return connection


@pytest.fixture(params=["plain", "tls"])
def port(request, tmp_path, caplog):
    server_tls = client_tls = None
    if request.param == "tls":
        certificate = Certificate("server", dns=["localhost"])
        server_tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        server_tls.load_cert_chain(*certificate.write(tmp_path, "server"))
        client_tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        client_tls.load_verify_locations(cadata=certificate.chain.decode())
    with asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner, ExitStack() as closing:
        port = Port(server_tls, client_tls, closing)
        runner.run(port.http.start())
        loop = runner.get_loop()
        serving = threading.Thread(target=loop.run_forever)
        serving.start()
        yield port
        loop.call_soon_threadsafe(loop.stop)
        serving.join()
        runner.run(port.http.stop())
        assert [record.getMessage() for record in caplog.get_records("call") if record.levelno >= logging.ERROR] == []


def get(path):
    return f"GET {path} HTTP/1.1\r\nHost: x\r\n\r\n".encode()


def head(path, size, *headers):
    length = "Transfer-Encoding: chunked" if size is None else f"Content-Length: {size}"
    lines = f"POST {path} HTTP/1.1", "Host: x", "Content-Type: application/json", length, *headers, "", ""
    return "\r\n".join(lines).encode()


def post(path, body, *headers):
    return head(path, len(body), *headers) + body


def response(connection):
    with HTTPResponse(connection) as found:
        found.begin()
        return SimpleNamespace(status=found.status, headers=found.headers, body=found.read())


def is_reset(connection):
    try:
        connection.sendall(b" ")
    except OSError:
        return True
    return False


@pytest.mark.parametrize("path", [CALL, START])
@pytest.mark.parametrize(
    ("header", "status"),
    [
        ("Connection: keep-alive", 413),
        ("Connection: close", 413),
        ("Authorization: Bearer old", 401),
        ("Origin: https://other.example", 403),
        ("Content-Encoding: br", 415),
    ],
)
def test_a_client_that_first_sends_its_whole_body_reads_the_refusal(port, path, header, status):
    connection = port.send(post(path, bytes(LARGE), header))
    refusal = response(connection)
    assert (refusal.status, refusal.headers["connection"]) == (status, "close")
    assert connection.recv(1) == b""


@pytest.mark.parametrize("path", [CALL, START])
def test_a_chunked_body_is_refused_when_it_passes_the_limit(port, path):
    assert response(port.send(head(path, None) + b"%x\r\n%b\r\n0\r\n\r\n" % (LARGE, bytes(LARGE)))).status == 413


def test_a_client_that_asks_first_is_refused_without_its_body_and_sends_no_other_request(port):
    connection = port.send(head(START, LARGE, "Expect: 100-continue"))
    refusal = connection.recv(1 << 16)
    assert refusal.startswith(b"HTTP/1.1 413 ") and b"connection: close" in refusal.lower()


def test_a_refused_body_is_discarded_only_for_a_time(port, monkeypatch):
    monkeypatch.setattr(connections, "DISCARD_SECONDS_MAX", 0.05)
    connection = port.send(head(START, LARGE))
    assert response(connection).status == 413
    eventually(lambda: is_reset(connection), "the node stops reading")


@pytest.mark.parametrize("path", [CALL, START])
def test_a_slow_body_gets_408_also_if_its_rest_comes_after_all(port, path, monkeypatch):
    monkeypatch.setattr(bodies, "LAG_SECONDS_MAX", 0.02)
    connection = port.send(head(path, 2_000_000))
    refusal = response(connection)
    assert (refusal.status, refusal.headers["connection"]) == (408, "close")
    assert b"10 kB/s" in refusal.body
    connection.sendall(bytes(2_000_000))


@pytest.mark.parametrize(
    "start", [b"GET /" + bytes(100_000), head(CALL, None) + b"no size\r\n"], ids=["a long head", "a bad chunk"]
)
def test_a_malformed_request_gets_400_while_it_continues(port, start):
    assert response(port.send(start + bytes(LARGE))).status == 400


def test_a_slow_head_gets_408_also_after_another_request(port, monkeypatch):
    monkeypatch.setattr(connections, "HEAD_SECONDS_MAX", 0.02)
    connection = port.send(get("/readyz"))
    assert response(connection).status == 200
    connection.sendall(b"GET /rea")
    assert response(connection).status == 408


def test_a_connection_is_reused_after_a_body_and_after_the_refusal_of_a_whole_request(port):
    connection = port.send(head(CALL, 2, "Expect: 100-continue"))
    assert connection.recv(100).startswith(b"HTTP/1.1 100 ")
    for request, status in (
        (b"{}", 200),
        (post(CALL, gzip.compress(b"{}"), "Content-Encoding: gzip"), 200),
        (post(CALL, b"{"), 400),
        (get("/readyz"), 200),
    ):
        connection.sendall(request)
        answer = response(connection)
        assert (answer.status, answer.headers["connection"]) == (status, None)


def test_only_the_idle_limit_ends_an_idle_connection_and_it_outlasts_a_balancers(port, monkeypatch):
    assert connections.IDLE_SECONDS_MAX > 60
    monkeypatch.setattr(connections, "HEAD_SECONDS_MAX", 0)
    port.http._config.timeout_keep_alive = 0
    unused, used = port.connect(), port.send(get("/readyz"))
    assert response(used).status == response(port.send(get("/readyz"))).status == 200
    monkeypatch.setattr(connections, "IDLE_SECONDS_MAX", 0.02)
    for connection in unused, used:
        connection.sendall(get("/readyz"))
        assert (response(connection).status, connection.recv(1)) == (200, b"")


def test_idle_connections_give_way_to_new_ones_the_longest_idle_first(port):
    crowd = [port.connect() for _ in range(CONNECTIONS_MAX)]
    for connection in reversed(crowd):
        connection.sendall(get("/readyz"))
        assert response(connection).status == 200
    assert response(port.send(get("/readyz"))).status == 200
    assert crowd[-1].recv(1) == b""
    crowd[0].sendall(get("/readyz"))
    assert response(crowd[0]).status == 200


def test_a_connection_that_gives_way_before_its_first_request_gets_429(port):
    first, *_ = [port.connect() for _ in range(CONNECTIONS_MAX + 1)]
    assert response(first).status == 429


def test_a_port_whose_connections_are_all_busy_answers_429(port):
    for _ in range(CONNECTIONS_MAX):
        port.hold(get("/hold"))
    for _ in range(2):
        refusal = response(port.send(post(START, bytes(LARGE))))
        assert (refusal.status, refusal.headers["retry-after"]) == (429, "1")


def test_a_client_that_does_not_read_gives_way_if_no_other_can(port):
    for _ in range(CONNECTIONS_MAX - 1):
        port.hold(get("/hold"))
    port.send(get("/large")).recv(1)
    eventually(lambda: response(port.send(get("/readyz"))).status == 200, "a probe is answered")


def test_waits_leave_capacity_for_calls_and_calls_for_probes(port):
    holding = b'{"id": "hold"}'
    waits = [port.hold(post(WAIT, holding)) for _ in range(CONNECTIONS_MAX // 2)]
    refusal = response(port.send(post(WAIT, holding)))
    assert (refusal.status, refusal.headers["retry-after"], refusal.headers["connection"]) == (429, "1", "close")
    assert response(port.send(post(CALL, b"{}"))).status == 200
    for _ in range(2):
        port.hold(post(CALL, holding))
    for path in [CALL, START] * CONNECTIONS_MAX:
        assert response(port.send(post(path, b"{}"))).status == 429
    assert response(port.send(get("/readyz"))).status == 200
    waits[0].close()
    eventually(lambda: response(port.send(post(WAIT, b"{}"))).status == 200, "the capacity is free again")


def test_a_closed_connection_is_freed_without_the_garbage_collector(port):
    """A node makes few full collections, and a connection with TLS has 100 kB of buffers."""
    gc.disable()
    try:
        client = port.hold(b"GET /hold HTTP/1.1\r\nHost: a\r\n\r\n")
        [connection] = map(weakref.ref, list(port.http._connections.phases))
        client.close()
        eventually(lambda: connection() is None, "the connection is freed")
    finally:
        gc.enable()
