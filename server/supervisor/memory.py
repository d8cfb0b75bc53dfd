"""Divides a node's memory among its processes, and divides it again when the node gains or loses a replica.

Each process computes its share from the node's directories and the routing table, so they need no message to agree.
"""

import asyncio
from collections.abc import Callable
from typing import Final

from konik.cluster.config import Config
from konik.cluster.config.resources import process_share
from konik.cluster.partitions import layout
from konik.cluster.partitions.placement import founding
from konik.server.supervisor import directories
from konik.statemachine.topology.routing import DEFINITIONS, SINGLE, Routing

CHECK_SECONDS: Final = 1.0


def processes(config: Config, routing: Routing) -> int:
    """Returns the number of shares. A gateway that hosts partition 0 beside child processes takes two of them."""
    if routing is SINGLE and founding.is_founding(config):
        return 1 + config.partitions
    further = directories.forking(config, routing) | directories.placed(config, routing)
    further = further.union(layout.stored_partitions(config)) - {DEFINITIONS}
    is_alone = not further and len(routing.partitions) == config.partitions == 1 and not config.separate_gateway
    return 1 if is_alone else 2 + len(further)


def share(config: Config, routing: Routing = SINGLE) -> int:
    """Returns the memory limit of the gateway, and of each replica."""
    return process_share(config.memory_bytes, processes(config, routing))


async def follow_share(config: Config, routing: Callable[[], Routing], limit: Callable[[int], None]) -> None:
    """Calls `limit` with the share, and again whenever that changes."""
    last = None
    while True:
        if (current := share(config, routing())) != last:
            limit(last := current)
        await asyncio.sleep(CHECK_SECONDS)
