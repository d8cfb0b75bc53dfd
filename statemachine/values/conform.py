"""Converts a value to a declared type, where that needs no cast.

The contents of arrays, maps and structs are converted recursively. The result carries its type: a struct has its
StructDef's version and its masked fields, and an array or map has its element types.
"""

from konik.api.pb.values_pb2 import Array, InlineMapDef, Map, Struct, TypeDefinition, VariableValue
from konik.statemachine.values import types, work
from konik.statemachine.values.casts import coerce
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.struct_defs import StructDefs, name_of, required
from konik.statemachine.values.value import identity, is_null, kind, kind_name, parts, with_tags_of


def conform(value: VariableValue, declared: TypeDefinition, struct_defs: StructDefs) -> VariableValue:
    """Converts the value to the type `declared`. NULL belongs to every type.

    Raises EvaluationError if it does not fit. The message names both types and the path inside the value.
    """
    if types.belongs(value, declared) or is_null(value) or types.is_open(declared):
        return value
    match declared.WhichOneof("defined_type"), value.WhichOneof("value"):
        case "inline_array_def", "array":
            array = _array(value.array, declared.inline_array_def.array_type, struct_defs)
            return with_tags_of(value, VariableValue(array=array))
        case "inline_map_def", "map":
            return with_tags_of(value, VariableValue(map=_map(value.map, declared.inline_map_def, struct_defs)))
        case "struct_def_id", "struct" if value.struct.struct_def_id.name == declared.struct_def_id.name:
            return with_tags_of(value, VariableValue(struct=_struct(value.struct, declared, struct_defs)))
    if kind(value) is None or not types.compatible(declared, types.type_of(value)):
        raise _mismatch(value, declared)
    return coerce(value, declared)


def assign(value: VariableValue, target: TypeDefinition | None, struct_defs: StructDefs) -> VariableValue:
    """Converts a value for assignment to the type `target`. None stands for the type of NULL.

    Between primitives it allows more than `conform`, because their static types can be unknown. A typed array or map
    must have the target's element types. Raises EvaluationError if the types are incompatible.
    """
    if target is None or types.belongs(value, target):
        return value
    if kind(value) is not None and types.primitive_of(target) is not None:
        return coerce(value, target)
    own = types.own_type(value)
    if own is not None:
        own.masked = target.masked
        if own == target:
            return value
        if not types.compatible(target, own):
            raise _mismatch(value, target)
    return conform(value, target, struct_defs)


def flag_masked_fields(value: VariableValue, struct_defs: StructDefs) -> None:
    """Flags the masked fields of each struct in a value that is stored without being converted to a type."""
    if value.HasField("struct") and (struct_def := struct_defs.struct_def(value.struct.struct_def_id)) is not None:
        fields, known = value.struct.struct.fields, struct_def.struct_def.fields
        for name in fields.keys() & known.keys():
            fields[name].masked = known[name].field_type.masked
    for part in parts(value):
        flag_masked_fields(part, struct_defs)


def _mismatch(value: VariableValue, declared: TypeDefinition) -> EvaluationError:
    of = types.type_of(value)
    given = kind_name(value) if of is None else types.text(of)
    return EvaluationError(f"Value of type {given} is not compatible with expected type {types.text(declared)}")


def _array(given: Array, item_type: TypeDefinition, struct_defs: StructDefs) -> Array:
    struct_defs.spend(item_type.ByteSize() + len(given.items) * work.PER_PART)
    made = Array(element_type=item_type)
    for index, item in enumerate(given.items):
        made.items.append(_part(item, item_type, struct_defs, f"item {index}"))
    return made


def _map(given: Map, declared: InlineMapDef, struct_defs: StructDefs) -> Map:
    struct_defs.spend(declared.ByteSize() + 2 * len(given.entries) * work.PER_PART)
    made = Map(map_type=declared)
    keys = set()
    for index, entry in enumerate(given.entries):
        key = _part(entry.key, declared.key_type, struct_defs, f"key {index}")
        value = _part(entry.value, declared.value_type, struct_defs, f"value {index}")
        made.entries.add(key=key, value=value)
        keys.add(identity(key))
    if len(keys) < len(given.entries):
        raise EvaluationError("a key is given twice")
    return made


def _struct(given: Struct, declared: TypeDefinition, struct_defs: StructDefs) -> Struct:
    """Converts a struct's fields. Fields that the StructDef lacks stay unchanged."""
    id = declared.struct_def_id
    struct_def = struct_defs.struct_def(id)
    if struct_def is None:
        raise EvaluationError(f"StructDef {name_of(id)} does not exist.")
    fields, known = given.struct.fields, struct_def.struct_def.fields
    struct_defs.spend((len(known) + len(fields)) * work.PER_PART)
    place = f"Struct incompatible with StructDef {name_of(id)}"
    for name in required(struct_def.struct_def):
        if name not in fields:
            raise EvaluationError(f"{place}: Missing required field {name}")
    made = Struct(struct_def_id=struct_def.id)
    made.struct.CopyFrom(given.struct)
    for name in sorted(fields.keys() & known.keys()):
        if is_null(fields[name].value) and not known[name].is_nullable:
            raise EvaluationError(f"{place}: Field '{name}' is invalid: Field is not nullable but received null value")
        value = _part(fields[name].value, known[name].field_type, struct_defs, f"{place}: Field '{name}' is invalid")
        made.struct.fields[name].value.CopyFrom(value)
        made.struct.fields[name].masked = known[name].field_type.masked
    return made


def _part(value: VariableValue, declared: TypeDefinition, struct_defs: StructDefs, place: str) -> VariableValue:
    try:
        return conform(value, declared, struct_defs)
    except EvaluationError as error:
        raise EvaluationError(f"{place}: {error}") from error
