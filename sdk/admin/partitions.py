"""Starts and follows splits and rebalances. The cluster carries them out by itself, so the client may leave."""

from collections.abc import AsyncIterator

import grpc

from konik.api.pb.cluster_pb2 import RebalancePlan, RebalanceRequest
from konik.api.pb.splits_pb2 import GetSplitRequest, Split, SplitPartitionRequest
from konik.sdk.admin.leadership import route_to_leader
from konik.sdk.admin.node_calls import call_node
from konik.sdk.admin.status import ClusterStatus, cluster_status
from konik.sdk.client.async_client import Client
from konik.sdk.errors import DeadlineExceeded, KonikError, Unavailable

POLL_S = 0.25

REBALANCE = "/konik.v1.Cluster/Rebalance"
ASK_EVERY_S = 0.5
CALL_S = 10.0
LEADER_S = 30.0
"""How long a call is repeated while partition 0 has no leader."""


class RolledBack(KonikError):
    """The cluster has given up a split. The partition is unchanged."""


async def start_split(client: Client, partition: int) -> Split:
    """Starts to split the partition. If it is being split already, returns that split."""
    return await client.call("SplitPartition", SplitPartitionRequest(partition=partition), Split)


async def latest_split(client: Client) -> Split:
    """Returns the cluster's latest split. Raises NotFound if it has had none."""
    return await client.call("GetSplit", GetSplitRequest(), Split)


async def follow_split(client: Client, split: Split) -> AsyncIterator[Split]:
    """Yields the split's progress until it is done, and waits while the cluster is unavailable. Raises RolledBack."""
    id = split.id
    while split.phase != Split.DONE:
        if split.phase == Split.ROLLED_BACK:
            raise RolledBack(
                f"the split of partition {split.partition} was rolled back, because {split.reason}. The partition is "
                "unchanged; see the nodes' logs, and split it again"
            )
        yield split
        await client.clock.sleep(POLL_S)
        try:
            split = await latest_split(client)
        except Unavailable, DeadlineExceeded:
            continue
        if split.id != id:
            raise KonikError(f"split {id} has ended, and another one has started; see `konik status` for the result")


async def plan_rebalance(client: Client) -> RebalancePlan:
    """Returns the moves that are in progress, and those that a rebalance would add. It changes nothing."""
    return (await _ask(client, RebalanceRequest(action=RebalanceRequest.SHOW)))[0]


async def start_rebalance(client: Client, plan: RebalancePlan) -> RebalancePlan:
    """Starts the moves of `plan`. Raises FailedPrecondition if the cluster has changed since the plan was made."""
    return (await _ask(client, RebalanceRequest(action=RebalanceRequest.START, table_version=plan.table_version)))[0]


async def stop_rebalance(client: Client) -> RebalancePlan:
    """Starts no further moves of a rebalance. A move in progress is completed."""
    return (await _ask(client, RebalanceRequest(action=RebalanceRequest.STOP)))[0]


async def set_replicas(client: Client, replicas: int) -> RebalancePlan:
    """Sets the number of replicas of each partition but 0. The cluster then makes the plan's required moves."""
    return (await _ask(client, RebalanceRequest(action=RebalanceRequest.SET_REPLICAS, replicas=replicas)))[0]


async def follow_rebalance(client: Client) -> AsyncIterator[tuple[RebalancePlan, ClusterStatus]]:
    """Yields the remaining moves and the cluster's status periodically, the last time when the rebalance has ended."""
    async for plan, status in follow_moves(client):
        yield plan, status
        if not plan.rebalancing:
            return


async def follow_moves(client: Client) -> AsyncIterator[tuple[RebalancePlan, ClusterStatus]]:
    """Yields the remaining moves and the cluster's status periodically, without end."""
    while True:
        yield await _ask(client, RebalanceRequest(action=RebalanceRequest.SHOW))
        await client.clock.sleep(ASK_EVERY_S)


async def _ask(client: Client, request: RebalanceRequest) -> tuple[RebalancePlan, ClusterStatus]:
    """Sends the request to the leader of partition 0. Every action can safely be repeated."""
    until = client.clock.monotonic() + LEADER_S
    while True:
        status, reason = await cluster_status(client), "the cluster has no leader at the moment"
        if status.leader:
            answer = await call_node(client, route_to_leader(status), REBALANCE, request, RebalancePlan, CALL_S)
            if isinstance(answer, RebalancePlan):
                return answer, status
            if answer.code not in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED):
                raise answer
            reason = answer.message
        if client.clock.monotonic() >= until:
            raise Unavailable("Rebalance", grpc.StatusCode.UNAVAILABLE, reason)
        await client.clock.sleep(ASK_EVERY_S)
