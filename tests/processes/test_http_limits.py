"""Idle claims and uploads at a real node. tests/unit/server/http/ has the rules of bodies and connections."""

import gzip
import json
import select
import signal
import socket
from contextlib import ExitStack, closing
from http.client import HTTPConnection

import pytest

from konik.cluster.config import FILE_BYTES_MAX
from konik.cluster.config.resources import MINIMUM_BYTES, Memory
from konik.sdk import SyncClient, task, workflow
from konik.server.http.capacity import WAIT_BYTES
from tests.polling import SECONDS_MAX, eventually
from tests.processes.http_calls import post
from tests.processes.server_processes import Cluster

pytestmark = pytest.mark.slow

UPLOAD = "/v1/workflows/document/one/files?filename=items.csv"


@task
def render() -> str: ...


@task
def archive() -> None: ...


@workflow
def document() -> None:
    render()
    archive()


@pytest.fixture(scope="module")
def address(tmp_path_factory):
    directory = tmp_path_factory.mktemp("cluster")
    files = str(tmp_path_factory.mktemp("files"))
    with Cluster(directory, 1, memory_bytes=MINIMUM_BYTES, http_files=files) as cluster:
        with SyncClient(cluster.bootstrap().addresses) as client:
            client.deploy(document)
        yield cluster.http[cluster.nodes[0].name]


def test_claims_beyond_the_memory_get_429_and_lock_out_nothing(address):
    claims_max = Memory.within(MINIMUM_BYTES).http_waits // WAIT_BYTES
    with ExitStack() as opened:

        def send(method, path):
            connection = opened.enter_context(closing(HTTPConnection(address, timeout=SECONDS_MAX)))
            connection.request(method, path)
            return connection

        claims = {(claim := send("POST", "/v1/tasks/archive/claim?wait=60")).sock: claim for _ in range(claims_max)}
        answered, _, _ = select.select(claims, [], [], SECONDS_MAX)
        refusal = claims[answered[0]].getresponse()
        assert (refusal.status, refusal.headers["retry-after"]) == (429, "1")
        assert "too many claims" in json.load(refusal)["detail"]
        assert len(answered) < claims_max - 100
        assert [send("GET", path).getresponse().status for path in ("/readyz", "/metrics")] == [200, 200]
        assert post(address, "/v1/workflows/document?wait=1", {}).json["status"] == "running"
    eventually(lambda: post(address, "/v1/tasks/render/claim", b"").status == 200, "a claim gets the call")


def test_an_upload_is_decoded_and_its_limit_counts_decoded_bytes(address):
    table, headers = b"window,120.00\n" * 1_000, {"Content-Type": "text/csv"}
    plain = post(address, UPLOAD, table, headers).json
    assert plain["size"] == len(table)
    assert post(address, UPLOAD, gzip.compress(table), headers | {"Content-Encoding": "gzip"}).json == plain
    for coding, body, status in (
        ("gzip", gzip.compress(table)[:-1], 400),
        ("gzip", gzip.compress(bytes(FILE_BYTES_MAX + 1)), 413),
        ("identity", bytes(FILE_BYTES_MAX + 1), 413),
        ("br", table, 415),
    ):
        assert (
            post(address, UPLOAD, body, headers | {"Content-Encoding": coding, "Connection": "close"}).status == status
        )


def is_listening(address):
    host, _, port = address.rpartition(":")
    with socket.socket() as probe:
        return probe.connect_ex((host, int(port))) == 0


def test_a_stopping_node_finishes_an_upload(tmp_path):
    with Cluster(tmp_path, 1, http_files=str(tmp_path / "files")) as cluster:
        (node,) = cluster.bootstrap().nodes
        with closing(HTTPConnection(cluster.http[node.name], timeout=SECONDS_MAX)) as connection:
            connection.putrequest("POST", UPLOAD)
            connection.putheader("Content-Length", 4)
            connection.putheader("Expect", "100-continue")
            connection.endheaders()
            assert connection.sock.recv(100).startswith(b"HTTP/1.1 100")
            node.signal(signal.SIGTERM)
            eventually(lambda: not is_listening(node.client), "the gRPC port closes")
            connection.send(b"text")
            assert json.load(connection.getresponse())["size"] == 4
