"""Converts documents to VariableValues and back."""

import json
from datetime import UTC, datetime, timedelta

from konik.api.pb.ids_pb2 import StructDefId, WfRunId
from konik.api.pb.values_pb2 import Array, Map, Struct, VariableValue
from konik.sdk.errors import ValueConversionError
from konik.sdk.values.codec import times
from konik.sdk.values.codec.classes import NativeStruct
from konik.sdk.values.codec.shape import Document
from konik.sdk.values.narrowing import class_of, is_dict, is_list

_SCALAR_CASES = {bool: "bool", int: "int", float: "double", str: "str", bytes: "bytes", WfRunId: "wf_run_id"}


def message_of(document: Document, *, is_in_struct: bool) -> VariableValue:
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
                struct.struct.fields[key].value.CopyFrom(message_of(item, is_in_struct=True))
            return VariableValue(struct=struct)
        case _ if is_in_struct and is_list(document):
            return VariableValue(array=Array(items=[message_of(item, is_in_struct=True) for item in document]))
        case _ if is_in_struct and is_dict(document):
            pairs = ([message_of(each, is_in_struct=True) for each in pair] for pair in document.items())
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


def document_of(value: VariableValue) -> Document:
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
            return {name: document_of(field.value) for name, field in value.struct.struct.fields.items()}
        case "array":
            return [document_of(item) for item in value.array.items]
        case "map":
            return {document_of(entry.key): document_of(entry.value) for entry in value.map.entries}
        case _:
            return getattr(value, case)
