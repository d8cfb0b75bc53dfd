"""Describes a split to operators, from the states of its two halves."""

from konik.api.pb.forks_pb2 import SplitPlan, SplitState
from konik.api.pb.splits_pb2 import Split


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
