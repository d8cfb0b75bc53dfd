"""Virtual time, one random number generator and a trace. The same seed gives the same simulation."""

import hashlib
import heapq
import random
from collections import deque
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import NamedTuple

TRACE_LINES = 400
ROUNDING_SECONDS = 1e-9
START_TIME = 1_700_000_035.0
"""The wall clock at the start: five seconds before the end of a minute, so that a metric window closes."""

DRIFTS = (0.0, 0.0, 0.001, 0.05)
"""The largest relative drift of the clocks in one simulation. A bad real clock drifts by 0.0001."""
SCRATCH = Path("/dev/shm") if Path("/dev/shm").is_dir() else None
"""A directory in memory for the nodes' files. The simulation decides what a crash loses, so it needs no real syncs."""


class Violation(Exception):
    """The cluster has broken an invariant or a guarantee."""


class Event:
    """A scheduled callback, which can be cancelled."""

    __slots__ = ("work",)

    def __init__(self, work: Callable[[], None]) -> None:
        self.work: Callable[[], None] | None = work

    def cancel(self) -> None:
        self.work = None


class Line(NamedTuple):
    """One line of the trace."""

    time: float
    who: str
    what: tuple[object, ...]

    def __str__(self) -> str:
        return f"{self.time * 1000:12.3f} ms  {self.who:4} " + " ".join(map(str, self.what))


class World:
    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.now = 0.0
        self.events = 0
        self.trace: deque[Line] = deque(maxlen=TRACE_LINES)
        self._digest = hashlib.blake2b(digest_size=16)
        self._queue: list[tuple[float, int, Event]] = []
        self._scheduled = 0

    @property
    def shared(self) -> "World":
        """The world itself. A wrapper that forwards this attribute lets frequent callers bypass it."""
        return self

    def after(self, delay: float, work: Callable[[], None]) -> Event:
        """Schedules `work` in `delay` seconds."""
        return self.at(self.now + delay if delay > 0 else self.now, work)

    def at(self, time: float, work: Callable[[], None]) -> Event:
        """Schedules `work` at that time. Events with equal times run in the order of scheduling."""
        event = Event(work)
        self._scheduled += 1
        heapq.heappush(self._queue, (time, self._scheduled, event))
        return event

    def run(self, until: float) -> None:
        queue = self._queue
        while queue and queue[0][0] <= until:
            self.now, _, event = heapq.heappop(queue)
            if event.work is not None:
                self.events += 1
                event.work()
        self.now = until

    def note(self, who: str, *what: object) -> None:
        """Adds a line to the trace."""
        line = Line(self.now, who, what)
        self.trace.append(line)
        self._digest.update(repr(line).encode())

    @property
    def fingerprint(self) -> str:
        """A hash of the whole trace so far."""
        return self._digest.hexdigest()

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def between(self, low: float, high: float) -> float:
        return low + (high - low) * self.random.random()

    def rate(self, drift: float) -> float:
        """Draws the rate of a clock that drifts by at most `drift`."""
        return 1 + self.between(-drift, drift)


class NodeTime:
    """Clock and scheduler of one process: its work stops when it crashes, and waits while it is suspended."""

    def __init__(self, world: World, rate: float = 1.0) -> None:
        """The clock runs `rate` times as fast as the world's."""
        self._world, self._rate = world.shared, rate
        self._offset = world.between(0, 1000)
        self.dead = False
        self.suspended_until = 0.0
        self._backlog: list[Event] = []

    def monotonic(self) -> float:
        return self._world.now * self._rate + self._offset

    def wall(self) -> float:
        return START_TIME + self._world.now * self._rate

    def call_soon(self, work: Callable[[], None]) -> Event:
        return self.after(0.0, work)

    def call_at(self, when: float, work: Callable[[], None]) -> Event:
        return self.after(when - self.monotonic(), work)

    def after(self, delay: float, work: Callable[[], None]) -> Event:
        """Schedules `work` in this process, after `delay` seconds of its clock. Rounding never makes it early."""
        event, world = Event(work), self._world
        seconds = delay / self._rate + ROUNDING_SECONDS if delay > 0 else ROUNDING_SECONDS
        world.at(world.now + seconds, partial(self._happen, event))
        return event

    def suspend(self, seconds: float) -> None:
        """Suspends the process, like SIGSTOP. Events that become due meanwhile run afterwards, in order."""
        self.suspended_until = max(self.suspended_until, self._world.now + seconds)

    def resume(self) -> None:
        self.suspended_until = self._world.now
        self._catch_up()

    def _happen(self, event: Event) -> None:
        if self._backlog or self._world.now < self.suspended_until:
            if not self._backlog:
                self._world.after(self.suspended_until - self._world.now, self._catch_up)
            self._backlog.append(event)
        elif event.work is not None and not self.dead:
            event.work()

    def _catch_up(self) -> None:
        if self._world.now < self.suspended_until:
            self._world.after(self.suspended_until - self._world.now, self._catch_up)
            return
        backlog, self._backlog = self._backlog, []
        for event in backlog:
            self._happen(event)
