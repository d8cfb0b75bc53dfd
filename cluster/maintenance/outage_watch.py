"""Notices on the leader that the partition has not been serving, so that the log can record it.

The log alone cannot tell an outage from a time without commands. Leases need to know (`runs/tasks/leases.py`).
"""

from typing import Final

from konik.cluster.clock import Clock, LeaderClock, Scheduler, Timer
from konik.cluster.maintenance.write_stalls import WriteStalls

OUTAGE_SECONDS: Final = 3.0
"""A shorter stall only delays the calls that arrive during it."""

CHECK_SECONDS: Final = 0.25


class OutageWatch:
    """An outage is the time before this replica leads, a pause of its process, or a stall of its writes."""

    def __init__(self, stalls: WriteStalls, clock: Clock, scheduler: Scheduler) -> None:
        self._stalls = stalls
        self._clock = clock
        self._scheduler = scheduler
        self._checked_at = 0.0
        self._end_ms = 0
        self._timer: Timer | None = None
        """The next check. None unless this replica is the leader."""

    def lead(self, leader_clock: LeaderClock) -> None:
        """Starts the checks. This replica is the leader and can propose entries."""
        self._end_ms = leader_clock.now_ms()
        self._check_regularly(leader_clock)

    def follow(self) -> None:
        """Stops the checks, because this replica is no longer the leader."""
        if self._timer is not None:
            self._timer.cancel()
        self._timer = None

    def end_ms(self, leader_clock: LeaderClock) -> int:
        """Returns the cluster time at which the latest outage has ended, or the present if it has not.

        It checks first, because after a pause an entry can be proposed before the next regular check.
        """
        now = self._clock.monotonic()
        if now - self._checked_at >= OUTAGE_SECONDS or self._stalls.seconds >= OUTAGE_SECONDS:
            self._end_ms = leader_clock.now_ms()
        self._checked_at = now
        return self._end_ms

    def _check_regularly(self, leader_clock: LeaderClock) -> None:
        self.end_ms(leader_clock)
        due_at = self._clock.monotonic() + CHECK_SECONDS
        self._timer = self._scheduler.call_at(due_at, lambda: self._check_regularly(leader_clock))
