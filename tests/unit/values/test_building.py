"""A program builds and dumps a pydantic model as pydantic does, or says that it cannot."""

import enum
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from typing import Annotated, Literal, NamedTuple, NotRequired
from uuid import UUID
from zoneinfo import ZoneInfo

import pydantic
import pytest
from pydantic import Field
from typing_extensions import TypedDict

from konik.sdk import from_value
from konik.statemachine.programs.errors import Raised
from konik.statemachine.programs.meter import Meter
from tests.unit.values.trips import Program, details, fails


class Colour(enum.StrEnum):
    RED = "red"


class Level(enum.IntEnum):
    ONE = 1


class Shade(enum.Enum):
    DARK = "dark"


class Line(pydantic.BaseModel):
    amount: int
    note: str = ""


@dataclass
class Plain:
    amount: int


class Pair(NamedTuple):
    amount: int


class Totals(TypedDict):
    amount: Decimal
    note: NotRequired[str]


NOON = datetime(2026, 1, 1, 12, tzinfo=UTC)
TYPES = [
    *(int, float, str, bool, bytes, Decimal, UUID, date, datetime, time, timedelta, None),
    *(Colour, Level, Shade, Line, Plain, Pair, Totals, pydantic.SecretStr),
    *(Literal["red", "blue"], Literal[1], Literal[Shade.DARK], int | None, int | str, int | float, Decimal | bool),
    *(list[int], set[float], frozenset[str], tuple[int, ...], tuple[int, str], dict[str, Decimal], list[Line]),
    list[int] | list[str],
    Annotated[int, Field(gt=0, le=5)],
    Annotated[float, Field(lt=1.5)],
    Annotated[Decimal, Field(ge=0.1)],
    Annotated[str | None, Field(min_length=1, max_length=3)],
    Annotated[list[int], Field(min_length=2)],
    Annotated[date, Field(gt=date(2026, 1, 1))],
    pydantic.StrictInt,
]
VALUES = [
    *(None, True, 0, 1, 7, 10**25, 1.0, 1.5, 0.1, 1e20, float("nan"), Decimal(1), Decimal("0.1"), Decimal("Infinity")),
    *("", "1", " 1", "1.0", "1_0", "1e1", "yes", "red", "dark", "nan", "none", "é", b"1"),
    *("2026-01-02", "2026-01-01T12:00:00Z", "12:30", "PT1H", str(UUID(int=1))),
    *(UUID(int=1), NOON, NOON.date(), time(1), timedelta(1), Colour.RED, Level.ONE, Shade.DARK),
    *(Line(amount=1), Plain(1), Pair(1), [], [1, "2"], ["a"], (1, "a"), {1}, {}, {"amount": "2"}, [{"amount": 1}]),
]


def build(model, program, value):
    """The model that a program builds, or the name of its error."""
    program.meter = Meter()
    given = program.value(value) if value is not None else None
    try:
        built = program.codec.build(program.ids[model], {"field": given}, program.meter)
    except Raised as refusal:
        return refusal.error.classes[0]
    assert program.meter.stack == 0
    return from_value(program.encode(built), model)


@pytest.mark.slow
@pytest.mark.parametrize("strict", [False, True])
def test_a_model_is_built_as_pydantic_builds_it(strict):
    wrong, unsupported = [], 0
    for annotation in TYPES:
        model = pydantic.create_model("Model", __config__={"strict": strict}, field=(annotation, ...))
        program = Program(model, Colour, Level, Shade, Line, Plain, Pair)
        for value in VALUES:
            try:
                expected = model(field=value)
            except pydantic.ValidationError:
                expected = "ValidationError"
            actual = build(model, program, value)
            unsupported += actual == "Unsupported"
            if actual != "Unsupported" and details(actual) != details(expected):
                wrong.append((annotation, value, expected, actual))
    assert wrong == []
    assert unsupported < len(TYPES) * len(VALUES) / 3


@pytest.mark.parametrize(
    ("annotation", "value"),
    [(Decimal, 0), (Decimal, "1.10"), (float, 1), (int, "5"), (str, Colour.RED), (Shade, "dark"), (list[int], (1,))]
    + [(Line, {"amount": 1}), (UUID, str(UUID(int=1))), (pydantic.SecretStr, "a"), (Decimal | None, 1.5), (int, 1.5)],
)
def test_the_common_conversions_are_supported(annotation, value):
    model = pydantic.create_model("Model", field=(annotation, ...))
    assert build(model, Program(model, Colour), value) != "Unsupported"


def test_a_model_copies_its_list_and_shares_its_models():
    model = pydantic.create_model("Model", lines=(list[Line], ...))
    program = Program(model)
    lines = program.value([Line(amount=1)], list[Line])
    held = program.codec.build(program.ids[model], {"lines": lines}, program.meter).get("lines")
    assert held is not lines and held.all()[0] is lines.all()[0]


def test_an_error_names_the_field_and_the_constraint():
    model = pydantic.create_model("Order", amount=(int, Field(gt=0)))
    program = Program(model)
    with fails("ValidationError", "Order.amount: Input should be greater than 0"):
        program.codec.build(program.ids[model], {"amount": -4711}, program.meter)


class Shown(pydantic.BaseModel):
    user_id: UUID = Field(UUID(int=1), alias="userId")
    times: list[datetime] = [NOON, NOON.astimezone(ZoneInfo("Asia/Tokyo"))]
    totals: dict[int, Decimal] = {1: Decimal("1.10")}
    others: tuple[Line, Plain, Pair, Shade, timedelta, bytes] = (
        Line(amount=1),
        Plain(2),
        Pair(3),
        Shade.DARK,
        timedelta(1),
        b"a",
    )
    huge: int = 10**30


def test_a_model_is_dumped_as_pydantic_dumps_it():
    program = Program(Shown)
    dumped = program.codec.dump_json(program.value(Shown()), program.meter)
    assert from_value(program.codec.link("any").encode(dumped, program.meter)) == Shown().model_dump(mode="json")


@pytest.mark.parametrize("field", [(pydantic.SecretStr, pydantic.SecretStr("a")), (int, Field(1, exclude=True))])
def test_a_dump_that_would_show_a_hidden_field_is_unsupported(field):
    model = pydantic.create_model("Model", field=field)
    program = Program(model)
    with fails("Unsupported", "model_dump"):
        program.codec.dump_json(program.value(model()), program.meter)
