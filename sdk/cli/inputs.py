"""Converts NAME=VALUE arguments into values of the types that a workflow, an event or a form declares."""

import json
from contextlib import suppress
from typing import Any

from konik.api.inputs.numbers import parse_with_digits, with_floats
from konik.api.inputs.quantities import parse_boolean, parse_integer, parse_number, parse_seconds
from konik.api.inputs.times import parse_time
from konik.api.pb.enums_pb2 import VariableType
from konik.api.pb.external_event_pb2 import ExternalEventDef
from konik.api.pb.ids_pb2 import ExternalEventDefId, WfSpecId
from konik.api.pb.struct_def_pb2 import StructDef
from konik.api.pb.values_pb2 import Array, InlineStructDef, Map, Struct, TypeDefinition, VariableValue
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.programs.json_schema import Schema, has_keyword
from konik.api.programs.notes import PLAIN, Asking, Notes
from konik.sdk.cli.envelopes import enclosed, from_text
from konik.sdk.cli.errors import UsageError, as_usage_error
from konik.sdk.cli.markers import places_in, places_of_event, require_markers
from konik.sdk.client.async_client import Client
from konik.sdk.client.form_values import with_local_files
from konik.sdk.errors import NotFound, PermissionDenied, ValueConversionError
from konik.sdk.ids import wf_run_id
from konik.sdk.registration.contracts import event_type
from konik.sdk.registration.specs import latest_version, readable
from konik.sdk.resources.input_types import InputType, LocalFile, asking_in
from konik.sdk.values.codec.times import parse_datetime
from konik.sdk.values.conversion import to_value
from konik.sdk.values.narrowing import is_dict, is_list
from konik.sdk.values.type_tree import UNKNOWN

_JSON_TYPES: dict[type, str] = {dict: "object", list: "array", str: "string"}
_JSON_KINDS = (VariableType.JSON_OBJ, VariableType.JSON_ARR)
_NOT_FINITE = ("nan", "inf", "infinity")


def inputs_of(given: list[str] | None) -> dict[str, str]:
    """Splits NAME=VALUE arguments. Raises UsageError."""
    found: dict[str, str] = {}
    for each in given or ():
        name, equals, text = each.partition("=")
        if not equals:
            raise UsageError(f"{each!r} is not an input; write NAME=VALUE")
        if name in found:
            raise UsageError(f"{name} is given twice")
        found[name] = text
    return found


async def typed(
    client: Client, name: str, text: str, type: TypeDefinition, python_type: InputType | None = None
) -> VariableValue:
    """Parses the value of `name`. Structs, arrays and maps are written as JSON. Raises UsageError."""
    if python_type is not None and python_type.enclosed is not None:
        return to_value(from_text(name, text, python_type.enclosed))
    if python_type is not None and python_type.has_files and not _may_be_json(text):
        document, problems = python_type.read_argument(name, text)
        if problems:
            raise UsageError(f'{problems[0]}. Inside JSON, write a file as "@PATH"')
        if isinstance(document, LocalFile):
            return to_value(enclosed(document))
    if type.is_any:
        return _with_claim(_of_any_type(name, text, python_type), python_type)
    if _is_primitive(type):
        return _with_claim(_primitive(name, text, type.primitive_type, python_type), python_type)
    with as_usage_error(ValueError, about=name):
        document = parse_with_digits(text)
        if python_type is not None:
            document, _ = python_type.read_argument(name, document)  # The StructDef checks the fields.
        document = with_floats(document)
    return await _from_json(client, name, enclosed(document), type)


def _with_claim(value: VariableValue, python_type: InputType | None) -> VariableValue:
    """A value with files has been read by its type here, which has also told a file from a string."""
    if python_type is not None and python_type.asking == Asking.IN_DOUBT and python_type.has_files:
        value.claim = PLAIN
    return value


def _may_be_json(text: str) -> bool:
    """Whether it is a JSON value, or the start of a broken object or array."""
    with suppress(ValueError):
        parse_with_digits(text)
        return True
    return text.lstrip().startswith(("{", "["))


def _of_any_type(name: str, text: str, python_type: InputType | None) -> VariableValue:
    """Reads the text as JSON if that fits the type, or else as a string. A broken object or array is refused."""
    try:
        document = parse_with_digits(text)
    except ValueError as error:
        if text.lstrip().startswith(("{", "[")):
            raise UsageError(f"{name}: {error}. To pass it as a string, put it in double quotes") from error
        document = text
    if python_type is not None:
        readings = [document] if is_dict(document) or is_list(document) else [document, text]
        outcomes = (python_type.read_argument(name, reading) for reading in readings)
        document, problems = min(outcomes, key=lambda outcome: bool(outcome[1]))
        if problems:
            raise UsageError(problems[0])
    with as_usage_error(ValueError, ValueConversionError, about=name):
        return to_value(enclosed(with_floats(document)))


def _is_primitive(type: TypeDefinition) -> bool:
    return type.WhichOneof("defined_type") in (None, "primitive_type")


def _primitive(name: str, text: str, kind: VariableType, python_type: InputType | None = None) -> VariableValue:
    with as_usage_error(ValueError, ValueConversionError, about=name):
        if python_type is not None and python_type.is_duration:
            return to_value(_signed_seconds(text))
        value = _parse(text, kind)
        if python_type is not None and (is_dict(value) or is_list(value) or isinstance(value, str | int)):
            value, problems = python_type.read_argument(name, value)
            if problems:
                raise UsageError(problems[0])
        return to_value(enclosed(with_floats(value)))


def _signed_seconds(text: str) -> float:
    """Parses a timedelta. Unlike a timeout, it may be negative."""
    given = text.strip().replace("\N{MINUS SIGN}", "-")
    return -parse_seconds(given[1:]) if given.startswith("-") else parse_seconds(given)


def _parse(text: str, kind: VariableType) -> object:
    match kind:
        case VariableType.INT:
            return parse_integer(text)
        case VariableType.DOUBLE:
            return float(text) if text.lower().lstrip("+-") in _NOT_FINITE else parse_number(text)
        case VariableType.BOOL:
            return parse_boolean(text)
        case VariableType.JSON_OBJ:
            return _expect(parse_with_digits(text), dict)
        case VariableType.JSON_ARR:
            return _expect(parse_with_digits(text), list)
        case VariableType.TIMESTAMP:
            return parse_datetime(text.strip()) if text.rstrip().endswith("]") else parse_time(text)
        case VariableType.BYTES:
            return text.encode()
        case VariableType.WF_RUN_ID:
            return wf_run_id(text)
        case _:
            return text


def _expect(document: object, kind: type) -> Any:
    if not isinstance(document, kind):
        raise ValueError(f"expected a JSON {_JSON_TYPES[kind]}, got {json.dumps(document, ensure_ascii=False)}")
    return document


async def _from_json(client: Client, path: str, document: object, type: TypeDefinition) -> VariableValue:
    """Converts one part of a JSON document. `path` names it in errors, as in `order.items[2]`."""
    if document is None:
        return VariableValue()
    with as_usage_error(ValueError, about=path):
        match type.WhichOneof("defined_type"):
            case "inline_array_def":
                item_type = type.inline_array_def.array_type
                items = [
                    await _from_json(client, f"{path}[{index}]", item, item_type)
                    for index, item in enumerate(_expect(document, list))
                ]
                return VariableValue(array=Array(items=items))
            case "inline_map_def":
                entries = [
                    Map.Entry(
                        key=await typed(client, f"a key of {path}", key, type.inline_map_def.key_type),
                        value=await _from_json(client, f"{path}.{key}", item, type.inline_map_def.value_type),
                    )
                    for key, item in _expect(document, dict).items()
                ]
                return VariableValue(map=Map(entries=entries))
            case "struct_def_id":
                definition = await client.call("GetStructDef", type.struct_def_id, StructDef)
                struct = Struct(struct_def_id=definition.id)
                return await _fill(struct, client, path, _expect(document, dict), definition.struct_def)
            case "inline_struct_def":
                return await _fill(Struct(), client, path, _expect(document, dict), type.inline_struct_def)
            case _ if isinstance(document, str) or type.primitive_type in (VariableType.STR, VariableType.BYTES):
                return _primitive(path, _expect(document, str), type.primitive_type)
            case _:
                return _primitive(path, json.dumps(document), type.primitive_type)


async def _fill(
    struct: Struct, client: Client, path: str, fields: dict[str, object], definition: InlineStructDef
) -> VariableValue:
    """Sets the given fields, and the others to their defaults."""
    struct.struct.SetInParent()
    for name, document in fields.items():
        if name not in definition.fields:
            raise UsageError(f"{path} has no field {name!r}; it has {', '.join(sorted(definition.fields))}")
        value = await _from_json(client, f"{path}.{name}", document, definition.fields[name].field_type)
        struct.struct.fields[name].value.CopyFrom(value)
    for name in sorted(definition.fields.keys() - fields.keys()):
        field = definition.fields[name]
        if not field.HasField("default_value") and not field.is_nullable:
            raise UsageError(f"{path} lacks the field {name!r}")
        struct.struct.fields[name].value.CopyFrom(field.default_value)
    return VariableValue(struct=struct)


def with_files(form: Schema, name: str, text: str) -> VariableValue | None:
    """Parses a form's field that names local files, and returns None for any other. Raises UsageError.

    It reads the form's schema, because a person who answers may not read the workflow's types.
    """
    field = form.get("properties", {}).get(name, {})
    if not has_keyword(form, field, "x-file"):
        return None
    given: object = text
    with suppress(ValueError):  # `typed` names the mistake.
        given = parse_with_digits(text)
    if (document := with_local_files(form, field, given, name)) == given:
        return None
    with as_usage_error(ValueError, about=name):
        return to_value(enclosed(with_floats(document)))


async def event_content(client: Client, event: str, text: str | None, receiver: WfSpecId | str | None = None) -> object:
    """Parses an event's content as its definition declares it. Raises UsageError.

    `receiver` is the version that gets the event, or a workflow's name for its current one. It knows the Python type.
    """
    try:
        defined = await client.call("GetExternalEventDef", ExternalEventDefId(name=event), ExternalEventDef)
    except NotFound as error:
        hint = "Use the name in its Event(…), not that of the Python variable. " * ("_" in event)
        raise UsageError(f"there is no event {event}. {hint}Deploy a workflow that waits for it") from error
    if not defined.type_information.HasField("return_type"):
        return text
    if text is None:
        raise UsageError(f"{event} needs content; pass it as the last argument, or write NAME=CONTENT after --event")
    declared, python_type, places = defined.type_information.return_type, None, []
    if receiver is not None:
        if (spec := await _readable_spec(client, receiver)) is not None:
            python_type, places = _event_type(spec, event), places_in(spec, ("event", event))
    elif not _is_primitive(declared) or declared.primitive_type in _JSON_KINDS:  # No other type holds an envelope.
        places = await places_of_event(client, event)
        types = (InputType(place.described, allows_unknown_fields=True) for place in places)
        python_type = next((found for found in types if found.has_files), None)
    if python_type is None:
        require_markers(places, event, text)
    value = await typed(client, event, text, declared, python_type)
    require_markers(places, event, value)
    return value


async def _readable_spec(client: Client, receiver: WfSpecId | str) -> WfSpec | None:
    with suppress(PermissionDenied):  # Sending needs no permission to read the workflow.
        return await (latest_version(client, receiver) if isinstance(receiver, str) else readable(client, receiver))
    return None


def _event_type(spec: WfSpec, event: str) -> InputType | None:
    """A `Stored` or `Sealed` content is marked in the text, as for `konik send`, which converts nothing."""
    described = event_type(spec, event)
    asking = asking_in(Notes.of(json.loads(spec.module or "{}")), "event", event)
    found = InputType(described, allows_unknown_fields=True, asking=asking)
    return found if found.enclosed is None and described.type != UNKNOWN else None
