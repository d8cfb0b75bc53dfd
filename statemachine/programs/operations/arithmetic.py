"""The binary, augmented and unary operators."""

import decimal
import operator
from collections.abc import Callable
from datetime import date, datetime, timedelta
from decimal import Decimal
from typing import Final

from konik.statemachine import version
from konik.statemachine.programs.errors import Raised, raised, type_error, unsupported, value_error
from konik.statemachine.programs.meter import INT_BITS_MAX
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.operations import containers, deques, powers
from konik.statemachine.programs.operations.comparison import NUMBERS, is_set_like, on_one_clock
from konik.statemachine.programs.operations.formatting import percent
from konik.statemachine.programs.operations.local_times import in_zone
from konik.statemachine.programs.runtime import Runtime
from konik.statemachine.programs.values import paths
from konik.statemachine.programs.values.classes import EnumClass, EnumMember
from konik.statemachine.programs.values.decimals import decimal_error, in_context, precision_factor
from konik.statemachine.programs.values.kinds import (
    Deque,
    List,
    Record,
    Sequence,
    Zone,
    checked_decimal,
    checked_int,
    integer_limit,
    mismatch,
    plain,
    type_name,
)
from konik.statemachine.programs.values.mappings import AnySet, Counter, Dict, DictView, FrozenDict, Set

OPERATORS: Final[dict[str, Callable[[Value, Value], Value]]] = {
    "+": operator.add,
    "-": operator.sub,
    "*": operator.mul,
    "/": operator.truediv,
    "//": operator.floordiv,
    "%": operator.mod,
    "**": operator.pow,
    "<<": operator.lshift,
    ">>": operator.rshift,
    "&": operator.and_,
    "|": operator.or_,
    "^": operator.xor,
}
UNARY_OPERATORS: Final[dict[str, Callable[[Value], Value]]] = {
    "-": operator.neg,
    "+": operator.pos,
    "~": operator.invert,
}

_BITWISE: Final = frozenset(("<<", ">>", "&", "|", "^"))
_SET_OPERATORS: Final = frozenset("&|^-")
_INT_BY_ZERO: Final = {
    "/": "division by zero",
    "//": "integer division or modulo by zero",
    "%": "integer modulo by zero",
}
_FLOAT_BY_ZERO: Final = {"/": "float division by zero", "//": "float floor division by zero", "%": "float modulo"}


def binary(runtime: Runtime, symbol: str, a: Value, b: Value, in_place: bool = False) -> Value:
    """Implements `a <symbol> b`, or `a <symbol>= b`."""
    if type(a) in NUMBERS and type(b) in NUMBERS:
        result = _numbers(runtime, symbol, a, b)
    else:
        runtime.spend(8)
        if type(a) is Record or type(b) is Record:
            _refuse_own_arithmetic(runtime, symbol, a, b)
        result = _in_place(runtime, symbol, a, b) if in_place else NotImplemented
        if result is NotImplemented:
            result = _others(runtime, symbol, a, b)
    if result is NotImplemented:
        raise _wrong_operands(symbol, a, b, in_place)
    return result


def _refuse_own_arithmetic(runtime: Runtime, symbol: str, a: Value, b: Value) -> None:
    """`plain` turns a named tuple into a tuple even if its class has an operator, which Python would call here."""
    if not version.TUPLES_WITH_OPERATORS.is_in(runtime.language) or (symbol == "%" and type(a) is str):
        return
    for operand in (a, b):
        if type(operand) is Record and operand.cls.library == "namedtuple":
            operand.cls.refuse_operators()


def _wrong_operands(symbol: str, a: Value, b: Value, in_place: bool) -> Raised:
    left, right = paths.shown_type_name(a), paths.shown_type_name(b)
    if symbol == "+":  # No path has this operator, so only the other operand could implement it.
        a, b = (None if paths.is_path(operand) else operand for operand in (a, b))
    if symbol == "+" and isinstance(a, (str, Sequence)):
        return mismatch(f'can only concatenate {left} (not "{right}") to {left}', b)
    if symbol == "*" and (isinstance(a, (str, bytes, Sequence)) or isinstance(b, (str, bytes, Sequence))):
        count = right if isinstance(a, (str, bytes, Sequence)) else left
        return mismatch(f"can't multiply sequence by non-int of type '{count}'", a, b)
    # CPython's message calls the operator "** or pow()", except in its augmented form.
    shown = symbol + "=" if in_place else "** or pow()" if symbol == "**" else symbol
    return mismatch(f"unsupported operand type(s) for {shown}: '{left}' and '{right}'", a, b)


def _numbers(runtime: Runtime, symbol: str, a: Value, b: Value) -> Value:
    if isinstance(a, int) and isinstance(b, int):
        return _integers(runtime, symbol, a, b)
    if symbol in _BITWISE:
        return NotImplemented
    if type(a) is Decimal or type(b) is Decimal:
        # Python refuses arithmetic between a Decimal and a float.
        return NotImplemented if type(a) is float or type(b) is float else _decimals(runtime, symbol, a, b)
    if symbol == "**":
        return powers.power(runtime, float(a), float(b))
    if symbol in _FLOAT_BY_ZERO:
        if not b:
            raise raised("ZeroDivisionError", _FLOAT_BY_ZERO[symbol])
        if abs(a) > 1e18 * abs(b):
            runtime.spend(60)  # The remainder takes one step for each bit of the quotient.
    return OPERATORS[symbol](a, b)


def _integers(runtime: Runtime, symbol: str, a: int, b: int) -> Value:
    if symbol in _INT_BY_ZERO and not b:
        raise raised("ZeroDivisionError", _INT_BY_ZERO[symbol])
    if symbol == "**":
        if b < 0:
            return powers.power(runtime, float(a), float(b))
        if (abs(a).bit_length() - 1) * b > INT_BITS_MAX:
            raise integer_limit()
        runtime.spend(b.bit_length())
    elif symbol in ("<<", ">>"):
        if b < 0:
            raise value_error("negative shift count")
        b = min(b, INT_BITS_MAX + 1)
    result = OPERATORS[symbol](a, b)
    return checked_int(result) if type(result) is int else result


def _decimals(runtime: Runtime, symbol: str, a: Value, b: Value) -> Decimal:
    # A Decimal power with a small whole exponent needs only multiplications. Any other is far slower.
    is_cheap = type(b) is int and abs(b) < 10_000
    runtime.spend(8 if symbol != "**" else (200 if is_cheap else 10_000) * precision_factor(runtime))
    try:
        return checked_decimal(in_context(runtime, OPERATORS[symbol], a, b))
    except decimal.DecimalException as error:
        raise decimal_error(error) from None


def _in_place(runtime: Runtime, symbol: str, a: Value, b: Value) -> Value:
    if type(a) is List and symbol == "+":
        containers.extend(runtime, a, b)
    elif type(a) is List and symbol == "*" and isinstance(plain(runtime, b), int):
        repeated = _repeated(runtime, a, plain(runtime, b))
        a.edit(runtime)[:] = repeated.all()
    elif type(a) is Deque and symbol == "+":
        deques.extend(runtime, a, b)
    elif type(a) is Deque and symbol == "*":
        raise unsupported("*= on a deque")
    elif type(a) is Set and isinstance(b, AnySet) and symbol in _SET_OPERATORS:
        containers.update_set(runtime, symbol, a, b)
    elif type(a) is Counter and symbol in ("+", "-", "|", "&"):
        if type(b) is not Counter:
            raise unsupported(f"{symbol}= between a Counter and a {type_name(b)}")
        _update_counter(runtime, symbol, a, b)
    elif isinstance(a, Dict) and type(a) is not FrozenDict and symbol == "|":
        containers.update_dict(runtime, a, b)
    elif type(a) is EnumMember and symbol == "*" and _cannot_repeat(runtime, a, b):
        raise type_error(f"unsupported operand type(s) for *=: '{type_name(a)}' and '{type_name(b)}'")
    else:
        return NotImplemented
    return a


def _cannot_repeat(runtime: Runtime, count: EnumMember, b: Value) -> bool:
    """In `count *= b`, CPython repeats `b` only if `count` is of a built-in class."""
    is_checked = count.cls.mixin == "int" and version.RARE_TYPE_ERRORS.is_in(runtime.language)
    return is_checked and isinstance(plain(runtime, b), (str, bytes, Sequence))


def _others(runtime: Runtime, symbol: str, a: Value, b: Value) -> Value:
    if symbol in ("&", "|", "^") and (flags := _flag_class(a, b)) is not None:
        runtime.spend(20)
        return _flag(flags, OPERATORS[symbol](*(each.value if type(each) is EnumMember else each for each in (a, b))))
    if symbol in _SET_OPERATORS and isinstance(a, AnySet) and isinstance(b, AnySet):
        return containers.combine_sets(runtime, symbol, a, b, type(a))
    if symbol in _SET_OPERATORS and any(type(each) is DictView and is_set_like(each) for each in (a, b)):
        return containers.combine_sets(runtime, symbol, a, b, Set)
    a = plain(runtime, a)
    if symbol == "%" and isinstance(a, (str, bytes)):
        if isinstance(a, bytes):
            raise unsupported("formatting bytes with %")
        return percent(runtime, a, b)
    b = plain(runtime, b)
    if type(a) in NUMBERS and type(b) in NUMBERS:
        return _numbers(runtime, symbol, a, b)
    if symbol == "+" and type(a) is type(b) and isinstance(a, (str, bytes)):
        runtime.spend_text(len(a) + len(b))
        return a + b
    if symbol == "+" and type(a) is type(b) and isinstance(a, Sequence):
        return _like(runtime, a, a.all() + b.all())
    if symbol == "*":
        for repeated, count in ((a, b), (b, a)):
            if isinstance(repeated, (str, bytes, Sequence)) and isinstance(count, int):
                return _repeated(runtime, repeated, count)
    if type(a) is Counter and type(b) is Counter and symbol in ("+", "-", "|", "&"):
        return _update_counter(runtime, symbol, Counter(runtime, a.pairs(runtime)), b)
    if symbol == "|" and isinstance(a, Dict) and isinstance(b, Dict):
        return containers.merge_dicts(runtime, a, b)
    if symbol == "/" and all(type(operand) is str or paths.is_path(operand) for operand in (a, b)):
        if paths.is_path(path := b if type(a) is str else a):
            return paths.joined(runtime, path.name, a, b)
    if isinstance(a, (date, timedelta)) or isinstance(b, (date, timedelta)):
        return _times(runtime, symbol, a, b)
    return NotImplemented


def _flag_class(a: Value, b: Value) -> EnumClass | None:
    """Returns the class of the result if one operand is a flag and the other fits it."""
    for flag, other in ((a, b), (b, a)):
        if type(flag) is EnumMember and flag.cls.flag:
            # An IntFlag also combines with an int. With a bool on the left, Python uses bool's operator and gives an
            # int.
            if (type(other) is EnumMember and other.cls is flag.cls) or (
                flag.cls.mixin and isinstance(other, int) and type(a) is not bool
            ):
                flag.cls.refuse_operators()
                return flag.cls
            if flag.cls.mixin and type(other) is EnumMember and other.cls.mixin == "int":
                raise unsupported("combining a flag with a member of another enum")
    return None


def _flag(cls: EnumClass, bits: int) -> EnumMember:
    member = cls.find(int(bits))
    if member is None:
        raise unsupported(f"a {cls.name} with bits that it does not define")
    return member


def _repeated(runtime: Runtime, value: str | bytes | Sequence, count: int) -> Value:
    if not -(2**63) <= count < 2**63:
        raise raised("OverflowError", "cannot fit 'int' into an index-sized integer")
    if isinstance(value, Sequence):
        runtime.spend_items(len(value) * max(count, 0))
        return _like(runtime, value, value.all() * count if len(value) else [])
    runtime.spend_text(len(value) * max(count, 0))
    return value * count


def _like(runtime: Runtime, model: Sequence, items: list[Value]) -> Sequence:
    return deques.bounded(runtime, items, model.maxlen) if isinstance(model, Deque) else type(model)(runtime, items)


def _update_counter(runtime: Runtime, symbol: str, target: Counter, other: Counter) -> Counter:
    """Applies one of Counter's multiset operators, which keep only positive counts."""
    for key in (target if symbol == "&" else other).keys(runtime):
        mine, theirs = target.get(runtime, key, 0), other.get(runtime, key, 0)
        if not isinstance(mine, int) or not isinstance(theirs, int):
            raise unsupported(f"{symbol} between Counters whose counts are not integers")
        count = {"+": mine + theirs, "-": mine - theirs, "|": max(mine, theirs), "&": min(mine, theirs)}[symbol]
        runtime.spend(10)
        target.put(runtime, key, checked_int(count))
    for key, count in target.pairs(runtime):
        if not isinstance(count, int):
            raise unsupported(f"{symbol} between Counters whose counts are not integers")
        if count <= 0:
            target.remove(runtime, key)
    return target


def _times(runtime: Runtime, symbol: str, a: Value, b: Value) -> Value:
    if not all(isinstance(each, (date, timedelta, int, float)) for each in (a, b)):
        return NotImplemented
    runtime.spend(60 if float in (type(a), type(b)) else 15)
    if type(a) is datetime and type(b) is datetime:
        if symbol == "-" and (a.tzinfo is None) != (b.tzinfo is None):
            raise type_error("can't subtract offset-naive and offset-aware datetimes")
        a, b = on_one_clock(a, b)
    try:
        result = OPERATORS[symbol](a, b)
    except TypeError:
        return NotImplemented
    except ZeroDivisionError:
        raise raised("ZeroDivisionError", _INT_BY_ZERO["//" if type(b) is not timedelta else symbol]) from None
    except OverflowError:
        raise raised("OverflowError", "date value out of range") from None
    except ValueError:
        raise value_error("cannot convert NaN to integer ratio") from None
    if type(result) is datetime and isinstance(result.tzinfo, Zone):
        return in_zone(runtime, result, result.tzinfo, "arithmetic in the time zone")
    return result


def unary(runtime: Runtime, symbol: str, operand: Value) -> Value:
    if symbol == "~" and type(operand) is EnumMember and operand.cls.flag:
        operand.cls.refuse("__invert__")
        # `mask & (mask + 1)` is zero only if the flags use all bits from the lowest one up.
        if operand.cls.mixin and operand.cls.mask & (operand.cls.mask + 1):
            raise unsupported(f"inverting a {operand.cls.name}, whose bits are not consecutive")
        return _flag(operand.cls, operand.cls.mask & ~operand.value)
    value = plain(runtime, operand)
    if isinstance(value, int):
        return checked_int(UNARY_OPERATORS[symbol](int(value)))
    if symbol != "~" and isinstance(value, (float, Decimal, timedelta)):
        runtime.spend(4)
        if type(value) is Decimal:
            return checked_decimal(in_context(runtime, UNARY_OPERATORS[symbol], value))
        try:
            return UNARY_OPERATORS[symbol](value)
        except OverflowError:
            raise raised("OverflowError", "date value out of range") from None
    if symbol != "~" and type(value) is Counter:
        return _update_counter(runtime, symbol, Counter(runtime), value)
    raise mismatch(f"bad operand type for unary {symbol}: '{type_name(operand)}'", operand)
