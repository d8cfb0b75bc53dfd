"""An application gets the same results, error classes and types from the test kit as from a cluster."""

import asyncio
import re
from dataclasses import dataclass
from datetime import timedelta
from decimal import Decimal
from functools import partial

import pytest

from konik.sdk import (
    Client,
    Event,
    Failure,
    Request,
    RequestError,
    RunFailed,
    SyncClient,
    Worker,
    WorkflowEvent,
    ask,
    from_environment,
    interrupt,
    sleep,
    task,
    workflow,
)
from konik.testing import Cluster
from tests.unit.testing.troubles import OUTCOMES, outcome_of, troubled

pytestmark = pytest.mark.slow


@dataclass
class Order:
    id: str
    price: Decimal


@dataclass
class Approval:
    approved: bool


class Declined(Failure):
    content: Order


paid = Event("paid", bool)
discount = Request("discount", int, reply=Decimal)
progress = WorkflowEvent("progress", str)


@task
def ship(order: Order) -> Order:
    return order


@workflow
def buy(order: Order) -> Order:
    @interrupt(discount)
    def on_discount(percent: int) -> Decimal:
        if percent > 50:
            raise ValueError("too much")
        order.price = order.price * (100 - percent) / 100
        return order.price

    progress.throw("placed")
    if not paid.wait(order.id):
        raise Declined(order)
    sleep(timedelta(milliseconds=50))
    progress.throw("paid")
    return ship(order)


@workflow
def review() -> bool:
    return ask(Approval, group="finance").approved


@workflow
def unregistered() -> None:
    pass


def outcome(call):
    """The call's result or error, with the types that an application can tell apart."""
    try:
        result = call()
    except RequestError as error:
        return type(error), error.request, error.code, error.message
    except RunFailed as error:
        return type(error), error.run, error.failure, error.cause, repr(error.content), str(error)
    except Exception as error:
        return [each.__name__ for each in type(error).__mro__], str(error)
    return type(result), repr(result)


def trouble(client, how):
    """The size of a report differs by a few bytes with the length of its run's id and of its timestamp."""
    result = partial(client.start(troubled, how, {}).result, timeout=60)
    return re.sub(r"has 3,000,\d{3} bytes", "has 3 MB", repr(outcome_of(result)))


def scenario(client):
    """Uses a SyncClient, and through it the async Client. Returns the outcome of each call by name."""

    def place(id, **options):
        return client.start(buy.options(id=f"order_{id}", **options), Order(id, Decimal(200)))

    def variables_of_both():
        async def read():
            return await asyncio.gather(*(client.client.run(buy, each.id).variables() for each in (run, declined)))

        return client.wait_for(read())

    run, declined, aborted, missing = place("a"), place("b"), place("c"), client.run(buy, "nope")
    form, schedule = client.start(review.options(id="review")), client.start(review.every("0 0 1 1 *", id="yearly"))
    calls = {
        "handles": lambda: (type(run), type(schedule), type(client.client.run(buy, run.id))),
        "id": lambda: run.id,
        "generated id": lambda: len(client.start(review).id),
        "register again": lambda: client.wait_for(buy.register(client.client)).id,
        "deploy again": lambda: [each.id for each in client.deploy(buy)],
        "no earlier version": lambda: client.rollback(buy),
        "taken id": lambda: place("a"),
        "used id": lambda: place("a", if_exists="use").id,
        "invalid id": lambda: place("a b"),
        "unknown workflow": lambda: client.start(unregistered),
        "missing status": lambda: missing.status,
        "missing result": missing.result,
        "missing abort": missing.abort,
        "other workflow": client.run(review, run.id).result,
        "first event": lambda: run.event(progress),
        "status": lambda: run.status,
        "not yet": lambda: run.result(timeout=0.05),
        "reply": lambda: run.request(discount, 10),
        "handler fails": lambda: run.request(discount, 90),
        "variables": variables_of_both,
        "send": lambda: client.send(paid, "a", True),
        "huge event": lambda: client.send(paid, "a" * 13_000_000, True),
        "send twice": lambda: client.send(paid, "a", True),
        "events": lambda: [each.content for each in run.events(progress)],
        "result": run.result,
        "late request": lambda: run.request(discount, 10),
        "decline": lambda: client.send(paid, "b", False),
        "failure": declined.result,
        "abort": lambda: aborted.abort("no longer needed"),
        "aborted": aborted.result,
        "search": lambda: sorted(each.id for each in client.runs(buy, status="failed")),
        "search by input": lambda: [each.id for each in client.runs(buy, where={"order.id": "a"})],
        "unknown input": lambda: list(client.runs(buy, where={"colour": "red"})),
        "no form": lambda: client.answer(run, Approval(True), "ada"),
        "answer": lambda: client.answer(form, Approval(True), "ada"),
        "answered": form.result,
        "trigger": lambda: type(schedule.trigger().id),
        "schedules": lambda: [each.id for each in client.schedules()],
        "delete": schedule.delete,
        "deleted": lambda: schedule.status,
        **{how: lambda how=how: trouble(client, how) for how in OUTCOMES},
        "close": client.close,
        "closed": lambda: run.status,
    }
    return {name: outcome(call) for name, call in calls.items()}


def test_the_kit_and_a_cluster_agree(shared_cluster):
    async def on_the_cluster():
        async with Client(**from_environment()) as client:
            await client.deploy(buy, review, troubled)
            async with Worker(client, [*buy.tasks, *troubled.tasks]):
                return await asyncio.to_thread(scenario, SyncClient(**from_environment()))

    in_the_kit = scenario(Cluster(buy, review, troubled, retries=True).sync_client())
    assert in_the_kit == asyncio.run(on_the_cluster())

    assert in_the_kit["id"] == (str, "'order_a'")
    assert in_the_kit["result"] == (Order, repr(Order("a", Decimal(180))))
    errors = {name: in_the_kit[name][0].__name__ for name in ("missing result", "taken id", "late request", "failure")}
    assert list(errors.values()) == ["NotFound", "AlreadyExists", "FailedPrecondition", "RunFailed"]
