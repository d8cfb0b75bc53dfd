"""Converts primitive values between types.

Two functions use one table of conversions. `cast` implements a workflow's explicit casts. `coerce` implements
assignments, and allows more because their static types can be unknown. Both pass NULL through. `conform` converts
structs, arrays and maps.
"""

from collections.abc import Callable
from typing import Final

from konik.api.pb.enums_pb2 import (
    BOOL,
    BYTES,
    DOUBLE,
    INT,
    JSON_ARR,
    JSON_OBJ,
    STR,
    TIMESTAMP,
    WF_RUN_ID,
    VariableType,
)
from konik.api.pb.values_pb2 import TypeDefinition, VariableValue
from konik.statemachine.limits import WF_RUN_ID_ANCESTORS_MAX
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.keys import wf_run_text
from konik.statemachine.values import types
from konik.statemachine.values.errors import EvaluationError, shortened
from konik.statemachine.values.numbers import double_text, parse_double, parse_int, truncate
from konik.statemachine.values.value import (
    is_null,
    kind,
    kind_name,
    of_bool,
    of_bytes,
    of_double,
    of_int,
    of_str,
    of_wf_run_id,
    parse_wf_run_id,
)

_TRUTH: Final = {"true": True, "false": False}
_BLANKS: Final = "".join(map(chr, range(0x21)))


def to_text(value: VariableValue) -> str:
    """Returns the value as a string: JSON unchanged, timestamps in RFC 3339, and bytes decoded as UTF-8.

    Raises EvaluationError for NULL, for invalid UTF-8, and for values that are not primitive.
    """
    of = kind(value)
    if of is None:
        raise EvaluationError(f"{kind_name(value)} has no text")
    return _TEXT[of](value)


def to_int(value: VariableValue) -> int:
    """Returns the value as an integer. A DOUBLE is truncated, and a STR is parsed.

    Raises EvaluationError for NULL and for values that are not numeric.
    """
    return coerce(value, types.primitive(INT)).int if kind(value) in _NUMERIC else _not_a_number(value)


def to_double(value: VariableValue) -> float:
    """Like `to_int`, but returns a float."""
    return coerce(value, types.primitive(DOUBLE)).double if kind(value) in _NUMERIC else _not_a_number(value)


def _not_a_number(value: VariableValue) -> int:
    raise EvaluationError(f"{kind_name(value)} is not a number")


_NUMERIC: Final = frozenset({INT, DOUBLE, STR})


def cast(value: VariableValue, target: TypeDefinition) -> VariableValue:
    """Applies an explicit cast. Raises EvaluationError if there is no such cast, or a string cannot be parsed."""
    of, wanted = kind(value), types.primitive_of(target)
    if is_null(value) or (of is not None and of == wanted):
        return value
    name = types.text(target)
    if of is None or wanted is None or not types.castable(target, types.primitive(of)):
        unsupported = f"Casting from {kind_name(value)} to {name} is not supported. "
        raise EvaluationError(f"Failed to cast value to {name}: {unsupported}")
    try:
        return _CONVERSION[wanted][of](value)
    except EvaluationError as error:
        raise EvaluationError(f"Failed to cast value to {name}: {error}") from error


def coerce(value: VariableValue, target: TypeDefinition | None) -> VariableValue:
    """Converts a value for assignment to the type `target`. None stands for the type of NULL.

    Raises EvaluationError if the types are incompatible, or a string cannot be parsed as the target type.
    """
    if target is None or types.belongs(value, target) or is_null(value):
        return value
    of, wanted = kind(value), types.primitive_of(target)
    conversion = _CONVERSION.get(wanted, {}).get(of) if of is not None and wanted is not None else None
    if conversion is None:
        raise EvaluationError(f"Coercing from {kind_name(value)} to {types.text(target)} not supported")
    return conversion(value)


def _bytes_text(value: VariableValue) -> str:
    try:
        return value.bytes.decode("utf-8")
    except UnicodeDecodeError as error:
        raise EvaluationError("BYTES that are not UTF-8 have no text") from error


def _timestamp_text(value: VariableValue) -> str:
    try:
        return value.utc_timestamp.ToJsonString()
    except ValueError as error:
        raise EvaluationError("TIMESTAMP outside of the years 1 to 9999 has no text") from error


def _unreadable(value: VariableValue, as_type: VariableType) -> EvaluationError:
    rest = f"as {VariableType.Name(as_type)}; {_READABLE[as_type]}."
    shown = f"Cannot parse '{shortened(to_text(value))}' {rest}"
    return EvaluationError(f"Cannot parse {kind_name(value)} {rest}", with_values=shown)


def _str_to_int(value: VariableValue) -> VariableValue:
    number = parse_int(value.str)
    if number is None:
        raise _unreadable(value, INT)
    return of_int(number)


def _str_to_double(value: VariableValue) -> VariableValue:
    number = parse_double(value.str)
    if number is None:
        raise _unreadable(value, DOUBLE)
    return of_double(number)


def _str_to_bool(value: VariableValue) -> VariableValue:
    truth = _TRUTH.get(value.str.strip(_BLANKS).lower())
    if truth is None:
        raise _unreadable(value, BOOL)
    return of_bool(truth)


def _text_to_wf_run_id(value: VariableValue) -> VariableValue:
    wf_run_id = parse_wf_run_id(to_text(value))
    if wf_run_id is None:
        raise _unreadable(value, WF_RUN_ID)
    return of_wf_run_id(wf_run_id)


def _text_to_bytes(value: VariableValue) -> VariableValue:
    return of_bytes(to_text(value).encode("utf-8"))


def _text_to_str(value: VariableValue) -> VariableValue:
    return of_str(to_text(value))


_READABLE: Final[dict[VariableType, str]] = {
    INT: "an INT is written in digits with a sign at most, and has 64 bits",
    DOUBLE: "a DOUBLE is written like -12.5 or 1.25e3",
    BOOL: "a BOOL is written true or false",
    WF_RUN_ID: f"a WfRunId has {WF_RUN_ID_ANCESTORS_MAX} ancestors at most",
}
"""Describes, for error messages, the strings that parse as each type."""

_Conversion = Callable[[VariableValue], VariableValue]

_TEXT: Final[dict[VariableType, Callable[[VariableValue], str]]] = {
    INT: lambda value: str(value.int),
    DOUBLE: lambda value: double_text(value.double),
    STR: lambda value: value.str,
    BOOL: lambda value: "true" if value.bool else "false",
    BYTES: _bytes_text,
    WF_RUN_ID: lambda value: wf_run_text(value.wf_run_id),
    TIMESTAMP: _timestamp_text,
    JSON_OBJ: lambda value: value.json_obj,
    JSON_ARR: lambda value: value.json_arr,
}

_CONVERSION: Final[dict[VariableType, dict[VariableType, _Conversion]]] = {
    INT: {
        DOUBLE: lambda value: of_int(truncate(value.double)),
        STR: _str_to_int,
        TIMESTAMP: lambda value: of_int(milliseconds(value.utc_timestamp)),
    },
    DOUBLE: {INT: lambda value: of_double(float(value.int)), STR: _str_to_double},
    BOOL: {STR: _str_to_bool},
    STR: dict.fromkeys(types.PRIMITIVES, _text_to_str),
    BYTES: dict.fromkeys(types.PRIMITIVES, _text_to_bytes),
    WF_RUN_ID: dict.fromkeys((STR, INT, DOUBLE), _text_to_wf_run_id),
}
"""The conversions by target type and source type. `types.CAST_ONLY` restricts which of them a cast may use."""

assert all(
    source in _CONVERSION[target]
    for table in (types.ASSIGNABLE, types.CAST_ONLY)
    for target, sources in table.items()
    for source in sources - {target}
)
