"""The decimal context that a workflow computes in. `statemachine/programs/values/decimals.py` reads its description."""

import decimal
from typing import Any

from konik.api.programs import walker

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


def has_decimals(code: walker.Code) -> bool:
    """Whether the code may make a Decimal. That needs the name of the class, or of the codec's type."""
    return not {"decimal", "decimal.Decimal"}.isdisjoint(walker.scalars_in(code))
