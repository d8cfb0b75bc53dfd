"""An application that has every kind of JSON route. Its workflows return their inputs, so each type goes both ways."""

from dataclasses import dataclass, field
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum, IntEnum
from typing import Annotated, Literal
from uuid import UUID

from pydantic import BaseModel, Field

from konik.sdk import Event, Failure, Request, Var, ask, interrupt, struct, task, workflow
from konik.sdk.builder import ThreadBuilder, Workflow


class Status(Enum):
    NEW = "new"
    PAID = "paid"


class Size(IntEnum):
    SMALL = 1
    LARGE = 2


@dataclass
class Line:
    unit_price: Decimal
    size: Size
    currency: str = "EUR"
    extras: list["Line"] = field(default_factory=list)


class Delivery(BaseModel):
    floor: int = Field(ge=0)
    window: timedelta
    after: time | None = None


@dataclass
class Order:
    """What a customer buys."""

    lines: list[Line]
    status: Status
    placed_at: datetime
    delivery: Delivery | None = None
    fees: dict[date, float] = field(default_factory=dict)
    shelf: tuple[int, UUID] | None = None


@struct
@dataclass
class Card:
    holder: str
    pin: Annotated[int, Var(masked=True)]
    label: str | None = None


@dataclass
class Refund:
    decision: Literal["grant", "deny"]
    amount: Decimal = Decimal(0)


class Empty(Failure):
    pass


paid, closed, add_line = Event("paid", Decimal), Event("closed"), Request("add-line", Line, reply=Line)


@task(retries=0)
def price(line: Line, photo: bytes = b"") -> Line:
    return line


@workflow
def place_order(order: Order, grace: timedelta = timedelta(0)) -> Order:
    if not order.lines:
        raise Empty("the order has no lines")
    return order


@workflow
def save_card(card: Card) -> Card:
    return card


@workflow
def cart(key: str) -> Decimal:
    @interrupt(add_line)
    def on_line(line: Line) -> Line:
        return line

    refund = ask(Refund, group="support")
    closed.wait(key)
    return paid.wait(key) - refund.amount


def _built(wf: ThreadBuilder) -> None:
    wf.declare_struct("card", "card").required()
    wf.declare_timestamp("due")
    wf.declare_json_obj("details")


BUILT = Workflow("built", _built)
WORKFLOWS = (place_order, save_card, cart)
