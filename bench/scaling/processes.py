"""The server processes of a cluster with one or more partitions."""

import asyncio
import time
from collections import Counter
from typing import Final, NamedTuple

from konik.api.pb.cluster_pb2 import LEADER, NodeStatus
from konik.bench.cluster import POLL_INTERVAL_S, Cluster, ClusterNotWhole
from konik.sdk.errors import KonikError

SETTLE_MAX_S: Final = 180.0
SPREAD_MAX_S: Final = 15.0
"""How long to wait for the leaders to spread evenly, once every partition has one."""

GATEWAY: Final = "gateway"


class Process(NamedTuple):
    node: str
    part: str
    """GATEWAY, or `partition N`. The one process of a node with one partition counts as that partition."""
    pid: int
    is_leader: bool = False
    term: int = 0

    @property
    def name(self) -> str:
        return f"{self.node} {self.part}"


async def settled(cluster: Cluster, partitions: int) -> list[Process]:
    """Waits until all replicas follow their leaders and the leaders have spread. Returns the server processes."""
    deadline, led_since = time.monotonic() + SETTLE_MAX_S, None
    while (now := time.monotonic()) < deadline:
        try:
            nodes = list((await cluster.figures()).values())
        except KonikError:
            nodes = []
        if nodes and all(_is_led(nodes, number) for number in range(partitions)):
            found, led_since = [each for node in nodes for each in _processes(node)], led_since or now
            if max(leaders_by_node(found).values()) <= -(-partitions // len(nodes)) or now > led_since + SPREAD_MAX_S:
                return found
        await asyncio.sleep(4 * POLL_INTERVAL_S)
    raise ClusterNotWhole(f"after {SETTLE_MAX_S:.0f} s, not all of the {partitions} partitions have a leader")


def leaders_by_node(processes: list[Process]) -> Counter[str]:
    return Counter(each.node for each in processes if each.is_leader)


def _replicas(node: NodeStatus) -> dict[int, NodeStatus]:
    return {each.partition: each.replica for each in node.partitions if each.HasField("replica")} or {0: node}


def _is_led(nodes: list[NodeStatus], number: int) -> bool:
    replicas = [_replicas(node).get(number, NodeStatus()) for node in nodes]
    leaders = [replica.node for replica in replicas if replica.role == LEADER]
    return len(leaders) == 1 and all(replica.leader == leaders[0] and replica.applied_index for replica in replicas)


def _processes(node: NodeStatus) -> list[Process]:
    found = [
        Process(node.node, f"partition {number}", replica.pid, replica.role == LEADER, replica.term)
        for number, replica in _replicas(node).items()
    ]
    return found if found[0].pid == node.pid else [Process(node.node, GATEWAY, node.pid), *found]
