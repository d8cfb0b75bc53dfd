"""The one command of `examples/services/`, with its generators, its real clients and deploy/nginx/konik.conf."""

import json
import os
import re
import shlex
import shutil
import signal
import sys
from collections import defaultdict
from datetime import datetime, timedelta
from pathlib import Path
from unittest.mock import ANY

import pytest

from konik.bench.cluster import DEV_PORT_OFFSETS
from konik.sdk import SyncClient, workflow
from tests import programs
from tests.polling import eventually
from tests.ports import free_ports
from tests.processes.example_builds import UNOPTIMISED, copy_of_example, make, running
from tests.processes.other_languages.records.kinds import SPECIMEN, Kinds, echo
from tests.processes.server_processes import Cluster, status_of
from tests.protoc import PROTOC

pytestmark = pytest.mark.slow

RECORDS = Path(__file__).parent / "other_languages" / "records"

SECONDS_MAX = 180.0
"""The Java worker reopens its polls once a minute, and one such heartbeat may fail."""

TOTALS = ("49.20", "7.00", "12.30", "29.90")
PARCELS, DOWNLOAD, DECLINED, REFUNDED = CUSTOMERS = range(4)


@pytest.fixture
def example(tmp_path, monkeypatch):
    for name in ("java", "mvn", "go", "node", "npm", "nginx"):
        programs.require(name)
    for name, value in UNOPTIMISED.items():
        monkeypatch.setenv(name, value)
    monkeypatch.setenv("PROTOC", shlex.join(PROTOC))
    return copy_of_example(tmp_path)


def child(process, argument):
    (found,) = (each for each in process.children() if argument in each.cmdline())
    return found


class Shop:
    """Reads what the services print."""

    def __init__(self, process, output):
        self._process, self._output = process, output

    def outcomes(self):
        lines = re.findall(r"^TypeScript: order-(\d+) (\w+) (.*)\n", self._output.read_text(), re.MULTILINE)
        return {int(number): (status, json.loads(value)) for number, status, value in lines}

    def requests(self):
        """For each order, the distinct requests to the payment provider and the carrier."""
        found, line = defaultdict(set), r"^(?:Java|Go|TypeScript): (\w+) \w+-(\d+) \w+ (\S+), key (\S+)\n"
        for action, number, subject, key in re.findall(line, self._output.read_text(), re.MULTILINE):
            found[int(number)].add((action, subject, key))
        return found

    def serves_every_customer(self, when):
        """Waits for each customer's current order, and for one that has not been placed yet."""
        finished, step = self.outcomes(), len(CUSTOMERS)
        awaited = {each + step * (sum(x % step == each for x in finished) + 1) for each in CUSTOMERS}

        def look():
            assert self._process.poll() is None, self._output.read_text()
            return awaited <= self.outcomes().keys()

        eventually(look, f"the orders {awaited} {when}", SECONDS_MAX, self._output.read_text)


def check(number, outcome, requests):
    customer = number % len(CUSTOMERS)
    total, (status, value) = TOTALS[customer], outcome
    others = [
        [("receipt", total), ("ship", "DE")],
        [("receipt", total), ("ship", "PL")],
        [],
        [("refund", total), ("ship", "AQ")],
    ][customer]
    assert sorted(each[:2] for each in requests) == [("charge", total), *others], "each call has one key"
    failures = {DECLINED: ("card-declined", "the card has expired"), REFUNDED: ("no-carrier", "no carrier serves AQ")}
    if customer in failures:
        assert (status, value["name"], value.get("content")) == ("failed", *failures[customer])
        return
    assert status == "completed", value
    payment, shipment = value["payment"], value["shipment"]
    accepted = {"refundable_until": ANY, "decline_reason": None, "is_declined": False}
    assert payment == {"payment_id": f"payment-{number}", "total_amount": total} | accepted
    if customer == DOWNLOAD:
        assert shipment == {"parcels": [], "insured_amount": total, "arrives_by": None}
        return
    parcels = [
        {"tracking_code": f"{number}-{product}", "weight_grams": grams, "gift_note": "Für Zoë <3"}
        for product, grams in (("tea", 750), ("pot", 900))
    ]
    assert shipment == {"parcels": parcels, "insured_amount": total, "arrives_by": ANY}
    from_java, from_go = map(datetime.fromisoformat, (payment["refundable_until"], shipment["arrives_by"]))
    assert from_java - from_go == timedelta(days=30 - 3)


@pytest.mark.timeout(1800)  # With empty caches, Go also compiles its standard library.
@pytest.mark.parametrize("fault", ["SIGKILL", pytest.param("SIGSTOP", marks=pytest.mark.fuzz(minutes=6))])
def test_every_order_is_right_while_each_node_is_lost_in_turn(example, fault):
    make(example)
    (balancer, *ports), output = free_ports(4, DEV_PORT_OFFSETS), example / "output"
    command = (sys.executable, example / "run.py", "--port", str(balancer))
    with output.open("a") as file, running(*command, stdout=file, stderr=file) as process:
        shop = Shop(process, output)
        shop.serves_every_customer("at the start")
        supervisor = child(process, "dev")
        for number, port in enumerate(ports, 1):
            supervisor.suspend()  # It would restart the node within a second.
            (node := child(supervisor, f"node-{number}")).send_signal(signal.Signals[fault])
            shop.serves_every_customer(f"without node-{number}")
            node.kill()
            supervisor.resume()
            eventually(lambda port=port: status_of(f"127.0.0.1:{port}"), "the node is back", SECONDS_MAX)
        services = process.children(recursive=True)
        process.send_signal(signal.SIGINT)
        assert process.wait(SECONDS_MAX) == 0
        assert [each for each in services if each.is_running()] == []

    requests = shop.requests()
    for number, outcome in shop.outcomes().items():
        check(number, outcome, requests[number])
    keys = [key for each in requests.values() for _, _, key in each]
    assert len(set(keys)) == len(keys), "no two calls share a key"


@workflow
def round_trip(kinds: Kinds) -> Kinds:
    return echo(kinds)


@pytest.mark.fuzz
@pytest.mark.parametrize("language", ["java", "go"])
def test_generated_records_return_every_kind_of_field_unchanged(example, tmp_path, language):
    shutil.copy(RECORDS / "kinds.py", example / "shop.py")
    if language == "java":
        (example / "payments/src/main/java/Payments.java").unlink()
        shutil.copy(RECORDS / "Echo.java", example / "payments/src/main/java")
        make(example, jars := "payments/target/classpath")
        command = ["java", "-cp", f"payments/target/classes:{(example / jars).read_text()}", "Echo"]
    else:
        shutil.copy(RECORDS / "main.go", example / "shipping")
        make(example, *(command := ["shipping/build/worker"]))
    with Cluster(tmp_path / "cluster", 1) as cluster, SyncClient(cluster.bootstrap().addresses) as client:
        host, _, port = cluster.addresses[0].partition(":")
        client.deploy(round_trip)
        with running(*command, cwd=example, env=os.environ | {"LHC_API_HOST": host, "LHC_API_PORT": port}):
            assert repr(client.start(round_trip, SPECIMEN).result(timeout=SECONDS_MAX)) == repr(SPECIMEN)
