"""A delivery, its key and its run are in different partitions, which split and fail over."""

import asyncio
import json

import pytest

from konik.api.pb.bulk_job_pb2 import BulkJob
from konik.api.pb.incidents_pb2 import ResolveIncidentRequest
from konik.api.pb.webhooks_pb2 import (
    DeleteWebhookRequest,
    DeliverWebhookRequest,
    ListWebhooksRequest,
    WebhookDelivery,
    WebhookDeliveryList,
)
from konik.statemachine import limits
from konik.testing.engine import Refused
from tests.engine.incidents import incidents
from tests.engine.partitions.bulk_jobs import finish
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.merged import Gateway
from tests.engine.partitions.purchases import deploy
from tests.engine.partitions.routed import call
from tests.engine.partitions.splitting import Splitting
from tests.engine.reading import status_of
from tests.workflows.webhooks.shop import buy, payment, states

KEYS = [f"ABCDEF00-0000-0000-0000-{number:012}" for number in range(8)]


@pytest.mark.parametrize("parent", [0, pytest.param(1, marks=pytest.mark.slow)])
def test_each_delivery_reaches_one_run_through_a_failover_and_a_split(parent):
    def deliver_all():
        """Each key gets two deliveries, so one of them is an incident."""
        bodies = [json.dumps(payment(key)).encode() for key in KEYS * 2]
        requests = [DeliverWebhookRequest(name="bank", id=str(id), body=body) for id, body in enumerate(bodies)]
        return {call(cluster, "DeliverWebhook", request, WebhookDelivery).is_repeated for request in requests}

    def start_all(prefix):
        for number, key in enumerate(KEYS):
            cluster.home(id := f"{prefix}-{number}").start(id, "buy", order=key.lower())
        cluster.deliver()
        return lambda: {status_of(cluster.home(id), id) for id in (f"{prefix}-{n}" for n in range(len(KEYS)))}

    def all_states():
        return sorted(state for partition in cluster.partitions for state in states(partition))

    cluster = Partitioned(2)
    deploy(cluster, buy)
    assert deliver_all() == {False}
    cluster.fail_over()
    cluster.deliver()
    splitting = Splitting(cluster.partitions, parent)
    splitting.fork()
    splitting.finish()
    assert deliver_all() == {True}
    assert states(splitting.child) and all_states() == ["FAILED"] * 8 + ["WAITING"] * 8
    listed = asyncio.run(Gateway(cluster).query("ListWebhookDeliveries", ListWebhooksRequest(name="bank")))
    ids = [delivery.id.id for delivery in WebhookDeliveryList.FromString(listed.body).results]
    assert len(ids) == len(set(ids)) == 16
    found = [incident for partition in cluster.partitions for incident in incidents(partition).results]
    assert sum(incident.wf_runs for incident in found) == 8

    first, second = start_all("first"), start_all("second")
    assert (first(), second()) == ({"COMPLETED"}, {"RUNNING"})
    request = ResolveIncidentRequest(wf_spec_name="webhook:bank", id=found[0].id, action="RESCUE")
    assert finish(cluster, call(cluster, "ResolveIncident", request, BulkJob)).incident_resolution.succeeded == 8
    assert (second(), all_states()) == ({"COMPLETED"}, ["DELIVERED"] * 16)
    cluster.wait(limits.WEBHOOK_MEMORY_MS / 1000 + 1)
    assert all_states() == [] and not any(partition.unexpected for partition in cluster.partitions)


def test_a_run_in_another_partition_keeps_the_last_route_to_its_event():
    cluster = Partitioned(3)
    deploy(cluster, buy)
    cluster.partitions[2].start(run := cluster.run_id(2), "buy", order="a")
    call(cluster, "DeleteWebhook", DeleteWebhookRequest(name="stripe"))
    cluster.deliver()
    with pytest.raises(Refused, match=f"such as {run} may wait"):
        call(cluster, "DeleteWebhook", DeleteWebhookRequest(name="bank"))
    call(cluster, "DeleteWebhook", DeleteWebhookRequest(name="bank", force=True))
