"""A delivery becomes one event or an incident."""

from dataclasses import dataclass, make_dataclass
from datetime import timedelta
from decimal import Decimal
from typing import Annotated, TypedDict

import pytest
from pydantic import BaseModel, ConfigDict, Field

from konik.api.pb.event_requests_pb2 import DeleteCorrelatedEventRequest
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.queries_pb2 import ExternalEventList, ListExternalEventsRequest
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.api.pb.webhooks_pb2 import (
    DeleteWebhookRequest,
    DeliverWebhookRequest,
    ListWebhooksRequest,
    WebhookDelivery,
    WebhookList,
)
from konik.sdk import (
    AlreadyExists,
    DeployError,
    Event,
    FailedPrecondition,
    Request,
    Sealed,
    Webhook,
    WorkflowError,
    interrupt,
    sleep,
    struct,
    workflow,
)
from konik.sdk.language.attempts import run_blocking
from konik.statemachine.rejection import Code
from konik.testing import Cluster
from konik.testing.engine import Engine
from tests.workflows.json_routes.harness import Gateway
from tests.workflows.webhooks.shop import (
    Payment,
    bank,
    buy,
    deliveries,
    is_stored,
    payment,
    refund,
    states,
    waiting_for,
)

MONTH = timedelta(days=30)


@pytest.fixture
def kit():
    return Cluster(buy, refund)


def test_one_address_serves_several_types(kit):
    bought, refunded = kit.start(buy, "a"), kit.start(refund, "a")
    assert kit.deliver(bank, {"type": "disputed", "secret": "marker"}) == "ignored"
    assert kit.deliver(bank, {"type": "refunded", "data": {"order": "a", "cents": 7}}) == "delivered"
    assert (bought.status, refunded.result) == ("RUNNING", 7)
    assert kit.deliver(bank, payment()) == "delivered"
    assert bought.result == 5
    assert not is_stored(kit.engine, "marker")


def test_a_delivery_whose_event_is_deleted_is_dismissed(kit):
    assert kit.deliver(bank, payment()) == "waiting"
    kit.engine.call(
        "DeleteCorrelatedEvent",
        DeleteCorrelatedEventRequest(id={"key": "a", "external_event_def_id": {"name": bank.event.name}}),
    )
    assert states(kit.engine) == ["DISMISSED"]


def test_an_amount_keeps_its_digits(kit):
    body = b'{"type": "paid", "data": {"order": 17, "amount": 12345678901234567890.10}}'
    kit.engine.call("DeliverWebhook", DeliverWebhookRequest(name="bank", id="1", body=body))
    assert kit.start(buy, "17").result == Decimal("12345678901234567890.10")


def test_a_repetition_is_recognised_for_30_days_without_the_run_the_body_or_the_key(kit):
    assert [kit.deliver(bank, payment("marker"), id="marker") for _ in range(2)] == ["waiting"] * 2
    kit.start(buy.options(id="first"), "marker")
    kit.engine.call("DeleteWfRun", DeleteWfRunRequest(id={"id": "first"}))
    kit.skip(MONTH - timedelta(hours=1))
    assert not is_stored(kit.engine, "marker")
    later = kit.start(buy, "marker")
    assert kit.deliver(bank, payment("marker"), id="marker") == "delivered"
    assert later.status == "RUNNING"
    kit.skip(timedelta(hours=1))
    assert not any(b"delivery~" in key for key in kit.engine.view.pairs)


@pytest.mark.parametrize("is_rescued", [False, True])
def test_an_event_that_waits_for_a_month_is_an_incident_and_still_reaches_one_run(kit, is_rescued):
    kit.deliver(bank, payment())
    kit.skip(2 * MONTH)
    (incident,) = kit.incidents("webhook:bank")
    assert "still waits" in incident.error
    if is_rescued:
        kit.rescue_incident(incident)
    assert kit.start(buy, "a").result == 5
    assert (kit.incidents("webhook:bank"), kit.start(buy, "a").status) == ([], "RUNNING")


@pytest.mark.parametrize("options", [{}, {"queue": 2}])
def test_an_expired_event_is_an_incident_and_can_be_sent_again(options):
    read, feed = waiting_for(int, expires=timedelta(hours=1), **options)
    kit = Cluster(read)
    kit.deliver(feed, {"id": "a", "data": 3})
    kit.skip(3 * MONTH)
    run = kit.start(read)
    (incident,) = kit.incidents()
    assert (run.status, "expired" in incident.error) == ("RUNNING", True)
    assert kit.rescue_incident(incident).succeeded == 1
    assert (run.result, states(kit.engine, "feed"), kit.incidents()) == (3, ["DELIVERED"], [])


def test_an_event_that_a_run_drops_as_early_can_be_sent_again():
    read, feed = waiting_for(int, queue=2, before_run=False)
    kit = Cluster(read)
    kit.deliver(feed, {"id": "a", "data": 3})
    run = kit.start(read)
    kit.rescue_incident(*kit.incidents())
    assert run.result == 3


@pytest.mark.parametrize(
    ("body", "error"),
    [
        (b"\xff", "not valid JSON"),
        (b"{", "not valid JSON"),
        (b'{"type": "paid", "data": {"amount": 1}}', "the key is missing"),
        (b'{"type": "paid", "data": {"amount": 1, "order": ""}}', "the key is missing"),
        (b'{"type": "paid", "data": {"amount": 1, "order": true}}', "the key is missing"),
        (b'{"type": "paid", "data": {"amount": "much", "order": "a"}}', "amount: expected"),
        (b'{"type": "paid", "data": {"order": "a"}}', "amount: expected"),
        (b'{"type": "refunded", "data": {"order": "a"}}', "does not fit the event refunded"),
    ],
)
def test_what_does_not_fit_keeps_its_body_until_it_is_dismissed(kit, body, error):
    id = kit.engine.call("DeliverWebhook", DeliverWebhookRequest(name="bank", id="1", body=body), WebhookDelivery).id
    kit.skip(timedelta(days=1))
    (incident,) = kit.incidents()
    assert error in incident.error
    assert error in kit.rescue_incident(incident).refusals[id.id]
    assert kit.engine.get("GetWebhookDelivery", id, WebhookDelivery).body == body.decode(errors="replace")
    with pytest.raises(FailedPrecondition, match="rescue or abort"):
        kit.rescue_incident(incident, skip=True)
    kit.abort_incident(incident)
    assert (states(kit.engine), kit.incidents()) == (["DISMISSED"], [])
    assert kit.engine.get("GetWebhookDelivery", id, WebhookDelivery).body == ""


def test_a_delivery_whose_key_is_taken_reaches_the_next_run_after_a_rescue(kit):
    assert [kit.deliver(bank, payment("marker", amount)) for amount in (1, 2)] == ["waiting", "failed"]
    (incident,) = kit.incidents()
    assert "marker" not in incident.error
    first, second = kit.start(buy, "marker"), kit.start(buy, "marker")
    kit.rescue_incident(incident)
    assert (first.result, second.result) == (1, 2)


def test_a_rescue_reads_the_body_by_the_corrected_declaration():
    wrong, feed = waiting_for(int, key="ids.1")
    kit = Cluster(wrong)
    run = kit.start(wrong)
    assert kit.deliver(feed, {"ids": ["a"], "data": 3}) == "failed"
    kit.deploy(waiting_for(int, key="ids.0")[0])
    kit.rescue_incident(*kit.incidents())
    assert run.result == 3


def test_only_the_fields_that_some_version_declares_are_kept():
    def version(**fields):
        return waiting_for(make_dataclass("Paid", [(name, int, default) for name, default in fields.items()]))

    (old, feed), (new, _) = version(cents=0, fee=0), version(cents=0, tax=0)
    kit = Cluster(old)
    run = kit.start(old)
    kit.deploy(new, force=True)
    assert kit.deliver(feed, {"id": "a", "data": {"cents": 5, "fee": 2, "client_secret": "marker"}}) == "delivered"
    assert (run.result.cents, run.result.fee) == (5, 2)
    assert not is_stored(kit.engine, "marker")


def test_a_delivery_cannot_bypass_validators(kit):
    kit.deliver(bank, {"type": "paid", "data": {"amount": 1, "order": "a", "$final": {"amount": "9"}}})
    assert kit.start(buy, "a").result == 1
    read, feed = waiting_for(dict[str, dict[str, str]])
    assert Cluster(read).deliver(feed, {"id": "a", "data": {"$final": {"amount": "9"}}}) == "failed"


def test_the_body_of_a_waiting_delivery_is_not_shown(kit):
    kit.deliver(bank, payment())
    [delivery] = deliveries(kit.engine)
    assert kit.engine.get("GetWebhookDelivery", delivery.id, WebhookDelivery).body == ""


class Line(BaseModel):
    model_config = ConfigDict(extra="forbid")
    unit_price: int = Field(1, alias="price")


class Closed(BaseModel):
    model_config = ConfigDict(extra="forbid")
    lines: list[Line]
    total_cents: int = 0


class Keys(TypedDict):
    total_cents: int


@struct
@dataclass
class Total:
    total: int


@pytest.mark.parametrize(
    ("kind", "expected"),
    [(Closed, Closed(lines=[Line(price=2)], total_cents=4)), (Total, Total(4)), (Keys, None)],
)
def test_a_providers_extra_fields_fit(kind, expected):
    read, feed = waiting_for(kind)
    kit = Cluster(read)
    assert (
        kit.deliver(feed, {"id": "a", "data": {"lines": [{"price": 2, "tax": 1}], "total_cents": 4, "total": 4}})
        == "waiting"
    )
    result = kit.start(read).result
    assert result == expected if expected else result["total_cents"] == 4


def test_another_spelling_of_a_field_does_not_become_its_default():
    read, feed = waiting_for(Closed)
    assert Cluster(read).deliver(feed, {"id": "a", "data": {"lines": [], "totalCents": 4}}) == "failed"


def test_a_migrated_run_takes_a_delivery_that_came_before_its_wait():
    event = Event("paid", Payment)
    hook = Webhook("bank", event, signature="standard", key="data.order", content="data")

    def version(factor):
        @workflow(name="slow")
        def slow() -> Decimal:
            sleep(timedelta(hours=1))
            return factor * event.wait("a").amount

        return slow

    kit = Cluster(old := version(1))
    run = kit.start(old)
    kit.deliver(hook, payment())
    assert kit.deploy(version(2), migrate=True).moved == 1
    kit.skip(timedelta(hours=1))
    assert (run.result, states(kit.engine)) == (10, ["DELIVERED"])


def test_a_restarted_worker_does_not_revert_a_deploy_and_restores_a_missing_webhook():
    def keys():
        return [
            route.key
            for hook in kit.engine.get("ListWebhooks", ListWebhooksRequest(), WebhookList).results
            for route in hook.routes
        ]

    old, new, newest = (waiting_for(int, key=key)[0] for key in ("old", "new", "newest"))
    kit = Cluster(old)
    kit.deploy(new)
    run_blocking(old.register(kit.client()))
    assert keys() == ["new"]
    run_blocking(newest.register(kit.client()))
    assert keys() == ["newest"]
    kit.deploy(old)
    assert keys() == ["old"]
    kit.engine.call("DeleteWebhook", DeleteWebhookRequest(name="feed"))
    assert keys() == []
    run_blocking(new.register(kit.client()))
    assert keys() == ["new"]


def test_routes_that_one_delivery_could_match_are_refused(kit, caplog):
    read, feed = waiting_for(int)
    Webhook("bank", feed.event, signature="standard", key="id", when={"live": True})
    with pytest.raises(DeployError, match="routes to news and to paid"):
        kit.deploy(read, buy)
    with pytest.raises(AlreadyExists, match="konik webhook delete bank"):
        kit.deploy(read)
    assert not is_stored(kit.engine, "news"), "a refused deploy changes nothing"
    run_blocking(read.register(kit.client()))
    assert "konik webhook delete bank" in caplog.text


def test_an_event_for_a_handler_is_refused():
    Webhook("feed", event := Event("news"), signature="standard", key="id")

    @workflow
    def listen() -> None:
        @interrupt(event)
        def on_news() -> None:
            pass

        sleep(MONTH)

    with pytest.raises(FailedPrecondition, match="a handler has no key"):
        Cluster(listen)


@pytest.mark.parametrize(
    ("changed", "message"),
    [
        ({"event": "paid"}, "needs an Event"),
        ({"event": Request("ask", int)}, "needs an Event"),
        ({"event": Event("card", Annotated[str, Sealed])}, "cannot be Sealed"),
        ({"signature": "paypal"}, "standard, stripe, github"),
        ({"key": ""}, "needs paths"),
        ({"when": {"type": ["a", "b"]}}, "one string"),
        ({"when": {"X-GitHub-Event": "push"}}, "signature='github'"),
    ],
)
def test_a_wrong_declaration_is_refused(changed, message):
    with pytest.raises(WorkflowError, match=message):
        Webhook("feed", **{"event": Event("news"), "signature": "stripe", "key": "id"} | changed)._route()


def test_there_are_no_webhooks_before_version_8():
    assert Engine(active_version=7).answer("DeliverWebhook", DeliverWebhookRequest()).code is Code.UNIMPLEMENTED


@pytest.mark.parametrize("path", ["events/refunded/a", "runs/run/events/refunded"])
def test_a_json_event_with_an_id_is_stored_once(kit, path):
    http = Gateway(kit.engine)
    assert [http.post(f"/v1/{path}?id=1", 7).status for _ in range(2)] == [204, 204]
    assert kit.start(refund.options(id="run"), "a").result == 7
    assert kit.start(refund, "a").status == "RUNNING"
    request = ListExternalEventsRequest(wf_run_id=WfRunId(id="run"))
    assert len(kit.engine.get("ListExternalEvents", request, ExternalEventList).results) == 1
