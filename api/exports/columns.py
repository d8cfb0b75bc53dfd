"""The columns of an export. Its rows can have different fields, so they are known only after the last row."""

import re
from collections.abc import Iterable, Iterator
from typing import Final

from konik.api.pb.export_rows_pb2 import ExportRow

OF_ANSWERS: Final = "answered user caller workflow run name title notes shown initial values group created id".split()
OF_RUNS: Final = "id workflow version status stage started finished inputs result error".split()

COLUMNS_MAX: Final = 16_384
"""The most that a spreadsheet opens."""

_SEPARATOR: Final = re.compile(r"(?<!\\)[.\[]")


class ExportTooLarge(ValueError):
    """The rows do not fit into a file of the chosen format."""


class Columns:
    """Keeps the fields of a record together, in the order in which they first occur."""

    def __init__(self, fixed: Iterable[str]) -> None:
        self._has_value = dict.fromkeys(fixed, False)

    def add(self, row: ExportRow) -> None:
        """Raises ExportTooLarge."""
        for cell in row.cells:
            if not self._has_value.get(column := cell.column):
                self._has_value[column] = bool(cell.text)
        if len(self._has_value) > COLUMNS_MAX:
            raise ExportTooLarge(f"the export has more than {COLUMNS_MAX:,} columns. Export JSON lines instead")

    def headings(self) -> list[str]:
        """A record has a column of its own only if some row has another value in its place, such as a mask."""
        paths = {column: [*_parents(column), column] for column in self._has_value}
        ranks: dict[str, int] = {}
        for path in paths.values():
            for part in path:
                ranks.setdefault(part, len(ranks))
        records = {parent for path in paths.values() for parent in path[:-1]}
        kept = (column for column, has_value in self._has_value.items() if has_value or column not in records)
        return sorted(kept, key=lambda column: [ranks[part] for part in paths[column]])


def _parents(column: str) -> Iterator[str]:
    return (column[: separator.start()] for separator in _SEPARATOR.finditer(column))
