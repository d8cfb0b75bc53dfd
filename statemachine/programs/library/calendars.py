"""Named time zones and the `calendar` module."""

from datetime import date, datetime, time, timezone

from konik.statemachine import version
from konik.statemachine.programs.errors import raised, type_error, unsupported, value_error
from konik.statemachine.programs.library.tables import attribute, function, method
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.operations.local_times import named_zone
from konik.statemachine.programs.operations.text import charged
from konik.statemachine.programs.runtime import Runtime
from konik.statemachine.programs.values.kinds import Tuple, Zone, plain, type_name
from konik.statemachine.programs.values.zones import days_in_month, is_leap


@function("zoneinfo.ZoneInfo", since=version.ZONE_RULES)
def _zone(runtime: Runtime, /, key: str) -> Zone:
    """The compiler gives a module all zones if it computes a key, so a missing one does not exist."""
    runtime.spend_text(len(key))
    if key in runtime.definitions.zones:
        return named_zone(runtime, key)
    if any(part in f"/{key}/" for part in ("//", "/./", "/../")):
        raise value_error(charged(runtime, f"ZoneInfo keys must be normalized relative paths, got: {key}"))
    raise raised("ZoneInfoNotFoundError", charged(runtime, f"No time zone found with key {key}"))


attribute("key", Zone, since=version.ZONE_RULES)(lambda runtime, zone: zone.key)


@method("tzname", datetime, time, since=version.ZONE_RULES)
def _abbreviation(runtime: Runtime, self: datetime | time, /) -> str | None:
    name = runtime.abbreviation(self)
    return None if name is None else charged(runtime, name)


@method("tzname", timezone, Zone, since=version.ZONE_RULES)
def _abbreviation_at(runtime: Runtime, self: timezone | Zone, moment: datetime | None, /) -> str | None:
    return _abbreviation(runtime, (time() if moment is None else moment).replace(tzinfo=self))


@function("calendar.isleap", since=version.CALENDAR)
def _isleap(runtime: Runtime, /, year: Value) -> bool:
    number = plain(runtime, year)
    if number is None:
        raise type_error("unsupported operand type(s) for %: 'NoneType' and 'int'")
    if not isinstance(number, int):
        raise unsupported(f"isleap of a {type_name(year)}")  # Python applies `%` to anything.
    return is_leap(number)


@function("calendar.monthrange", since=version.CALENDAR)
def _monthrange(runtime: Runtime, /, year: int, month: int) -> Tuple:
    if not 1 <= month <= 12:
        raise raised("IllegalMonthError", f"bad month number {month}; must be 1-12")
    first = date(2000 + year % 400, month, 1)  # The calendar repeats, and Python accepts any year.
    return Tuple(runtime, [first.weekday(), days_in_month(year, month)])
