"""Reads the holidays and the weekend of a `Calendar`."""

import warnings
from calendar import SATURDAY, SUNDAY
from collections.abc import Iterable, Iterator, Mapping
from copy import deepcopy
from datetime import date, datetime
from typing import Any, Final, NamedTuple

from konik.sdk.errors import WorkflowError, abridged

YEARS: Final = range(2020, 2051)
"""The years for which an object of `holidays` is asked. They reach at least 20 years beyond this release.

If they followed the clock, unchanged code would be new code in January, and a restarted worker would undo a rollback.
"""

_WEEK: Final = frozenset(range(7))

type Holidays = Mapping[int, Iterable[date]] | Mapping[date, str]
"""Dates by year, or an object of the `holidays` package, which maps dates to names."""

_NEEDS_YEARS: Final = (
    "holidays takes an object of the holidays package, such as holidays.DE(), or dates by year, such as "
    "{2027: [date(2027, 12, 25)]}. A plain list of dates does not say for which years it is complete. Pass your "
    "company's own days as closed="
)


class DaysOff(NamedTuple):
    weekend: tuple[int, ...]
    """Monday is 0."""
    years: tuple[int, ...]
    """The years whose holidays are known. It is empty for a calendar without holidays, which knows every year."""
    exceptions: dict[int, list[date]]
    """By year and in order, the weekdays that are off and the days of the weekend that are not."""


def days_off(holidays: Holidays | None, closed: Iterable[date], weekend: Iterable[int] | None) -> DaysOff:
    """Raises WorkflowError."""
    free = frozenset((SATURDAY, SUNDAY) if weekend is None else weekend)
    if not free < _WEEK:
        raise WorkflowError("weekend takes up to six numbers from 0 to 6, such as [calendar.FRIDAY, calendar.SATURDAY]")
    own = _dates("closed", closed)
    if holidays is None:
        return DaysOff(tuple(sorted(free)), (), _exceptions(own, {day.year for day in own}, free))
    if _is_of_package(holidays):
        return _of_package(holidays, own, free, has_own_week=weekend is None)
    by_year = _by_year(holidays)
    exceptions = _exceptions(own.union(*by_year.values()), by_year, free)
    return DaysOff(tuple(sorted(free)), tuple(exceptions), exceptions)


def _is_of_package(days: object) -> bool:
    """The package is optional, so it is not imported."""
    return hasattr(days, "weekend_workdays")


def _dates(name: str, given: Any) -> set[date]:
    if not isinstance(given, Iterable) or isinstance(given, str):
        raise WorkflowError(f"{name} takes dates in a list, such as [date(2027, 12, 24)], not {abridged(repr(given))}")
    days = list(given)
    if _is_of_package(given) and not days:
        raise WorkflowError(f"{name} got an object of the holidays package that lists no dates. Pass it as holidays=")
    for day in days:
        if isinstance(day, datetime) or not isinstance(day, date):
            raise WorkflowError(f"{name} takes dates, such as date(2027, 12, 24), not {abridged(repr(day))}")
    return set(days)


def _by_year(holidays: object) -> dict[int, set[date]]:
    if not isinstance(holidays, Mapping) or not holidays or not all(isinstance(year, int) for year in holidays):
        raise WorkflowError(_NEEDS_YEARS)
    by_year = {year: _dates(f"holidays[{year}]", days) for year, days in holidays.items()}
    for year, days in by_year.items():
        if others := [day for day in days if day.year != year]:
            raise WorkflowError(f"holidays[{year}] has {min(others)}. List it under its own year, or in closed=")
    return by_year


def _exceptions(days: set[date], years: Iterable[int], weekend: frozenset[int]) -> dict[int, list[date]]:
    weekdays = sorted(day for day in days if day.weekday() not in weekend)
    return {year: [day for day in weekdays if day.year == year] for year in sorted(years)}


def _of_package(given: Any, closed: set[date], weekend: frozenset[int], *, has_own_week: bool) -> DaysOff:
    """A sum such as `holidays.DE() + holidays.IL()` forgets the weeks and years of its parts, so those are asked."""
    filled = deepcopy(given)
    # The package's base class is only a list of dates, which says nothing about years or weeks.
    parts = [part for part in getattr(filled, "holidays", [filled]) if type(part).__name__ != "HolidayBase"]
    if not parts:
        raise WorkflowError(_NEEDS_YEARS)
    complete = set(YEARS).intersection(*map(_complete_years, parts))
    years = sorted(complete if given.expand else complete & given.years)
    if not years:
        raise WorkflowError(f"holidays knows none of the years {YEARS[0]} to {YEARS[-1]}. Pass dates by year instead")
    with warnings.catch_warnings(action="ignore", category=UserWarning):
        for year in years:
            filled.get(date(year, 1, 1))  # Asking fills in the year.
    # Filling a sum restores the days that were removed from it, so the years that it had already are read as given.
    listed = closed.union(given, (day for day in filled if day.year not in given.years))
    if not has_own_week:
        return DaysOff(tuple(sorted(weekend)), tuple(years), _exceptions(listed, years, weekend))
    weekend = _weekend_of(parts, years[-1])

    def is_exception(day: date) -> bool:
        is_off = day in listed or any(part.is_weekend(day) and not part.is_working_day(day) for part in parts)
        return is_off != (day.weekday() in weekend)

    exceptions = {year: list(filter(is_exception, _days(year))) for year in years}
    return DaysOff(tuple(sorted(weekend)), tuple(years), exceptions)


def _complete_years(part: Any) -> Iterator[int]:
    """The package only warns if it lacks some holidays of a year, as for India after 2035, and it warns only once."""
    unasked = deepcopy(part)
    unasked.expand = True
    unasked.years.clear()
    for year in YEARS:
        with warnings.catch_warnings(record=True, action="always", category=UserWarning) as caught:
            unasked.get(date(year, 1, 1))
        if part.start_year <= year <= part.end_year and not any(warning.category is UserWarning for warning in caught):
            yield year


def _weekend_of(parts: list[Any], year: int) -> frozenset[int]:
    last_week = _days(year)[-7:]
    weekends = {frozenset(day.weekday() for day in last_week if part.is_weekend(day)) for part in parts}
    if len(weekends) > 1:
        raise WorkflowError("holidays is a sum of calendars whose weekends differ. Pass weekend=")
    return weekends.pop()


def _days(year: int) -> list[date]:
    return list(map(date.fromordinal, range(date(year, 1, 1).toordinal(), date(year + 1, 1, 1).toordinal())))
