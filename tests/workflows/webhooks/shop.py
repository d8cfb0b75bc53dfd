"""Workflows that wait for the deliveries of all three providers."""

from dataclasses import dataclass
from decimal import Decimal

from konik.api.pb.webhooks_pb2 import ListWebhooksRequest, WebhookDelivery, WebhookDeliveryList
from konik.sdk import Event, Webhook, workflow


@dataclass
class Payment:
    amount: Decimal


paid = Event("paid", Payment)
refunded = Event("refunded", int)
merged = Event("merged")

bank = Webhook("bank", paid, signature="standard", when={"type": "paid"}, key="data.order", content="data")
Webhook("bank", refunded, signature="standard", when={"type": "refunded"}, key="data.order", content="data.cents")
stripe = Webhook(
    "stripe",
    paid,
    signature="stripe",
    when={"type": "charge.succeeded"},
    key="data.object.metadata.order",
    content="data.object",
)
github = Webhook(
    "github",
    merged,
    signature="github",
    when={"x-github-event": "pull_request", "pull_request.merged": True},
    key="number",
)


@workflow
def buy(order: str) -> Decimal:
    return paid.wait(order).amount


@workflow
def refund(order: str) -> int:
    return refunded.wait(order)


@workflow
def release(number: int) -> None:
    merged.wait(number)


def waiting_for(content, key="id", path="data", **options):
    event = Event("news", content, **options)

    @workflow(name="read")
    def read() -> content:
        return event.wait("a")

    return read, Webhook("feed", event, signature="standard", key=key, content=path)


def payment(order="a", amount=5, **more):
    return {"type": "paid", "data": {"order": order, "amount": amount, **more}}


def deliveries(engine, name="bank"):
    return engine.get_all("ListWebhookDeliveries", ListWebhooksRequest(name=name), WebhookDeliveryList)


def states(engine, name="bank"):
    return [WebhookDelivery.State.Name(delivery.state) for delivery in deliveries(engine, name)]


def is_stored(engine, marker):
    return any(marker.encode() in key + value for key, value in engine.view.items())
