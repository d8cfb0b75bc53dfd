"""An in-memory map of the changes that no checkpoint holds yet.

Keys and values are plain bytes, so the garbage collector has no objects to traverse.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping

from konik.cluster.store.table_keys import RunKeys, TableKeys
from konik.statemachine.storage.keys import WF_RUN
from konik.statemachine.storage.transaction import KEY_BYTES_MAX

Pair = tuple[bytes, bytes]


class Overlay:
    """The latest change of each key. The first byte of a key is its table."""

    __slots__ = ("bytes", "pairs", "tables")

    def __init__(self) -> None:
        self.pairs: dict[bytes, bytes | None] = {}
        """All changes. None is a tombstone, which hides the key in all lower layers. Read-only outside this class."""
        self.bytes = 0
        """The size of all keys and values in `pairs`."""
        self.tables: defaultdict[int, TableKeys | RunKeys] = defaultdict(TableKeys, {WF_RUN[0]: RunKeys()})
        """The keys that have a value. Tombstones are not ordered, so no read steps over them."""

    def __len__(self) -> int:
        return len(self.pairs)

    def write(self, changes: Mapping[bytes, bytes | None], is_below: Callable[[bytes], bool]) -> list[bytes]:
        """Put each key that has a value, and delete each that has None.

        A deleted key gets a tombstone only if a lower layer holds it. Returns the deleted keys that got none.
        """
        pairs, tables, size, vanished = self.pairs, self.tables, self.bytes, []
        for key, value in changes.items():
            if value is None:
                if key in pairs:
                    size -= len(key)
                    if (old := pairs.pop(key)) is not None:
                        size -= len(old)
                        tables[key[0]].remove(key)
                if not is_below(key):
                    vanished.append(key)
                    continue
                size += len(key)
            elif key not in pairs:
                assert 0 < len(key) <= KEY_BYTES_MAX and key[0] < 255, f"{key!r:.200} cannot be a key"
                tables[key[0]].waiting.add(key)
                size += len(key) + len(value)
            elif (old := pairs[key]) is None:
                tables[key[0]].waiting.add(key)
                size += len(value)
            else:
                size += len(value) - len(old)
            pairs[key] = value
        self.bytes = size
        return vanished

    def first_key(self, start: bytes, stop: bytes) -> bytes:
        """The first key that `scan` would yield, or `stop`."""
        return self.tables[start[0]].first(start, stop)

    def scan(self, start: bytes, stop: bytes) -> Iterator[Pair]:
        """The pairs with start <= key < stop, ascending; both in one table. It may or may not see later changes."""
        return self._with_values(self.tables[start[0]].scan(start, stop))

    def scan_back(self, start: bytes, stop: bytes) -> Iterator[Pair]:
        """The same pairs, descending."""
        return self._with_values(self.tables[start[0]].scan_back(start, stop))

    def _with_values(self, keys: Iterator[bytes]) -> Iterator[Pair]:
        for key in keys:
            if (value := self.pairs.get(key)) is not None:
                yield key, value

    def drain(self, keys: int) -> bool:
        """Free up to `keys` changes, and return True when none are left. Freeing 100,000 at once takes 20 ms."""
        self.tables.clear()
        for _ in range(min(keys, len(self.pairs))):
            self.pairs.popitem()
        if not self.pairs:
            self.pairs.clear()  # `popitem` never shrinks the hash table.
        return not self.pairs


def overlaid(upper: Iterator[Pair], lower: Iterable[Pair]) -> Iterator[Pair]:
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
