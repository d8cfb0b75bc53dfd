"""Partition 0's record of the cluster's latest split. There is one split at a time."""

from collections.abc import Sequence
from typing import Final

from konik.api.pb.forks_pb2 import SplitPlan, SplitRecord, SplitState
from konik.api.pb.routing_pb2 import RoutingTable, SlotRange
from konik.api.pb.splits_pb2 import Split
from konik.statemachine.context import Context
from konik.statemachine.partitions import definitions
from konik.statemachine.rejection import failed_precondition, invalid
from konik.statemachine.storage import keys
from konik.statemachine.storage.transaction import Readable
from konik.statemachine.topology import routing, slots

KEY: Final = keys.META + b"split record"

FINISHED: Final = frozenset((Split.DONE, Split.ROLLED_BACK))


def latest(state: Readable) -> SplitRecord | None:
    raw = state.get(KEY)
    return None if raw is None else SplitRecord.FromString(raw)


def in_progress(state: Readable) -> bool:
    """Returns whether a split has started and its child does not serve yet.

    Nothing else may change the routing table meanwhile, because the plan holds its next version.
    """
    record = latest(state)
    return record is not None and record.progress.phase in (Split.PREPARING, Split.STARTING)


def begin(context: Context, parent: int, voters: Sequence[str]) -> Split:
    """Plans a split of `parent`. If it is being split already, returns that split. `voters` are those of partition 0.

    Raises INVALID_ARGUMENT or FAILED_PRECONDITION.
    """
    last = latest(context.txn) or SplitRecord(progress=Split(phase=Split.DONE))
    if last.progress.phase not in FINISHED:
        if last.plan.parent == parent:
            return last.progress
        raise failed_precondition(f"partition {last.plan.parent} is being split; wait until that has finished")
    plan = _plan(last.plan.id + 1, context.routing.table, parent, voters)
    plan.table.replicas = routing.chosen_replicas(context.txn)
    _save(context, SplitRecord(plan=plan, progress=planned(plan)))
    return planned(plan)


def record(context: Context, reported: Split) -> None:
    """Stores the progress that the parent and the child have reported, and the new table once the parent has forked.

    A late report, from an earlier phase or split, is ignored.
    """
    last = latest(context.txn)
    if last is None or reported.id != last.plan.id:
        return
    before = last.progress.phase
    if before in FINISHED or reported.phase < before:
        return
    if reported.phase == Split.ROLLED_BACK:
        assert before == Split.PREPARING, "a split was rolled back after its fork"
    elif reported.phase > Split.PREPARING:
        definitions.store_table(context, last.plan.table)
    _save(context, SplitRecord(plan=last.plan, progress=reported))


def _plan(id: int, current: RoutingTable, parent: int, voters: Sequence[str]) -> SplitPlan:
    """Gives the upper half of the parent's slots to a new partition.

    All of the parent's voters found the child, even if they are more than it needs. A voter that does not fork could
    otherwise become the leader and send snapshots that take all founders past the fork.
    """
    child = len(current.placements)
    if parent >= child:
        raise invalid(f"there is no partition {parent}; the highest is {child - 1}")
    if child == routing.PARTITIONS_MAX:
        raise failed_precondition(f"the cluster has {child} partitions, and cannot have more")
    for number, placement in enumerate(current.placements):
        if placement.founding or placement.joining or placement.leaving:
            raise failed_precondition(f"the replicas of partition {number} are changing; wait until that has finished")
    if current.draining:
        raise failed_precondition("a node is being removed; wait until that has finished")
    nodes = current.placements[parent].nodes or voters
    if not nodes:
        raise invalid("the voters of partition 0 are missing")
    [position] = (position for position, each in enumerate(current.ranges) if each.partition == parent)
    first, end = [*(each.first_slot for each in current.ranges), slots.COUNT][position : position + 2]
    if end - first < 2:
        raise failed_precondition(f"partition {parent} has only one slot, and cannot be split")
    plan = SplitPlan(id=id, parent=parent, child=child, first_slot=(first + end) // 2, end_slot=end, table=current)
    plan.table.version += 1
    plan.table.ranges.insert(position + 1, SlotRange(first_slot=plan.first_slot, partition=child))
    plan.table.placements.add(nodes=_rotated(nodes, child))
    return plan


def _rotated(nodes: Sequence[str], child: int) -> list[str]:
    """Orders the nodes so that the children's preferred leaders, which come first, take turns."""
    ordered, first = sorted(nodes), child % len(nodes)
    return ordered[first:] + ordered[:first]


def _save(context: Context, record: SplitRecord) -> None:
    context.txn.put(KEY, record.SerializeToString(deterministic=True))


def planned(plan: SplitPlan) -> Split:
    """Returns the progress of a split that the parent has not heard of yet."""
    return Split(
        id=plan.id,
        partition=plan.parent,
        new_partition=plan.child,
        first_slot=plan.first_slot,
        end_slot=plan.end_slot,
        copying=plan.table.placements[plan.child].nodes,
    )


def of(parent: SplitState, child: SplitState | None) -> Split:
    """`child` is None if the child has not been asked. A split is done only when both halves are."""
    split, other = planned(parent.plan), child or SplitState(phase=Split.CLEANING)
    split.phase = other.phase if parent.phase == Split.DONE else parent.phase
    split.keys_read, split.reason = parent.keys_read + other.keys_read, parent.reason
    split.copying[:] = [founder.node for founder in parent.founders if not founder.directory]
    return split
