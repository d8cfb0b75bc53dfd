"""pydantic models and msgspec structs, with a value of each."""

import enum
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from ipaddress import IPv4Address
from pathlib import Path
from typing import Annotated, Generic, Literal, TypeVar
from uuid import UUID
from zoneinfo import ZoneInfo

import msgspec
import pydantic
from pydantic import AliasChoices, AliasPath, BaseModel, Field, RootModel, SecretBytes, SecretStr
from pydantic.alias_generators import to_camel

T = TypeVar("T")
NOON = datetime(2026, 1, 1, 12, tzinfo=UTC)
LOCAL = NOON.astimezone(ZoneInfo("Asia/Tokyo"))
NAIVE = NOON.replace(tzinfo=None)


class Size(enum.Enum):
    SMALL = 1
    LARGE = 2


@dataclass
class Inner:
    wait: timedelta
    size: Size


COMMON = {
    "at": (datetime, NOON.replace(microsecond=1000)),
    "naive": (datetime, NAIVE),
    "day": (date, NOON.date()),
    "clock": (time, time(1, 2, tzinfo=UTC)),
    "waits": (list[timedelta], [timedelta(0), timedelta(days=400, hours=1, seconds=1.5), timedelta(minutes=-90)]),
    "total": (Decimal, Decimal("1.10")),
    "id": (UUID, UUID(int=5)),
    "raw": (bytes, b"abc"),
    "size": (Size, Size.LARGE),
    "tags": (set[str], {"a"}),
    "by_number": (dict[int, str], {1: "a"}),
    "inner": (Inner, Inner(timedelta(seconds=5), Size.SMALL)),
}
CommonModel = pydantic.create_model("CommonModel", **COMMON)
CommonStruct = msgspec.defstruct("CommonStruct", [(name, kind) for name, (kind, _) in COMMON.items()], rename="camel")
COMMON_STRUCT = CommonStruct(*(value for _, value in COMMON.values()))


class Login(BaseModel):
    password: SecretStr
    keys: list[SecretBytes] = []
    pin: pydantic.Secret[int] | None = None


class Aliases(BaseModel):
    written: int = Field(0, serialization_alias="w")
    read: int = Field(0, validation_alias="r")
    chosen: int = Field(0, validation_alias=AliasChoices("c", "choice"))
    deep: int = Field(0, validation_alias=AliasPath("outer", 1, "deep"))
    hidden: int = Field(0, exclude=True)


class Swapped(BaseModel):
    a: int = Field(alias="b")
    b: int = Field(alias="a")


class Camel(BaseModel, alias_generator=to_camel, extra="forbid"):
    user_id: int
    nested: Aliases


class Strict(BaseModel, strict=True):
    at: datetime
    pair: tuple[Decimal, Size]
    path: Path = Path("a")


class Open(BaseModel, extra="allow"):
    net: int


class Numbers(RootModel[list[Decimal]]): ...


class Name(RootModel[str]): ...


class Unusual(BaseModel):
    ratio: float = float("inf")
    raw: bytes = b"\xff"
    at: pydantic.AwareDatetime = LOCAL
    huge: int = 10**30
    cells: dict[tuple[int, int], str] = {(1, 2): "a"}


class Foreign(BaseModel):
    url: pydantic.HttpUrl
    hosts: list[IPv4Address]
    packed: pydantic.Base64Bytes
    text: pydantic.Json[list[int]]


class Serialized(BaseModel, ser_json_timedelta="float"):
    day: date
    wait: timedelta

    @pydantic.field_serializer("day")
    def _write(self, day):
        return day.strftime("%d.%m.%Y")

    @pydantic.field_validator("day", mode="before")
    @classmethod
    def _read(cls, day):
        return date(*map(int, reversed(day.split(".")))) if isinstance(day, str) else day


class Whole(BaseModel):
    number: int

    @pydantic.model_serializer
    def _write(self):
        return {"number": str(self.number)}


class Textual(BaseModel):
    at: datetime

    @pydantic.field_validator("at", mode="before")
    @classmethod
    def _strip(cls, text):
        return text.strip()


class Hashed(BaseModel, frozen=True, extra="allow"):
    password: SecretStr
    roles: Sequence[str] = []

    @pydantic.field_validator("password")
    @classmethod
    def _hash(cls, password):
        return SecretStr(f"hash of {password.get_secret_value()}")


class Counted(msgspec.Struct):
    count: int

    def __post_init__(self):
        self.count += 1


class Values(BaseModel, use_enum_values=True):
    size: Size


class Cat(BaseModel):
    kind: Literal["cat"] = "cat"


class Dog(BaseModel):
    kind: Literal["dog"] = "dog"


class Owner(BaseModel):
    pet: Cat | Dog = Field(discriminator="kind")
    friend: "Owner | None" = None


class Lion(Cat):
    mane: bool


class Page(BaseModel, Generic[T]):
    items: list[T]


@pydantic.dataclasses.dataclass
class Checked:
    amount: Annotated[Decimal, Field(gt=0)]


class Line(msgspec.Struct, omit_defaults=True, forbid_unknown_fields=True):
    item: str
    amount: Annotated[int, msgspec.Meta(gt=0)] = 1
    at: datetime = LOCAL


class Row(msgspec.Struct, array_like=True):
    total: Decimal


class Patch(msgspec.Struct):
    name: str | None | msgspec.UnsetType = msgspec.UNSET


ALIASES = Aliases(written=1, r=2, choice=3, outer=[0, {"deep": 4}], hidden=5)
VALUES = [
    CommonModel(),
    COMMON_STRUCT,
    Login(password="made-up", keys=[b"\xff"], pin=1234),
    ALIASES,
    Swapped(a=1, b=2),
    Camel(userId=1, nested=ALIASES),
    Strict(at=LOCAL, pair=(Decimal(1), Size.SMALL)),
    Open(net=1, note="kept"),
    Numbers([Decimal("1.0")]),
    Name("a"),
    Unusual(),
    Foreign(url="https://example.com/a", hosts=["10.0.0.1"], packed=b"aGk=", text="[1]"),
    Serialized(day=date(2026, 2, 3), wait=timedelta(seconds=2)),
    Whole(number=1),
    Hashed(password="a", roles=["b"]),
    Counted(1),
    Textual(at=" 2026-01-01T12:00:00Z "),
    Values(size=Size.LARGE),
    Owner(pet=Dog(), friend=Owner(pet=Lion(mane=True))),
    Page[date](items=[NOON.date()]),
    Checked(Decimal(1)),
    Line("pen"),
    Row(Decimal(1)),
    Patch(),
    Patch(None),
]
