"""`Calendar`, which counts working days.

The compiler translates its methods like the user's own code, so a change there changes the users' workflows.
"""

from collections.abc import Iterable
from datetime import UTC, date, datetime, time
from typing import Final
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from konik.sdk.errors import WorkflowError
from konik.sdk.language.days_off import Holidays, days_off

_DAYS_MAX: Final = 1_000
"""Counting them takes less than the fuel between two steps."""


class Calendar:
    """The working days of a time zone.

    `holidays` takes an object of the `holidays` package, or dates by year: `{2027: [date(2027, 12, 25)]}`. Counting in
    another year raises ValueError. `closed` adds a company's own days off, and makes no year known. `weekend`, such as
    `[calendar.FRIDAY]`, defaults to that of the package's object, or to Saturday and Sunday.
    """

    def __init__(
        self,
        timezone: str | ZoneInfo,
        *,
        holidays: Holidays | None = None,
        closed: Iterable[date] = (),
        weekend: Iterable[int] | None = None,
    ) -> None:
        try:
            self._zone = ZoneInfo(str(timezone))
        except ZoneInfoNotFoundError, ValueError, OSError:
            raise WorkflowError(f"there is no time zone {timezone!r}. Write a name such as 'Europe/Berlin'") from None
        self.timezone = self._zone.key
        self.days_off = days_off(holidays, closed, weekend)
        self._years = self.days_off.years
        # A program builds a constant at each use, and a string costs a fraction of the fuel of a set of dates.
        self._exceptions = "".join(f" {day.toordinal()} " for days in self.days_off.exceptions.values() for day in days)

    def is_working_day(self, day: date) -> bool:
        """A datetime counts in the calendar's zone."""
        if isinstance(day, datetime):
            day = self._local(day)
        self._require_years(day, day)
        return self._is_working(day.toordinal(), self._exceptions)

    def after(self, *, days: int, start: datetime | date | None = None, at: time | None = None) -> datetime:
        """Returns the time 1 to 1,000 working days after `start`, or after now.

        Its time of day is `at`, or the start's. From a date or a day off, it is the day's end.
        """
        if not 1 <= days <= _DAYS_MAX:
            raise ValueError(f"after() counts 1 to {_DAYS_MAX} working days, not {days}")
        if at is not None and at.tzinfo is not None:
            raise ValueError(f"at= is a time of day in {self.timezone}. Leave out its tzinfo")
        start = start or datetime.now(UTC)
        exceptions = self._exceptions
        clock = time.max
        if isinstance(start, datetime):
            start = self._local(start)
            if self._is_working(start.toordinal(), exceptions):
                clock = start.time()
        ordinal = start.toordinal()
        for _ in range(days):
            ordinal += 1
            while not self._is_working(ordinal, exceptions):
                ordinal += 1
        day = date.fromordinal(ordinal)
        self._require_years(start, day)
        # A time that the clock skips or repeats has two readings. The later one never shortens a period.
        due = datetime.combine(day, at or clock, self._zone)
        return max(due.replace(fold=0).astimezone(UTC), due.replace(fold=1).astimezone(UTC)).astimezone(self._zone)

    def _is_working(self, ordinal: int, exceptions: str) -> bool:
        return ((ordinal - 1) % 7 in self.days_off.weekend) == (f" {ordinal} " in exceptions)

    def _require_years(self, first: date, last: date) -> None:
        for year in range(first.year, last.year + 1):
            if self._years and year not in self._years:
                advice = "Add them and deploy, or in a test pass Cluster(now=…)"
                raise ValueError(f"the calendar of {self.timezone} has no holidays for {year}. {advice}")

    def _local(self, timestamp: datetime) -> datetime:
        if timestamp.tzinfo is None:
            raise ValueError("a calendar takes a date, or a datetime with a time zone. Add tzinfo=")
        return timestamp.astimezone(UTC).astimezone(self._zone)
