"""Which changes of a task's signature can deploy under the same name."""

import enum
from dataclasses import dataclass, make_dataclass
from datetime import datetime, timedelta
from typing import Annotated, Any, Literal, NamedTuple, NotRequired, TypedDict

import pytest
from pydantic import AwareDatetime, BaseModel, Field, create_model
from pydantic.dataclasses import dataclass as validated

from konik.sdk import TaskContext, task
from konik.sdk.registration.compatibility import problems
from konik.sdk.registration.signatures import Signature


def signature(parameter=int, result=None):
    def function(x): ...

    function.__annotations__ = {"x": parameter, "return": result}
    return Signature.of(task(function))


def order(*fields):
    return make_dataclass("Order", [("id", str), *fields])


def model(**bounds):
    class Order(BaseModel):
        count: Annotated[int, Field(**bounds)]

    return Order


Two, Three = enum.Enum("Size", {"S": "s", "M": "m"}), enum.Enum("Size", {"S": "s", "M": "m", "L": "l"})
NOTE = "note", str, ""


@dataclass
class Tree:
    children: "list[Tree]"


@dataclass
class LabelledTree:
    children: "list[LabelledTree]"
    label: str | None = None


class Few(TypedDict):
    a: int


class More(TypedDict):
    a: float
    b: NotRequired[str]


WIDER = [
    (int, float),
    (int, int | None),
    (Literal["a"], Literal["a", "b"]),
    (Literal["a", "b"], str),
    (Two, Three),
    (Two, str | None),
    (list[int], list[float | None]),
    (list[int], list[Any]),
    (tuple[int, int], list[int]),
    (dict[str, int], dict[str, float]),
    (Few, More),
    (order(), dict[str, Any]),
    (order(("cents", int)), order(("cents", float))),
    (list[order(("size", Two))], list[order(("size", Three))]),
    (model(le=5), model(le=10)),
    (create_model("Order", due=(AwareDatetime, ...)), create_model("Order", due=(datetime, ...))),
    (validated(order(("count", Annotated[int, Field(le=5)]))), validated(order(("count", int)))),
]


@pytest.mark.parametrize(("narrow", "wide"), WIDER, ids=str)
def test_a_parameter_may_only_widen_and_a_result_only_narrow(narrow, wide):
    assert not problems(signature(narrow), signature(wide))
    assert problems(signature(wide), signature(narrow))
    assert not problems(signature(result=wide), signature(result=narrow))
    assert problems(signature(result=narrow), signature(result=wide))


@pytest.mark.parametrize(("fewer", "more"), [(order(), order(NOTE)), (Tree, LabelledTree)])
def test_a_field_with_a_default_may_be_added_or_removed(fewer, more):
    for old, new in ((fewer, more), (more, fewer)):
        assert not problems(signature(old, old), signature(new, new))
    assert signature(fewer).fingerprint != signature(more).fingerprint


@pytest.mark.parametrize(
    ("old", "new", "reason"),
    [
        (signature(order()), signature(order(("shop", str))), "Order.shop has no default, and older runs do not"),
        (signature(result=order(("shop", str))), signature(result=order()), "Order.shop was removed, and older runs"),
        (signature(order(NOTE)), signature(order(("memo", *NOTE[1:]))), "Order.note was replaced by Order.memo"),
        (signature(order(("n", float))), signature(order(("n", int))), "Order.n has changed from float to int"),
        (signature(float), signature(timedelta), "the parameter 'x' has changed from float to timedelta"),
        (signature(result=int), signature(result=None), "the result has changed from int to None"),
        (
            signature(NamedTuple("Pair", [("a", int), ("b", str)])),
            signature(NamedTuple("Pair", [("b", str), ("a", int)])),
            "Pair.b has changed from int to str",
        ),
    ],
)
def test_the_reason_names_the_place(old, new, reason):
    assert problems(old, new)[0].text.startswith(reason)


def test_parameters_may_be_renamed_and_optional_ones_appended():
    def first(a: int, b: int) -> None: ...
    def renamed(a: int, context: TaskContext, c: int, d: str = "") -> int: ...
    def swapped(b: int, a: int) -> None: ...
    def inserted(a: int, c: int = 0, b: int = 0) -> None: ...
    def removed(b: int) -> None: ...

    def reasons(function):
        return [each.text for each in problems(Signature.of(task(first)), Signature.of(task(function)))]

    assert reasons(renamed) == []
    assert reasons(swapped) == ["the parameter 'b' has moved from position 2 to 1"]
    assert reasons(inserted) == ["the parameter 'b' has moved from position 2 to 3"]
    assert reasons(removed) == ["the parameter 'a' was removed"]


def test_the_fingerprint_does_not_depend_on_the_subclasses_that_a_process_has_imported():
    base = order()
    before = signature(base).fingerprint
    subclass = make_dataclass("Rush", [NOTE], bases=(base,))
    assert signature(base).fingerprint == before != signature(subclass).fingerprint
