"""The operations of expressions and mutations, by operation and by the type of the left operand.

Operations on arrays and maps are in `containers`. Every operation returns a new value. An unsupported combination is an
error that names the operation and the type.
"""

import math
from collections.abc import Callable
from decimal import MAX_EMAX, MIN_EMIN, Context, Decimal
from typing import Final, NamedTuple

from konik.api.pb.enums_pb2 import BOOL, BYTES, DOUBLE, INT, JSON_ARR, JSON_OBJ, STR, VariableType
from konik.api.pb.expressions_pb2 import (
    ADD,
    AND,
    ASSIGN,
    DIVIDE,
    EXTEND,
    MULTIPLY,
    OR,
    POW,
    REMOVE_IF_PRESENT,
    REMOVE_INDEX,
    REMOVE_KEY,
    SUBTRACT,
    VariableMutationType,
)
from konik.api.pb.values_pb2 import TypeDefinition, VariableValue
from konik.statemachine.limits import VALUE_BYTES_MAX
from konik.statemachine.values import containers, types
from konik.statemachine.values.casts import coerce, to_double, to_int, to_text
from konik.statemachine.values.conform import assign
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.numbers import INT_MIN, truncate, wrap
from konik.statemachine.values.struct_defs import StructDefs
from konik.statemachine.values.text import json_text
from konik.statemachine.values.text.json_text import Json
from konik.statemachine.values.value import (
    bounded,
    enum_name,
    is_null,
    kind,
    kind_name,
    of_bool,
    of_bytes,
    of_double,
    of_int,
    of_json_arr,
    of_json_obj,
    of_str,
    require_size,
)

_Operation = Callable[[VariableValue, VariableValue], VariableValue]


def operate(
    operation: VariableMutationType,
    left: VariableValue,
    right: VariableValue,
    struct_defs: StructDefs,
    target: TypeDefinition | None = None,
) -> VariableValue:
    """Evaluates `left operation right`. Raises EvaluationError.

    In a mutation, the result has the type `target`. For a DOUBLE target, everything is computed as DOUBLE. For an INT
    target the result is truncated, except that ADD truncates its right operand instead. An expression has no target:
    INT with DOUBLE gives a DOUBLE, and ASSIGN converts the right side to the type of the left.
    """
    if operation == ASSIGN:
        if target is None and is_null(left) and not is_null(right):
            raise EvaluationError("In an expression nothing can be assigned to NULL, which has no type")
        return assign(right, types.type_of(left) if target is None else target, struct_defs)
    on_container = containers.OPERATIONS.get((operation, left.WhichOneof("value") or ""))
    if on_container is not None:
        result = on_container(left, right, struct_defs)
        require_size(result, "The result")
        return assign(result, target, struct_defs)
    if target is not None and kind(left) == INT:
        wanted = types.primitive_of(target)
        if wanted == DOUBLE:
            left = coerce(left, target)
        # LittleHorse truncates the right side first for ADD only: 5 + 0.9 is 5, but 5 - 0.9 is 4.
        elif operation == ADD and wanted == INT and kind(right) == DOUBLE:
            right = coerce(right, target)
    return coerce(_entry(operation, left, right)(left, right), target)


def _entry(operation: VariableMutationType, left: VariableValue, right: VariableValue) -> _Operation:
    row = _OPERATIONS.get(operation)
    if row is None:
        raise EvaluationError(f"Unknown operation {enum_name(VariableMutationType, operation)}")
    of = kind(left)
    entry = row.entries.get(of) if of is not None else None
    if entry is None:
        raise EvaluationError(f"{row.refusal} {kind_name(left)}")
    if is_null(right) and row.null_refusal is not None:
        raise EvaluationError(row.null_refusal)
    return entry


# --- Numbers --------------------------------------------------------------------------------------------------------


def _arithmetic(on_ints: Callable[[int, int], int], on_doubles: Callable[[float, float], float]) -> _Operation:
    def apply(left: VariableValue, right: VariableValue) -> VariableValue:
        if kind(left) == INT and kind(right) != DOUBLE:
            return of_int(wrap(on_ints(left.int, to_int(right))))
        return of_double(on_doubles(to_double(left), to_double(right)))

    return apply


def _quotient(left: int, right: int) -> int:
    """Divides and rounds toward zero, without converting to a double."""
    if right == 0:
        raise EvaluationError("Cannot divide by zero")
    quotient = abs(left) // abs(right)
    return quotient if (left < 0) == (right < 0) else -quotient


def _ratio(left: float, right: float) -> float:
    if right == 0:
        raise EvaluationError("Cannot divide by zero")
    return left / right


def _power(left: VariableValue, right: VariableValue) -> VariableValue:
    """Computes in DOUBLE even for two INTs, so results above 2^53 are rounded."""
    if kind(right) not in (INT, DOUBLE):
        raise EvaluationError(f"Cannot raise to the power of {kind_name(right)}")
    result = power(to_double(left), to_double(right))
    if not math.isfinite(result):
        raise _bad_power(left, right, "is not finite")
    if kind(left) == DOUBLE or kind(right) == DOUBLE:
        return of_double(result)
    if abs(result) > -INT_MIN:
        raise _bad_power(left, right, "is out of range for INT")
    return of_int(truncate(result))


def _bad_power(base: VariableValue, exponent: VariableValue, problem: str) -> EvaluationError:
    shown = f"The result of {to_text(base)} ^ {to_text(exponent)} {problem}"
    return EvaluationError(f"The result of POW {problem}", with_values=shown)


# --- Booleans -------------------------------------------------------------------------------------------------------


def _truth(value: VariableValue) -> bool:
    if kind(value) not in (BOOL, STR):
        raise EvaluationError(f"{kind_name(value)} is not a BOOL")
    return coerce(value, types.primitive(BOOL)).bool


def _and(left: VariableValue, right: VariableValue) -> VariableValue:
    """Short-circuits: if the left side decides the result, the right side can have any type."""
    return of_bool(_truth(left) and _truth(right))


def _or(left: VariableValue, right: VariableValue) -> VariableValue:
    return of_bool(_truth(left) or _truth(right))


# --- Text, bytes, JSON ----------------------------------------------------------------------------------------------


def _append_text(left: VariableValue, right: VariableValue) -> VariableValue:
    return of_str(bounded(left.str + to_text(right)))


def _extend_text(left: VariableValue, right: VariableValue) -> VariableValue:
    return _append_text(left, of_str("null") if is_null(right) else right)


def _append_bytes(left: VariableValue, right: VariableValue) -> VariableValue:
    if is_null(right):
        return left
    content = left.bytes + coerce(right, types.primitive(BYTES)).bytes
    if len(content) > VALUE_BYTES_MAX:
        raise EvaluationError(f"The result is longer than {VALUE_BYTES_MAX} bytes")
    return of_bytes(content)


def _members(value: VariableValue) -> list[Json]:
    members = json_text.document(value)
    if not isinstance(members, list):
        raise EvaluationError("JSON_ARR does not hold a list")
    return members


def _append_member(left: VariableValue, right: VariableValue) -> VariableValue:
    return of_json_arr(json_text.write([*_members(left), json_text.from_value(right)]))


def _append_members(left: VariableValue, right: VariableValue) -> VariableValue:
    if kind(right) != JSON_ARR:
        raise EvaluationError(f"Cannot extend JSON_ARR with {kind_name(right)}")
    return of_json_arr(json_text.write([*_members(left), *_members(right)]))


def _remove_equal_members(left: VariableValue, right: VariableValue) -> VariableValue:
    unwanted = json_text.from_value(right)
    kept: Json = [member for member in _members(left) if not json_text.identical(member, unwanted)]
    return of_json_arr(json_text.write(kept))


def _remove_member_at(left: VariableValue, right: VariableValue) -> VariableValue:
    members, index = _members(left), to_int(right)
    if not 0 <= index < len(members):
        raise EvaluationError(
            "Index out of bounds: the JSON_ARR has no such element", with_values=f"Index out of bounds: {index}"
        )
    return of_json_arr(json_text.write([*members[:index], *members[index + 1 :]]))


def _remove_key(left: VariableValue, right: VariableValue) -> VariableValue:
    members = json_text.document(left)
    if not isinstance(members, dict):
        raise EvaluationError("JSON_OBJ does not hold an object")
    if not is_null(right):
        members.pop(to_text(right), None)
    return of_json_obj(json_text.write(members))


# --- The table ------------------------------------------------------------------------------------------------------

_add: Final = _arithmetic(lambda left, right: left + right, lambda left, right: left + right)
_subtract: Final = _arithmetic(lambda left, right: left - right, lambda left, right: left - right)
_multiply: Final = _arithmetic(lambda left, right: left * right, lambda left, right: left * right)
_divide: Final = _arithmetic(_quotient, _ratio)


class _Row(NamedTuple):
    entries: dict[VariableType, _Operation]
    """The implementations by the type of the left operand."""
    refusal: str
    """The error for any other left operand. The operand's type is appended."""
    null_refusal: str | None
    """The error for a NULL right operand, or None if the implementations handle it."""


_OPERATIONS: Final[dict[VariableMutationType, _Row]] = {
    ADD: _Row(
        {INT: _add, DOUBLE: _add, STR: _append_text, JSON_ARR: _append_member},
        "Cannot add to value of type",
        "Cannot add by null",
    ),
    SUBTRACT: _Row(
        {INT: _subtract, DOUBLE: _subtract},
        "Cannot subtract from value of type",
        "Cannot subtract null",
    ),
    MULTIPLY: _Row(
        {INT: _multiply, DOUBLE: _multiply},
        "Cannot multiply value of type",
        "Cannot multiply by null",
    ),
    DIVIDE: _Row(
        {INT: _divide, DOUBLE: _divide},
        "Cannot divide value of type",
        "Cannot divide by null",
    ),
    POW: _Row(
        {INT: _power, DOUBLE: _power},
        "Cannot raise to a power value of type",
        "Cannot raise to the power of null",
    ),
    EXTEND: _Row(
        {STR: _extend_text, BYTES: _append_bytes, JSON_ARR: _append_members},
        "Cannot extend var of type",
        None,
    ),
    REMOVE_IF_PRESENT: _Row(
        {JSON_ARR: _remove_equal_members},
        "Cannot remove an element from var of type",
        None,
    ),
    REMOVE_INDEX: _Row(
        {JSON_ARR: _remove_member_at},
        "Cannot remove an index from var of type",
        "Cannot remove index null",
    ),
    REMOVE_KEY: _Row(
        {JSON_OBJ: _remove_key},
        "Cannot remove a key from var of type",
        None,
    ),
    AND: _Row(
        {BOOL: _and, STR: _and},
        "Cannot use AND on value of type",
        None,
    ),
    OR: _Row(
        {BOOL: _or, STR: _or},
        "Cannot use OR on value of type",
        None,
    ),
}


_EXACT: Final = Context(prec=40, Emin=MIN_EMIN, Emax=MAX_EMAX, traps=[])
"""It has more than twice the digits of a double, so rounding gives the same double everywhere."""


def power(base: float, exponent: float) -> float:
    """Returns `base` to the power of `exponent`, or NaN or infinity if there is no such number.

    As in Java, 1 to an infinite power is NaN, and anything to the power of 0 is 1.
    """
    if exponent == 0:
        return 1.0
    if not math.isfinite(exponent) and abs(base) == 1:
        return math.nan
    if base == 0 or not math.isfinite(base) or not math.isfinite(exponent):
        return _special_case(base, exponent)
    if base < 0 and exponent % 1 != 0:
        return math.nan
    size = float(_EXACT.power(_EXACT.plus(Decimal(abs(base))), Decimal(exponent)))
    # The power was computed for the absolute value, and an odd exponent keeps the sign of a negative base.
    return -size if base < 0 and exponent % 2 == 1 else size


def _special_case(base: float, exponent: float) -> float:
    """Handles zeros and infinities, for which the C standard defines exact results."""
    try:
        return math.pow(base, exponent)
    except ValueError:
        return math.inf
