"""Converts Python values to VariableValues and back. docs/values.md specifies the format."""

import json
from datetime import UTC, datetime, timedelta
from typing import Any, TypeVar, overload

from konik.api.pb.ids_pb2 import StructDefId, WfRunId
from konik.api.pb.values_pb2 import Array, Map, Struct, VariableValue
from konik.sdk.errors import ValueConversionError
from konik.sdk.values.codec import times
from konik.sdk.values.codec.classes import NativeStruct
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.shape import Dialect, Document
from konik.sdk.values.narrowing import class_of, is_dict, is_list

T = TypeVar("T")

_SCALAR_CASES = {bool: "bool", int: "int", float: "double", str: "str", bytes: "bytes", WfRunId: "wf_run_id"}


def to_value(value: object, declared: Any = object) -> VariableValue:
    """The VariableValue of a Python value. That of None is empty.

    Collections and classes with fields become JSON. Enums, UUIDs, Decimals and dates become strings, and a timedelta
    its number of seconds. With the `declared` type, an instance of a subclass of that type keeps its class.

    Raises ValueConversionError for a value that has no VariableValue.
    """
    return value if isinstance(value, VariableValue) else _encode(value, declared, Dialect.VARIABLE)


def within_struct(value: object) -> VariableValue:
    """The VariableValue of a StructDef's field. A list is an ARRAY there, and a dict is a MAP."""
    return _encode(value, object, Dialect.STRUCT)


def within_json(value: object, declared: Any) -> VariableValue:
    """The VariableValue of a part of a JSON document. A struct is a JSON object there."""
    return _encode(value, declared, Dialect.JSON)


def _encode(value: object, declared: Any, dialect: Dialect) -> VariableValue:
    try:
        return _message(shape_of(declared, dialect).write(value), is_in_struct=dialect is Dialect.STRUCT)
    except RecursionError:
        raise ValueConversionError("the value contains itself, or is nested too deeply for JSON") from None
    except UnicodeEncodeError:
        raise ValueConversionError("the string has half of a surrogate pair, which UTF-8 cannot hold") from None
    except NameError as error:
        raise ValueConversionError(f"an annotation cannot be read: {error}") from error


def _message(document: Document, *, is_in_struct: bool) -> VariableValue:
    if (case := _SCALAR_CASES.get(class_of(document))) is not None:
        return VariableValue(**{case: document})
    match document:
        case None:
            return VariableValue()
        case datetime():
            return _timestamp(document)
        case NativeStruct():
            struct = Struct(struct_def_id=StructDefId(name=document.name, version=-1))
            for key, item in document.fields.items():
                struct.struct.fields[key].value.CopyFrom(_message(item, is_in_struct=True))
            return VariableValue(struct=struct)
        case _ if is_in_struct and is_list(document):
            return VariableValue(array=Array(items=[_message(item, is_in_struct=True) for item in document]))
        case _ if is_in_struct and is_dict(document):
            pairs = ([_message(each, is_in_struct=True) for each in pair] for pair in document.items())
            return VariableValue(map=Map(entries=[Map.Entry(key=key, value=item) for key, item in pairs]))
        case list():
            return VariableValue(json_arr=json.dumps(document))
        case _:
            return VariableValue(json_obj=json.dumps(document))


def _timestamp(value: datetime) -> VariableValue:
    message = VariableValue(time_zone=times.zone_text(value) or None)
    try:
        message.utc_timestamp.FromDatetime(value.astimezone(UTC))
    except OverflowError:
        raise ValueConversionError("a TIMESTAMP lies in the years 1 to 9999 in UTC") from None
    return message


@overload
def from_value(value: VariableValue) -> Any: ...
@overload
def from_value(value: VariableValue, wanted: type[T]) -> T: ...
@overload
def from_value(value: VariableValue, wanted: Any) -> Any: ...
def from_value(value: VariableValue, wanted: Any = object) -> Any:
    """The Python value of a VariableValue, as the `wanted` type: a dataclass, `list[int]`, `str | None` and so on.

    Without `wanted`, JSON gives dicts and lists. Raises ValueConversionError if the value does not fit.
    """
    try:
        return shape_of(wanted, Dialect.VARIABLE).read(_document(value), exact=False)
    except RecursionError:
        raise ValueConversionError("the value is nested too deeply") from None
    except NameError as error:
        raise ValueConversionError(f"an annotation cannot be read: {error}") from error


def _document(value: VariableValue) -> Document:
    match case := value.WhichOneof("value"):
        case None:
            return None
        case "json_obj" | "json_arr":
            try:
                return json.loads(getattr(value, case))
            except ValueError as error:
                raise ValueConversionError(f"not JSON: {error}") from None
        case "utc_timestamp":
            since_epoch = timedelta(seconds=value.utc_timestamp.seconds, microseconds=value.utc_timestamp.nanos // 1000)
            try:
                return times.at_zone(since_epoch, value.time_zone)
            except (ValueError, OverflowError):
                raise ValueConversionError("the TIMESTAMP or its time zone is malformed") from None
        case "struct":
            return {name: _document(field.value) for name, field in value.struct.struct.fields.items()}
        case "array":
            return [_document(item) for item in value.array.items]
        case "map":
            return {_document(entry.key): _document(entry.value) for entry in value.map.entries}
        case _:
            return getattr(value, case)
