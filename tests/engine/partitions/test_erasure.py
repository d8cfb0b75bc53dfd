"""An erasure reaches the keys in other partitions, and continues through a failover and a split."""

import asyncio
import json
from itertools import count

import pytest

from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.runs_pb2 import EraseWfRunRequest
from konik.api.pb.webhooks_pb2 import DeliverWebhookRequest, ListWebhooksRequest, WebhookDeliveryList
from konik.api.pb.wf_run_pb2 import Erasure, WfRun
from konik.sdk import Event, Limit, task, to_value, workflow
from konik.statemachine import limits
from konik.statemachine.storage import keys
from tests.engine import invariants
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.merged import Gateway
from tests.engine.partitions.purchases import deploy
from tests.engine.partitions.routed import call
from tests.engine.partitions.splitting import Splitting, visible
from tests.workflows.erasure.planted import MARKER, traces
from tests.workflows.webhooks import shop

IDS = [f"run-{number}" for number in range(6)]

paid = Event("paid", str)
account = Limit("account", concurrent=1)


@task(retries=0)
def book(text: str) -> None: ...


@workflow
def payment(name: str) -> str:
    return paid.wait(name)


@workflow(name="wf")
def order(name: str) -> None:
    text = payment(name)
    with account(name):
        book(text)
        book(name)


def failed_orders(partitions):
    cluster = Partitioned(partitions)
    deploy(cluster, order)
    for id in IDS:
        name = to_value(f"{MARKER} {id}")
        call(cluster, "RunWf", RunWfRequest(wf_spec_name="wf", id=id, variables={"name": name}))
        event = PutCorrelatedEventRequest(external_event_def_id={"name": "paid"}, key=name.str, content=name, guid=id)
        cluster.deliver()
        call(cluster, "PutCorrelatedEvent", event)
        cluster.deliver()
        cluster.home(id).do("book")
        cluster.home(id).fail_task("book")
        cluster.deliver()
    return cluster


def erase(cluster, id):
    return call(cluster, "EraseWfRun", EraseWfRunRequest(wf_run_id={"id": id}), Erasure)


def tables_with_marker(cluster):
    assert not any(partition.unexpected for partition in cluster.partitions)
    return {key[:1] for partition in cluster.partitions for key in traces(partition)}


def test_only_the_records_for_a_recovery_outlast_an_erasure_and_they_expire():
    cluster = failed_orders(2)
    assert {keys.KEY_GUARD, keys.LIMIT_KEY, keys.EVENT_QUEUE} <= tables_with_marker(cluster)
    assert all(erase(cluster, id).is_complete for id in IDS)
    cluster.deliver()
    assert tables_with_marker(cluster) == {keys.DELIVERY}
    cluster.wait(limits.DELIVERY_RETENTION_MS / 1000 + 60)
    assert tables_with_marker(cluster) == set()


@pytest.mark.slow
def test_erasures_that_have_begun_finish_through_a_failover_and_a_split(monkeypatch):
    monkeypatch.setattr(limits, "WORK_PER_ERASED_KEY", limits.WORK_PER_PHASE_MAX // 4)
    cluster = failed_orders(1)
    assert not any(erase(cluster, id).is_complete for id in IDS)
    cluster.fail_over()
    splitting = Splitting(cluster.partitions)
    splitting.fork()
    assert {id(cluster.home(each)) for each in IDS} == set(map(id, cluster.partitions))
    assert not all(call(cluster, "GetWfRun", WfRunId(id=id), WfRun).erasure.is_complete for id in IDS)
    splitting.finish()
    for _ in range(60):
        cluster.wait(1)

    assert all(call(cluster, "GetWfRun", WfRunId(id=id), WfRun).erasure.is_complete for id in IDS)
    assert tables_with_marker(cluster) == set()
    for partition in cluster.partitions:
        invariants.check_indexes(visible(partition))


@pytest.mark.parametrize("partitions", [1, 3])
def test_the_failed_deliveries_and_late_events_of_a_key_go_unless_another_run_waits(partitions):
    def deliver(key, **parts):
        body = json.dumps(shop.payment(key, **parts)).encode()
        call(cluster, "DeliverWebhook", DeliverWebhookRequest(name="bank", id=f"{body}{next(numbers)}", body=body))
        cluster.deliver()

    def failed_at(key):
        request = ListWebhooksRequest(failed_at={"key": key, "external_event_def_id": {"name": "paid"}})
        answer = asyncio.run(Gateway(cluster).query("ListWebhookDeliveries", request))
        return len(WebhookDeliveryList.FromString(answer.body).results)

    cluster, numbers = Partitioned(partitions), count()
    deploy(cluster, shop.buy)
    for id in IDS:
        cluster.home(id).start(id, "buy", order=f"order of {id}")
        cluster.deliver()
        for _ in range(2):
            deliver(f"order of {id}", payer=MARKER)
    cluster.wait(2 * 86_400)
    for id in IDS:
        deliver(f"order of {id}", payer=MARKER)
    cluster.wait(1)
    shared = f"order of {IDS[0]}"
    cluster.home("next").start("next", "buy", order=shared)
    cluster.deliver()
    deliver(shared, amount="much")

    assert all(erase(cluster, id).is_complete for id in IDS)
    cluster.deliver()
    cluster.wait(limits.DELIVERY_RETENTION_MS / 1000 + 60)
    assert tables_with_marker(cluster) == set()
    assert [failed_at(f"order of {id}") for id in IDS] == [1, 0, 0, 0, 0, 0]
