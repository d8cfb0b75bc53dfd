"""Finds, adds and removes the items of arrays and the entries of maps. Each change returns a new value."""

from collections.abc import Callable
from typing import Final

from konik.api.pb.expressions_pb2 import EXTEND, REMOVE_IF_PRESENT, REMOVE_INDEX, REMOVE_KEY, VariableMutationType
from konik.api.pb.values_pb2 import TypeDefinition, VariableValue
from konik.statemachine.limits import VALUE_DEPTH_MAX
from konik.statemachine.values import types
from konik.statemachine.values.casts import coerce, to_int
from konik.statemachine.values.conform import assign
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.struct_defs import StructDefs
from konik.statemachine.values.text import json_text
from konik.statemachine.values.value import identity, is_null, kind_name, require_depth

Operation = Callable[[VariableValue, VariableValue, StructDefs], VariableValue]


def as_key(map: VariableValue, key: VariableValue) -> VariableValue | None:
    """Converts the key to the map's key type. Returns None if the types are incompatible."""
    own = types.own_type(map)
    if own is None:
        return key
    wanted = own.inline_map_def.key_type
    return coerce(key, wanted) if types.compatible(wanted, types.type_of(key)) else None


def entry(map: VariableValue, key: VariableValue) -> VariableValue | None:
    """Returns the map's value for the key, or None."""
    sought = as_key(map, key)
    if sought is None:
        return None
    wanted = identity(sought)
    return next((entry.value for entry in map.map.entries if identity(entry.key) == wanted), None)


def _extend_array(left: VariableValue, right: VariableValue, struct_defs: StructDefs) -> VariableValue:
    """Appends the items of a compatible array, or any other value as one item."""
    of = types.type_of(left)
    assert of is not None
    if right.HasField("array") and types.compatible(of, types.type_of(right)):
        added = list(assign(right, of, struct_defs).array.items)
    else:
        added = [_item(left, right, struct_defs)]
    made = VariableValue(array=left.array)
    made.array.items.extend(added)
    return made


def _remove_items(left: VariableValue, right: VariableValue, struct_defs: StructDefs) -> VariableValue:
    unwanted = identity(_item(left, right, struct_defs))
    made = VariableValue(array=left.array)
    del made.array.items[:]
    made.array.items.extend(item for item in left.array.items if identity(item) != unwanted)
    return made


def _item(array: VariableValue, value: VariableValue, struct_defs: StructDefs) -> VariableValue:
    """Converts the value to the array's item type."""
    if is_null(value):
        raise EvaluationError("NULL cannot be added to an ARRAY or removed from it")
    require_depth(value, VALUE_DEPTH_MAX - 1)
    return assign(value, _item_type(array), struct_defs)


def _item_type(array: VariableValue) -> TypeDefinition | None:
    of = types.type_of(array)
    assert of is not None
    item = of.inline_array_def.array_type
    return None if types.is_open(item) else item


def _remove_item_at(left: VariableValue, right: VariableValue, struct_defs: StructDefs) -> VariableValue:
    index = to_int(right)
    if not 0 <= index < len(left.array.items):
        raise EvaluationError(
            "Index out of bounds: the ARRAY has no such item", with_values=f"Index out of bounds: {index}"
        )
    made = VariableValue(array=left.array)
    del made.array.items[index]
    return made


def _merge(left: VariableValue, right: VariableValue, struct_defs: StructDefs) -> VariableValue:
    """Merges two maps. Existing keys keep their position."""
    if not right.HasField("map"):
        raise EvaluationError(f"Cannot extend MAP with {kind_name(right)}")
    return put(
        left, [(entry.key, entry.value) for entry in assign(right, types.own_type(left), struct_defs).map.entries]
    )


def put(map: VariableValue, entries: list[tuple[VariableValue, VariableValue]]) -> VariableValue:
    """Returns the map with these entries added. A repeated key keeps its first position and gets its last value."""
    merged = {identity(entry.key): (entry.key, entry.value) for entry in map.map.entries}
    for key, value in entries:
        merged[identity(key)] = key, value
    made = VariableValue(map=map.map)
    del made.map.entries[:]
    for key, value in merged.values():
        made.map.entries.add(key=key, value=value)
    return made


def _remove_entry(left: VariableValue, right: VariableValue, struct_defs: StructDefs) -> VariableValue:
    unwanted = identity(right)
    made = VariableValue(map=left.map)
    del made.map.entries[:]
    made.map.entries.extend(entry for entry in left.map.entries if identity(entry.key) != unwanted)
    return made


OPERATIONS: Final[dict[tuple[VariableMutationType, str], Operation]] = {
    (EXTEND, "array"): _extend_array,
    (REMOVE_IF_PRESENT, "array"): _remove_items,
    (REMOVE_INDEX, "array"): _remove_item_at,
    (EXTEND, "map"): _merge,
    (REMOVE_KEY, "map"): _remove_entry,
}
"""The implementations by operation and by the kind of the left operand."""


def items(value: VariableValue) -> list[VariableValue]:
    """Returns the items. Raises EvaluationError if the value is not an array."""
    if value.HasField("json_arr"):
        document = json_text.document(value)
        if isinstance(document, list):
            return [json_text.to_value(item) for item in document]
    if value.HasField("array"):
        return list(value.array.items)
    raise EvaluationError(f"{kind_name(value)} is not a list")
