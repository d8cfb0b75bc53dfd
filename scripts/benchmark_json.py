"""Compares the nodes' CPU time for a start by the JSON route with that of RunWf over HTTP.

Both start the same workflow with the same inputs, in alternating rounds on one cluster. No worker runs.
"""

import argparse
import asyncio
import json
import sys
from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime
from decimal import Decimal
from pathlib import Path
from statistics import median
from typing import NamedTuple
from uuid import uuid4

from aiohttp import ClientSession
from rich.console import Console
from rich.table import Table

from konik.bench.cluster import DEV_PORT_OFFSETS, Cluster, run_measurement, started
from konik.bench.machine import cpu_s
from konik.cluster.config.address import Address
from konik.sdk import task, workflow

RATIO_MAX = 1.2


@dataclass
class Line:
    product_id: str
    unit_price: Decimal
    count: int


@dataclass
class Order:
    placed_at: datetime
    coupon_code: str | None
    lines: list[Line]


@task
def reserve(customer: str, order: Order) -> str:
    return customer


@workflow
def checkout(customer: str, order: Order) -> str:
    return reserve(customer, order)


class Way(NamedTuple):
    path: str
    body: object
    headers: Callable[[], dict[str, str]] = dict


def ways(lines: int) -> dict[str, Way]:
    """The first is the baseline, and the second has the target."""
    items = [{"product_id": f"p-{number}", "unit_price": "19.90", "count": 2} for number in range(lines)]
    order = {"placed_at": "2030-01-01T12:00:00+00:00", "coupon_code": None, "lines": items}
    tagged = {"customer": {"str": "ann"}, "order": {"jsonObj": json.dumps(order)}}
    plain = Way("/v1/workflows/checkout", {"customer": "ann", "order": order})
    return {
        "RunWf": Way("/littlehorse.LittleHorse/RunWf", {"wfSpecName": "checkout", "variables": tagged}),
        "JSON": plain,
        "JSON with an Idempotency-Key": plain._replace(headers=lambda: {"Idempotency-Key": uuid4().hex}),
    }


def parse(arguments: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--callers", type=int, default=8, help="concurrent connections")
    parser.add_argument("--starts", type=int, default=50, help="of each caller in each round")
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--lines", type=int, default=3, help="records in the order")
    parser.add_argument("--directory", type=Path, default=Path("build/json"), help="holds the data of the nodes")
    return parser.parse_args(arguments)


async def round_ms(cluster: Cluster, session: ClientSession, way: Way, callers: int, starts: int) -> float:
    async def call() -> None:
        for _ in range(starts):
            async with session.post(way.path, json=way.body, headers=way.headers()) as response:
                text = await response.text()
                assert response.ok, text

    pids = [each.pid for each in (await cluster.figures()).values()]
    before = sum(map(cpu_s, pids))
    await asyncio.gather(*(call() for _ in range(callers)))
    await cluster.whole()
    return (sum(map(cpu_s, pids)) - before) * 1000 / (callers * starts)


async def measure(options: argparse.Namespace) -> dict[str, float]:
    """Returns the median milliseconds of one start, on all nodes together."""
    compared = ways(options.lines)
    taken: dict[str, list[float]] = {name: [] for name in compared}
    async with started(options.nodes, options.directory) as cluster:
        await cluster.client.deploy(checkout)
        port = Address.parse((await cluster.status()).members[0].address).port + DEV_PORT_OFFSETS[2]
        async with ClientSession(f"http://127.0.0.1:{port}") as session:
            for number in range(options.rounds):
                for name, way in compared.items():
                    print(f"round {number + 1} of {options.rounds}: {name}", file=sys.stderr)
                    taken[name].append(await round_ms(cluster, session, way, options.callers, options.starts))
    return {name: median(each) for name, each in taken.items()}


def main(arguments: list[str]) -> int:
    medians = run_measurement(measure(parse(arguments)))
    table = Table("start", "CPU of all nodes", f"ratio, at most {RATIO_MAX:g} without a key")
    for name, each in medians.items():
        table.add_row(name, f"{each:.2f} ms", f"{each / medians['RunWf']:.2f}")
    Console().print(table)
    return int(medians["JSON"] > RATIO_MAX * medians["RunWf"])


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
