"""Decides which nodes are dead, so that their replicas are replaced.

Only time that the leader of partition 0 has observed counts, while a majority answered it. A leader that is new, was
paused or is cut off therefore declares no node dead.

The time starts again with each answer of the node. A replica moves preferably to a zone that its partition lacks. A
move to a node that is down delays all later moves, until that node is dead or removed.
"""

from collections.abc import Collection, Iterable
from typing import Final

from konik.cluster.raft import quorum

RETURN_SECONDS: Final = 5.0
"""How long a dead node must answer before it gets replicas again."""

STEP_SECONDS_MAX: Final = 1.0
"""The most that the time between two observations counts. The leader itself may have been paused."""


class Liveness:
    """For how long each node has been silent, or has answered, without interruption."""

    def __init__(self, dead_after_s: float) -> None:
        """With a `dead_after_s` of 0, no node is ever dead."""
        self._dead_after_s = dead_after_s
        self._silent_s: dict[str, float] = {}
        self._answering_s: dict[str, float] = {}
        self._observed_at: float | None = None

    def reset(self) -> None:
        """Forgets all observations, because this replica does not lead."""
        self._silent_s, self._answering_s, self._observed_at = {}, {}, None

    def observe(self, now: float, nodes: Iterable[str], voters: Collection[str], answering: Collection[str]) -> None:
        """Records which of the nodes answer this leader now. The leader itself is among `answering`."""
        if sum(name in answering for name in voters) < quorum.needed(len(voters)):
            self.reset()
            return
        step = 0.0 if self._observed_at is None else min(now - self._observed_at, STEP_SECONDS_MAX)
        self._observed_at = now
        self._silent_s = {name: self._silent_s.get(name, -step) + step for name in nodes if name not in answering}
        self._answering_s = {name: self._answering_s.get(name, -step) + step for name in answering}

    def is_dead(self, name: str, *, was_dead: bool) -> bool:
        """`was_dead` is the verdict in the routing table, which may be an earlier leader's."""
        if not self._dead_after_s:
            return False
        if was_dead:
            return self._answering_s.get(name, 0.0) < RETURN_SECONDS
        return self._silent_s.get(name, 0.0) >= self._dead_after_s
