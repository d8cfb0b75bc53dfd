"""The workflows of the outbox's tests. They have no tasks, so they need no worker."""

from dataclasses import dataclass
from datetime import timedelta

from konik.sdk import Event, workflow


@dataclass
class Order:
    customer: str
    cents: int


added = Event("added", int, queue=1_000)
checked_out = Event("checked-out", bool)
scarce = Event("scarce", int, queue=1)


@workflow
def bill(order: Order, note: str = "", rush: bool = False) -> int:
    return order.cents


@workflow(retention=timedelta(seconds=1))
def fleeting() -> None:
    pass


@workflow
def cart(key: str, items: int) -> list[int]:
    return [added.wait(key) for _ in range(items)]


@workflow
def checkout(key: str) -> list[int]:
    checked_out.wait(key)
    return added.collect(key, up_to=3, timeout=timedelta(seconds=1))


@workflow
def take_scarce(key: str) -> list[int]:
    return [scarce.wait(key) for _ in range(3)]


ALL = (bill, fleeting, cart, checkout, take_scarce)
ORDER = Order("Ada", 500)
