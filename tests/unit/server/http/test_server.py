"""Metrics and health over HTTP: what probes and people get to see."""

import asyncio
import json
import shutil
from types import SimpleNamespace

import pytest
import pytest_asyncio
from starlette.requests import Request

from konik.cluster.config.address import Address
from konik.cluster.operations.monitoring import Monitoring
from konik.cluster.operations.replica import DISK_FREE_BYTES_MIN
from konik.server.http.endpoints import WHAT, application, measured, node_pages, waiting_pages
from konik.server.http.server import Http
from tests.unit.cluster.operations.replicas import FakeNode

pytestmark = pytest.mark.asyncio


@pytest.fixture
def node(tmp_path):
    (tmp_path / "file").write_bytes(b"x" * 10_000)
    return FakeNode(tmp_path)


@pytest.fixture
def serving(node):
    return node.replicas[0]


@pytest_asyncio.fixture
async def ask(node, unused_tcp_port):
    monitoring = Monitoring(node, node.config)
    http = Http(
        Address("127.0.0.1", unused_tcp_port),
        application(node_pages(monitoring, measured(monitoring))),
        WHAT,
    )
    await http.start()

    async def ask(request):
        reader, writer = await asyncio.open_connection("127.0.0.1", unused_tcp_port)
        writer.write(request.encode() + b"\r\nHost: x\r\nConnection: close\r\n\r\n")
        head, _, body = (await asyncio.wait_for(reader.read(), 5)).partition(b"\r\n\r\n")
        writer.close()
        return int(head.split()[1]), head.decode(), body.decode()

    yield ask
    await http.stop()


@pytest.mark.parametrize("path", ("/healthz", "/readyz", "/liveness", "/readiness"))
async def test_a_node_that_is_well_says_so_under_every_name(ask, path):
    status, _, body = await ask(f"GET {path} HTTP/1.1")
    assert (status, body.strip()) == (200, "OK!")


@pytest.mark.parametrize("path", ("/readyz", "/readiness"))
async def test_a_node_without_a_leader_is_alive_and_not_ready(ask, serving, path):
    serving.current = False
    status, _, body = await ask(f"GET {path} HTTP/1.1")
    assert (status, "leader" in body) == (503, True)
    assert (await ask("GET /healthz HTTP/1.1"))[0] == 200


async def test_a_node_that_stops_is_not_ready(ask, serving):
    serving.stopping = True
    assert (await ask("GET /readyz HTTP/1.1"))[0] == 503


@pytest.mark.parametrize("path", ("/healthz", "/liveness"))
async def test_a_nearly_full_disk_is_reported_and_fails_no_probe(ask, path, monkeypatch):
    monkeypatch.setattr(shutil, "disk_usage", lambda path: SimpleNamespace(free=DISK_FREE_BYTES_MIN - 1))
    status, _, body = await ask(f"GET {path} HTTP/1.1")
    assert (status, "bytes are left" in body) == (200, True)
    assert (await ask("GET /readyz HTTP/1.1"))[0] == 200


async def test_a_disk_that_cannot_be_written_is_reported_and_causes_no_restart(ask, serving):
    serving.trouble = "the disk is full"
    status, _, body = await ask("GET /healthz HTTP/1.1")
    assert (status, body.strip()) == (200, "warning: the disk is full")


async def test_metrics_hold_the_figures_of_the_node(ask):
    status, _, body = await ask("GET /metrics HTTP/1.1")
    assert status == 200
    assert 'konik_term{node="n1"} 7.0' in body


async def test_the_metrics_of_several_partitions_have_a_label_and_say_which_replica_is_down(ask, node):
    node.place(["n1"], ["n1"], ["n2"])
    node.replicas[2].is_down = True
    _, _, body = await ask("GET /metrics HTTP/1.1")
    assert [line for line in body.splitlines() if line.startswith(("konik_term", "konik_replica", "konik_part"))] == [
        'konik_partitions{node="n1"} 4.0',
        'konik_replica_up{node="n1",partition="0"} 1.0',
        'konik_replica_up{node="n1",partition="1"} 1.0',
        'konik_replica_up{node="n1",partition="2"} 0.0',
        'konik_term{node="n1",partition="0"} 7.0',
        'konik_term{node="n1",partition="1"} 7.0',
    ]
    assert body.count("# TYPE konik_sync_seconds ") == 1
    assert 'konik_sync_seconds_count{node="n1",partition="1"} 1.0' in body


async def test_a_partition_without_a_leader_is_a_warning_of_a_node_that_was_ready(ask, node):
    node.place(["n1"])
    assert (await ask("GET /readyz HTTP/1.1"))[0] == 200
    node.replicas[1].current = False
    status, _, body = await ask("GET /readyz HTTP/1.1")
    assert (status, body) == (200, "warning: partition 1: no leader, or behind it\n")


async def test_the_disk_usage_is_that_of_the_data_directory(ask):
    status, _, body = await ask("GET /diskUsage HTTP/1.1")
    assert status == 200
    assert json.loads(body)["diskUsageBytes"] >= 10_000


@pytest.mark.parametrize("path", ("/", "/unknown", "/healthz/"))
async def test_only_exact_paths_are_served(ask, path):
    status, _, body = await ask(f"GET {path} HTTP/1.1")
    assert status == 404
    assert "/metrics" in body


@pytest.mark.parametrize("method", ("POST", "PUT", "DELETE"))
async def test_nothing_but_get_is_served(ask, method):
    assert (await ask(f"{method} /metrics HTTP/1.1"))[0] == 405


async def test_an_endless_request_is_cut_off_and_the_next_one_answered(ask, unused_tcp_port):
    reader, writer = await asyncio.open_connection("127.0.0.1", unused_tcp_port)
    writer.write(b"GET /" + b"x" * 100_000)
    assert (await asyncio.wait_for(reader.read(), 5)).startswith(b"HTTP/1.1 400 ")
    assert (await ask("GET /healthz HTTP/1.1"))[0] == 200


async def test_a_process_that_has_no_node_yet_is_alive_and_says_why_it_is_not_ready():
    pages, asked = waiting_pages("no data yet"), Request({"type": "http"})
    assert (await pages["/healthz"](asked)).status_code == 200
    answer = await pages["/readyz"](asked)
    assert (answer.status_code, answer.body) == (503, b"no data yet\n")
