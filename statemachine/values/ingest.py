"""Validates the values that clients send, and converts them to their declared types. Stored values are trusted."""

from collections.abc import Callable

from google.protobuf.timestamp_pb2 import Timestamp

from konik.api.pb.values_pb2 import TypeDefinition, VariableValue
from konik.statemachine.limits import TIME_ZONE_BYTES_MAX, VALUE_BYTES_MAX, WF_RUN_ID_ANCESTORS_MAX
from konik.statemachine.values import types, work
from konik.statemachine.values.conform import conform
from konik.statemachine.values.errors import EvaluationError, InvalidValue, MalformedJson
from konik.statemachine.values.struct_defs import StructDefs, pin, struct_defs_named
from konik.statemachine.values.text import json_text
from konik.statemachine.values.value import (
    KIND_OF_CASE,
    NULL,
    ancestors,
    of_json_arr,
    of_json_obj,
    parts,
    require_depth,
    with_tags_of,
)
from konik.statemachine.values.work import WorkMeter
from konik.statemachine.yielding import yield_after, yield_point

_FIRST_SECOND = -62_135_596_800
"""0001-01-01T00:00:00Z, the earliest timestamp that protobuf allows."""
_LAST_SECOND = 253_402_300_799
"""9999-12-31T23:59:59Z, the latest timestamp that protobuf allows."""

_PLAIN: dict[str | None, int] = {case: KIND_OF_CASE[case] for case in ("int", "str", "double", "bool", "bytes")}
"""The fields whose every content is valid, with their types."""
_CONTAINERS = ("struct", "array", "map")

_NO_OBJECT = "Error deserializing JSON Obj"
_NO_LIST = "Error deserializing JSON Arr"


def ingest(
    value: VariableValue,
    declared: TypeDefinition | None,
    what: str,
    struct_defs: StructDefs,
    bytes_max: int = VALUE_BYTES_MAX,
) -> VariableValue:
    """Returns the value to store, converted to the declared type where that needs no cast.

    JSON is normalised. An empty JSON string and `null` become NULL, which every type accepts. JSON_OBJ and JSON_ARR can
    hold any JSON, because LittleHorse's clients send tuples, sets and UUIDs as JSON_OBJ. Without a declared type any
    value is accepted, but a typed array or map must match its own type. `what` names the value in error messages.
    `bytes_max` limits normalised JSON.

    Raises InvalidValue, or its subclass MalformedJson.
    """
    case = value.WhichOneof("value")
    if case in _PLAIN and declared is not None and declared.primitive_type == _PLAIN[case] and not value.time_zone:
        return value
    checked = _checked(value, case, what, struct_defs, bytes_max)
    if declared is None and (declared := types.own_type(checked)) is not None:
        for id in struct_defs_named(declared):
            pin(id, struct_defs)
    if declared is None or types.belongs(checked, declared):
        return checked
    try:
        return conform(checked, declared, struct_defs)
    except EvaluationError as error:
        raise InvalidValue(f"{what}: {error}") from error


def ingest_output(
    output: VariableValue, declared: TypeDefinition | None, struct_defs: StructDefs, bytes_max: int = VALUE_BYTES_MAX
) -> VariableValue:
    """Like `ingest`, for a task's output. Here a JSON_OBJ must hold an object, and a JSON_ARR an array."""
    normal = ingest(output, declared, "output", struct_defs, bytes_max)
    if normal is output:  # JSON is always a new value.
        return normal
    if text := normal.json_obj:
        if text[0] != "{":
            raise MalformedJson(f"output: {_NO_OBJECT}: it holds something else")
    elif (text := normal.json_arr) and text[0] != "[":
        raise MalformedJson(f"output: {_NO_LIST}: it holds something else")
    return normal


def _checked(value: VariableValue, case: str | None, what: str, meter: WorkMeter, bytes_max: int) -> VariableValue:
    zone = str(value.time_zone)
    if zone and (len(zone.encode()) > TIME_ZONE_BYTES_MAX or not value.HasField("utc_timestamp")):
        raise InvalidValue(f"{what}: only a TIMESTAMP has a time zone, of at most {TIME_ZONE_BYTES_MAX} bytes")
    match case:
        case "json_obj":
            return with_tags_of(value, _normal_json(value.json_obj, of_json_obj, what, _NO_OBJECT, meter, bytes_max))
        case "json_arr":
            return with_tags_of(value, _normal_json(value.json_arr, of_json_arr, what, _NO_LIST, meter, bytes_max))
        case "utc_timestamp":
            _check_timestamp(value.utc_timestamp, what)
        case "wf_run_id":
            if ancestors(value.wf_run_id) > WF_RUN_ID_ANCESTORS_MAX:
                raise InvalidValue(f"{what}: a WfRunId has {WF_RUN_ID_ANCESTORS_MAX} ancestors at most")
        case "struct" | "array" | "map":
            return _checked_container(value, what, meter, bytes_max)
    return value


def _checked_container(value: VariableValue, what: str, meter: WorkMeter, bytes_max: int) -> VariableValue:
    try:
        require_depth(value)
    except EvaluationError as error:
        raise InvalidValue(f"{what}: {error}") from error
    made = VariableValue()
    made.CopyFrom(value)
    meter.spend(made.ByteSize() // work.WALKED_BYTES_PER_UNIT)
    _check_parts(made, what, meter, bytes_max)
    return made


def _check_parts(container: VariableValue, what: str, meter: WorkMeter, bytes_max: int) -> None:
    """Normalises the parts in place, so that none is copied once for each level above it."""
    for part in parts(container):
        yield_point()
        if (case := part.WhichOneof("value")) in _CONTAINERS and not part.time_zone:
            _check_parts(part, what, meter, bytes_max)
        else:
            part.CopyFrom(_checked(part, case, what, meter, bytes_max))


def _normal_json(
    text: str, make: Callable[[str], VariableValue], what: str, refusal: str, meter: WorkMeter, bytes_max: int
) -> VariableValue:
    meter.spend(len(text) // work.COPIED_BYTES_PER_UNIT + work.json_elements(text) * work.PER_WRITTEN_ELEMENT)
    try:
        yield_after(len(text))
        normal = json_text.normalise(text, bytes_max)
        yield_after(len(text))
        return NULL if normal is None else make(normal)
    except (ValueError, EvaluationError) as error:
        raise MalformedJson(f"{what}: {refusal}: {error}") from error


def _check_timestamp(moment: Timestamp, what: str) -> None:
    if not (_FIRST_SECOND <= moment.seconds <= _LAST_SECOND and 0 <= moment.nanos < 1_000_000_000):
        raise InvalidValue(f"{what}: a TIMESTAMP lies in the years 1 to 9999")
