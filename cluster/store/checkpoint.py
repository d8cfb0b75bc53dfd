"""Takes checkpoints, which write the changes in memory to the state on disk.

1. The live overlay is frozen, and later writes go to a new one.
2. The state checksum is computed on the event loop, one slice per iteration.
3. The state thread writes the frozen overlay and the checkpoint record in one synced transaction.
4. Reads switch to the new commit, and the frozen overlay is freed in slices.

A full disk or LMDB map delays a checkpoint, and nothing is lost. After any other disk error the process must exit. No
step may block the event loop for more than a few milliseconds.
"""

import sys
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from functools import partial
from operator import countOf

import lmdb

from konik.cluster.clock import Clock, Scheduler
from konik.cluster.files import is_out_of_space, written_bytes
from konik.cluster.store.checkpoint_record import Checkpoint
from konik.cluster.store.image import Image
from konik.cluster.store.overlay import Overlay
from konik.cluster.store.state_checksum import Fold
from konik.cluster.store.store import Store
from konik.cluster.store.thread import Job, StateThread

PAUSE_SECONDS = 0.0001
"""How long the state thread sleeps after each slice. Releasing the GIL is not enough, because the thread would take it
back before the event loop's thread wakes up."""

DRAIN_SLICE_KEYS = 1_000
"""How many keys of a written overlay are freed per iteration of the event loop."""

BRAKE_MAX = 10.0
"""The highest ratio of the applier's idle time to its working time. It never stops, so callers still get results."""

PAGES_PER_KEY_MAX = 4
"""The pages that an isolated key dirties: two of its block, a leaf of LMDB's tree, and the branch above it."""

DELETIONS_PER_PAGE_MAX = 4
"""How many deleted keys are expected to share a page at most, if they are in blocks."""

DISK_SHARE_MAX = 0.25
DISK_BYTES_MIN = 1 << 20
"""How much of the free disk space one checkpoint may write, and the least that it always may."""

DELETION_SHARE_MAX = 1 / 32
DELETION_PAGE_BYTES_MIN = 4 << 20
"""How much of the state a checkpoint of deletions may change, and the least that it always may.

LMDB writes each changed page to a new place, and reuses the old place two commits later. Deletions that are spread over
the state therefore grow the file by up to two checkpoints, before it has any free page.
"""


@dataclass(frozen=True, slots=True)
class CheckpointSettings:
    """A checkpoint is due when one of these limits has been reached since the last one.

    They bound the entries that a restart must apply again, and the memory that the changes take.
    """

    commands_max: int = 20_000
    keys_max: int = 100_000
    bytes_max: int = 64 << 20
    page_bytes_max: int = 64 << 20
    """The size of its dirty pages, estimated from the last checkpoint. LMDB holds all of them in memory."""
    seconds_max: float = 60.0
    retry_seconds: float = 1.0
    """The delay before the first retry when the disk is full. It doubles with each retry."""
    retry_seconds_max: float = 30.0
    """The longest delay between retries."""


@dataclass(frozen=True, slots=True)
class CheckpointStatistics:
    """The checkpoints that this process has taken."""

    checkpoints: int = 0
    last_seconds: float = 0.0  # the duration of the last checkpoint, until it was durable


@dataclass(slots=True, eq=False)
class CheckpointRun:
    """One checkpoint that is being taken."""

    checkpoint: Checkpoint
    """The record to write with the state. It has the previous checkpoint's hash until the fold finishes."""
    frozen: Overlay
    """The changes to write. If the store has a different frozen overlay, a snapshot was installed meanwhile."""
    began: float
    done: Callable[[Checkpoint], None]
    map_bytes: int
    """The free space that the LMDB map needs. It is an estimate, and doubles if the map still fills up."""
    retry_seconds: float
    """How long to wait if the disk is full."""
    first: Callable[[], None]
    """As in `start`."""


class Checkpointer:
    """Takes the checkpoints of a store, one at a time. Used only on the event loop."""

    def __init__(
        self,
        store: Store,
        thread: StateThread,
        clock: Clock,
        scheduler: Scheduler,
        *,
        on_fatal: Callable[[BaseException], None],
        on_trouble: Callable[[str | None], None] = lambda trouble: None,
        settings: CheckpointSettings | None = None,
        pause: Callable[[], None] = lambda: time.sleep(PAUSE_SECONDS),
    ) -> None:
        """`on_trouble` receives the reason when a checkpoint cannot be written, and None when writing works again.

        After `on_fatal` the process must exit. `pause` is called on the state thread to let the event loop run.
        """
        self._store, self._thread, self._clock, self._scheduler = store, thread, clock, scheduler
        self._on_fatal, self._on_trouble, self._pause = on_fatal, on_trouble, pause
        self._settings = settings or CheckpointSettings()
        self._saved_until = clock.monotonic()
        """The time up to which all changes are durable in the state."""
        self._begin()
        self._disk_bytes = sys.maxsize
        """How much one checkpoint may write to the disk."""
        self._page_bytes_per_key = PAGES_PER_KEY_MAX * self._image.page_bytes
        """As measured at the last checkpoint. The larger the state, the fewer keys share a page."""
        self._fit()
        self._is_writing = False
        self.trouble: str | None = None
        """Why the current checkpoint cannot be written, or None."""
        self.statistics = CheckpointStatistics()
        self.mirror: Callable[[Checkpoint, Mapping[bytes, bytes | None]], None] = lambda checkpoint, changes: None
        """Runs on the state thread before each attempt to write a checkpoint. An exception fails the attempt."""

    def _begin(self) -> None:
        """Reset the counters. All changes so far are in the image, or in the checkpoint that is starting."""
        self._image, self._commands, self._last = self._store.image, 0, self._clock.monotonic()
        self._counted_keys = 0
        """The size of the live overlay when its deletions were last counted."""

    def _fit(self) -> None:
        """Compute the numbers of changed keys and bytes at which the next checkpoint is due."""
        state_bytes = self._store.image.usage().used_bytes
        self._keys_max = self._keys_that_fit(state_bytes)
        self._bytes_max = min(self._settings.bytes_max, self._disk_bytes)
        self._deletions_max = _deletion_page_bytes(state_bytes) // self._page_bytes_per_deletion()

    def _page_bytes_per_deletion(self) -> int:
        """The keys of a deleted run share its blocks, as they did when they were written."""
        image = self._store.image
        if not image.layout.has_blocks:
            return image.page_bytes
        return min(max(self._page_bytes_per_key, image.page_bytes // DELETIONS_PER_PAGE_MAX), image.page_bytes)

    def _keys_that_fit(self, state_bytes: int) -> int:
        keys_max, page_bytes_max = self._settings.keys_max, min(self._settings.page_bytes_max, self._disk_bytes)
        # A checkpoint cannot dirty more pages than the state has, so a small state needs no lower limit.
        if state_bytes <= page_bytes_max or not self._page_bytes_per_key:
            return keys_max
        return min(keys_max, page_bytes_max // self._page_bytes_per_key)

    def limit_disk(self, free_bytes: int) -> None:
        """Keep checkpoints small enough for a disk with that much free space."""
        self._disk_bytes = max(int(DISK_SHARE_MAX * free_bytes), DISK_BYTES_MIN)
        self._fit()

    def limit_memory(self, bytes_max: int, page_bytes_max: int) -> None:
        """Change these two settings."""
        self._settings = replace(self._settings, bytes_max=bytes_max, page_bytes_max=page_bytes_max)
        self._fit()

    def _has_many_deletions(self) -> bool:
        """Whether most changes are deletions, and too many. A steady load deletes at most as many keys as it adds."""
        live = self._store.live
        if len(live) < self._counted_keys + max(self._deletions_max, self._counted_keys // 4):
            return False  # Counting takes time, so it is repeated only after further changes.
        self._counted_keys = len(live)
        return 3 * countOf(live.pairs.values(), None) > 2 * len(live)

    @property
    def behind_seconds(self) -> float:
        """How old the last checkpoint is; 0 if nothing has changed since."""
        unsaved = self._store.frozen is not None or len(self._store.live) > 0
        return self._clock.monotonic() - self._saved_until if unsaved else 0.0

    def brake(self) -> float:
        """The ratio of idle time to working time that the applier must keep, so that checkpoints keep up with it.

        While a checkpoint is being written, the ratio rises once the next one is half full. Without this backpressure,
        a slow checkpoint would be followed by a larger and slower one, and LMDB holds all dirty pages in memory.
        """
        if not self._is_writing:
            return 0.0
        live = self._store.live
        filled = max(len(live) / self._keys_max, live.bytes / self._bytes_max)
        return BRAKE_MAX * min(1.0, max(0.0, 2 * filled - 1))

    def due_after(self, commands: int) -> bool:
        """Count an applied entry with `commands` commands, and return whether a checkpoint is due.

        False while one is in progress. An empty entry counts as one command, because a restart must apply it too.
        """
        live, settings = self._store.live, self._settings
        if self._image is not self._store.image:
            self._begin()  # a snapshot was installed, which is as durable as a checkpoint
            self._page_bytes_per_key = PAGES_PER_KEY_MAX * self._image.page_bytes
            self._fit()
        self._commands += max(commands, 1)
        # A frozen overlay means that a checkpoint is being written.
        return self._store.frozen is None and (
            self._commands >= settings.commands_max
            or len(live) >= self._keys_max
            or live.bytes >= self._bytes_max
            or self._has_many_deletions()
            or self._clock.monotonic() - self._last >= settings.seconds_max
        )

    def start(
        self,
        index: int,
        term: int,
        meta: dict[str, bytes],
        done: Callable[[Checkpoint], None],
        first: Callable[[], None] = lambda: None,
    ) -> None:
        """Take a checkpoint of the current state, which is the state after entry (`index`, `term`).

        `done` is called when the checkpoint is durable. It is never called if a snapshot is installed meanwhile.

        Entries up to a checkpoint are never applied again, so `first` writes any other data that depends on them. It
        runs on the state thread before each attempt to write the checkpoint.
        """
        store = self._store
        before = store.checkpoint
        assert index >= before.index and term >= before.term, f"checkpoint {index} after {before.index}"
        checkpoint = replace(before, index=index, term=term, meta=meta)
        fold, frozen = store.freeze(), store.frozen
        assert frozen is not None
        self._begin()
        run = CheckpointRun(
            checkpoint, frozen, self._last, done, _map_bytes_needed(store), self._settings.retry_seconds, first
        )
        self._compute_checksum(run, fold)

    def _compute_checksum(self, run: CheckpointRun, fold: Fold) -> None:
        """Compute the state checksum, one slice per iteration of the event loop, and then write."""
        if self._replaced(run):
            return
        next(fold, None)
        if fold.sum is None:
            self._scheduler.call_soon(partial(self._compute_checksum, run, fold))
        else:
            run.checkpoint = replace(run.checkpoint, hash=fold.sum)
            self._write(run)

    def _write(self, run: CheckpointRun) -> None:
        if self._replaced(run):
            self._set_trouble(None)
            return
        image = self._store.image
        self._thread.submit(
            Job(
                prepare=lambda: self._prepare(run, image),
                run=lambda: self._write_image(run, image),
                done=partial(self._on_written, run),
                failed=partial(self._on_failed, run),
            )
        )

    def _prepare(self, run: CheckpointRun, image: Image) -> None:
        self._is_writing = True
        image.reserve(run.map_bytes)

    def _write_image(self, run: CheckpointRun, image: Image) -> int:
        """Runs on the state thread. Returns the bytes of dirty pages, measured because LMDB does not report them."""
        self.mirror(run.checkpoint, run.frozen.pairs)
        run.first()
        before = written_bytes()
        image.write(run.checkpoint, run.frozen.pairs, self._pause)
        return written_bytes() - before

    def _on_written(self, run: CheckpointRun, page_bytes: int) -> None:
        self._is_writing = False
        measured = page_bytes // max(1, len(run.frozen))
        self._page_bytes_per_key = min(measured, PAGES_PER_KEY_MAX * self._image.page_bytes)
        seconds = self._clock.monotonic() - run.began
        self.statistics = CheckpointStatistics(self.statistics.checkpoints + 1, seconds)
        self._saved_until = run.began
        self._store.settle(run.checkpoint)
        self._fit()
        self._set_trouble(None)
        run.done(run.checkpoint)
        self._drain(run.frozen)

    def _drain(self, overlay: Overlay) -> None:
        """Free a written overlay, one slice per iteration of the event loop."""
        if not overlay.drain(DRAIN_SLICE_KEYS):
            self._scheduler.call_soon(partial(self._drain, overlay))

    def _on_failed(self, run: CheckpointRun, error: BaseException) -> None:
        """Retry at once with a larger map if the map was full, or with backoff if the disk is full."""
        self._is_writing = False
        if self._replaced(run):
            return  # a snapshot was installed while the job waited, and closed the job's image
        if isinstance(error, lmdb.MapFullError):
            run.map_bytes *= 2
            self._write(run)
        elif is_out_of_space(error, self._store.image.path, run.map_bytes):
            self._set_trouble(f"the disk of {self._store.image.path} is full, free some space: {error}")
            self._scheduler.call_at(self._clock.monotonic() + run.retry_seconds, partial(self._write, run))
            run.retry_seconds = min(2 * run.retry_seconds, self._settings.retry_seconds_max)
        else:
            self._on_fatal(error)

    def _set_trouble(self, trouble: str | None) -> None:
        if trouble != self.trouble:
            self.trouble = trouble
            self._on_trouble(trouble)

    def _replaced(self, run: CheckpointRun) -> bool:
        """Whether a snapshot was installed since the checkpoint started, which makes it obsolete."""
        return self._store.frozen is not run.frozen


def _deletion_page_bytes(state_bytes: int) -> int:
    return max(int(DELETION_SHARE_MAX * state_bytes), DELETION_PAGE_BYTES_MIN)


def deletion_growth_bytes(state_bytes: int) -> int:
    """By how much deletions can grow a file of that size, if the disk keeps up with them."""
    return 2 * _deletion_page_bytes(state_bytes)


def _map_bytes_needed(store: Store) -> int:
    """An upper estimate of the map space that writing the frozen overlay needs.

    That is its own size, loosely packed, plus a copy of each page that it touches: one per key, at most all pages.
    """
    occupancy = store.occupancy()
    touched = min(occupancy.frozen_keys * store.image.page_bytes, occupancy.used_bytes)
    return 2 * occupancy.frozen_bytes + 64 * occupancy.frozen_keys + touched + 64 * store.image.page_bytes
