"""Clocks and timers, and the timestamps that the leader gives to entries.

Code in `konik.cluster` must not read a clock or set a timer directly. It uses the `Clock` and `Scheduler` that it was
given, so that a simulation can run a day in a second.
"""

import asyncio
import time
from collections.abc import Callable
from typing import NamedTuple, Protocol

from konik.cluster.background import essential

MARGIN_MS = 5_000
"""How far an estimate of the cluster time stays behind a clock. It covers the difference between nodes' clocks."""


class Clock(Protocol):
    """Tells the time."""

    def monotonic(self) -> float:
        """Seconds since an arbitrary point in the past. Never decreases."""

    def wall(self) -> float:
        """Seconds since 1970. Can jump in either direction when the system clock is set."""


class Timer(Protocol):
    """Work that is scheduled for later, and can be cancelled."""

    def cancel(self) -> None:
        """Do not run the work. Has no effect if it has run already."""


class Scheduler(Protocol):
    """Runs work later. All of it runs on one thread, one piece after the other."""

    def call_soon(self, work: Callable[[], None]) -> object:
        """Run `work` as soon as what is running now has returned."""

    def call_at(self, when: float, work: Callable[[], None]) -> Timer:
        """Run `work` when the monotonic clock shows `when` seconds, or as soon as possible after."""


class SystemClock:
    """The machine's clocks."""

    monotonic = staticmethod(time.monotonic)
    wall = staticmethod(time.time)


class LoopScheduler:
    """A `Scheduler` on an asyncio loop. It uses `clock`, because uvloop's time is frozen within an iteration.

    Work that raises ends the process, because the replica would continue without its next timer or batch.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop, clock: Clock) -> None:
        self._loop, self._clock = loop, clock
        self._is_closed = False

    def call_soon(self, work: Callable[[], None]) -> object:
        return self._loop.call_soon(self.run, work)

    def call_at(self, when: float, work: Callable[[], None]) -> Timer:
        return self._loop.call_later(max(0.0, when - self._clock.monotonic()), self.run, work)

    def run(self, work: Callable[..., object], *arguments: object) -> None:
        if not self._is_closed:
            essential(work, *arguments)

    def close(self) -> None:
        """Drops all pending and later work, which could otherwise read a store that is already closed."""
        self._is_closed = True


class TimeReading(NamedTuple):
    """A cluster time that another process has reported."""

    time_ms: int
    at: float  # the monotonic time at which it arrived

    def now_ms(self, clock: Clock) -> int:
        """Returns the time, advanced by what has passed since, less the margin.

        Neither clock is trusted alone: the wall clock may jump ahead, and leaders follow it when it jumps back.
        """
        advanced_s = min(self.time_ms / 1000 + clock.monotonic() - self.at, clock.wall())
        return max(self.time_ms, int(advanced_s * 1000) - MARGIN_MS)


class LeaderClock:
    """The leader's timestamps for entries: close to a wall clock, but never before the last entry.

    Each new leader creates one. If the wall clock jumps, this clock slews by at most 10 % until the two agree, so
    workflow timers neither all fire at once nor stall.
    """

    SLEW_MAX = 0.1
    """The largest fraction by which this clock may run faster or slower than real time."""

    def __init__(
        self,
        last_entry_ms: int,
        monotonic: Callable[[], float],
        wall: Callable[[], float],
        is_confirmed: Callable[[], bool] = lambda: True,
        *,
        follows_jumps: bool = False,
    ) -> None:
        """Until `is_confirmed()`, `wall` may be too early. This clock then catches up in one step, as at its start.

        With `follows_jumps`, it always does.
        """
        self._monotonic, self._wall, self._is_confirmed = monotonic, wall, is_confirmed
        self._is_provisional = not is_confirmed()
        self._follows_jumps = follows_jumps
        self._read_at = monotonic()
        self._seconds = max(last_entry_ms / 1000, wall())
        self._floor_ms = last_entry_ms

    def now_ms(self) -> int:
        """Milliseconds since 1970. Never less than before, nor than the time of the last entry."""
        read_at = self._monotonic()
        elapsed = read_at - self._read_at
        assert elapsed >= 0, f"the monotonic clock went back by {-elapsed} s"
        self._read_at = read_at
        self._seconds += elapsed
        if (self._is_provisional or self._follows_jumps) and self._is_confirmed():
            self._seconds, self._is_provisional = max(self._seconds, self._wall()), False
        slew = self.SLEW_MAX * elapsed
        self._seconds += min(slew, max(-slew, self._wall() - self._seconds))
        self._floor_ms = max(self._floor_ms, int(self._seconds * 1000))
        return self._floor_ms
