"""Dates and times as strings.

The syntax is fixed here, because `fromisoformat` accepts different strings in different versions of Python. Parsers
raise the host's ValueError or OverflowError.
"""

import re
from datetime import UTC, date, datetime, time, timedelta, timezone, tzinfo
from typing import Final

from konik.statemachine.programs.codec.tags import Tagged, tagged
from konik.statemachine.programs.meter import Meter
from konik.statemachine.programs.values.kinds import Zone

_DAY: Final = r"(\d{4})-(\d\d)-(\d\d)"
_CLOCK: Final = r"(\d\d):(\d\d)(?::(\d\d)(?:[.,](\d{1,9}))?)?"
_OFFSET: Final = r"(Z|[-+]\d\d(?::?[0-5]\d(?::[0-5]\d(?:\.\d{6})?)?)?)?"
_KEY: Final = r"(?:\[([-+/.\w]{1,64})\])?"

_DATE: Final = re.compile(_DAY, re.ASCII)
_TIME: Final = re.compile(_CLOCK + _OFFSET, re.ASCII)
_DATETIME: Final = re.compile(f"{_DAY}(?:[T ]{_CLOCK}{_OFFSET}{_KEY})?", re.ASCII)
_ZONE: Final = re.compile(_OFFSET + _KEY, re.ASCII)
_ZONE_NAME: Final = re.compile(r"[^\ud800-\udfff]{0,64}")


def _groups(syntax: re.Pattern[str], text: str) -> tuple[str, ...]:
    match = syntax.fullmatch(text)
    if match is None:
        raise ValueError
    return match.groups(default="")


def parse_date(text: str) -> date:
    return date(*map(int, _groups(_DATE, text)))


def parse_time(text: str) -> time:
    return _time(*_groups(_TIME, text))


def parse_datetime(text: str) -> datetime:
    year, month, day, *clock = _groups(_DATETIME, text)
    return datetime.combine(date(int(year), int(month), int(day)), _time(*clock))


def _time(hour: str, minute: str, second: str, fraction: str, offset: str, key: str = "") -> time:
    return time(int(hour or 0), int(minute or 0), int(second or 0), _microseconds(fraction), _zone(offset, key))


def _microseconds(fraction: str) -> int:
    return int(fraction[:6].ljust(6, "0"))


def _zone(offset: str, key: str) -> tzinfo | None:
    if not key and offset in ("", "Z", "+00:00"):
        return UTC if offset else None
    if not offset:
        raise ValueError  # Only the time zone database could tell the offset.
    digits = offset[1:].replace(":", "").replace(".", "").ljust(12, "0")
    size = timedelta(0, int(digits[:2]) * 3600 + int(digits[2:4]) * 60 + int(digits[4:6]), int(digits[6:]))
    fixed = timezone(-size if offset[0] == "-" else size)
    return Zone(key, fixed.utcoffset(None)) if key else fixed


def at_zone(since_epoch: timedelta, text: str) -> datetime:
    """Returns the instant in the zone of a `VariableValue.time_zone`."""
    zone = _zone(*_groups(_ZONE, text)) or UTC
    return datetime(1970, 1, 1, tzinfo=zone) + (since_epoch + (zone.utcoffset(None) or timedelta()))


def zone_text(value: datetime) -> str:
    """Returns the `VariableValue.time_zone` of an aware datetime."""
    offset = time(tzinfo=timezone(value.utcoffset() or timedelta())).isoformat().removeprefix("00:00:00")
    text = offset + _zone_suffix(value)
    return "" if text == "+00:00" else text


def clock_text(value: datetime | time, zulu: bool) -> str:
    """Returns ISO 8601, with the zone's name in brackets as in RFC 9557. `zulu` writes an offset of zero as `Z`."""
    text = value.isoformat()
    if zulu and text.endswith("+00:00"):
        text = text[:-6] + "Z"
    return text + _zone_suffix(value) if isinstance(value, datetime) else text


def _zone_suffix(value: datetime) -> str:
    return f"[{value.tzinfo.key}]" if isinstance(value.tzinfo, Zone) and value.tzinfo.key != "UTC" else ""


def with_tags(document: object, value: datetime | time, meter: Meter) -> object:
    """Adds what ISO 8601 does not show."""
    zone = value.tzinfo
    # A fixed offset needs a tag only if its name is not the one that Python derives from the offset.
    if type(zone) is timezone and zone is not UTC and zone.tzname(None) != timezone(zone.utcoffset(None)).tzname(None):
        document = tagged(document, "tzname", zone.tzname(None), meter)
    elif type(zone) is Zone and type(value) is time and zone.key != "UTC":
        document = tagged(document, "zone", zone.key, meter)
    return tagged(document, "fold", 1, meter) if value.fold else document


def restored(value: datetime | time, tag: Tagged) -> datetime | time:
    """Applies a tag of `with_tags`."""
    offset = value.utcoffset()
    match tag.name, tag.detail:
        case "fold", 1:
            return value.replace(fold=1)
        case "tzname", str(name) if offset is not None and _ZONE_NAME.fullmatch(name):
            return value.replace(tzinfo=timezone(offset, name))
        case "zone", str(key) if type(value) is time and _ZONE.fullmatch(f"[{key}]"):
            return value.replace(tzinfo=Zone(key, offset))
        case _:
            return value
