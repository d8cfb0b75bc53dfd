"""Derives TypeDefinitions and StructDefs from annotations."""

import inspect
import typing
from collections.abc import Iterable
from typing import Any

from konik.api.pb.enums_pb2 import VariableType
from konik.api.pb.ids_pb2 import StructDefId
from konik.api.pb.metadata_requests_pb2 import PutStructDefRequest, StructDefCompatibilityType
from konik.api.pb.values_pb2 import InlineArrayDef, InlineMapDef, TypeDefinition
from konik.sdk.errors import TaskSignatureError
from konik.sdk.values.annotations import bare, may_be_none, remarks
from konik.sdk.values.codec.choices import Choice, Enumeration
from konik.sdk.values.codec.classes import RecordShape
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.containers import Array, Dictionary, Untyped, instead_of
from konik.sdk.values.codec.models import RootModelShape
from konik.sdk.values.codec.shape import Dialect, Shape, walk
from konik.sdk.values.codec.wrappers import Converted, unwrapped
from konik.sdk.values.conversion import within_struct
from konik.sdk.values.records import MISSING, STRUCTS, record_of
from konik.sdk.values.schema import has_content, is_masked, require_sendable

LATEST = -1
COMPATIBLE = StructDefCompatibilityType.FULLY_COMPATIBLE_SCHEMA_UPDATES

_PRIMITIVES = {
    "bool": VariableType.BOOL,
    "int": VariableType.INT,
    "float": VariableType.DOUBLE,
    "bytes": VariableType.BYTES,
    "datetime": VariableType.TIMESTAMP,
    "run id": VariableType.WF_RUN_ID,
    "object": VariableType.JSON_OBJ,
    "array": VariableType.JSON_ARR,
    **dict.fromkeys(("text", "choice", "decimal", "uuid", "date", "time", "duration"), VariableType.STR),
}
"""The VariableType of each form of document."""


class _SeveralTypes(TaskSignatureError):
    """The values of an annotation do not share a VariableType."""


def type_definition(annotation: Any) -> TypeDefinition:
    """The TypeDefinition of an annotation. A masked part masks the whole value, unless a StructDef masks that part.

    Raises TaskSignatureError if there is none, or if no value of the type can be sent.
    """
    found = _definition(_carrier(shape_of(annotation, Dialect.VARIABLE), annotation))
    require_sendable(annotation)
    found.masked = masks_whole_value(annotation)
    return found


def task_type(annotation: Any) -> TypeDefinition:
    """Like `type_definition`, for a parameter or the result of a task, which can have several VariableTypes.

    A struct still needs its own, because the cluster masks its fields by that.
    """
    try:
        return type_definition(annotation)
    except _SeveralTypes:
        if structs_in([annotation]):
            raise
    require_sendable(annotation)
    return TypeDefinition(is_any=True, masked=is_masked(annotation))


def masks_whole_value(annotation: Any) -> bool:
    """Whether the type has a mask that no StructDef applies to a single field."""
    kind = bare(annotation)
    kind = typing.get_origin(kind) or kind
    if not isinstance(kind, type) or kind not in STRUCTS:
        return is_masked(annotation)
    fields = [field.type for struct in structs_in([kind]) for field in record_of(struct).fields.values()]
    exposed = [annotation, *(each for each in fields if not remarks(each).masked)]
    return any(
        shape.is_masked for each in exposed for shape in walk(shape_of(each, Dialect.STRUCT), _parts_outside_records)
    )


def _parts_outside_records(shape: Shape) -> Iterable[Shape]:
    return () if isinstance(shape, RecordShape) else shape.parts()


def _carrier(shape: Shape, annotation: Any) -> Shape:
    """The shape that decides the TypeDefinition. The members of a union must agree on it, apart from None."""
    shape = unwrapped(shape)
    if isinstance(shape, Converted):
        is_model = shape.form == "any" and shape.is_selective  # A model with its own serializer writes an object.
        return shape_of(dict, shape.dialect) if is_model else _carrier(shape.carrier, annotation)
    if isinstance(shape, RootModelShape):
        root = _carrier(shape.root, annotation)
        return shape_of(str, shape.dialect) if root.form == "datetime" else root
    if isinstance(shape, Choice) or (isinstance(shape, Enumeration) and shape.is_raw and shape.values):
        return _carrier(shape_of(type(shape.dump(shape.values[0])), shape.dialect), annotation)
    if shape.form == "union":
        members = [_carrier(member, annotation) for member in shape.parts() if unwrapped(member).form != "null"]
        if not members or any(_definition(member) != _definition(members[0]) for member in members):
            raise _SeveralTypes(f"{annotation!r} has no single VariableType; choose one of its types")
        return members[0]
    if shape.form not in _PRIMITIVES:
        kind = _SeveralTypes if type(shape) is Untyped else TaskSignatureError
        raise kind(f"no VariableType for {annotation!r}: {instead_of(shape.kind)}")
    return shape


def _definition(shape: Shape) -> TypeDefinition:
    if isinstance(shape, RecordShape) and shape.is_native:
        return TypeDefinition(struct_def_id=StructDefId(name=STRUCTS[shape.kind], version=LATEST))
    return TypeDefinition(primitive_type=_PRIMITIVES[shape.form])


def struct_definition(kind: type) -> PutStructDefRequest:
    """The request that registers a StructDef. Raises TaskSignatureError for a field that a StructDef cannot hold."""
    request = PutStructDefRequest(name=STRUCTS[kind], description=inspect.getdoc(kind), allowed_updates=COMPATIBLE)
    for field in record_of(kind).fields.values():
        defined = request.struct_def.fields[field.written]
        shape = shape_of(field.type, Dialect.STRUCT)
        defined.field_type.CopyFrom(_within_struct(shape, field.type, f"{kind.__name__}.{field.name}"))
        defined.field_type.masked = remarks(field.type).masked
        defined.is_nullable = may_be_none(field.type)
        default = field.factory() if field.factory is not None else field.default
        if default is not MISSING and default is not None and not has_content(default, field.type):
            defined.default_value.CopyFrom(within_struct(default))
    return request


def _within_struct(declared: Shape, annotation: Any, place: str) -> TypeDefinition:
    """The type of a field. A list, a set or a tuple of any length is an ARRAY there, and a dict is a MAP."""
    shape = _carrier(declared, annotation)
    if isinstance(shape, Array) and shape.item.form != "any":
        return TypeDefinition(inline_array_def=InlineArrayDef(array_type=_within_struct(shape.item, annotation, place)))
    if isinstance(shape, Dictionary) and shape.item.form != "any":
        key, item = (_within_struct(each, annotation, place) for each in shape.parts())
        return TypeDefinition(inline_map_def=InlineMapDef(key_type=key, value_type=item))
    found = _definition(shape)
    if found.HasField("primitive_type") and shape.form in ("object", "array"):
        advice = (
            f"write @struct above {shape.name}, too" if isinstance(shape, RecordShape) else "use list[T] or dict[K, V]"
        )
        raise TaskSignatureError(f"{place} is JSON, which a StructDef cannot hold; {advice}")
    return found


def structs_in(annotations: Iterable[Any]) -> list[type]:
    """The StructDefs that these types need, each after those that it contains."""
    found: dict[type, None] = {}
    seen = set[Shape]()

    def visit(shape: Shape) -> None:
        is_struct = isinstance(shape, RecordShape) and shape.kind in STRUCTS
        if shape not in seen and (is_struct or not isinstance(shape, RecordShape)):
            seen.add(shape)
            for part in shape.parts():
                visit(part)
            if is_struct:
                found[shape.kind] = None

    for annotation in annotations:
        visit(shape_of(annotation, Dialect.VARIABLE))
    return list(found)
