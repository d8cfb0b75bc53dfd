"""The thread that writes the log.

A sync must not block the event loop, and LMDB binds a write transaction to one thread. All writes that arrive during
one sync share the next transaction (group commit).

While the disk is full, writes wait and nothing is lost. Any other error is fatal, because it is then unknown which
writes are durable. `synced` must never be called for a write that is not durable.
"""

import contextlib
import threading
import time
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from queue import Empty, SimpleQueue
from typing import NamedTuple, assert_never

import lmdb
from prometheus_client import Histogram

from konik.cluster.files import is_out_of_space
from konik.cluster.histogram import SECONDS, new_histogram
from konik.cluster.journal import layout
from konik.cluster.journal.environment import shrunk
from konik.cluster.journal.layout import Extent, Write
from konik.cluster.journal.records import CUT, entry_key, seal

FREE_BYTES_MIN = 4 << 20
"""If less than this is free on the disk, an I/O error counts as a full disk."""

RECENT_SYNCS = 9
"""Enough that a single slow sync does not change their median."""

Post = Callable[[Callable[[], None]], object]
"""Runs a callback on the loop; may be called from any thread, as asyncio's `call_soon_threadsafe`."""

Fatal = Callable[[BaseException], None]
"""Receives an error after which the process must exit."""


class PutRecord(NamedTuple):
    """A record to store that is neither an entry nor the hard state, such as the directory id of a founder."""

    key: bytes
    content: bytes


class Cut(NamedTuple):
    """Allows the writer to delete the entries before this index, eventually."""

    to: int


class Shrink(NamedTuple):
    """Asks the writer to return the free pages of the log's file to the file system. `done` runs on the event loop."""

    done: Callable[[], None]


class Close(NamedTuple):
    """Tells the thread to finish the queued operations and exit."""


Operation = Write | PutRecord
"""An operation that must be written in queue order."""


@dataclass(frozen=True, slots=True)
class Limits:
    """The size limits of the log's files, and the writer's batch and retry settings."""

    map_bytes: int = 1 << 30
    """The initial size of the LMDB map. It takes address space, not disk space."""
    map_bytes_max: int = 64 << 30
    """The size up to which a full map is doubled."""
    cut_entries_max: int = 1000
    """The most entries that one transaction deletes, so that compacting a long log does not delay writes."""
    retry_seconds_min: float = 0.05
    """The delay before the first retry when the disk is full. It doubles with each retry."""
    retry_seconds_max: float = 2.0
    """The longest delay between retries."""


@dataclass(slots=True)
class Statistics:
    """Counters and timings since the writer started."""

    syncs: int = 0
    entries: int = 0
    sync_seconds: Histogram = field(default_factory=lambda: new_histogram(SECONDS))
    """How long each transaction took, sync included."""
    latest_seconds: deque[float] = field(default_factory=lambda: deque(maxlen=1000))
    """The durations of the latest transactions."""
    began: float | None = None
    """The `time.perf_counter()` at which the running transaction began."""

    def recent_seconds(self) -> float:
        """The median time of the last few transactions, or the age of the running one if that is greater."""
        began, recent = self.began, sorted(list(self.latest_seconds)[-RECENT_SYNCS:])
        # Until the window is full, one slow sync could be the median.
        median = recent[RECENT_SYNCS // 2] if len(recent) == RECENT_SYNCS else 0.0
        return median if began is None else max(median, time.perf_counter() - began)

    def median_seconds(self) -> float:
        """The median time of the latest transactions; 0 before the first one."""
        return sorted(self.latest_seconds)[len(self.latest_seconds) // 2] if self.latest_seconds else 0.0


class Writer:
    """Writes queued operations in order, on its own thread.

    Two callbacks run on the event loop, through `post`. `synced` receives the number of the last durable write.
    `trouble` receives the reason when writes are blocked, and None when they resume. `fatal` is called on the writer
    thread.
    """

    def __init__(
        self,
        environment: lmdb.Environment,
        extent: Extent,
        limits: Limits,
        post: Post,
        synced: Callable[[int], None],
        trouble: Callable[[str | None], None],
        fatal: Fatal,
    ) -> None:
        self.statistics = Statistics()
        self._environment, self._limits = environment, limits
        self._extent = extent
        """The stored entries. Updated only after the transaction that changes them has committed."""
        self._post, self._synced, self._trouble, self._fatal = post, synced, trouble, fatal
        self._asked: SimpleQueue[Operation | Cut | Shrink | Close] = SimpleQueue()
        """The operations that the thread has not taken yet."""
        self._cut_to = extent.first
        """The index before which entries may be deleted. Each Cut raises it, and a write that replaces the whole log
        resets it. Each transaction deletes a batch, until `_extent.first` reaches it."""
        self._shrinks: list[Shrink] = []
        """The requests that wait until the entries before `_cut_to` are deleted."""
        self._closing = False
        """Whether Close was taken from the queue. Nothing follows it."""
        self._thread = threading.Thread(target=self._run, name="konik-journal", daemon=True)

    # from the loop

    def start(self) -> None:
        self._thread.start()

    def ask(self, operation: Operation | Cut | Shrink) -> None:
        """Queue an operation after all earlier ones."""
        self._asked.put(operation)

    def close(self) -> None:
        """Stop the thread and close the file, once all queued operations are synced or the disk is full."""
        self._asked.put(Close())
        self._thread.join()
        self._environment.close()

    # on the thread

    def _run(self) -> None:
        try:
            while not self._closing or self._may_cut():
                operations: list[Operation] = []
                self._collect(operations, 0.0 if self._may_cut() else None)
                if operations or self._may_cut():
                    self._write_with_retries(operations)
                while self._shrinks and not self._may_cut():
                    self._environment = shrunk(self._environment)
                    self._post(self._shrinks.pop().done)
        except BaseException as error:
            self._fatal(error)

    def _collect(self, operations: list[Operation], seconds: float | None) -> None:
        """Move queued operations to `operations`. Waits up to `seconds` for the first one, or forever if None."""
        with contextlib.suppress(Empty):
            asked = self._asked.get(timeout=seconds)
            while True:
                match asked:
                    case Cut(to):
                        self._cut_to = max(self._cut_to, to)
                    case Shrink():
                        self._shrinks.append(asked)
                    case Close():
                        self._closing = True
                    case Write() if asked.reset:
                        self._cut_to = asked.entries[0].index
                        operations[:] = [it for it in operations if not isinstance(it, Write)]  # replaced by this one
                        operations.append(asked)
                    case _:
                        operations.append(asked)
                asked = self._asked.get_nowait()

    def _may_cut(self) -> bool:
        return self._extent.first < min(self._cut_to, self._extent.last)

    def _write_with_retries(self, operations: list[Operation]) -> None:
        reason, pause = None, self._limits.retry_seconds_min
        while (problem := self._attempt(operations)) is not None:
            if reason is None:
                self._post(partial(self._trouble, problem))
            reason = problem
            self._free_pages()
            self._pause(operations, pause)
            if self._closing:
                self._cut_to = self._extent.first
                return
            pause = min(2 * pause, self._limits.retry_seconds_max)
        if reason is not None:
            self._post(partial(self._trouble, None))
        numbers = [operation.number for operation in operations if isinstance(operation, Write)]
        if numbers:
            self._post(partial(self._synced, numbers[-1]))

    def _pause(self, operations: list[Operation], seconds: float) -> None:
        """Wait for `seconds`, and collect the operations that are queued meanwhile."""
        end = time.monotonic() + seconds
        while not self._closing and (left := end - time.monotonic()) > 0:
            self._collect(operations, left)

    def _free_pages(self) -> None:
        """Free pages of the full map by deleting compacted entries.

        This takes two transactions, because LMDB reuses a freed page only after the following transaction has
        committed.
        """
        if self._may_cut():
            self._attempt([])
            self._attempt([])

    def _attempt(self, operations: list[Operation]) -> str | None:
        """Write `operations` in one transaction. Returns None once it is synced.

        If the disk or the map is full, changes nothing and returns the reason.
        """
        while True:
            try:
                self._transact(operations)
                return None
            except lmdb.MapFullError:
                if not self._grow():
                    return f"the log has reached its limit of {self._limits.map_bytes_max} bytes"
            except lmdb.Error as error:
                path = self._environment.path()
                if not is_out_of_space(error, path, FREE_BYTES_MIN):
                    raise
                return f"the disk of {path} is full, free some space: {error}"
            finally:
                self.statistics.began = None

    def _grow(self) -> bool:
        size: int = self._environment.info()["map_size"]
        larger = min(2 * size, self._limits.map_bytes_max)
        if larger > size:
            self._environment.set_mapsize(larger)
        return larger > size

    def _transact(self, operations: list[Operation]) -> None:
        began = self.statistics.began = time.perf_counter()
        extent, entries = self._extent, 0
        with self._environment.begin(write=True) as transaction:
            for operation in operations:
                match operation:
                    case Write():
                        extent = layout.write(transaction, extent, operation)
                        entries += len(operation.entries)
                    case PutRecord(key, content):
                        transaction.put(key, seal(key, content))
                    case _:
                        assert_never(operation)
            extent = layout.cut(transaction, extent, self._cut_to, self._limits.cut_entries_max)
            if not operations:  # LMDB skips a transaction that changes nothing, and `_free_pages` needs it
                transaction.put(CUT, seal(CUT, entry_key(extent.first)))
        self._extent = extent
        self.statistics.syncs += 1
        self.statistics.entries += entries
        took = time.perf_counter() - began
        self.statistics.sync_seconds.observe(took)
        self.statistics.latest_seconds.append(took)
