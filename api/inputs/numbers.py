"""Keeps the digits of the numbers in JSON until their types are known, because a float would round a Decimal."""

from decimal import Decimal
from typing import Any, Self, cast

from konik.api.inputs.documents import parse_json

_FLOAT_DIGITS = 17
"""C and older tools print every float with that many digits, as in 0.10000000000000001."""


class WrittenFloat(float):
    """A number whose text has other digits than the nearest float, such as `19.90` or `1234567890.12345678`."""

    text: str

    def __new__(cls, text: str) -> Self:
        number = super().__new__(cls, text)
        number.text = text
        return number

    @property
    def is_rounded(self) -> bool:
        """Whether the float has lost more than trailing zeros."""
        return Decimal(self.text) not in (Decimal(repr(self)), Decimal(f"{self:.{_FLOAT_DIGITS}g}"))


def parse_with_digits(text: str) -> Any:
    """Like `parse_json`. The document may hold WrittenFloats, so pass it to `with_floats` before it is sent."""
    return parse_json(text, _number)


def _number(text: str) -> float:
    try:
        is_same = Decimal(repr(float(text))).as_tuple() == Decimal(text).as_tuple()
    except ArithmeticError:
        raise ValueError(f"the exponent of {text} is too large") from None
    return float(text) if is_same else WrittenFloat(text)


def with_floats(document: Any) -> Any:
    """Replaces each WrittenFloat by a float. Raises ValueError if that would change its value."""
    if isinstance(document, WrittenFloat):
        if document.is_rounded:
            raise ValueError(
                f"{document.text} would be rounded to the float {document!r}. "
                f'For a Decimal, write "{document.text}" in quotes. For a float, write fewer digits'
            )
        return float(document)
    try:
        if isinstance(document, dict):
            return {key: with_floats(item) for key, item in cast(dict[str, Any], document).items()}
        return list(map(with_floats, cast(list[object], document))) if isinstance(document, list) else document
    except RecursionError:
        raise ValueError("the JSON is nested too deeply") from None
