"""The constructors, methods and attributes of dates, times, durations and time zones."""

from collections.abc import Callable
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from typing import Final, TypeAlias

from konik.statemachine import version
from konik.statemachine.programs.errors import Raised, type_error, unsupported
from konik.statemachine.programs.library.tables import ABSENT, function, host_attributes, method
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.operations.local_times import converted, in_zone
from konik.statemachine.programs.operations.text import charged
from konik.statemachine.programs.runtime import Runtime
from konik.statemachine.programs.strings import time_text
from konik.statemachine.programs.strings.time_text import checked_date, checked_time
from konik.statemachine.programs.values.classes import ISO_CALENDAR_DATE
from konik.statemachine.programs.values.kinds import Record, Zone

Number: TypeAlias = int | float
AnyZone: TypeAlias = timezone | Zone | None

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_OUT_OF_RANGE: Final = "date value out of range"
_ZONE_NAME_MAX: Final = 64
_COST: Final = 40

host_attributes("year month day", date, datetime)
host_attributes("hour minute second microsecond tzinfo fold", datetime, time)
host_attributes("days seconds microseconds", timedelta)


def _local_zone() -> Raised:
    return unsupported("the local time zone (pass tz=UTC, or use an aware datetime)")


@function("datetime.date")
def _date(runtime: Runtime, /, year: int, month: int, day: int) -> date:
    runtime.spend(_COST)
    return checked_date(year, month, day)


@function("datetime.time")
def _time(
    runtime: Runtime,
    /,
    hour: int = 0,
    minute: int = 0,
    second: int = 0,
    microsecond: int = 0,
    tzinfo: AnyZone = None,
    *,
    fold: int = 0,
) -> time:
    runtime.spend(_COST)
    return in_zone(runtime, checked_time(hour, minute, second, microsecond, fold).replace(fold=fold), tzinfo)


@function("datetime.datetime")
def _datetime(
    runtime: Runtime,
    /,
    year: int,
    month: int,
    day: int,
    hour: int = 0,
    minute: int = 0,
    second: int = 0,
    microsecond: int = 0,
    tzinfo: AnyZone = None,
    *,
    fold: int = 0,
) -> datetime:
    day_part = _date(runtime, year, month, day)
    return _combine(runtime, day_part, _time(runtime, hour, minute, second, microsecond, fold=fold), tzinfo)


@function("datetime.timedelta", invalid="timedelta value out of range")
def _timedelta(
    runtime: Runtime,
    /,
    days: Number = 0,
    seconds: Number = 0,
    microseconds: Number = 0,
    milliseconds: Number = 0,
    minutes: Number = 0,
    hours: Number = 0,
    weeks: Number = 0,
) -> timedelta:
    runtime.spend(10)
    return timedelta(days, seconds, microseconds, milliseconds, minutes, hours, weeks)


@function("datetime.timezone", invalid="offset must be strictly between -24 and 24 hours")
def _timezone(runtime: Runtime, /, offset: timedelta, name: str = ABSENT) -> timezone:
    if name is ABSENT:
        return timezone(offset)
    if len(name) > _ZONE_NAME_MAX:
        raise unsupported(f"a time zone name of more than {_ZONE_NAME_MAX} characters")
    return timezone(offset, name)


def _entry_time(runtime: Runtime) -> datetime:
    runtime.spend(_COST)
    if not version.COMPUTATION_QUEUE.is_in(runtime.host.active_version()):
        runtime.withhold(0)  # A later slice would belong to an entry with another time.
    return _EPOCH + timedelta(milliseconds=runtime.host.now_ms())


@function("datetime.datetime.now")
def _now(runtime: Runtime, /, tz: AnyZone = None) -> datetime:
    return _astimezone(runtime, _entry_time(runtime), tz)


@function("time.time")
def _seconds_now(runtime: Runtime, /) -> float:
    return _entry_time(runtime).timestamp()


@function("datetime.datetime.fromtimestamp", invalid=_OUT_OF_RANGE)
def _fromtimestamp(runtime: Runtime, timestamp: Number, /, tz: AnyZone = None) -> datetime:
    try:
        moment = _EPOCH + timedelta(seconds=timestamp)
    except OverflowError:
        raise (OverflowError if abs(timestamp) >= 2**63 else ValueError) from None
    return _astimezone(runtime, moment, tz)


@function("datetime.datetime.fromtimestamp", invalid=_OUT_OF_RANGE, since=version.COMMON_LIBRARY)
def _from_any_number(runtime: Runtime, timestamp: Number | Decimal, /, tz: AnyZone = None) -> datetime:
    return _fromtimestamp(runtime, float(timestamp) if isinstance(timestamp, Decimal) else timestamp, tz)


@function("datetime.datetime.combine")
def _combine(runtime: Runtime, /, date: date, time: time, tzinfo: AnyZone = ABSENT) -> datetime:
    return in_zone(runtime, datetime.combine(date, time), time.tzinfo if tzinfo is ABSENT else tzinfo)


@function("datetime.date.fromordinal", invalid="ordinal is out of range")
def _fromordinal(runtime: Runtime, ordinal: int, /) -> date:
    if abs(ordinal) >= 2**31:
        raise OverflowError
    return date.fromordinal(ordinal)


def _register_parser(name: str, parse: Callable[[Runtime, str], Value]) -> None:
    @function(f"datetime.{name}.fromisoformat")
    def fromisoformat(runtime: Runtime, text: str, /) -> Value:
        return parse(runtime, text)


_register_parser("date", time_text.parse_date)
_register_parser("time", time_text.parse_time)
_register_parser("datetime", time_text.parse_datetime)


@function("datetime.datetime.strptime")
def _strptime(runtime: Runtime, text: str, template: str, /) -> datetime:
    return time_text.strptime(runtime, text, template)


@method("strftime", date, datetime, time)
def _strftime(runtime: Runtime, self: date | time, /, format: str) -> str:
    return time_text.strftime(runtime, self, format)


@method("isoformat", date)
def _date_isoformat(runtime: Runtime, self: date, /) -> str:
    return charged(runtime, self.isoformat())


@method("isoformat", time, invalid="Unknown timespec value")
def _time_isoformat(runtime: Runtime, self: time, /, timespec: str = "auto") -> str:
    runtime.spend(10)
    return charged(runtime, self.isoformat(timespec[:20]))


@method("isoformat", datetime, invalid="Unknown timespec value")
def _isoformat(runtime: Runtime, self: datetime, /, sep: str = "T", timespec: str = "auto") -> str:
    if len(sep) != 1:
        raise type_error("isoformat() argument 1 must be a unicode character, not str")
    runtime.spend(10)
    return charged(runtime, self.isoformat(sep, timespec[:20]))


@method("astimezone", datetime, invalid=_OUT_OF_RANGE)
def _astimezone(runtime: Runtime, self: datetime, /, tz: AnyZone = None) -> datetime:
    if tz is None or self.tzinfo is None:
        raise _local_zone()
    runtime.spend(10)
    return converted(runtime, self, tz) if isinstance(tz, Zone) else self.astimezone(tz)


@method("timestamp", datetime)
def _timestamp(runtime: Runtime, self: datetime, /) -> float:
    if self.tzinfo is None:
        raise _local_zone()
    return self.timestamp()


@method("replace", date)
def _replace_date(runtime: Runtime, self: date, /, year: int = ABSENT, month: int = ABSENT, day: int = ABSENT) -> date:
    return _date(runtime, **_fields(self, year=year, month=month, day=day))


@method("replace", time)
def _replace_time(
    runtime: Runtime,
    self: datetime | time,
    /,
    hour: int = ABSENT,
    minute: int = ABSENT,
    second: int = ABSENT,
    microsecond: int = ABSENT,
    tzinfo: AnyZone = ABSENT,
    *,
    fold: int = ABSENT,
) -> time:
    fields = _fields(self, hour=hour, minute=minute, second=second, microsecond=microsecond, tzinfo=tzinfo, fold=fold)
    return _time(runtime, **fields)


@method("replace", datetime)
def _replace_datetime(
    runtime: Runtime,
    self: datetime,
    /,
    year: int = ABSENT,
    month: int = ABSENT,
    day: int = ABSENT,
    hour: int = ABSENT,
    minute: int = ABSENT,
    second: int = ABSENT,
    microsecond: int = ABSENT,
    tzinfo: AnyZone = ABSENT,
    *,
    fold: int = ABSENT,
) -> datetime:
    day_part = _replace_date(runtime, self, year, month, day)
    return _combine(
        runtime, day_part, _replace_time(runtime, self, hour, minute, second, microsecond, tzinfo, fold=fold)
    )


def _fields(value: date | time, **changes: Value) -> dict[str, Value]:
    return {name: getattr(value, name) if change is ABSENT else change for name, change in changes.items()}


@method("isocalendar", date, datetime)
def _isocalendar(runtime: Runtime, self: date, /) -> Record:
    return Record(runtime, ISO_CALENDAR_DATE, dict(zip(ISO_CALENDAR_DATE.fields, self.isocalendar(), strict=True)))


def _register_getter(name: str, *classes: type) -> None:
    @method(name, *classes)
    def get(runtime: Runtime, self: Value, /) -> Value:
        return getattr(self, name)()


for _name in ("weekday", "isoweekday", "toordinal"):
    _register_getter(_name, date, datetime)
_register_getter("date", datetime)
_register_getter("time", datetime)
_register_getter("utcoffset", datetime, time)
_register_getter("total_seconds", timedelta)


@method("utcoffset", timezone, Zone)
def _zone_offset(runtime: Runtime, self: timezone | Zone, moment: datetime | None, /) -> timedelta | None:
    return (in_zone(runtime, time(), self) if moment is None else in_zone(runtime, moment, self)).utcoffset()
