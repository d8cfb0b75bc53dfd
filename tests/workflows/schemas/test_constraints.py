"""A constraint gets the verdict of the library that declares it, in every position and for every sender."""

import random
from dataclasses import make_dataclass
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from typing import Annotated

import annotated_types
import msgspec
import pytest
from msgspec import Meta
from pydantic import Field, StringConstraints, TypeAdapter, create_model

from konik.sdk import KonikError, Stored, ValueConversionError, configure_values, to_value, workflow
from konik.sdk.values import constraints, rules
from konik.testing import Cluster
from konik.testing.engine import Refused
from tests.workflows.schemas.validated_types import start

NOON = datetime(2030, 1, 1, 12, tzinfo=UTC)
AMOUNTS = ["0", "0.00", "0.1", "0.3", "0.005", "1", "1.50", "-1.5", "19.99", "99.99", "100", "123.4", "-100", "1E+2"]
VALUES = {
    int: [-6, -1, 0, 1, 2, 3, 10, 100, 2**53 + 1],
    float: [*map(float, AMOUNTS), 0.1 + 0.2, 1e-12],
    Decimal: list(map(Decimal, AMOUNTS)),
    str: ["", "a", "ab", "ab\n", "ba", "ABC", "é😀", "٣", "12"],
    bytes: [b"", b"a", b"abc"],
    list[int]: [[], [1], [1, 1, 1]],
    date: [NOON.date() + timedelta(days=days) for days in (-1, 0, 1)],
    datetime: [NOON + timedelta(hours=hours) for hours in (-1, 0, 1)],
    time: [time(11), time(12), time(12, tzinfo=UTC)],
    timedelta: [timedelta(seconds=seconds) for seconds in (-1, 0, 0.5, 60)],
}


@pytest.fixture(autouse=True)
def objects(tmp_path):
    configure_values(objects=tmp_path)
    yield
    configure_values()


def ordered(*bounds):
    return dict.fromkeys(("gt", "ge", "lt", "le"), bounds)


LENGTHS = {"min_length": (1, 2), "max_length": (0, 2)}
OF_BOTH = {
    int: ordered(-1, 0, 3, 2**53) | {"multiple_of": (2, 3)},
    float: ordered(0, 0.1, 0.3, 19.99) | {"multiple_of": (0.01, 0.1, 0.5, 2)},
    str: LENGTHS | {"pattern": ("^a", "^[a-z]+$", r"^\d+$")},
    bytes: LENGTHS,
    list[int]: LENGTHS,
}
BOUNDS = {
    Meta: OF_BOTH | dict.fromkeys((datetime, time), {"tz": (True, False)}),
    Field: OF_BOTH
    | {
        Decimal: ordered(0, 0.1, Decimal("19.99"))
        | {"multiple_of": (0.01, Decimal("0.5"), 2), "max_digits": (2, 3, 4), "decimal_places": (0, 1, 2)},
        date: ordered(NOON.date()),
        datetime: ordered(NOON, NOON.replace(tzinfo=None), NOON.date()),
        timedelta: ordered(timedelta(0), timedelta(minutes=1)),
    },
}


def bare(annotation):
    return annotation, lambda value: value


def in_dataclass(annotation):
    holder = make_dataclass("Holder", [("item", annotation)])
    return holder, holder


def in_model(annotation):
    holder = create_model("Holder", item=(annotation, ...))
    return holder, lambda value: holder.model_construct(item=value)


def in_struct(annotation):
    holder = msgspec.defstruct("Holder", [("item", annotation)])
    return holder, holder


def in_list(annotation):
    return list[annotation | None], lambda value: [None, value]


def is_taken_by_library(value, annotation, declare):
    try:
        if declare is Meta:
            msgspec.convert(value, annotation)
        else:
            TypeAdapter(annotation).validate_python(value)
    except ValueError:
        return False
    return True


def is_taken(send, value):
    try:
        return send(value).result == "taken"
    except KonikError, Refused:
        return False


def disagreements(place, kind, declare, keywords, values):
    annotation = Annotated[kind, declare(**keywords)]
    declared, hold = place(annotation)
    unchecked, hold_unchecked = place(kind)

    @workflow
    def plain(value: declared) -> str:
        return "taken"

    @workflow
    def stored(value: Annotated[declared, Stored()]) -> str:
        return "taken"

    cluster = Cluster(plain, stored)
    routes = {
        "the SDK": lambda value: cluster.start(plain, hold(value)),
        "the SDK, Stored": lambda value: cluster.start(stored, hold(value)),
        "another language": lambda value: start(cluster, plain, value=to_value(hold_unchecked(value), unchecked)),
    }
    for value in values:
        expected = is_taken_by_library(value, annotation, declare)
        for route, send in routes.items():
            if is_taken(send, value) != expected:
                yield f"{value!r} for {kind} with {declare.__name__}({keywords}), by {route}: expected {expected}"


def drawn(generator, declare, kind):
    bounds = BOUNDS[declare][kind]
    names = generator.sample(sorted(bounds), min(len(bounds), generator.randint(1, 3)))
    for one, other in ("gt", "ge"), ("lt", "le"):  # msgspec takes only one of them.
        names = [name for name in names if name != one or other not in names]
    return {name: generator.choice(bounds[name]) for name in names}


PLACES = [bare, in_dataclass, in_model, in_struct, in_list]


@pytest.mark.slow
@pytest.mark.sampled(6)
@pytest.mark.parametrize("place", PLACES)
@pytest.mark.parametrize("declare", [Field, Meta])
def test_a_drawn_constraint_gets_the_verdict_of_its_library(declare, place):
    generator = random.Random(f"{declare.__name__} {place.__name__}")
    found = []
    for kind in BOUNDS[declare]:
        values = generator.sample(VALUES[kind], min(len(VALUES[kind]), 6))
        found += disagreements(place, kind, declare, drawn(generator, declare, kind), values)
    assert not found


@pytest.mark.parametrize("place", [bare, in_dataclass, in_model])
@pytest.mark.parametrize(
    ("kind", "keywords", "values"),
    [
        (float, {"multiple_of": 0.01}, [19.99, 0.005]),
        (Decimal, {"max_digits": 4, "decimal_places": 2}, list(map(Decimal, ["99.99", "123.4", "-100"]))),
        (datetime, {"gt": NOON.replace(tzinfo=None)}, VALUES[datetime]),
    ],
    ids=["float", "Decimal", "datetime"],
)
def test_a_constraint_gets_the_verdict_of_pydantic(kind, keywords, values, place):
    assert not list(disagreements(place, kind, Field, keywords, values))


def test_the_digits_of_an_amount_need_no_worker():
    assert not rules.needing_python(Annotated[Decimal, Field(gt=0, max_digits=10, decimal_places=2)])


@pytest.mark.parametrize(
    ("annotation", "right", "wrong"),
    [
        (Annotated[Decimal, Meta(multiple_of=0.01)], Decimal("19.99"), Decimal("0.005")),
        (Annotated[int, Field(gt=0.5, strict=True)], 1, 0),
        (Annotated[str, Field(pattern="^(?!test)")], "live", "test"),
        (Annotated[str, StringConstraints(strip_whitespace=True, min_length=1, max_length=2)], " ab ", " "),
        (Annotated[int | str, Meta(pattern="^a")], 1, "b"),
        (Annotated[float | None, Field(multiple_of=0.01)], None, 0.005),
    ],
)
def test_the_sdk_applies_an_unusual_constraint(annotation, right, wrong):
    rules.require(right, annotation)
    with pytest.raises(ValueConversionError):
        rules.require(wrong, annotation)


def test_annotated_types_need_no_pydantic(monkeypatch):
    monkeypatch.setattr(constraints, "find_spec", lambda name: None)
    amount = Annotated[float, annotated_types.MultipleOf(0.03)]
    assert [rules.first_problem(value, amount) for value in (19.98, 19.99)] == ["", "the value breaks multiple_of=0.03"]
