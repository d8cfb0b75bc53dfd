"""The index that makes repeated searches of one list or tuple take constant time.

It lasts until the session commits and is never stored, so every replica builds it at the same point of a program.
"""

from collections.abc import Hashable

from msgspec import Struct


class SearchIndex(Struct):
    """Covers the first `size` items, which all have the class `kind`.

    Appending leaves it valid. Every other change of the list must call `Meter.drop_index`.
    """

    kind: type
    size: int = 0
    positions: dict[Hashable, int] = {}
    """The first position of each item, by its token."""
