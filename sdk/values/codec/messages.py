"""Converts documents to VariableValues and back."""

import json
from contextlib import suppress
from copy import deepcopy
from datetime import UTC, datetime, timedelta

lazy import msgspec

from konik.api.pb.ids_pb2 import StructDefId, WfRunId
from konik.api.pb.values_pb2 import Array, Map, Struct, VariableValue
from konik.api.programs import tag_groups
from konik.sdk.errors import ValueConversionError
from konik.sdk.values.codec import generated, times
from konik.sdk.values.codec.classes import NativeStruct
from konik.sdk.values.codec.shape import Document, Shape
from konik.sdk.values.codec.tags import KEEPS_CLASSES, UNSET, Tagged, Tags, join, split
from konik.sdk.values.narrowing import class_of, is_dict, is_list

_SCALAR_CASES = {bool: "bool", int: "int", float: "double", str: "str", bytes: "bytes", WfRunId: "wf_run_id"}
_LONG_TEXT_CHARACTERS = 2_000
_LOOSE_CHARACTERS_MAX = 4_000_000

_compact = json.JSONEncoder(separators=(",", ":"), ensure_ascii=False).encode


def message_of(document: Document, *, is_in_struct: bool) -> VariableValue:
    if (case := _SCALAR_CASES.get(class_of(document))) is not None:
        return VariableValue(**{case: document})
    match document:
        case None:
            return VariableValue()
        case Tagged():
            message = message_of(document.document, is_in_struct=is_in_struct)
            return _with_tags(message, [[0, document.name, document.detail], *_tags_of(message)])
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
        case _:
            return _json(document)


def rendered(shape: Shape, value: object) -> VariableValue | None:
    """Returns the message of `shape.write(value)` outside a struct, if the shape has a quicker way to it."""
    deferred: list[Document] = []
    if shape.renderer is None or (text := shape.renderer(value, deferred)) is None:
        return None
    if deferred:
        return _json(generated.document_with(text, deferred))
    return VariableValue(json_arr=text) if text.startswith("[") else VariableValue(json_obj=text)


def _json(document: Document) -> VariableValue:
    tags: Tags = []
    try:
        text = json.dumps(document)
    except TypeError:  # Most documents have no tags, and are not searched for them.
        plain, tags = split(document)
        text = json.dumps(plain)
    message = VariableValue(json_arr=text) if is_list(document) else VariableValue(json_obj=text)
    return _with_tags(message, tags) if tags else message


def compacted(message: VariableValue) -> VariableValue:
    """Removes the spaces and escapes of long JSON in place. They could take a valid value beyond a request's limit."""
    if len(text := message.json_obj or message.json_arr) > _LOOSE_CHARACTERS_MAX:
        with suppress(UnicodeEncodeError):  # The cluster refuses half of a surrogate pair.
            setattr(message, "json_obj" if message.HasField("json_obj") else "json_arr", _compact(json.loads(text)))
    return message


def _with_tags(message: VariableValue, tags: Tags) -> VariableValue:
    if positions := [position for position, name, _ in tags if name == UNSET]:
        bitmap = bytearray(max(positions) // 8 + 1)
        for position in positions:
            bitmap[position // 8] |= 1 << position % 8
        message.unset = bytes(bitmap)
    if others := [tag for tag in tags if tag[1] != UNSET]:
        message.tags = _compact(tag_groups.grouped(others) if KEEPS_CLASSES.get() else others)
    return message


def _tags_of(message: VariableValue) -> Tags:
    positions = (8 * index + bit for index, byte in enumerate(message.unset) for bit in range(8) if byte >> bit & 1)
    others = (tag for written in json.loads(message.tags or "[]") for tag in tag_groups.members(written))
    return [*([position, UNSET, None] for position in positions), *others]


def without_unset(message: VariableValue) -> VariableValue:
    """Returns a copy as release 0.4.0 wrote it."""
    parts = [deepcopy(message)]
    for part in parts:
        part.ClearField("unset")
        parts += parts_of(part)
    return parts[0]


def parts_of(message: VariableValue) -> list[VariableValue]:
    fields = (each.value for each in message.struct.struct.fields.values())
    return [*message.array.items, *(each.value for each in message.map.entries), *fields]


def _timestamp(value: datetime) -> VariableValue:
    message = VariableValue(time_zone=times.zone_text(value) or None)
    try:
        message.utc_timestamp.FromDatetime(value if value.tzinfo is None else value.astimezone(UTC))
    except OverflowError:
        raise ValueConversionError("a TIMESTAMP lies in the years 1 to 9999 in UTC") from None
    return message


def document_of(value: VariableValue, *, with_tags: bool = False) -> Document:
    """Only shapes can read a document that has its tags."""
    document = _document(value, with_tags)
    try:
        return join(document, _tags_of(value)) if with_tags and (value.tags or value.unset) else document
    except TypeError, ValueError:
        raise ValueConversionError("the tags of the value are malformed") from None


def parsed(text: str) -> Document:
    """Like `json.loads`. msgspec takes half the time, and leaves to `json` what it refuses, such as `NaN`."""
    if len(text) >= _LONG_TEXT_CHARACTERS:
        with suppress(msgspec.DecodeError, ValueError, RecursionError):
            return msgspec.json.decode(text)
    return json.loads(text)


def _document(value: VariableValue, with_tags: bool) -> Document:
    match case := value.WhichOneof("value"):
        case None:
            return None
        case "json_obj" | "json_arr":
            try:
                return parsed(getattr(value, case))
            except ValueError as error:
                raise ValueConversionError(f"not JSON: {error}") from None
        case "utc_timestamp":
            since_epoch = timedelta(seconds=value.utc_timestamp.seconds, microseconds=value.utc_timestamp.nanos // 1000)
            try:
                return times.at_zone(since_epoch, value.time_zone)
            except ValueError, OverflowError:
                raise ValueConversionError("the TIMESTAMP or its time zone is malformed") from None
        case "struct":
            return {
                name: document_of(field.value, with_tags=with_tags)
                for name, field in value.struct.struct.fields.items()
            }
        case "array":
            return [document_of(item, with_tags=with_tags) for item in value.array.items]
        case "map":
            return {
                document_of(entry.key): document_of(entry.value, with_tags=with_tags) for entry in value.map.entries
            }
        case _:
            return getattr(value, case)
