"""Finds the first key of a range in a lower layer of the store that no upper layer hides.

A queue is read at its front, and its removed keys stay in the lower layers until the next checkpoint. A lower layer
does not change, and a hidden key stays hidden. What one search has skipped can therefore be skipped by all later ones,
and a write need not update anything here.
"""

from collections.abc import Callable

from konik.statemachine.storage.gaps import Gaps

HIDDEN_KEYS_WALKED_MAX = 4
"""A search that has skipped this many keys records their range, which also serves searches with other starts."""

STARTS_MAX = 1_000


class Fronts:
    """The searches in one layer. It is valid until that layer is replaced, or an upper one is dropped."""

    __slots__ = ("_first_key", "_found", "_gaps", "_is_hidden")

    def __init__(self, first_key: Callable[[bytes, bytes], bytes], is_hidden: Callable[[bytes], bool]) -> None:
        """`first_key` is like `find`, but includes hidden keys."""
        self._first_key, self._is_hidden = first_key, is_hidden
        self._found: dict[bytes, bytes] = {}
        """The last result for each recent start."""
        self._gaps = Gaps()

    def find(self, start: bytes, stop: bytes) -> bytes:
        """Returns the first visible key with start <= key < stop, or else a bound of at least `stop`.

        In both cases the layer has no visible key between `start` and the result.
        """
        if (key := self._found.get(start, start)) >= stop:
            return key
        leapt, skipped = self._gaps.leap(key) if start[0] in self._gaps.tables else key, 0
        key = self._first_key(leapt, stop) if leapt < stop else leapt
        while key < stop and self._is_hidden(key):
            key, skipped = self._first_key(key + b"\0", stop), skipped + 1
        # A front that has moved before is a queue's. Its range grows even by one key, because `_found` gets cleared.
        if skipped >= (HIDDEN_KEYS_WALKED_MAX if leapt == start else 1):
            self._gaps.add(start, key)
        if len(self._found) >= STARTS_MAX:
            self._found.clear()
        self._found[start] = key
        return key
