"""Compares two values: order and equality within a type, and membership in strings and containers.

Nothing is converted, so an INT and a DOUBLE cannot be compared. NULL equals itself and sorts first. Structs, arrays and
maps support only equality.
"""

import math
from collections.abc import Callable
from typing import Any, Final

from konik.api.pb.enums_pb2 import JSON_ARR, JSON_OBJ, STR
from konik.api.pb.values_pb2 import (
    EQUALS,
    GREATER_THAN,
    GREATER_THAN_EQ,
    IN,
    LESS_THAN,
    LESS_THAN_EQ,
    NOT_EQUALS,
    NOT_IN,
    Comparator,
    VariableValue,
)
from konik.statemachine.storage.keys import wf_run_text
from konik.statemachine.values.casts import to_text
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.text import json_text
from konik.statemachine.values.value import identity, is_null, kind

NOT_COMPARABLE: Final = "Failed comparing the provided values."
NO_CONTAINER: Final = "Failed evaluating CONTAINS"


def compare(comparator: Comparator, left: VariableValue, right: VariableValue) -> bool:
    """Evaluates `left comparator right`. For IN and NOT_IN, the right side is the container.

    Raises EvaluationError for different types, for JSON that is not used as a container, and for an invalid container.
    """
    verdict = _VERDICT.get(comparator)
    if verdict is not None:
        return verdict(_order(comparator, left, right))
    if comparator in (IN, NOT_IN):
        return contains(right, left) == (comparator == IN)
    raise EvaluationError(f"Unknown Comparator {int(comparator)}")


def _order(comparator: Comparator, left: VariableValue, right: VariableValue) -> int:
    """Returns a negative number, zero or a positive number if `left` is less than, equal to or greater than `right`."""
    if is_null(left) or is_null(right):
        return is_null(right) - is_null(left)
    of = left.WhichOneof("value")
    if of != right.WhichOneof("value"):
        raise EvaluationError(NOT_COMPARABLE)
    if of in _WITHOUT_ORDER and comparator in (EQUALS, NOT_EQUALS):
        return int(identity(left) != identity(right))
    key = _ORDER.get(of)
    if key is None:
        raise EvaluationError(NOT_COMPARABLE)
    a, b = key(left), key(right)
    return int(a > b) - int(a < b)


def contains(container: VariableValue, element: VariableValue) -> bool:
    """Returns whether the container has the element.

    A string contains substrings, a JSON object its keys, a JSON array its equal members, an array its items, and a map
    its keys. Raises EvaluationError for any other container, and for NULL in a string.
    """
    of = kind(container)
    if of == STR and not is_null(element):
        return kind(element) is not None and to_text(element) in container.str
    if of == JSON_OBJ:
        names = json_text.document(container)
        # Structs, arrays, maps and NULL have no text, so they are never a key.
        return isinstance(names, dict) and kind(element) is not None and to_text(element) in names
    if of == JSON_ARR:
        members = json_text.document(container)
        sought = json_text.from_value(element)
        return isinstance(members, list) and any(json_text.equal(sought, member) for member in members)
    if container.HasField("array"):
        return identity(element) in map(identity, container.array.items)
    if container.HasField("map"):
        return identity(element) in (identity(entry.key) for entry in container.map.entries)
    raise EvaluationError(NO_CONTAINER)


def _double_key(value: VariableValue) -> tuple[bool, float, float]:
    """A total order: -0.0 before 0.0, NaN equal to itself and after everything."""
    number = value.double
    return (True, 0.0, 0.0) if math.isnan(number) else (False, number, math.copysign(1.0, number))


_ORDER: Final[dict[str | None, Callable[[VariableValue], Any]]] = {
    "int": lambda value: value.int,
    "double": _double_key,
    "str": lambda value: value.str.encode("utf-16-be"),
    "bool": lambda value: value.bool,
    "wf_run_id": lambda value: wf_run_text(value.wf_run_id),
    "utc_timestamp": lambda value: (value.utc_timestamp.seconds, value.utc_timestamp.nanos),
}
"""The sort key of each type. Strings are ordered by UTF-16 code units, as in Java."""

_WITHOUT_ORDER: Final = frozenset({"bytes", "struct", "array", "map"})
"""The kinds that support only equality."""

_VERDICT: Final[dict[Comparator, Callable[[int], bool]]] = {
    LESS_THAN: lambda order: order < 0,
    LESS_THAN_EQ: lambda order: order <= 0,
    GREATER_THAN: lambda order: order > 0,
    GREATER_THAN_EQ: lambda order: order >= 0,
    EQUALS: lambda order: order == 0,
    NOT_EQUALS: lambda order: order != 0,
}
