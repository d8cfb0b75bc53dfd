"""The constraints that the cluster checks. The SDK applies the same functions where the cluster cannot see a value.

They decide what a command stores, so a change needs a new version of the state machine.
"""

import operator
from collections.abc import Callable
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from fractions import Fraction
from typing import Any, Final

RELATIONS: Final[dict[str, Callable[[Any, Any], Any]]] = {
    "gt": operator.gt,
    "ge": operator.ge,
    "lt": operator.lt,
    "le": operator.le,
    "min_length": operator.ge,
    "max_length": operator.le,
}
"""By pydantic's keyword: how a value, or its length, compares with the bound."""

DIGIT_RELATIONS: Final = ("multiple_of", "decimal_places", "max_digits")

NUMBERS: Final = (int, float, Decimal)


def are_comparable(value: Any, bound: Any) -> bool:
    if type(value) in NUMBERS:
        return type(bound) in NUMBERS
    if type(value) is not type(bound):
        return False
    if type(value) in (datetime, time):
        return (value.utcoffset() is None) == (bound.utcoffset() is None)
    return type(value) in (date, timedelta)


def like(value: Any, bound: Any) -> Any:
    """Converts a bound to the class of the field, as pydantic does."""
    if type(value) is Decimal and type(bound) is float:
        return Decimal(str(bound))
    return float(bound) if type(value) is float else bound


def is_within(measured: Any, relation: str, bound: Any) -> bool:
    """Applies one of the `RELATIONS` to a value or a length that is comparable with the bound."""
    if measured != measured or bound != bound:  # NaN meets no constraint, and ordering a Decimal NaN would raise.
        return False
    return bool(RELATIONS[relation](measured, like(measured, bound)))


def has_digits(number: Decimal, relation: str, bound: Decimal) -> bool:
    """As in pydantic, zeros at the end of the fraction do not count. Nothing here depends on the decimal context."""
    if not (number.is_finite() and bound.is_finite()):
        return False
    if relation == "multiple_of":
        return not bound or Fraction(number) % Fraction(bound) == 0
    whole, _, fraction = f"{number:f}".lstrip("-0").partition(".")
    return len(fraction.rstrip("0")) + (len(whole) if relation == "max_digits" else 0) <= bound
