"""Damages a WfSpec at random."""

from collections.abc import Callable, Iterator
from random import Random
from typing import Any

from google.protobuf.descriptor import FieldDescriptor
from google.protobuf.message import Message

from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest

NUMBERS = [0, 1, 2, 3, 5, -1, 99, 2**31 - 1, -(2**31)]
FRACTIONS = [0.0, -1.5, 2.0, float("nan"), float("inf")]


TEXTS = [
    "",
    "main",
    "handler",
    "a",
    "b",
    "c",
    "n",
    "s",
    "INPUT",
    "greet",
    "go",
    "$.a",
    "$[",
    "{}",
    "[1]",
    "null",
    "{0}",
]

_SCALARS: dict[int, Callable[[Random], Any]] = {
    FieldDescriptor.CPPTYPE_STRING: lambda random: random.choice(TEXTS),
    FieldDescriptor.CPPTYPE_INT32: lambda random: random.choice(NUMBERS),
    FieldDescriptor.CPPTYPE_UINT32: lambda random: random.choice((0, 1, 2, 2**32 - 1)),
    FieldDescriptor.CPPTYPE_INT64: lambda random: random.choice([*NUMBERS, 2**63 - 1, -(2**63)]),
    FieldDescriptor.CPPTYPE_UINT64: lambda random: random.choice([0, 1, 2**64 - 1]),
    FieldDescriptor.CPPTYPE_ENUM: lambda random: random.choice([0, 1, 2, 3, 4, 5, 5, 6, 9, 77]),
    FieldDescriptor.CPPTYPE_BOOL: lambda random: random.random() < 0.5,
    FieldDescriptor.CPPTYPE_DOUBLE: lambda random: random.choice(FRACTIONS),
    FieldDescriptor.CPPTYPE_FLOAT: lambda random: random.choice(FRACTIONS),
}


def fill(message: Message, random: Random, depth: int) -> None:
    """Sets some fields to whatever their types allow."""
    fields = list(message.DESCRIPTOR.fields) if depth > 0 else []
    for field in random.sample(fields, min(len(fields), random.randint(0, 3))):
        change(message, field, random, depth)


def change(message: Any, field: FieldDescriptor, random: Random, depth: int) -> None:
    if field.message_type is None:
        value = b"\xff\0" if field.type == FieldDescriptor.TYPE_BYTES else _SCALARS[field.cpp_type](random)
        if field.is_repeated:
            getattr(message, field.name).append(value)
        else:
            setattr(message, field.name, value)
    elif field.message_type.GetOptions().map_entry:
        fill(getattr(message, field.name)[random.choice(TEXTS)], random, depth - 1)
    elif field.is_repeated:
        fill(getattr(message, field.name).add(), random, depth - 1)
    else:
        getattr(message, field.name).SetInParent()
        fill(getattr(message, field.name), random, depth - 1)


def parts(message: Message) -> Iterator[Message]:
    yield message
    for field, value in message.ListFields():
        if field.message_type is not None:
            for part in _contents(field, value):
                yield from parts(part)


def _contents(field: FieldDescriptor, value: Any) -> list[Message]:
    assert field.message_type is not None
    if field.message_type.GetOptions().map_entry:
        return [value[key] for key in sorted(value)]
    return list(value) if field.is_repeated else [value]


def spoil(request: PutWfSpecRequest, random: Random, times: int) -> None:
    """Changes or clears a field anywhere, again and again."""
    for _ in range(times):
        part = random.choice(list(parts(request)))
        field = random.choice([*part.DESCRIPTOR.fields, None])
        if field is None:
            continue
        if random.random() < 0.2:
            part.ClearField(field.name)
        else:
            change(part, field, random, depth=4)
