"""Verifies the stored state in the background, a few records at a time, to find damage before a caller does.

A pass over a large state takes days, so the position is kept in a file. A node that restarts more often would otherwise
never verify the last tables.
"""

import os
from collections.abc import Callable
from contextlib import suppress

from konik.cluster.clock import Clock, Scheduler
from konik.cluster.store.errors import CorruptState
from konik.cluster.store.seals import seal, unseal
from konik.cluster.store.store import Store
from konik.cluster.store.thread import Job, StateThread

SCRUB_SECONDS = 0.5
"""The shortest pause between two steps."""
SCRUB_RECORDS, SCRUB_BYTES = 200, 128 << 10
"""A step ends when it has verified this many records or bytes."""
TIME_SHARE_MAX = 0.02
"""The share of the time that steps may take. On a slow or busy disk, the pauses grow."""
PAUSE_SECONDS_MAX = 60.0

POSITION_FILE = "scrubbed"
SAVE_SECONDS = 30.0
"""How often the position is saved, which is how much work a crash repeats."""


class Scrubber:
    """Cycles through the whole state until it is stopped. Calls `fatal` if a record is damaged."""

    def __init__(
        self,
        store: Store,
        thread: StateThread,
        clock: Clock,
        scheduler: Scheduler,
        fatal: Callable[[BaseException], None],
    ) -> None:
        self._store, self._thread, self._clock, self._scheduler, self._fatal = store, thread, clock, scheduler, fatal
        self._file, self._saved_at = store.image.path / POSITION_FILE, clock.monotonic()
        self._is_running = False

    def start(self) -> None:
        with suppress(OSError, CorruptState):
            self._store.scrubbed = unseal(b"", self._file.read_bytes())
        self._is_running = True
        self._verify_next()

    def stop(self) -> None:
        if self._is_running:
            self._is_running = False
            self._save()

    def _verify_next(self) -> None:
        """Verifies the next few records.

        It runs on the state thread because it may wait for the disk. If a leader's event loop waited, the followers
        would start an election.
        """
        if self._is_running:
            job = Job(run=self._step, done=self._on_verified, failed=self._fatal)
            self._thread.submit(job)

    def _step(self) -> float:
        """Runs on the state thread, and returns its duration."""
        began = self._clock.monotonic()
        self._store.scrub(SCRUB_RECORDS, SCRUB_BYTES)
        if began - self._saved_at >= SAVE_SECONDS:
            self._saved_at = began
            self._save()
        return self._clock.monotonic() - began

    def _on_verified(self, seconds: float) -> None:
        pause = min(max(SCRUB_SECONDS, seconds / TIME_SHARE_MAX), PAUSE_SECONDS_MAX)
        self._scheduler.call_at(self._clock.monotonic() + pause, self._verify_next)

    def _save(self) -> None:
        """The file is not synced. If it is lost or damaged, the pass starts again."""
        with suppress(OSError), open(os.open(self._file, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as file:
            file.write(seal(b"", self._store.scrubbed))
