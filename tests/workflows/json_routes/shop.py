"""Workflows for callers over HTTP."""

from dataclasses import dataclass, field
from datetime import datetime, timedelta
from decimal import Decimal
from typing import Annotated, Any

from annotated_types import Ge

from konik.sdk import Event, Failure, Request, Sealed, Var, interrupt, sleep, struct, task, workflow


@dataclass
class Line:
    unit_price: Decimal
    item_count: Annotated[int, Ge(1)] = 1


@dataclass
class Order:
    lines: list[Line]
    due: datetime | None = None
    note: str = ""
    extra: dict[str, Any] = field(default_factory=dict)


@struct
@dataclass
class Card:
    holder_name: str
    number: Annotated[str, Var(masked=True)]
    limits: dict[int, list[Decimal]]


class OutOfStock(Failure):
    content: Line


PAID = Event("paid", Line)
ADDED = Event("added", Decimal)
QUOTE = Request("quote", int, reply=Decimal)


@workflow
def echo(order: Order) -> Order:
    if order.note == "fail":
        raise OutOfStock(order.lines[0])
    return order


@workflow
def scalars(amount: Decimal, count: int, at: datetime, data: bytes, pause: timedelta) -> list[str]:
    return [str(amount), str(count), at.isoformat(), data.decode(), str(pause)]


@workflow
def stored_card(card: Card) -> Card:
    return card


@workflow
def secret(pin: Annotated[int, Var(masked=True)]) -> Annotated[int, Var(masked=True)]:
    return pin


@workflow
def sealed(card: Annotated[str, Sealed()]) -> None:
    sleep(timedelta(seconds=1))


@workflow
def cart(key: str = "k") -> Decimal:
    total = Decimal(0)

    @interrupt(ADDED)
    def on_added(amount: Decimal) -> None:
        nonlocal total
        total += amount

    @interrupt(QUOTE)
    def on_quote(seconds: int) -> Decimal:
        if seconds < 0:
            raise ValueError("no time")
        if seconds:
            sleep(timedelta(seconds=seconds))
        return total

    paid = PAID.wait(key)
    return total - paid.unit_price


@task
def price(line: Line, discount: Decimal = Decimal(0)) -> Decimal:
    return line.unit_price * line.item_count - discount
