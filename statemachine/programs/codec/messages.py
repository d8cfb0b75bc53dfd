"""Converts between VariableValues and documents. A document is JSON data that may also hold the classes below."""

import json
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any, Final, TypeAlias

from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.naive_timestamps import NAIVE
from konik.statemachine import version
from konik.statemachine.limits import JSON_DEPTH_MAX, USE_STORED, VALUE_DEPTH_MAX
from konik.statemachine.programs.codec import times
from konik.statemachine.programs.codec.tags import (
    Tagged,
    as_sent,
    as_unset,
    bare,
    join,
    mark_unset,
    split,
    unset_bitmap,
)
from konik.statemachine.programs.documents import nesting
from konik.statemachine.programs.errors import raised, type_error, value_error
from konik.statemachine.programs.meter import LimitExceeded, Meter
from konik.statemachine.storage.keys import wf_run_text
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.text import json_text
from konik.statemachine.values.value import parse_wf_run_id

Document: TypeAlias = Any

MESSAGE_COST: Final = 25
"""Reading or writing one VariableValue."""
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_EARLIEST: Final = datetime.min.replace(tzinfo=UTC)
_LATEST: Final = datetime.max.replace(tzinfo=UTC)
SCALAR_CASES: Final = {bool: "bool", int: "int", float: "double", str: "str", bytes: "bytes"}
_ENCODER: Final = json.JSONEncoder(
    separators=(",", ":"), ensure_ascii=False, default=lambda part: part.document if type(part) is Tagged else str(part)
)


@dataclass(slots=True, frozen=True)
class RunIdDocument:
    text: str


@dataclass(slots=True, frozen=True)
class StructDocument:
    """A value of a StructDef that is about to be written. One that was read is a dict."""

    name: str
    fields: dict[str, Document]


def as_received(document: Document) -> Document:
    """Returns a written document as its receiver would read it: each struct becomes a dict."""
    kind = type(document)
    if kind is Tagged:
        return Tagged(as_received(document.document), document.name, document.detail)
    if kind is list:
        return [as_received(item) for item in document]
    if kind is dict or kind is StructDocument:
        items = document if kind is dict else document.fields
        return {key: as_received(item) for key, item in items.items()}
    return document


def compact(document: Document, meter: Meter) -> str:
    """Returns the JSON text of a document whose parts were charged when they were written. It has no tags."""
    text = _ENCODER.encode(document)
    meter.spend(20 + len(text) // 2)
    return text


def parse(text: str, meter: Meter) -> Document:
    """Parses JSON that the state machine has checked or written."""
    meter.spend(20 + len(text) // 4)
    brackets = text.count("[") + text.count("{")
    meter.spend(2 * brackets)
    if brackets > JSON_DEPTH_MAX and nesting(text) > JSON_DEPTH_MAX:
        raise LimitExceeded(f"JSON exceeded the nesting limit of {JSON_DEPTH_MAX} levels")
    try:
        return json.loads(text)
    except ValueError:
        raise value_error("the value is not valid JSON") from None


def document_of(value: VariableValue, meter: Meter, with_tags: bool = False) -> Document:
    """Only types can read a document that has its tags."""
    document = _document(value, meter, with_tags)
    if with_tags and value.tags and version.TAGGED_VALUES.is_in(meter.language):
        document = join(document, parse(value.tags, meter), meter)
    if with_tags and value.unset and version.UNSET_FIELDS.is_in(meter.language):
        mark_unset(document, value.unset, meter)
        if value.unset[0] & 1:  # The value is itself a field, as in the MAP of a model inside a struct.
            return as_unset(document, meter)
    return document


def _document(value: VariableValue, meter: Meter, with_tags: bool) -> Document:
    meter.spend(MESSAGE_COST)
    match case := value.WhichOneof("value"):
        case None:
            return None
        case "json_obj" | "json_arr":
            return parse(getattr(value, case), meter)
        case "utc_timestamp":
            meter.spend(60)
            stamp = value.utc_timestamp
            try:
                since_epoch = timedelta(0, stamp.seconds, stamp.nanos // 1000)
                if value.time_zone == NAIVE and version.NAIVE_DATETIMES.is_in(meter.language):
                    return (_EPOCH + since_epoch).replace(tzinfo=None)
                return times.at_zone(since_epoch, value.time_zone)
            except ValueError, OverflowError:
                raise value_error("the TIMESTAMP or its time zone is malformed") from None
        case "wf_run_id":
            meter.spend(20 + value.wf_run_id.ByteSize())
            return RunIdDocument(wf_run_text(value.wf_run_id))
        case "struct":
            fields = value.struct.struct.fields
            meter.spend(10 * len(fields))
            return {name: document_of(fields[name].value, meter, with_tags) for name in sorted(fields)}
        case "array":
            return [document_of(item, meter, with_tags) for item in value.array.items]
        case "map":
            return {
                _map_key(entry.key, meter): document_of(entry.value, meter, with_tags) for entry in value.map.entries
            }
        case _:
            return getattr(value, case)


def _map_key(key: VariableValue, meter: Meter) -> Document:
    document = document_of(key, meter)
    if type(document) in (list, dict):
        raise type_error("the key of a MAP must be a primitive value")
    return document


def message_of(document: Document, meter: Meter) -> VariableValue:
    """Returns the VariableValue in the form in which it is stored."""
    message = VariableValue()
    try:
        _fill(message, document, meter, depth=0)
    except UnicodeEncodeError:
        raise value_error("a string has half of a surrogate pair, which UTF-8 cannot hold") from None
    except EvaluationError:
        raise _too_large(meter) from None
    if message.ByteSize() > meter.capacity.value_bytes:
        raise _too_large(meter)
    return message


def plain_message(value: bool | int | float | str | None) -> VariableValue | None:
    """Like `message_of`, without charging or checking the size. Returns None if protobuf cannot hold the value."""
    message = VariableValue()
    if value is not None:
        try:
            setattr(message, SCALAR_CASES[type(value)], value)
        except ValueError:  # It has more than 64 bits, or half of a surrogate pair.
            return None
    return message


def _too_large(meter: Meter) -> LimitExceeded:
    limits = f"{meter.capacity.value_bytes:,} bytes or the nesting limit of {JSON_DEPTH_MAX} levels"
    advice = f". {USE_STORED}" if version.STORED_ADVICE.is_in(meter.language) else ""
    return LimitExceeded(f"a value that leaves the workflow exceeded the size limit of {limits}{advice}")


def _fill(message: VariableValue, document: Document, meter: Meter, depth: int) -> None:
    """`depth` counts the enclosing structs, arrays and maps. Inside them, a list is an ARRAY and a dict is a MAP."""
    meter.spend(MESSAGE_COST)
    if meter.has_tags:
        document = _fill_tags(message, document, meter, depth)
    kind = type(document)
    if depth == VALUE_DEPTH_MAX and kind in (list, dict, StructDocument):
        raise LimitExceeded(f"a struct exceeded the nesting limit of {VALUE_DEPTH_MAX} levels")
    if kind in SCALAR_CASES:
        setattr(message, SCALAR_CASES[kind], document)
    elif kind is datetime:
        _fill_timestamp(message, document)
    elif kind is RunIdDocument:
        meter.spend(2 * len(document.text))
        if (run_id := parse_wf_run_id(document.text)) is None:
            raise value_error("the WfRunId has too many ancestors")
        message.wf_run_id.CopyFrom(run_id)
    elif kind is StructDocument:
        message.struct.struct_def_id.name, message.struct.struct_def_id.version = document.name, -1
        for key, item in document.fields.items():
            field = message.struct.struct.fields[key].value
            field.SetInParent()
            _fill(field, item, meter, depth + 1)
    elif kind is list and depth:
        message.array.SetInParent()
        for item in document:
            _fill(message.array.items.add(), item, meter, depth + 1)
    elif kind is dict and depth:
        message.map.SetInParent()
        for key, item in document.items():
            entry = message.map.entries.add(key=VariableValue(), value=VariableValue())
            _fill(entry.key, key, meter, depth + 1)
            _fill(entry.value, item, meter, depth + 1)
    elif kind is list:
        message.json_arr = json_text.write_tree(document, meter.capacity.value_bytes)
    elif kind is dict:
        message.json_obj = json_text.write_tree(document, meter.capacity.value_bytes)


def _fill_tags(message: VariableValue, document: Document, meter: Meter, depth: int) -> Document:
    """Returns the rest of the document. Each part of an ARRAY or a MAP is a VariableValue, with tags of its own."""
    plain, tags = split(document, meter)
    if depth:
        plain, tags = bare(document), [tag for tag in tags if tag[0] == 0]
    if version.UNSET_FIELDS.is_in(meter.language) and (bitmap := unset_bitmap(tags)):
        message.unset = bitmap
    if tags := as_sent(tags, meter):
        message.tags = compact(tags, meter)
    return plain


def _fill_timestamp(message: VariableValue, value: datetime) -> None:
    if value.tzinfo is None:
        message.time_zone = NAIVE
        value = value.replace(tzinfo=UTC)
    since_epoch = value - _EPOCH
    if not _EARLIEST <= value <= _LATEST:
        raise raised("OverflowError", "a TIMESTAMP lies in the years 1 to 9999 in UTC")
    message.utc_timestamp.seconds = since_epoch.days * 86400 + since_epoch.seconds
    message.utc_timestamp.nanos = since_epoch.microseconds * 1000
    if zone := times.zone_text(value):
        message.time_zone = zone
