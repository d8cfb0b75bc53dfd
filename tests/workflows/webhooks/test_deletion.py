"""The route to an event stays while a live run may wait for that event."""

from datetime import timedelta

import pytest

from konik.api.pb.webhooks_pb2 import DeleteWebhookRequest
from konik.sdk import Event, Webhook, sleep, workflow
from konik.testing import Cluster
from konik.testing.engine import Refused
from tests.workflows.webhooks import shop

DAY = timedelta(days=1)
paid = Event("paid", int)
bank = Webhook("bank", paid, signature="standard", key="order", content="cents")


@workflow
def buy() -> None:
    sleep(DAY)
    paid.wait("a")
    sleep(DAY)


def delete(cluster, name="bank", **fields):
    cluster.engine.call("DeleteWebhook", DeleteWebhookRequest(name=name, **fields))


@pytest.mark.parametrize("event", ["", "paid"])
def test_a_route_is_deleted_only_when_its_runs_are_past_their_waits(event):
    cluster = Cluster(buy)
    run = cluster.start(buy)
    for _ in range(2):
        with pytest.raises(Refused, match=f"such as {run.id.id} may wait for the event paid"):
            delete(cluster, event=event)
        cluster.skip(DAY)
    assert cluster.deliver(bank, {"order": "a", "cents": 5}) == "delivered"
    delete(cluster, event=event)
    assert run.status == "RUNNING"


def test_only_the_last_route_to_an_event_needs_force():
    cluster = Cluster(shop.buy, shop.refund)
    cluster.start(shop.buy, "a")
    delete(cluster, event="refunded")
    delete(cluster, "stripe")
    with pytest.raises(Refused, match="force the deletion"):
        delete(cluster)
    delete(cluster, force=True)
