"""A type needs Python exactly if its classes have code or settings that the cluster cannot follow."""

import datetime as dt
import secrets
import uuid
from collections import Counter, deque
from dataclasses import InitVar, dataclass, field, make_dataclass
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from enum import Enum
from functools import partial
from ipaddress import IPv4Address
from pathlib import Path
from typing import Annotated, Any, Literal, NamedTuple, TypedDict
from uuid import uuid4

import attrs
import msgspec
import pydantic
import pytest
from msgspec import Meta
from pydantic import AliasChoices, AliasPath, BaseModel, Discriminator, Field, HttpUrl, Secret, SecretStr, Tag

from konik.sdk import File, Masked, Stored
from konik.sdk.values.rules import needing_python

Positive = Annotated[int, Meta(gt=0)]


def model(annotation=int, default=..., **settings):
    return pydantic.create_model("Model", __config__=settings, item=(annotation, default))


def drawn(factory):
    return make_dataclass("Drawn", [("item", Any, field(default_factory=factory))])


@dataclass
class OwnInit:
    count: int

    def __init__(self, count):
        self.count = abs(count)


@dataclass
class OwnAssignment:
    count: int

    def __setattr__(self, name, value):
        super().__setattr__(name, abs(value))


class Absolute:
    def __get__(self, instance, owner):
        return 0 if instance is None else instance._count

    def __set__(self, instance, value):
        instance._count = abs(value)


@dataclass
class Described:
    count: int = Absolute()


@dataclass
class Seeded:
    seed: InitVar[int] = 0


class Pair(NamedTuple):
    low: int
    high: int


class SortedPair(Pair):
    def __new__(cls, low, high):
        return super().__new__(cls, *sorted((low, high)))


class Point(NamedTuple):
    x: int


@attrs.define
class Prepared:
    count: int

    def __attrs_pre_init__(self): ...


@attrs.frozen
class Frozen:
    count: int


class ModelWithInit(BaseModel):
    def __init__(self, **fields):
        super().__init__(**fields)


class Private(BaseModel):
    _cache: dict = {}


class OwnSchema(BaseModel):
    @classmethod
    def __get_pydantic_core_schema__(cls, source, handler):
        return handler(source)


class TypedExtra(BaseModel, extra="allow"):
    __pydantic_extra__: dict[str, int]


@pydantic.dataclasses.dataclass(config={"strict": True})
class StrictDataclass:
    count: int


@pydantic.dataclasses.dataclass(frozen=True, slots=True)
class LaxDataclass:
    count: int = Field(0, ge=0)


@pydantic.with_config(str_to_lower=True)
class Lowered(TypedDict):
    name: str


class Cat(BaseModel):
    kind: Literal["cat"]


class Dog(BaseModel):
    kind: Literal["dog"]


class Row(msgspec.Struct, array_like=True):
    count: int


class Struct(msgspec.Struct, frozen=True, rename="camel"):
    unit_count: Positive


class Lenient(Enum):
    OTHER = "other"

    @classmethod
    def _missing_(cls, value):
        return cls.OTHER


class Sku(str): ...


class CheckedSku(str):
    def __new__(cls, text):
        return super().__new__(cls, text.upper())


@dataclass
class Page[T]:
    items: list[T]


@dataclass
class Base:
    count: int


class Derived(Base):
    def __post_init__(self): ...


@dataclass
class Node:
    weight: Positive
    children: list[Node]


class Tree(TypedDict):
    weight: Positive
    children: list[Tree]


BY_FUNCTION = Annotated[Annotated[Cat, Tag("cat")] | Annotated[Dog, Tag("dog")], Discriminator(lambda each: "cat")]

NEEDING = {
    "__init__": OwnInit,
    "__setattr__": OwnAssignment,
    "descriptor": Described,
    "InitVar": Seeded,
    "__new__": SortedPair,
    "__attrs_pre_init__": Prepared,
    "__init__ of a model": ModelWithInit,
    "private attributes": Private,
    "core schema": OwnSchema,
    "typed extra fields": TypedExtra,
    "subclass": Base,
    "HttpUrl": model(HttpUrl),
    "address": model(list[IPv4Address] | None),
    "tuple enum": model(Enum("Size", {"A4": (210, 297)})),
    "strict": model(strict=True),
    "strict field": model(pydantic.StrictInt),
    "strict dataclass": StrictDataclass,
    "base64": model(bytes, val_json_bytes="base64"),
    "setting of a TypedDict": Lowered,
    "validate_default": model(default=Field("1", validate_default=True)),
    "AliasPath": model(default=Field(validation_alias=AliasPath("data", "id"))),
    "discriminator": model(BY_FUNCTION),
    "array": Row,
    "_missing_": Lenient,
    "__new__ of a string": CheckedSku,
    "deque": deque[int],
    "key": dict[Positive, int],
    "key of a Counter": Counter[Annotated[str, Meta(pattern="^a")]],
    "type argument": Page[Positive],
    "recursive TypedDict": Tree,
    "secret": Secret[Positive],
    "bound of a union": Annotated[int | float, Field(multiple_of=2)],
    "naive bound": Annotated[datetime, Field(gt=datetime.fromisoformat("2020-01-01T00:00"))],
    "token": drawn(secrets.token_hex),
    "token in a lambda": drawn(lambda: secrets.token_hex(8)),
    "uuid7": drawn(uuid.uuid7),
    "uuid7 in a lambda": drawn(lambda: str(uuid.uuid7())),
    "open": drawn(lambda: open("name").read()),
}

PLAIN = {
    "scalars": tuple[int, Decimal, datetime, Path, Sku, bytearray, Masked[str], Any],
    "records": tuple[Point, Frozen, LaxDataclass, Struct, Node, Page[int], File],
    "model": model(dict[str, list[SecretStr]], frozen=True, extra="allow", populate_by_name=True, strict=False),
    "aliases": model(default=Field(validation_alias=AliasChoices("a", "b"))),
    "discriminator": model(Annotated[Cat | Dog, Field(discriminator="kind")]),
    "bounds": tuple[Positive | None, Annotated[date, Field(ge=date(2020, 1, 1))], Annotated[str, Field(max_length=3)]],
    "content": Annotated[OwnInit, Stored()],
    "constant": drawn(lambda: {"post": 1}),
    "uuid4": drawn(uuid4),
    "uuid4 in a lambda": drawn(lambda: f"order-{uuid.uuid4().hex}"),
    "today": drawn(date.today),
    "now": drawn(lambda: datetime.now(UTC) + timedelta(days=1)),
    "now of a module": drawn(lambda: dt.datetime.now(UTC)),
    "partial": drawn(partial(datetime.now, UTC)),
}


@pytest.mark.parametrize("name", NEEDING)
def test_a_type_with_code_of_its_own_needs_python(name):
    assert needing_python(NEEDING[name]) and needing_python(list[NEEDING[name] | None])


@pytest.mark.parametrize("name", PLAIN)
def test_a_plain_type_needs_no_python(name):
    assert needing_python(PLAIN[name]) == ()
