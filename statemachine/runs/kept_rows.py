"""Finds the stored row that each row of a table stands for, when a reader sends the table back with its asterisks.

Rows have no ids, and a wrong guess would give one person's account number to another. So a row is recognised only if it
is unchanged, or if it was changed in place and resembles no other row more. The rows must keep their order, because two
rows that have swapped places look just like two rows that have swapped their amounts.
"""

import json
from collections import defaultdict
from collections.abc import Sequence
from itertools import pairwise
from typing import Final

from konik.statemachine.programs.codec.messages import Document
from konik.statemachine.programs.codec.tags import bare
from konik.statemachine.programs.meter import Meter
from konik.statemachine.values.value import MASK

_Cells = frozenset[tuple[str, str]]
"""The key and the JSON of each readable value of a row."""

_COMPARISON_COST: Final = 2


def origins(sent: Sequence[Document], shown: Sequence[Document], meter: Meter) -> list[int | None]:
    """Returns the position in `shown` of each row of `sent`, or None if that is uncertain."""
    sent = [_untagged(row) for row in sent]
    shown = [_untagged(row) for row in shown]
    hidden = {key for row in shown for key, value in _items(row) if value == MASK.str}
    before = [_cells(row, hidden) for row in shown]
    positions = defaultdict[_Cells, list[int]](list)
    for position, cells in enumerate(before):
        positions[cells].append(position)
    after = [_cells(row, hidden) for row in sent]
    is_masked = [MASK.str in json.dumps(row) for row in sent]
    has_same_length = len(sent) == len(shown)
    # A row without asterisks may be a new one in place of a removed one, and the others may have moved up.
    has_same_rows = has_same_length and all(is_masked)

    def origin(position: int, cells: _Cells) -> int | None:
        equal = positions.get(cells, [])
        if has_same_rows and position in equal:
            return position
        if not has_same_rows and len(equal) == 1:
            return equal[0]
        if not has_same_length:
            return None
        meter.spend(_COMPARISON_COST * len(before))
        # One changed cell can make a row look like another one, which is no rival while it stands unchanged.
        is_one_edit = has_same_rows and len(cells - before[position]) == 1
        rivals = (old for old, new in zip(before, after, strict=True) if not (is_one_edit and old == new))
        own = len(cells & before[position])
        shared = [len(cells & rival) for rival in rivals]
        if own < max(shared, default=0):
            return None
        return position if has_same_rows or shared.count(own) == 1 else None

    found = [origin(position, cells) if is_masked[position] else None for position, cells in enumerate(after)]
    known = [each for each in found if each is not None]
    return found if all(first < second for first, second in pairwise(known)) else [None] * len(sent)


def _untagged(document: Document) -> Document:
    """It also sorts the keys, so that equal values have equal JSON."""
    document = bare(document)
    if type(document) is dict:
        return {key: _untagged(part) for key, part in sorted(document.items())}
    return [_untagged(item) for item in document] if type(document) is list else document


def _cells(row: Document, hidden: set[str]) -> _Cells:
    return frozenset((key, json.dumps(value)) for key, value in _items(row) if key not in hidden)


def _items(row: Document) -> list[tuple[str, Document]]:
    return list(row.items()) if type(row) is dict else []
