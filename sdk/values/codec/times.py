"""Datetimes and times as strings."""

from datetime import UTC, datetime, time, timedelta, timezone
from zoneinfo import ZoneInfo

from konik.api.programs.naive_timestamps import NAIVE
from konik.sdk.errors import ValueConversionError
from konik.sdk.values.codec.tags import KEEPS_CLASSES, Tagged


def require_aware(value: object) -> datetime:
    """Refuses anything but a datetime with a time zone. A naive one means a different instant on every machine."""
    if not isinstance(value, datetime):
        raise ValueConversionError(f"{value!r} is not a datetime; write datetime(…, tzinfo=UTC) or datetime.now(UTC)")
    if value.utcoffset() is None:
        raise ValueConversionError("the datetime has no time zone; write datetime(…, tzinfo=UTC) or .astimezone()")
    return value


def clock_text(value: datetime | time, *, zulu: bool) -> str:
    """ISO 8601, with the zone's name in brackets as in RFC 9557. `zulu` writes an offset of zero as `Z`."""
    text = value.isoformat()
    if zulu and text.endswith("+00:00") and value.utcoffset() is not None:
        text = text[:-6] + "Z"
    return text + _zone_suffix(value) if isinstance(value, datetime) else text


def _zone_suffix(value: datetime) -> str:
    key = value.tzinfo.key if isinstance(value.tzinfo, ZoneInfo) else None
    return "" if key in (None, "UTC") else f"[{key}]"


def parse_datetime(text: str) -> datetime:
    """Reads `clock_text`. Raises ValueError."""
    plain, bracket, key = text.partition("[")
    value = datetime.fromisoformat(plain)
    return _in_zone(value, key.removesuffix("]")) if bracket else value


def zone_text(value: datetime) -> str:
    """The offset and zone of a datetime, as in `VariableValue.time_zone`."""
    if value.tzinfo is None:
        return NAIVE
    offset = time(tzinfo=timezone(value.utcoffset() or timedelta())).isoformat().removeprefix("00:00:00")
    text = offset + _zone_suffix(value)
    return "" if text == "+00:00" else text


def at_zone(since_epoch: timedelta, zone: str) -> datetime:
    """The instant as a datetime in the zone that `zone_text` wrote. Raises ValueError or OverflowError."""
    if zone == NAIVE:
        return at_zone(since_epoch, "").replace(tzinfo=None)
    offset, bracket, key = zone.partition("[")
    tzinfo = time.fromisoformat(f"00:00{offset}").tzinfo or UTC
    value = datetime(1970, 1, 1, tzinfo=tzinfo) + (since_epoch + (tzinfo.utcoffset(None) or timedelta()))
    return _in_zone(value, key.removesuffix("]")) if bracket else value


def with_tags(document: object, value: datetime | time) -> object:
    """Adds what ISO 8601 does not show."""
    zone = value.tzinfo
    if isinstance(zone, timezone):
        if zone is not UTC and zone.tzname(None) != timezone(zone.utcoffset(None)).tzname(None):
            document = Tagged(document, "tzname", zone.tzname(None))
    elif isinstance(zone, ZoneInfo) and zone.key:
        if isinstance(value, time) and zone.key != "UTC":
            document = Tagged(document, "zone", zone.key)
    elif zone is not None and zone.utcoffset(None) is None and KEEPS_CLASSES.get():  # Its offset depends on the date.
        raise ValueConversionError(
            f"the time zone of class {type(zone).__name__} would arrive without its rules. "
            'Send `value.astimezone(ZoneInfo("Europe/Berlin"))` with your zone, or `value.astimezone(UTC)`'
        )
    return Tagged(document, "fold", 1) if value.fold else document


def restored(value: datetime | time, tag: Tagged) -> datetime | time:
    """Applies a tag of `with_tags`. Raises ValueError."""
    offset = value.utcoffset()
    match tag.name, tag.detail:
        case "fold", 1 if value.replace(fold=1).utcoffset() == offset:  # With other rules, the instant counts.
            return value.replace(fold=1)
        case "tzname", str(name) if offset is not None:
            return value.replace(tzinfo=timezone(offset, name))
        case "zone", str(key) if isinstance(value, time):
            return value.replace(tzinfo=_named_zone(key))
        case _:
            return value


def _named_zone(key: str) -> ZoneInfo:
    try:
        return ZoneInfo(key)
    except KeyError, OSError:
        raise ValueConversionError("the datetime's time zone is unknown on this machine; install tzdata") from None


def _in_zone(value: datetime, key: str) -> datetime:
    zone = _named_zone(key)
    for fold in (0, 1):
        local = value.replace(tzinfo=zone, fold=fold)
        if value.tzinfo is None or local.utcoffset() == value.utcoffset():
            return local
    return value.astimezone(zone)  # The sender has other rules for this zone. The instant counts.
