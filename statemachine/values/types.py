"""The relations between types: equality, and which type can be used where another is declared.

The two must not be confused. *Equality* is strict and includes masking. *Compatibility* says whether a value can be
assigned without a cast, and ignores masking.
"""

from collections.abc import Iterable
from typing import Final

from konik.api.pb.enums_pb2 import (
    BOOL,
    BYTES,
    DOUBLE,
    INT,
    JSON_ARR,
    JSON_OBJ,
    STR,
    TIMESTAMP,
    WF_RUN_ID,
    VariableType,
)
from konik.api.pb.expressions_pb2 import VariableDef
from konik.api.pb.values_pb2 import InlineArrayDef, InlineMapDef, TypeDefinition, VariableValue
from konik.statemachine.values.errors import InvalidValue
from konik.statemachine.values.value import KIND_OF_CASE, enum_name, is_null, kind

PRIMITIVES: Final = (INT, DOUBLE, STR, BOOL, BYTES, WF_RUN_ID, TIMESTAMP, JSON_OBJ, JSON_ARR)
CASTABLE: Final = frozenset({STR, INT, DOUBLE, BOOL, BYTES, WF_RUN_ID})
"""The types that convert to STR implicitly."""
LEAF: Final = frozenset({STR, INT, DOUBLE, BOOL, WF_RUN_ID, TIMESTAMP})
"""The types that can be appended to a string, searched for in a list, or used as a key."""

ASSIGNABLE: Final[dict[VariableType, frozenset[VariableType]]] = {
    **{target: frozenset({target}) for target in PRIMITIVES},
    DOUBLE: frozenset({DOUBLE, INT}),
    STR: CASTABLE,
}
"""For each target type, the source types that need no cast."""

CAST_ONLY: Final[dict[VariableType, frozenset[VariableType]]] = {
    **{target: frozenset() for target in PRIMITIVES},
    INT: frozenset({DOUBLE, STR}),
    DOUBLE: frozenset({STR}),
    BOOL: frozenset({STR}),
    BYTES: frozenset({STR}),
    WF_RUN_ID: frozenset({STR}),
}
"""For each target type, the further source types that an explicit cast allows."""


def primitive(of: VariableType) -> TypeDefinition:
    """Returns the unmasked type. The result is shared and must not be changed."""
    return _PRIMITIVE[of]


_PRIMITIVE: Final[dict[VariableType, TypeDefinition]] = {of: TypeDefinition(primitive_type=of) for of in PRIMITIVES}


def normalise_type(given: TypeDefinition) -> TypeDefinition:
    """Returns a copy with explicit types: an unset type means JSON_OBJ, also inside an array or a map.

    Nested types must already be normalised. Raises InvalidValue for an unknown primitive type, for an invalid key type,
    and for an anonymous struct, which has no name to be registered or compared under.
    """
    made = TypeDefinition()
    made.CopyFrom(given)
    match given.WhichOneof("defined_type"):
        case None if not given.is_any:
            made.primitive_type = JSON_OBJ
        case "inline_struct_def":
            raise InvalidValue("An inline_struct_def cannot be used as a type; register a StructDef and name it")
        case "primitive_type" if given.primitive_type not in _PRIMITIVE:
            raise InvalidValue(f"Unknown VariableType {int(given.primitive_type)}")
        case "inline_array_def":
            _spell_out(made.inline_array_def, "array_type")
        case "inline_map_def":
            _spell_out(made.inline_map_def, "key_type")
            _spell_out(made.inline_map_def, "value_type")
            if primitive_of(made.inline_map_def.key_type) not in LEAF:
                leaves = ", ".join(sorted(VariableType.Name(of) for of in LEAF))
                key = text(made.inline_map_def.key_type)
                raise InvalidValue(f"{text(made)} has invalid Map key type: {key}; keys are {leaves}")
    return made


def _spell_out(holder: InlineArrayDef | InlineMapDef, part: str) -> None:
    if not holder.HasField(part):
        getattr(holder, part).primitive_type = JSON_OBJ


def normalise(given: VariableDef) -> VariableDef:
    """Returns a copy that uses only `type_def`. The deprecated `type` and `masked_value` win if `type` is set."""
    made = VariableDef()
    made.CopyFrom(given)
    if given.HasField("type"):
        made.type_def.Clear()
        made.type_def.primitive_type = given.type
        made.type_def.masked = given.masked_value
    made.type_def.CopyFrom(normalise_type(made.type_def))
    made.ClearField("type")
    made.ClearField("masked_value")
    return made


def type_of(value: VariableValue) -> TypeDefinition | None:
    """Returns a value's own type, which is shared. None for NULL, which belongs to every type.

    An untyped array or map takes the types of its first item or entry, if it has one.
    """
    of = kind(value)
    if of is not None:
        return _PRIMITIVE[of]
    match value.WhichOneof("value"):
        case None:
            return None
        case "struct":
            return TypeDefinition(struct_def_id=value.struct.struct_def_id)
        case "array":
            return own_type(value) or array_of(_first_type(value.array.items))
        case _:
            keys = _first_type(entry.key for entry in value.map.entries)
            values = _first_type(entry.value for entry in value.map.entries)
            return own_type(value) or map_of(keys, values)


def own_type(value: VariableValue) -> TypeDefinition | None:
    """Returns the type of an array or map that declares its element types, and None for all other values.

    Its contents have those types, which was checked when it was ingested or built.
    """
    if value.array.HasField("element_type"):
        return array_of(value.array.element_type)
    if value.map.HasField("map_type"):
        return TypeDefinition(inline_map_def=value.map.map_type)
    return None


def array_of(item: TypeDefinition | None) -> TypeDefinition:
    """Returns the type of arrays with that item type. None leaves the item type open."""
    return TypeDefinition(inline_array_def=InlineArrayDef(array_type=item))


def map_of(key: TypeDefinition | None, value: TypeDefinition | None) -> TypeDefinition:
    """Returns the type of maps with those key and value types. None leaves a type open."""
    return TypeDefinition(inline_map_def=InlineMapDef(key_type=key, value_type=value))


def _first_type(values: Iterable[VariableValue]) -> TypeDefinition | None:
    return next((type_of(value) for value in values if not is_null(value)), None)


def primitive_of(declared: TypeDefinition) -> VariableType | None:
    """Returns the primitive type, or None for a struct, array or map."""
    return declared.primitive_type if declared.HasField("primitive_type") else None


def belongs(value: VariableValue, declared: TypeDefinition) -> bool:
    """Returns whether the value has exactly that primitive type. This is the usual case, and needs no conversion."""
    of = KIND_OF_CASE.get(value.WhichOneof("value") or "")
    # An unset `primitive_type` reads as JSON_OBJ.
    return of == declared.primitive_type and (of != JSON_OBJ or declared.HasField("primitive_type"))


def equal(a: TypeDefinition, b: TypeDefinition) -> bool:
    """Whether two normalised types are the same, masking included."""
    return a == b


def alike(a: TypeDefinition, b: TypeDefinition) -> bool:
    """Returns whether two types are equal, ignoring masking. An open element type matches every type."""
    if is_open(a) or is_open(b):
        return True
    if primitive_of(a) is not None or primitive_of(b) is not None:
        return primitive_of(a) == primitive_of(b)
    match a.WhichOneof("defined_type"), b.WhichOneof("defined_type"):
        case "struct_def_id", "struct_def_id":
            return a.struct_def_id == b.struct_def_id
        case "inline_array_def", "inline_array_def":
            return _parts_alike(a.inline_array_def, b.inline_array_def, "array_type")
        case "inline_map_def", "inline_map_def":
            return _parts_alike(a.inline_map_def, b.inline_map_def, "key_type", "value_type")
        case _:
            return False


def _parts_alike(a: InlineArrayDef | InlineMapDef, b: InlineArrayDef | InlineMapDef, *parts: str) -> bool:
    return all(alike(getattr(a, part), getattr(b, part)) for part in parts)


def is_open(of: TypeDefinition) -> bool:
    """Returns whether this element type of an array or map is unknown, or this type of a TaskDef `is_any`."""
    return of.WhichOneof("defined_type") is None


def compatible(target: TypeDefinition | None, source: TypeDefinition | None) -> bool:
    """Returns whether `source` can be assigned to `target` without a cast. None is the type of NULL.

    Any version of a struct is compatible, because the value is checked against the target's version on assignment.
    """
    if target is None or source is None:
        return True
    wanted, given = primitive_of(target), primitive_of(source)
    if wanted is not None and given is not None:
        return given in ASSIGNABLE.get(wanted, ())
    if target.HasField("struct_def_id") and source.HasField("struct_def_id"):
        return target.struct_def_id.name == source.struct_def_id.name
    return alike(target, source)


def castable(target: TypeDefinition, source: TypeDefinition | None) -> bool:
    """Whether an explicit cast may turn `source` into `target`."""
    if source is None or compatible(target, source):
        return True
    wanted, given = primitive_of(target), primitive_of(source)
    return wanted is not None and given is not None and given in CAST_ONLY.get(wanted, ())


def text(of: TypeDefinition) -> str:
    """The type as error messages write it, for instance `INT`, `STR MASKED`, `Struct<car,v0>` or `Map<STR, INT>`."""
    shown = _text(of)
    return f"{shown} MASKED" if of.masked else shown


def _text(of: TypeDefinition) -> str:
    match of.WhichOneof("defined_type"):
        case None:
            return "ANY" if of.is_any else "NULL"
        case "struct_def_id":
            return f"Struct<{of.struct_def_id.name},v{of.struct_def_id.version}>"
        case "inline_array_def":
            return f"Array<{text(of.inline_array_def.array_type)}>"
        case "inline_map_def":
            return f"Map<{text(of.inline_map_def.key_type)}, {text(of.inline_map_def.value_type)}>"
        case _:
            return enum_name(VariableType, of.primitive_type)
