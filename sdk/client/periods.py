"""Converts the time filters of queries to datetimes."""

from datetime import date, datetime, timedelta

from konik.api.inputs.times import parse_time

TimeFilter = datetime | date | timedelta | None


def bounds(since: TimeFilter, until: TimeFilter, now: datetime) -> tuple[datetime | None, datetime | None]:
    """A timedelta means that long ago, and a date includes its whole day."""

    def past(name: str, given: TimeFilter, is_end: bool) -> datetime | None:
        if isinstance(given, timedelta):
            if given < timedelta():
                raise ValueError(f"{name} is negative; write timedelta(days=7) for seven days ago")
            given = -given
        return bound(name, given, now, is_end=is_end)

    return past("since", since, False), past("until", until, True)


def bound(name: str, given: object, now: datetime, *, is_end: bool = False) -> datetime | None:
    """A timedelta is added to `now`. A date is in this machine's time zone, as on the command line."""
    match given:
        case datetime() if given.utcoffset() is None:
            raise ValueError(f"{name} needs a time zone; write datetime(…, tzinfo=UTC) or .astimezone()")
        case datetime() | None:
            return given
        case date():
            return parse_time(given.isoformat(), is_end=is_end)
        case timedelta():
            return now + given
        case _:
            raise TypeError(f"{name} must be a datetime, a date or a timedelta, but is {given!r}")
