"""Converts between JSON and serialised protobuf messages. Errors never quote a value, which could be masked."""

import json
import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Any, cast

from google.protobuf import json_format
from google.protobuf.message import Message
from google.protobuf.timestamp_pb2 import Timestamp

from konik.api.inputs.documents import parse_json
from konik.api.pb import values_pb2

ENCODING = "utf-8-sig"
"""UTF-8 with an optional byte order mark, which Windows tools write."""

NAME_CHARACTERS_MAX = 100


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
    """Explains why protobuf's parser refused the text."""
    try:
        document = parse_json(text.decode(ENCODING))
    except UnicodeDecodeError:
        return "it is not valid UTF-8"
    except ValueError as malformed:
        return str(malformed)
    if not isinstance(document, dict):
        return "it is not a JSON object"
    message = " ".join(str(error).replace(f"{kind.DESCRIPTOR.file.package}.", "").split())
    return _faulty_entry(document, kind, ignore_unknown) + _without_values(message, kind)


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
    path, is_timestamp = _location(message, kind)
    subject = f"the field {path or fields}" if path or fields else "a field"
    if is_timestamp:
        return f"{subject} is not a valid timestamp; write RFC 3339 with an offset, such as 2026-12-31T18:00:00Z"
    return f"{subject} has a value of the wrong type or format for protobuf's JSON mapping"


def _location(message: str, kind: type[Message]) -> tuple[str, bool]:
    """Returns the field path at the end of the parser's message, if any, and whether that field is a Timestamp.

    The path has only names from the contract. Map keys are dropped, because they can be part of a masked value.
    """
    _, found, path = message.rpartition(f" at {kind.DESCRIPTOR.name}.")
    if not found:
        return "", False
    names = re.sub(r"\[[^][]*\]", "", path).rstrip(".").split(".")
    descriptor: Any = kind.DESCRIPTOR
    for name in names:
        field = descriptor and (descriptor.fields_by_camelcase_name.get(name) or descriptor.fields_by_name.get(name))
        if field is None:
            return "", False
        descriptor = field.message_type
        if descriptor is not None and descriptor.GetOptions().map_entry:
            descriptor = descriptor.fields_by_name["value"].message_type
    return ".".join(names), descriptor is Timestamp.DESCRIPTOR
