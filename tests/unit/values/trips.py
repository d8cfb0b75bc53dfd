"""The ways that a value takes: from the SDK into the cluster's storage, through a program, and to a worker."""

import contextlib
import dataclasses
import json
import re
from collections import deque
from datetime import datetime, time

import attrs
import msgspec
import pydantic
import pytest

from konik.api.pb.values_pb2 import VariableValue
from konik.sdk import from_value, to_value
from konik.sdk.values.schema import describe, describe_class, round_trip_problem
from konik.sdk.values.typedefs import type_definition
from konik.statemachine.programs.codec import Codec
from konik.statemachine.programs.errors import Raised
from konik.statemachine.programs.meter import Meter
from konik.statemachine.programs.values.classes import link_classes
from konik.statemachine.programs.values.packed import Packable, Packed
from konik.statemachine.values.text import json_text
from konik.statemachine.values.value import kind
from konik.statemachine.version import KNOWN


class Program:
    """The codec of a module that knows these annotations, and the linked type of the first."""

    def __init__(self, annotation, *others):
        self.ids, self.table = {}, {}
        self.description, *_ = [describe(each, self.class_id) for each in (annotation, *others)]
        self.classes = link_classes(json.loads(json.dumps(self.table, allow_nan=False)))
        self.codec = Codec(self.classes)
        self.type = self.codec.link(json.loads(json.dumps(self.description, allow_nan=False)))
        self.meter = Meter()

    def class_id(self, kind):
        if kind not in self.ids:
            self.ids[kind] = f"c{len(self.ids)}"
            self.table[self.ids[kind]] = describe_class(kind, self.class_id)
        return self.ids[kind]

    def decode(self, message):
        return self.type.decode(stored(message), self.meter)

    def encode(self, value):
        return self.type.encode(value, self.meter)

    def value(self, python_value, annotation=None):
        """The program's value for a Python value."""
        if type(python_value) is int:
            return python_value
        linked = self.codec.link(describe(annotation or type(python_value), self.class_id))
        return linked.decode(stored(to_value(python_value)), self.meter)

    def packed(self, text):
        """Returns the value that keeps this text, or None if the type's pattern does not match it."""
        shape = self.codec.shapes.of_whole(self.type, text[0] == "[", KNOWN)
        return shape.packed(Packed(shape, self.meter, text)) if shape is not None and shape.matches(text) else None

    def assert_packs_faithfully(self, text):
        """Encoding gives the same text, whether the value is unopened, fully opened or decoded at once."""
        if (value := self.packed(text)) is not None:
            message = VariableValue(json_arr=text) if text[0] == "[" else VariableValue(json_obj=text)
            assert self.encode(value) == message
            assert self.encode(unpacked(value)) == message
            assert self.pass_on(message) == message

    def pass_on(self, message):
        message = self.encode(self.decode(message))
        assert self.meter.stack == 0
        return message


def unpacked(value):
    """Opens every part of a value, and makes it forget its text."""
    if isinstance(value, Packable):
        content = value.content()
        for part in content.values() if isinstance(content, dict) else content.as_stored():
            unpacked(part)
        value.packed = None
    return value


def stored(message):
    """The value with its JSON in the form that the cluster stores."""
    case = message.WhichOneof("value")
    if case not in ("json_obj", "json_arr"):
        return message
    return VariableValue(**{case: json_text.write(json_text.parse(getattr(message, case)))}, tags=message.tags or None)


@contextlib.contextmanager
def fails(name, pattern):
    """Expects an exception of a program, with this class and a text that matches."""
    with pytest.raises(Raised) as refusal:
        yield refusal
    assert refusal.value.error.classes[0] == name
    assert re.search(pattern, refusal.value.error.arguments[0])


def details(value):
    """Everything about a value that `==` overlooks, such as classes, time zones and the digits of Decimals."""
    if isinstance(value, pydantic.BaseModel):
        parts = {**vars(value), **(value.model_extra or {})}
    elif isinstance(value, msgspec.Struct):
        parts = msgspec.structs.asdict(value)
    elif dataclasses.is_dataclass(value) or attrs.has(type(value)):
        names = attrs.fields(type(value)) if attrs.has(type(value)) else dataclasses.fields(value)
        parts = {each.name: getattr(value, each.name, ...) for each in names}
    elif isinstance(value, dict):
        parts = value
    elif isinstance(value, list | tuple):
        parts = dict(enumerate(value))
    elif isinstance(value, deque):
        parts = dict(enumerate(value), maxlen=value.maxlen)
    elif isinstance(value, set | frozenset):
        return type(value), sorted(map(repr, map(details, value)))
    elif isinstance(value, datetime | time):
        return type(value), value.isoformat(), getattr(value.tzinfo, "key", None), value.fold, value.tzname()
    else:
        return type(value), repr(value.get_secret_value() if hasattr(value, "get_secret_value") else value)
    return type(value), [(details(key), details(item)) for key, item in parts.items()]


def assert_arrives(annotation, value, *, same_bytes=True):
    """The type causes no warning, and the value reaches a worker unchanged, directly and through a program."""
    definition = type_definition(annotation)
    assert round_trip_problem(annotation) is None
    sent = stored(to_value(value, annotation))
    if value is not None and definition.HasField("primitive_type"):
        assert kind(sent) == definition.primitive_type
    assert details(from_value(sent, annotation)) == details(value)
    program = Program(annotation)
    if text := sent.json_obj or sent.json_arr:
        program.assert_packs_faithfully(text)
    passed_on = program.pass_on(sent)
    assert details(from_value(passed_on, annotation)) == details(value)
    if same_bytes:
        assert passed_on.SerializeToString(deterministic=True) == sent.SerializeToString(deterministic=True)
