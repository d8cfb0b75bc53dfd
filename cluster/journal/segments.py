"""Stores the log's tail as segments: immutable files of consecutive committed entries.

A segment is read in one piece, and deleting it frees its space at once. LMDB would read a page at a time, and never
shrinks. Safety does not depend on the tail, so a segment that cannot be written or read only shortens it.

Everything here may wait for the disk. The simulator runs `Segments` over its own `Files`.
"""

import os
import re
from bisect import bisect_right
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress
from math import inf
from pathlib import Path
from typing import Final, NamedTuple, Protocol

import msgpack
import structlog

from konik.cluster.files import advise_cache, sync_directory
from konik.cluster.journal.records import CorruptLog, seal, unseal
from konik.cluster.raft.log import Log
from konik.cluster.raft.messages import Entry

SEGMENT_BYTES: Final = 1 << 20
"""A segment takes entries until they reach this size."""

BLOCK_BYTES: Final = 4096
"""A file occupies whole blocks of this size."""

_NAME: Final = re.compile(r"(\d+)-(\d+)")

log = structlog.get_logger()


class Retention(NamedTuple):
    """The limits of the tail. The defaults keep everything."""

    seconds: float = inf
    size: float = inf
    pinned_size: float = inf
    """The only limit of the segments that a peer needs (`Core.pinned`). At least `size`."""


class Segment(NamedTuple):
    """A file with the entries after `base` up to `last`, and with the term of `base`."""

    base: int
    last: int
    size: int
    written_at: float

    @property
    def name(self) -> str:
        return f"{self.base}-{self.last}"


class Files(Protocol):
    """A directory of files. Every method may raise OSError."""

    def listing(self) -> list[tuple[str, int, float]]:
        """The name, size and modification time of each file."""

    def read(self, name: str) -> bytes: ...

    def write(self, name: str, content: bytes) -> None:
        """Creates a file atomically and durably."""

    def delete(self, name: str) -> None: ...


class Segments:
    """The segments of one replica. Invariant: each one's base is the last entry of the one before."""

    def __init__(
        self, files: Files, owner: bytes, wall: Callable[[], float], segment_bytes: int = SEGMENT_BYTES
    ) -> None:
        """The checksums cover `owner`, so that the files of another log count as damaged."""
        self._files, self._owner, self._wall, self._segment_bytes = files, owner, wall, segment_bytes
        self._segments = deque[Segment]()
        self._cached: Log | None = None
        """The segment that was read last. A leader needs it with each heartbeat while its peer's window is full."""
        self.size = 0
        """The disk space of all segments."""

    @property
    def oldest(self) -> Segment | None:
        return self._segments[0] if self._segments else None

    def open(self) -> None:
        """Finds the segments after the last gap, and deletes all other files. Only the newest one is read."""
        found = []
        with suppress(OSError):
            for name, size, written_at in self._files.listing():
                if match := _NAME.fullmatch(name):
                    found.append(Segment(int(match[1]), int(match[2]), _occupied(size), written_at))
                else:
                    self._delete(name)
        for segment in sorted(found):
            self._add(segment)
        if self._segments:
            self.read(self._segments[-1].base)

    def append(self, entries: Sequence[Entry], retention: Retention, pinned: int | None) -> None:
        """Stores the entries after the first one, which is their base. After a crash, some may be stored already."""
        source = Log(entries)
        base = max(source.base, self._segments[-1].last if self._segments else 0)
        while base < source.last:
            batch, _ = source.batch(base + 1, self._segment_bytes)
            content = seal(self._key(base), msgpack.packb([(base, source.term_at(base), b""), *batch]))
            segment = Segment(base, batch[-1].index, _occupied(len(content)), self._wall())
            self._add(segment)
            self.trim(retention, pinned)  # before the write, so that the tail never exceeds its limit
            if self._segments:
                try:
                    self._files.write(segment.name, content)
                except OSError as error:
                    log.warning("deleting the log's tail, because it cannot be written", reason=str(error))
                    self.clear()
                    return
            base = segment.last

    def read(self, after: int) -> Log | None:
        """Returns the first intact segment with entries after that index, or None."""
        while (place := bisect_right(self._segments, after, key=lambda each: each.last)) < len(self._segments):
            segment = self._segments[place]
            try:
                return self._load(segment)
            except (OSError, CorruptLog) as error:
                reason = "wrong checksum" if isinstance(error, CorruptLog) else str(error)
                log.warning("deleting the log's tail up to an unreadable segment", segment=segment.name, reason=reason)
                for _ in range(place + 1):
                    self._drop_oldest()
        return None

    def trim(self, retention: Retention, pinned: int | None) -> None:
        """Deletes the oldest segments until the rest is within `retention`. A peer needs the entries after `pinned`."""
        while (oldest := self.oldest) is not None:
            if pinned is not None and oldest.last > pinned:
                is_kept = self.size <= retention.pinned_size
            else:
                # A clock that was far ahead must not keep deleted values for longer.
                is_kept = self.size <= retention.size and abs(self._wall() - oldest.written_at) < retention.seconds
            if is_kept:
                return
            self._drop_oldest()

    def clear(self) -> None:
        while self._segments:
            self._drop_oldest()

    def _load(self, segment: Segment) -> Log:
        if self._cached is None or self._cached.base != segment.base:
            content = unseal(self._key(segment.base), self._files.read(segment.name))
            self._cached = Log([Entry(*fields) for fields in msgpack.unpackb(content, use_list=False)])
        return self._cached

    def _key(self, base: int) -> bytes:
        return self._owner + base.to_bytes(8, "big")

    def _add(self, segment: Segment) -> None:
        if self._segments and self._segments[-1].last != segment.base:
            self.clear()  # The entries before a gap would bring no reader up to date.
        self._segments.append(segment)
        self.size += segment.size

    def _drop_oldest(self) -> None:
        segment, self._cached = self._segments.popleft(), None
        self.size -= segment.size
        self._delete(segment.name)

    def _delete(self, name: str) -> None:
        with suppress(OSError):  # The next `open` finds a file that has stayed.
            self._files.delete(name)


class Directory:
    """`Files` in the file system. The directory is created with its first file."""

    def __init__(self, path: Path) -> None:
        self._path = path

    def listing(self) -> list[tuple[str, int, float]]:
        with os.scandir(self._path) as files:
            return [(file.name, file.stat().st_size, file.stat().st_mtime) for file in files]

    def read(self, name: str) -> bytes:
        with open(self._path / name, "rb") as file:
            content = file.read()
            _uncache(file.fileno())
        return content

    def write(self, name: str, content: bytes) -> None:
        if not self._path.exists():
            self._path.mkdir(mode=0o700)
            sync_directory(self._path.parent)
        unfinished = self._path / "unfinished"
        try:
            with open(os.open(unfinished, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as file:
                file.write(content)
                file.flush()
                os.fsync(file.fileno())
                _uncache(file.fileno())
            unfinished.replace(self._path / name)
        finally:
            unfinished.unlink(missing_ok=True)
        sync_directory(self._path)

    def delete(self, name: str) -> None:
        (self._path / name).unlink()


def _occupied(size: int) -> int:
    return -(-size // BLOCK_BYTES) * BLOCK_BYTES


def _uncache(descriptor: int) -> None:
    """Leaves the page cache to the state, which callers wait for."""
    advise_cache(descriptor, "DONTNEED")
