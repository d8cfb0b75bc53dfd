"""The state of one half of a split, without the keys of the other half.

From the fork until the end of the sweep, the machine reads through this view. Foreign timers therefore never fire,
foreign attempts are never assigned, and no search finds a foreign object, although no command or query knows of splits.
The sweep deletes only hidden keys, so its progress changes no result.
"""

from collections.abc import Iterator, Mapping
from typing import Final

from konik.api.pb.forks_pb2 import SplitState
from konik.statemachine.splits.belonging import DIVIDED, Half
from konik.statemachine.splits.pace import BatchSize
from konik.statemachine.storage import keys
from konik.statemachine.storage.gaps import Gaps
from konik.statemachine.storage.transaction import View

_DIVIDED: Final = frozenset(table[0] for table in DIVIDED)

_FOREIGN_WALKED_MAX: Final = 4
"""After skipping more foreign keys than this at the front of a range, a scan records a gap."""


class Hiding:
    """A `View` of `stored` that lacks the other half's keys. Every key that is added must be added through it."""

    def __init__(self, stored: View, half: Half) -> None:
        self._stored, self._is_foreign = stored, half.is_foreign
        self._gaps = Gaps()
        """Ranges with foreign keys only. They pile up at the front of a queue, where each read would walk them."""

    def get(self, key: bytes) -> bytes | None:
        value = self._stored.get(key)
        return None if value is None or key[0] in _DIVIDED and self._is_foreign(key, value) else value

    def put(self, key: bytes, value: bytes) -> None:
        self._stored.put(key, value)
        self._gaps.fill(key)

    def delete(self, key: bytes) -> None:
        self._stored.delete(key)

    def write(self, changes: Mapping[bytes, bytes | None]) -> None:
        self._stored.write(changes)
        for key, value in changes.items():
            if value is not None and key[0] in self._gaps.tables:
                self._gaps.fill(key)

    def scan(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        return self._own(start, stop) if start[0] in _DIVIDED else self._stored.scan(start, stop)

    def scan_back(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        return (pair for pair in self._stored.scan_back(start, stop) if not self._is_foreign(*pair))

    def first(self, start: bytes, stop: bytes) -> tuple[bytes, bytes] | None:
        if (leapt := self._gaps.leap(start)) >= stop:
            return None
        found = self._stored.first(leapt, stop)  # Every entry asks this, and a scan costs several times as much.
        if found is not None and start[0] in _DIVIDED and self._is_foreign(*found):
            return next(self._own(start, stop), None)
        return found

    def _own(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        leapt = self._gaps.leap(start)
        if leapt >= stop:
            return
        pairs, skipped = self._stored.scan(leapt, stop), 0
        while (first := next(pairs, None)) is not None and self._is_foreign(*first):
            skipped += 1
        if skipped > (_FOREIGN_WALKED_MAX if leapt == start else 0):
            self._gaps.add(start, stop if first is None else first[0])
        if first is not None:
            yield first
            yield from (pair for pair in pairs if not self._is_foreign(*pair))


# Deletes the other half's keys after a fork, one batch at a time.
#
# Keys are deleted as they are, without their objects' clean-up: the objects live on in the other half, and the fork has
# already corrected the counts.

START: Final = DIVIDED[0]


def run_batch(stored: View, split: SplitState, left: BatchSize) -> None:
    """Deletes the foreign keys among the next ones, and moves the cursor. It is empty after the last batch."""
    half = Half(split)
    while split.cursor and not left.is_spent:
        table = split.cursor[:1]
        batch, left = left.take(stored.scan(split.cursor, keys.after(table)))
        stored.write({key: None for key, value in batch if half.is_foreign(key, value)})
        split.keys_read += len(batch)
        split.cursor = batch[-1][0] + b"\0" if left.is_spent else _table_after(table)


def _table_after(table: bytes) -> bytes:
    return b"" if table == DIVIDED[-1] else DIVIDED[DIVIDED.index(table) + 1]
