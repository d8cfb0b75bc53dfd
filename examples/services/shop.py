"""A saga: Java charges the card, Go ships, and TypeScript sends the receipt. If nothing is shipped, Java refunds."""

from dataclasses import dataclass
from datetime import datetime, timedelta
from decimal import Decimal

from konik.sdk import Failure, task, undo, workflow

TIMEOUT = timedelta(seconds=10)
"""A call or a result that is lost with a node costs this long, and one retry."""


@dataclass
class OrderLine:
    product_code: str
    unit_price: Decimal
    unit_count: int
    weight_grams: int | None
    """None for a download."""


@dataclass
class Order:
    order_number: int
    placed_at: datetime
    card_token: str
    country_code: str
    order_lines: list[OrderLine]
    gift_note: str | None = None


@dataclass
class Payment:
    payment_id: str
    total_amount: Decimal
    refundable_until: datetime
    decline_reason: str | None
    is_declined: bool = False


@dataclass
class Parcel:
    tracking_code: str
    weight_grams: int
    gift_note: str | None


@dataclass
class Shipment:
    parcels: list[Parcel]
    insured_amount: Decimal
    arrives_by: datetime | None


@dataclass
class Confirmation:
    payment: Payment
    shipment: Shipment


class CardDeclined(Failure):
    content: str


class NoCarrier(Failure):
    content: str


@task(timeout=TIMEOUT, retries=10)
def charge(order: Order) -> Payment: ...


@task(timeout=TIMEOUT, retries=10)
def refund(payment: Payment) -> None: ...


@task(timeout=TIMEOUT, retries=10)
def ship(order: Order, payment: Payment) -> Shipment: ...


@task(retries=10)
def send_receipt(order: Order, payment: Payment) -> None: ...


@workflow
def checkout(order: Order) -> Confirmation:
    payment = charge(order)
    if payment.is_declined:
        raise CardDeclined(payment.decline_reason or "no reason was given")
    undo(refund, payment)
    shipment = ship(order, payment)
    send_receipt(order, payment)
    return Confirmation(payment, shipment)
