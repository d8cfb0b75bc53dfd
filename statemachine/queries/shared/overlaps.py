"""Finds the objects that several lists may have in common, at a cost that follows the shortest list.

Unlike those of `intersections`, these lists have no common order, so they cannot be searched by seeking.
"""

from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Final

_ENTRIES_PER_TURN: Final = 32
_ENTRIES_PER_OBJECT: Final = 32
"""Reading this many entries costs about as much as loading a candidate to check it."""


class Overlaps:
    """Reads the lists in turns. All calls share one limit, beyond which each list gets a single turn."""

    def __init__(self, entries_max: int) -> None:
        self._entries_left = entries_max
        self.is_complete = True
        """Whether each call has read one of its lists to the end, and has therefore missed nothing."""

    def candidates[T](self, lists: Sequence[Iterator[T]]) -> set[T]:
        """Returns a superset of the items that all lists have, or else what their starts have in common."""
        unfinished = [(items, set[T]()) for items in lists]
        common: set[T] | None = None
        read = 0
        while unfinished:
            for items, seen in list(unfinished):
                turn = list(islice(items, _ENTRIES_PER_TURN))
                seen.update(turn)
                read += len(turn)
                if len(turn) < _ENTRIES_PER_TURN:
                    common = seen if common is None else common & seen
                    unfinished = [pair for pair in unfinished if pair[0] is not items]
                if common is not None and not common:
                    break
            if read >= self._entries_left or (common is not None and read >= _ENTRIES_PER_OBJECT * len(common)):
                break
        self._entries_left -= read
        if common is None:
            self.is_complete = False
            return set.intersection(*(seen for _, seen in unfinished))
        return common
