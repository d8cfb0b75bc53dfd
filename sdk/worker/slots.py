"""A worker's limits on concurrent attempts, and the polls that have claimed a part of them.

The worker numbers its queues, one for each task and queue name, and a set of them is a bit mask. A poll asks for one
call from any of a set of queues, so it claims one slot of every limit that has one of them. No answer can then exceed a
limit, whichever nodes and partitions hold the polls.
"""

from dataclasses import dataclass

SPARE_SLOTS_MAX = 100
"""How many attempts may start beyond a limit, because all others have stalled."""


@dataclass(eq=False, slots=True)
class SlotLimit:
    """The slots of one task, of the child processes, or of the whole worker. Change it only through `Slots`."""

    queues: int
    most: int
    running: int = 0
    stalled: int = 0
    """The running attempts that have waited long for permits."""
    blocked: int = 0
    """The slots that must not poll, although they run no attempt."""
    polls: int = 0
    ready: int | None = None
    """The child processes that are idle or busy, if each slot needs one."""

    @property
    def capacity(self) -> int:
        return self.wanted if self.ready is None else min(self.wanted, self.ready)

    @property
    def wanted(self) -> int:
        """Queued calls may hold the permits that stalled attempts wait for, so one further attempt can always run."""
        return min(max(self.most, self.stalled + 1), self.most + SPARE_SLOTS_MAX) if self.stalled else self.most


class Slots:
    """All limits of one worker."""

    def __init__(self) -> None:
        self._limits: list[SlotLimit] = []
        self._queues = 0
        self._masks: tuple[int, int] | None = None
        """`free` and `unclaimed`, unless a limit has changed since they were computed."""

    def add_limit(self, queues: int, most: int) -> SlotLimit:
        self._limits.append(limit := SlotLimit(queues, most))
        self._queues, self._masks = self._queues | queues, None
        return limit

    def add_beside(self, queues: int, added: int) -> None:
        """Adds queues to every limit that has one of `queues`, so that they share its slots."""
        self._queues, self._masks = self._queues | added, None
        for limit in self._limits:
            if limit.queues & queues:
                limit.queues |= added

    @property
    def free(self) -> int:
        """The queues for which a slot is idle."""
        return (self._masks or self._compute())[0]

    @property
    def unclaimed(self) -> int:
        """The queues for which a further poll may ask."""
        return (self._masks or self._compute())[1]

    def can_start(self, queues: int) -> bool:
        return all(limit.running < limit.capacity for limit in self._limits if limit.queues & queues)

    def count(self, queues: int, *, polls: int = 0, running: int = 0, stalled: int = 0) -> None:
        """Adds these numbers to every limit that has one of the queues."""
        self._masks = None
        for limit in self._limits:
            if limit.queues & queues:
                limit.polls += polls
                limit.running += running
                limit.stalled += stalled

    def block(self, limit: SlotLimit, slots: int) -> None:
        limit.blocked, self._masks = slots, None

    def set_ready(self, limit: SlotLimit, children: int | None) -> None:
        limit.ready, self._masks = children, None

    def _compute(self) -> tuple[int, int]:
        taken = claimed = 0
        for limit in self._limits:
            if (idle := limit.capacity - limit.running - limit.blocked) <= limit.polls:
                claimed |= limit.queues
                if idle <= 0:
                    taken |= limit.queues
        self._masks = self._queues & ~taken, self._queues & ~claimed
        return self._masks
