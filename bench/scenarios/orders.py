"""An order of eight tasks, for measuring the size of a state and for the comparison with other systems.

Ids, names and addresses are random, because repeated values would compress better than real ones do. A run reserves
five lines, waits for the payment, charges it, ships and sends a mail.
"""

import random
import time
import uuid
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from datetime import timedelta

from konik.bench.load import concurrently
from konik.sdk import Client, Event, Worker, task, undo, workflow

LINES = 5
TASKS = LINES + 3
IN_FLIGHT = 32
PAYMENT_TIMEOUT = timedelta(days=3)
RETENTION = timedelta(days=30)


@dataclass
class Line:
    sku: str
    count: int
    cents: int


@dataclass
class Order:
    id: str
    customer: str
    email: str
    street: str
    lines: list[Line]


Place = Callable[[Order], Awaitable[object]]
"""Starts an order's run, pays, and waits for the result. It raises an exception if the run fails."""


def random_id() -> str:
    return str(uuid.uuid4())


def random_parcel() -> str:
    return f"DHL-{random.randrange(10**12)}"


def random_order() -> Order:
    first, last, street = (_random_word() for _ in range(3))
    return Order(
        id=random_id(),
        customer=f"{first} {last}".title(),
        email=f"{first}.{last}@example.com",
        street=f"{street.title()} Street {random.randrange(200)}",
        lines=[
            Line(f"SKU-{random.randrange(10**5)}", random.randint(1, 4), random.randrange(20_000)) for _ in range(LINES)
        ],
    )


def _random_word() -> str:
    return "".join(random.choice("bcdfghklmnprstw") + random.choice("aeiou") for _ in range(random.randint(2, 4)))


def run_id(order: Order) -> str:
    return f"order-{order.id}"


def total_cents(order: Order) -> int:
    return sum(line.count * line.cents for line in order.lines)


paid = Event("paid", str)


@task
async def reserve(order_id: str, line: Line) -> str:
    return random_id()


@task
async def release(reservation: str) -> None:
    pass


@task
async def charge(payment: str, cents: int) -> str:
    return random_id()


@task
async def ship(order: Order) -> str:
    return random_parcel()


@task
async def mail(order: Order, parcel: str) -> None:
    pass


@workflow(retention=RETENTION)
async def buy(order: Order) -> str:
    for line in order.lines:
        undo(release, await reserve(order.id, line))
    await charge(paid.wait(order.id, timeout=PAYMENT_TIMEOUT), total_cents(order))
    parcel = await ship(order)
    await mail(order, parcel)
    return parcel


@asynccontextmanager
async def shop(client: Client) -> AsyncIterator[Place]:
    """Registers the workflow, and runs its worker in this process during the block."""

    async def place(order: Order) -> str:
        run = await client.start(buy.options(id=run_id(order)), order)
        await client.send(paid, order.id, random_id())
        return await run.result()

    await buy.register(client)
    async with Worker(client, [reserve, release, charge, ship, mail], concurrency=IN_FLIGHT):
        yield place


async def place_orders(place: Place, count: int, in_flight: int = IN_FLIGHT) -> dict[str, float]:
    """Places random orders. Returns the seconds that each took by its run's id, in the order in which they finished."""

    async def timed(order: Order) -> tuple[str, float]:
        started = time.monotonic()
        await place(order)
        return run_id(order), time.monotonic() - started

    return dict(await concurrently(timed, (random_order() for _ in range(count)), in_flight))
