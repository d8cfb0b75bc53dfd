"""An in-memory map of the changes that no checkpoint holds yet. Writes are cheap, and keys are sorted lazily.

Writes are far more frequent than scans, and most tables are never scanned between two checkpoints. A new key therefore
waits in a set until a scan moves it into its table's sorted list. Keys and values are plain bytes, so the garbage
collector has no objects to traverse.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from itertools import islice

from sortedcontainers import SortedList

from konik.statemachine.storage.transaction import KEY_BYTES_MAX

Change = tuple[bytes, bytes | None]
"""A key and its new value. None is a tombstone, which hides the key in all lower layers."""

SORTED_AT_ONCE_MAX = 1_000
"""How many keys outside of its range a scan may sort as well. It keeps scans short after many writes."""

CHUNK_KEYS_MIN, CHUNK_KEYS_MAX = 4, 256
"""How many keys a scan takes from the sorted list at once, at first and in the end. Most scans want one pair."""


class Overlay:
    """The latest change of each key. The first byte of a key is its table."""

    __slots__ = ("bytes", "pairs", "_sorted", "_waiting")

    def __init__(self) -> None:
        self.pairs: dict[bytes, bytes | None] = {}
        """All changes, in no particular order. Read-only outside this class."""
        self.bytes = 0
        """The size of all keys and values in `pairs`."""
        self._waiting: defaultdict[int, set[bytes]] = defaultdict(set)
        """By table, the keys that no scan has sorted yet. Each key of `pairs` is either here or in `_sorted`."""
        self._sorted: defaultdict[int, SortedList] = defaultdict(SortedList)
        """By table, the keys that were sorted."""

    def __len__(self) -> int:
        return len(self.pairs)

    def write(self, changes: Mapping[bytes, bytes | None], is_below: Callable[[bytes], bool]) -> list[bytes]:
        """Put each key that has a value, and delete each that has None.

        A deleted key gets a tombstone only if a lower layer holds it. Returns the deleted keys that got none.
        """
        pairs, waiting, size, vanished = self.pairs, self._waiting, self.bytes, []
        for key, value in changes.items():
            if value is not None:
                size += len(value)
            elif not is_below(key):
                vanished.append(key)
                if key in pairs:
                    size -= len(key) + len(pairs.pop(key) or b"")
                    unsorted = waiting[key[0]]
                    (unsorted if key in unsorted else self._sorted[key[0]]).remove(key)
                continue
            if key in pairs:
                size -= len(pairs[key] or b"")
            else:
                assert 0 < len(key) <= KEY_BYTES_MAX and key[0] < 255, f"{key!r:.200} cannot be a key"
                waiting[key[0]].add(key)
                size += len(key)
            pairs[key] = value
        self.bytes = size
        return vanished

    def touches(self, table: int) -> bool:
        """Whether there may be a change in that table."""
        return bool(self._waiting.get(table)) or bool(self._sorted.get(table))

    def scan(self, start: bytes, stop: bytes) -> Iterator[Change]:
        """The changes with start <= key < stop, ascending; both in one table. It may or may not see later changes."""
        keys = self._sort_range(start, stop)
        pairs = self.pairs
        size, inclusive = CHUNK_KEYS_MIN, (True, False)
        while True:
            chunk = list(islice(keys.irange(start, stop, inclusive), size))
            for key in chunk:
                if key in pairs:
                    yield key, pairs[key]
            if len(chunk) < size:
                return
            size = min(8 * size, CHUNK_KEYS_MAX)
            start, inclusive = chunk[-1], (False, False)

    def scan_back(self, start: bytes, stop: bytes) -> Iterator[Change]:
        """The same changes, descending."""
        keys, inclusive = self._sort_range(start, stop), (True, False)
        while chunk := list(islice(keys.irange(start, stop, inclusive, reverse=True), CHUNK_KEYS_MAX)):
            for key in chunk:
                if key in self.pairs:
                    yield key, self.pairs[key]
            stop = chunk[-1]

    def first(self, start: bytes, stop: bytes) -> tuple[bytes, bytes] | None:
        """The first pair with start <= key < stop that is not deleted, or None; both in one table."""
        keys = self._sort_range(start, stop)
        for key in keys if next(iter(keys), start) >= start else keys.irange(start):  # `irange` is slow to start
            if key >= stop:
                break
            if (value := self.pairs[key]) is not None:
                return key, value
        return None

    def _sort_range(self, start: bytes, stop: bytes) -> SortedList:
        """The sorted keys of a table, which include at least all keys between `start` and `stop`."""
        waiting, keys = self._waiting[start[0]], self._sorted[start[0]]
        if not waiting:
            return keys
        if len(waiting) <= SORTED_AT_ONCE_MAX:
            keys.update(waiting)
            waiting.clear()
        else:
            moved = set(islice(waiting, SORTED_AT_ONCE_MAX))
            moved.update(key for key in waiting if start <= key < stop)
            keys.update(moved)
            waiting -= moved
        return keys

    def drain(self, keys: int) -> bool:
        """Free up to `keys` changes, and return True when none are left. Freeing 100,000 at once takes 20 ms."""
        self._sorted.clear()
        self._waiting.clear()
        for _ in range(min(keys, len(self.pairs))):
            self.pairs.popitem()
        return not self.pairs


def overlaid(upper: Iterator[Change], lower: Iterable[Change]) -> Iterator[Change]:
    """Merge two layers in ascending order. If both have a key, the upper layer wins."""
    lower = iter(lower)
    above, below = next(upper, None), next(lower, None)
    while above is not None and below is not None:
        if below[0] < above[0]:
            yield below
            below = next(lower, None)
            continue
        if below[0] == above[0]:
            below = next(lower, None)
        yield above
        above = next(upper, None)
    if above is not None:
        yield above
        yield from upper
    elif below is not None:
        yield below
        yield from lower
