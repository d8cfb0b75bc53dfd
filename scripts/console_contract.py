"""Writes the types of the API's messages as JSON has them, and the roles, to `console/src/contract.ts`.

usage: python scripts/console_contract.py
"""

import json
from collections.abc import Iterator
from pathlib import Path

from google.protobuf.descriptor import Descriptor, EnumDescriptor, FieldDescriptor, ServiceDescriptor
from google.protobuf.json_format import MessageToDict

from konik.api.pb.schemas_pb2 import WrongField
from konik.api.programs.walker import closure
from konik.sdk.admin.roles import ROLES
from konik.server.http.connect import SERVED
from konik.statemachine.registry import METHODS, MethodKind

FILE = Path(__file__).parents[1] / "console" / "src" / "contract.ts"

WELL_KNOWN = {"google.protobuf.Timestamp": "string", "google.protobuf.Empty": "Record<string, never>"}

PRIMITIVES = {
    FieldDescriptor.CPPTYPE_INT32: "number",
    FieldDescriptor.CPPTYPE_UINT32: "number",
    FieldDescriptor.CPPTYPE_DOUBLE: "number",
    FieldDescriptor.CPPTYPE_FLOAT: "number",
    FieldDescriptor.CPPTYPE_BOOL: "boolean",
    FieldDescriptor.CPPTYPE_STRING: "string",
    FieldDescriptor.CPPTYPE_INT64: "string",
    FieldDescriptor.CPPTYPE_UINT64: "string",
}


def name_of(kind: Descriptor | EnumDescriptor) -> str:
    """Without the package: `UserTaskEvent.UTESaved` is `UserTaskEvent_UTESaved`."""
    known = WELL_KNOWN.get(kind.full_name)
    return known or kind.full_name.removeprefix(f"{kind.file.package}.").replace(".", "_")


def type_of(field: FieldDescriptor) -> str:
    if field.enum_type is not None:
        single = name_of(field.enum_type)
    elif field.message_type is None:
        single = PRIMITIVES[field.cpp_type]
    elif field.message_type.GetOptions().map_entry:
        return f"Record<string, {type_of(field.message_type.fields_by_name['value'])}>"
    else:
        single = name_of(field.message_type)
    return f"{single}[]" if field.is_repeated else single


def union(enum: EnumDescriptor) -> str:
    return " | ".join(f'"{value.name}"' for value in enum.values)


def messages(*found: Descriptor) -> list[Descriptor]:
    """These and all that they are made of, each once."""
    reached = closure(found, lambda message: (field.message_type for field in message.fields if field.message_type))
    return [each for each in reached if each.full_name not in WELL_KNOWN and not each.GetOptions().map_entry]


def contract() -> str:
    """The whole file."""
    methods = [(path, method) for path, service in SERVED.items() for method in callable_by_http(service)]
    exchanged = (each for _, method in methods for each in (method.input_type, method.output_type))
    used = messages(*exchanged, WrongField.DESCRIPTOR)
    enums = {
        field.enum_type.full_name: field.enum_type for message in used for field in message.fields if field.enum_type
    }
    lines = ["// Written by scripts/console_contract.py from the contract of the API.", ""]
    for enum in sorted(enums.values(), key=name_of):
        lines.append(f"export type {name_of(enum)} = {union(enum)};")
    for message in sorted(used, key=name_of):
        fields = "".join(f"  {field.json_name}?: {type_of(field)};\n" for field in message.fields)
        lines.append(f"\nexport interface {name_of(message)} {{\n{fields}}}")
    lines.append("\n/** By the path of each method, what it takes and what it answers. */\nexport interface Methods {")
    for path, method in methods:
        lines.append(f'  "{path}/{method.name}": [{name_of(method.input_type)}, {name_of(method.output_type)}];')
    lines.append("}\n\n/** The methods that take a request id. */\nexport const COMMANDS = new Set<keyof Methods>([")
    for path, method in methods:
        if method.name in METHODS and METHODS[method.name].kind is MethodKind.COMMAND:
            lines.append(f'  "{path}/{method.name}",')
    lines.append("]);\n\nexport const ROLES: Record<string, { description: string; acls: ServerACL[] }> = {")
    for name, role in ROLES.items():
        lines.append(f"  {name}: {json.dumps({'description': role.description, **MessageToDict(role.acls)})},")
    return "\n".join([*lines, "};", ""])


def callable_by_http(service: ServiceDescriptor) -> Iterator[object]:
    return (each for each in service.methods if not each.client_streaming)


if __name__ == "__main__":
    FILE.write_text(contract())
