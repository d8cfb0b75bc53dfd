"""The stored text of the immutable values that JSON cannot express. Its first letter names the class."""

import json
from collections.abc import Callable
from datetime import date, datetime, time, timedelta, timezone, tzinfo
from decimal import Decimal
from functools import lru_cache
from typing import Final

from konik.api.programs.enum_tags import MemberTag
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.values import members
from konik.statemachine.programs.values.classes import Classes, EnumClass, EnumMember, UserClass
from konik.statemachine.programs.values.growing_text import GrowingText
from konik.statemachine.programs.values.kinds import BuiltInClass, Expired, TableFunction, Uuid, Zone, type_name

_MICROSECOND: Final = timedelta(microseconds=1)


def _zone_text(zone: tzinfo | None) -> str:
    """Returns the offset in microseconds, then `@` and the key of a named zone or `=` and a fixed offset's name."""
    if zone is None:
        return ""
    if isinstance(zone, Zone):
        return f"{'' if zone.offset is None else zone.offset // _MICROSECOND} @{zone.key}"
    offset = zone.utcoffset(None) or timedelta()
    name = zone.tzname(None)
    return f"{offset // _MICROSECOND} " + ("" if name == timezone(offset).tzname(None) else f"={name}")


def _zone(text: str) -> tzinfo | None:
    if not text:
        return None
    microseconds, _, name = text.partition(" ")
    offset = int(microseconds or 0) * _MICROSECOND
    if name.startswith("@"):
        return Zone(name[1:], offset if microseconds else None)
    return timezone(offset, name[1:]) if name else timezone(offset)


def _clock_text(value: datetime | time) -> str:
    return f"{value.replace(tzinfo=None).isoformat()} {value.fold} {_zone_text(value.tzinfo)}"


def _clock(kind: type[datetime] | type[time], text: str) -> datetime | time:
    wall_clock, fold, zone = text.split(" ", 2)
    return kind.fromisoformat(wall_clock).replace(tzinfo=_zone(zone), fold=int(fold))


def range_text(value: range) -> str:
    return f"r{value.start} {value.stop} {value.step}"


@lru_cache(maxsize=256)
def _range(text: str) -> range:
    """It is cached because a loop loads its range in every round."""
    return range(*map(int, text.split()))


def _member_text(member: EnumMember) -> str:
    if members.is_unknown(member):
        return "E" + json.dumps([member.value, *members.tag_of(member)], separators=(",", ":"))
    identifier = f"#{member.value}" if member.name is None else f".{member.name}"
    return f"e{len(member.cls.id)} {member.cls.id}{identifier}"


def _member(classes: Classes, text: str) -> Value:
    length, _, rest = text.partition(" ")
    cls, identifier = classes.get(rest[: int(length)]), rest[int(length) :]
    member = None
    if isinstance(cls, EnumClass):
        member = cls.find(int(identifier[1:])) if identifier[0] == "#" else cls.members.get(identifier[1:])
    return member or Expired("a member of an enum that has changed")


def _unknown_member(classes: Classes, text: str) -> Value:
    """A migration may have brought its class."""
    value, *detail = json.loads(text)
    tag = MemberTag(*detail)
    cls = classes.get(tag.class_name)
    if isinstance(cls, EnumClass) and cls.digest == tag.digest and (member := members.member_in(cls, tag, value)):
        return member
    return members.unknown_member(tag, value)


_WRITERS: Final[dict[type, Callable[[Value], str]]] = {
    str: lambda value: "s" + value,
    GrowingText: lambda value: "s" + value.read(),
    bytes: lambda value: "b" + value.hex(),
    int: lambda value: f"i{value}",
    Decimal: lambda value: f"D{value!s}",
    date: lambda value: f"d{value.toordinal()}",
    datetime: lambda value: "m" + _clock_text(value),
    time: lambda value: "t" + _clock_text(value),
    timedelta: lambda value: f"l{value // _MICROSECOND}",
    timezone: lambda value: "z" + _zone_text(value),
    Zone: lambda value: "z" + _zone_text(value),
    range: range_text,
    Uuid: lambda value: f"u{value.number:x}",
    EnumMember: _member_text,
    BuiltInClass: lambda value: "y" + value.name,
    TableFunction: lambda value: "f" + value.name,
    Expired: lambda value: "x" + value.description,
}

_READERS: Final[dict[str, Callable[[str], Value]]] = {
    "s": str,
    "b": bytes.fromhex,
    "i": int,
    "D": Decimal,
    "d": lambda text: date.fromordinal(int(text)),
    "m": lambda text: _clock(datetime, text),
    "t": lambda text: _clock(time, text),
    "l": lambda text: int(text) * _MICROSECOND,
    "z": _zone,
    "r": _range,
    "u": lambda text: Uuid(int(text, 16)),
    "y": BuiltInClass,
    "f": TableFunction,
    "x": Expired,
}


def scalar_text(value: Value) -> str:
    writer = _WRITERS.get(type(value))
    if writer is not None:
        return writer(value)
    return "c" + value.id if isinstance(value, UserClass) else f"xa {type_name(value)} object"


def scalar(classes: Classes, text: str) -> Value:
    """Reverses `scalar_text`. A class that a migration has removed gives an `Expired`."""
    if (read := _READERS.get(text[0])) is not None:
        return read(text[1:])
    if text[0] == "e":
        return _member(classes, text[1:])
    if text[0] == "E":
        return _unknown_member(classes, text[1:])
    return classes.get(text[1:]) or Expired("a class that was removed")
