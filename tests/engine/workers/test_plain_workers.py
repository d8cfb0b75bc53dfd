"""LittleHorse's workers count only for the default queue and a task's first signature."""

import pytest

from konik.api.pb.internal_pb2 import OfferTickets
from konik.api.pb.task_requests_pb2 import RegisterTaskWorkerRequest
from konik.sdk import task, workflow
from konik.statemachine.entry import ClientId
from konik.statemachine.storage import keys
from konik.testing.engine import NONCE, Engine
from tests.engine.workers.fleet import unserved

HEARTBEAT = RegisterTaskWorkerRequest(task_def_id={"name": "quote"}, task_worker_id="java")


@task
def quote(city: str) -> None:
    pass


@task(name="quote")
def later_quote(city: str, express: bool = False) -> None:
    pass


@workflow
def ship(queue: str) -> None:
    quote.options(queue=queue)("Bonn")


@workflow(name="ship")
def later_ship(queue: str) -> None:
    later_quote.options(queue=queue)("Bonn", True)


def test_the_incident_has_only_the_calls_of_the_later_signature():
    cluster = unserved(ship)
    cluster.engine.call("RegisterTaskWorker", HEARTBEAT)
    cluster.start(ship, "default")
    cluster.deploy(later_ship)
    cluster.start(later_ship, "default")
    cluster.engine.wait(30)
    (incident,) = cluster.incidents()
    assert "first signature" in str(incident)
    cluster.abort_incident(incident, include_waiting=True)
    assert cluster.queues("quote")[0].queued == 1 and not cluster.incidents()
    cluster.engine.wait(60)
    assert len(cluster.incidents()) == 1


@pytest.mark.parametrize("extension", [None, "request id", "queue"])
def test_only_a_worker_with_extensions_counts_for_a_named_queue(extension):
    cluster = unserved(ship)
    engine = cluster.engine
    for _ in range(2):
        cluster.start(ship, "bulk")
    engine.answer("RegisterTaskWorker", HEARTBEAT, ClientId("id", engine.now_ms) if extension == "request id" else None)
    if extension == "queue":
        ticket = {"tenant": engine.tenant, "task_def": "quote", "queue": "bulk", "worker_id": "java"}
        engine.call("konik.OfferTickets", OfferTickets(node="n", nonce=NONCE, term=2, tickets=[ticket]))
    engine.wait(30)
    assert len(cluster.incidents()) == (extension is None)
    assert cluster.queues("quote")[0].workers == (("java",) if extension else ())


def test_version_5_stores_nothing_new():
    engine = Engine(active_version=5)
    engine.call("RegisterTaskWorker", HEARTBEAT)
    (stored,) = (raw for key, raw in engine.view.items() if key[:1] in (keys.TASK_WORKER, keys.PLAIN_TASK))
    assert b"node" not in stored
