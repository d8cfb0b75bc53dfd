"""Limits the attempts that a worker runs concurrently, across all its tasks."""

from typing import Protocol


class SlotUser(Protocol):
    """The poller of one task and queue."""

    @property
    def polls(self) -> int:
        """The number of unanswered polls."""
        ...

    @property
    def running(self) -> int:
        """The number of running attempts."""
        ...

    def share_slots(self) -> None:
        """Sends more polls if slots are free."""


def capacity(slots: int, stalled: int) -> int:
    """Returns how many attempts may run while some have stalled, waiting for permits.

    Queued calls may hold those permits, and return them only when they have run. So one attempt can always run.
    """
    return max(slots, stalled + 1)


class Slots:
    """The slots that a worker's tasks share. With `most=None` there is no limit.

    A task that is neither running nor polling may send one poll even if other tasks' polls have claimed all free slots.
    Otherwise idle tasks could starve it. An attempt that arrives while all slots are running is handed back.
    """

    def __init__(self, most: int | None, outer: "Slots | None" = None) -> None:
        """The slots of one task, which its queues share, are also among the `outer` slots of the whole worker."""
        self._most, self._outer = most, outer
        self._users: list[SlotUser] = []
        self._stalled = 0

    def on_stall_change(self, change: int) -> None:
        self._stalled += change
        if self._outer is not None:
            self._outer.on_stall_change(change)

    def join(self, user: SlotUser) -> None:
        """Adds a task that shares the slots."""
        self._users.append(user)
        if self._outer is not None:
            self._outer.join(user)

    @property
    def are_taken(self) -> bool:
        """Whether every slot is running an attempt."""
        if self._outer is not None and self._outer.are_taken:
            return True
        if self._most is None:
            return False
        return sum(each.running for each in self._users) >= capacity(self._most, self._stalled)

    def room(self, own: SlotUser, wanted: int) -> int:
        """Returns how many of the `wanted` polls a task may send."""
        if self._outer is not None:
            wanted = self._outer.room(own, wanted)
        if self._most is None:
            return wanted
        if self.are_taken:
            return 0
        left = capacity(self._most, self._stalled) - sum(each.running + each.polls for each in self._users)
        return min(wanted, max(left, 0 if own.running or own.polls else 1))

    def freed(self) -> None:
        """Lets all tasks poll again after an attempt has finished."""
        if self._most is not None:
            for each in self._users:
                each.share_slots()
        if self._outer is not None:
            self._outer.freed()
