"""Writes rows as an XLSX workbook, in which each cell has its type. Text is never a formula or a link."""

from collections.abc import Generator, Iterable, Sequence
from datetime import date, datetime
from decimal import Decimal
from functools import cache
from pathlib import Path
from typing import IO, Final, assert_never, override

lazy from xlsxwriter import Workbook

from konik.api.exports.columns import ExportTooLarge
from konik.api.exports.values import value_of
from konik.api.pb.export_rows_pb2 import ExportCell, ExportRow

ROWS_MAX: Final = 1_048_575
"""Without the row of headings."""
CELL_UNITS_MAX: Final = 32_767
"""In UTF-16."""

_PLACES_MAX: Final = 30
"""The most decimal places of a number format."""
_COLUMN_WIDTH: Final = 24
"""A timestamp fits. A spreadsheet shows `###` for one that does not."""


class _Double(float):
    """XlsxWriter rounds a number to 16 digits, and a double can need 17."""

    @override
    def __format__(self, format: str) -> str:
        return repr(self)


class XlsxFile:
    """Keeps one row in memory, and the others in `directory`."""

    def __init__(self, file: IO[bytes], directory: Path) -> None:
        self._book = Workbook(file, {"constant_memory": True, "tmpdir": directory, "remove_timezone": True})
        self._book.use_zip64()
        self._sheet = self._book.add_worksheet()
        self._format = cache(lambda number_format: self._book.add_format({"num_format": number_format}))

    def write(self, headings: Sequence[str], rows: Iterable[ExportRow]) -> Generator[None]:
        """Yields after each row. Raises ExportTooLarge."""
        columns = {heading: column for column, heading in enumerate(headings)}
        self._sheet.set_column(0, len(headings) - 1, _COLUMN_WIDTH)
        self._sheet.set_row(0, None, self._book.add_format({"bold": True}))
        self._sheet.freeze_panes(1, 0)
        try:
            for heading, column in columns.items():
                self._write_text(0, column, heading, "a heading")
            for number, row in enumerate(rows, 1):
                if number > ROWS_MAX:
                    raise ExportTooLarge(f"XLSX has space for {ROWS_MAX:,} rows. Export a shorter period, or CSV")
                for cell in row.cells:
                    if cell.text:
                        self._write_cell(number, columns[cell.column], cell, row.run)
                yield
        except BaseException:
            self._sheet.row_data_fh.close()  # Windows deletes no open file.
            raise

    def close(self) -> None:
        """Compresses the rows into the file."""
        self._book.close()

    def _write_cell(self, row: int, column: int, cell: ExportCell, run: str) -> None:
        match value := value_of(cell):
            case str():
                self._write_text(row, column, value, f"{cell.column} of the run {run}")
            case bool():
                self._sheet.write_boolean(row, column, value)
            case Decimal():
                self._sheet.write_number(row, column, _Double(value), self._format(_number_format(value)))
            case float():
                self._sheet.write_number(row, column, _Double(value))
            case datetime():
                zone = ' "UTC"' if value.tzinfo else ""
                self._sheet.write_datetime(row, column, value, self._format(f"yyyy-mm-dd hh:mm:ss{zone}"))
            case date():
                self._sheet.write_datetime(row, column, value, self._format("yyyy-mm-dd"))
            case _:
                assert_never(value)

    def _write_text(self, row: int, column: int, text: str, subject: str) -> None:
        if len(text.encode("utf-16-le")) > 2 * CELL_UNITS_MAX:
            raise ExportTooLarge(
                f"{subject} is longer than the {CELL_UNITS_MAX:,} characters of an XLSX cell. Export JSON lines instead"
            )
        if text.startswith("<r>"):  # `write_string` would take it for the XML of formatted text.
            self._sheet.write_rich_string(row, column, text[0], text[1], text[2:])
        else:
            self._sheet.write_string(row, column, text)


def _number_format(number: Decimal) -> str:
    """Shows the digits as they were written. The general format drops the zero of 19.90, and rounds long integers."""
    places = -int(number.as_tuple().exponent)
    if not 0 <= places <= _PLACES_MAX:
        return "General"
    return f"0.{'0' * places}" if places else "0"
