"""An ordered set of keys that sorts lazily.

Writes are far more frequent than scans, and most tables are never scanned between two checkpoints. A new key therefore
waits in a set until a read needs its order. The usual read is a search for one key, which takes two bisections here,
and several times as long with the iterators of `sortedcontainers`.
"""

import re
from bisect import bisect_left, bisect_right, insort
from collections.abc import Iterator
from itertools import chain, islice

from konik.statemachine.storage.keys import PART_THREAD_SET, PART_UNCLAIMED_EVENT

SORTED_AT_ONCE_MAX = 1_000
"""How many keys outside of its range a read may sort as well. It keeps reads short after many writes."""

CHUNK_KEYS = 256
"""A chunk is split at twice this length, so that an insertion moves little memory."""

COPIED_KEYS_MAX = 16
"""How many keys a scan takes from a chunk at once."""

_searched_part = re.compile(rb"[^\0]*+\0[^\0]*+\0[%b]" % re.escape(PART_UNCLAIMED_EVENT + PART_THREAD_SET)).match
"""Matches the table with the tenant, a run's id, and a part that steps search."""


class TableKeys:
    """The keys of one table. All ranges are start <= key < stop. A scan may or may not see later changes."""

    __slots__ = ("waiting", "_bounds", "_chunks")

    def __init__(self) -> None:
        self.waiting: set[bytes] = set()
        """The keys that are in no chunk yet. The owner adds new keys here."""
        self._chunks: list[list[bytes]] = [[]]
        """The sorted keys. A chunk is empty only if it is the only one."""
        self._bounds: list[bytes] = []
        """Separates the chunks: `_chunks[n][-1] < _bounds[n] <= _chunks[n + 1][0]`."""

    def remove(self, key: bytes) -> None:
        """Removes a key that is in the set."""
        if key in self.waiting:
            self.waiting.remove(key)
            return
        chunk = self._chunks[number := bisect_right(self._bounds, key)]
        removed = chunk.pop(bisect_left(chunk, key))
        assert removed == key, f"{key!r:.200} is not in the set"
        if not chunk and self._bounds:
            del self._chunks[number], self._bounds[max(0, number - 1)]

    def first(self, start: bytes, stop: bytes) -> bytes:
        """Returns the first key of the range, or `stop` if it is empty."""
        if self.waiting:
            self._sort(start, stop)
        chunk = self._chunks[number := bisect_right(self._bounds, start)]
        if chunk and start <= chunk[-1]:
            key = chunk[bisect_left(chunk, start)]
        elif number < len(self._bounds):
            key = self._chunks[number + 1][0]
        else:
            return stop
        return key if key < stop else stop

    def scan(self, start: bytes, stop: bytes) -> Iterator[bytes]:
        if self.waiting:
            self._sort(start, stop)
        while start < stop:
            chunk = self._chunks[number := bisect_right(self._bounds, start)]
            position = bisect_left(chunk, start)
            end = position + COPIED_KEYS_MAX
            start = chunk[end] if end < len(chunk) else self._bounds[number] if number < len(self._bounds) else stop
            yield from chunk[position : bisect_left(chunk, stop, position, min(end, len(chunk)))]

    def scan_back(self, start: bytes, stop: bytes) -> Iterator[bytes]:
        if self.waiting:
            self._sort(start, stop)
        while start < stop:
            chunk = self._chunks[number := bisect_left(self._bounds, stop)]
            keys = chunk[bisect_left(chunk, start) : bisect_left(chunk, stop)]
            stop = self._bounds[number - 1] if number else start
            yield from reversed(keys)

    def _sort(self, start: bytes, stop: bytes) -> None:
        """Moves at least the waiting keys of the range to the chunks."""
        moved, chunks, bounds = self.waiting, self._chunks, self._bounds
        if len(moved) <= SORTED_AT_ONCE_MAX:
            self.waiting = set()
        else:
            moved = {*islice(moved, SORTED_AT_ONCE_MAX), *(key for key in moved if start <= key < stop)}
            self.waiting -= moved
        if len(moved) > CHUNK_KEYS * len(chunks):
            keys = sorted(chain(*chunks, moved))
            self._chunks = [keys[first : first + CHUNK_KEYS] for first in range(0, len(keys), CHUNK_KEYS)]
            self._bounds = keys[CHUNK_KEYS::CHUNK_KEYS]
            return
        for key in moved:
            chunk = chunks[number := bisect_right(bounds, key)]
            insort(chunk, key)
            if len(chunk) >= 2 * CHUNK_KEYS:
                chunks[number : number + 1] = chunk[:CHUNK_KEYS], chunk[CHUNK_KEYS:]
                bounds.insert(number, chunk[CHUNK_KEYS])


class RunKeys:
    """`TableKeys` for the table of WfRuns, which gets most writes.

    Steps search only a run's unclaimed events and its sets of threads. Those keys are also kept in a set of their own,
    so that such a search does not sort the history and the heap of all runs.
    """

    __slots__ = ("waiting", "_all", "_searched")

    def __init__(self) -> None:
        self.waiting: set[bytes] = set()
        self._all, self._searched = TableKeys(), TableKeys()

    def remove(self, key: bytes) -> None:
        if key in self.waiting:
            self.waiting.remove(key)
            return
        self._all.remove(key)
        if _searched_part(key):
            self._searched.remove(key)

    def first(self, start: bytes, stop: bytes) -> bytes:
        return self._covering(start, stop).first(start, stop)

    def scan(self, start: bytes, stop: bytes) -> Iterator[bytes]:
        return self._covering(start, stop).scan(start, stop)

    def scan_back(self, start: bytes, stop: bytes) -> Iterator[bytes]:
        return self._covering(start, stop).scan_back(start, stop)

    def _covering(self, start: bytes, stop: bytes) -> TableKeys:
        """Returns the smaller set that has all keys of the range."""
        if self.waiting:
            self._all.waiting |= self.waiting
            self._searched.waiting.update(filter(_searched_part, self.waiting))
            self.waiting.clear()
        part = _searched_part(start)
        return self._searched if part and stop.startswith(part[0]) else self._all
