"""A value arrives as it left, or the signature that names its type is refused or causes a warning."""

import collections
import enum
import json
from collections.abc import Callable, Iterator
from dataclasses import InitVar, dataclass
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from typing import (
    Annotated,
    Literal,
)
from uuid import UUID

import pytest

from konik.sdk import TaskSignatureError, ValueConversionError, from_value, struct, task, to_value
from tests.samples import sample
from tests.unit.values.trips import assert_arrives
from tests.unit.values.type_samples import (
    BERLIN,
    DAY,
    ID,
    NOON,
    VALUES,
    Box,
    Cents,
    Charge,
    Colour,
    Level,
    Money,
    Point,
    Refund,
    Resident,
    Street,
)


@struct
@dataclass
class Doubled:
    number: int

    def __post_init__(self):
        self.number *= 2


@pytest.mark.parametrize(
    ("annotation", "value"),
    sample(VALUES, every=5),
    ids=lambda each: str(each)[:30] if hasattr(each, "__name__") else "",
)
def test_a_value_arrives_as_it_left(annotation, value):
    assert_arrives(annotation, value)
    assert_arrives(Box[annotation], Box(value), same_bytes=False)
    assert_arrives(dict[str, list[annotation | None]], {"a": [value, None]})


def test_metadata_need_not_be_hashable():
    assert_arrives(Box[Annotated[date | None, []]], Box(DAY))


def test_a_constructor_converts_the_input_of_other_clients():
    assert from_value(to_value({"amount": 1, "log": []}), Cents) == Cents(1, [])


def test_type_statements_and_type_parameters():
    names = dict(globals())
    exec(
        """
type Json = dict[str, Json] | list[Json] | str | int | float | bool | None
type Rows[T] = list[tuple[T, T | None]]

@dataclass
class Node[T]:
    value: T
    rows: Rows[T]
    children: "list[Node[T]]"
""",
        names,
    )
    node, json_data = names["Node"], names["Json"]
    assert_arrives(list[json_data], [{"a": [1, 1.0, None, {"b": "c"}]}])
    assert_arrives(node[date], node(DAY, [(DAY, None)], [node(DAY, [], [])]))


def test_a_repeated_hour_keeps_its_fold():
    second = datetime(2026, 10, 25, 2, 30, fold=1, tzinfo=BERLIN)
    assert from_value(to_value(second), datetime).fold == 1
    assert from_value(to_value([second]), list[datetime]) == [second]


def test_common_values_are_plain_json():
    value = Box({"at": NOON, "day": DAY, "level": Level.HIGH, "tags": {"b", "a"}, "raw": b"hi", 5: Point(Decimal(1))})
    assert json.loads(to_value(value).json_obj)["item"] == {
        "at": "2026-01-01T12:00:00.123456+00:00",
        "day": "2026-02-03",
        "level": 3,
        "tags": ["a", "b"],
        "raw": "aGk=",
        "5": ["1", 0],
    }


@dataclass
class Job:
    run: Callable[[], None]


@dataclass
class Hashed:
    password: InitVar[str]


class Twins(enum.Enum):
    NUMBER = 1
    TEXT = "1"


class Handles(enum.Enum):
    ONE = object()


@dataclass
class Either:
    id: str | UUID


WARNED = [
    (Charge | Refund, "Charge and Refund have the same JSON.*kind: Literal"),
    (list[Charge | Refund], "Charge and Refund have the same JSON"),
    (Charge | dict[str, str], "the same JSON"),
    (Box[str] | Box[date], "the same JSON"),
    (Either, r"Either\.id: str and UUID have the same JSON"),
    (Colour | str, "the same JSON"),
    (Level | Literal["3"], "the same JSON"),
    (list[Level | int], "the same JSON"),
    (list[str | bytes], "the same JSON"),
    (list[timedelta | float], "the same JSON"),
    (list[Money | int], "the same JSON"),
    (list[int] | set[int], "the same JSON"),
    (Point | tuple[Decimal, int], "the same JSON"),
    (dict[int, int] | dict[str, int], "the same JSON"),
    (dict[int | str, int], "keys of type .* cannot be told apart"),
    (dict[str | None, int], "cannot be told apart"),
    (list[complex], r"no VariableType for complex: .*convert\(\)"),
    (Hashed, "cannot be made from its fields"),
    (Handles, "differ between processes"),
]
REFUSED = [
    (Street | Resident, "no single VariableType"),
    (Job, r"Job\.run: no VariableType for .*Callable"),
    (tuple[int, complex], r"no VariableType for complex: .*convert\(\)"),
    (Iterator[int], "no VariableType"),
    (collections.defaultdict[str, int], "without its default factory"),
    (list[collections.defaultdict[str, int]], "without its default factory"),
    (Twins, "the same str"),
    (Twins | None, "the same str"),
]


@pytest.mark.parametrize(("annotation", "reason"), WARNED, ids=lambda each: each if isinstance(each, str) else "")
def test_a_type_that_could_arrive_changed_causes_a_warning_at_the_first_use_of_the_task(annotation, reason):
    def takes(given: annotation) -> None: ...

    def returns() -> annotation: ...

    with pytest.warns(UserWarning, match=rf"takes\(given\): .*{reason}"):
        task(takes).definition()
    with pytest.warns(UserWarning, match=f"the result of returns: .*{reason}"):
        task(returns).definition()


@pytest.mark.parametrize(("annotation", "reason"), REFUSED, ids=lambda each: each if isinstance(each, str) else "")
def test_a_type_that_cannot_be_sent_is_refused_at_the_first_use_of_the_task(annotation, reason):
    def takes(given: annotation) -> None: ...

    def returns() -> annotation: ...

    with pytest.raises(TaskSignatureError, match=rf"takes\(given\): .*{reason}"):
        task(takes).definition()
    with pytest.raises(TaskSignatureError, match=f"the result of returns: .*{reason}"):
        task(returns).definition()


def test_a_subclass_that_could_arrive_changed_causes_a_warning_when_it_is_sent():
    @dataclass
    class Tagged(Later):
        tag: str | UUID

    with pytest.warns(UserWarning, match="Tagged may not arrive as it is sent: str and UUID have the same JSON"):
        to_value(Tagged(1, ID), Later)


def test_a_subclass_that_would_arrive_changed_is_not_sent():
    @dataclass
    class Numbered(Later):
        twin: Twins

    with pytest.raises(
        ValueConversionError, match="Numbered would not arrive .*: two values of Twins have the same str"
    ):
        to_value(Numbered(1, Twins.TEXT), Later)


@dataclass
class Early:
    later: "Later"


@task
def uses_early(early: Early) -> None: ...


@dataclass
class Later:
    number: int


def test_a_class_may_name_one_that_is_defined_after_the_task():
    assert uses_early.definition().input_vars[0].name == "early"
    assert_arrives(Early, Early(Later(1)))


def test_a_name_that_is_never_defined_is_reported_at_registration():
    @dataclass
    class Broken:
        missing: "Nowhere"  # noqa: F821

    @task
    def uses_broken(broken: Broken) -> None: ...

    with pytest.raises(TaskSignatureError, match="Nowhere.*top level"):
        uses_broken.definition()


def circular():
    items = []
    items.append(items)
    return items


@pytest.mark.parametrize(
    ("value", "reason"),
    [
        (circular(), "contains itself"),
        ({1: "a", "1": "b"}, "two keys"),
        (Doubled(1), "__post_init__ of Doubled would change the value again"),
        (timedelta.max, "round it"),
        (datetime.min.replace(tzinfo=timezone(timedelta(hours=1))), "years 1 to 9999"),
    ],
    ids=["circular", "equal keys", "struct", "timedelta", "datetime"],
)
def test_a_value_that_could_arrive_changed_causes_a_warning_when_it_is_sent(value, reason):
    with pytest.raises(ValueConversionError, match=reason):
        to_value(value)
