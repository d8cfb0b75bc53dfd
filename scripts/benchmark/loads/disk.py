"""The samples of the part `disk`. They also run with the SDK of 0.7.0, so they may import only what that has."""

import asyncio
import os
import random
import resource
import shutil
import time
from collections.abc import AsyncIterator, Awaitable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from datetime import UTC
from pathlib import Path

import psutil

from konik.api.pb.queries_pb2 import SearchWfRunRequest, WfRunIdList
from konik.api.pb.wf_run_pb2 import WfRun
from konik.bench import machine, workloads
from konik.bench.comparison.tables import Figures
from konik.bench.load import STEPS, concurrently
from konik.bench.report import percentiles_ms
from konik.bench.scenarios import orders
from konik.bench.state import load
from konik.bench.state.nodes import KONIK, Nodes
from konik.bench.state.parts import Parts
from konik.sdk import Client, Worker, ask, wf_run_id, workflow
from konik.sdk.resources import deletions

READS = 200
PAGE = 100
BASELINE_S = 12.0


def single_node(directory: Path) -> Nodes:
    nodes = Nodes(directory, directory, None, count=1)
    nodes.memory_bytes = 2 << 30
    return nodes


def reaped_bytes() -> int:
    """Returns what the child processes that have exited wrote to the disk."""
    return 512 * resource.getrusage(resource.RUSAGE_CHILDREN).ru_oublock


@asynccontextmanager
async def measured(
    directory: Path, figures: dict[str, float], runs: int, tasks_per_run: int = 1
) -> AsyncIterator[Client]:
    """Runs the node during the block. Its CPU time and writes include the checkpoint with which it stops."""
    nodes = single_node(directory)
    units = runs * tasks_per_run
    (name,) = nodes.names
    figures["memory"] = 0
    if not nodes.state(name).exists():  # `running` expects a state.
        await nodes.start(name)
        await nodes.until(nodes.state(name).exists)
        await nodes.stop()

    async def watch_memory() -> None:
        while True:
            figures["memory"] = max(figures["memory"], machine.memory_bytes(nodes.pid(name)) / 2**20)
            await asyncio.sleep(0.2)

    async with nodes.running() as client:
        all_ms = machine.cpu_stopwatch(os.getpid(), with_children=True)
        own_ms = machine.cpu_stopwatch(os.getpid())
        written = reaped_bytes() + psutil.Process(nodes.pid(name)).io_counters().write_bytes
        watching = asyncio.create_task(watch_memory())
        yield client
        watching.cancel()
    figures["cpu"] = (all_ms() - own_ms()) / units
    figures["written"] = (reaped_bytes() - written) / units
    figures["file"] = 512 * nodes.state(name).stat().st_blocks / runs


async def sagas(directory: Path, count: int) -> Figures:
    figures = dict[str, float]()
    async with measured(directory, figures, count, orders.TASKS) as client, orders.shop(client) as place:
        seconds = await orders.place_orders(place, count)
    return figures | {"p99": percentiles_ms(list(seconds.values()))["p99"]}


async def ten_tasks(directory: Path, count: int) -> Figures:
    async def run(_: int) -> None:
        placed = workloads.orders.options(id=orders.run_id(orders.random_order()))
        await (await client.start(placed, load.token(), load.random_order())).result()

    figures = dict[str, float]()
    async with measured(directory, figures, count, STEPS) as client:
        await workloads.orders.register(client)
        async with Worker(client, [workloads.next_order], concurrency=orders.IN_FLIGHT):
            await concurrently(run, range(count), orders.IN_FLIGHT)
    return figures


async def jobs(directory: Path, count: int) -> Figures:
    async def run(_: int) -> None:
        await (await client.start(load.mail, f"{load.token()}@example.org", f"Order {load.token()}")).result()

    figures = dict[str, float]()
    async with measured(directory, figures, count) as client, Worker(client, [load.mail], concurrency=orders.IN_FLIGHT):
        await concurrently(run, range(count), orders.IN_FLIGHT)
    return figures


@dataclass
class Review:
    is_approved: bool
    reason: str


@workflow
async def approval(order: workloads.Order) -> bool:
    review = ask(Review, group="clerks", title=f"Order of {order.customer}", show=order)
    if review.is_approved:
        await load.mail(order.customer, review.reason)
    return review.is_approved


async def approvals(directory: Path, count: int) -> Figures:
    async def run(_: int) -> None:
        started = await client.start(approval, load.random_order())
        await client.answer(started, Review(True, f"Checked against {load.token()}"), "clerk")
        await started.result()

    figures = dict[str, float]()
    async with measured(directory, figures, count) as client:
        await approval.register(client)
        async with Worker(client, [load.mail], concurrency=orders.IN_FLIGHT):
            await concurrently(run, range(count), orders.IN_FLIGHT)
    return figures


async def reads(directory: Path, count: int) -> Figures:
    """Returns the milliseconds of each read, with a cold cache, and of deleting each of the `count` oldest runs."""

    async def timed(call: Awaitable[object]) -> float:
        began = time.monotonic()
        await call
        return 1000 * (time.monotonic() - began)

    async def search_page() -> None:
        request = SearchWfRunRequest(wf_spec_name=orders.buy.name, limit=PAGE, bookmark=bookmarks[-1])
        page = await client.call("SearchWfRun", request, WfRunIdList)
        bookmarks.append(page.bookmark)
        ids.extend(found.id for found in page.results)

    bookmarks, ids = [None], list[str]()
    async with single_node(directory).running() as client:
        search_ms = [await timed(search_page()) for _ in range(count // PAGE)]
        cold = [client.run(orders.buy, id) for id in random.sample(ids, min(READS, len(ids)))]
        history_ms = [await timed(run.history()) for run in cold]
        ends = [await client.call("GetWfRun", wf_run_id(id), WfRun) for id in (ids[0], ids[-1])]
        starts = [run.start_time.ToDatetime(UTC) for run in ends]
        selected = deletions.select(orders.buy.name, "completed", min(starts), max(starts))
        deleted = await deletions.count(client, selected)
        deletion_ms = await timed(deletions.delete(client, selected)) / deleted
    return {"search": sum(search_ms) / len(search_ms), "history": sum(history_ms) / len(cold), "deletion": deletion_ms}


async def operations(directory: Path, count: int) -> Figures:
    """Restores the node's backup on three nodes, and measures these under a light load."""
    source, backup = single_node(directory), directory / "orders.backup"
    async with source.running():
        await source.run("backup", *KONIK, "backup", backup, "--server", source.servers)
    (directory := directory / "restored").mkdir()
    nodes = Nodes(directory, directory, None, "restored")
    for name in nodes.names:
        await nodes.run("restore", *KONIK, "restore", backup, "--config", nodes.configure(name))
    parts = Parts(nodes, source.state(source.names[0]), BASELINE_S, absence_s=0, sweep_s=BASELINE_S)
    for part in parts.backup, parts.replacement, parts.split:
        await part()
    shutil.rmtree(directory)
    assert not (failures := [row for row in parts.rows if "failed calls" in row.name and row.is_missed]), failures
    return {row.name: row.values[0] for row in parts.rows}
