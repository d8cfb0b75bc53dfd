"""The worker of `examples/services/`, which workers in other languages copy: against stand-ins, and through kills."""

import json
import os
import re
import runpy
import socket
import subprocess
import time
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from queue import Queue
from threading import Thread
from urllib.parse import urlsplit

import pytest

from konik.sdk import SyncClient
from tests import programs
from tests.polling import SECONDS_MAX, eventually
from tests.processes.example_builds import EXAMPLE, copy_of_example, make, running
from tests.processes.server_processes import Cluster

pytestmark = pytest.mark.slow

CALL = {
    "id": "a",
    "inputs": {"order": {"order_number": 1}, "payment": {"total_amount": "1"}},
    "idempotency_key": "k",
    "heartbeat_seconds": 10,
}


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    for name in ("node", "npm"):
        programs.require(name)
    make(example := copy_of_example(tmp_path_factory.mktemp("example")), "storefront/build/storefront.js")
    return example / "storefront/build/worker.js"


def worker(program, *addresses, **options):
    urls = ",".join(f"http://{address}" for address in addresses)
    return running("node", program, text=True, env=os.environ | {"KONIK_URL": urls}, **options)


class Request(BaseHTTPRequestHandler):
    """Stays open until the test answers it."""

    def do_POST(self):
        self.body = self.rfile.read(int(self.headers.get("content-length", 0)))
        self._answers = Queue()
        self.server.requests[urlsplit(self.path).path.rpartition("/")[2]].put(self)
        status, content, headers = self._answers.get()
        if status is None:
            return
        self.send_response_only(status)
        for name, value in (headers | {"content-length": len(content)}).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(content)

    def answer(self, status, content=None, headers=()):
        """Without a status, the connection is closed."""
        self._answers.put((status, b"" if content is None else json.dumps(content).encode(), dict(headers)))


class StandIn(ThreadingHTTPServer):
    """A node whose requests the test takes, by the last part of their path."""

    request_queue_size = 64

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Request)
        self.address = f"127.0.0.1:{self.server_port}"
        self.requests = {name: Queue() for name in ("claim", "heartbeat", "result", "error")}

    def take(self, name):
        return self.requests[name].get(timeout=SECONDS_MAX)


@pytest.fixture
def node():
    with StandIn() as server:
        Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        yield server
        server.shutdown()


@contextmanager
def silent_node():
    with socket.create_server(("127.0.0.1", 0)) as server:
        yield f"127.0.0.1:{server.getsockname()[1]}"


def test_a_call_that_arrives_after_the_stop_is_served(program, node):
    with worker(program, node.address, stderr=subprocess.PIPE) as process:
        first, *others = (node.take("claim") for _ in range(8))
        process.terminate()
        assert "stopping" in process.stderr.readline()
        first.answer(200, CALL)
        for claim, status in zip(others, (204, 204, 204, 204, 404, 503, None), strict=True):
            claim.answer(status)
        node.take("result").answer(503)
        node.take("result").answer(204)
        assert process.wait(SECONDS_MAX) == 0
    assert node.requests["claim"].empty()


def test_claims_leave_a_silent_node_and_a_silent_heartbeat_is_repeated(program, node):
    with silent_node() as silent, worker(program, silent, node.address, node.address):
        node.take("claim").answer(200, CALL | {"heartbeat_seconds": 0.01})
        node.take("heartbeat")
        node.take("heartbeat").answer(200, {"is_cancelled": True})
        node.take("result")


def test_a_report_is_repeated_until_a_node_takes_it(program, node):
    with worker(program, node.address):
        node.take("claim").answer(200, CALL)
        report = node.take("result")
        refused_at = time.monotonic()
        report.answer(429, {"detail": "a quota"}, {"retry-after": 2})
        report = node.take("result")
        assert time.monotonic() - refused_at > 1, "the worker has ignored Retry-After"
        for status in (None, 408, 502):
            report.answer(status)
            report = node.take("result")
    assert node.requests["error"].empty()


def test_a_refused_result_becomes_the_attempts_error(program, node):
    with worker(program, node.address):
        node.take("claim").answer(200, CALL)
        node.take("result").answer(400, {"detail": "expected an integer"})
        assert "expected an integer" in json.loads(node.take("error").body)["message"]


def test_a_cancelled_call_is_stopped_and_reported(program, node):
    slow = program.with_name("slow.js")
    slow.write_text(program.read_text().replace("sleep(100,", "sleep(3_600_000,"))
    with worker(slow, node.address):
        node.take("claim").answer(200, CALL | {"heartbeat_seconds": 0.01})
        for is_cancelled in (False, True):
            node.take("heartbeat").answer(200, {"is_cancelled": is_cancelled})
        assert "AbortError" in json.loads(node.take("error").body)["message"]


def test_no_call_is_lost_while_its_node_the_leader_and_the_worker_are_killed(program, tmp_path):
    shop = runpy.run_path(str(EXAMPLE / "shop.py"))
    now = datetime.now(UTC)
    output = tmp_path / "output"
    payment = shop["Payment"]("p", Decimal(1), now, None)
    send_receipt = shop["send_receipt"].options(timeout=timedelta(hours=1))
    jobs = []

    def receipts():
        return re.findall(r"order-(\d+) for 1, key (\S+)\n", output.read_text())

    def make_progress():
        done = len(receipts())
        numbers = range(len(jobs), len(jobs) + 64)
        orders = [(shop["Order"](number, now, "visa", "DE", []), payment) for number in numbers]
        jobs.extend(client.start_many(send_receipt, orders))
        eventually(lambda: len(receipts()) > done + 10, "the worker is busy", 60)

    with (
        Cluster(tmp_path / "cluster", 3) as cluster,
        SyncClient(cluster.bootstrap().addresses) as client,
        output.open("a") as file,
    ):
        own, other = cluster.followers()
        addresses = [cluster.http[node.name] for node in (own, cluster.leader(), other)]
        with worker(program, *addresses, stdout=file) as process:
            for node in own, cluster.leader():
                make_progress()
                node.kill()
                make_progress()
                if node is own:  # The next kill needs its vote.
                    node.start()
                    cluster.whole()
            process.kill()
        with worker(program, *addresses, stdout=file) as process:
            assert [job.result(timeout=120) for job in jobs] == [None] * len(jobs)
            process.terminate()
            assert process.wait(60) == 0
    assert len(set(receipts())) == len(dict(receipts())) == len(jobs), "each order has one key"
