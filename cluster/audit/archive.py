"""Stores audit records on disk, in compressed blocks of a few hundred, in a separate LMDB environment.

The records are not part of the state, so that snapshots and backups stay small. All calls run on the state thread, one
at a time.
"""

import os
import zlib
from collections.abc import Iterable, Iterator
from pathlib import Path
from struct import Struct
from typing import NamedTuple

import lmdb

BLOCK_BYTES = 64 << 10
"""The size at which a block is closed. Searching one takes about a millisecond."""

MAP_BYTES = 1 << 30
"""The initial size of the map, which grows when it is full. It takes address space, not disk space."""

_KEY = Struct(">QQ")  # time and index of the block's last record; neither ever decreases


class ArchivedRecord(NamedTuple):
    """One record of log entry `entry`.

    `part` is a serialised AuditPart with only this record. Concatenated, such parts parse as one AuditPart with all
    records.
    """

    entry: int
    time_ms: int
    part: bytes


class Block(NamedTuple):
    """The records of one block as a serialised AuditPart, and the position from which to read the next block."""

    next: bytes
    records: bytes


class Archive:
    """The records of one replica. The oldest are deleted when the archive exceeds its size limit."""

    def __init__(self, path: Path, bytes_max: int) -> None:
        """Opens or creates the directory `path`. Raises lmdb.Error if LMDB cannot read it."""
        os.makedirs(path, mode=0o700, exist_ok=True)
        # Only one thread uses it. With a lock file, a reader could block the whole node: see `store.image`.
        self._environment = lmdb.open(str(path), map_size=MAP_BYTES, mode=0o600, lock=False)
        self._bytes_max = bytes_max
        with self._environment.begin() as transaction, transaction.cursor() as cursor:
            self.last = _KEY.unpack(cursor.key())[1] if cursor.last() else 0
            """The index of the last entry that has a record. All records of that entry are stored."""

    def write(self, records: Iterable[ArchivedRecord]) -> None:
        """Appends the records of whole entries, in log order. They are durable when this returns.

        Records that are already stored are skipped, because entries are applied again after a crash. Raises lmdb.Error,
        in which case nothing has changed.
        """
        new = [record for record in records if record.entry > self.last]
        if not new:
            return
        compressed = [(key, zlib.compress(block)) for key, block in blocks(new)]
        while True:
            try:
                self._add(compressed)
                break
            except lmdb.MapFullError:
                self._environment.set_mapsize(2 * self._environment.info()["map_size"])
        self.last = new[-1].entry

    def _add(self, compressed: list[tuple[bytes, bytes]]) -> None:
        stat = self._environment.stat()
        used = (stat["branch_pages"] + stat["leaf_pages"] + stat["overflow_pages"]) * stat["psize"]
        excess = used + sum(len(block) for _, block in compressed) - self._bytes_max
        with self._environment.begin(write=True) as transaction, transaction.cursor() as cursor:
            while excess > 0 and cursor.first():
                excess -= len(cursor.value())
                cursor.delete()
            for key, block in compressed:
                transaction.put(key, block)

    def read(self, place: bytes) -> Block | None:
        """Returns the first block at or after `place`. Raises zlib.error if it is damaged."""
        with self._environment.begin() as transaction, transaction.cursor() as cursor:
            if not cursor.set_range(place):
                return None
            return Block(cursor.key() + b"\0", zlib.decompress(cursor.value()))

    def close(self) -> None:
        self._environment.close()


def place_of(time_ms: int) -> bytes:
    """Returns the position of the first block that can hold records of that time or later."""
    return _KEY.pack(max(time_ms, 0), 0)


def blocks(records: Iterable[ArchivedRecord]) -> Iterator[tuple[bytes, bytes]]:
    """Groups records into blocks and yields each with its key. The records of one entry share a block."""
    parts: list[bytes] = []
    size, last = 0, None
    for record in records:
        if last is not None and size >= BLOCK_BYTES and record.entry != last.entry:
            yield _KEY.pack(last.time_ms, last.entry), b"".join(parts)
            parts, size = [], 0
        parts.append(record.part)
        size += len(record.part)
        last = record
    if last is not None:
        yield _KEY.pack(last.time_ms, last.entry), b"".join(parts)
