"""Annotations of every supported kind, with values of each."""

import collections
import enum
import typing
import uuid
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from typing import Any, Final, Generic, Literal, NamedTuple, NewType, NotRequired, TypeAliasType, TypedDict, TypeVar
from uuid import UUID
from zoneinfo import ZoneInfo

import attrs

from konik.api.pb.ids_pb2 import WfRunId
from konik.sdk import convert, struct

T = TypeVar("T")
BERLIN = ZoneInfo("Europe/Berlin")
NOON = datetime(2026, 1, 1, 12, 0, 0, 123456, tzinfo=UTC)
DAY = date(2026, 2, 3)
ID = UUID(int=2**100 + 7)
NAN, INF = float("nan"), float("inf")


UserId = NewType("UserId", str)
Price = NewType("Price", Decimal)
Prices = TypeAliasType("Prices", dict[str, Decimal])
Pair = TypeAliasType("Pair", tuple[T, T], type_params=(T,))
Nested = TypeAliasType("Nested", "list[Nested | date]")


class Colour(enum.Enum):
    RED = "red"
    BLUE = "blue"
    CRIMSON = "red"


class Level(enum.IntEnum):
    LOW = 1
    HIGH = 3


class Mixed(enum.Enum):
    NUMBER = 1
    RATE = 0.19
    NOTHING = None


class Planet(enum.Enum):
    EARTH = (5.97e24, 6.37e6)


class Rights(enum.Flag):
    READ = 1
    WRITE = 2


class Bits(enum.IntFlag):
    A = 1
    B = 4


@dataclass
class Box(Generic[T]):
    item: T


@dataclass
class Page(Generic[T]):
    items: list[T]
    next: "Page[T] | None" = None


@dataclass
class Dates(Page[date]):
    title: str = ""


@dataclass
class Payment:
    amount: int
    key: str = field(init=False, default_factory=lambda: uuid.uuid4().hex)


@dataclass(frozen=True, slots=True, kw_only=True)
class Spot:
    x: int
    y: Final[int] = 0


@dataclass
class Tree:
    value: Decimal
    children: list["Tree"] = field(default_factory=list)


@dataclass
class Charge:
    order: str


@dataclass
class Refund:
    order: str


@dataclass
class Note:
    order: str
    text: str = ""


@dataclass
class Paid:
    order: str
    kind: Literal["paid"] = "paid"


@dataclass
class Failed:
    order: str
    kind: Literal["failed"] = "failed"


@dataclass
class Animal:
    name: str


@dataclass
class Dog(Animal):
    born: date


class Puppy(Dog): ...


@dataclass
class Home:
    pets: list[Animal]


@dataclass
class Untidy:
    note: str = None


@dataclass(frozen=True)
class Cents:
    amount: int
    log: list[str]

    def __post_init__(self):
        object.__setattr__(self, "amount", self.amount * 100)
        self.log.append("converted")


@attrs.define
class Quoted:
    text: str = attrs.field(converter=repr)
    inner: "Quoted | None" = None


class Point(NamedTuple):
    x: Decimal
    y: int = 0


class Meeting(TypedDict):
    at: datetime
    room: NotRequired[UUID]
    next: "NotRequired[Meeting]"


@attrs.frozen
class Account:
    _number: bytes
    owners: frozenset[str] = frozenset()


class Email(str): ...


class Stamp(datetime): ...


@dataclass(frozen=True)
class Money:
    cents: int


convert(Money, int, write=lambda money: money.cents, read=Money)


@struct
@dataclass
class Street:
    street_name: str
    level: Level = Level.LOW


@struct
@dataclass
class Resident:
    home: Street
    since: datetime
    photo: bytes
    rent: Decimal | None
    tags: set[str]
    rooms: dict[int, list[Street]]
    score: float = INF


RESIDENT = Resident(Street("Main"), NOON.astimezone(BERLIN), b"\xff", None, {"b", "a"}, {2: [Street("x")], 1: []})

VALUES = [
    (UserId, UserId("u")),
    (Price, Price(Decimal("1.10"))),
    (Prices, {"pen": Decimal("1.50")}),
    (Pair[date], (DAY, DAY)),
    (Nested, [DAY, [[DAY], []]]),
    (typing.List, [1]),  # noqa: UP006
    (typing.Tuple, (1, "a")),  # noqa: UP006
    (tuple[()], ()),
    (tuple[int, str | None, bytes], (1, None, b"")),
    (tuple[tuple[int, ...], ...], ((1, 2), ())),
    (Mapping[str, date], {"a": DAY}),
    (set[int], {10, 2, -1}),
    (set[str], {"b", "a", "ä"}),
    (frozenset[tuple[int, Colour]], frozenset({(1, Colour.RED), (0, Colour.BLUE)})),
    (set[Spot], {Spot(x=2), Spot(x=1)}),
    (dict[int, str], {2: "b", -1: "a"}),
    (dict[float, int], {1.5: 1, 1e20: 2, INF: 3}),
    (dict[bool, None], {True: None}),
    (dict[int | None, int], {None: 1, 5: 2}),
    (dict[UUID | None, int], {None: 1, ID: 2}),
    (dict[Level, Colour], {Level.HIGH: Colour.RED}),
    (dict[date, Decimal], {DAY: Decimal("1E+3")}),
    (dict[tuple[str, int], int], {("a", 1): 2}),
    (dict[Spot, int], {Spot(x=1): 2}),
    (dict[bytes, int], {b"\x00\xff": 1}),
    (dict[str, str], {"$float": "nan"}),
    (dict[Money, int], {Money(5): 1}),
    (collections.OrderedDict[str, date], collections.OrderedDict(b=DAY, a=DAY)),
    (collections.Counter[int], collections.Counter([1, 1, 2])),
    (collections.deque[UUID], collections.deque([ID])),
    (bytes, b"\x00\xff"),
    (bytearray, bytearray(b"\x00\xff")),
    (float, NAN),
    (float, -INF),
    (float, -0.0),
    (Decimal, Decimal("NaN")),
    (Decimal, Decimal("-0.00")),
    (list[int], [2**63, -(10**30), 2**63 - 1]),
    (list[float], [NAN, INF, 1e-7, 1e22, 5.0]),
    (list[Any], [NAN, 2**70, None, {"a": [1.0, True]}]),
    (list[str], ["<a href='x'>&\u2028\"\\\x00\x7f😀"]),
    (datetime, NOON),
    (datetime, NOON.astimezone(timezone(-timedelta(hours=3, minutes=30)))),
    (datetime, NOON.astimezone(BERLIN)),
    (datetime, datetime(2026, 10, 25, 2, 30, fold=1, tzinfo=BERLIN)),
    (datetime, datetime(2026, 3, 29, 2, 30, tzinfo=BERLIN)),
    (datetime, datetime(1880, 1, 1, tzinfo=BERLIN)),
    (datetime, datetime.min.replace(tzinfo=UTC)),
    (datetime, datetime.max.replace(tzinfo=UTC)),
    (time, time(7, 30, 0, 5, tzinfo=timezone(timedelta(hours=2)))),
    (timedelta, timedelta(days=-3, microseconds=1)),
    (list[timedelta], [timedelta.max, timedelta.min, timedelta(days=200_000, microseconds=1)]),
    (WfRunId, WfRunId(id="c", parent_wf_run_id=WfRunId(id="p"))),
    (Email, Email("a@example.com")),
    (Stamp, Stamp(2026, 1, 1, tzinfo=BERLIN)),
    (Money, Money(5)),
    (Colour, Colour.CRIMSON),
    (Level, Level.HIGH),
    *((Mixed, member) for member in Mixed),
    (Planet, Planet.EARTH),
    (Rights, Rights.READ | Rights.WRITE),
    (Rights, Rights(0)),
    (Bits, Bits.A | Bits.B),
    (Literal["a", None], None),
    (Literal[Level.HIGH], Level.HIGH),
    (list[Literal[1, True, "1", b"x"]], [1, True, "1", b"x"]),
    (list[int | float | bool | str | None], [1, 1.0, True, "1", None]),
    (list[date | datetime | time | UUID | Decimal | int], [DAY, NOON, time(1), ID, Decimal(20260203), 5]),
    (list[Literal["all"] | UUID], ["all", ID]),
    (list[Colour | Level], [Colour.RED, Level.LOW]),
    (list[list[int] | list[str]], [[], [1], ["a"]]),
    (list[tuple[int] | tuple[Decimal, int]], [(1,), (Decimal(1), 1)]),
    (Charge | Note, Note("o")),
    (Note | Charge, Charge("o")),
    (Paid | Failed, Failed("o")),
    (Box[int] | Box[date], Box(DAY)),
    (Payment, Payment(1)),
    (Page[Decimal], Page([Decimal(1)], Page([Decimal(2)]))),
    (Dates, Dates([DAY], Page([DAY]))),
    (Tree, Tree(Decimal(1), [Tree(Decimal(2), [Tree(Decimal(3))])])),
    (Animal, Dog("Rex", DAY)),
    (Animal | Dog, Puppy("Rex", DAY)),
    (Home, Home([Animal("a"), Dog("b", DAY), Puppy("c", DAY)])),
    (Untidy, Untidy()),
    (Cents | Note, Cents(1, [])),
    (Quoted, Quoted("a", Quoted("b"))),
    (Point, Point(Decimal("1.0"), 2)),
    (Meeting, {"at": NOON, "next": {"at": NOON, "room": ID}}),
    (Account, Account(b"\xff", frozenset({"a"}))),
    (Resident, RESIDENT),
    (list[Resident], [RESIDENT]),
]
