"""A type's pattern matches what workers send for it, and nothing that decoding would refuse or change."""

import enum
import re
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from random import Random
from typing import Any, Literal, NamedTuple
from uuid import UUID

import msgspec
import pydantic
import pytest
from typing_extensions import TypedDict

from konik.sdk import to_value
from konik.statemachine.programs.codec.patterns import ANY_DEPTH_MAX
from konik.statemachine.programs.meter import LARGE, SMALL
from konik.statemachine.values.text import json_text
from konik.statemachine.version import KNOWN
from tests.samples import sample
from tests.unit.values.trips import Program, stored

Colour = enum.Enum("Colour", {"RED": "red", "ONE": 1})
Level = enum.IntEnum("Level", {"LOW": 1, "HIGH": 12})
MOMENTS = [datetime(2024, 2, 29, 1, 2, 3, tzinfo=UTC), datetime(1, 12, 31, 23, 0, 0, 10, timezone(timedelta(hours=-9)))]


class Point(NamedTuple):
    x: int
    y: float


class Options(TypedDict, total=False):
    size: int
    day: date


@dataclass
class Line:
    sku: str
    price: Decimal | None
    place: Point


class Model(pydantic.BaseModel):
    at: datetime
    level: Level
    lines: list[Line]


class Tagged(msgspec.Struct, tag=True):
    at: datetime
    colour: Colour


LINES = [Line('a "b" \\ <é>', Decimal("-10.50"), Point(-1, 1e9)), Line("", None, Point(0, 0.5))]
SAMPLES = [
    (list[Line], LINES),
    (list[Decimal], [Decimal(0), Decimal("0.000001"), Decimal("123.0")]),
    (list[date], [date(2000, 2, 29), date(2023, 1, 31), date(1, 11, 30)]),
    (list[datetime], MOMENTS),
    (list[time], [time(1, 2, 3), time(23, 59, 59, 1, UTC)]),
    (tuple[UUID, bool, None], (UUID(int=10**30), True, None)),
    (tuple[Level | None, ...], (Level.LOW, Level.HIGH, None)),
    (dict[str, Literal["red", "r"]], {"a": "red", "$b": "r"}),
    (Options, {"day": date(2026, 3, 1), "size": 1}),
    (Model, Model(at=MOMENTS[0], level=Level.HIGH, lines=LINES)),
    (list[Tagged], [Tagged(MOMENTS[1], Colour.ONE), Tagged(datetime(2026, 1, 1), Colour.RED)]),  # noqa: DTZ001
    (dict[str, Any], {"a": [1, {"int": "5"}, [], "]"], "b": None, "c": {"float": "1"}}),
    (Any, [{"int": "5"}, 1.5, "x"]),
]


def text_of(value, annotation):
    message = stored(to_value(value, annotation))
    return message.json_obj or message.json_arr


@pytest.mark.slow
@pytest.mark.parametrize(("annotation", "value"), sample(SAMPLES, every=3), ids=lambda each: str(each)[:20])
def test_only_a_text_that_survives_decoding_stays_packed(annotation, value):
    program, original, random = Program(annotation), text_of(value, annotation), Random(1)
    assert program.packed(original) is not None
    pieces = [*'0123456789-+.:"$ZTE', "", "00", "null", "true", "[]", "{}", ",1", ".0", '"x":1,']
    for _ in range(1_500):
        text, program.meter.fuel = original, 10**6
        for _ in range(random.randrange(3)):
            start = random.randrange(len(text))
            text = text[:start] + random.choice(pieces) + text[start + random.choice((0, 1, 1, 2, 4)) :]
        try:
            normal = json_text.normalise(text)
        except ValueError:
            continue
        if normal is not None:
            program.assert_packs_faithfully(normal)


@pytest.mark.parametrize("annotation", [list[int], Any])
def test_a_list_beyond_the_size_limit_does_not_stay_packed(annotation):
    assert Program(annotation).packed(json_text.write([0] * (SMALL.items - 1))) is not None
    assert Program(annotation).packed(json_text.write([0] * (LARGE.items + 1))) is None


def test_untyped_json_stays_packed_up_to_a_depth():
    assert Program(Any).packed("[" * (ANY_DEPTH_MAX + 1) + "]" * (ANY_DEPTH_MAX + 1)) is not None
    assert Program(Any).packed("[" * (ANY_DEPTH_MAX + 2) + "]" * (ANY_DEPTH_MAX + 2)) is None


@pytest.mark.parametrize(("annotation", "_"), SAMPLES, ids=lambda each: str(each)[:20])
def test_no_pattern_repeats_a_group_possessively(annotation, _):
    program = Program(annotation)
    assert not re.search(
        r"(?<!\\)\)(?:[*+?]|\{[0-9,]+\})\+", program.codec.shapes.of_whole(program.type, True, KNOWN).pattern
    )
