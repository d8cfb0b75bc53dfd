"""Versions of a monthly subscription, for deploys from now on."""

from typing import Annotated

from konik.sdk import Event, Var, sleep, task, workflow
from konik.testing import Cluster
from tests.durations import MONTH

CARD = "4000 0566 5566 5556"


Card = Annotated[str, Var(masked=True)]

said = Event("said", str)


@task
def charge(amount: int) -> int:
    return amount


@workflow(name="subscription")
def old(card: Card, seats: int = 1) -> None:
    price = 10
    paid_total = 0
    while True:
        paid_total += charge(price)
        sleep(MONTH)


@workflow(name="subscription")
def repriced(card: Card, seats: int = 1) -> None:
    price = 12 // seats
    reminders = 0
    paid_total = 0
    while True:
        paid_total += charge(price)
        reminders += 1
        sleep(MONTH)


@workflow(name="subscription")
def with_fee(card: Card, seats: int = 1) -> None:
    fee = charge(1)
    paid_total = 0
    while True:
        paid_total += charge(10 + fee)
        sleep(MONTH)


always = workflow(name="subscription", from_now_on=True)(repriced.function)


def subscribed():
    cluster = Cluster(old)
    cluster.start(old.options(id="ada"), CARD)
    return cluster


def total_next_month(cluster):
    cluster.skip(MONTH)
    return cluster.sync_client().run(old, "ada").variables()["paid_total"]


@workflow(name="subscription")
def in_arrears(card: Card, seats: int = 1) -> None:
    price = 10
    paid_total = 0
    while True:
        sleep(MONTH)
        paid_total += charge(price)
