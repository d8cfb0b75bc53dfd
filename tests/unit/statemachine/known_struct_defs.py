"""StructDefs in memory, for tests of what refers to them."""

from typing import Any

from google.protobuf import text_format

from konik.api.pb.ids_pb2 import StructDefId
from konik.api.pb.struct_def_pb2 import StructDef
from konik.api.pb.values_pb2 import TypeDefinition, VariableValue


class KnownStructDefs:
    """Each has versions from 0 on; what it holds is written in protobuf's text format."""

    def __init__(self, **versions: list[str]) -> None:
        self._versions = versions

    def spend(self, units: int) -> None:
        pass

    def struct_def(self, id: StructDefId) -> StructDef | None:
        versions = self._versions.get(id.name, [])
        version = len(versions) - 1 if id.version == -1 else id.version
        if not 0 <= version < len(versions):
            return None
        found = StructDef(id=StructDefId(name=id.name, version=version))
        text_format.Parse(versions[version], found.struct_def)
        return found


def field(name: str, type: str = "STR", more: str = "") -> str:
    """A field of a StructDef; the type is a primitive one, or written out as `struct_def_id {…}`."""
    written = type if "{" in type else f"primitive_type: {type}"
    return f"fields {{ key: '{name}' value {{ field_type {{ {written} }} {more} }} }}"


STRUCT_DEFS = KnownStructDefs(
    person=[
        field("name", "STR"),
        field("name", "STR")
        + field("age", "DOUBLE", "default_value { double: 3 }")
        + field("secret", "STR masked: true", "is_nullable: true"),
    ],
    car=[field("owner", "struct_def_id { name: 'person' version: 1 }") + field("seats", "INT", "is_nullable: true")],
)
"""`person` has a `name`, from version 1 on also an `age` and a `secret`; a `car` has an `owner` and maybe `seats`."""


def struct_type(name: str, version: int = -1) -> TypeDefinition:
    return TypeDefinition(struct_def_id=StructDefId(name=name, version=version))


def struct(struct_def: str, version: int = -1, /, **fields: Any) -> VariableValue:
    """A value as a client sends it; each field is a VariableValue."""
    made = VariableValue()
    made.struct.struct_def_id.CopyFrom(StructDefId(name=struct_def, version=version))
    made.struct.struct.SetInParent()
    for name, value in fields.items():
        made.struct.struct.fields[name].value.CopyFrom(value)
    return made
