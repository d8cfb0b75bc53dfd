"""Random values of random types arrive as they left, directly and through a program."""

import enum
from dataclasses import make_dataclass
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from typing import Literal, NamedTuple, NewType, TypeAliasType, Union
from uuid import UUID
from zoneinfo import ZoneInfo

import attrs
import msgspec
import pydantic
import pytest
from hypothesis import HealthCheck, assume, given, settings
from hypothesis import strategies as st
from typing_extensions import TypedDict

from konik.sdk import TaskSignatureError
from konik.sdk.values.schema import round_trip_problem
from konik.sdk.values.typedefs import type_definition
from tests.unit.values.trips import assert_arrives

Colour = enum.Enum("Colour", {"RED": "red", "ONE": 1, "HALF": 0.5})
Level = enum.IntEnum("Level", "LOW HIGH")
Word = enum.StrEnum("Word", {"NULL": "null", "ONE": "1"})
Rights = enum.Flag("Rights", "READ WRITE RUN")

ZONES = st.sampled_from([UTC, timezone(timedelta(hours=-9, minutes=-30)), ZoneInfo("Europe/Berlin")])
CENTURY = timedelta(days=36500)


class Sample(NamedTuple):
    """A type, and a strategy for its values."""

    type: object
    values: st.SearchStrategy


KEYS = [
    Sample(int, st.integers(-(2**80), 2**80) | st.integers(-2, 2)),
    Sample(str, st.text(max_size=6) | st.sampled_from(["1", "null", "red", "2026-01-01", "$float", "$class"])),
    Sample(bool, st.booleans()),
    Sample(float, st.floats(allow_nan=False)),
    Sample(bytes, st.binary(max_size=4)),
    Sample(Decimal, st.decimals(-(10**20), 10**20, places=2)),
    Sample(UUID, st.uuids()),
    Sample(date, st.dates()),
    Sample(time, st.times()),
    Sample(timedelta, st.timedeltas(-CENTURY, CENTURY)),
    Sample(Literal["red", 1], st.sampled_from(["red", 1])),
    *(Sample(kind, st.sampled_from(kind)) for kind in (Colour, Level, Word, Rights)),
]
LEAVES = [
    *KEYS,
    Sample(float, st.floats()),
    Sample(timedelta, st.timedeltas()),
    Sample(datetime, st.datetimes(timezones=ZONES)),
]


def union(members):
    return Sample(Union[*(each.type for each in members)], st.one_of([each.values for each in members]))


def record(library, members):
    fields = {f"field_{number}": each for number, each in enumerate(members)}
    types = {name: each.type for name, each in fields.items()}
    kind = {
        "dataclass": lambda: make_dataclass("Record", types.items()),
        "attrs": lambda: attrs.make_class("Record", {name: attrs.field(type=each) for name, each in types.items()}),
        "msgspec": lambda: msgspec.defstruct("Record", types.items(), rename="camel"),
        "pydantic": lambda: pydantic.create_model("Record", **{name: (each, ...) for name, each in types.items()}),
        "namedtuple": lambda: NamedTuple("Record", list(types.items())),
        "typeddict": lambda: TypedDict("Record", types),
    }[library]()
    return Sample(
        kind,
        st.fixed_dictionaries({name: each.values for name, each in fields.items()}).map(lambda values: kind(**values)),
    )


def compound(inner, libraries):
    keys = st.sampled_from(KEYS) | st.lists(st.sampled_from(KEYS), min_size=2, max_size=2).map(union)
    several = st.lists(inner, min_size=1, max_size=3)
    return st.one_of(
        inner.map(lambda item: Sample(list[item.type], st.lists(item.values, max_size=3))),
        inner.map(lambda item: Sample(tuple[item.type, ...], st.lists(item.values, max_size=3).map(tuple))),
        inner.map(lambda item: union([item, Sample(None, st.none())])),
        inner.map(lambda item: Sample(NewType("New", item.type), item.values)),
        inner.map(lambda item: Sample(TypeAliasType("Alias", item.type), item.values)),
        keys.map(lambda item: Sample(frozenset[item.type], st.frozensets(item.values, max_size=3))),
        st.builds(
            lambda key, item: Sample(dict[key.type, item.type], st.dictionaries(key.values, item.values, max_size=3)),
            keys,
            inner,
        ),
        several.map(
            lambda items: Sample(tuple[*(each.type for each in items)], st.tuples(*(each.values for each in items)))
        ),
        st.lists(inner, min_size=2, max_size=3).map(union),
        st.builds(record, st.sampled_from(libraries), several),
    )


# pydantic has no schema for the classes of attrs and msgspec, so a model holds only the others.
IN_MODELS = st.recursive(
    st.sampled_from(LEAVES),
    lambda inner: compound(inner, ["dataclass", "pydantic", "namedtuple", "typeddict"]),
    max_leaves=6,
)
SAMPLES = st.recursive(IN_MODELS, lambda inner: compound(inner, ["dataclass", "attrs", "msgspec"]), max_leaves=2)


def check(sample, data):
    annotation = list[sample.type]
    try:
        type_definition(annotation)
        assume(round_trip_problem(annotation) is None)
        values = data.draw(st.lists(sample.values, min_size=1, max_size=3))
    except TaskSignatureError, pydantic.ValidationError:
        assume(False)
    assert_arrives(annotation, values)


SEEDED = settings(derandomize=True, database=None, deadline=None, suppress_health_check=list(HealthCheck))


@settings(SEEDED, max_examples=100)
@given(SAMPLES, st.data())
def test_a_value_of_an_accepted_type_arrives_as_it_left(sample, data):
    check(sample, data)


@pytest.mark.slow
@settings(SEEDED, max_examples=1_500)
@given(SAMPLES, st.data())
def test_many_values_of_accepted_types_arrive_as_they_left(sample, data):
    check(sample, data)
