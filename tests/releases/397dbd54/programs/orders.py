"""Reserves an order, waits up to three days for payment, and ships it. A failure releases the reservation."""

from dataclasses import dataclass
from datetime import timedelta

from konik.sdk import Event, Failure, task, undo, workflow


@dataclass
class Order:
    id: str
    customer: str
    price: float


@dataclass
class Receipt:
    order: str
    text: str


class NobodyPaid(Failure): ...


payment_given = Event("payment-given", str)


@task
def reserve(order: Order) -> str:
    return f"reservation of {order.customer}"


@task
def release(reservation: str) -> None:
    print(f"released: {reservation}")


@task
def charge(order: Order, card: str) -> float:
    return order.price


@task
def ship(order: Order, note: str) -> str:
    return f"parcel for {order.customer}, {note}"


@workflow
def buy(order: Order) -> Receipt:
    reservation = reserve(order)
    undo(release, reservation)
    try:
        card = payment_given.wait(order.id, timeout=timedelta(days=3))
    except TimeoutError:
        raise NobodyPaid(order.customer) from None
    amount = charge.options(retries=5)(order, card)
    return Receipt(order.id, ship(order, f"{amount} paid"))
