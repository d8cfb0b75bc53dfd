"""The steps of a split, a move and a backup, and crashes that are aimed at them.

Some steps last only milliseconds, so random crashes rarely hit them. A short simulation therefore draws a few steps,
and crashes a replica as soon as it is in one of them. Every crash, aimed or random, is counted under its replica's
steps.
"""

from contextlib import suppress
from enum import Enum
from functools import partial
from typing import TYPE_CHECKING

from konik.cluster.store.errors import StoreError

if TYPE_CHECKING:
    from tests.sim.partitions.cluster import Partitioned
    from tests.sim.partitions.group import Replica

AIMED_CRASHES = "crashes that are aimed at a step"
"""The name of this background fault."""

DOWN_SECONDS_MAX = 0.5


class Step(Enum):
    """Where a replica is in an operation. The first word of the name is the operation."""

    BACKUP_REQUESTED = "backup: no partition has reached its cut"
    BACKUP_BEFORE_CUT = "backup: only other partitions have reached their cuts"
    BACKUP_AT_CUT = "backup: the cut is the last applied entry"
    BACKUP_AFTER_CUT = "backup: other partitions have not reached their cuts"

    SPLIT_PLANNED = "split: partition 0 waits for the fork"
    SPLIT_CENSUS = "split: the parent takes its census"
    SPLIT_COPYING = "split: the parent copies its state"
    SPLIT_READY = "split: the parent's copy is ready"
    SPLIT_FORKING = "split: the fork is applied but not durable"
    SPLIT_FORKED = "split: the parent waits for the child"
    SPLIT_CHILD_STARTING = "split: the child has applied no entry"
    SPLIT_TABLE_STORED = "split: partition 0 has stored the new table"
    SPLIT_PARENT_CLEANING = "split: the parent deletes the child's data"
    SPLIT_CHILD_CLEANING = "split: the child deletes the parent's data"
    SPLIT_ROLLING_BACK = "split: the copy is discarded after a rollback"

    MOVE_RECORDED = "move: partition 0 has a move in its table"
    MOVE_STARTED = "move: the new replica is not a member yet"
    MOVE_CATCHING_UP = "move: the new replica is a learner"
    MOVE_VOTING = "move: the new replica votes"
    MOVE_SWITCHED = "move: the old replica is a member, but does not serve"
    MOVE_REMOVED = "move: the old replica is removed"
    MOVE_DELETING = "move: the old replica is not deleted yet"

    @property
    def counter(self) -> str:
        """The name under which crashes in this step are counted."""
        return f"crashes in {self.name}"


def steps_of(operation: str) -> list[Step]:
    return [step for step in Step if step.name.startswith(operation)]


class StepCrashes:
    """Aims crashes at steps and counts them, between `begin` and `end`."""

    def __init__(self, cluster: "Partitioned") -> None:
        self._cluster = cluster
        self._is_active = False
        self._targets: list[Step] = []
        """The steps at which no crash has been aimed yet."""

    def begin(self) -> None:
        cluster, self._is_active = self._cluster, True
        steps = steps_of(cluster.operation)
        targets = cluster.world.random.sample(steps, len(steps) // 3 + 1)
        self._targets = [] if AIMED_CRASHES in cluster.left_out else targets

    def end(self) -> None:
        self._is_active, self._targets = False, []

    def on_progress(self, node: "Replica") -> None:
        """Called when the replica has started, or has applied an entry."""
        if not self._targets:
            return
        world = self._cluster.world
        for step in self._steps(node):
            # Without the draw, the victim would almost always be the leader, which applies an entry first.
            if step in self._targets and world.chance(0.5):
                self._targets.remove(step)
                world.after(0.0, partial(self._crash, node))

    def on_crash(self, node: "Replica") -> None:
        """Called just before the replica crashes. An orderly stop is not counted."""
        if self._is_active and node.services is not None and not node.services.stopping:
            self._cluster.counts.update(step.counter for step in self._steps(node))

    def _crash(self, node: "Replica") -> None:
        """Crashes the replica alone, its whole partition, or its whole machine."""
        cluster, world = self._cluster, self._cluster.world
        machine = [group.node(node.name) for group in cluster.groups]
        cluster.counts["aimed crashes"] += 1
        for victim in world.random.choice(([node], [node], node.cluster.nodes, machine)):
            if victim.services is not None:
                victim.cluster.crash(victim, world.between(0, DOWN_SECONDS_MAX))

    def _steps(self, node: "Replica") -> list[Step]:
        if node.services is not None and not node.is_dying:
            with suppress(StoreError):  # The node dies of the corruption.
                return list(self._cluster.steps(node))
        return []
