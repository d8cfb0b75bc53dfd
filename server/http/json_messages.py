"""Converts between JSON and serialised protobuf messages. Errors never quote a value, which could be masked."""

import json
import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Any, Final, cast

from google.protobuf import json_format
from google.protobuf.descriptor import FieldDescriptor
from google.protobuf.message import Message
from google.protobuf.message_factory import GetMessageClass
from google.protobuf.timestamp_pb2 import Timestamp

from konik.api.inputs.documents import parse_json
from konik.api.pb import values_pb2

ENCODING = "utf-8-sig"
"""UTF-8 with an optional byte order mark, which Windows tools write."""

NAME_CHARACTERS_MAX = 100

_EXPECTED: Final = {
    FieldDescriptor.CPPTYPE_INT32: f"a whole number from {-(2**31):,} to {2**31 - 1:,}",
    FieldDescriptor.CPPTYPE_UINT32: f"a whole number from 0 to {2**32 - 1:,}",
    FieldDescriptor.CPPTYPE_INT64: f"a whole number from {-(2**63):,} to {2**63 - 1:,}",
    FieldDescriptor.CPPTYPE_UINT64: f"a whole number from 0 to {2**64 - 1:,}",
    FieldDescriptor.CPPTYPE_DOUBLE: "a number",
    FieldDescriptor.CPPTYPE_FLOAT: "a number",
    FieldDescriptor.CPPTYPE_BOOL: "true or false",
    FieldDescriptor.CPPTYPE_STRING: "a string",
}


class InvalidJson(Exception):
    """The text is not JSON, or does not describe the expected message."""


def from_json(text: bytes, kind: type[Message], *, ignore_unknown: bool = False) -> bytes:
    """Serialises the message that `text` describes. Raises InvalidJson.

    `ignore_unknown` applies to fields. protobuf would also drop an unknown enum name, and with it a filter.
    """
    try:
        decoded = text.decode(ENCODING) or "{}"
        with suppress(json_format.ParseError):
            return json_format.Parse(decoded, kind()).SerializeToString()
        cause = ""
        with suppress(ValueError):
            cause = next(_unknown_enum_names(json.loads(decoded), kind.DESCRIPTOR, ""), "")
        if not cause:
            return json_format.Parse(decoded, kind(), ignore_unknown).SerializeToString()
    except (json_format.ParseError, UnicodeDecodeError, RecursionError) as error:
        cause = _cause(error, text, kind, ignore_unknown)
    raise InvalidJson(f"the request cannot be read as {kind.DESCRIPTOR.name}: {cause}")


def to_json(message: bytes, kind: type[Message]) -> bytes:
    return json_format.MessageToJson(kind.FromString(message), indent=None, ensure_ascii=False).encode()


def _unknown_enum_names(document: object, descriptor: Any, prefix: str) -> Iterator[str]:
    """Yields a message for each. No value of a variable is an enum, so the name may be quoted."""
    for key, content in cast(dict[str, Any], document).items() if isinstance(document, dict) else ():
        field = descriptor.fields_by_camelcase_name.get(key) or descriptor.fields_by_name.get(key)
        if field is None:
            continue
        path = prefix + field.json_name
        parts = cast(list[object], content) if isinstance(content, list) else [content]
        if field.message_type and field.message_type.GetOptions().map_entry:
            field = field.message_type.fields_by_name["value"]
            parts = list(cast(dict[str, Any], content).values()) if isinstance(content, dict) else []
        for part in parts:
            if field.message_type:
                yield from _unknown_enum_names(part, field.message_type, f"{path}.")
            # Protobuf's parser also accepts the number of an enum value, written as a string.
            elif field.enum_type and isinstance(part, str) and not re.fullmatch(r"-?[0-9]{1,10}", part):
                if part not in (names := list(field.enum_type.values_by_name)):
                    given = part[:NAME_CHARACTERS_MAX]
                    yield f"the field {path} has no value {given!a}; write one of {', '.join(names)}"


def _cause(error: Exception, text: bytes, kind: type[Message], ignore_unknown: bool) -> str:
    """Explains why protobuf's parser refused the text. Raises InvalidJson if one field's value is wrong."""
    try:
        document = parse_json(text.decode(ENCODING))
    except UnicodeDecodeError:
        return "it is not valid UTF-8"
    except ValueError as malformed:
        return str(malformed)
    if not isinstance(document, dict):
        return "it is not a JSON object"
    entry = _faulty_entry(document, kind, ignore_unknown)
    with suppress(RecursionError):
        if wrong := _wrong_field(document, kind.DESCRIPTOR):
            raise InvalidJson(f"{entry}the field {wrong}") from None
    message = " ".join(str(error).replace(f"{kind.DESCRIPTOR.file.package}.", "").split())
    return entry + _without_values(message, kind)


def _wrong_field(document: dict[str, Any], descriptor: Any) -> str | None:
    """Returns the path of the first field with a wrong value, and what to write. None if the fault is another one.

    The path has only names from the contract. Map keys are left out, because they can be part of a masked value.
    """
    for key, content in document.items():
        field = descriptor.fields_by_camelcase_name.get(key) or descriptor.fields_by_name.get(key)
        if field is None or content is None:
            continue
        name = field.json_name
        parts = [content]
        if field.message_type and field.message_type.GetOptions().map_entry:
            if not isinstance(content, dict):
                return f"{name} is not valid; write an object"
            field = field.message_type.fields_by_name["value"]
            parts = list(cast(dict[str, Any], content).values())
        elif field.is_repeated:
            if not isinstance(content, list):
                return f"{name} is not valid; write a list"
            parts = content
        if field.message_type in (None, Timestamp.DESCRIPTOR):
            if not _parses({key: content}, descriptor):
                return f"{name} {_advice(field)}"
            continue
        for part in parts:
            if isinstance(part, dict) and (fault := _wrong_field(cast(dict[str, Any], part), field.message_type)):
                return f"{name}.{fault}"
    return None


def _parses(document: dict[str, Any], descriptor: Any) -> bool:
    try:
        json_format.ParseDict(document, GetMessageClass(descriptor)())
    except json_format.ParseError, TypeError, ValueError, OverflowError:
        return False
    return True


def _advice(field: Any) -> str:
    if field.message_type is Timestamp.DESCRIPTOR:
        return "is not a valid timestamp; write RFC 3339 with an offset, such as 2026-12-31T18:00:00Z"
    if field.enum_type:
        return f"is not valid; write one of {', '.join(field.enum_type.values_by_name)}"
    return f"is not valid; write {'base64' if field.type == FieldDescriptor.TYPE_BYTES else _EXPECTED[field.cpp_type]}"


def _faulty_entry(document: dict[str, Any], kind: type[Message], ignore_unknown: bool) -> str:
    """Returns the key of the first invalid map entry, such as a variable, and a colon. Empty if there is none."""
    maps = (each for each in kind.DESCRIPTOR.fields if each.message_type and each.message_type.GetOptions().map_entry)
    with suppress(ValueError, AttributeError, RecursionError):  # the map is not a JSON object
        for field in maps:
            for name, value in document.get(field.json_name, {}).items():
                try:
                    json_format.ParseDict({field.name: {name: value}}, kind(), ignore_unknown)
                except json_format.ParseError:
                    return f"{name!a}: "
    return ""


def _without_values(message: str, kind: type[Message]) -> str:
    """Rewrites the parser's message without the value that it quotes, which may belong to a masked variable."""
    found = re.match(r'((?:Failed to parse \w+ field: )*)(?:Message type "(\w+))?', message)
    assert found is not None
    fields = ".".join(re.findall(r"(\w+) field", found[1]))
    if value_type := values_pb2.DESCRIPTOR.message_types_by_name.get(found[2] or ""):
        # Given a bare value instead of a message, the parser quotes its parts as unknown field names.
        known = ", ".join(field.json_name for field in value_type.fields)
        return f"{value_type.name}{f' in {fields}' if fields else ''} has only the fields {known}"
    if message[found.end(1) :].startswith(("Message ", "Invalid enum value")):
        return message
    return f"the field {fields} is not valid; write an object" if fields else "a field has a value of the wrong type"
