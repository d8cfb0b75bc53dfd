"""Finds the StructDefs that types, builders and values refer to, and pins each reference to a version."""

from collections.abc import Iterator
from typing import Final, Protocol

from google.protobuf.message import Message

from konik.api.pb.ids_pb2 import StructDefId
from konik.api.pb.struct_def_pb2 import StructDef
from konik.api.pb.values_pb2 import InlineStructDef, StructFieldDef, TypeDefinition
from konik.statemachine.limits import VALUE_DEPTH_MAX
from konik.statemachine.values.errors import InvalidValue
from konik.statemachine.values.walk import walk
from konik.statemachine.values.work import WorkMeter

LATEST: Final = -1
"""The version that clients send if they name none."""


class StructDefs(WorkMeter, Protocol):
    """Looks up the StructDefs of one tenant, and counts the work of converting values."""

    def struct_def(self, id: StructDefId) -> StructDef | None:
        """Returns that version or the latest one, or None. The result must not be changed."""


def struct_defs_named(message: Message) -> Iterator[StructDefId]:
    """Yields the id of every StructDef that a type in the message names. The caller may change them."""
    for _, part in walk(message, ""):
        if isinstance(part, TypeDefinition) and part.HasField("struct_def_id"):
            yield part.struct_def_id


def pin(id: StructDefId, struct_defs: StructDefs, refusal: str = "Refers to non-existent StructDef") -> None:
    """Replaces LATEST in the id with the current version. Raises InvalidValue if the StructDef does not exist."""
    found = struct_defs.struct_def(id)
    if found is None:
        raise InvalidValue(f"{refusal} {name_of(id)}")
    id.version = found.id.version


def require_shallow(of: TypeDefinition, struct_defs: StructDefs, known: dict[bytes, int]) -> None:
    """Raises InvalidValue if values of the type could be nested too deeply to be parsed again.

    `known` caches the depths of StructDefs across the types of one definition.
    """
    if _depth(of, struct_defs, known) > VALUE_DEPTH_MAX:
        raise InvalidValue(f"The type nests structs, arrays and maps more than {VALUE_DEPTH_MAX} deep")


def _depth(of: TypeDefinition, struct_defs: StructDefs, known: dict[bytes, int]) -> int:
    match of.WhichOneof("defined_type"):
        case "struct_def_id":
            inner = _fields(of.struct_def_id, struct_defs, known)
        case "inline_array_def":
            inner = _depth(of.inline_array_def.array_type, struct_defs, known)
        case "inline_map_def":
            inner = _depth(of.inline_map_def.value_type, struct_defs, known)
        case _:
            return 0
    return 1 + inner


def _fields(id: StructDefId, struct_defs: StructDefs, known: dict[bytes, int]) -> int:
    """Returns a StructDef's depth. A recursive one counts as too deep.

    Recursion is possible if a version was deleted and its number reused.
    """
    key = id.SerializeToString(deterministic=True)
    if key not in known:
        known[key] = VALUE_DEPTH_MAX
        struct_def = struct_defs.struct_def(id)
        fields = {} if struct_def is None else struct_def.struct_def.fields
        known[key] = max((_depth(fields[name].field_type, struct_defs, known) for name in fields), default=0)
    return known[key]


def name_of(id: StructDefId) -> str:
    """Formats the id for messages: `car`, or `car with version 3`."""
    return id.name if id.version == LATEST else f"{id.name} with version {id.version}"


def is_required(field: StructFieldDef) -> bool:
    """Whether each value of the struct must give the field."""
    return not field.is_nullable and not field.HasField("default_value")


def required(schema: InlineStructDef) -> list[str]:
    """The names of the fields that each value must give, in order."""
    return [name for name in sorted(schema.fields) if is_required(schema.fields[name])]
