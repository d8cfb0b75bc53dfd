"""Rewrites the state's file without its free space, while the replica serves.

LMDB reuses the pages of deleted keys, but never shrinks its file. A copy of its pages, as for a snapshot, keeps the
half-empty ones. A compaction therefore copies the records, whose pages it prefetches in the background. It does so
however little that frees, because only a new file is certain to hold no deleted data.

1. It reads all records, to compute the size of the copy, and stops if that does not fit on the disk.
2. It appends the records to a new file in key order, which fills every page. Each slice is one job of the state thread,
   so checkpoints continue in between. The next slice first repeats their changes to the keys that are already copied.
3. The job of the last slice renames the copy over the state's file. Both hold the same checkpoint, so a crash at any
   point leaves a valid state, and the next start deletes an unfinished copy.
"""

import math
import os
import shutil
import time
from collections.abc import Callable, Collection
from enum import Enum, auto
from pathlib import Path
from typing import BinaryIO, Final

import lmdb

from konik.cluster.files import remove_directories, sync_directory
from konik.cluster.store.checkpoint import PAUSE_SECONDS
from konik.cluster.store.checkpoint_record import HEAD
from konik.cluster.store.copy_file import SPARE_BYTES
from konik.cluster.store.errors import CorruptState
from konik.cluster.store.image import DATA_FILE, LMDB_MAJOR, MAP_BYTES, PAGE_BYTES
from konik.cluster.store.prefetch import prefetch
from konik.cluster.store.scrubber import POSITION_FILE
from konik.cluster.store.seals import Record
from konik.cluster.store.store import Store
from konik.cluster.store.thread import Job, StateThread

SLICE_RECORDS_MAX: Final = 5_000
SLICE_BYTES_MAX: Final = 4 << 20
"""The limits of one job. A checkpoint that becomes due waits for it."""

_PAGE_HEADER_BYTES: Final = 16
_NODE_BYTES: Final = 10
"""What LMDB adds to a key: a header, and a pointer to it."""
_PAGE_NUMBER_BYTES: Final = 8
_PAGE_CAPACITY: Final = PAGE_BYTES - _PAGE_HEADER_BYTES
_BOOKKEEPING_PAGES: Final = 32
"""The meta pages, the list of free pages, and the pages that the last two transactions have freed."""


class Phase(Enum):
    MEASURING = auto()
    COPYING = auto()
    DONE = auto()
    FAILED = auto()


class CompactionRefused(Exception):
    """The compaction cannot continue, and the state is unchanged. The message says why."""


class Compaction:
    """One compaction of a store, which starts at once. Its attributes show the progress."""

    def __init__(
        self, store: Store, thread: StateThread, fatal: Callable[[BaseException], None], spare_bytes: int = SPARE_BYTES
    ) -> None:
        """`fatal` is called if the state is damaged, or if it is unknown which file holds it. The process must exit.

        The copy must leave `spare_bytes` free on the disk.
        """
        self._spare_bytes = spare_bytes
        assert not store.is_compacting, "only one compaction may run at a time"
        self._store, self._image, self._thread, self._fatal = store, store.image, thread, fatal
        self._file, self._directory = store.image.path / DATA_FILE, compacting_directory(store.image.path)
        self.phase = Phase.MEASURING
        self.keys_read, self.keys = 0, store.image.record_count
        """The progress of the current phase, in records. The state changes meanwhile, so the total is approximate."""
        self.bytes_before = self.bytes_after = store.image.usage().used_bytes
        self.reason = ""
        """Why it has failed."""
        self._size = _CopySize()
        self._cursor = b"\0"
        """The current phase has read all keys before this one."""
        self._prefetched = b""
        """The pages of the keys before this one have been loaded."""
        self._is_cancelled = False
        self._changed: set[bytes] = set()
        """The keys of the records that checkpoints have changed since the last slice. Used on the state thread."""
        self._old_file: BinaryIO | None = None
        """Set just before the rename. Deleting a large file is slow, so a background thread closes it last."""
        store.is_compacting = True
        self._image.on_written = self._changed.update
        self._submit_slice(self._measure_slice, self._on_measured)

    # -- on the event loop ------------------------------------------------------------------------------------------

    def cancel(self) -> None:
        """Makes the compaction fail before its next slice, and deletes its copy."""
        self._is_cancelled = True

    def _submit_slice(self, run: Callable[[], bool], done: Callable[[bool], None]) -> None:
        def on_prefetched(end: bytes) -> None:
            self._prefetched = end
            self._submit(run, done)

        if self._cursor < self._prefetched:
            self._submit(run, done)
        else:
            prefetch(self._store, self._thread, self._cursor, on_prefetched)

    def _submit[T](self, run: Callable[[], T], done: Callable[[T], None]) -> None:
        self._thread.submit(Job(run, done, self._on_failed, self._check))

    def _check(self) -> None:
        if self._is_cancelled:
            raise CompactionRefused("it was cancelled")
        if self._store.image is not self._image:
            raise CompactionRefused("a snapshot has replaced the state; try again")

    def _on_measured(self, is_complete: bool) -> None:
        if not is_complete:
            self._submit_slice(self._measure_slice, self._on_measured)
        else:
            self.phase, self.keys, self.keys_read, self._cursor = Phase.COPYING, self.keys_read, 0, b"\0"
            self._prefetched = b""
            self._submit(self._begin_copy, lambda _: self._on_copied(False))

    def _on_copied(self, is_complete: bool) -> None:
        if not is_complete:
            self._submit_slice(self._copy_slice, self._on_copied)
            return
        self._image.reopen()
        self.bytes_after = self._image.usage().used_bytes
        self._finish(Phase.DONE)

    def _on_failed(self, error: BaseException) -> None:
        if isinstance(error, CorruptState) or self._old_file is not None:
            self._fatal(error)
        else:
            self.reason = str(error) or repr(error)
            self._finish(Phase.FAILED)

    def _finish(self, phase: Phase) -> None:
        def on_cleaned_up(_: object) -> None:
            self.phase = phase
            self._store.is_compacting = False

        self._image.on_written = lambda keys: None
        self._thread.submit_background(Job(self._clean_up, on_cleaned_up, on_cleaned_up))

    # -- on the state thread, where the image stays at one checkpoint during a job ------------------------------------

    def _read_slice(self) -> list[Record]:
        """Returns the next records. The checkpoint record is the last of all."""
        records = self._image.records(self._cursor, SLICE_RECORDS_MAX, SLICE_BYTES_MAX, _pause, self._prefetched)
        self._cursor = records[-1][0] + b"\0"
        self.keys_read += len(records)
        return records

    def _measure_slice(self) -> bool:
        self._changed.clear()
        records = self._read_slice()
        self._size.add(records)
        return records[-1][0] == HEAD

    def _begin_copy(self) -> None:
        remove_unfinished(self._image.path)
        needed, free = self._size.bytes + self._spare_bytes, shutil.disk_usage(self._file).free
        if free < needed:
            raise CompactionRefused(
                f"it needs {_mib(needed)} of free disk space, which is {_mib(needed - free)} more than there is, and "
                f"would then free {_mib(max(0, self.bytes_before - self._size.bytes))}; delete more runs or other "
                "files, or enlarge the disk"
            )
        self._directory.mkdir(mode=0o700)

    def _copy_slice(self) -> bool:
        if shutil.disk_usage(self._file).free < self._spare_bytes // 2:
            raise CompactionRefused("the disk has filled up during the copy; delete more runs or other files")
        changed = sorted(key for key in self._changed if key < self._cursor)
        self._changed.clear()
        records, map_bytes = self._read_slice(), MAP_BYTES + 4 * self._image.usage().used_bytes
        # Without `meminit`, the unused part of a page would hold old memory of this process, such as deleted values.
        with lmdb.open(
            str(self._directory), map_size=map_bytes, lock=False, meminit=True, lib_version=LMDB_MAJOR
        ) as copy:
            with copy.begin(write=True) as transaction:
                self._repeat(changed, transaction)
                transaction.cursor().putmulti(records, append=True)
            copied = copy.stat()["entries"]
        if records[-1][0] != HEAD:
            return False
        if copied != (stored := self._image.record_count):
            raise CompactionRefused(f"internal error: the copy has {copied} records, and the state {stored}")
        self._old_file = self._file.open("rb")
        os.replace(self._directory / DATA_FILE, self._file)
        sync_directory(self._image.path)
        return True

    def _repeat(self, changed: list[bytes], transaction: lmdb.Transaction) -> None:
        for key in changed:
            if (record := self._image.record(key)) is None:
                transaction.delete(key)
            else:
                transaction.put(key, record)

    def _clean_up(self) -> None:
        if self._old_file is not None:
            self._old_file.close()
            # The scrubber's position may be a deleted key, and every record has just been verified.
            self._store.scrubbed = b"\0"
            (self._image.path / POSITION_FILE).unlink(missing_ok=True)
        remove_unfinished(self._image.path)


class _CopySize:
    """Computes the size of an LMDB file to which records are appended in order, and errs on the large side."""

    def __init__(self) -> None:
        self._pages = _BOOKKEEPING_PAGES
        self._left = 0
        """The free bytes of the last leaf page."""
        self._branch_bytes = 0

    @property
    def bytes(self) -> int:
        return self._pages * PAGE_BYTES + 2 * self._branch_bytes

    def add(self, records: Collection[Record]) -> None:
        for key, record in records:
            size = _NODE_BYTES + len(key) + len(record)
            if size > _PAGE_CAPACITY // 2:  # The value gets pages of its own.
                self._pages += -(-(_PAGE_HEADER_BYTES + len(record)) // PAGE_BYTES)
                size = _NODE_BYTES + len(key) + _PAGE_NUMBER_BYTES
            size += size % 2
            if size > self._left:
                self._pages, self._left = self._pages + 1, _PAGE_CAPACITY
                self._branch_bytes += _NODE_BYTES + len(key)
            self._left -= size


def compacting_directory(state: Path) -> Path:
    """The directory of the copy that will replace the file in `state`."""
    return state.with_name(state.name + ".compacting")


def remove_unfinished(state: Path) -> None:
    """Removes the copy of a compaction that is not running."""
    remove_directories(compacting_directory(state))


def _pause() -> None:
    time.sleep(PAUSE_SECONDS)


def _mib(size: int) -> str:
    return f"{math.ceil(size / 2**20):,} MiB"
