"""Measures an order saga through the SDK's client and worker, each with its CPU time beside that of the servers.

A run reserves each line of its order, waits for the payment, charges it and ships. Every tenth card is declined, which
releases the reservations again.
"""

import asyncio
import secrets
import sys
import time
from dataclasses import dataclass
from datetime import timedelta

from rich.progress import Progress, TaskID

from konik.bench import machine
from konik.bench.cluster import Cluster, child_process, own_packages_only
from konik.bench.load import concurrently, identity
from konik.bench.report import Report, percentiles_ms
from konik.bench.workloads import Line, Order, order
from konik.sdk import workflow
from konik.sdk.client.async_client import Client
from konik.sdk.errors import KonikError, RunFailed
from konik.sdk.language.primitives import Event, Failure, undo
from konik.sdk.language.tasks import task
from konik.sdk.worker.worker import Worker

LINES = 5
DECLINED_EVERY = 10
WARM_UP_RUNS = 20
RUN_MAX_S = 120.0


@dataclass
class Payment:
    card: str
    is_covered: bool


class Declined(Failure):
    """The card does not cover the order."""


paid = Event("bench-paid", Payment)


@task(name="bench-reserve")
async def reserve(order_id: str, line: Line) -> str:
    return f"{order_id}/{line.sku}"


@task(name="bench-release")
async def release(reservation: str) -> None:
    pass


@task(name="bench-charge")
async def charge(payment: Payment, cents: int) -> str:
    if not payment.is_covered:
        raise Declined(payment.card)
    return f"{cents} cents from {payment.card}"


@task(name="bench-ship")
async def ship(shipped: Order, receipt: str) -> str:
    return f"{shipped.id}: {receipt}"


@workflow(name="bench-saga")
async def saga(placed: Order) -> str:
    cents = 0
    for line in placed.lines:
        reservation = await reserve(placed.id, line)
        undo(release, reservation)
        cents += line.count * line.cents
    payment = paid.wait(placed.id, timeout=timedelta(days=1))
    return await ship(placed, await charge(payment, cents))


@dataclass(frozen=True)
class Settings:
    """`runs` sagas are measured, of which `in_flight` run at once."""

    runs: int
    in_flight: int = 64


class _Customers:
    """Places orders and pays for them, and checks how each run ends."""

    def __init__(self, client: Client, progress: Progress, bar: TaskID) -> None:
        self._client, self._progress, self._bar = client, progress, bar
        self.tasks = 0
        self.run_s: list[float] = []

    async def buy(self, runs: int, in_flight: int) -> None:
        self.tasks, self.run_s = 0, []
        await concurrently(self._buy_one, range(1, runs + 1), in_flight)

    async def _buy_one(self, number: int) -> None:
        started, id, is_covered = time.monotonic(), secrets.token_hex(8), number % DECLINED_EVERY != 0
        run = await self._client.start(saga, order(id, LINES))
        await self._client.send(paid, id, Payment("visa", is_covered))
        try:
            is_shipped = (await run.result(RUN_MAX_S)).startswith(id)
        except RunFailed:
            is_shipped = False
        if is_shipped != is_covered:
            raise KonikError(f"run {run.id} of {saga.name} has ended wrongly")
        self.tasks += LINES + 1 + (1 if is_covered else LINES)
        self.run_s.append(time.monotonic() - started)
        self._progress.advance(self._bar)


async def measure(cluster: Cluster, settings: Settings, progress: Progress) -> Report:
    """Runs the benchmark. Raises KonikError if a run ends wrongly."""
    await saga.register(cluster.client)
    customers = _Customers(
        cluster.client, progress, progress.add_task("saga", total=WARM_UP_RUNS + settings.runs, now="")
    )
    command = (sys.executable, "-m", __name__, *cluster.client.servers.addresses)
    async with child_process(*command, env=own_packages_only()) as worker:
        await customers.buy(WARM_UP_RUNS, settings.in_flight)
        before = await cluster.figures()

        def spent_s() -> tuple[float, ...]:
            servers = machine.cpu_s(*(node.pid for node in before.values()))
            return time.monotonic(), servers, machine.cpu_s(worker.pid), time.process_time()

        started = spent_s()
        await customers.buy(settings.runs, settings.in_flight)
        passed_s, servers_s, worker_s, client_s = (now - then for now, then in zip(spent_s(), started, strict=True))
    tasks = customers.tasks
    return Report(
        "saga",
        vars(settings),
        tasks_per_s=tasks / passed_s,
        workflows_per_s=settings.runs / passed_s,
        server_cpu_ms_per_task=servers_s * 1000 / tasks,
        client_cpu_ms_per_task={"worker": worker_s * 1000 / tasks, "client": client_s * 1000 / tasks},
        round_ms=percentiles_ms(customers.run_s),
        acknowledged=tasks,
        measured_s=passed_s,
        **await cluster.report_fields(before),
    )


async def _work(addresses: list[str]) -> None:
    async with Client(addresses, **identity()) as client, Worker(client, [reserve, release, charge, ship]):
        await asyncio.Event().wait()


if __name__ == "__main__":
    asyncio.run(_work(sys.argv[1:]))
