"""Tells a gateway which nodes are alive, and which of them has received each worker's latest heartbeat."""

import asyncio
from collections.abc import Sequence
from typing import Final, NamedTuple

import msgpack

from konik.cluster.partitions.interface import Partitions
from konik.cluster.replica.services import Services
from konik.statemachine.entry import Result, ok
from konik.statemachine.rejection import Code
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import TASK_WORKERS, task_worker_key
from konik.statemachine.topology.routing import DEFINITIONS

OPERATION: Final = "read-heartbeats"

ANSWER_SECONDS_MAX: Final = 2.0

WorkerName = tuple[str, str, str]
"""The tenant, the TaskDef and the worker's id."""


class Heartbeats(NamedTuple):
    live_nodes: Sequence[str]
    latest: Sequence[tuple[str, float] | None]
    """For each worker, the node and the age in seconds. None if no node is recorded, or the record has expired."""


async def read(partitions: Partitions, workers: Sequence[WorkerName]) -> Heartbeats | None:
    """Returns None if partition 0 does not answer."""
    try:
        async with asyncio.timeout(ANSWER_SECONDS_MAX):
            result = await partitions[DEFINITIONS].operate(OPERATION, msgpack.packb(workers))
    except TimeoutError:
        return None
    return Heartbeats(*msgpack.unpackb(result.body, use_list=False)) if result.code is Code.OK else None


async def on_read(services: Services, request: bytes) -> Result:
    def latest(name: WorkerName) -> tuple[str, float] | None:
        worker = TASK_WORKERS.parse(services.machine.view.get(task_worker_key(*name)) or b"")
        return (worker.node, (services.now_ms - milliseconds(worker.latest_heartbeat)) / 1000) if worker.node else None

    live_nodes = services.maintenance.clock_offsets.live_nodes()
    return ok(msgpack.packb(Heartbeats(live_nodes, [latest(name) for name in msgpack.unpackb(request)])))
