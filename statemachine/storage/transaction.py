"""The state as the machine sees it: an ordered map from bytes to bytes, and a transaction over it.

`cluster` implements the map. A transaction buffers its writes, and they reach the map completely or not at all.
"""

from bisect import bisect_left, insort
from collections.abc import Collection, Iterator, Mapping
from typing import Protocol

from konik.statemachine.storage.gaps import Gaps

KEY_BYTES_MAX = 511
"""The longest key that the map accepts."""

_UNSORTED_MAX = 64
"""Up to this many writes, a linear search is cheaper than keeping them sorted."""

_TOMBSTONES_WALKED_MAX = 4
"""After skipping more deleted keys than this at the front of a range, `first` records a gap."""


class Readable(Protocol):
    """Read access by key."""

    def get(self, key: bytes) -> bytes | None: ...


class Scannable(Readable, Protocol):
    """`scan` yields the pairs with start <= key < stop in the order of their keys."""

    def scan(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]: ...


class View(Scannable, Protocol):
    """An ordered map."""

    def put(self, key: bytes, value: bytes) -> None: ...

    def delete(self, key: bytes) -> None: ...

    def write(self, changes: Mapping[bytes, bytes | None]) -> None:
        """Puts each key that has a value, and deletes each key that has None."""

    def scan_back(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        """Like `scan`, in reverse order."""

    def first(self, start: bytes, stop: bytes) -> tuple[bytes, bytes] | None:
        """Returns the first pair that `scan` would yield, or None."""


class Transaction:
    """Buffers writes to a view until `commit`. Reads see the buffered writes."""

    __slots__ = ("_added", "_gaps", "_sorted", "_view", "_writes", "open_scans")

    def __init__(self, view: View) -> None:
        self._view = view
        self._writes: dict[bytes, bytes | None] = {}
        self._sorted: list[bytes] | None = None  # the written keys; kept from the first scan on
        self._added: list[bytes]  # the written keys that `_sorted` lacks so far
        self._gaps: Gaps | None = None  # ranges that hold only deleted keys; created on demand
        self.open_scans = 0

    @property
    def has_writes(self) -> bool:
        return bool(self._writes)

    @property
    def written(self) -> Collection[bytes]:
        return self._writes.keys()

    def get(self, key: bytes) -> bytes | None:
        if key in self._writes:
            return self._writes[key]
        return self._view.get(key)

    def put(self, key: bytes, value: bytes) -> None:
        assert 0 < len(key) <= KEY_BYTES_MAX, f"{len(key)} bytes cannot be a key: {key!r:.200}"
        if self._sorted is not None:  # There are no gaps without it.
            if key not in self._writes:
                self._added.append(key)
            if self._gaps is not None:
                self._gaps.fill(key)
        self._writes[key] = value

    def delete(self, key: bytes) -> None:
        if self._sorted is not None and key not in self._writes:
            self._added.append(key)
        self._writes[key] = None

    def write(self, changes: Mapping[bytes, bytes | None]) -> None:
        if self._sorted is None and changes and max(map(len, changes)) <= KEY_BYTES_MAX:
            self._writes.update(changes)
            return
        for key, value in changes.items():
            if value is None:
                self.delete(key)
            else:
                self.put(key, value)

    def scan(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        """Yields the pairs in the range. Writes during the iteration are not seen."""
        own = self._own(start, stop)
        self.open_scans += 1
        try:
            yield from _merged(own, self._view.scan(start, stop)) if own else self._view.scan(start, stop)
        finally:
            self.open_scans -= 1

    def scan_back(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        """Like `scan`, in reverse order. The transaction must have no writes in the range."""
        assert not self._own(start, stop), "a transaction cannot scan its own writes backwards"
        return self._view.scan_back(start, stop)

    def _own(self, start: bytes, stop: bytes) -> list[tuple[bytes, bytes | None]]:
        if not self._touches(start, stop):  # Sorting would slow down all later writes.
            return []
        own = self._sorted_writes()
        return [(key, self._writes[key]) for key in own[bisect_left(own, start) : bisect_left(own, stop)]]

    def _sorted_writes(self) -> list[bytes]:
        if self._sorted is None:
            self._sorted = sorted(self._writes)
        elif len(self._added) > _UNSORTED_MAX:
            self._sorted = sorted(self._sorted + self._added)
        else:
            for key in self._added:
                insort(self._sorted, key)
        self._added = []
        return self._sorted

    def first(self, start: bytes, stop: bytes) -> tuple[bytes, bytes] | None:
        """Returns the first pair in the range, or None."""
        if self._gaps is not None:
            start = self._gaps.leap(start)
        if start >= stop:
            return None
        if not self._touches(start, stop):
            return self._view.first(start, stop)
        return self._first(start, stop)

    def _touches(self, start: bytes, stop: bytes) -> bool:
        if self._sorted is not None or len(self._writes) > _UNSORTED_MAX:
            own = self._sorted_writes()
            position = bisect_left(own, start)
            return position < len(own) and own[position] < stop
        for key in self._writes:
            if start <= key < stop:
                return True
        return False

    def _first(self, start: bytes, stop: bytes) -> tuple[bytes, bytes] | None:
        """`first` for a range with buffered writes: the lower of the first surviving key and the first new one."""
        merged = ((key, self._writes.get(key, value)) for key, value in self._view.scan(start, stop))
        found = next((pair for pair in merged if pair[1] is not None), (stop, None))
        own = self._sorted_writes()
        position = begin = bisect_left(own, start)
        while position < len(own) and own[position] < found[0]:
            if self._writes[own[position]] is not None:
                found = own[position], self._writes[own[position]]
                break
            position += 1
        if position - begin > _TOMBSTONES_WALKED_MAX:
            self._gaps = self._gaps or Gaps()
            self._gaps.add(start, found[0])
        return next(_present(found), None)

    def sibling(self) -> Transaction:
        """Returns a new transaction over the same view."""
        return Transaction(self._view)

    def commit(self) -> None:
        self._view.write(self._writes)
        self._writes, self._sorted, self._gaps = {}, None, None

    def discard(self) -> None:
        self._writes, self._sorted, self._gaps = {}, None, None


def _merged(
    own: list[tuple[bytes, bytes | None]], stored: Iterator[tuple[bytes, bytes]]
) -> Iterator[tuple[bytes, bytes]]:
    position = 0
    for key, value in stored:
        while position < len(own) and own[position][0] < key:
            yield from _present(own[position])
            position += 1
        if position < len(own) and own[position][0] == key:
            yield from _present(own[position])
            position += 1
        else:
            yield key, value
    for pair in own[position:]:
        yield from _present(pair)


def _present(pair: tuple[bytes, bytes | None]) -> Iterator[tuple[bytes, bytes]]:
    key, value = pair
    if value is not None:
        yield key, value
