"""A worker whose classes have validators that a test can hold up: python -m tests.processes.validating_worker SERVERS

In its directory, the validator writes the worker's process id to `NOTE.seen`, and waits while `NOTE.hold` exists. With
`--behind-proxy`, the worker reaches only the nodes of SERVERS. With `--revised`, the class of its job has a new field.
"""

import asyncio
import os
import sys
import time
from pathlib import Path
from uuid import uuid4

from pydantic import BaseModel, field_validator

from konik.sdk import Client, Event, Webhook, Worker, task, workflow
from konik.sdk.worker.routes import Routes

PAUSE_SECONDS = 0.02


def pass_gate(name: str) -> None:
    with Path(f"{name}.seen").open("a") as seen:
        print(os.getpid(), file=seen)
    while Path(f"{name}.hold").exists():
        time.sleep(PAUSE_SECONDS)


class Order(BaseModel):
    note: str
    text: str = ""

    @field_validator("note")
    @classmethod
    def stamp(cls, note: str) -> str:
        """Builds another value each time."""
        pass_gate(note)
        if note == "wrong":
            raise ValueError("the note is wrong")
        return f"{note}:{uuid4().hex}"


ordered = Event("ordered", Order, queue=100)
shop = Webhook("shop", ordered, signature="standard", key="key", content="order")


@task
def occupy(name: str) -> None:
    pass_gate(name)


class PricedOrder(BaseModel):
    note: str
    text: str = ""
    cents: int = 0

    @field_validator("note")
    @classmethod
    def stamp(cls, note: str) -> str:
        return Order.stamp(note)


@task
def quote(order: Order) -> int:
    return 0


@task(name="quote")
def revised_quote(order: PricedOrder) -> int:
    return order.cents


@workflow
def place(order: Order) -> str:
    return order.note


@workflow
def take(key: str, count: int) -> list[str]:
    notes: list[str] = []
    for _ in range(count):
        notes.append(ordered.wait(key).note)
    return notes


async def main(servers: str, *options: str) -> None:
    if "--behind-proxy" in options:
        follow = Routes.follow
        Routes.follow = lambda self, _, cluster: follow(self, servers.split(","), cluster)
    job = revised_quote if "--revised" in options else quote
    async with Client(servers) as client:
        await Worker(client, [*place.tasks, *take.tasks, occupy, job], concurrency_in_all=1).run()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
