"""What operators ask of the placements: a rebalance, and emptying a node before it is removed.

These run on a replica of partition 0. They only record the wish in the routing table, and its leader does the moves.
"""

import asyncio
from typing import Final

from google.protobuf.message import Message

from konik.api.pb.cluster_pb2 import RebalancePlan, RebalanceRequest, ReplicaMove
from konik.api.pb.routing_pb2 import DrainNode, RoutingTable, SetRebalancing
from konik.cluster.callers.proposer import no_leader
from konik.cluster.partitions.interface import submit
from konik.cluster.partitions.local import LocalPartition
from konik.cluster.partitions.placement import planner
from konik.statemachine.rejection import Code, Rejection, failed_precondition
from konik.statemachine.splits import plans
from konik.statemachine.topology.routing import SINGLE, holders

CURRENT_SECONDS_MAX: Final = 1.0


async def current_table(local: LocalPartition) -> RoutingTable:
    """Reads the routing table linearisably. Raises Rejection (UNAVAILABLE) if partition 0 has no leader."""
    if not await local.frontend.is_current(CURRENT_SECONDS_MAX):
        raise no_leader()
    return local.routing.table


async def rebalance(local: LocalPartition, request: RebalanceRequest) -> RebalancePlan:
    """Starts or stops a rebalance if that is asked, and returns the moves that remain. Raises Rejection."""
    table = await current_table(local)
    if request.action == RebalanceRequest.START and not table.rebalancing:
        if request.table_version != table.version:
            raise failed_precondition("the cluster has changed since this plan was made; look at the new plan")
        await _run(local, SetRebalancing(rebalancing=True))
    elif request.action == RebalanceRequest.STOP and table.rebalancing:
        await _run(local, SetRebalancing(rebalancing=False))
    # The plan of a large cluster can take longer than an election timeout, and the leader must keep sending heartbeats.
    return await asyncio.to_thread(_describe, local.routing.table)


def _describe(table: RoutingTable) -> RebalancePlan:
    described = RebalancePlan(table_version=table.version, rebalancing=table.rebalancing)
    for move in planner.in_progress(table):
        phase = ReplicaMove.COPYING if move.joining else ReplicaMove.LEAVING
        described.moves.add(**move._asdict(), phase=phase)
    for move in planner.plan(table, rebalance=True):
        described.moves.add(**move._asdict(), phase=ReplicaMove.PLANNED)
    for node in table.nodes:
        count = sum(node.name in each.nodes for each in table.placements)
        described.nodes.add(node=node.name, zone=node.zone, replicas=count, draining=node.name in table.draining)
    return described


async def require_drained(local: LocalPartition, name: str) -> None:
    """Starts moving the node's replicas away. Raises Rejection (FAILED_PRECONDITION) until none is left on it."""
    if plans.in_progress(local.replica.store):
        raise failed_precondition("a partition is being split")
    if local.routing is SINGLE:
        return
    table = await current_table(local)
    if name not in table.draining and any(node.name == name for node in table.nodes):
        await _run(local, DrainNode(node=name, draining=True))
        table = local.routing.table
    if held := [str(number) for number, each in enumerate(table.placements) if name in holders(each)]:
        replicas = "a replica of partition" if len(held) == 1 else "replicas of partitions"
        raise failed_precondition(
            f"{name} still holds {replicas} {', '.join(held)}. The moves to other nodes continue, unless you cancel "
            f"the removal with `konik member add {name}`"
        )


async def cancel_drain(local: LocalPartition, name: str) -> None:
    """Lets a node whose removal was started hold replicas again. Raises Rejection."""
    if name in local.routing.table.draining:
        await _run(local, DrainNode(node=name, draining=False))


async def _run(local: LocalPartition, request: Message) -> None:
    result = await submit(local, request)
    if result.code is not Code.OK:
        raise Rejection(result.code, result.message)
