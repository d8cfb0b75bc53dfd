"""Verifies the stored state in the background, a few records at a time, to find damage before a caller does."""

from collections.abc import Callable

from konik.cluster.clock import Clock, Scheduler
from konik.cluster.store.store import Store
from konik.cluster.store.thread import Job, StateThread

SCRUB_SECONDS = 0.5
"""The pause between two steps of verifying the stored state."""
SCRUB_RECORDS = 200
"""How many records one step verifies."""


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
        self._is_stopped = False

    def start(self) -> None:
        self._verify_next()

    def stop(self) -> None:
        self._is_stopped = True

    def _verify_next(self) -> None:
        """Verifies the next few records.

        It runs on the state thread because it may wait for the disk. If a leader's event loop waited, the followers
        would start an election.
        """
        if not self._is_stopped:
            job = Job(run=lambda: self._store.scrub(SCRUB_RECORDS), done=self._on_verified, failed=self._fatal)
            self._thread.submit(job)

    def _on_verified(self, _: bool) -> None:
        self._scheduler.call_at(self._clock.monotonic() + SCRUB_SECONDS, self._verify_next)
