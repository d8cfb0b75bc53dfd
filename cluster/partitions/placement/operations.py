"""What operators ask of the placements: a rebalance, a number of replicas, and emptying a node before its removal.

These run on a replica of partition 0. They only record the wish in the routing table, and its leader does the moves.
"""

import asyncio
from typing import Final

from google.protobuf.message import Message

from konik.api.pb.cluster_pb2 import RebalancePlan, RebalanceRequest, ReplicaMove
from konik.api.pb.routing_pb2 import DrainNode, RetireMember, RoutingTable, SetRebalancing, SetReplicas
from konik.cluster.callers.proposer import no_leader
from konik.cluster.partitions.interface import submit
from konik.cluster.partitions.local import LocalPartition
from konik.cluster.partitions.placement import planner
from konik.statemachine import version
from konik.statemachine.partitions import generations
from konik.statemachine.rejection import Code, Rejection, failed_precondition
from konik.statemachine.splits import plans
from konik.statemachine.topology import removals
from konik.statemachine.topology.routing import SINGLE, dead_nodes, holders, replicas_of, wanted_replicas

CURRENT_SECONDS_MAX: Final = 1.0


async def current_table(local: LocalPartition) -> RoutingTable:
    """Reads the routing table linearisably. Raises Rejection (UNAVAILABLE) if partition 0 has no leader."""
    if not await local.frontend.is_current(CURRENT_SECONDS_MAX):
        raise no_leader()
    return local.routing.table


async def rebalance(local: LocalPartition, request: RebalanceRequest) -> RebalancePlan:
    """Carries out the request's action, and returns the moves that remain. Raises Rejection."""
    table = await current_table(local)
    if request.action == RebalanceRequest.START and not table.rebalancing:
        if request.table_version != table.version:
            raise failed_precondition("the cluster has changed since this plan was made; look at the new plan")
        await _run(local, SetRebalancing(rebalancing=True))
    elif request.action == RebalanceRequest.STOP and table.rebalancing:
        await _run(local, SetRebalancing(rebalancing=False))
    elif request.action == RebalanceRequest.SET_REPLICAS:
        await _set_replicas(local, table, request.replicas)
    # The plan of a large cluster can take longer than an election timeout, and the leader must keep sending heartbeats.
    return await asyncio.to_thread(_describe, local.routing.table, wanted_replicas(local.replica.store))


async def _set_replicas(local: LocalPartition, table: RoutingTable, replicas: int) -> None:
    """The planner knows only of dead nodes, so it would keep a replica that has just gone down and drop a live one."""
    if not version.REPLICA_PLACEMENT.is_active(local.replica.store):
        raise failed_precondition("the number of replicas can change only when every node has been upgraded")
    if replicas < replicas_of(table):
        known = {local.replica.config.node, *dead_nodes(table), *table.draining}
        held = {name for each in table.placements for name in each.nodes}
        if down := [name for name in sorted(held - known) if local.replica.transport.member(name) is None]:
            raise failed_precondition(
                f"{down[0]} holds replicas and does not answer; start or remove it before you lower their number"
            )
    await _run(local, SetReplicas(replicas=replicas))


def _describe(table: RoutingTable, replicas: int) -> RebalancePlan:
    described = RebalancePlan(table_version=table.version, rebalancing=table.rebalancing, replicas=replicas)
    described.required_moves = len([*planner.in_progress(table), *planner.plan(table, rebalance=False)])
    for move in planner.in_progress(table):
        phase = ReplicaMove.COPYING if move.joining else ReplicaMove.LEAVING
        described.moves.add(**move._asdict(), phase=phase)
    for move in planner.plan(table, rebalance=True):
        described.moves.add(**move._asdict(), phase=ReplicaMove.PLANNED)
    for node in table.nodes:
        count = sum(node.name in each.nodes for each in table.placements)
        is_draining = node.name in table.draining
        described.nodes.add(node=node.name, zone=node.zone, replicas=count, draining=is_draining, dead=node.dead)
    return described


async def require_drained(local: LocalPartition, name: str) -> None:
    """Prepares the node's removal. Raises Rejection (FAILED_PRECONDITION) until the member may leave partition 0."""
    await _drain(local, name)
    await _retire(local, name)


async def _retire(local: LocalPartition, name: str) -> None:
    """Records the member's data directory, so that the node can be told of its removal."""
    services, store = local.replica.services, local.replica.store
    while services.is_leader and version.REPLICA_PLACEMENT.is_active(store):
        if (member := services.driver.core.membership.get(name)) is not None:
            directory = member.directory
        elif services.maintenance.members.is_left_behind(name):
            directory = removals.before_generation(generations.own(store))
        else:
            return
        if removals.is_retired(store, name, directory):
            return
        if not services.maintenance.members.is_settled():  # The entry that added it may still be truncated.
            raise failed_precondition("another change of the members is not committed yet")
        await _run(local, RetireMember(node=name, directory=directory))


async def _drain(local: LocalPartition, name: str) -> None:
    """Starts moving the node's replicas away. Raises Rejection until none is left on it."""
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
        dead = sorted(dead_nodes(table).difference(table.draining))
        if planner.in_progress(table) or any(planner.plan(table, rebalance=False)):
            moves = "to other nodes continue"
        elif dead:
            moves = f"wait until {', '.join(dead)} is started or removed"
        else:
            moves = "wait until these partitions have a majority, and another node has the memory for a replica"
        raise failed_precondition(
            f"{name} still holds {replicas} {', '.join(held)}. The moves {moves}, unless you cancel "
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
