"""Computes when a schedule is due: at an interval, or by a cron expression with five fields in its time zone.

Expressions are evaluated as Debian's cron does it. LittleHorse differs in the two day fields, so `debian_equivalent`
translates the expression of a new schedule.

A schedule with options can also name days by their place in the month: `L` and `LW` are its last day and its last day
from Monday to Friday, and `MON#1` and `FRIL` are its first Monday and its last Friday. Its offsets are Quartz's: `L-3`
is three days before the last, and `15W` is the month's day from Monday to Friday that is nearest to the 15th.

Logs and stored schedules from before the request limits can hold expressions of megabytes. An expression is therefore
read in chunks and only once for each command, and the search for a time does not depend on its length.
"""

import re
from bisect import bisect_left
from calendar import monthrange
from collections.abc import Callable, Iterator
from copy import copy
from datetime import MAXYEAR, date
from functools import cache, lru_cache, partial
from typing import Final, NamedTuple

from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.api.pb.schedules_pb2 import TimeZone
from konik.statemachine import limits
from konik.statemachine.timing import calendars, zones


class CronField(NamedTuple):
    name: str
    values: range
    words: tuple[str, ...] = ()
    """The names of the values, from the first one on."""


class _PlacedDay(NamedTuple):
    """A day of the month that is written with `L` or `W`."""

    number: int
    """A negative one counts from the month's end."""
    avoids_weekend: bool

    def in_month(self, before: int, last: int) -> int | None:
        """`before` is the ordinal of the day before the month, and `last` is the month's length."""
        if abs(self.number) > last:
            return None
        day = self.number if self.number > 0 else last + 1 + self.number
        if not self.avoids_weekend:
            return day
        nearest, other = {6: (day - 1, day + 2), 0: (day + 1, day - 2)}.get((before + day) % 7, (day, day))
        return nearest if 1 <= nearest <= last else other


FIELDS: Final = (
    CronField("minute", range(60)),
    CronField("hour", range(24)),
    CronField("day-of-month", range(1, 32)),
    CronField(
        "month", range(1, 13), ("JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC")
    ),
    CronField("day-of-week", range(8), ("SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT")),
)

_SPAN: Final = re.compile(r"(\*|\d++|[A-Za-z]{3})(?:-(\d++|[A-Za-z]{3}))?")
"""A term of a field's list, without its step."""
_DIGITS_MAX: Final = 4_300
"""The length of a number, with its leading zeros. It is the most that `int` reads."""

_NAMED: Final = {
    "@HOURLY": "0 * * * *",
    **dict.fromkeys(("@DAILY", "@MIDNIGHT"), "0 0 * * *"),
    "@WEEKLY": "0 0 * * 0",
    "@MONTHLY": "0 0 1 * *",
    **dict.fromkeys(("@YEARLY", "@ANNUALLY"), "0 0 1 1 *"),
}
_PLACED_WEEKDAY: Final = re.compile(r"([0-7]|[A-Z]{3})(?:#([1-5])|L)")
_PLACED_DAY: Final = re.compile(r"(?:L(?:-([1-9]|[12]\d|30))?|(0?[1-9]|[12]\d|3[01])(?=W))(W?)")
_LAST: Final = -1

_CHUNK_CHARACTERS: Final = 65_536
_COMMA: Final = re.compile(",")
_BLANK: Final = re.compile(r"\s")

_UNRESTRICTED: Final = ("*", "*/1")
_SUNDAYS: Final = (
    (re.compile(r"(?<!SUN)-SUN\b", re.IGNORECASE), "-7"),  # In a range, SUN is the last day of the week.
    (re.compile(r"\bSUN-7\b", re.IGNORECASE), "7-7"),
    (re.compile(r"(?<![^,])0*+7/"), "0/"),  # Steps from Sunday start at the first day.
)

_EPOCH_DAY: Final = date(1970, 1, 1).toordinal()
_LEAP_YEAR: Final = 2000
_DAY_MINUTES: Final = 24 * 60
_MINUTE_MS: Final = 60_000
_HOUR_MS: Final = 60 * _MINUTE_MS


def debian_equivalent(expression: str) -> str | None:
    """Translates an expression from LittleHorse's dialect to Debian's. Returns None if no change is needed."""
    fields = expression.split(maxsplit=len(FIELDS))
    if len(fields) != len(FIELDS):
        return None
    minute, hour, day, month, weekday = fields
    for pattern, replacement in _SUNDAYS:
        weekday = ",".join(pattern.sub(replacement, chunk) for chunk in _chunks(weekday, _COMMA))
    if day not in _UNRESTRICTED and weekday not in _UNRESTRICTED:
        # Either field may match. Debian's cron requires both to match if one of them starts with a star.
        day, weekday = re.sub(r"^\*", "1-31", day), re.sub(r"^\*", "0-7", weekday)
    translated = [minute, hour, day, month, weekday]
    return None if translated == fields else " ".join(translated)


def normal_form(expression: str) -> str:
    """Returns the expression in upper case, with single spaces. It need not be valid."""
    return " ".join(filter(None, (" ".join(chunk.upper().split()) for chunk in _chunks(expression, _BLANK))))


def times_of(schedule: ScheduledWfRun, *, has_places: bool = True, has_offsets: bool = True) -> calendars.Times:
    """Returns a schedule's interval, or parses its expression with the meaning that it had when it was stored."""
    times = series_of(schedule, has_places=has_places, has_offsets=has_offsets)
    if not schedule.options.HasField("calendar"):
        return times
    return calendars.Narrowed(times.next_on_clock_ms, schedule.options, follows_clock=times.follows_clock)


def series_of(schedule: ScheduledWfRun, *, has_places: bool = True, has_offsets: bool = True) -> Interval | Cron:
    """Like `times_of`, without the schedule's calendar."""
    zone = schedule.options.time_zone if schedule.options.HasField("time_zone") else None
    if schedule.interval_seconds:
        return Interval(schedule.interval_seconds * 1000, phase_ms(schedule), zone)
    expression = schedule.equivalent_cron_expression or schedule.cron_expression
    return _parsed(expression, has_places, has_offsets).in_zone(zone)


def is_daily(schedule: ScheduledWfRun) -> bool:
    """Returns whether its expression or interval has times on five days a week or more."""
    if schedule.interval_seconds:
        return schedule.interval_seconds <= _DAY_MINUTES * 60
    return Cron(schedule.equivalent_cron_expression or schedule.cron_expression).is_daily


@lru_cache(maxsize=256)
def _parsed(expression: str, has_places: bool, has_offsets: bool) -> Cron:
    """Many schedules share an expression, and parsing it would be half of the work of listing one."""
    return Cron(expression, has_places=has_places, has_offsets=has_offsets)


def phase_ms(schedule: ScheduledWfRun) -> int:
    """Returns how long after the multiples of its interval a schedule's times lie, on the wall clock of its zone."""
    calendar = schedule.options.calendar
    if schedule.counts_from_start:
        return zones.wall_ms(schedule.options.time_zone, calendar.start_ms) % (schedule.interval_seconds * 1000)
    return calendar.phase_seconds * 1000


class Interval(NamedTuple):
    """The multiples of a period since the epoch. They depend on no earlier time, so they cannot drift or shift."""

    period_ms: int
    phase_ms: int = 0
    zone: TimeZone | None = None

    @property
    def follows_clock(self) -> bool:
        """A period of more than an hour names times of day."""
        return self.period_ms <= _HOUR_MS

    def next_ms(self, after_ms: int) -> int | None:
        return zones.next_ms(self.zone, self.next_on_clock_ms, after_ms, follows_clock=self.follows_clock)

    def next_on_clock_ms(self, after_ms: int) -> int | None:
        due_ms = ((after_ms - self.phase_ms) // self.period_ms + 1) * self.period_ms + self.phase_ms
        return due_ms if due_ms <= limits.TIME_MS_MAX else None


class Cron:
    """A parsed cron expression, on the wall clock of a time zone or in UTC."""

    def __init__(
        self, expression: str, zone: TimeZone | None = None, *, has_places: bool = True, has_offsets: bool = True
    ) -> None:
        """Raises ValueError with the reason if the expression is invalid.

        `has_places` allows `L`, `#` and `@`. With it, `has_offsets` allows `L-3` and `15W`.
        """
        # With more fields than that, a rejection's message is cut before the count.
        texts = expression.split(maxsplit=limits.MESSAGE_CHARACTERS_MAX)
        if has_places and len(texts) == 1 and texts[0].isascii() and (named := _NAMED.get(texts[0].upper())):
            texts = named.split()
        if len(texts) != len(FIELDS):
            raise ValueError(f"it has {len(texts)} fields, not 5: minute, hour, day of month, month, day of week")
        self._has_offsets = has_offsets
        self._placed_days = set[_PlacedDay]()
        self._placed_weekdays = set[tuple[int, int]]()
        takers = {2: self._take_placed_day, 4: self._take_placed_weekday} if has_places else {}
        values = [_values(field, texts[index], takers.get(index)) for index, field in enumerate(FIELDS)]
        for field, found in zip(FIELDS, values, strict=True):
            if found is None:
                raise ValueError(f"Bad {field.name}")
        self._minutes, self._hours, self._days, self._months, weekdays = (each or [] for each in values)
        self._weekdays = {weekday % 7 for weekday in weekdays}
        self._needs_both_days = texts[2].startswith("*") or texts[4].startswith("*")
        self.follows_clock = texts[0].startswith("*") or texts[1].startswith("*")
        are_daily = len(self._days) == len(FIELDS[2].values), len(self._weekdays) >= 5
        self.is_daily = all(are_daily) if self._needs_both_days else any(are_daily)
        self._zone = zone
        longest = max(monthrange(_LEAP_YEAR, month)[1] for month in self._months)
        shortest_needed = min([*self._days[:1], *(abs(day.number) for day in self._placed_days)])
        if self._needs_both_days and shortest_needed > longest:
            raise ValueError("Bad day-of-month")

    def in_zone(self, zone: TimeZone | None) -> Cron:
        """Returns the same expression on another wall clock."""
        moved = copy(self)
        moved._zone = zone
        return moved

    def _take_placed_day(self, term: str) -> bool:
        if (found := _PLACED_DAY.fullmatch(term)) is None or not (self._has_offsets or term in ("L", "LW")):
            return False
        offset, day, nearest = found.groups()
        self._placed_days.add(_PlacedDay(int(day) if day else _LAST - int(offset or 0), bool(nearest)))
        return True

    def _take_placed_weekday(self, term: str) -> bool:
        if (found := _PLACED_WEEKDAY.fullmatch(term)) is None or (weekday := value_of(FIELDS[4], found[1])) is None:
            return False
        self._placed_weekdays.add((weekday % 7, int(found[2] or _LAST)))
        return True

    def next_ms(self, after_ms: int) -> int | None:
        """Returns the first time after `after_ms`, in milliseconds since the epoch, or None if there is none.

        An expression whose minute or hour starts with a star follows the clock. Any other one names times of day.
        """
        return zones.next_ms(self._zone, self.next_on_clock_ms, after_ms, follows_clock=self.follows_clock)

    def next_on_clock_ms(self, after_ms: int) -> int | None:
        if after_ms + _MINUTE_MS > limits.TIME_MS_MAX:
            return None
        today, earliest = divmod(after_ms // _MINUTE_MS + 1, _DAY_MINUTES)
        for day in self._days_from(date.fromordinal(_EPOCH_DAY + today)):
            if (minute := self._minute_from(earliest if day == today else 0)) is not None:
                return (day * _DAY_MINUTES + minute) * _MINUTE_MS
        return None

    def _days_from(self, start: date) -> Iterator[int]:
        """Yields the matching days, counted from the epoch. The rarest, a leap day's weekday, is 40 years apart."""
        for year in range(start.year, MAXYEAR + 1):
            for month in self._months:
                if (year, month) < (start.year, start.month):
                    continue
                before = date(year, month, 1).toordinal() - 1  # Ordinals that divide by 7 are Sundays.
                first, last = start.day if (year, month) == (start.year, start.month) else 1, monthrange(year, month)[1]
                days = self._days_of_month(before, last)
                for day in days if self._needs_both_days else range(first, last + 1):
                    is_weekday = self._is_weekday((before + day) % 7, day, last)
                    # If both fields must match, this loop has already selected the days of the month.
                    if first <= day <= last and (is_weekday or (not self._needs_both_days and day in days)):
                        yield before + day - _EPOCH_DAY

    def _days_of_month(self, before: int, last: int) -> list[int]:
        if not self._placed_days:
            return self._days
        return sorted({*self._days, *filter(None, (day.in_month(before, last) for day in self._placed_days))})

    def _is_weekday(self, weekday: int, day: int, last: int) -> bool:
        if weekday in self._weekdays or (weekday, (day + 6) // 7) in self._placed_weekdays:
            return True
        return day > last - 7 and (weekday, _LAST) in self._placed_weekdays

    def _minute_from(self, earliest: int) -> int | None:
        """Returns the first matching minute of a day that is not before `earliest`."""
        for hour in self._hours[bisect_left(self._hours, earliest // 60) :]:
            if (place := bisect_left(self._minutes, earliest - hour * 60)) < len(self._minutes):
                return hour * 60 + self._minutes[place]
        return None


def _values(field: CronField, text: str, takes: Callable[[str], bool] | None) -> list[int] | None:
    """Returns the values of a field in order, or None if one of its terms is invalid. `takes` can claim a term.

    Raises ValueError for a syntax error, which is reported before the invalid terms of any field.
    """
    found, is_valid = set[int](), True
    for chunk in _chunks(text, _COMMA):
        span_of = cache(partial(_span, field))
        for term in set(chunk.split(",")):
            if takes is not None and term.isascii() and takes(term.upper()):
                continue
            span, has_step, digits = term.partition("/")
            values = span_of(span, has_step)
            if values is None or (has_step and not digits.isdecimal()):
                raise ValueError(f"the field {text} cannot be read")
            if values and (step := _number(digits) if has_step else 1):
                found.update(values[::step])
            else:
                is_valid = False
    return sorted(found) if is_valid else None


def _span(field: CronField, text: str, has_step: str) -> range | None:
    """Returns the values of a term before its step is applied: none if it is invalid, and None for a syntax error."""
    if text == "*":
        return field.values
    if (match := _SPAN.fullmatch(text)) is None:
        return None
    first = value_of(field, match[1])
    # A single value with a step, such as `5/15`, runs to the end of the field's range.
    last = value_of(field, match[2]) if match[2] else field.values[-1] if has_step else first
    return range(0) if first is None or last is None else range(first, last + 1)


def value_of(field: CronField, text: str) -> int | None:
    word = text.upper()
    value = field.values[field.words.index(word)] if word in field.words else _number(text)
    return value if value is not None and value in field.values else None


def _number(text: str) -> int | None:
    # `isdecimal` and `int` also accept the digits of other scripts, which differ between Unicode versions.
    return int(text) if len(text) <= _DIGITS_MAX and text.isascii() and text.isdecimal() else None


def _chunks(text: str, separator: re.Pattern[str]) -> Iterator[str]:
    """Splits the text at some of its separators, so that splitting one chunk further takes little memory."""
    start = 0
    while (found := separator.search(text, start + _CHUNK_CHARACTERS)) is not None:
        yield text[start : found.start()]
        start = found.end()
    yield text[start:]
