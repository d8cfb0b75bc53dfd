"""A check gives the same verdict with its screens as without them."""

import json
import random
from dataclasses import dataclass, make_dataclass
from datetime import date, datetime
from decimal import Decimal
from enum import Enum
from typing import Annotated, Any, Literal, NamedTuple

import msgspec
import pytest
from pydantic import BaseModel, ConfigDict, Field
from typing_extensions import TypedDict

from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.notes import Notes
from konik.sdk.values.notes import NoteReader
from konik.statemachine.programs.codec.checks import ValueCheck
from konik.statemachine.programs.codec.screens import Screens
from konik.statemachine.programs.codec.verdicts import Sender
from konik.statemachine.programs.meter import LARGE, Meter
from tests.unit.values.trips import Program

Positive = Annotated[int, Field(gt=0)]


class Color(Enum):
    RED = "a"


class Closed(BaseModel):
    model_config = ConfigDict(extra="forbid")
    my_key: int = Field(1, ge=1, alias="myKey")


class Aliased(BaseModel):
    my_key: int = Field(1, ge=1, validation_alias="other")


class Entry(TypedDict):
    my_key: Positive


class Pair(NamedTuple):
    first: Positive
    second: str = ""


class Tagged(msgspec.Struct, tag="a", tag_field="kind"):
    my_key: Positive = 0


@dataclass
class Sale:
    kind: Literal["a"] = "a"
    my_key: Positive = 0


@dataclass
class Gift:
    kind: Literal["b"] = "b"


TYPES = [
    *(Any, str, bool, float, Decimal, date, datetime, Color, Literal["a", "b"], int | str, Positive | None),
    Annotated[float, Field(le=1)],
    Annotated[Decimal, Field(ge=0, decimal_places=1)],
    Annotated[int, Field(multiple_of=2)],
    Annotated[date, Field(gt=date(2027, 1, 1))],
    Annotated[str, Field(max_length=1)],
    Annotated[list[int], Field(min_length=2)],
    *(set[int], tuple[Positive, str], dict[int, Positive], dict[date, int], dict[str, Any]),
    *(Closed, Aliased, Entry, Pair, Tagged, Sale, Gift | Sale),
]
SCALARS = [None, True, -1, 0, 1, 2, 0.5, 2.0, "", "a", "b", "1.25", "NaN", "2026-01-05", "2027-02-05T10:00:00Z"]
SCALARS += [{"$float": "nan"}, {"$int": "5"}]
KEYS = ["my_key", "myKey", "other", "kind", "1", "2027-01-05", "$final"]


def documents(chance):
    yield from SCALARS
    yield from ({key: item} for key in KEYS for item in SCALARS)
    for _ in range(40):
        yield chance.choices(SCALARS[:10], k=chance.randrange(3))
        yield {key: chance.choice([-1, 0, 1, "a", "b"]) for key in chance.sample(KEYS[:4], chance.randrange(3))}


def checker(annotation):
    program = Program(annotation)
    reader = NoteReader(program.class_id)
    note = reader.read(annotation)
    notes = Notes(records={program.ids[kind]: each for kind, each in reader.records.items() if kind in program.ids})

    def wrong(document, is_screened=True):
        screens = Screens(notes, ()) if is_screened else None
        check = ValueCheck(Meter(LARGE.fuel), notes, True, False, (), Sender.ANY, screens, names_causes=True)
        check.run(program.type, VariableValue(json_arr=json.dumps(document)), note)
        return check.wrong

    return wrong


@pytest.mark.parametrize("item", TYPES, ids=str)
def test_a_screen_passes_nothing_that_the_check_refuses(item, monkeypatch):
    monkeypatch.setattr("konik.statemachine.programs.codec.checks._SCREENED_MIN", 1)
    monkeypatch.setattr("konik.statemachine.programs.codec.checks._DECODED_FUEL_MAX", 0)
    wrong = checker(list[item])
    for document in documents(random.Random(1)):
        assert wrong([document]) == wrong([document], is_screened=False), document


def test_a_refusal_tells_a_missing_key_and_a_long_string_from_another_type():
    wrong = checker(list[make_dataclass("Letter", [("text", str)])])
    assert wrong([{"text": 1}, {}, {"text": "x" * (LARGE.text + 1)}]) == {
        "/0/text": "a string",
        "/1/text": "a string; it is missing",
        "/2/text": "a string of at most 8,388,608 characters",
    }
