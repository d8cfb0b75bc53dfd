"""Who may declare, send and read webhooks and their deliveries."""

import json
from contextlib import suppress
from dataclasses import dataclass

import pytest

from konik.api.pb import webhooks_pb2 as pb
from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest
from konik.api.pb.security_pb2 import PutPrincipalRequest
from konik.sdk import Event, Masked, Webhook, workflow
from konik.statemachine.entry import Accepted
from konik.statemachine.registry import METHODS
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.security import audit
from konik.statemachine.security.identity import CallerIdentity
from konik.testing import Cluster
from konik.testing.engine import Refused
from tests.workflows.webhooks.shop import bank, buy, deliveries, payment, refund

BODY = json.dumps(payment()).encode()


@pytest.fixture
def kit():
    return Cluster(buy, refund)


def become(engine, event, *actions):
    acl = {"resources": ["ACL_EXTERNAL_EVENT"], "allowed_actions": actions, "name": event}
    engine.principal = "anonymous"
    engine.call("PutPrincipal", PutPrincipalRequest(id="clerk", global_acls={"acls": [acl]}, overwrite=True))
    engine.principal = "clerk"


def listed(engine):
    return engine.get("ListWebhooks", pb.ListWebhooksRequest(), pb.WebhookList).results


def test_a_deploy_needs_run_on_the_event_unless_nothing_changes(kit):
    request = pb.PutWebhookRequest(name="other", signature="github", routes=[{"event": "paid", "key": "id"}])
    codes = []
    for event, actions in (
        ("paid", ["WRITE_METADATA"]),
        ("paid", ["RUN"]),
        ("refunded", ["ALL_ACTIONS"]),
        ("paid", ["WRITE_METADATA", "RUN"]),
        ("paid", ["WRITE_METADATA"]),
    ):
        become(kit.engine, event, *actions)
        codes.append(kit.engine.answer("PutWebhook", request).code)
    assert codes == [Code.PERMISSION_DENIED] * 3 + [Code.OK] * 2


def test_each_call_needs_the_permission_of_the_event(kit):
    engine = kit.engine
    kit.deliver(bank, payment())
    (delivery,) = deliveries(engine)
    become(engine, "refunded", "ALL_ACTIONS")
    assert [[route.event for route in webhook.routes] for webhook in listed(engine)] == [["refunded"]]
    assert deliveries(engine) == []
    with pytest.raises(Refused, match="Missing permissions"):
        engine.get("GetWebhookDelivery", delivery.id, pb.WebhookDelivery)
    assert (
        engine.answer("DeliverWebhook", pb.DeliverWebhookRequest(name="bank", id="1", body=BODY)).code
        is Code.PERMISSION_DENIED
    )
    assert engine.answer("DeleteWebhook", pb.DeleteWebhookRequest(name="bank")).code is Code.PERMISSION_DENIED
    assert engine.answer("DeleteWebhook", pb.DeleteWebhookRequest(name="bank", event="refunded")).code is Code.OK
    become(engine, "paid", "READ")
    assert [webhook.name for webhook in listed(engine)] == ["bank", "stripe"]


def test_a_webhook_can_only_deliver_to_itself(kit):
    def code(caller, method="DeliverWebhook", request=None):
        request = request or pb.DeliverWebhookRequest(name="bank", id="1", body=BODY, is_signed=True)
        return kit.engine.answer(method, request, principal=caller).code

    own, other = (CallerIdentity(f"webhook:{name}", is_webhook=True).pack() for name in ("bank", "stripe"))
    assert {code(caller) for caller in (other, "anonymous", "webhook:bank")} == {Code.PERMISSION_DENIED}
    assert code(other, request=pb.DeliverWebhookRequest(name="bank", id="1", body=BODY)) is Code.PERMISSION_DENIED
    assert (
        code(own, "PutCorrelatedEvent", PutCorrelatedEventRequest(key="a", external_event_def_id={"name": "paid"}))
        is Code.PERMISSION_DENIED
    )
    kit.deliver(bank, payment("b"), id="1")  # An unsigned delivery does not use up the id.
    assert code(own) is Code.OK
    assert kit.start(buy, "a").result == 5
    kit.engine.principal = own
    assert [webhook.name for webhook in listed(kit.engine)] == ["bank"]


def test_a_webhook_has_no_permission_although_the_cluster_is_open(kit):
    caller = CallerIdentity("webhook:bank", is_webhook=True).pack()
    admitted = set()
    for name in (name for name, method in METHODS.items() if method.permission):
        with suppress(Rejection):
            kit.engine.machine.authorise(name, "default", caller, b"")
            admitted.add(name)
    assert admitted == {"DeliverWebhook", "GetWebhookDelivery", "ListWebhooks"}


def test_a_webhook_learns_only_that_its_own_delivery_exists(kit):
    kit.deliver(bank, payment(amount="many"))
    (delivery,) = deliveries(kit.engine)
    kit.engine.principal = CallerIdentity("webhook:bank", is_webhook=True).pack()
    assert kit.engine.get("GetWebhookDelivery", delivery.id, pb.WebhookDelivery) == pb.WebhookDelivery(id=delivery.id)
    kit.engine.principal = CallerIdentity("webhook:stripe", is_webhook=True).pack()
    with pytest.raises(Refused, match="PERMISSION_DENIED"):
        kit.engine.get("GetWebhookDelivery", delivery.id, pb.WebhookDelivery)


def test_the_audit_trail_has_nothing_of_a_body(kit):
    kit.deliver(bank, payment("marker"))
    records = [audit.record(effect) for effect in kit.engine.effects if isinstance(effect, Accepted)]
    assert {record.about for record in records if record.method == "PutWebhook"} == {"bank", "stripe"}
    assert records[-1].method == "DeliverWebhook" and "marker" not in str(records)


@dataclass
class Card:
    number: Masked[int]
    holder: str


@pytest.mark.parametrize(
    "data", [{"number": 4242424242, "holder": "Ada"}, {"number": "4242424242x"}, {"moved": 4242424242}]
)
def test_a_masked_field_hides_the_whole_body(data):
    event = Event("news", Card)
    feed = Webhook("feed", event, signature="standard", key="id", content="data")

    @workflow
    def read() -> None:
        event.wait("a")

    kit = Cluster(read)
    kit.deliver(feed, {"id": "a", "data": data})
    kit.engine.call("DeleteWebhook", pb.DeleteWebhookRequest(name="feed"))
    (delivery,) = deliveries(kit.engine, "feed")
    shown = kit.engine.get("GetWebhookDelivery", delivery.id, pb.WebhookDelivery)
    assert shown.body == ("*****" if delivery.state == delivery.FAILED else "")
    assert "4242424242" not in f"{shown} {delivery} {kit.incidents()}"
