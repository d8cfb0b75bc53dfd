"""Converts the calendar options of a schedule to their message."""

from collections.abc import Container, Iterable
from copy import deepcopy
from datetime import UTC, date, datetime, time, timedelta, tzinfo
from typing import Any, Final, get_args
from zoneinfo import ZoneInfo

from konik.api.pb.schedules_pb2 import ScheduleCalendar, WorkingDays
from konik.sdk.errors import WorkflowError, abridged
from konik.sdk.language.calendars import CalendarOptions, Roll
from konik.sdk.language.working_days import Calendar
from konik.sdk.resources import time_zones

EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
MILLISECOND: Final = timedelta(milliseconds=1)


def calendar_of(options: CalendarOptions, zone: tzinfo) -> ScheduleCalendar:
    """Raises TypeError for an unknown option, and WorkflowError for a wrong one."""
    for name in sorted(options.keys() - CalendarOptions.__annotations__.keys()):
        raise TypeError(f"every() got an unexpected keyword argument {name!r}")
    calendar = ScheduleCalendar(phase_seconds=_seconds(options, "phase"), jitter_seconds=_seconds(options, "jitter"))
    if (start := options.get("start")) is not None:
        calendar.start_ms = _milliseconds("start", start, time.min, zone)
    if (end := options.get("end")) is not None:
        calendar.end_ms = _milliseconds("end", end, time.max, zone)
    days: list[Any] = list(options.get("skip", ()))
    for day in (each for each in days if isinstance(each, datetime) or not isinstance(each, date)):
        raise WorkflowError(f"skip takes a list of dates, such as [date(2027, 12, 25)], not {abridged(repr(day))}")
    calendar.skipped_days.extend(sorted({(each - EPOCH.date()).days for each in days}))
    if (working := options.get("calendar")) is not None:
        weekend, years, by_year = working.days_off
        exceptions = [(day - EPOCH.date()).days for year in by_year for day in by_year[year]]
        calendar.working_days.CopyFrom(WorkingDays(weekend=weekend, exceptions=exceptions, years=years))
    if (roll := options.get("roll")) is not None:
        if roll not in get_args(Roll):
            raise WorkflowError(f"roll is 'before', 'after' or 'never', not {abridged(repr(roll))}")
        calendar.MergeFrom(ScheduleCalendar(roll=f"ROLL_{roll.upper()}"))
    return calendar


def zone_of(timezone: object, options: CalendarOptions) -> str:
    """Returns the official name of a schedule's zone. Raises WorkflowError."""
    calendar: object = options.get("calendar")
    if calendar is None:
        return time_zones.official_name((zone_of_start(options) or "UTC") if timezone is None else str(timezone))
    if not isinstance(calendar, Calendar):
        raise WorkflowError(f"calendar takes a Calendar, not {abridged(repr(calendar))}. Pass dates as skip=")
    if timezone is not None and time_zones.official_name(str(timezone)) != calendar.timezone:
        raise WorkflowError(f"the schedule's calendar is for {calendar.timezone}, not {timezone}. Leave out timezone=")
    return time_zones.official_name(calendar.timezone)


def zone_of_start(options: CalendarOptions) -> str | None:
    """Returns the name of the start's `ZoneInfo`. A fixed offset names no zone."""
    start = options.get("start")
    zone = start.tzinfo if isinstance(start, datetime) else None
    return zone.key if isinstance(zone, ZoneInfo) and zone.key in time_zones.names() else None


def listed_days(days: Iterable[date] | date) -> tuple[date, ...]:
    """Raises WorkflowError for a calendar that has dates, but lists none until it is asked for one."""
    if isinstance(days, Calendar):
        raise WorkflowError("skip takes a list of dates. Pass a Calendar as calendar=")
    listed = (days,) if isinstance(days, date) else tuple(days)
    if not listed and isinstance(days, Container) and not isinstance(days, str | bytes):
        asked = deepcopy(days)  # Asking fills it.
        today = datetime.now(UTC).date()
        if any(today + timedelta(days=offset) in asked for offset in range(366)):
            raise WorkflowError(
                f"skip got a {type(days).__name__} that lists no dates, so nothing would be skipped. Write "
                "calendar=Calendar('Europe/Berlin', holidays=…)"
            )
    return listed


def _seconds(options: CalendarOptions, name: str) -> int:
    value = options.get(name) or timedelta()
    if not isinstance(value, timedelta) or value < timedelta() or value.microseconds:
        raise WorkflowError(f"{name} is a timedelta of whole seconds that is not negative, not {abridged(repr(value))}")
    return value // timedelta(seconds=1)


def _milliseconds(name: str, given: object, time_of_day: time, zone: tzinfo) -> int:
    if isinstance(given, date) and not isinstance(given, datetime):
        given = datetime.combine(given, time_of_day, zone)
    if not isinstance(given, datetime) or given.utcoffset() is None:
        raise WorkflowError(f"{name} is a date, or a datetime with a time zone, not {abridged(repr(given))}")
    return (given - EPOCH) // MILLISECOND
