"""Starts of workflows whose input is a pydantic model, on a new cluster with a worker in this process."""

import os
from collections.abc import Awaitable, Callable
from datetime import datetime
from decimal import Decimal
from functools import partial
from pathlib import Path
from typing import Any, Self

from aiohttp import ClientSession
from pydantic import BaseModel, model_validator

from konik.bench.cluster import started
from konik.bench.comparison.tables import Figures
from konik.bench.load import concurrently
from konik.bench.machine import cpu_stopwatch
from konik.sdk import Worker, workflow

CALLERS = 8
SMALL_LINES = 3
LARGE_SHARE = 10
"""A case with large orders has this many times fewer starts."""

WITHOUT_WORKER = ("small, by JSON", "large, by JSON", "small, by the SDK", "large, by the SDK")
WITH_WORKER = ("small, with a validator, by JSON", "large, with a validator, by JSON")


class Line(BaseModel):
    product_id: str
    unit_price: Decimal
    count: int


class Order(BaseModel):
    placed_at: datetime
    coupon_code: str | None = None
    lines: list[Line]


class CheckedOrder(BaseModel):
    placed_at: datetime
    coupon_code: str | None = None
    lines: list[Line]

    @model_validator(mode="after")
    def check(self) -> Self:
        if not self.lines:
            raise ValueError("an order needs a line")
        return self


@workflow
def plain(order: Order) -> int:
    return len(order.lines)


@workflow
def checked(order: CheckedOrder) -> int:
    return len(order.lines)


def _order(lines: int) -> dict[str, Any]:
    items = [{"product_id": f"p-{number}", "unit_price": "19.90", "count": 2} for number in range(lines)]
    return {"placed_at": "2030-01-01T12:00:00+00:00", "lines": items}


async def cpu_ms(directory: Path, nodes: int, count: int, lines: int) -> Figures:
    """Returns the CPU time of the nodes, the sender and the worker for one run of each case, until its result."""

    async def by_json(name: str, order: dict[str, Any]) -> None:
        async with http.post(f"/v1/workflows/{name}?wait=60", json={"order": order}) as response:
            outcome = await response.json()
            assert outcome.get("result") == len(order["lines"]), outcome

    async def by_sdk(order: Order) -> None:
        await (await cluster.client.start(plain, order)).result()

    async def measure(call: Callable[[Any], Awaitable[None]], order: object, starts: int) -> float:
        await concurrently(call, [order] * CALLERS, CALLERS)  # The first starts import and compile.
        await cluster.whole()
        used_ms = cpu_stopwatch(os.getpid(), *await cluster.pids())
        await concurrently(call, [order] * starts, CALLERS)
        await cluster.whole()
        return used_ms() / starts

    small = _order(SMALL_LINES)
    large = _order(lines)
    fewer = max(1, count // LARGE_SHARE)
    cases: list[tuple[Callable[[Any], Awaitable[None]], object, int]] = [
        (partial(by_json, plain.name), small, count),
        (partial(by_json, plain.name), large, fewer),
        (by_sdk, Order.model_validate(small), count),
        (by_sdk, Order.model_validate(large), fewer),
        (partial(by_json, checked.name), small, count),
        (partial(by_json, checked.name), large, fewer),
    ]
    async with started(nodes, directory) as cluster, ClientSession(cluster.urls[0]) as http:
        await cluster.client.deploy(plain, checked)
        async with Worker(cluster.client, checked.tasks):
            return {name: await measure(*case) for name, case in zip(WITHOUT_WORKER + WITH_WORKER, cases, strict=True)}
