"""The value that a spreadsheet gets for a cell. A value that it would change is text."""

from contextlib import suppress
from datetime import UTC, date, datetime
from decimal import Decimal
from typing import Final

from konik.api.pb.export_rows_pb2 import ExportCell

_DIGITS_MAX: Final = 15
"""The significant digits that a spreadsheet keeps."""
_EXPONENT_MAX: Final = 307
_FIRST_DAY: Final = date(1900, 3, 1)
"""Excel has no date before 1900, and takes that year for a leap year."""


def value_of(cell: ExportCell) -> str | bool | Decimal | float | date | datetime:
    """A datetime with a time zone is converted to UTC."""
    text = cell.text
    if cell.kind == ExportCell.TEXT:
        return text
    with suppress(ValueError, ArithmeticError):
        match cell.kind:
            case ExportCell.BOOLEAN:
                return text == "true"
            case ExportCell.NUMBER if _is_in_range(number := Decimal(text)) and _digits(number) <= _DIGITS_MAX:
                return number
            case ExportCell.FLOAT if _is_in_range(Decimal(text)):
                return float(text)
            case ExportCell.DATE if (day := date.fromisoformat(text)) >= _FIRST_DAY:
                return day
            case ExportCell.DATETIME if (time := datetime.fromisoformat(text)).date() > _FIRST_DAY:
                return time.astimezone(UTC) if time.tzinfo else time
    return text


def _is_in_range(number: Decimal) -> bool:
    return number.is_finite() and abs(number.adjusted()) <= _EXPONENT_MAX


def _digits(number: Decimal) -> int:
    return len(bytes(number.as_tuple().digits).rstrip(b"\0"))
