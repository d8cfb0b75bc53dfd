"""`format`, `str.format` and the `%` operator of strings."""

import re
from collections.abc import Callable
from dataclasses import dataclass
from datetime import date, time
from decimal import Decimal
from typing import Final

from konik.statemachine.programs.errors import raised, type_error, unsupported, value_error
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.operations.containers import get_item
from konik.statemachine.programs.operations.text import charged, class_of, to_ascii, to_repr, to_str
from konik.statemachine.programs.runtime import Runtime
from konik.statemachine.programs.strings.time_text import strftime
from konik.statemachine.programs.values.classes import EnumMember
from konik.statemachine.programs.values.decimals import in_context
from konik.statemachine.programs.values.kinds import List, Tuple, Uuid, mismatch, plain, type_name
from konik.statemachine.programs.values.mappings import Dict
from konik.statemachine.yielding import paced_for

CONVERSIONS: Final[dict[str, Callable[[Runtime, Value], str]]] = {"s": to_str, "r": to_repr, "a": to_ascii}

_SPECIFICATION: Final = re.compile(
    r"(?:(?P<fill>.)?(?P<align>[<>=^]))?[-+ ]?(?P<options>z?#?)(?P<zero>0?)(?P<width>[0-9]*)(?P<grouping>[,_]?)"
    r"(?:\.(?P<precision>[0-9]+))?(?P<code>.?)",
    re.DOTALL,
)
_SPECIFICATION_MAX: Final = 40
_CODES: Final = {str: "s", int: "bcdoxXeEfFgG%", bool: "bcdoxXeEfFgG%", float: "eEfFgG%"}

SIMPLE_SPECIFICATION: Final = re.compile(r"(?:[<>^]?\+?(?:[1-9][0-9]?)?|0[1-9]),?(?:\.[0-9])?[dfs%]?")
"""Specifications that every supported Python reads alike, and that add few characters."""


def format_value(runtime: Runtime, value: Value, specification: str) -> str:
    """Implements `format(value, specification)`."""
    if type(value) is not str and (cls := class_of(runtime, value)) is not None:
        cls.refuse("__format__")
    if not specification:
        return to_str(runtime, value)
    if type(value) is EnumMember:
        value = value.value if value.cls.plain_str else to_str(runtime, value)
    if isinstance(value, (date, time)):
        return strftime(runtime, value, specification)
    if not isinstance(value, (str, int, float, Decimal)):
        raise mismatch(f"unsupported format string passed to {type_name(value)}.__format__", value)
    found = _parse(specification, value)
    width, precision = int(found["width"] or 0), int(found["precision"] or 0)
    runtime.spend(25 + (0 if isinstance(value, str) else 2 * precision + _magnitude(value)))
    runtime.spend_text(width)
    try:
        is_decimal = type(value) is Decimal
        text = in_context(runtime, format, value, specification) if is_decimal else format(value, specification)
        return charged(runtime, text)
    except OverflowError:
        raise raised("OverflowError", "%c arg not in range(0x110000)") from None
    except ValueError:
        code, codes = found["code"], _CODES.get(type(value))
        if codes is not None and code not in codes:
            raise value_error(f"Unknown format code '{code}' for object of type '{type_name(value)}'") from None
        raise _invalid(specification, value) from None


def format_simply(runtime: Runtime, value: Value, specification: str) -> str | None:
    """Formats a string or number by a SIMPLE_SPECIFICATION. Returns None for what it leaves to `format_value`.

    The caller charges the text.
    """
    kind = type(value)
    if not specification:
        if kind is int:
            runtime.spend(2)
        return str(value) if kind is str or kind is int else None
    is_number = kind is int or kind is float or (kind is Decimal and runtime.decimal_context is None)
    if kind is not str and not is_number:
        return None
    try:
        text = format(value, specification)
    except ValueError, OverflowError:
        return None
    runtime.spend(8 + (_magnitude(value) if is_number else 0))
    return text


def _magnitude(number: int | float | Decimal) -> int:
    """Estimates the fuel for the digits of a very large or very small number."""
    if isinstance(number, Decimal):
        return abs(number.adjusted()) // 4
    return 0 if not number or 1e-30 < abs(number) < 1e30 else 300


def _invalid(specification: str, value: Value) -> Exception:
    shown = specification[:_SPECIFICATION_MAX]
    return value_error(f"Invalid format specifier '{shown}' for object of type '{type_name(value)}'")


def _parse(specification: str, value: Value) -> re.Match[str]:
    """Accepts the grammar of Python 3.11, without the parts that depend on the locale or the version."""
    if len(specification) > _SPECIFICATION_MAX:
        raise unsupported(f"a format specification of more than {_SPECIFICATION_MAX} characters")
    found = _SPECIFICATION.fullmatch(specification)
    rest = specification[found.end("fill") :] if found and found["fill"] else specification
    varies = not rest.isascii() or "\0" in specification or re.search(r"\.[0-9]*[,_]", rest) is not None
    if found is not None:
        varies |= found["code"] in ("n", "N")
        if type(value) is Decimal:
            varies |= bool(found["options"] or found["grouping"] == "_" or (found["zero"] and found["align"]))
            varies |= found["width"].startswith("0") or bool(re.match("0.", found["precision"] or ""))
    if varies:
        raise unsupported(f"the format specification '{specification}' for {type_name(value)}")
    if found is None:
        raise _invalid(specification, value)
    return found


_FIELD: Final = re.compile(r"\{\{|\}\}|\{((?:[^{}]|\{[^{}]*+\})*+)\}|[{}]")
_FIELD_PARTS: Final = re.compile(r"([^.\[!:]*+)((?:\.[^.\[!:]++|\[[^\]]++\])*+)(?:!(.))?(?::(.*))?", re.DOTALL)
_ACCESS: Final = re.compile(r"\.([^.\[]+)|\[([^\]]+)\]")


@dataclass
class Template:
    """One call of `str.format`. `get_attribute` is passed in because attributes depend on this module."""

    _runtime: Runtime
    _arguments: tuple[Value, ...]
    _keywords: dict[str, Value]
    _get_attribute: Callable[[Runtime, Value, str], Value]
    _automatic: int = 0
    _manual: bool = False

    def fill(self, template: str) -> str:
        self._runtime.spend(len(template) + 15 * (template.count("{") + template.count("}")))
        self._runtime.enter(10)
        text = _FIELD.sub(paced_for(template, self._expand), template)
        self._runtime.leave(10)
        return charged(self._runtime, text)

    def _expand(self, found: re.Match[str]) -> str:
        if found[1] is None:
            if len(found[0]) == 1:
                raise value_error(f"Single '{found[0]}' encountered in format string")
            return found[0][0]
        parts = _FIELD_PARTS.fullmatch(found[1])
        if parts is None or "{" in parts[1] + parts[2] or not (parts[1] + parts[2]).isascii():
            raise unsupported("this form of a replacement field in str.format")
        name, accesses, conversion, specification = parts.groups()
        value = self._argument(name)
        for attribute, key in _ACCESS.findall(accesses):
            self._runtime.spend(10)
            if attribute:
                value = self._get_attribute(self._runtime, value, attribute)
            else:
                value = get_item(self._runtime, value, _number(key) if key.isdigit() else key)
        if conversion is not None:
            if conversion not in CONVERSIONS:
                raise value_error(f"Unknown conversion specifier {conversion}")
            value = CONVERSIONS[conversion](self._runtime, value)
        return charged(self._runtime, format_value(self._runtime, value, self.fill(specification or "")))

    def _argument(self, name: str) -> Value:
        if name and not name.isdigit():
            if name not in self._keywords:
                raise raised("KeyError", name)
            return self._keywords[name]
        if name and self._automatic:
            raise value_error("cannot switch from automatic field numbering to manual field specification")
        if not name and self._manual:
            raise value_error("cannot switch from manual field specification to automatic field numbering")
        index = _number(name) if name else self._automatic
        self._manual, self._automatic = bool(name), self._automatic + (not name)
        if index >= len(self._arguments):
            raise raised("IndexError", f"Replacement index {index} out of range for positional args tuple")
        return self._arguments[index]


def _number(digits: str) -> int:
    # Up to 18 digits always fit into 64 bits.
    if len(digits) > 18:
        raise value_error("Too many decimal digits in format string")
    return int(digits)


_PERCENT: Final = re.compile(r"%(?:\(([^()]*+)\))?([-+ #0]*+)(\*|[0-9]*+)(?:\.(\*|[0-9]*+))?[hlL]?(.?)", re.DOTALL)


def percent(runtime: Runtime, template: str, operand: Value) -> str:
    """Implements `template % operand`."""
    runtime.spend(len(template) // 4 + 30 * template.count("%"))
    values = plain(runtime, operand)
    pending = values.all()[::-1] if type(values) is Tuple else [operand]
    runtime.spend(len(pending))
    subscriptable = isinstance(operand, (Dict, List, bytes, range))

    def expand(found: re.Match[str]) -> str:
        key, flags, width, precision, code = found.groups()
        if found[0] == "%%":
            return "%"
        if "*" in (width, precision) or code == "(":
            raise unsupported(f"the format {found[0][:_SPECIFICATION_MAX]}")
        if key is not None:
            if not subscriptable:
                raise mismatch("format requires a mapping", operand)
            pending[:] = [get_item(runtime, operand, key)]
        if not code:
            raise value_error("incomplete format")
        if not pending:
            raise type_error("not enough arguments for format string")
        value = _percent_operand(runtime, pending.pop(), code, found.end() - 1)
        runtime.spend_text(_number(width or "0"))
        runtime.spend(0 if isinstance(value, str) else 2 * _number(precision or "0") + _magnitude(value))
        options = flags + width + ("" if precision is None else f".{min(_number(precision or '0'), 2**31 - 1)}")
        return charged(runtime, f"%{options}{'s' if type(value) is str else code}" % value)

    runtime.enter(10)
    text = _PERCENT.sub(paced_for(template, expand), template)
    runtime.leave(10)
    if pending and not subscriptable:
        raise mismatch("not all arguments converted during string formatting", operand)
    return charged(runtime, text)


def _percent_operand(runtime: Runtime, value: Value, code: str, position: int) -> str | int | float:
    if code in CONVERSIONS:
        return CONVERSIONS[code](runtime, value)
    if code == "c":
        raise unsupported("the format %c")
    if code not in "diuoxXeEfFgG":
        shown = code if " " <= code <= "~" else "?"
        raise value_error(f"unsupported format character '{shown}' ({ord(code):#x}) at index {position}")
    # A UUID has `__int__` but no `__index__` or `__float__`, so only the decimal formats accept it.
    number = value.number if type(value) is Uuid and code in "diu" else plain(runtime, value)
    if code in "oxX" and not isinstance(number, int):
        raise mismatch(f"%{code} format: an integer is required, not {type_name(value)}", value)
    if not isinstance(number, (int, float, Decimal)):
        text = f"%{code} format: a real number is required" if code in "diu" else "must be real number"
        raise mismatch(f"{text}, not {type_name(value)}", value)
    return float(number) if code in "eEfFgG" else whole_number(runtime, number)


def whole_number(runtime: Runtime, number: int | float | Decimal) -> int:
    """Implements `int(number)`. The caller checks the range of the result."""
    if number != number:
        raise value_error(f"cannot convert {'float ' if type(number) is float else ''}NaN to integer")
    if number in (float("inf"), float("-inf")):
        infinity = "float infinity" if type(number) is float else "Infinity"
        raise raised("OverflowError", f"cannot convert {infinity} to integer")
    runtime.spend(_magnitude(number))
    return int(number)
