"""A workflow with unions and defaults. Each caller sends a Refund, and leaves the defaults out."""

from dataclasses import dataclass, field
from decimal import Decimal
from typing import Annotated, Literal

from msgspec import Meta

from konik.sdk import Failure, File, task, workflow


@dataclass
class Charge:
    cents: int
    kind: Literal["charge"] = "charge"


@dataclass
class Refund:
    cents: int
    kind: Literal["refund"] = "refund"


@dataclass
class Booking:
    movement: Charge | Refund
    remark: str | None
    lines: list[str]
    labels: list[str] = field(default_factory=lambda: ["new"])
    channel: str | None = "post"
    fee: Annotated[Decimal, Meta(ge=0)] = Decimal(0)


@dataclass
class Approved:
    text: str
    kind: Literal["approved"] = "approved"


@dataclass
class Rejected:
    text: str
    kind: Literal["rejected"] = "rejected"


class Closed(Failure):
    content: int


@task
def audit(booking: Booking) -> Approved | Rejected: ...


@workflow
def book(booking: Booking) -> Approved | Rejected:
    if booking.lines:
        return audit(booking)
    return Rejected(f"{type(booking.movement).__name__} {booking.labels} {booking.channel}")


@workflow
def assess(photo: File) -> File:
    return photo
