"""Builds API requests from command-line arguments: a method by its name, and each field as NAME=VALUE.

Methods and fields come from the protobuf descriptors, so a new RPC needs no code here.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime
from difflib import get_close_matches
from functools import reduce
from itertools import dropwhile
from typing import Any, NamedTuple

import typer
from google.protobuf.descriptor import EnumDescriptor, FieldDescriptor, MethodDescriptor
from google.protobuf.json_format import Parse, ParseDict, ParseError
from google.protobuf.message import Message
from google.protobuf.message_factory import GetMessageClass

from konik.api.inputs.documents import parse_json
from konik.api.inputs.numbers import parse_with_digits, with_floats
from konik.api.inputs.quantities import parse_boolean, parse_integer, parse_number, parse_seconds
from konik.api.inputs.times import is_whole_day, parse_time
from konik.api.pb import changes_pb2, limits_pb2, runs_pb2, schedule_control_pb2, service_pb2
from konik.sdk.cli.errors import UsageError, as_usage_error
from konik.sdk.errors import ValueConversionError
from konik.sdk.ids import wf_run_id
from konik.sdk.values.conversion import to_value

METHODS: dict[str, MethodDescriptor] = {
    method.name: method
    for file, service in (
        (service_pb2, "LittleHorse"),
        (runs_pb2, "Runs"),
        (schedule_control_pb2, "Schedules"),
        (limits_pb2, "Limits"),
        (changes_pb2, "Changes"),
    )
    for method in file.DESCRIPTOR.services_by_name[service].methods
}
PAGING = ("bookmark", "limit")
PERIOD_ENDS = ("latest_start", "end", "window_end")
PER_SECOND = {"seconds": 1, "ms": 1000}
"""A field with one of these words in its name also takes a duration: `ttl_seconds=1h`."""
MAY_BE_EMPTY = ("konik.v1.LimitId.key", "konik.v1.GetLimitKeyRequest.permit")
"""The parts of ids that are optional without being declared so."""


def kinds(verb: str) -> dict[str, str]:
    """Maps the kinds that a verb such as `Get` applies to, in `lhctl`'s spelling (`wfRun`), to their methods."""
    found = (name.removeprefix(verb) for name in METHODS if name.startswith(verb))
    return {name[0].lower() + name[1:]: verb + name for name in sorted(found)}


def method_for(verb: str, kind: str) -> MethodDescriptor:
    """Returns the method for a kind. A unique prefix is enough, such as `sched`. Raises UsageError."""
    known, wanted = kinds(verb), _plain(kind)
    found = [name for name in known if _plain(name) == wanted] or [
        name for name in known if _plain(name).startswith(wanted)
    ]
    if len(found) != 1:
        names = ", ".join(found or known)
        raise UsageError(
            f"{kind!r} is an {'ambiguous' if found else 'unknown'} kind to {verb.lower()}; use one of {names}"
        )
    return METHODS[known[found[0]]]


def method_named(name: str) -> MethodDescriptor:
    """Returns the method for `RunWf`, `runwf` or `run-wf`. Raises UsageError for an unknown or streaming method."""
    by_plain_name = {_plain(known): method for known, method in METHODS.items()}
    method = by_plain_name.get(_plain(name))
    if method is None:
        close = [by_plain_name[each].name for each in get_close_matches(_plain(name), by_plain_name, n=1)]
        advice = f"did you mean {close[0]}?" if close else "docs/reference/calls.md lists them"
        raise UsageError(f"there is no method {name!r}; {advice}")
    if method.client_streaming or method.server_streaming:
        raise UsageError(f"{method.name} is a stream, which `konik call` cannot hold open; run a worker to take tasks")
    return method


def _plain(name: str) -> str:
    return re.sub("[-_]", "", name).lower()


def empty(method: MethodDescriptor) -> Message:
    """Returns an empty request for the method."""
    return GetMessageClass(method.input_type)()


def answer_type(method: MethodDescriptor) -> type[Message]:
    return GetMessageClass(method.output_type)


def request_of(method: MethodDescriptor, words: Iterable[str]) -> Message:
    """Builds a request from arguments. Raises UsageError.

    An argument without `=` sets the next field in order, starting at the request's first name or id.
    """
    request = empty(method)
    fields = [each for each in _fields(request.DESCRIPTOR) if each.name not in PAGING and not _is(each, "Timestamp")]
    in_order = dropwhile(lambda each: not _is_a_name(each), fields)
    given: set[str] = set()
    for word in words:
        name, equals, text = word.partition("=")
        if not equals:
            field = next(in_order, None)
            if field is None:
                raise UsageError(f"{word!r} is an extra argument; {method.name} takes {_names(fields)}")
            put(request, field, word)
            continue
        if _plain(name) in given:
            raise UsageError(f"{name} is given twice")
        given.add(_plain(name))
        _put_at(request, name, text, method)
    return request


def _put_at(message: Message, path: str, text: str, method: MethodDescriptor) -> None:
    """Sets the field at a dotted path. After a map field, the rest of the path is the key: `variables.x`."""
    name, dot, rest = path.partition(".")
    field = _field(message, name, method)
    if not dot:
        put(message, field, text)
    elif _is_map(field):
        entries = getattr(message, field.name)
        entry = entries.GetEntryClass()()
        put(entry, entry.DESCRIPTOR.fields_by_name["key"], rest)
        put(entry, entry.DESCRIPTOR.fields_by_name["value"], text)
        if isinstance(entry.value, Message):
            entries[entry.key].CopyFrom(entry.value)
        else:
            entries[entry.key] = entry.value
    elif field.is_repeated:
        raise UsageError(f"{field.name} is a list; write it as JSON: {field.name}='[…]'")
    elif field.message_type is None:
        raise UsageError(f"{field.name} has no fields; write {field.name}=VALUE")
    else:
        _refuse_alternative(message, field)
        _put_at(getattr(message, field.name), rest, text, method)


def _is_map(field: FieldDescriptor) -> bool:
    return field.message_type is not None and field.message_type.GetOptions().map_entry


def _refuse_alternative(message: Message, field: FieldDescriptor) -> None:
    """Setting a member of a oneof would silently clear the member that is already set."""
    if field.containing_oneof is not None:
        other = message.WhichOneof(field.containing_oneof.name)
        if other not in (None, field.name):
            raise UsageError(f"{other} and {field.name} exclude each other; give one of them")


def _field(message: Message, name: str, method: MethodDescriptor) -> FieldDescriptor:
    found = next((each for each in _fields(message.DESCRIPTOR) if _plain(each.name) == _plain(name)), None)
    if found is None:
        raise UsageError(f"{method.name} has no field {name!r}; it has {_names(_fields(message.DESCRIPTOR))}")
    return found


def _fields(of: Any) -> Sequence[FieldDescriptor]:
    """Returns a descriptor's fields. Type checkers know two descriptor classes, hence `Any`."""
    fields: Sequence[FieldDescriptor] = of.fields
    return fields


def _names(fields: Sequence[FieldDescriptor]) -> str:
    return ", ".join(each.name for each in fields) or "nothing"


def id_of(method: MethodDescriptor, words: Sequence[str]) -> Message:
    """Builds the id that a method takes. Its parts are separate arguments, or joined by `/`. Raises UsageError."""
    id = empty(method)
    if any(len(oneof.fields) > 1 for oneof in id.DESCRIPTOR.oneofs):
        with as_usage_error(ValueError, ParseError, about=f"{method.name} takes its id as one JSON object"):
            return Parse(" ".join(words), id)
    if not _fill(id, words):
        raise UsageError(f"{method.name} takes {_usage(id.DESCRIPTOR)}, but got {' '.join(words) or 'nothing'}")
    return id


class _Part(NamedTuple):
    """A field of an id that takes one word."""

    parents: tuple[str, ...]
    field: FieldDescriptor
    is_optional: bool
    """Whether the id may end before it."""


def _parts(of: Any, parents: tuple[str, ...] = ()) -> Iterator[_Part]:
    for field in _fields(of):
        if _has_parts(field):
            first, *others = _parts(field.message_type, (*parents, field.name))
            yield first._replace(is_optional=field.containing_oneof is not None)
            yield from others
        else:
            yield _Part(parents, field, field.has_presence or field.full_name in MAY_BE_EMPTY)


def _usage(of: Any) -> str:
    return " ".join(part.field.name.upper() for part in _parts(of)) or "nothing"


def _fill(id: Message, words: Sequence[str]) -> bool:
    """Sets the parts of an id in order. Returns False if there are too few words, or too many.

    A word is split at `/` only to fill further parts. A run's id or a key keeps the slashes that the other parts
    leave, and otherwise the last part does.
    """
    parts = list(_parts(id.DESCRIPTOR))
    pattern = ""
    for part in reversed(parts):
        is_greedy = part.field.full_name == "konik.v1.WfRunId.id" or part.field.name in ("wf_run_id", "key")
        pattern = f"(?:[/\0]([^\0]{'*' if is_greedy else '+?'}){pattern}){'?' if part.is_optional else ''}"
    # No argument of a command can contain NUL.
    if (found := re.fullmatch(pattern, "".join(f"\0{word}" for word in words))) is None:
        return False
    for part, text in zip(parts, found.groups(), strict=True):
        if text is not None:
            put(reduce(getattr, part.parents, id), part.field, text)
    return True


def _has_parts(field: FieldDescriptor) -> bool:
    """Whether the field is an id that consists of several words. The id of a WfRun is one word."""
    kind = field.message_type
    return kind is not None and kind.name.endswith("Id") and kind.name != "WfRunId" and not field.is_repeated


def _is_a_name(field: FieldDescriptor) -> bool:
    """Whether the field is a string, or a message such as an id that starts with one."""
    if field.message_type is not None:
        return not _is(field, "VariableValue")
    return field.cpp_type == FieldDescriptor.CPPTYPE_STRING


def _is(field: FieldDescriptor, message: str) -> bool:
    return field.message_type is not None and field.message_type.name == message


def put(message: Message, field: FieldDescriptor, text: str) -> None:
    """Parses `text` and sets the field. Raises UsageError."""
    _refuse_alternative(message, field)
    with as_usage_error(ValueError, TypeError, ParseError, ValueConversionError, about=field.name):
        if field.is_repeated:
            ParseDict({field.name: parse_json(text)}, message)
        elif field.message_type is not None:
            _put_message(message, field, text)
        else:
            setattr(message, field.name, _scalar(field, text))


def _scalar(field: FieldDescriptor, text: str) -> object:
    if field.enum_type is not None:
        return _member(field.enum_type, text)
    match field.cpp_type:
        case FieldDescriptor.CPPTYPE_STRING:
            return text.encode() if field.type == FieldDescriptor.TYPE_BYTES else text
        case FieldDescriptor.CPPTYPE_BOOL:
            return parse_boolean(text)
        case FieldDescriptor.CPPTYPE_DOUBLE | FieldDescriptor.CPPTYPE_FLOAT:
            return parse_number(text)
        case _:
            unit = next((word for word in field.name.split("_") if word in PER_SECOND), None)
            if unit is None or not text.strip()[-1:].isalpha():
                return parse_integer(text)
            amount = round(parse_seconds(text) * PER_SECOND[unit], 6)
            if not amount.is_integer():
                raise ValueError(f"{text!r} is not a whole number of {unit}")
            return int(amount)


def _put_message(message: Message, field: FieldDescriptor, text: str) -> None:
    target = getattr(message, field.name)
    if _is(field, "WfRunId"):
        target.CopyFrom(wf_run_id(text))
    elif _is(field, "Timestamp"):
        target.FromDatetime(_time(message, field, text))
    elif _is(field, "VariableValue"):
        target.CopyFrom(to_value(_json_or_text(text)))
    elif text.lstrip()[:1] in ("{", "["):
        ParseDict({field.name: parse_json(text)}, message)
    elif not _fill(target, [text]):
        raise ValueError(f"write {_usage(field.message_type)} joined by `/`, or a JSON object")


def _time(message: Message, field: FieldDescriptor, text: str) -> datetime:
    """A date that ends a period includes its day, except in a deletion, where an existing script would delete more."""
    is_end = field.name in PERIOD_ENDS and is_whole_day(text)
    if is_end and message.DESCRIPTOR.name == "BulkDeleteWfRun":
        typer.echo(f"{field.name}={text} is midnight, and leaves out that day; add a time to include it", err=True)
        is_end = False
    return parse_time(text, durations_are_past=True, is_end=is_end)


def _json_or_text(text: str) -> Any:
    try:
        document = parse_with_digits(text)
    except ValueError:
        if text.lstrip()[:1] in ("{", "["):
            raise ValueError(f"{text!r} is not valid JSON; if it is a string, put it in double quotes") from None
        return text
    return with_floats(document)


def _member(kind: EnumDescriptor, text: str) -> int:
    """Parses an enum value. A suffix is enough: `running` for TASK_RUNNING."""
    name = text.strip().upper().replace("-", "_")
    found = [each for each in kind.values if each.name == name]
    found = found or [each for each in kind.values if each.name.endswith(f"_{name}")]
    if len(found) != 1:
        raise ValueError(f"{text!r} is not one of {', '.join(each.name.lower() for each in kind.values)}")
    return found[0].number
