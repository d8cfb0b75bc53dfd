"""Powers and logarithms of floats, correctly rounded. The C library's results differ between platforms."""

import decimal
import math
from collections.abc import Callable
from decimal import Decimal
from typing import Final

from konik.statemachine.programs.errors import raised, unsupported, value_error
from konik.statemachine.programs.meter import Meter

_CONTEXT: Final = decimal.Context(
    prec=40, rounding=decimal.ROUND_HALF_EVEN, Emin=-9_999, Emax=9_999, flags=[], traps=[]
)
_DECIMAL_COST: Final = 1_500
_EXACT_EXPONENT_MAX: Final = 64


def _decimal(number: float) -> Decimal:
    return _CONTEXT.plus(Decimal(number))


def power(meter: Meter, base: float, exponent: float) -> float:
    if base == 0 and exponent < 0 and math.isfinite(exponent):
        raise raised("ZeroDivisionError", "0.0 cannot be raised to a negative power")
    if base == 0 or not math.isfinite(base) or not math.isfinite(exponent):
        return float(base**exponent)  # Python decides these cases itself.
    if base < 0 and not exponent.is_integer():
        raise unsupported("a complex number")
    # IEEE 754 requires a correctly rounded square root, so every platform gives the same one.
    if exponent == 0.5:
        return math.sqrt(base)
    if exponent.is_integer() and abs(exponent) <= _EXACT_EXPONENT_MAX:
        numerator, denominator = base.as_integer_ratio()[:: 1 if exponent >= 0 else -1]
        count = int(abs(exponent))
        meter.spend(15 + count * (numerator.bit_length() + denominator.bit_length()) // 32)
        try:
            return float(numerator**count / denominator**count)
        except OverflowError:
            raise _out_of_range() from None
    meter.spend(_DECIMAL_COST)
    result = float(_CONTEXT.power(_decimal(abs(base)), Decimal(exponent)))
    if math.isinf(result):
        raise _out_of_range()
    # The power was computed for the absolute value, and an odd exponent keeps the sign of a negative base.
    return -result if base < 0 and exponent % 2 else result


def _out_of_range() -> Exception:
    return raised("OverflowError", "(34, 'Numerical result out of range')")


def exp(meter: Meter, number: float) -> float:
    meter.spend(_DECIMAL_COST)
    result = float(_CONTEXT.exp(_decimal(number)))
    if math.isinf(result) and math.isfinite(number):
        raise raised("OverflowError", "math range error")
    return result


def _logarithm(compute: Callable[[Decimal], Decimal]) -> Callable[[Meter, float], float]:
    def logarithm(meter: Meter, number: float) -> float:
        if number <= 0:
            raise value_error("math domain error")
        meter.spend(_DECIMAL_COST)
        return float(compute(_decimal(number)))

    return logarithm


_LN_2: Final = _CONTEXT.ln(2)

ln: Final = _logarithm(_CONTEXT.ln)
log10: Final = _logarithm(_CONTEXT.log10)
log2: Final = _logarithm(lambda number: _CONTEXT.divide(_CONTEXT.ln(number), _LN_2))
