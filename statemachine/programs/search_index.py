"""The index that makes repeated searches of a list, a tuple or a dict's values take constant time.

It lasts until the session commits and is never stored, so every replica builds it at the same point of a program.

Repeating `in`, `index`, `count` or `remove` on a list, or `in` on the values of a dict without deletions, is cheap if
the items are all ints, short strings, UUIDs, dates, or tuples of up to three of those. The search starts over after any
change but appending, or removing a unique item from up to 10,000.
"""

from bisect import bisect, insort
from collections.abc import Hashable
from typing import Final

from msgspec import Struct

_MOVED_ITEMS_MAX: Final = 10_000
"""Removing an item from the index is not charged, so this bounds its time."""


class SearchIndex(Struct):
    """Covers the first items, which all have the class `kind`.

    Appending leaves it valid. Every other change of the collection must call `remove` or `Meter.drop_index`.
    """

    kind: type
    tokens: list[Hashable] = []
    """One for each covered item."""
    positions: dict[Hashable, int] = {}
    """The first position of each token, counting removed items too."""
    removed: list[int] = []
    """The sorted positions of the removed items."""
    counts: dict[Hashable, int] = {}
    """Only for tokens that occur more than once."""

    def add(self, token: Hashable) -> None:
        if token in self.positions:
            self.counts[token] = self.counts.get(token, 1) + 1
        else:
            self.positions[token] = len(self.tokens) + len(self.removed)
        self.tokens.append(token)

    def find(self, token: Hashable) -> tuple[int, int] | None:
        """Returns the token's first position and its count."""
        if (position := self.positions.get(token)) is None:
            return None
        return position - bisect(self.removed, position), self.counts.get(token, 1)

    def remove(self, position: int) -> bool:
        """Follows the removal of an item. Returns whether the index is still valid."""
        if position < len(self.tokens):
            if self.tokens[position] in self.counts or len(self.tokens) + len(self.removed) > _MOVED_ITEMS_MAX:
                return False
            insort(self.removed, self.positions.pop(self.tokens.pop(position)))
        return True
