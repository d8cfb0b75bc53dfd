"""Writes rows as CSV that a spreadsheet reads safely. CSV has no types, so an apostrophe marks doubtful text."""

import re
from collections.abc import Generator, Iterable, Sequence
from typing import IO, Final

from konik.api.exports.values import value_of
from konik.api.inputs.escapes import printable_json
from konik.api.pb.export_rows_pb2 import ExportCell, ExportRow

_BYTE_ORDER_MARK: Final = "\ufeff"
"""Without it, Excel does not read UTF-8."""

_WORD_VALUE: Final = re.compile(
    r"(true|false)\s*|(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*[-/., ]*\d[\W\d]*", re.IGNORECASE
)
"""What a spreadsheet converts although it begins with a letter."""

_ID_START: Final = re.compile(r"\d[-\d]*[a-z]+[-\d]+[a-z]", re.IGNORECASE)
"""A word with two groups of letters. A number or a date has at most one: its exponent, or its month in any language."""

_INNER_FORMULA: Final = re.compile(r'(?<=[;\t\n])(?=[ "]*[-+=@])')
"""A spreadsheet that expects semicolons or tabs overlooks the quotes, and begins a cell after each of these."""

_CELL_UNITS_MAX: Final = 32_000
"""In UTF-16. Excel continues a cell of more than 32,767 units in the next row."""


def write(file: IO[bytes], headings: Sequence[str], rows: Iterable[ExportRow]) -> Generator[None]:
    """Yields after each row."""
    names = (heading if heading.isalpha() else quoted(heading) for heading in headings)
    file.write(f"{_BYTE_ORDER_MARK}{','.join(names)}\r\n".encode())
    for row in rows:
        cells = {cell.column: _written(cell) for cell in row.cells}
        file.write(f"{','.join([cells.get(heading, '') for heading in headings])}\r\n".encode())
        yield


def _written(cell: ExportCell) -> str:
    return quoted(cell.text) if isinstance(value_of(cell), str) else cell.text


def quoted(text: str) -> str:
    """Returns a cell that a spreadsheet takes for text, and never for a formula, a number or a date."""
    if not text:
        return ""
    text = _INNER_FORMULA.sub("'", printable_json(text.replace("\r\n", "\n")[: _CELL_UNITS_MAX + 1]))
    if not (text[0].isalpha() or text[0] in "{[" or _ID_START.match(text)) or _WORD_VALUE.fullmatch(text):
        text = f"'{text}"
    if len(units := text.encode("utf-16-le")) > 2 * _CELL_UNITS_MAX:
        text = units[: 2 * _CELL_UNITS_MAX].decode("utf-16-le", "ignore") + "… (cut: export JSON lines for all of it)"
    return '"' + text.replace('"', '""') + '"'
