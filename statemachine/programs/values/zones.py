"""The rules of the named time zones that a module carries. `sdk/compiler/translation/zones.py` writes them.

Hosts have different time zone data, so programs use no other. A datetime stores the offset that it had when it was
made (`Zone`), so it keeps its instant when a migration brings other rules.
"""

import re
from bisect import bisect_right
from dataclasses import dataclass
from datetime import date, datetime, timedelta
from functools import partial
from itertools import accumulate
from typing import Any, Final, NamedTuple

from konik.statemachine.programs.documents import expect, expect_names
from konik.statemachine.programs.errors import InvalidProgram

CHANGES_MAX: Final = 50_000
"""The listed changes of all zones of a module together. Linking is not metered, so this bounds its time."""

_DAY_S: Final = 24 * 3600
_EPOCH_DAY: Final = date(1970, 1, 1).toordinal()
_PERIOD: Final = re.compile(r"(-?\d{1,5}):([-+\w]{1,16})", re.ASCII)
_CHANGE: Final = re.compile(r"(-?\d{1,12}):(\d{1,3})", re.ASCII)
_DAYS_IN_MONTH: Final = (31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31)


def is_leap(year: int) -> bool:
    return year % 4 == 0 and (year % 100 != 0 or year % 400 == 0)


def days_in_month(year: int, month: int) -> int:
    return _DAYS_IN_MONTH[month - 1] + (month == 2 and is_leap(year))


class Period(NamedTuple):
    offset_s: int
    abbreviation: str


class YearlyChange(NamedTuple):
    """A change that happens each year, on the first `weekday` from `day` on."""

    month: int
    day: int
    """Counts from 0 at the start of the month, or backwards from its end if it is negative."""
    weekday: int
    """0 is Monday, and -1 is any day."""
    time_s: int
    """Since 00:00 UTC of that day."""
    period: int

    def instant_s(self, year: int) -> int:
        day = date(year, self.month, 1).toordinal() + self.day + (self.day < 0) * days_in_month(year, self.month)
        if self.weekday >= 0:
            day += (self.weekday - day + 1) % 7
        return (day - _EPOCH_DAY) * _DAY_S + self.time_s


class _Table(NamedTuple):
    instants_s: list[int]
    periods: list[Period]
    """The period before the first instant, and then the one that each instant starts."""

    def start_s(self, index: int, fold: int | None) -> int:
        """Returns when a change happens: in UTC, or on the wall clock of a datetime with that `fold`."""
        if fold is None:
            return self.instants_s[index]
        offsets_s = self.periods[index].offset_s, self.periods[index + 1].offset_s
        return self.instants_s[index] + (min(offsets_s) if fold else max(offsets_s))


@dataclass(slots=True, frozen=True)
class ZoneRules:
    periods: list[Period]
    listed: _Table
    yearly: list[YearlyChange]
    """The changes after the last listed one."""

    @property
    def only_period(self) -> Period | None:
        """The period of a zone whose offset never changes. Python gives a `time` an offset only in such a zone."""
        return None if self.listed.instants_s or self.yearly else self.periods[0]

    def at_instant(self, utc: datetime) -> Period:
        """`utc` has the fields of the instant in UTC."""
        return self._find(utc, None)

    def at_wall_clock(self, local: datetime, fold: int) -> Period:
        """In a gap or a repeated hour, `fold` 0 gives the period before the change and 1 the one after (PEP 495)."""
        return self._find(local, fold)

    def _find(self, moment: datetime, fold: int | None) -> Period:
        table, time_s = self.listed, _seconds(moment)
        # After the last listed transition, the zone's yearly rule gives the offsets.
        if self.yearly and (not table.instants_s or time_s > table.start_s(len(table.instants_s) - 1, fold)):
            table = self._around(moment)
        return table.periods[bisect_right(range(len(table.instants_s)), time_s, key=partial(table.start_s, fold=fold))]

    def _around(self, moment: datetime) -> _Table:
        years = range(max(moment.year - 1, date.min.year), min(moment.year + 1, date.max.year) + 1)
        changes = [(each.instant_s(year), each.period) for year in years for each in self.yearly]
        changes.sort(key=lambda change: change[0])
        return _Table([at for at, _ in changes], [self.periods[period] for _, period in (changes[-1], *changes)])


def _seconds(moment: datetime) -> int:
    return (moment.toordinal() - _EPOCH_DAY) * _DAY_S + moment.hour * 3600 + moment.minute * 60 + moment.second


def offset_of(period: Period) -> timedelta:
    return timedelta(seconds=period.offset_s)


def link_zones(document: Any) -> dict[str, ZoneRules]:
    """Returns the rules of each key."""
    entries = expect(list, expect(dict, document, "the time zones").get("rules"), "the rules of the time zones")
    texts = [expect(str, expect(dict, each, "a time zone").get("changes"), "a zone's changes") for each in entries]
    if sum(text.count(":") for text in texts) > CHANGES_MAX:
        raise InvalidProgram(f"the time zones have more than {CHANGES_MAX:,} changes")
    found: dict[str, ZoneRules] = {}
    for entry in entries:
        found |= dict.fromkeys(expect_names(entry.get("keys"), "the keys of a time zone"), _link_zone(entry))
    return found


def _link_zone(entry: dict[str, Any]) -> ZoneRules:
    periods = [Period(int(offset), name) for offset, name in _pairs(_PERIOD, entry.get("periods"), 256)]
    if not periods or any(abs(each.offset_s) >= _DAY_S for each in periods):
        raise InvalidProgram("a time zone needs offsets, each of less than 24 hours")
    changes = [(int(delay), int(period)) for delay, period in _pairs(_CHANGE, entry["changes"], CHANGES_MAX)]
    if any(delay <= 0 for delay, _ in changes[1:]) or any(period >= len(periods) for _, period in changes):
        raise InvalidProgram("the changes of a time zone must ascend, and each must name one of its periods")
    yearly = expect(list, entry.get("yearly", []), "the yearly changes of a time zone")
    if len(yearly) not in (0, 2):
        raise InvalidProgram("a time zone has two yearly changes, or none")
    listed = _Table([*accumulate(delay for delay, _ in changes)], [periods[0], *(periods[each] for _, each in changes)])
    return ZoneRules(periods, listed, [_link_yearly(each, len(periods)) for each in yearly])


def _pairs(syntax: re.Pattern[str], text: Any, most: int) -> list[tuple[str, str]]:
    words = expect(str, text, "a list of a time zone").split(maxsplit=most)
    matches = [match for match in map(syntax.fullmatch, words) if match]
    if len(matches) < len(words) or len(words) > most:
        raise InvalidProgram("a list of a time zone is malformed or too long")
    return [(match[1], match[2]) for match in matches]


def _link_yearly(fields: Any, periods: int) -> YearlyChange:
    allowed = range(1, 13), range(-7, 366), range(-1, 7), range(-8 * _DAY_S, 8 * _DAY_S), range(periods)
    is_valid = len(expect(list, fields, "a yearly change")) == len(allowed) and all(
        type(field) is int and field in values for field, values in zip(fields, allowed, strict=True)
    )
    if not is_valid:
        raise InvalidProgram("a yearly change must have a month, a day, a weekday, a time and a period")
    return YearlyChange(*fields)
