"""The order on one Konik node with default settings."""

import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from konik.api.pb.queries_pb2 import ListTaskRunsRequest, TaskRunList
from konik.bench.cluster import output_of, whole
from konik.bench.comparison.tables import Figures
from konik.bench.scenarios.orders import shop
from konik.sdk import Client, wf_run_id
from scripts.benchmark.loads.peers import HOST, START_MAX_S, Application, allocated_bytes, measure, server, with_sizes

PORT = 2023
ADDRESS = f"{HOST}:{PORT}"
KONIK = (sys.executable, "-m", "konik.sdk.cli")
STATE_FILES = "**/state.lmdb/*"


@asynccontextmanager
async def _application() -> AsyncIterator[Application]:
    async def stored_steps(id: str) -> int:
        found = await client.call("ListTaskRuns", ListTaskRunsRequest(wf_run_id=wf_run_id(id)), TaskRunList)
        return len(found.results)

    async with Client(ADDRESS) as client, shop(client) as place:
        yield Application(place, stored_steps)


@asynccontextmanager
async def _node(directory: Path) -> AsyncIterator[int]:
    options = ("--nodes", "1", "--port", str(PORT), "--data-dir", directory / "data")
    async with server(directory, *KONIK, "dev", *options):
        async with Client(ADDRESS) as client:
            [node] = (await whole(client, START_MAX_S)).reachable
        yield node.pid


async def sample(directory: Path, orders: int) -> Figures:
    """Takes each size after a clean stop, because the latest changes are only in the log until then."""
    async with _node(directory) as pid:
        load = await measure(_application, pid, orders)
    stored_bytes = allocated_bytes(directory.glob(STATE_FILES))
    async with _node(directory):
        await output_of(*KONIK, "compact", "--server", ADDRESS)
    return with_sizes(load, stored_bytes, allocated_bytes(directory.glob(STATE_FILES)))
