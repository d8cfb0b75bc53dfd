"""Converts the fields of a form to the JSON that its schema describes, and back, for callers without its class."""

import json
from base64 import b64decode, b64encode
from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import suppress
from datetime import datetime
from typing import Any, Final

from konik.api.pb.enums_pb2 import BYTES, DOUBLE, TIMESTAMP, WF_RUN_ID, VariableType
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.json_schema import Schema, has_keyword, parts_of
from konik.sdk.client.marked_places import is_enclosed
from konik.sdk.ids import wf_run_id, wf_run_id_text
from konik.sdk.resources.input_types import LocalFile
from konik.sdk.values.codec import times
from konik.sdk.values.codec.enclosure import marking_of_envelope
from konik.sdk.values.codec.messages import document_of
from konik.sdk.values.codec.shape import Document
from konik.sdk.values.conversion import to_value, within_json
from konik.sdk.values.narrowing import is_dict, is_list

_ENVELOPE: Final = "x-envelope"
_FILE: Final = "x-file"


def as_json(value: VariableValue) -> Document:
    match document := document_of(value):
        case datetime():
            return times.clock_text(document, zulu=True)
        case bytes():
            return b64encode(document).decode()
        case WfRunId():
            return wf_run_id_text(document)
        case _:
            return document


def fields_as_json(values: Mapping[str, VariableValue], order: list[str]) -> dict[str, Any]:
    return {name: as_json(values[name]) for name in order or sorted(values) if name in values}


def from_json(value: object, kind: VariableType) -> VariableValue:
    """Also takes Python values such as a Decimal. The cluster refuses a value that does not fit, with its path."""
    with suppress(ValueError, OverflowError):
        if kind == DOUBLE and type(value) is int:
            value = float(value)
        elif kind == BYTES and isinstance(value, str):
            value = b64decode(value, validate=True)
        elif kind == WF_RUN_ID and isinstance(value, str):
            value = wf_run_id(value)
        elif kind == TIMESTAMP and isinstance(value, str) and (time := times.parse_datetime(value)).tzinfo:
            value = time
    result = to_value(value)
    return within_json(value, object) if result.HasField("struct") else result


def exposed_fields(schema: str, results: Mapping[str, VariableValue]) -> list[str]:
    """Returns the fields that may have plain data in a `Stored` or `Sealed` part.

    A client must not send them, because even a command that the cluster refuses stays in its log. `MarkedPlaces` is
    more exact, but needs the workflow, which a person cannot read.
    """
    root: Schema = json.loads(schema or "{}")
    return [name for name in sorted(results) if _is_exposed(root, root, {name: document_of(results[name])})]


def _is_exposed(root: Schema, schema: Schema, document: Document) -> bool:
    if document is None or not has_keyword(root, schema, _ENVELOPE):
        return False
    if _ENVELOPE in schema:
        return not (marking_of_envelope(document) and is_enclosed(document, schema[_ENVELOPE]))
    if "$ref" in schema or "anyOf" in schema:
        marked = (each for each in parts_of(root, schema) if has_keyword(root, each, _ENVELOPE))
        return all(_is_exposed(root, each, document) for each in marked)
    if not (is_dict(document) or is_list(document)):
        return True
    # An unknown key may be a misspelt marked one.
    return any(of is None or _is_exposed(root, of, each) for _, of, each in _members(schema, document))


def with_local_files(root: Schema, schema: Schema, document: Document, place: str) -> Document:
    """Replaces "@PATH" by a LocalFile where the schema has a `File` and no string, as `InputType` does for an input."""
    choices = list(_choices(root, schema))
    if isinstance(document, str):
        is_file = any(choice.get("properties", {}).get("content", {}).get(_FILE) for choice in choices)
        is_string = any("string" in choice.get("type", "string") for choice in choices)
        return LocalFile(place, document[1:]) if document.startswith("@") and is_file and not is_string else document
    if not (is_dict(document) or is_list(document)):
        return document
    members = defaultdict[object, list[Schema]](list)
    for choice in choices:
        for key, member, _ in _members(choice, document):
            members[key] += [] if member is None else [member]
    if is_dict(document):
        return {
            key: with_local_files(root, {"anyOf": members[key]}, part, f"{place}.{key}")
            for key, part in document.items()
        }
    return [
        with_local_files(root, {"anyOf": members[index]}, item, f"{place}[{index}]")
        for index, item in enumerate(document)
    ]


def _choices(root: Schema, schema: Schema) -> Iterator[Schema]:
    """Yields the members of a union, or else the schema itself. None of them is a reference."""
    if "$ref" not in schema and "anyOf" not in schema:
        yield schema
        return
    for part in parts_of(root, schema):
        yield from _choices(root, part)


def _members(schema: Schema, document: Document) -> Iterator[tuple[object, Schema | None, Document]]:
    """Yields the key, the schema and the value of each member of an object or an array."""
    known: dict[Any, Schema]
    if is_dict(document):
        known, other, parts = schema.get("properties", {}), schema.get("additionalProperties"), document
    elif is_list(document):
        known, other = dict(enumerate[Schema](schema.get("prefixItems", ()))), schema.get("items")
        parts = dict(enumerate(document))
    else:
        return
    for key, each in parts.items():
        yield key, of if is_dict(of := known.get(key, other)) else None, each
