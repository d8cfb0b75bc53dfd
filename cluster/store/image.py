"""The image: the state on disk as of the last checkpoint, in one LMDB environment.

The event loop reads through one long-lived transaction, which is renewed after each commit. The state thread does all
writes and short scans. LMDB binds a write transaction to its thread, so each one lives within a single call.

The state thread has a long-lived read transaction too. Starting or ending a transaction writes to LMDB's mapped lock
file while holding the GIL, which would block the whole node if the disk stalls.
"""

import os
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing
from dataclasses import dataclass
from itertools import islice
from pathlib import Path
from typing import Any, NamedTuple

import lmdb
import msgpack

from konik.cluster import data_formats
from konik.cluster.store import copier
from konik.cluster.store.errors import CorruptState, StoreError, UnknownStateFormat
from konik.cluster.store.library_check import require_known_layout
from konik.cluster.store.pages import MetaPage, PageFile
from konik.cluster.store.seals import seal, unseal
from konik.cluster.store.state_checksum import MODULUS, pair_hash
from konik.statemachine.storage.keys import WF_RUN

DATA_FILE = "data.mdb"  # LMDB's name for it

LMDB_MAJOR = 0
"""New files get the format of LMDB 0.9, which `pages` reads, whatever the library's default is."""

FORMAT = 1
"""The layout of the checkpoint record. `data_formats` versions the keys and values."""

HEAD = b"\xff"
"""The key of the checkpoint record. It sorts after all keys of the state."""

MAP_BYTES = 1 << 30
"""The default size of the LMDB map. It grows when it is full."""

MEMBERS = "members"
"""The key in a checkpoint's `meta` that holds the membership at its index."""

_DATA_FORMAT = "format"
"""The key in the stored `meta` that names the data format. Release 0.1.0 (format 1) ignores it."""

TABLES = range(255)
"""First bytes that a key of the state may have."""

DAMAGE = lmdb.CorruptedError, lmdb.PageNotFoundError, lmdb.InvalidError, lmdb.PanicError
"""The errors by which LMDB itself reports a damaged page."""

SLICE_KEYS = 250
"""How many keys are written or verified between two pauses."""

PROGRESS_KEYS = 10_000

CACHED_VALUES_MAX, CACHED_VALUE_BYTES_MAX = 1_000, 256
"""The limits of the cache of verified values. Every command reads a few small ones, such as its principal.

The keys of runs are not cached, because each is read once and would only displace the others.
"""

PAGE_BYTES = os.sysconf("SC_PAGESIZE")
"""The page size of this machine, and of the files that it creates. For an existing file, see `Image.page_bytes`."""


@dataclass(frozen=True, slots=True)
class Checkpoint:
    """The checkpoint record, which identifies the state in an image. Both are written in one transaction."""

    cluster: bytes
    node: str
    index: int
    """The index of the last applied entry, or 0. A restart applies all later entries again, so the log must hold them.
    Never decreases within one image."""
    term: int
    """The term of that entry. A restart uses it to check that the stored log matches this state."""
    hash: int
    """The state checksum; see `state_checksum`."""
    meta: dict[str, bytes]
    """Other data that must change atomically with the state, such as the membership at `index`."""


Record = tuple[bytes, bytes]
"""A key, and its sealed value."""


class Usage(NamedTuple):
    """The size of an LMDB map, and of what is in it."""

    map_bytes: int  # how large the file can become before the map must grow
    used_bytes: int  # how much of it was ever used


class Pin:
    """Keeps LMDB from reusing the pages of one commit, so every later commit grows the file. Used on the event loop."""

    def __init__(self, transaction: lmdb.Transaction, held: "set[Pin]") -> None:
        self._transaction, self._held = transaction, held
        self.is_lost = False
        """Whether the map had to grow, which ends all transactions. The pages may have been overwritten since."""
        held.add(self)

    def release(self) -> None:
        if self in self._held:
            self._held.remove(self)
            self._transaction.abort()


class Image:
    """An open `state.lmdb`. Keys and values are those of the state; checksums are added and verified here."""

    def __init__(self, path: Path, map_bytes: int) -> None:
        """Open the directory `path`, which may be empty. Raises StoreError if LMDB cannot read it."""
        require_known_layout(DATA_FILE, LMDB_MAJOR)
        self.path, self.map_bytes = path, map_bytes
        self._open()
        self._pins: set[Pin] = set()
        self._generation = 0
        """How often the read transaction was replaced. A scan fails if this changes while it runs."""
        self.cached: dict[bytes, bytes | None] = {}
        """Recent results of `get`. Cleared when it is full, and when the read transaction is replaced."""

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

    def reopen(self) -> None:
        """Switch to a file with the same records that has replaced this one. No other thread may use the image."""
        self.close()
        self._open()

    def _begin_reading(self) -> None:
        self._read = self._environment.begin()
        self._cursor = self._read.cursor()
        self._slow_read = self._environment.begin()
        """The state thread's read transaction. It sees the same commit as the event loop's."""

    def _end_reading(self) -> None:
        self._generation += 1
        self.cached.clear()
        self._read.abort()
        self._slow_read.abort()

    def get(self, key: bytes) -> bytes | None:
        """The value under `key`, or None. Raises CorruptState if the record is damaged."""
        try:
            record = self._read.get(key)
        except DAMAGE as error:
            raise _corrupt(key, error) from error
        value = None if record is None else unseal(key, record)
        if not key.startswith(WF_RUN) and (value is None or len(value) <= CACHED_VALUE_BYTES_MAX):
            if len(self.cached) >= CACHED_VALUES_MAX:
                self.cached.clear()
            self.cached[key] = value
        return value

    def pairs(self, keys: list[bytes]) -> list[tuple[bytes, bytes]]:
        """Those of the keys that exist, with their values. Raises CorruptState."""
        try:
            found = zip(keys, map(self._read.get, keys), strict=True)
            return [(key, unseal(key, record)) for key, record in found if record is not None]
        except DAMAGE as error:
            raise _corrupt(keys[0], error) from error

    def holds(self, key: bytes) -> bool:
        """Whether there is a record under `key`, which is not verified."""
        try:
            return self._read.get(key) is not None
        except DAMAGE as error:
            raise _corrupt(key, error) from error

    def scan(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        """The pairs with start <= key < stop, ascending. The caller must be done with them before the next `renew`."""
        generation = self._generation
        try:
            with self._read.cursor() as cursor:
                if not cursor.set_range(start):
                    return
                for key, record in cursor:
                    if key >= stop:
                        return
                    yield key, unseal(key, record)
                    if self._generation != generation:
                        raise RuntimeError("a scan of the state continued after the read transaction was renewed")
        except DAMAGE as error:
            raise _corrupt(start, error) from error

    def scan_back(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        """The same pairs, descending."""
        generation = self._generation
        try:
            with self._read.cursor() as cursor:
                if not (cursor.prev() if cursor.set_range(stop) else cursor.last()):
                    return
                for key, record in cursor.iterprev():
                    if key < start:
                        return
                    yield key, unseal(key, record)
                    if self._generation != generation:
                        raise RuntimeError("a scan of the state continued after the read transaction was renewed")
        except DAMAGE as error:
            raise _corrupt(start, error) from error

    def has_in(self, start: bytes, stop: bytes) -> bool:
        """Whether there is a record with start <= key < stop, which is not verified."""
        return self.first_key(start) < stop

    def first_key(self, start: bytes) -> bytes:
        """The first key from `start` on, in any table, or HEAD. Its record is not verified."""
        try:
            key: bytes = self._cursor.key() if self._cursor.set_range(start) else HEAD
        except DAMAGE as error:
            raise _corrupt(start, error) from error
        if key < start:
            raise _corrupt(start, ValueError("keys are out of order"))
        return key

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
            raise _corrupt(start, error) from error
        if not found or found[-1][0] < start:
            raise _corrupt(start, ValueError("keys are out of order"))
        return found

    def record(self, key: bytes) -> bytes | None:
        """The sealed value under `key`, or None. Runs on the state thread."""
        record: bytes | None = self._slow_read.get(key)
        return record

    def checkpoint(self) -> Checkpoint | None:
        """The checkpoint record, or None if the image is empty. Raises CorruptState or StoreError."""
        record = self.get(HEAD)
        return None if record is None else _unpack(record)

    def names_format(self) -> bool:
        """Returns whether the checkpoint names its data format. Neither release of 0.1.0 wrote it."""
        record = self.get(HEAD)
        return record is not None and _DATA_FORMAT in msgpack.unpackb(record)[-1]

    def write(
        self, checkpoint: Checkpoint, pairs: Mapping[bytes, bytes | None], pause: Callable[[], None] = lambda: None
    ) -> None:
        """Write `pairs` (None deletes) and their checkpoint record in one synced transaction.

        Any thread may call this, one at a time. `pause` is called after every `SLICE_KEYS` keys. Keys are sorted only
        within a slice, because sorting 100,000 at once would hold the GIL for 100 ms.

        Raises lmdb.Error, in which case nothing has changed.
        """
        keys = list(pairs)
        with self._environment.begin(write=True) as transaction:
            for first in range(0, len(keys), SLICE_KEYS):
                for key in sorted(keys[first : first + SLICE_KEYS]):
                    value = pairs[key]
                    if value is None:
                        transaction.delete(key)
                    else:
                        transaction.put(key, seal(key, value))
                pause()
            transaction.put(HEAD, seal(HEAD, _pack(checkpoint)))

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
    def keys(self) -> int:
        """How many records there are, including the checkpoint record."""
        return int(self._environment.stat()["entries"])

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
        """Write a packed copy of the last commit to a file, as `copier.copy` does. Nothing may be written meanwhile."""
        with closing(self.open_pages()) as pages:
            copier.copy(pages, copier.CopyTarget(descriptor, str(self.path)))

    def recount(self, progress: Callable[[float], None] = lambda _: None) -> int:
        """Verify every record in the file's order, and compute the state checksum. Nothing may be written meanwhile.

        `progress` receives the share of the records that is done. Raises CorruptState.
        """
        total, keys = 0, self.keys
        with closing(self.open_pages()) as pages:
            for number, (key, record) in enumerate(pages.records(self.path)):
                total += 0 if key == HEAD else pair_hash(key, unseal(key, record))
                if number % PROGRESS_KEYS == 0:
                    progress(number / keys)
        return total % MODULUS

    def close(self) -> None:
        """Readers of pinned commits may continue if the file has been replaced, because it no longer changes."""
        for pin in list(self._pins):
            pin.release()
        self._end_reading()
        self._environment.close()


def _whole_pages(size: int) -> int:
    return -(-size // PAGE_BYTES) * PAGE_BYTES


def _corrupt(key: bytes, error: Exception) -> CorruptState:
    return CorruptState(f"the state is damaged at key {key!r:.200} and must be rebuilt: {error}")


def _pack(checkpoint: Checkpoint) -> bytes:
    of, total = checkpoint, checkpoint.hash.to_bytes(16, "big")
    meta = of.meta | {_DATA_FORMAT: data_formats.NAMED}
    packed: bytes = msgpack.packb((FORMAT, of.cluster, of.node, of.index, of.term, total, meta))
    return packed


def _unpack(packed: bytes) -> Checkpoint:
    version, *fields = msgpack.unpackb(packed)
    if version != FORMAT:
        raise UnknownStateFormat(data_formats.describe_unknown("the state", version))
    cluster, node, index, term, total, meta = fields
    if (named := meta.pop(_DATA_FORMAT, data_formats.NAMED)) != data_formats.NAMED:
        raise UnknownStateFormat(data_formats.describe_unknown("the state", named))
    return Checkpoint(cluster, node, index, term, int.from_bytes(total, "big"), meta)
