"""Parses points in time."""

import re
from calendar import monthrange
from contextlib import suppress
from datetime import UTC, date, datetime, time, timedelta, tzinfo

from konik.api.inputs.quantities import parse_seconds

_ADVICE = "write 2026-12-31T18:00, 2026-12-31T18:00+01:00, 30m ago, or Unix time in seconds or milliseconds"
_FILTER_ADVICE = (
    "write 7d, 30m ago, today, yesterday, 1 Jan 2027, 2026-12, 2026-12-31, 2026-12-31T18:00+01:00, or Unix time"
)

_UNIX_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_MILLISECONDS_BY_DIGITS = {10: 1000, 13: 1}
"""Unix times from 2001 to 2286 have 10 digits in seconds, and 13 in milliseconds."""

# `datetime.fromisoformat` takes any character between date and time, so it would read 2026-12-31-08:00 as 8 o'clock.
_PARTS = re.compile(
    r"(?P<day>\d{4}[-/.W\d]{4,6}?)(?:(?:T|\s+)(?P<clock>\d\S*?))?\s*(?P<offset>Z|UTC|GMT|[-+]\d\d:?\d\d)?",
    re.IGNORECASE,
)
_UNPADDED_DATE = re.compile(r"(?P<year>\d{4})([-/.])(?P<month>\d\d?)\2(?P<day>\d\d?)")
_WESTERN_OFFSET = re.compile(r"-(?:(?:0\d|1[0-2])(?::?00)?|0[2349]:?30)")
"""The negative offsets that time zones have."""


def parse_time(
    text: str, *, zone: tzinfo | None = None, durations_are_past: bool = False, is_end: bool = False
) -> datetime:
    """Returns a time in UTC. Raises ValueError with a message that says what to write.

    Accepts ISO 8601, Unix time, `now`, `30m ago` and `in 30m`. A time without an offset is in `zone`, by default the
    machine's. With `durations_are_past`, which suits search filters, `30m` means `30m ago`. A date without a time is
    the start of its day, or with `is_end` its last microsecond, so that a period includes its last day.
    A filter also accepts `today`, `yesterday`, `1 Jan 2027`, and a month such as `2027-01`.
    """
    given = text.strip()
    if durations_are_past and (day := _named_day(given, zone, is_end)):
        given = day.isoformat()
    try:
        found = _absolute(given, zone, is_end) or _relative(given, durations_are_past)
        if found is not None:
            return found.astimezone(UTC)
    except OverflowError, OSError:
        raise ValueError(f"{text!r} is outside the supported years, 1 to 9999") from None
    except ValueError as error:
        raise ValueError(f"{text!r} is not a time: {error}") from None
    if re.match(r"\d\d?[-/.]\d\d?[-/.]\d", given):
        raise ValueError(f"{text!r} does not start with the year, so day and month are ambiguous; write 2026-12-31")
    raise ValueError(f"{text!r} is not a time; {_FILTER_ADVICE if durations_are_past else _ADVICE}")


def parse_duration_or_time(text: str) -> timedelta | datetime:
    """Parses an input that takes either. Raises ValueError.

    A bare number is seconds if it has fewer digits than Unix time. It is refused if it also spells a future date.
    """
    given = text.strip()
    if re.fullmatch(r"\d{10,}(\.\d+)?", given):
        return parse_time(text)
    try:
        duration = timedelta(seconds=parse_seconds(text))
    except ValueError, OverflowError:
        return parse_time(text)
    try:
        day = parse_date(text)
    except ValueError:
        return duration
    if day >= datetime.now(UTC).date():
        raise ValueError(f"{text!r} could be a date or a number of seconds; write {day} or {given}s")
    return duration


def parse_date(text: str) -> date:
    """Accepts an ISO 8601 date, or one such as `2026/1/5`. Raises ValueError."""
    given = text.strip().upper()
    if parts := _UNPADDED_DATE.fullmatch(given):
        return date(*map(int, parts.group("year", "month", "day")))
    # A date has 7 or 8 digits. `fromisoformat` also takes a week without its day, and ignores a ninth and tenth digit.
    if sum(map(str.isdecimal, given)) in (7, 8):
        with suppress(ValueError):
            return date.fromisoformat(given)
    raise ValueError(f"{text!r} is not a date; write 2026-12-31")


def is_relative(text: str) -> bool:
    """Whether `parse_time` reads the string as an offset from the current time."""
    return _absolute(text.strip(), UTC, is_end=False) is None


def is_whole_day(text: str) -> bool:
    """Whether `parse_time` reads a filter as a date or a month, without a time."""
    match = _PARTS.fullmatch(text.strip())
    return not match["clock"] if match else _named_day(text.strip(), UTC, is_end=False) is not None


def _named_day(given: str, zone: tzinfo | None, is_end: bool) -> date | None:
    """A month stands for its first day, or with `is_end` for its last."""
    if (days_ago := {"today": 0, "yesterday": 1}.get(given.lower())) is not None:
        return datetime.now(zone).date() - timedelta(days=days_ago)
    with suppress(ValueError):
        if not re.fullmatch(r"\d{4}-\d\d?", given):
            return datetime.strptime(given, "%d %b %Y").replace(tzinfo=zone).date()
        first = parse_date(f"{given}-01")
        return first.replace(day=monthrange(first.year, first.month)[1]) if is_end else first
    return None


def _absolute(given: str, zone: tzinfo | None, is_end: bool) -> datetime | None:
    if (unix := re.fullmatch(r"(\d+)(\.\d+)?", given)) and len(unix[1]) in _MILLISECONDS_BY_DIGITS:
        return _UNIX_EPOCH + timedelta(milliseconds=round(float(given) * _MILLISECONDS_BY_DIGITS[len(unix[1])]))
    if (parts := _PARTS.fullmatch(given)) is None:
        return None
    day = parse_date(parts["day"])
    clock = re.sub(r"^(\d:)", r"0\1", parts["clock"] or "")
    offset = "Z" if (parts["offset"] or "").isalpha() else parts["offset"] or ""
    if len(clock) <= len("18") and offset.startswith("-") and not _WESTERN_OFFSET.fullmatch(offset):
        raise ValueError(f"no time zone has the offset {offset}; write a time of day as in {day}T18:30")
    # `fromisoformat` reads 18.30 as 18:00:00.3, and 18-30 as an hour with an offset.
    if re.match(r"\d\d(-|(:?\d\d)?[.,]0*[1-9])", clock):
        raise ValueError("write a time of day with colons, as in 18:30; only seconds can have a fraction")
    found = datetime.fromisoformat(f"{day}T{clock or '00:00'}{offset}")
    if clock:
        return found if found.tzinfo else _in_zone(found, zone)
    if is_end and day == date.max:
        return datetime.max.replace(tzinfo=UTC)
    # Where a clock change skips or repeats midnight, the default `fold` gives the first instant of the day.
    midnight = datetime.combine(day + timedelta(days=is_end), time(), found.tzinfo or zone)
    return midnight.astimezone(UTC) - timedelta(microseconds=is_end)


def _in_zone(local: datetime, zone: tzinfo | None) -> datetime:
    """Converts a wall-clock time to UTC. Raises ValueError if a clock change skips it, or makes it occur twice."""
    # Python accepts both cases silently. `fold` selects the offset before or after the change (PEP 495).
    before, after = (local.replace(tzinfo=zone, fold=fold).astimezone(UTC) for fold in (0, 1))
    if before == after:
        return before
    first, second = (each.astimezone(zone) for each in sorted((before, after)))
    if first.replace(tzinfo=None) == local:
        raise ValueError(f"a clock change makes it occur twice; write {first.isoformat()} or {second.isoformat()}")
    raise ValueError(f"a clock change skips it; write {first.isoformat()} or {second.isoformat()}")


def _relative(given: str, durations_are_past: bool) -> datetime | None:
    if given.lower() == "now":
        return datetime.now(UTC)
    match = re.fullmatch(r"(?P<before>in\s+|[-+])?(?P<duration>.*?[A-Za-z])(?P<after>\s+ago)?", given, re.IGNORECASE)
    # "in 2h ago" names two directions.
    if match is None or (match["before"] and match["after"]):
        return None
    try:
        seconds = parse_seconds(match["duration"])
    except ValueError:
        return None
    if not (match["before"] or match["after"] or durations_are_past):
        raise ValueError(f"write '{given} ago' or 'in {given}'")
    is_future = match["before"] not in (None, "-")
    return datetime.now(UTC) + timedelta(seconds=seconds if is_future else -seconds)
