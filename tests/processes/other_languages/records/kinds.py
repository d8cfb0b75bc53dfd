"""A record with a field of every kind that the guide lists."""

from dataclasses import dataclass, field
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum, IntEnum
from typing import Any, Literal, TypedDict
from uuid import UUID

import msgspec

from konik.sdk import task


class Speed(Enum):
    NEXT_DAY = "next-day"


class Level(IntEnum):
    HIGH = 2


class Size(TypedDict):
    width_mm: int


class Window(msgspec.Struct):
    length: timedelta


@dataclass
class Tree:
    """It contains itself."""

    left_child: "Tree | None"


@dataclass
class SKUPrice:
    net_amount: Decimal


@dataclass
class Kinds:
    large_number: int
    amount: Decimal
    ratio: float
    text: str
    data: bytes
    id: UUID
    created_at: datetime
    day: date
    clock: time
    delay: timedelta
    window: Window
    speed: Speed
    level: Level
    mode: Literal["air", "sea"]
    size: Size
    tree: Tree
    tags: set[str]
    pair: tuple[int, str]
    either: int | str
    gaps: list[int | None]
    counts: dict[str, int]
    prices: dict[str, list[SKUPrice]]
    extra: dict[str, Any]
    no_number: int | None
    no_speed: Speed | None
    no_list: list[str] | None
    no_map: dict[str, int] | None
    empty_list: list[str] | None
    is_new: bool = True
    sizes: list[int] = field(default_factory=lambda: [1])


@task
def echo(kinds: Kinds) -> Kinds: ...


SPECIMEN = Kinds(
    large_number=-(2**60) - 1,
    amount=Decimal("12345678901234567890.10"),
    ratio=0.1,
    text="Köln <😀>",
    data=b"\xff\x00",
    id=UUID(int=7),
    created_at=datetime(2027, 1, 2, 3, 4, 0, 123456, UTC),
    day=date(2027, 1, 2),
    clock=time(3, 4, 5, 6),
    delay=timedelta(seconds=1.5),
    window=Window(timedelta(days=2)),
    speed=Speed.NEXT_DAY,
    level=Level.HIGH,
    mode="sea",
    size={"width_mm": 3},
    tree=Tree(Tree(None)),
    tags={"a"},
    pair=(1, "b"),
    either=4,
    gaps=[1, None],
    counts={"a": 2**60 + 1},
    prices={"tea": [SKUPrice(Decimal("4.10"))]},
    extra={"a": [1, "b"]},
    no_number=None,
    no_speed=None,
    no_list=None,
    no_map=None,
    empty_list=[],
    is_new=False,
    sizes=[],
)
