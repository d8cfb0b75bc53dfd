"""Numbers as text, in the forms that Java writes and reads."""

import math
import re
from decimal import Decimal
from typing import Final, NamedTuple

INT_MIN: Final = -(2**63)
INT_MAX: Final = 2**63 - 1

_INT: Final = re.compile(r"([+-]?)0*([0-9]{1,19})")
_DOUBLE: Final = re.compile(r"[+-]?(?:(?:[0-9]++\.?[0-9]*+|\.[0-9]++)(?:[eE][+-]?[0-9]++)?|NaN|Infinity)")
_BLANKS: Final = "".join(map(chr, range(0x21)))


def wrap(number: int) -> int:
    """Wraps a number to 64-bit two's complement, as overflowing arithmetic does."""
    return (number + 2**63) % 2**64 - 2**63


def truncate(number: float) -> int:
    """Rounds toward zero and clamps to INT's range. NaN gives 0."""
    if math.isnan(number):
        return 0
    if math.isinf(number):
        return INT_MAX if number > 0 else INT_MIN
    return max(INT_MIN, min(INT_MAX, int(number)))


def parse_int(text: str) -> int | None:
    """Parses decimal digits with an optional sign. Returns None for anything else, and outside INT's range."""
    match = _INT.fullmatch(text)
    if match is None:
        return None
    number = int(match[1] + match[2])
    return number if INT_MIN <= number <= INT_MAX else None


def parse_double(text: str) -> float | None:
    """Parses decimal or exponent notation, `NaN` or `Infinity`, ignoring outer whitespace. Otherwise None."""
    stripped = text.strip(_BLANKS)
    return float(stripped) if _DOUBLE.fullmatch(stripped) else None


def double_text(number: float) -> str:
    """The shortest digits that read back as the same number, always with a fraction: `100.0`, `1.0E7`, `1.0E-4`."""
    if math.isnan(number):
        return "NaN"
    if math.isinf(number):
        return "Infinity" if number > 0 else "-Infinity"
    shortest = repr(number)
    if number == 0 or 1e-3 <= abs(number) < 1e7:
        return shortest
    return _scientific(shortest)


def _scientific(shortest: str) -> str:
    sign = "-" if shortest.startswith("-") else ""
    mantissa, _, exponent = shortest.removeprefix("-").partition("e")
    whole, _, fraction = mantissa.partition(".")
    power = int(exponent or 0) + len(whole) - 1
    digits = whole + fraction
    significant = digits.lstrip("0")
    power -= len(digits) - len(significant)
    significant = significant.rstrip("0")
    return f"{sign}{significant[0]}.{significant[1:] or '0'}E{power}"


_PATTERN: Final = re.compile(r"(?=[#0])(?:(?P<grouped>#,##[#0])|#*(?P<digits>0*))(?:\.(?P<least>0*)(?P<more>#*))?")
_WHOLE: Final = 2.0**53
"""Doubles of at least this size have no fraction. They are formatted from their shortest digits."""


class Style(NamedTuple):
    """A number format. The default has groups of three digits and at most three decimals."""

    grouped: bool = True
    digits_min: int = 0
    decimals_min: int = 0
    decimals_max: int = 3
    percent: bool = False


_NAMED: Final = {"": Style(), "integer": Style(decimals_max=0), "percent": Style(decimals_max=0, percent=True)}


def style(text: str) -> Style | None:
    """Parses `integer`, `percent`, or a pattern such as `#,##0.00`. Returns None for anything else."""
    named = _NAMED.get(text.strip().lower())
    pattern = _PATTERN.fullmatch(text)
    if named is not None or pattern is None:
        return named
    digits, least, more = (len(pattern[name] or "") for name in ("digits", "least", "more"))
    return Style(pattern["grouped"] is not None, digits, least, least + more)


def written(number: int | float, style: Style) -> str:
    """Formats the number, rounding half to even."""
    if style.percent:
        number *= 100
    if isinstance(number, float) and not math.isfinite(number):
        digits = "NaN" if math.isnan(number) else "∞"
    else:
        digits = _digits(abs(number), style)
    # `copysign` also sees the sign of -0.0, which Java prints as "-0".
    sign = "-" if math.copysign(1, number) < 0 and digits != "NaN" else ""
    return f"{sign}{digits}{'%' if style.percent else ''}"


def _digits(number: int | float, style: Style) -> str:
    if isinstance(number, float) and number >= _WHOLE:
        number = int(Decimal(repr(number)))
    plain = str(number) if isinstance(number, int) else f"{number:.{style.decimals_max}f}"
    whole, _, decimals = plain.partition(".")
    whole = f"{int(whole):,}" if style.grouped else whole.zfill(style.digits_min)
    decimals = decimals.rstrip("0").ljust(style.decimals_min, "0")
    return f"{whole}.{decimals}" if decimals else whole
