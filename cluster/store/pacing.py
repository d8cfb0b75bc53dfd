"""Slows background work down while the machine has no free core, so that callers get the cores first.

A low priority is not enough. It counts only within a container or a session, whose whole share the work would use up,
and a thread with a low priority would delay the event loop whenever it holds the GIL.
"""

import time
from pathlib import Path
from typing import Final

SLICE_SECONDS: Final = 0.001
"""The least CPU time between two pauses."""

PAUSE_PER_WAIT: Final = 10
"""A pause, as a multiple of the time that the thread has waited for a core."""

PAUSE_PER_WORK_MAX: Final = 4
"""The longest pause, as a multiple of the slice's CPU time. The work thus finishes under any load."""


class Pacer:
    """Paces the thread that creates it. With a core of its own, the thread runs at full speed."""

    def __init__(self) -> None:
        self._worked, self._waited = time.thread_time(), _waited_seconds()

    def pause(self) -> None:
        """Sleeps if the thread has had to wait for a core. Call it after each piece of work."""
        if (worked := time.thread_time()) >= self._worked + SLICE_SECONDS:
            waited = _waited_seconds()
            time.sleep(min(PAUSE_PER_WAIT * (waited - self._waited), PAUSE_PER_WORK_MAX * (worked - self._worked)))
            self._worked, self._waited = worked, waited


def _waited_seconds() -> float:
    """Returns how long the calling thread has waited for a core. Always 0 on systems without /proc."""
    try:
        return int(Path("/proc/thread-self/schedstat").read_bytes().split()[1]) / 1e9
    except OSError:
        return 0.0
