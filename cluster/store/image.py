"""The image: the state on disk as of the last checkpoint, in one LMDB environment.

The event loop reads through one long-lived transaction, which is renewed after each commit. The state thread does all
writes and short scans. LMDB binds a write transaction to its thread, so each one lives within a single call.

The state thread has a long-lived read transaction too. Starting or ending a transaction writes to LMDB's mapped lock
file while holding the GIL, which would block the whole node if the disk stalls.
"""

import os
from bisect import bisect_left
from collections.abc import Callable, Collection, Iterator
from contextlib import closing, contextmanager, suppress
from itertools import islice, starmap
from pathlib import Path
from typing import Any, NamedTuple

import lmdb

from konik.cluster.config.resources import DEFAULT_MEMORY
from konik.cluster.store import checkpoint_record, copier
from konik.cluster.store.block_cache import BlockCache
from konik.cluster.store.blocks import BlockCodec, OpenedBlock
from konik.cluster.store.checkpoint_record import HEAD, Checkpoint, Layout
from konik.cluster.store.errors import StoreError, damaged_at
from konik.cluster.store.library_check import require_known_layout
from konik.cluster.store.overlay import Pair
from konik.cluster.store.pages import MetaPage, PageFile
from konik.cluster.store.seals import Record, unseal
from konik.cluster.store.state_checksum import MODULUS, pair_hash
from konik.cluster.store.writer import SLICE_KEYS, Changes, StateWriter
from konik.statemachine.storage.keys import WF_RUN

DATA_FILE = "data.mdb"  # LMDB's name for it

LMDB_MAJOR = 0
"""New files get the format of LMDB 0.9, which `pages` reads, whatever the library's default is."""

MAP_BYTES = 1 << 30
"""The default size of the LMDB map. It grows when it is full."""

TABLES = range(255)
"""First bytes that a key of the state may have."""

DAMAGE = lmdb.CorruptedError, lmdb.PageNotFoundError, lmdb.InvalidError, lmdb.PanicError
"""The errors by which LMDB itself reports a damaged page."""

PROGRESS_RECORDS = 1_000

CACHED_VALUES_MAX, CACHED_VALUE_BYTES_MAX = 1_000, 256
"""The limits of the cache of verified values. Every command reads a few small ones, such as its principal.

The keys of runs are not cached, because each is read once and would only displace the others.
"""

PAGE_BYTES = os.sysconf("SC_PAGESIZE")
"""The page size of this machine, and of the files that it creates. For an existing file, see `Image.page_bytes`."""


type Cursor = lmdb.Cursor[bytes]


class Usage(NamedTuple):
    """The size of an LMDB map, and of what is in it."""

    map_bytes: int  # how large the file can become before the map must grow
    used_bytes: int  # how much of it was ever used


class Pin:
    """Keeps LMDB from reusing the pages of one commit, so every later commit grows the file. Used on the event loop."""

    def __init__(self, transaction: lmdb.Transaction, held: set[Pin]) -> None:
        self._transaction, self._held = transaction, held
        self.is_lost = False
        """Whether the map had to grow, which ends all transactions. The pages may have been overwritten since."""
        held.add(self)

    def release(self) -> None:
        if self in self._held:
            self._held.remove(self)
            self._transaction.abort()


class Image:
    """An open `state.lmdb`. Keys and values are those of the state, whether they are stored plain or in blocks."""

    def __init__(self, path: Path, map_bytes: int, cache_bytes: int = DEFAULT_MEMORY.blocks) -> None:
        """Open the directory `path`, which may be empty. Raises StoreError if it cannot be read."""
        require_known_layout(DATA_FILE, LMDB_MAJOR)
        self.path, self.map_bytes = path, map_bytes
        self._pins: set[Pin] = set()
        self._generation = 0
        """How often the read transaction was replaced. A scan fails if this changes while it runs."""
        self.cached: dict[bytes, bytes | None] = {}
        """Recent results of `get`. Cleared when it is full, and when the read transaction is replaced."""
        self.cache = BlockCache(cache_bytes)
        """Cleared when the read transaction is replaced."""
        self.on_written: Callable[[Collection[bytes]], None] = lambda keys: None
        """Receives the keys of the records that a commit has changed, on the thread that has written them."""
        self._open()

    def _open(self) -> None:
        try:
            size = _whole_pages(self.map_bytes)
            new: dict[str, Any] = {} if (self.path / DATA_FILE).exists() else {"lib_version": LMDB_MAJOR}
            self._environment = lmdb.open(str(self.path), map_size=size, readahead=False, meminit=False, **new)
            self.page_bytes: int = self._environment.stat()["psize"]
            """The page size of the machine that created the file. Snapshots and backups keep it."""
            self._begin_reading()
        except lmdb.Error as error:
            raise StoreError(f"{self.path} cannot be opened: {error}") from error
        except StoreError:
            self._environment.close()
            raise

    def reopen(self) -> None:
        """Switch to a file with the same records that has replaced this one. No other thread may use the image."""
        self.close()
        self._open()

    def _begin_reading(self) -> None:
        self._read = self._environment.begin()
        self._cursor = self._read.cursor()
        self._slow_read = self._environment.begin()
        """The state thread's read transaction. It sees the same commit as the event loop's."""
        try:
            record = self._read.get(HEAD)
        except DAMAGE as error:
            raise damaged_at(HEAD, error) from error
        self._head = None if record is None else unseal(HEAD, record)
        self.layout = Layout() if self._head is None else checkpoint_record.decode(self._head)[1]
        """That of the commit which reads see."""

    def _end_reading(self) -> None:
        self._generation += 1
        self.cached.clear()
        self.cache.clear()
        self._read.abort()
        self._slow_read.abort()

    # Reading, on the event loop. Each method raises CorruptState if it meets a damaged record.

    def get(self, key: bytes) -> bytes | None:
        """The value under `key`, or None."""
        value = self._find(key)
        if not key.startswith(WF_RUN) and (value is None or len(value) <= CACHED_VALUE_BYTES_MAX):
            if len(self.cached) >= CACHED_VALUES_MAX:
                self.cached.clear()
            self.cached[key] = value
        return value

    def _find(self, key: bytes) -> bytes | None:
        try:
            if key < self.layout.frontiers[key[0]]:
                block = self._block_from(key)
                return None if block is None else block.get(key)
            record = self._read.get(key)
        except DAMAGE as error:
            raise damaged_at(key, error) from error
        return None if record is None else unseal(key, record)

    def _block_from(self, key: bytes) -> OpenedBlock | None:
        """The table's first block that ends at or after `key`, which is the only one that can hold it."""
        last = self._seek(key)
        return self._block(last, self._cursor) if last < self.layout.frontiers[key[0]] else None

    def _seek(self, start: bytes) -> bytes:
        """Move the cursor to the first record from `start` on, and return its key."""
        found: bytes = self._cursor.key() if self._cursor.set_range(start) else HEAD
        if found < start:
            raise damaged_at(start, "keys are out of order")
        return found

    def _block(self, last: bytes, cursor: Cursor) -> OpenedBlock:
        return self.cache.blocks.get(last) or self.cache.open(last, cursor.value())

    def pairs(self, keys: list[bytes]) -> list[Pair]:
        """Those of the keys that exist, with their values. Neighbouring keys share the search for their block."""
        found, frontiers, block = [], self.layout.frontiers, None
        try:
            for key in sorted(keys):
                if key >= frontiers[key[0]]:
                    value = self._find(key)
                else:
                    if block is None or key > block.keys[-1]:
                        block = self._block_from(key)
                    value = None if block is None else block.get(key)
                if value is not None:
                    found.append((key, value))
        except DAMAGE as error:
            raise damaged_at(keys[0], error) from error
        return found

    def holds(self, key: bytes) -> bool:
        """Whether `key` exists. A plain record is not verified."""
        if key < self.layout.frontiers[key[0]]:
            return self._find(key) is not None
        try:
            return self._read.get(key) is not None
        except DAMAGE as error:
            raise damaged_at(key, error) from error

    def scan(self, start: bytes, stop: bytes) -> Iterator[Pair]:
        """The pairs with start <= key < stop, ascending. Both must be in one table.

        The caller must be done with them before the next `renew`.
        """
        return self._scan(self._ascend, start, stop)

    def scan_back(self, start: bytes, stop: bytes) -> Iterator[Pair]:
        """The same pairs, descending."""
        return self._scan(self._descend, start, stop)

    def _scan(
        self, walk: Callable[[Cursor, bytes, bytes], Iterator[Pair]], start: bytes, stop: bytes
    ) -> Iterator[Pair]:
        generation = self._generation
        try:
            with self._read.cursor() as cursor:
                for pair in walk(cursor, start, stop):
                    yield pair
                    if self._generation != generation:
                        raise RuntimeError("a scan of the state continued after the read transaction was renewed")
        except DAMAGE as error:
            raise damaged_at(start, error) from error

    def _ascend(self, cursor: Cursor, start: bytes, stop: bytes) -> Iterator[Pair]:
        frontier = self.layout.frontiers[start[0]]
        for last in cursor.iternext(values=False) if cursor.set_range(start) else ():
            if last < frontier:
                keys, values = self._block(last, cursor)
                found = slice(bisect_left(keys, start), bisect_left(keys, stop))
                yield from zip(keys[found], values[found], strict=True)
            elif last < stop:
                yield last, unseal(last, cursor.value())
            if last >= stop:
                return

    def _descend(self, cursor: Cursor, start: bytes, stop: bytes) -> Iterator[Pair]:
        frontier = self.layout.frontiers[start[0]]
        for last in cursor.iterprev(values=False) if cursor.set_range(stop) or cursor.last() else ():
            if last < start:
                return
            if last < frontier:
                keys, values = self._block(last, cursor)
                found = slice(bisect_left(keys, start), bisect_left(keys, stop))
                yield from zip(reversed(keys[found]), reversed(values[found]), strict=True)
            elif last < stop:
                yield last, unseal(last, cursor.value())

    def has_in(self, start: bytes, stop: bytes) -> bool:
        """Whether there is a key with start <= key < stop, both in one table."""
        return self.first_key(start) < stop

    def first_key(self, start: bytes) -> bytes:
        """The first key from `start` on in its table, or else the next table's byte. A plain record is not verified."""
        try:
            if (last := self._seek(start)) >= self.layout.frontiers[start[0]]:
                return min(last, bytes([start[0] + 1]))
            keys = self._block(last, self._cursor).keys
        except DAMAGE as error:
            raise damaged_at(start, error) from error
        return keys[bisect_left(keys, start)]

    # Records, without opening blocks

    def records(
        self, start: bytes, count_max: int, bytes_max: int, pause: Callable[[], None], last: bytes = HEAD
    ) -> list[Record]:
        """The verified records from `start` on, up to a limit or the key `last`. Runs on the state thread."""
        found: list[Record] = []
        try:
            with self._slow_read.cursor() as cursor:
                for key, record in islice(cursor, count_max) if cursor.set_range(start) else ():
                    bytes_max -= len(unseal(key, record))
                    found.append((key, record))
                    if bytes_max <= 0 or key >= last:
                        break
                    if len(found) % SLICE_KEYS == 0:
                        pause()
        except DAMAGE as error:
            raise damaged_at(start, error) from error
        if not found or found[-1][0] < start:
            raise damaged_at(start, "keys are out of order")
        return found

    def record(self, key: bytes) -> bytes | None:
        """The record under `key`, or None. Runs on the state thread."""
        record: bytes | None = self._slow_read.get(key)
        return record

    # The checkpoint record, and writing

    def checkpoint(self) -> Checkpoint | None:
        """The checkpoint record, or None if the image is empty."""
        return None if self._head is None else checkpoint_record.decode(self._head)[0]

    def names_format(self) -> bool:
        """Returns whether the checkpoint names its data format. Neither release of 0.1.0 wrote it."""
        return self._head is not None and checkpoint_record.names_data_format(self._head)

    def write(self, checkpoint: Checkpoint, changes: Changes, pause: Callable[[], None] = lambda: None) -> None:
        """Write `changes` and their checkpoint record in one synced transaction.

        Any thread may call this, one at a time. `pause` is called after about each millisecond of work.
        Raises lmdb.Error or CorruptState, in which case nothing has changed.
        """
        with self._writing(pause) as writer:
            writer.write(checkpoint, changes)

    def reserve_and_write(
        self, checkpoint: Checkpoint, changes: Changes, pause: Callable[[], None] = lambda: None
    ) -> None:
        """`write` for an image that no other thread uses. The map gets enough for a copy of every page."""
        added = sum(len(key) + len(value or b"") for key, value in changes.items())
        self.reserve(2 * self.usage().used_bytes + 4 * added + 128 * len(changes) + 64 * self.page_bytes)
        self.write(checkpoint, changes, pause)

    def pack(self, records_max: int, bytes_max: int, pause: Callable[[], None]) -> None:
        """Move the next plain records into blocks. The state stays the same. Otherwise like `write`."""
        with self._writing(pause) as writer:
            writer.pack(records_max, bytes_max)

    @contextmanager
    def _writing(self, pause: Callable[[], None]) -> Iterator[StateWriter]:
        with self._environment.begin(write=True) as transaction:
            writer = StateWriter(transaction, pause)
            yield writer
            writer.finish()
        self.on_written(writer.touched)
        if writer.layout.has_blocks:
            # LMDB reuses a page only two commits after it was freed. With this commit, which changes nothing, the
            # next checkpoint can reuse the pages of the blocks that were just replaced.
            with suppress(lmdb.Error), self._environment.begin(write=True) as transaction:
                StateWriter(transaction, pause).finish()

    def renew(self) -> None:
        """Let reads see the last commit, so that LMDB can reuse the pages that only the previous one needed.

        No other thread may use the image meanwhile.
        """
        self._end_reading()
        self._begin_reading()

    def reserve(self, bytes_needed: int) -> None:
        """Grow the map if `bytes_needed` more do not fit. The map takes address space, not memory or disk.

        No other thread may use the image meanwhile. Raises lmdb.Error if the system refuses.
        """
        usage = self.usage()
        if usage.used_bytes + bytes_needed <= usage.map_bytes:
            return
        for pin in list(self._pins):  # A checkpoint never waits for a copy.
            pin.is_lost = True
            pin.release()
        self._end_reading()
        try:
            self._environment.set_mapsize(_whole_pages(max(2 * usage.map_bytes, usage.used_bytes + 2 * bytes_needed)))
        finally:
            self._begin_reading()

    def usage(self) -> Usage:
        """How large the map is, and how much of it was used."""
        info = self._environment.info()
        return Usage(info["map_size"], (info["last_pgno"] + 1) * self.page_bytes)

    @property
    def occupied_bytes(self) -> int:
        """The size of the pages that hold records, which is also that of a `copy`. All others are free for reuse."""
        pages = self._environment.stat()
        return int(pages["branch_pages"] + pages["leaf_pages"] + pages["overflow_pages"]) * self.page_bytes

    @property
    def record_count(self) -> int:
        """How many records there are, including the checkpoint record."""
        return int(self._environment.stat()["entries"])

    @property
    def keys(self) -> int:
        """How many keys there are, including that of the checkpoint record."""
        return self.record_count + self.layout.inner_keys

    @property
    def is_pinned(self) -> bool:
        return bool(self._pins)

    def pin(self) -> Pin:
        """Pin the last commit, after growing the map so that the file can double. Otherwise like `reserve`."""
        if not self._pins:
            self.reserve(2 * self.usage().used_bytes + self.map_bytes // 2)
        return Pin(self._environment.begin(), self._pins)

    def open_pages(self) -> PageFile:
        """Open the pages of the last commit. Runs on the state thread. The caller closes them."""
        with (self.path / DATA_FILE).open("rb") as file:
            commit = MetaPage.latest(file.fileno())
            return PageFile(os.dup(file.fileno()), commit)

    def copy(self, descriptor: int) -> None:
        """Write a copy of the last commit to a file, as `copier.copy` does. Nothing may be written meanwhile."""
        with closing(self.open_pages()) as pages:
            copier.copy(pages, copier.CopyTarget(descriptor, str(self.path)))

    def recount(self, progress: Callable[[float], None] = lambda _: None) -> int:
        """Verify every record in the file's order, and compute the state checksum. Nothing may be written meanwhile.

        `progress` receives the share of the records that is done. Raises CorruptState.
        """
        total, count, codec = 0, self.record_count, BlockCodec()
        with closing(self.open_pages()) as pages:
            for number, (key, record) in enumerate(pages.records(self.path)):
                if key < self.layout.frontiers[key[0]]:
                    total += sum(starmap(pair_hash, zip(*codec.open(key, record), strict=True)))
                elif key != HEAD:
                    total += pair_hash(key, unseal(key, record))
                if number % PROGRESS_RECORDS == 0:
                    progress(number / count)
        return total % MODULUS

    def close(self) -> None:
        """Readers of pinned commits may continue if the file has been replaced, because it no longer changes."""
        for pin in list(self._pins):
            pin.release()
        self._end_reading()
        self._environment.close()


def _whole_pages(size: int) -> int:
    return -(-size // PAGE_BYTES) * PAGE_BYTES
