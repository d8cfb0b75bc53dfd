"""The decimal context that a workflow computes in. `statemachine/programs/values/decimals.py` reads its description."""

import decimal
import re
from typing import Any

PRECISION_MAX = 101
EXPONENT_MAX = 999_999
"""Beyond these, a result that the context would change has already exceeded the limits of a Decimal."""

_DEFAULT = {
    "prec": 28,
    "rounding": decimal.ROUND_HALF_EVEN,
    "Emin": -EXPONENT_MAX,
    "Emax": EXPONENT_MAX,
    "clamp": 0,
    "traps": ["DivisionByZero", "InvalidOperation", "Overflow"],
}
"""Programs can change `decimal.DefaultContext`, so it does not say what a module without a context gets."""

_DECIMAL = re.compile(r'"decimal(\.Decimal)?"')


def described(context: decimal.Context) -> dict[str, Any] | None:
    """The context as a module states it. None for Python's default."""
    description = {
        "prec": min(context.prec, PRECISION_MAX),
        "rounding": context.rounding,
        "Emin": max(context.Emin, -EXPONENT_MAX),
        "Emax": min(context.Emax, EXPONENT_MAX),
        "clamp": context.clamp,
        "traps": sorted(signal.__name__ for signal, is_trapped in context.traps.items() if is_trapped),
    }
    return None if description == _DEFAULT else description


def has_decimals(program: str) -> bool:
    """Whether the JSON of a program can make a Decimal. Only a call of the class and the codec's type do."""
    return _DECIMAL.search(program) is not None
