"""What a task function's signature says to the cluster."""

import functools
import inspect
from collections.abc import AsyncIterator, Iterator
from dataclasses import dataclass
from datetime import datetime
from decimal import Decimal
from typing import TYPE_CHECKING, Annotated, Any, no_type_check

import pytest

from konik.api.pb.enums_pb2 import VariableType
from konik.sdk import TaskContext, TaskSignatureError, Var, task

if TYPE_CHECKING:
    from fractions import Fraction


@dataclass
class Order:
    amount: int


def test_the_definition_follows_the_annotations() -> None:
    @task
    def charge_card(
        who: str, ssn: Annotated[str, Var("social", masked=True)], order: Order, at: datetime | None, ctx: TaskContext
    ) -> Annotated[Decimal, Var(masked=True)]:
        """Charges a card."""
        raise AssertionError

    request = charge_card.definition()
    assert request.name == "charge-card"
    assert request.description == "Charges a card."
    assert [(v.name, v.type_def.primitive_type, v.type_def.masked) for v in request.input_vars] == [
        ("who", VariableType.STR, False),
        ("social", VariableType.STR, True),
        ("order", VariableType.JSON_OBJ, False),
        ("at", VariableType.TIMESTAMP, False),
    ]
    assert request.return_type.return_type.primitive_type == VariableType.STR
    assert request.return_type.return_type.masked


def test_a_task_without_a_result_declares_none() -> None:
    @task(name="quiet")
    async def anything() -> None: ...

    assert anything.definition().name == "quiet"
    assert not anything.definition().HasField("return_type")


def test_a_task_is_still_the_function() -> None:
    @task
    def double(x: int) -> int:
        return 2 * x

    assert double(4) == 8
    function: Any = double
    assert (double.__name__, str(inspect.signature(function))) == ("double", "(x: int) -> int")


def variadic(*args: int) -> None: ...
def any_keywords(**x: int) -> None: ...
@no_type_check
def unchecked(x: int) -> None: ...
def two_contexts(a: TaskContext, b: TaskContext) -> None: ...
def untypable(x: complex) -> None: ...
def partly_typable(x: int | str | complex) -> None: ...
def unreadable(x: "Fraction") -> None: ...
def generator() -> Iterator[int]:
    yield 1


async def async_generator() -> AsyncIterator[int]:
    yield 1


class Greeter:
    def greet(self, name: str) -> None: ...


MISTAKES: list[tuple[Any, str]] = [
    (unchecked, "remove @no_type_check"),
    (variadic, "fixed list"),
    (any_keywords, "fixed list"),
    (two_contexts, "more than one TaskContext"),
    (untypable, "no VariableType"),
    (partly_typable, "no VariableType"),
    (unreadable, "import or define it at the top level"),
    (generator, "returns one, for instance a list"),
    (async_generator, "returns one, for instance a list"),
    (Greeter.greet, "outside the class"),
    (Greeter, "is not a function; write one"),
    (functools.partial(two_contexts), "is not a function; write one"),
    ("greet", "write name="),
    (lambda: 1, "write a `def`"),
    (task(Greeter().greet), "write @task above it once"),
]


@pytest.mark.parametrize(("function", "part"), MISTAKES)
def test_a_signature_that_a_task_def_cannot_hold_is_refused(function: Any, part: str) -> None:
    with pytest.raises(TaskSignatureError, match=part):
        task(function).definition()
