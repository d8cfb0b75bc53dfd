"""Walks through all parts of a request, for example to find the variables that it uses.

It follows the protobuf descriptors, so it cannot miss a field that holds an assignment or a type.
"""

from collections.abc import Iterator, Sequence
from typing import cast

from google.protobuf.descriptor import FieldDescriptor
from google.protobuf.message import Message

from konik.api.pb.expressions_pb2 import VariableAssignment, VariableMutation


def variables_used(message: Message) -> set[str]:
    """Returns every variable that is read or written anywhere in the message.

    The order of a set differs between replicas. Sort it before it affects a result.
    """
    used = set()
    for _, part in walk(message, ""):
        if isinstance(part, VariableAssignment) and part.HasField("variable_name"):
            used.add(part.variable_name)
        elif isinstance(part, VariableMutation):
            used.add(part.lhs_name)
    return used


def walk(message: Message, place: str) -> Iterator[tuple[str, Message]]:
    """Yields the message and all nested messages with their paths, such as `field[2].field[key]`. Maps are sorted."""
    yield place, message
    for field, content in message.ListFields():
        if field.message_type is not None:
            yield from _walk_field(field, content, f"{place}.{field.name}" if place else field.name)


def _walk_field(field: FieldDescriptor, content: object, place: str) -> Iterator[tuple[str, Message]]:
    if isinstance(content, Message):
        yield from walk(content, place)
    elif field.message_type is not None and field.message_type.GetOptions().map_entry:
        assert hasattr(content, "keys") and hasattr(content, "__getitem__")
        for key in sorted(content.keys()):
            if isinstance(content[key], Message):
                yield from walk(content[key], f"{place}[{key}]")
    else:
        parts = cast("Sequence[Message]", content)  # repeated fields share no type with Python's sequences
        for index, part in enumerate(parts):
            yield from walk(part, f"{place}[{index}]")
