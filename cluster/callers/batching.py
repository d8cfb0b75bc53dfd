"""Decides how long a busy leader waits for more commands before it proposes an entry (group commit).

An entry's syncs, messages and wake-ups cost the cluster more than a command does. Callers that were answered together
return one by one, so a leader that proposed at once would spend an entry on each of the first.

The leader waits for half of the commands that it usually has in progress. The other half keeps the replicas busy.
"""

from collections import deque
from typing import Final

from konik.cluster.clock import Clock

LINGER_SECONDS: Final = 0.01
"""The longest wait, counted from the last command that was proposed or applied. An idle leader never waits."""

BATCH_COMMANDS_MIN, BATCH_COMMANDS_MAX = 4, 32
"""The range of the awaited size. Below it the load is light, and above it a larger entry saves little."""

RECENT_ENTRIES, BUSY_ENTRIES_MIN = 16, 4
"""A load is usual if four of the last 16 entries have seen it, so a single burst makes no later command wait."""


class Batching:
    """The recent load of one leader."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._loads = deque[int](maxlen=RECENT_ENTRIES)
        self._awaited = 0
        """The number of commands that are proposed without a wait."""
        self._deadline = 0.0

    def held_until(self, waiting: int) -> float | None:
        """Returns the monotonic time until which that many commands wait for more, or None if they need not."""
        if self._awaited < BATCH_COMMANDS_MIN or waiting >= self._awaited:
            return None
        return self._deadline if self._clock.monotonic() < self._deadline else None

    def on_proposed(self, load: int) -> None:
        """Records an entry with commands. `load` counts all commands that wait for an entry, or are in flight."""
        if self._clock.monotonic() >= self._deadline:
            # No more commands have come in time, so the next entry must not wait for more than these.
            self._loads = deque((min(each, 2 * load) for each in self._loads), RECENT_ENTRIES)
        self._loads.append(load)
        usual = sorted(self._loads)[-BUSY_ENTRIES_MIN] if len(self._loads) >= BUSY_ENTRIES_MIN else 0
        self._awaited = min(usual // 2, BATCH_COMMANDS_MAX)
        self.on_progress()

    def on_progress(self) -> None:
        """Restarts the wait, because a caller that has just got its result is likely to call again."""
        self._deadline = self._clock.monotonic() + LINGER_SECONDS

    def release(self) -> None:
        """Ends the current wait."""
        self._deadline = 0.0
