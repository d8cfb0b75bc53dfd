"""Types with awkward values, and the ways to nest them. `test_routes.py` compares these tables with the codec's."""

import enum
import math
from collections import Counter, OrderedDict, abc, deque
from dataclasses import dataclass, make_dataclass
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from fractions import Fraction
from pathlib import Path
from types import NoneType
from typing import Annotated, Any, Generic, Literal, NamedTuple, TypeAliasType, TypeVar, Union
from uuid import UUID
from zoneinfo import ZoneInfo

import attrs
import msgspec
import pydantic
from typing_extensions import TypedDict

from konik.api.pb.ids_pb2 import WfRunId
from konik.sdk import convert, struct

T = TypeVar("T")
BERLIN = ZoneInfo("Europe/Berlin")
NAMED = timezone(timedelta(hours=-5), "EST")
ID, DAY = UUID(int=7), date(2026, 2, 3)


class Specimen(NamedTuple):
    type: Any
    values: list


def of(*values):
    return Specimen(type(values[0]), list(values))


Colour = enum.Enum("Colour", {"RED": "red", "ONE": 1})
Wine = enum.StrEnum("Wine", {"RED": "red"})
Level = enum.IntEnum("Level", "LOW HIGH")
Rights = enum.Flag("Rights", "READ WRITE")


class Ratio(Fraction): ...


convert(Ratio, str, write=str, read=Ratio)


@dataclass
class Box(Generic[T]):
    item: T


@dataclass
class Animal:
    name: str


class Dog(Animal): ...


class Open(pydantic.BaseModel, extra="allow"):
    count: Annotated[int, pydantic.Field(ge=0)]
    link: pydantic.HttpUrl


class Files(pydantic.BaseModel):
    main: Path | None
    others: list[Path]


class Local(pydantic.BaseModel):
    at: datetime


class Row(msgspec.Struct, array_like=True):
    number: int


@struct
@dataclass
class Booking:
    id: str | UUID
    at: datetime
    recent: deque[int]


SCALARS = {
    NoneType: [None],
    bool: [True],
    str: ["", "red", "1", str(ID), str(DAY), "<é\0😀"],
    int: [1, -(2**63)],
    float: [-0.0, 1.0, 1e22, math.inf, math.nan],
    bytes: [b"", b"red", b"\xff"],
    Decimal: [Decimal(1), Decimal("-0.00"), Decimal("1E+3")],
    UUID: [ID],
    date: [DAY],
    datetime: [
        datetime(2026, 10, 25, 2, 30, tzinfo=BERLIN, fold=1),
        datetime(2026, 10, 25, 2, 30, tzinfo=BERLIN),
        datetime(2026, 3, 29, 2, 30, tzinfo=BERLIN, fold=1),
        datetime(2026, 1, 1, tzinfo=UTC, fold=1),
        datetime(2026, 1, 1, microsecond=1, tzinfo=NAMED),
    ],
    time: [time(2, 30, fold=1), time(9, tzinfo=BERLIN), time(9, tzinfo=NAMED), time(tzinfo=UTC)],
    timedelta: [timedelta(seconds=1), timedelta(-3, 0, 1)],
    WfRunId: [WfRunId(id="red")],
}
SUBCLASS_ARGUMENTS = {
    **dict.fromkeys((str, int, float, Decimal, list, tuple, set, frozenset), ("1",)),
    bytes: (b"\xff",),
    dict: ({"b": 1, "a": 2},),
    UUID: (str(ID),),
    date: (2026, 2, 3),
    datetime: (2026, 2, 3, 0, 0, 0, 0, BERLIN),
    time: (9, 0, 0, 0, BERLIN),
    timedelta: (200_000, 0, 1),
}
ABSTRACT = {
    **dict.fromkeys((abc.Sequence, abc.MutableSequence, abc.Collection), [1]),
    **dict.fromkeys((abc.Set, abc.MutableSet), {1}),
    **dict.fromkeys((abc.Mapping, abc.MutableMapping), {"b": 1, "a": 2}),
}
LIBRARIES = {
    "dataclass": lambda name, item: make_dataclass(name, [("item", item)]),
    "attrs": lambda name, item: attrs.make_class(name, {"item": attrs.field(type=item)}),
    "msgspec": lambda name, item: msgspec.defstruct(name, [("item", item)]),
    "pydantic": lambda name, item: pydantic.create_model(name, item=(item, ...)),
    "namedtuple": lambda name, item: NamedTuple(name, [("item", item)]),
    "typeddict": lambda name, item: TypedDict(name, {"item": item}),
}
LEAVES = {
    **{kind.__name__: Specimen(kind, values) for kind, values in SCALARS.items()},
    **{kind.__name__: Specimen(kind, [value]) for kind, value in ABSTRACT.items()},
    **{
        f"own {base.__name__}": of(type(f"Own{base.__name__}", (base,), {})(*arguments))
        for base, arguments in SUBCLASS_ARGUMENTS.items()
    },
    **{kind.__name__: of(*kind) for kind in (Colour, Wine, Level)},
    "flag": of(Rights.READ, Rights.READ | Rights.WRITE),
    "literal": Specimen(Literal["red"], ["red"]),
    "JSON": Specimen(dict[str, Any], [{"b": [-0.0, 2**70, None], "a": True}]),
    "bytearray": of(bytearray(b"\xff")),
    "Counter": Specimen(Counter[str], [Counter(b=0, a=2)]),
    "converted": of(Ratio(1)),
    "subclass": of(Animal("a"), Dog("b")),
    "extras": of(Open(count=1, link="https://example.com/", z=1, a=[2.0])),
    "paths": of(Files(main=Path("/a/é"), others=[Path()]), Files(main=None, others=[])),
    "naive": of(Local(at=datetime(2026, 10, 25, 2, 30, fold=1))),  # noqa: DTZ001
    "root": of(pydantic.RootModel[int](1)),
    "array-like": of(Row(1)),
    "struct": of(Booking(ID, SCALARS[datetime][0], deque([1], 2))),
}


def union(*members):
    return Specimen(Union[*(each.type for each in members)], [value for each in members for value in each.values])


def record(library, inner, name="Record"):
    kind = LIBRARIES[library](name, inner.type)
    return Specimen(kind, [kind(item=each) for each in inner.values])


def _each(annotation, make):
    return lambda inner: Specimen(annotation(inner.type), list(map(make, inner.values)))


NESTINGS = {
    "list": lambda inner: Specimen(list[inner.type], [inner.values, []]),
    "tuple": lambda inner: Specimen(tuple[inner.type, ...], [tuple(inner.values)]),
    "pair": _each(lambda item: tuple[int, item], lambda value: (1, value)),
    "set": _each(lambda item: set[item], lambda value: {value}),
    "frozenset": _each(lambda item: frozenset[item], lambda value: frozenset({value})),
    "dict": _each(lambda item: dict[str, item], lambda value: {"b": value, "a": value}),
    "key": _each(lambda item: dict[item, int], lambda value: {value: 1}),
    "OrderedDict": _each(lambda item: OrderedDict[str, item], lambda value: OrderedDict(b=value, a=value)),
    "deque": lambda inner: Specimen(deque[inner.type], [deque(inner.values, size) for size in (None, 0, 50)]),
    "generic": _each(lambda item: Box[item], Box),
    "alias": _each(lambda item: TypeAliasType("Alias", item), lambda value: value),
    "optional": lambda inner: union(inner, of(None)),
    **{name: lambda inner, name=name: record(name, inner) for name in LIBRARIES},
    **{
        f"{name} twins": lambda inner, name=name: union(record(name, inner, "Charge"), record(name, inner, "Refund"))
        for name in LIBRARIES
    },
}


def drawn(random, depth):
    """Returns a random specimen that Python and the libraries can build."""
    if depth == 0:
        return random.choice(list(LEAVES.values()))
    if random.random() < 0.4:
        return union(drawn(random, depth - 1), drawn(random, depth - 1))
    inner = drawn(random, depth - 1)
    try:
        return random.choice(list(NESTINGS.values()))(inner)
    except TypeError, pydantic.PydanticUserError, pydantic.ValidationError:  # Not hashable, or unknown to pydantic.
        return inner
