"""The names that test programs can use, and the module that describes them."""

import calendar
import collections
import copy
import dataclasses
import datetime
import decimal
import enum
import itertools
import json
import math
import pathlib
import random
import typing
import uuid
import zoneinfo

import attrs
import msgspec
import pydantic

from konik.statemachine.programs.library.tables import LIBRARIES
from konik.statemachine.version import KNOWN

FUNCTIONS, METHODS, ATTRIBUTES = (getattr(LIBRARIES[KNOWN], table) for table in ("functions", "methods", "attributes"))


@dataclasses.dataclass
class Item:
    name: str
    count: int


@dataclasses.dataclass(frozen=True, order=True)
class Version:
    major: int
    minor: int


class Point(typing.NamedTuple):
    x: int
    y: int


class Order(pydantic.BaseModel):
    id: str
    lines: list[int]


@attrs.frozen
class Tag:
    label: str


class Pair(msgspec.Struct, frozen=True):
    left: int
    right: int


class Color(enum.Enum):
    RED = 1
    GREEN = "g"
    CRIMSON = 1


class Size(enum.StrEnum):
    S = "s"
    L = "a b"


class Mode(str, enum.Enum):  # noqa: UP042 - it prints differently from a StrEnum
    ON = "on"


class Level(enum.IntEnum):
    ZERO = 0
    HIGH = 2


class Access(enum.Flag):
    READ = 1
    WRITE = 2
    RUN = 4


class Bits(enum.IntFlag):
    A = 1
    B = 2


RECORDS = {
    Item: ("dataclass", {"name": "str", "count": "int"}, {}),
    Version: ("dataclass", {"major": "int", "minor": "int"}, {"frozen": True, "order": True}),
    Point: ("namedtuple", {"x": "int", "y": "int"}, {"frozen": True, "order": True}),
    Order: ("pydantic", {"id": "str", "lines": ["list", "int"]}, {}),
    Tag: ("attrs", {"label": "str"}, {"frozen": True}),
    Pair: ("msgspec", {"left": "int", "right": "int"}, {"frozen": True}),
}
ENUMS = (Color, Size, Mode, Level, Access, Bits)
EXCEPTIONS = (ValueError, KeyError, TypeError, LookupError, TimeoutError, StopIteration, Exception)

MODULES = (
    attrs,
    calendar,
    collections,
    copy,
    dataclasses,
    datetime,
    decimal,
    itertools,
    json,
    math,
    msgspec,
    pathlib,
    random,
    uuid,
    zoneinfo,
)
NAMES = {each.__name__: each for each in (*RECORDS, *ENUMS, *MODULES)}


def _record(library, fields, options):
    listed = [{"name": name, "type": kind} for name, kind in fields.items()]
    return {"kind": "record", "library": library, "fields": listed, **options}


def _enum(cls):
    return {
        "kind": "enum",
        "mixin": "str" if issubclass(cls, str) else "int" if issubclass(cls, int) else None,
        "plain_str": issubclass(cls, enum.ReprEnum),
        "flag": issubclass(cls, enum.Flag),
        "members": {name: member.value for name, member in cls.__members__.items()},
    }


def _exception(cls):
    return {"kind": "exception", "mro": [each.__name__ for each in cls.__mro__[:-1]]}


_ENTRIES = {
    **{cls: _record(*description) for cls, description in RECORDS.items()},
    **{cls: _enum(cls) for cls in ENUMS},
    **{cls: _exception(cls) for cls in EXCEPTIONS},
}
CLASSES = {cls.__name__: {"name": cls.__name__, **entry} for cls, entry in _ENTRIES.items()}
