"""Kills every process of a node at once, and measures how long callers of the other nodes wait.

The pause is the longest wait of any call, so it is that of the partition that recovers last. The gap between any two
answers, which `konik bench failover` reports, would hide it behind the partitions that have kept their leaders.
"""

import asyncio
import os
import signal
import time
from dataclasses import dataclass
from typing import Final

from konik.bench.audit import audit
from konik.bench.cluster import Cluster
from konik.bench.scaling.processes import leaders_by_node, settled
from konik.bench.scaling.saturation import Show
from konik.bench.scenarios import failover

RATE: Final = 20.0
"""Low enough for two cores to serve it with four partitions. A saturated machine would measure its own queues."""
PROBES: Final = 8
"""Runs that start at the kill. At RATE alone, a short pause of one partition could end before any call meets it."""
CALLERS: Final = 4
STREAMS: Final = 4

WATCH_S: Final = 0.9
"""Calls that start within this time after the kill count. `konik dev` restarts the node after a second."""


@dataclass(frozen=True)
class Outcome:
    pauses_s: list[float]
    acknowledged: int
    lost: int
    duplicated: int
    failed: int
    """The calls at surviving nodes that got an error."""


async def measure(cluster: Cluster, partitions: int, kills: int, show: Show) -> Outcome:
    """Kills the node with the most leaders `kills` times, and then reads every run back."""
    addresses = {member.node: member.address for member in (await cluster.status()).members}
    settings = failover.Settings(kills, RATE, CALLERS, graceful=False, streams=STREAMS)
    async with failover.prepared(cluster.client, settings, list(addresses.values())) as load:
        pauses: list[float] = []
        for number in range(kills):
            show(f"kill {number + 1} of {kills}")
            await settled(cluster, partitions)
            await asyncio.gather(*map(load.connect, addresses.values()))
            pauses.append(await _round(cluster, partitions, addresses, load))
        show("reading every run back")
        await settled(cluster, partitions)
        await load.complete(cluster.client)
        journal = load.journal
        verdict = audit(journal, await failover.read_back(cluster.client, journal))
        failed = len(journal.unknown) + len(journal.refused)
        return Outcome(pauses, journal.acknowledged, len(verdict.lost), len(verdict.duplicated), failed)


async def _round(cluster: Cluster, partitions: int, addresses: dict[str, str], load: failover.Load) -> float:
    processes = await settled(cluster, partitions)
    ((victim, _),) = leaders_by_node(processes).most_common(1)
    load.use([address for node, address in addresses.items() if node != victim])
    load.start()
    await load.watch(failover.MOVE_S)
    killed_at = time.monotonic()
    for process in processes:
        if process.node == victim:
            os.kill(process.pid, signal.SIGKILL)
    load.start_runs(PROBES)
    await load.watch(WATCH_S)
    await load.stop()
    return max(answered - max(sent, killed_at) for sent, answered in load.calls if answered > killed_at)
