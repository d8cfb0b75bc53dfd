"""A real node before callers who cannot say who they are, or cannot speak: what they cost, and what they learn."""

import http.client
import socket
import ssl
import threading
from collections.abc import Iterator
from contextlib import closing, suppress
from random import Random

import grpc
import pytest
from grpc_health.v1.health_pb2 import HealthCheckRequest, HealthCheckResponse
from grpc_health.v1.health_pb2_grpc import HealthStub

from konik.cluster.config.address import Address
from konik.server.grpc.admin import BACKUP_PATH
from konik.server.grpc.methods import RPCS
from konik.server.grpc.work_stream import PATH as WORK_PATH
from tests.polling import eventually
from tests.processes.crowds import GET_WF_RUN, MEGABYTE, memory, works
from tests.processes.http2 import DATA, END_HEADERS, HEADERS, PREFACE, SETTINGS, frame, headers
from tests.processes.ports import PLAIN, TOKENS, WEB, Ports

pytestmark = pytest.mark.slow

SECONDS_MAX = 20.0
HEALTH = "/grpc.health.v1.Health/"
REFLECTION = "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo"
CONTINUATION = 9


@pytest.fixture
def without_token(ports: Ports) -> Iterator[grpc.Channel]:
    trust = grpc.ssl_channel_credentials(ports.authority.root.read_bytes())
    with grpc.secure_channel(ports.addresses[TOKENS], trust) as channel:
        yield channel


def status_without_a_request(channel: grpc.Channel, path: str) -> grpc.StatusCode:
    """How a call ends whose caller says what it calls, and then takes its time."""
    over = threading.Event()
    try:
        call = channel.stream_stream(path)(iter(over.wait, True), timeout=SECONDS_MAX)
        with suppress(grpc.RpcError):
            list(call)
        return call.code()
    finally:
        over.set()


def test_nothing_is_waited_for_of_a_caller_without_a_token(without_token: grpc.Channel) -> None:
    """Or it could send all of a large request but its end, again and again, and the node would hold them."""
    for path in (*RPCS, BACKUP_PATH, WORK_PATH, REFLECTION, HEALTH + "Watch"):
        assert status_without_a_request(without_token, path) is grpc.StatusCode.UNAUTHENTICATED, path


def test_a_load_balancer_needs_no_token(without_token: grpc.Channel) -> None:
    check = HealthStub(without_token).Check
    eventually(lambda: check(HealthCheckRequest(), SECONDS_MAX).status == HealthCheckResponse.SERVING, "it is ready")
    assert status_without_a_request(without_token, HEALTH + "Check") is grpc.StatusCode.OK
    _, call = check.with_call(HealthCheckRequest(), SECONDS_MAX)
    assert dict(call.trailing_metadata())["konik-cluster"].isalnum()  # The id, without addresses.


def test_nor_is_a_body_waited_for_by_http(ports: Ports) -> None:
    trust = ssl.create_default_context(cafile=ports.authority.root)
    with closing(http.client.HTTPSConnection(ports.addresses[WEB[TOKENS]], timeout=SECONDS_MAX, context=trust)) as web:
        web.request("POST", GET_WF_RUN, headers={"Content-Type": "application/json", "Content-Length": "1000000"})
        assert web.getresponse().status == 401


def malformed(chance: Random) -> Iterator[bytes]:
    """What follows a good beginning of HTTP/2."""
    call = frame(HEADERS, END_HEADERS, 1, headers(GET_WF_RUN))
    yield call + frame(DATA, 0, 1, bytes(2**24 - 1))
    yield call + frame(DATA, 0, 1, b"\0\xff\xff\xff\xff")
    yield frame(HEADERS, 0, 1, headers(GET_WF_RUN)) + frame(CONTINUATION, 0, 1, headers("x" * 100) * 70) * 5_000
    for _ in range(100):
        kind, flags, stream = chance.randrange(12), chance.randrange(256), chance.choice((0, 1, 2, 2**32 - 1))
        yield call + frame(kind, flags, stream, chance.randbytes(chance.choice((0, 4, 5, 8, 100))))
        damaged = bytearray(call + frame(DATA, 1, 1, bytes(5)))
        damaged[chance.randrange(len(damaged))] = chance.randrange(256)
        yield bytes(damaged)


def test_frames_that_are_too_large_or_malformed_harm_nobody_else(ports: Ports) -> None:
    (node,) = ports.cluster.nodes
    before = memory(node.pid)
    for frames in malformed(Random(1)):
        with socket.create_connection(Address.parse(ports.addresses[PLAIN]), SECONDS_MAX) as connection:
            with suppress(OSError):  # the node may hang up at any moment
                connection.sendall(PREFACE + frame(SETTINGS) + frames)
                connection.shutdown(socket.SHUT_WR)
            with suppress(ConnectionError):
                while connection.recv(MEGABYTE):
                    pass
    works(ports.addresses[PLAIN], "after-the-noise")
    assert memory(node.pid) - before < 50 * MEGABYTE
