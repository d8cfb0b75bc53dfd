"""The functions and methods of numbers, Decimal and the `math` module."""

import decimal
import math
import re
from collections.abc import Callable
from datetime import timedelta
from decimal import Decimal
from typing import Final

from konik.statemachine import version
from konik.statemachine.programs.errors import Raised, raised, type_error, unsupported, value_error
from konik.statemachine.programs.library.tables import ABSENT, function, method
from konik.statemachine.programs.meter import INT_BITS_MAX
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.operations import powers
from konik.statemachine.programs.operations.arithmetic import binary
from konik.statemachine.programs.operations.formatting import whole_number
from konik.statemachine.programs.operations.text import charged, to_repr
from konik.statemachine.programs.runtime import Runtime
from konik.statemachine.programs.strings import unicode
from konik.statemachine.programs.values.decimals import ROUNDINGS, in_context, precision_factor
from konik.statemachine.programs.values.iteration import each
from konik.statemachine.programs.values.kinds import (
    Sequence,
    Tuple,
    Uuid,
    checked_int,
    integer_limit,
    mismatch,
    plain,
    type_name,
)

_DOMAIN: Final = "math domain error"
_NUMERAL_MAX: Final = 600
"""Below the smallest limit that a host can set for converting strings to integers."""
_LIKE_A_NUMERAL: Final = re.compile(r"\s*+[-+]?\w++\s*+")


def _numeral(runtime: Runtime, text: str | bytes) -> str:
    runtime.spend(10 + len(text))
    if isinstance(text, bytes):
        return text.decode("ascii", "replace").translate(dict.fromkeys(range(0x1C, 0x20), "?"))
    return unicode.classifiable(runtime, text)


@function("int")
def _int(runtime: Runtime, value: Value = ABSENT, /, base: int = ABSENT) -> int:
    if value is ABSENT:
        if base is not ABSENT and version.RARE_TYPE_ERRORS.is_in(runtime.language):
            raise type_error("int() missing string argument")
        value = 0
    source = plain(runtime, value)
    if base is not ABSENT and base != 0 and not 2 <= base <= 36:
        raise value_error("int() base must be >= 2 and <= 36, or 0")
    if isinstance(source, (str, bytes)):
        base = 10 if base is ABSENT else base
        numeral = _numeral(runtime, source)
        if len(numeral) > _NUMERAL_MAX and _LIKE_A_NUMERAL.fullmatch(numeral):
            raise integer_limit()
        try:
            return int(numeral if len(numeral) <= _NUMERAL_MAX else "", base)
        except ValueError:
            raise value_error(f"invalid literal for int() with base {base}: {to_repr(runtime, source)[:200]}") from None
    if base is not ABSENT:
        raise mismatch("int() can't convert non-string with explicit base", value)
    if isinstance(source, (int, float, Decimal)):
        return whole_number(runtime, source)
    if isinstance(source, Uuid):
        return source.number
    expected = "a string, a bytes-like object or a real number"
    raise mismatch(f"int() argument must be {expected}, not '{type_name(value)}'", value)


@function("float")
def _float(runtime: Runtime, value: Value = 0.0, /) -> float:
    source = plain(runtime, value)
    if isinstance(source, (int, float, Decimal)):
        runtime.spend(4)
        return float(source)
    if not isinstance(source, (str, bytes)):
        raise mismatch(f"float() argument must be a string or a real number, not '{type_name(value)}'", value)
    try:
        return float(_numeral(runtime, source))
    except ValueError:
        raise value_error(f"could not convert string to float: {to_repr(runtime, source)}") from None


@function("abs", invalid="date value out of range")
def _abs(runtime: Runtime, value: Value, /) -> Value:
    number = plain(runtime, value)
    if not isinstance(number, (int, float, Decimal, timedelta)):
        raise mismatch(f"bad operand type for abs(): '{type_name(value)}'", value)
    return in_context(runtime, abs, number) if type(number) is Decimal else abs(number)


@function("round", invalid="rounded value too large to represent")
def _round(runtime: Runtime, /, number: Value, ndigits: int | None = None) -> Value:
    value = plain(runtime, number)
    if not isinstance(value, (int, float, Decimal)):
        raise mismatch(f"type {type_name(number)} doesn't define __round__ method", number)
    if ndigits is None:
        whole_number(runtime, value)
        return round(value)
    # Rounding a float goes through its decimal digits, which takes far longer for an extreme exponent.
    runtime.spend(15 if type(value) is not float or 1e-30 < abs(value) < 1e30 or not value else 300)
    if type(value) is Decimal:
        return in_context(runtime, round, value, ndigits)
    return round(value, max(ndigits, -INT_BITS_MAX) if isinstance(value, int) else ndigits)


@function("divmod")
def _divmod(runtime: Runtime, a: Value, b: Value, /) -> Tuple:
    if not all(isinstance(plain(runtime, each), (int, float, Decimal, timedelta)) for each in (a, b)):
        raise mismatch(f"unsupported operand type(s) for divmod(): '{type_name(a)}' and '{type_name(b)}'", a, b)
    if type(a) is int and type(b) is int:
        return Tuple(runtime, [binary(runtime, "//", a, b), a % b])
    remainder = binary(runtime, "%", a, b)  # Its errors are those of divmod.
    return Tuple(runtime, [binary(runtime, "//", a, b), remainder])


@function("pow", invalid="base is not invertible for the given modulus")
def _pow(runtime: Runtime, /, base: Value, exp: Value, mod: Value = None) -> Value:
    if mod is None:
        return binary(runtime, "**", base, exp)
    numbers = [plain(runtime, each) for each in (base, exp, mod)]
    if any(type(number) is Decimal for number in numbers):
        raise unsupported("pow() of Decimals with a modulus")
    if not all(isinstance(number, int) for number in numbers):
        raise mismatch("pow() 3rd argument not allowed unless all arguments are integers", *numbers)
    if not numbers[2]:
        raise value_error("pow() 3rd argument cannot be 0")
    runtime.spend(200 + 8 * numbers[1].bit_length())
    return pow(numbers[0], numbers[1], numbers[2])


def _register_base(host_function: Callable[[int], str]) -> None:
    @function(host_function.__name__)
    def digits(runtime: Runtime, number: int, /) -> str:
        return charged(runtime, host_function(number))


for _host_function in (bin, hex, oct):
    _register_base(_host_function)


@method("bit_length", int, bool)
def _bit_length(runtime: Runtime, self: int, /) -> int:
    return self.bit_length()


@method("is_integer", int, bool, float)
def _is_integer(runtime: Runtime, self: int | float, /) -> bool:
    return float(self).is_integer()


@method("hex", float)
def _float_hex(runtime: Runtime, self: float, /) -> str:
    return charged(runtime, self.hex())


# Decimal


@function("decimal.Decimal")
def _decimal(runtime: Runtime, /, value: Value = 0) -> Decimal:
    source = plain(runtime, value)
    if isinstance(source, str):
        try:
            return in_context(runtime, Decimal, _numeral(runtime, source))
        except decimal.InvalidOperation:
            raise raised("InvalidOperation", "[<class 'decimal.ConversionSyntax'>]") from None
    if isinstance(source, Sequence):
        raise unsupported("Decimal of a tuple")
    if not isinstance(source, (int, float, Decimal)):
        raise mismatch(f"conversion from {type_name(value)} to Decimal is not supported", value)
    runtime.spend(60 if type(source) is float else 4)
    return in_context(runtime, Decimal, source)


def _rounding(mode: str | None) -> str | None:
    if mode is not None and mode not in ROUNDINGS:
        raise type_error(f"valid values for rounding are: {', '.join(ROUNDINGS)}")
    return mode


@method("quantize", Decimal)
def _quantize(runtime: Runtime, self: Decimal, /, exp: Decimal | int, rounding: str | None = None) -> Decimal:
    runtime.spend(8)
    return in_context(runtime, self.quantize, exp, _rounding(rounding))


@method("to_integral_value", Decimal)
def _to_integral_value(runtime: Runtime, self: Decimal, /, rounding: str | None = None) -> Decimal:
    runtime.spend(8)
    return in_context(runtime, self.to_integral_value, _rounding(rounding))


def _register_decimal_method(name: str, cost: int) -> None:
    @method(name, Decimal)
    def apply(runtime: Runtime, self: Decimal, /) -> Value:
        runtime.spend(cost * precision_factor(runtime))
        return in_context(runtime, getattr(self, name))


for _name, _cost in {"normalize": 8, "is_zero": 0, "is_nan": 0, "is_finite": 0, "sqrt": 200}.items():
    _register_decimal_method(_name, _cost)


# The math module. IEEE 754 defines the results of the functions that use the C library here.


def _register_rounding(host_function: Callable[[Value], int]) -> None:
    @function(f"math.{host_function.__name__}")
    def rounded(runtime: Runtime, number: int | float | Decimal, /) -> int:
        whole_number(runtime, number)
        return host_function(number)


def _register_unary(name: str, compute: Callable[[Runtime, float], Value]) -> None:
    @function(f"math.{name}", invalid=_DOMAIN)
    def apply(runtime: Runtime, number: float, /) -> Value:
        return compute(runtime, number)


for _rounding_function in (math.floor, math.ceil, math.trunc):
    _register_rounding(_rounding_function)
_register_unary("sqrt", lambda runtime, number: math.sqrt(number))
_register_unary("fabs", lambda runtime, number: math.fabs(number))
_register_unary("isnan", lambda runtime, number: math.isnan(number))
_register_unary("isinf", lambda runtime, number: math.isinf(number))
_register_unary("isfinite", lambda runtime, number: math.isfinite(number))
_register_unary("exp", powers.exp)
_register_unary("log2", powers.log2)
_register_unary("log10", powers.log10)


@function("math.log")
def _log(runtime: Runtime, number: float, base: float = ABSENT, /) -> Value:
    natural = powers.ln(runtime, number)
    return natural if base is ABSENT else binary(runtime, "/", natural, powers.ln(runtime, base))


@function("math.pow")
def _math_pow(runtime: Runtime, base: float, exponent: float, /) -> float:
    if math.isfinite(base) and math.isfinite(exponent):
        # `math.pow` raises ValueError where `**` raises ZeroDivisionError or gives a complex number.
        if (base == 0 and exponent < 0) or (base < 0 and not exponent.is_integer()):
            raise value_error(_DOMAIN)
    try:
        return powers.power(runtime, base, exponent)
    except Raised:
        raise raised("OverflowError", "math range error") from None


@function("math.fmod", invalid=_DOMAIN)
def _fmod(runtime: Runtime, a: float, b: float, /) -> float:
    runtime.spend(60)
    return math.fmod(a, b)


@function("math.copysign")
def _copysign(runtime: Runtime, magnitude: float, sign: float, /) -> float:
    if math.isnan(sign):
        raise unsupported("the sign of NaN")  # It depends on the processor.
    return math.copysign(magnitude, sign)


@function("math.isclose", invalid="tolerances must be non-negative")
def _isclose(runtime: Runtime, a: float, b: float, /, *, rel_tol: float = 1e-9, abs_tol: float = 0.0) -> bool:
    return math.isclose(a, b, rel_tol=rel_tol, abs_tol=abs_tol)


@function("math.fsum", invalid="the sum is not finite in fsum")
def _fsum(runtime: Runtime, iterable: Value, /) -> float:
    numbers = []
    for item in each(runtime, iterable):
        runtime.spend(4)
        if not isinstance(number := plain(runtime, item), int | float | Decimal):
            raise mismatch(f"must be real number, not {type_name(item)}", item)
        numbers.append(float(number))
    return math.fsum(numbers)


@function("math.prod")
def _prod(runtime: Runtime, iterable: Value, /, *, start: Value = 1) -> Value:
    for item in each(runtime, iterable):
        runtime.spend(4)
        start = binary(runtime, "*", start, item)
    return start


@function("math.gcd")
def _gcd(runtime: Runtime, /, *numbers: int) -> int:
    runtime.spend(10 * len(numbers))
    return math.gcd(*numbers)


@function("math.lcm")
def _lcm(runtime: Runtime, /, *numbers: int) -> int:
    runtime.spend(15 * len(numbers))
    multiple = int(all(numbers))
    for number in numbers:
        multiple = checked_int(math.lcm(multiple, number))
    return multiple


@function("math.isqrt", invalid="isqrt() argument must be nonnegative")
def _isqrt(runtime: Runtime, number: int, /) -> int:
    runtime.spend(10)
    return math.isqrt(number)


@function("math.factorial", invalid="factorial() not defined for negative values")
def _factorial(runtime: Runtime, number: int, /) -> int:
    runtime.spend(10)
    return math.factorial(min(number, INT_BITS_MAX))


@function("math.comb", invalid="n and k must be non-negative integers")
def _comb(runtime: Runtime, n: int, k: int, /) -> int:
    factors = max(min(k, n - k), 0)
    if factors > INT_BITS_MAX:
        raise integer_limit()
    runtime.spend(10 + factors * n.bit_length() // 8)
    return math.comb(n, k)
