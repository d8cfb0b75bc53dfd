"""Reads the holidays and the weekend of a `Calendar`."""

import warnings
from calendar import SATURDAY, SUNDAY
from collections.abc import Iterable
from copy import deepcopy
from datetime import date, datetime
from typing import Any, Final, NamedTuple

from konik.sdk.errors import WorkflowError, abridged

YEARS: Final = range(2020, 2051)
"""The years for which an object of `holidays` is asked. They reach at least 20 years beyond this release.

If they followed the clock, unchanged code would be new code in January, and a restarted worker would undo a rollback.
"""

_WEEK: Final = frozenset(range(7))


class DaysOff(NamedTuple):
    weekend: tuple[int, ...]
    """Monday is 0."""
    exceptions: dict[int, list[date]]
    """For each year that has a holiday, the weekdays that are off and the days of the weekend that are not, in order.

    Other years are unknown. It is empty for a calendar without holidays, which knows every year.
    """


def days_off(holidays: Iterable[date] | None, weekend: Iterable[int] | None) -> DaysOff:
    """Raises WorkflowError."""
    free = frozenset((SATURDAY, SUNDAY) if weekend is None else weekend)
    if not free < _WEEK:
        raise WorkflowError("weekend takes up to six numbers from 0 to 6, such as [calendar.FRIDAY, calendar.SATURDAY]")
    days = () if holidays is None else holidays
    found = _expanded(days, free, weekend is None) if hasattr(days, "weekend") else _listed(days, free)
    if holidays is not None and not found.exceptions:
        raise WorkflowError("holidays has no dates, so the calendar would know no year. Add some, or leave it out")
    return found


def _listed(holidays: Iterable[Any], weekend: frozenset[int]) -> DaysOff:
    days = list(holidays)
    for day in days:
        if isinstance(day, datetime) or not isinstance(day, date):
            raise WorkflowError(f"holidays takes dates, such as {{date(2027, 12, 25)}}, not {abridged(repr(day))}")
    exceptions: dict[int, list[date]] = {year: [] for year in sorted({day.year for day in days})}
    for day in sorted(set(days)):
        if day.weekday() not in weekend:
            exceptions[day.year].append(day)
    return DaysOff(tuple(sorted(weekend)), exceptions)


def _expanded(given: Any, weekend: frozenset[int], has_own_week: bool) -> DaysOff:
    """A sum such as `holidays.DE() + holidays.IL()` forgets the weeks of its parts, so those are asked."""
    holidays = deepcopy(given)  # Asking fills it.
    parts = getattr(holidays, "holidays", [holidays])
    years = [year for year in YEARS if _is_complete(holidays, parts, year)]
    if not has_own_week or not years:
        return _listed([day for day in holidays if day.year in years], weekend)
    weekends = {frozenset(day.weekday() for day in _days(years[-1])[-7:] if part.is_weekend(day)) for part in parts}
    if len(weekends) > 1:
        raise WorkflowError("holidays is a sum of calendars whose weekends differ. Pass weekend=")
    (weekend,) = weekends

    def is_exception(day: date) -> bool:
        is_off = not all(part.is_working_day(day) for part in parts) or (day in holidays and len(parts) > 1)
        return is_off != (day.weekday() in weekend)

    return DaysOff(tuple(sorted(weekend)), {year: list(filter(is_exception, _days(year))) for year in years})


def _is_complete(holidays: Any, parts: list[Any], year: int) -> bool:
    """Fills in the year. The package only warns if it lacks some of its holidays, as for India after 2035."""
    with warnings.catch_warnings(record=True, action="always", category=UserWarning) as caught:
        holidays.get(date(year, 1, 1))
    is_partial = any(warning.category is UserWarning for warning in caught)
    return not is_partial and all(any(day.year == year for day in part) for part in parts)


def _days(year: int) -> list[date]:
    return list(map(date.fromordinal, range(date(year, 1, 1).toordinal(), date(year + 1, 1, 1).toordinal())))
