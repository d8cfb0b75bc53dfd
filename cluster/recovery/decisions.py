"""The decisions in the recovery of one partition: which replica survives, and what each replica then does.

A recovery breaks Raft's rule that only a majority may decide, so it starts a new *generation* of the partition:

* The survivor is the replica that would win an election among those that answer. Its log therefore holds every entry
  that any of them knows to be committed.
* Partition 0 records the survivor and the generation. Of two concurrent recoveries, it accepts one.
* Replicas of different generations do not connect (`peers/fence.py`), so an old one can neither lead nor vote.
* Old replicas that return could still form a majority among themselves. A replica that starts is therefore fenced
  until it knows that it has not been superseded.

Partition 0 has nobody to ask. Its survivors all get the decision directly, and only the third rule protects it.

The simulation runs this module too, so it must not use files, sockets or asyncio.
"""

from collections.abc import Callable, Collection, Sequence
from enum import Enum
from hashlib import blake2b

from konik.api.pb.forks_pb2 import SplitRecord
from konik.api.pb.recovery_pb2 import PartitionRecovery, RecoveryPlan, SurvivingReplica
from konik.api.pb.splits_pb2 import Split
from konik.cluster import entries
from konik.cluster.consensus.network import Hello
from konik.cluster.peers.fence import has_data
from konik.cluster.raft import quorum
from konik.cluster.raft.membership import Membership, is_membership
from konik.cluster.replica.services import Services
from konik.statemachine.partitions import definitions
from konik.statemachine.partitions.restores import LINEAGE_TERMS
from konik.statemachine.splits import plans
from konik.statemachine.storage.transaction import Readable
from konik.statemachine.topology import slots
from konik.statemachine.topology.routing import DEFINITIONS, Routing

_WHOLE_CLUSTER = "recover the whole cluster (runbook lost-majority), or restore a backup"


def describe(number: int, hello: Hello, services: Services, state: Readable) -> SurvivingReplica:
    """Returns what the replica that sends `hello` holds."""
    core = services.driver.core
    tail = reversed(core.log.slice(services.applier.applied + 1, core.log.last))
    last = next((entry for entry in tail if entry.data and not is_membership(entry.data)), None)
    return SurvivingReplica(
        node=hello.node,
        directory=hello.directory,
        generation=hello.generation,
        has_data=has_data(hello) and definitions.is_ready(state, number),
        term=core.term,
        last_index=core.log.last,
        last_term=core.log.last_term,
        last_time_ms=services.machine.time_ms if last is None else entries.unpack(last.data).time_ms,
        commit_index=core.commit,
        voters=core.membership.voters,
        leader=services.leader or "",
        slots=_slots(services.machine.routing, number),
        is_splitting=plans.in_progress(state),
    )


def _slots(routing: Routing, number: int) -> int:
    return sum(routing.owner(slot) == number for slot in range(slots.COUNT))


def plan(
    number: int,
    replicas: Sequence[SurvivingReplica],
    silent: Collection[str],
    routing: Routing,
    before: PartitionRecovery,
    split: SplitRecord | None,
) -> RecoveryPlan:
    """Ranks the replicas, and checks whether the partition can and must continue from the first.

    `routing` is the newest table. `before` and `split` are partition 0's records, and are empty for partition 0 itself.
    """
    ranked = sorted(replicas, key=_completeness, reverse=True)
    planned = RecoveryPlan(replicas=ranked, silent=sorted(silent))
    generation = max([before.generation, *(each.generation for each in ranked)])
    current = [each for each in ranked if each.has_data and each.generation == generation]
    planned.leader = next((each.leader for each in current if each.leader), "")
    if not planned.leader:
        planned.obstacle = _obstacle(number, ranked, current, routing, split)
    seen = [(each.node, each.directory, each.last_term, each.last_index) for each in ranked if each.has_data]
    planned.fingerprint = int.from_bytes(blake2b(repr((number, generation, seen)).encode(), digest_size=8).digest())
    return planned


def _completeness(replica: SurvivingReplica) -> tuple[bool, int, int, int, str]:
    """Within a generation, this is Raft's election restriction. A longer log of an earlier term may be a dead end."""
    return replica.has_data, replica.generation, replica.last_term, replica.last_index, replica.node


def _obstacle(
    number: int,
    ranked: Sequence[SurvivingReplica],
    current: Sequence[SurvivingReplica],
    routing: Routing,
    split: SplitRecord | None,
) -> str:
    if not ranked or not (best := ranked[0]).has_data:
        return (
            f"no replica of partition {number} that has its data answers. Bring one back with its disk. If none has "
            "survived, restore a backup of the whole cluster"
        )
    if len(voting := {each.node for each in current} & set(best.voters)) >= quorum.needed(len(best.voters)):
        return (
            f"{', '.join(sorted(voting))} are a majority, and elect a leader without any loss once they can reach each "
            "other and write to their disks. `konik health` says what stops them"
        )
    if best.slots > _slots(routing, number):
        return f"the replica on {best.node} has missed a split of the partition: {_WHOLE_CLUSTER}"
    is_preparing = split is not None and split.plan.parent == number and split.progress.phase == Split.PREPARING
    has_forked = split is not None and best.slots == _slots(Routing(split.plan.table), number)
    # The survivor may lack the end of the split, so continuing from it could give the same slots two owners.
    if best.is_splitting or (is_preparing and not has_forked):
        return f"a split was in progress, and the lost replicas may have completed it: {_WHOLE_CLUSTER}"
    if shared := [each.node for each in ranked if each.has_data and each.shares_process]:
        return f"partition {DEFINITIONS} runs in the gateway's process on {', '.join(shared)}: restart Konik there"
    return ""


def decide(cluster: bytes, number: int, planned: RecoveryPlan, before: PartitionRecovery) -> PartitionRecovery:
    """Returns the recovery that carries out a plan without an obstacle.

    The term skips as after a restore, so that no id or sequence number of the lost entries is used again. The index
    leaves a gap, so that every other replica needs a snapshot.
    """
    replicas, survivor = planned.replicas, planned.replicas[0]
    return PartitionRecovery(
        cluster_hash=cluster,
        partition=number,
        generation=max(before.generation, *(each.generation for each in replicas)) + 1,
        term=max(before.term, *(each.term for each in replicas)) + LINEAGE_TERMS,
        index=max(each.last_index for each in replicas) + 2,
        node=survivor.node,
        directory=survivor.directory,
    )


class Verdict(Enum):
    """What the latest recovery of a partition means for one replica."""

    CURRENT = "current"
    SURVIVOR = "survivor"
    """It must start the new generation."""
    SUPERSEDED = "superseded"
    """It must stay fenced, and is replaced once the new generation serves."""


def verdict(cluster: bytes, hello: Hello, latest: PartitionRecovery) -> Verdict:
    """Judges the replica that sends `hello`. `latest` must come from a linearisable read of partition 0."""
    # A record with another cluster's hash came with a restored state, and says nothing about these replicas.
    if latest.cluster_hash != cluster or hello.generation >= latest.generation or not has_data(hello):
        return Verdict.CURRENT
    return Verdict.SURVIVOR if (hello.node, hello.directory) == (latest.node, latest.directory) else Verdict.SUPERSEDED


def is_vouched_for(node: str, membership: Membership, is_connected: Callable[[str], bool]) -> bool:
    """Whether a replica that starts may open its fence without an answer from partition 0.

    If all other members connect to it, none of them has started a later generation. A sole member has no such proof.
    """
    others = set(membership.names) - {node}
    return bool(others) and all(map(is_connected, others))
