"""The operators of JSONPath filters, with the semantics of the Jayway library."""

from collections.abc import Callable
from typing import Final, TypeGuard

from konik.statemachine.limits import JSON_PATH_VISITS_MAX
from konik.statemachine.values.numbers import double_text, parse_double
from konik.statemachine.values.text import json_text
from konik.statemachine.values.text.json_text import Json


class Missing:
    """The result of a path without a match, where that differs from null."""


MISSING: Final = Missing()

Compared = Json | Missing


def is_number(content: object) -> TypeGuard[int | float]:
    return isinstance(content, int | float) and not isinstance(content, bool)


def effort(operator: str, left: Compared, right: Compared) -> int:
    """Returns a comparison's cost in visits. A filter can compare the same two members once for each list element."""
    return _weight(left) * (_weight(right) if operator.isalpha() else 1)


def _weight(content: Compared) -> int:
    """Stops counting beyond the budget of a whole path, because a list of matches can repeat a large part."""
    weight, pending = 0, [content]
    while pending and weight + len(pending) <= JSON_PATH_VISITS_MAX:
        part = pending.pop()
        weight += 1 + len(part) // 1000 if isinstance(part, str) else 1
        if isinstance(part, list | dict):
            pending += part if isinstance(part, list) else part.values()
    return weight + len(pending)


def _equal(left: Compared, right: Compared) -> bool:
    """A number equals a string that parses as it, and a string equals a number with that text: 1.0 == "1", "1" == 1."""
    if isinstance(left, Missing) or isinstance(right, Missing):
        return False
    if is_number(left) and isinstance(right, str):
        return left == parse_double(right)
    if isinstance(left, str) and is_number(right):
        return left == (double_text(right) if isinstance(right, float) else str(right))
    return json_text.equal(left, right)


def _same(left: Compared, right: Compared) -> bool:
    return not isinstance(left, Missing) and not isinstance(right, Missing) and json_text.equal(left, right)


def _less(left: Compared, right: Compared) -> bool:
    """Orders two numbers or two strings. Other values have no order."""
    if isinstance(left, str) and isinstance(right, str):
        return left < right
    return is_number(left) and is_number(right) and left < right


def _in(left: Compared, right: Compared) -> bool:
    return isinstance(right, list) and any(_equal(left, element) for element in right)


def _contains(left: Compared, right: Compared) -> bool:
    return _in(right, left) or (isinstance(left, str) and isinstance(right, str) and right in left)


def _size(left: Compared, right: Compared) -> bool:
    return isinstance(left, str | list) and is_number(right) and len(left) == right


def _empty(left: Compared, right: Compared) -> bool:
    return isinstance(left, str | list) and (not left) is right


def _common(left: Compared, right: Compared) -> list[bool]:
    """Returns, for each element of the left list, whether it is in the right one. Empty if the left is no list."""
    return [_in(element, right) for element in left] if isinstance(left, list) else []


def _both_lists(left: Compared, right: Compared) -> bool:
    return isinstance(left, list) and isinstance(right, list)


COMPARISONS: Final[dict[str, Callable[[Compared, Compared], bool]]] = {
    "==": _equal,
    "!=": lambda left, right: not _equal(left, right),
    "===": _same,
    "!==": lambda left, right: not _same(left, right),
    "<": _less,
    ">": lambda left, right: _less(right, left),
    "<=": lambda left, right: _less(left, right) or _equal(left, right),
    ">=": lambda left, right: _less(right, left) or _equal(left, right),
    "in": _in,
    "nin": lambda left, right: isinstance(right, list) and not _in(left, right),
    "contains": _contains,
    "size": _size,
    "empty": _empty,
    "subsetof": lambda left, right: _both_lists(left, right) and all(_common(left, right)),
    "anyof": lambda left, right: _both_lists(left, right) and any(_common(left, right)),
    "noneof": lambda left, right: _both_lists(left, right) and not any(_common(left, right)),
}
