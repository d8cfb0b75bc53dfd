"""Counts the instructions of all server processes for each task, with a number of partitions.

Processes that share a core inflate each other's CPU time, but not their instructions.
"""

import sys
import time
from pathlib import Path

from konik.bench.cluster import Cluster
from konik.bench.comparison import slow_clock
from konik.bench.comparison.servers import Launch, Security, new_cluster
from konik.bench.load import STEPS
from konik.bench.scaling.processes import settled
from konik.bench.scenarios import instructions
from konik.bench.workloads import Workload
from konik.sdk.client.async_client import Client

FEW, MANY = 1, 4
SLOWDOWN = 20
"""About that of valgrind."""
WAIT_MAX_S = 1200.0


async def millions_per_task(base: Path, runs: int, partitions: int) -> float:
    """Starts `runs` workflows at once for each partition of a new cluster. Raises KonikError."""
    workload = Workload()
    preamble = f"from {slow_clock.__name__} import install; install({SLOWDOWN}, {time.time_ns()})"
    with instructions.counting() as counts:
        launch = Launch(partitions, counts.command, preamble, WAIT_MAX_S)
        async with (
            new_cluster(sys.executable, Security.PLAIN, base, launch) as servers,
            Client(servers.addresses, timeout_s=WAIT_MAX_S) as client,
        ):

            async def complete(count: int) -> None:
                await instructions.complete(client, workload, count * partitions, in_flight=count * partitions)

            pids = [each.pid for each in await settled(Cluster(client, ""), partitions, SLOWDOWN)]
            await workload.register(client)
            await counts.start(pids)
            await complete(instructions.TRANSLATING_RUNS)
            return await counts.millions(pids, complete(runs)) / (runs * partitions * STEPS)
