"""`konik partition recover`: surveys the replicas of a partition, and starts its recovery.

`recovery/decisions.py` has the rules, and `guard.py` carries the decision out in each replica's process.
"""

import asyncio
from contextlib import suppress
from typing import Final

import msgpack
import structlog

from konik.api.pb.forks_pb2 import SplitRecord
from konik.api.pb.recovery_pb2 import PartitionRecovery, RecoverPartitionRequest, RecoveryPlan, SurvivingReplica
from konik.api.pb.routing_pb2 import Placement, PlacePartition
from konik.cluster.callers.proposer import NO_LEADER
from konik.cluster.config import Config
from konik.cluster.operations.requests import CURRENT_TABLE, ask, body_of
from konik.cluster.partitions.interface import Partition, Partitions, submit
from konik.cluster.partitions.local import LocalPartition
from konik.cluster.raft.membership import Member, Membership
from konik.cluster.recovery import decisions
from konik.statemachine.entry import Result, ok
from konik.statemachine.partitions import generations
from konik.statemachine.rejection import Code, Rejection, failed_precondition, invalid
from konik.statemachine.splits import plans
from konik.statemachine.storage import keys
from konik.statemachine.topology import routing
from konik.statemachine.topology.routing import DEFINITIONS

DESCRIBE: Final = "describe_replica"
LATEST_RECOVERY: Final = "latest_recovery"
LATEST_SPLIT: Final = "latest_split"
ENTER_GENERATION: Final = "enter_generation"

ANSWER_SECONDS_MAX: Final = 3.0
CURRENT_SECONDS_MAX: Final = 1.0
RETRY_SECONDS: Final = 0.1

log = structlog.get_logger()


def register(local: LocalPartition) -> None:
    """Makes the replica serve the operations that only read, and log true advice about peers that it refuses."""
    replica = local.replica

    def advice() -> str | None:
        if replica.services.leader is None:
            return "Only a leader can admit it, and there is none. If this lasts, `konik health` says what to do"
        return None if local.number == DEFINITIONS else "The leader admits it if the partition is placed on that node"

    replica.transport.advice = advice

    async def describe(_: bytes) -> Result:
        found = decisions.describe(local.number, replica.transport.hello, replica.services, replica.store)
        found.shares_process = local.number == DEFINITIONS and ENTER_GENERATION not in local.operations
        return ok(found.SerializeToString())

    async def latest_recovery(number: bytes) -> Result:
        if not await local.frontend.is_current(CURRENT_SECONDS_MAX):
            return NO_LEADER
        return ok(generations.latest_recovery(replica.store, int.from_bytes(number, "big")).SerializeToString())

    async def latest_split(_: bytes) -> Result:
        if not await local.frontend.is_current(CURRENT_SECONDS_MAX):
            return NO_LEADER
        record = plans.latest(replica.store)
        return ok(b"" if record is None else record.SerializeToString())

    local.operations.update({DESCRIBE: describe, LATEST_RECOVERY: latest_recovery, LATEST_SPLIT: latest_split})


async def read_latest(first: Partition, number: int) -> PartitionRecovery | None:
    """Reads a partition's latest recovery from `first`, which is partition 0. Returns None if that cannot tell now."""
    try:
        answer = await ask(first, LATEST_RECOVERY, keys.number(number), seconds=ANSWER_SECONDS_MAX)
    except Rejection:
        return None
    return PartitionRecovery.FromString(answer)


async def recover(partitions: Partitions, config: Config, request: RecoverPartitionRequest) -> Result:
    """Returns the RecoveryPlan, and starts the recovery if the request accepts it. Raises Rejection."""
    number, count = request.partition, len(partitions.routing.partitions)
    if count == 1:
        raise failed_precondition("the cluster has one partition: use `konik recover` (runbook lost-majority)")
    if number >= count:
        raise invalid(f"there is no partition {number}; the highest is {count - 1}")
    if number == DEFINITIONS:
        before, split = PartitionRecovery(), None
        nodes = set(partitions.nodes(number))
    else:
        placement, before, split = await _records(partitions, number)
        nodes = routing.holders(placement)
    answers = await asyncio.gather(*(_describe(partitions, number, node) for node in nodes))
    replicas = [each for each in answers if each is not None]
    silent = nodes - {each.node for each in replicas}
    counted = before if before.cluster_hash == config.cluster_bytes else PartitionRecovery()
    plan = decisions.plan(number, replicas, silent, partitions.routing, counted, split)
    if request.HasField("accepted"):
        # The operator has accepted the loss in one exact plan. If the replicas have changed, so may the loss.
        if plan.leader or plan.obstacle or plan.fingerprint != request.accepted:
            raise failed_precondition(f"the replicas of partition {number} have changed; look at the new plan")
        recovery = decisions.decide(config.cluster_bytes, number, plan, before)
        log.warning("recovering a partition", partition=number, survivor=recovery.node, silent=plan.silent[:])
        if number == DEFINITIONS:
            await _tell_survivors(partitions, plan, recovery)
        else:
            await _record(partitions, placement, recovery)
    return ok(plan.SerializeToString())


async def _records(partitions: Partitions, number: int) -> tuple[Placement, PartitionRecovery, SplitRecord | None]:
    """Reads the partition's placement, its latest recovery and the latest split from partition 0."""
    first = partitions[DEFINITIONS]
    try:
        table = routing.parse(await ask(first, CURRENT_TABLE, seconds=ANSWER_SECONDS_MAX)).table
        recovery = await ask(first, LATEST_RECOVERY, keys.number(number), seconds=ANSWER_SECONDS_MAX)
        split = await ask(first, LATEST_SPLIT, seconds=ANSWER_SECONDS_MAX)
    except Rejection as rejection:
        if rejection.code is not Code.UNAVAILABLE:
            raise
        raise Rejection(
            Code.UNAVAILABLE,
            "partition 0 must record the recovery, and has no leader: bring it back or recover it first",
        ) from None
    if number >= len(table.placements):
        raise failed_precondition(f"partition {number} is being split off; first recover the partition that is split")
    record = SplitRecord.FromString(split) if split else None
    return table.placements[number], PartitionRecovery.FromString(recovery), record


async def _describe(partitions: Partitions, number: int, node: str) -> SurvivingReplica | None:
    """Returns None if the replica does not answer. It asks repeatedly, because the link may have to be dialled."""
    with suppress(TimeoutError):
        async with asyncio.timeout(ANSWER_SECONDS_MAX):
            while (answer := await partitions.replica(number, node).operate(DESCRIBE, b"")).code is not Code.OK:
                await asyncio.sleep(RETRY_SECONDS)
            return SurvivingReplica.FromString(answer.body)
    return None


async def _record(partitions: Partitions, placement: Placement, recovery: PartitionRecovery) -> None:
    """The placement stays, unless a move was about to take the survivor's replica away."""
    commands: list[PlacePartition | PartitionRecovery] = [recovery]
    if recovery.node == placement.leaving and recovery.node not in placement.nodes:
        after = Placement(nodes=sorted({*placement.nodes, recovery.node}))
        commands.insert(0, PlacePartition(partition=recovery.partition, before=placement, after=after))
    for command in commands:
        result = await submit(partitions[DEFINITIONS], command)
        if result.code is Code.UNIMPLEMENTED:
            raise failed_precondition("one partition can be recovered once every node has been upgraded")
        body_of(result)


async def _tell_survivors(partitions: Partitions, plan: RecoveryPlan, recovery: PartitionRecovery) -> None:
    """Tells all replicas of partition 0 at once, because nodes of different generations cannot call each other."""
    survivors = [each for each in plan.replicas if each.has_data]
    listed = {node.name: node for node in partitions.routing.table.nodes}
    members = Membership(())
    for each in survivors:
        addresses = (listed[each.node].peer, listed[each.node].client) if each.node in listed else ()
        members = members.including(Member(each.node, each.node == recovery.node, each.directory.hex(), *addresses))
    order = msgpack.packb((recovery.SerializeToString(), members.pack(), partitions.routing.table.SerializeToString()))
    replicas = (partitions.replica(DEFINITIONS, each.node) for each in survivors)
    results = await asyncio.gather(*(replica.operate(ENTER_GENERATION, order) for replica in replicas))
    if failed := [
        f"{each.node}: {it.message}" for each, it in zip(survivors, results, strict=True) if it.code != Code.OK
    ]:
        raise failed_precondition(
            f"not every survivor has confirmed the recovery ({'; '.join(failed)}). If partition 0 gets no leader, "
            "repeat it. Otherwise empty the nodes that do not rejoin (runbook lost-disk)"
        )
