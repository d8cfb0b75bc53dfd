"""Validates the fields of a StructDef, and their compatibility with the previous version."""

from konik.api.pb.enums_pb2 import JSON_ARR, JSON_OBJ, VariableType
from konik.api.pb.metadata_requests_pb2 import StructDefCompatibilityType
from konik.api.pb.values_pb2 import InlineStructDef, StructFieldDef, TypeDefinition
from konik.statemachine.values.conform import conform
from konik.statemachine.values.errors import EvaluationError, InvalidValue
from konik.statemachine.values.struct_defs import StructDefs, is_required
from konik.statemachine.values.types import normalise_type, primitive_of
from konik.statemachine.values.value import is_null
from konik.statemachine.values.walk import walk


def check_names(schema: InlineStructDef) -> None:
    """Requires camelCase field names, which each language can map to its own style. Raises InvalidValue."""
    for name in sorted(schema.fields):
        reason = _name_problem(name)
        if reason is not None:
            raise InvalidValue(f"StructDef field name '{name}' invalid: {reason}")


def _name_problem(name: str) -> str | None:
    if not name[:1].isalpha():
        return "first character must be a letter"
    if name[0].isupper():
        return "first letter must be lowercase"
    if "_" in name:
        return "cannot include underscores, must follow camelCase"
    if not (name.isascii() and name.isalnum()):
        return "cannot include special characters, must be alphanumeric"
    return None


def settle_fields(schema: InlineStructDef, struct_defs: StructDefs) -> None:
    """Converts each default to its field's type. Raises InvalidValue for an invalid field."""
    for name in sorted(schema.fields):
        try:
            _refuse_json(schema.fields[name].field_type)
            _convert_default(schema.fields[name], struct_defs)
        except InvalidValue as error:
            raise InvalidValue(f"StructDef field '{name}' invalid: {error}") from error


def _refuse_json(of: TypeDefinition) -> None:
    for _, part in walk(normalise_type(of), ""):
        if isinstance(part, TypeDefinition) and primitive_of(part) in (JSON_OBJ, JSON_ARR):
            name = VariableType.Name(part.primitive_type)
            raise InvalidValue(f"Forbidden JSON type: {name}. Use another StructDef, a native array or a native map")


def _convert_default(field: StructFieldDef, struct_defs: StructDefs) -> None:
    if not field.HasField("default_value"):
        return
    if is_null(field.default_value) and not field.is_nullable:
        raise InvalidValue("Non-nullable field cannot have a null default value")
    try:
        field.default_value.CopyFrom(conform(field.default_value, field.field_type, struct_defs))
    except EvaluationError as error:
        raise InvalidValue(f"StructFieldDef validation failed: {error}") from error


def incompatible_fields(new: InlineStructDef, old: InlineStructDef, allowed: StructDefCompatibilityType) -> list[str]:
    """Returns the fields that prevent `new` from replacing `old`, in the order that clients expect."""
    match allowed:
        case StructDefCompatibilityType.NO_SCHEMA_UPDATES:
            names = _changed_fields(new, old)
        case StructDefCompatibilityType.FULLY_COMPATIBLE_SCHEMA_UPDATES:
            names = _broken_fields(new, old)
        case _:
            names = []  # a compatibility mode from a newer contract
    return sorted(names, key=_java_bucket)


def _changed_fields(new: InlineStructDef, old: InlineStructDef) -> list[str]:
    """Returns new and changed fields. Removed ones are ignored, so workers with fewer fields can register."""
    return [
        name for name in sorted(new.fields) if name not in old.fields or _differ(new.fields[name], old.fields[name])
    ]


def _differ(one: StructFieldDef, other: StructFieldDef) -> bool:
    """Compares two fields, ignoring their descriptions."""
    return (
        one.field_type != other.field_type
        or one.is_nullable != other.is_nullable
        or one.HasField("default_value") != other.HasField("default_value")
        or one.default_value != other.default_value
    )


def _broken_fields(new: InlineStructDef, old: InlineStructDef) -> list[str]:
    """Returns the fields that only one schema requires, or that both require with different types."""
    required = {name for schema in (new, old) for name in schema.fields if is_required(schema.fields[name])}
    return [name for name in sorted(required) if _is_broken(new.fields.get(name), old.fields.get(name))]


def _is_broken(new: StructFieldDef | None, old: StructFieldDef | None) -> bool:
    # One schema requires the field, so it breaks if the other lacks it or makes it optional.
    if new is None or old is None or not is_required(new) or not is_required(old):
        return True
    return new.field_type != old.field_type


def _java_bucket(name: str) -> int:
    """Returns the name's bucket in a Java HashSet of at most 12 strings.

    LittleHorse lists fields in that order, and its clients compare whole error messages.
    """
    hash = 0
    units = name.encode("utf-16-be")
    for unit in zip(units[::2], units[1::2], strict=True):
        hash = (31 * hash + int.from_bytes(unit, "big")) & 0xFFFF_FFFF
    return (hash ^ (hash >> 16)) & 15
