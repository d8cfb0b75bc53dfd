"""The order on one Restate node, which keeps each run's journal for as long as Konik keeps the run."""

import asyncio
import logging
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from dataclasses import asdict
from datetime import timedelta
from functools import partial
from pathlib import Path
from typing import Any

import aiohttp
import restate
from restate.serde import DefaultSerde

from konik.bench.cluster import output_of
from konik.bench.comparison.tables import Figures
from konik.bench.scenarios.orders import (
    PAYMENT_TIMEOUT,
    RETENTION,
    Line,
    Order,
    random_id,
    random_parcel,
    run_id,
    total_cents,
)
from scripts.benchmark.loads.peers import HOST, START_MAX_S, Application, allocated_bytes, measure, server, with_sizes

# The server's ports are its defaults.
NODE = f"http://{HOST}:5122"
INGRESS = f"http://{HOST}:8080"
ADMIN = f"http://{HOST}:9070"
APPLICATION_PORT = 9080
POLL_INTERVAL_S = 0.2

SETTINGS = f"""
node-name = "bench"
base-dir = "data"
disable-telemetry = true
log-filter = "warn"
listen-mode = "tcp"
bind-ip = "{HOST}"
advertised-host = "{HOST}"
admin.disable-web-ui = true
"""
STATE_FILES = "data/bench/db*/*.sst"
"""The partition store. The log and the metadata are in other directories."""


async def reserve(order_id: str, line: Line) -> str:
    return random_id()


async def release(reservation: str) -> None:
    pass


async def charge(payment: str, cents: int) -> str:
    return random_id()


async def ship(order: Order) -> str:
    return random_parcel()


async def mail(order: Order, parcel: str) -> None:
    pass


buy = restate.Workflow("Buy")


@buy.main(input_serde=DefaultSerde(Order), workflow_retention=RETENTION, journal_retention=RETENTION)
async def run(context: restate.WorkflowContext, order: Order) -> str:
    reservations = []
    try:
        for line in order.lines:
            reservations.append(await context.run_typed("reserve", reserve, order_id=order.id, line=line))
        paid = context.promise("paid", type_hint=str).value()
        match await restate.select(paid=paid, late=context.sleep(PAYMENT_TIMEOUT)):
            case ["paid", payment]:
                await context.run_typed("charge", charge, payment=payment, cents=total_cents(order))
            case _:
                raise restate.TerminalError(f"order {order.id} was not paid")
        parcel = await context.run_typed("ship", ship, order=order)
        await context.run_typed("mail", mail, order=order, parcel=parcel)
        return parcel
    except restate.TerminalError:
        for reservation in reversed(reservations):
            await context.run_typed("release", release, reservation=reservation)
        raise


@buy.handler(journal_retention=timedelta(0))  # The journal of `run` has the payment too.
async def pay(context: restate.WorkflowSharedContext, payment: str) -> None:
    with suppress(restate.TerminalError):  # The promise refuses a payment that is delivered again.
        await context.promise("paid", type_hint=str).resolve(payment)


def _session() -> aiohttp.ClientSession:
    """Returns a plain HTTP client, because the SDK's cannot wait for a workflow that has already started."""
    return aiohttp.ClientSession(headers={"accept": "application/json"}, raise_for_status=True)


async def _call(http: aiohttp.ClientSession, method: str, url: str, body: object = None) -> Any:
    async with http.request(method, url, json=body) as response:
        return await response.json(content_type=None)


async def _call_when_ready(http: aiohttp.ClientSession, method: str, url: str, body: object = None) -> Any:
    async with asyncio.timeout(START_MAX_S):
        while True:
            with suppress(aiohttp.ClientError):
                return await _call(http, method, url, body)
            await asyncio.sleep(POLL_INTERVAL_S)


async def _query(http: aiohttp.ClientSession, sql: str) -> list[dict[str, Any]]:
    """Returns the rows, as soon as all partitions answer."""
    return list((await _call_when_ready(http, "POST", f"{ADMIN}/query", {"query": sql}))["rows"])


async def _place(http: aiohttp.ClientSession, order: Order) -> object:
    workflow = f"{buy.name}/{run_id(order)}"
    await _call(http, "POST", f"{INGRESS}/{workflow}/run/send", asdict(order))
    await _call(http, "POST", f"{INGRESS}/{workflow}/pay", random_id())
    return await _call(http, "GET", f"{INGRESS}/restate/workflow/{workflow}/attach")


async def _stored_steps(http: aiohttp.ClientSession, id: str) -> int:
    [invocation] = await _query(http, f"SELECT id FROM sys_invocation_status WHERE target = '{buy.name}/{id}/run'")
    condition = f"id = '{invocation['id']}' AND entry_type = 'Notification: Run'"
    return len(await _query(http, f"SELECT index FROM sys_journal WHERE {condition}"))


@asynccontextmanager
async def _application() -> AsyncIterator[Application]:
    logging.disable(logging.INFO)  # A line for each request would count as the application's CPU time.
    serving = asyncio.create_task(restate.serve(restate.app([buy]), host=HOST, port=APPLICATION_PORT))
    try:
        async with _session() as http:
            await _call_when_ready(http, "POST", f"{ADMIN}/deployments", {"uri": f"http://{HOST}:{APPLICATION_PORT}"})
            while buy.name not in (await _call_when_ready(http, "GET", f"{INGRESS}/restate/health"))["services"]:
                await asyncio.sleep(POLL_INTERVAL_S)
            yield Application(partial(_place, http), partial(_stored_steps, http))
    finally:
        serving.cancel()


def _program(name: str) -> Path:
    """Returns the binary itself, because npm's command is a Node.js process that starts it."""
    [program] = Path(sys.prefix).glob(f"node_modules/@restatedev/{name}-*/bin/{name}")
    return program


@asynccontextmanager
async def _node(directory: Path) -> AsyncIterator[int]:
    settings = directory / "restate.toml"
    settings.write_text(SETTINGS)
    async with server(directory, _program("restate-server"), "--config-file", settings) as pid:
        async with _session() as http:
            await _query(http, "SELECT count(*) FROM sys_invocation_status")
        yield pid


async def sample(directory: Path, orders: int) -> Figures:
    """Takes each size after a clean stop, which flushes RocksDB's memtables."""
    async with _node(directory) as pid:
        load = await measure(_application, pid, orders)
    stored_bytes = allocated_bytes(directory.glob(STATE_FILES))
    async with _node(directory):
        await output_of(_program("restatectl"), "storage", "compact", "--yes", "-d", "partition-store", "-s", NODE)
    return with_sizes(load, stored_bytes, allocated_bytes(directory.glob(STATE_FILES)))
