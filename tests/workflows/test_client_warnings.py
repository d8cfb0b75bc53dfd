"""A call that the cluster accepts, but that does not do what its caller may think, is reported."""

from dataclasses import dataclass
from datetime import timedelta
from decimal import Decimal
from enum import Enum
from typing import Annotated

import pytest

from konik.sdk import (
    Event,
    FailedPrecondition,
    Request,
    StreamError,
    Var,
    WorkflowError,
    WorkflowEvent,
    ask,
    interrupt,
    sleep,
    workflow,
)
from konik.testing import Cluster


class Tier(Enum):
    GOLD = "g"
    SILVER = "IRON"
    IRON = "i"


@dataclass
class Order:
    price: Decimal
    tier: Tier | None = None


@dataclass
class Approval:
    approved: bool


Pin = Annotated[str, Var(masked=True)]
ORDER = Order(Decimal(5))
paid, unlocked = Event("paid", Order, queue=5), Event("unlocked", Pin, queue=5)
quote, counted = Request("quote", int, reply=int), WorkflowEvent("counted", int)


@workflow
def buy(order: Order, count: int = 1, pin: Pin = "") -> None:
    @interrupt(quote)
    def on_quote(amount: int) -> int:
        return amount

    count += 1
    order.price += 1
    paid.wait("key")
    unlocked.wait("key")


@workflow
def review(note: str | None = "") -> None:
    while True:
        ask(Approval, group="all")


@workflow(keep_steps=10)
def count_up(naps: int) -> None:
    for number in range(15):
        counted.throw(number)
    for _ in range(naps):
        sleep(timedelta(seconds=1))


@pytest.fixture
def cluster():
    return Cluster(buy, review, count_up)


@pytest.mark.parametrize("policy", ["use", "use-running"])
def test_a_start_that_uses_a_run_names_the_arguments_that_it_ignores(cluster, caplog, policy):
    start = buy.options(id="a", if_exists=policy)
    for pin in ("1", "1", "2"):  # A warning would let the caller guess a masked value.
        cluster.start(start, ORDER, 3, pin)
    assert not caplog.text
    cluster.start(start, Order(Decimal(5000)))
    assert "other values of count, order," in caplog.text


@pytest.mark.parametrize("route", ["waiting", "taken", "start", "request"])
def test_an_id_that_is_repeated_with_other_content_is_refused(cluster, caplog, route):
    start = buy.options(id="a", if_exists="use")
    run = cluster.start(start, ORDER)

    def send(amount):
        if route == "request":
            assert cluster.request(run, quote, amount, id="x") == 5
        elif route == "start":
            cluster.start(start.with_event(paid, Order(Decimal(amount)), id="x"), ORDER)
        else:
            cluster.send(paid, "key" if route == "taken" else "other", Order(Decimal(amount)), id="x")

    send(5)
    send(5)
    assert not caplog.text
    with pytest.raises(FailedPrecondition, match="the id x and other content"):
        send(5000)


def test_masked_content_cannot_be_guessed_by_repeating_its_id(cluster, caplog):
    for pin in "12":
        cluster.send(unlocked, "other", pin, id="x")
        cluster.start(buy.options(id="a", if_exists="use").with_event(unlocked, pin, id="x"), ORDER)
    assert not caplog.text


@pytest.mark.parametrize("naps", [0, 12])
def test_a_reader_raises_for_dropped_published_events_unless_it_accepts_gaps(cluster, naps):
    run, gaps = cluster.start(count_up, naps), []
    cluster.skip(timedelta(minutes=1))
    with pytest.raises(StreamError, match="on_gap"):
        run.events(counted)
    kept = run.events(counted, on_gap=gaps.append)
    if kept:
        run.events(counted, after=kept[0].cursor)
    assert gaps == [15 - len(kept)]


def test_a_search_takes_the_name_of_an_enum_member_unless_that_is_a_value(cluster):
    ids = {tier: cluster.start(buy, Order(Decimal(1), tier)).id for tier in Tier}
    for text, tier in (("GOLD", Tier.GOLD), ("g", Tier.GOLD), ("IRON", Tier.SILVER)):
        assert [run.id for run in cluster.runs(buy, where={"order.tier": text})] == [ids[tier]]


def test_the_handle_of_a_schedule_refuses_another_workflow(cluster):
    cluster.start(review.every("0 8 * * *", id="daily"))
    for client in (cluster, cluster.sync_client()):
        with pytest.raises(WorkflowError, match="starts review, not buy"):
            client.schedule(buy, "daily").delete()
    cluster.schedule(review, "daily").delete()
