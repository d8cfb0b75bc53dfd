"""Rewrites a Decimal, a UUID, a date or a time from the spelling that a person has typed to one that the cluster reads.

A spelling that the cluster reads stays as it is, because the derived id of a schedule depends on it. Each function
raises ValueError or ArithmeticError.
"""

import re
from datetime import UTC, datetime, time
from decimal import Decimal
from uuid import UUID

from konik.api.inputs.times import is_whole_day, parse_date, parse_time

_EXTENDED_CLOCK = r"\d\d:\d\d(?::\d\d(?:[.,]\d{1,9})?)?(?:Z|[-+]\d\d(?::?\d\d(?::[\d.]+)?)?)?"
_EXTENDED_TIME = re.compile(rf"(\d{{4}}-\d\d-\d\d(?:[T ]{_EXTENDED_CLOCK})?)(?:\[[-+/.\w]+\])?", re.ASCII)


def of_decimal(text: str) -> str:
    number = Decimal(text.replace("\N{MINUS SIGN}", "-"))
    return text if re.fullmatch(r"[-+.0-9A-Za-z]+", text) else str(number)


def of_uuid(text: str) -> str:
    found = UUID(text.strip())
    return text if text.lower() in (str(found), found.hex) else str(found)


def of_date(text: str) -> str:
    return parse_date(text).isoformat()


def of_time(text: str) -> str:
    found = time.fromisoformat(re.sub(r"^(\d:)", r"0\1", text.strip()))
    return text if re.fullmatch(_EXTENDED_CLOCK, text, re.ASCII) else found.isoformat()


def of_datetime(text: str, *, may_be_naive: bool) -> str:
    """A time without an offset gets the machine's, unless it may be naive, as in a pydantic model."""
    extended = _EXTENDED_TIME.fullmatch(text)
    try:
        found = datetime.fromisoformat(text if extended is None else extended[1])
    except ValueError:
        return parse_time(text).isoformat()
    if extended is None:  # `fromisoformat` misreads Unix time, a date with an offset, and 18.30.
        parse_time(text, zone=UTC)
        if text.isdecimal() or (is_whole_day(text) and found.time() != time()):
            return parse_time(text).isoformat()
    if found.tzinfo is None and not may_be_naive:
        return parse_time(text).astimezone().isoformat()
    return found.isoformat() if extended is None else text
