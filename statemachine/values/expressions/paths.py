"""Reads and changes parts of values: JSON by JSONPath, and structs, arrays, maps and JSON by LHPath.

A change returns a new value. The caller evaluates an LHPath's selectors first: a STR is a field name or a key, and an
INT is an index or a key.
"""

from collections.abc import Callable, Sequence

from konik.api.pb.values_pb2 import TypeDefinition, VariableValue
from konik.statemachine.limits import VALUE_BYTES_MAX
from konik.statemachine.values import containers, types, work
from konik.statemachine.values.conform import assign, conform
from konik.statemachine.values.documents import DocumentScope
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.json_path import access
from konik.statemachine.values.json_path.dialects import Dialect
from konik.statemachine.values.json_path.query import Query
from konik.statemachine.values.json_path.steps import Element, Name, PathStep
from konik.statemachine.values.struct_defs import StructDefs, name_of
from konik.statemachine.values.text import json_text
from konik.statemachine.values.value import NULL, kind_name
from konik.statemachine.values.work import WorkMeter

Selectors = Sequence[VariableValue]

Change = Callable[[VariableValue, TypeDefinition | None], VariableValue]
"""Computes a part's new value from its old value and declared type. Parts of JSON have no declared type."""


def read_json_path(
    value: VariableValue, path: str | Query, scope: DocumentScope, dialect: Dialect = Dialect.LITTLEHORSE
) -> VariableValue:
    """Reads a JSONPath in a JSON value. Raises EvaluationError for other values and for malformed paths."""
    return _as_value(access.read(scope.documents.read(_json(value), scope), path, dialect, scope), scope)


class Draft:
    """A JSON value that is changed in its parsed form, and serialised only when its text is needed.

    Serialising fails for a document that is too large or too deep, and that error belongs to the change that caused it.
    So call `value` after each change, unless `surely_fits`.
    """

    __slots__ = ("_bytes_left", "_document", "_repeats_a_part", "_scope", "_value")

    def __init__(self, value: VariableValue, scope: DocumentScope) -> None:
        self._scope = scope
        self._value: VariableValue | None = value
        self._document: json_text.Json = None
        self._repeats_a_part = False
        self._bytes_left = -1
        """A lower bound of how much the value may grow. It is negative if unknown, as before the first `value`."""

    @property
    def surely_fits(self) -> bool:
        return self._bytes_left >= 0

    def change(self, path: str | Query, change: Change, dialect: Dialect = Dialect.LITTLEHORSE) -> None:
        """Changes the part at the path. Raises EvaluationError if there is none."""
        scope = self._scope
        if self._value is not None:
            scope.spend(work.of_passing(self._value))
            self._document, self._value = scope.documents.take(_json(self._value), scope), None
        new = change(_as_value(access.read(self._document, path, dialect, scope), scope), None)
        scope.spend(work.of_passing(new) + work.of_walking(new))
        content = json_text.from_value(new)
        access.set_path(self._document, path, content, dialect, scope)
        steps = (path if isinstance(path, Query) else access.compile_path(path, dialect)).steps
        self._repeats_a_part = not all(isinstance(step, Name | Element) for step in steps)
        if self.surely_fits:
            self._bytes_left -= VALUE_BYTES_MAX if self._repeats_a_part else _growth(steps, content)

    def value(self) -> VariableValue:
        """Raises EvaluationError if the document is too large or too deep."""
        if self._value is None:
            self._value = value = _as_value(self._document, self._scope)
            self._bytes_left = VALUE_BYTES_MAX - value.ByteSize()
            if not self._repeats_a_part:
                self._scope.documents.keep(value.json_obj or value.json_arr, self._document)
            self._document = None
        return self._value


def _growth(steps: Sequence[PathStep], content: json_text.Json) -> int:
    """Returns an upper bound of the bytes that setting the path adds, or the largest size if the result may not fit."""
    for step in reversed(steps):
        content = {step.name: content} if isinstance(step, Name) else [content]
    try:
        return len(json_text.write(content).encode()) + 2  # The length prefix of the value can grow too.
    except EvaluationError:
        return VALUE_BYTES_MAX


def _as_value(document: json_text.Json, meter: WorkMeter) -> VariableValue:
    """A path can repeat a part many times, so the work does not follow from the size of its input."""
    try:
        value = json_text.to_value(document)
    except EvaluationError:
        meter.spend(work.PER_OVERSIZED_RESULT)
        raise
    meter.spend(work.of_passing(value) + work.of_walking(value))
    return value


def _json(value: VariableValue) -> VariableValue:
    if not is_json(value):
        raise EvaluationError(f"Cannot jsonpath on {kind_name(value)}")
    return value


def is_json(value: VariableValue) -> bool:
    return value.WhichOneof("value") in ("json_obj", "json_arr")


def read_lh_path(value: VariableValue, selectors: Selectors, scope: DocumentScope) -> VariableValue:
    """Reads an LHPath. A missing key of a map or JSON value gives NULL.

    Raises EvaluationError for an invalid field or index, and for a value that has no parts.
    """
    for index, selector in enumerate(selectors):
        if is_json(value):
            return read_json_path(value, as_json_path(selectors[index:]), scope)
        if value.HasField("map"):
            scope.spend(len(value.map.entries) * work.PER_PART)
            found = containers.entry(value, selector)
            if found is None:
                return NULL
            value = found
        else:
            value = _part(value, selector, scope)[0]
    return value


def change_lh_path(value: VariableValue, selectors: Selectors, change: Change, scope: DocumentScope) -> VariableValue:
    """Returns the value with the part at the path changed. The last key of a map or JSON object can be new.

    Raises EvaluationError as `read_lh_path` does, and if the path does not exist.
    """
    if not selectors:
        raise EvaluationError("the path to what is to be changed is empty")
    if is_json(value):
        draft = Draft(value, scope)
        draft.change(as_json_path(selectors), change)
        return draft.value()
    selector, rest = selectors[0], selectors[1:]
    old, declared = _part(value, selector, scope)
    if declared is None:
        raise EvaluationError("what has no declared type cannot be changed in parts")
    new = change_lh_path(old, rest, change, scope) if rest else change(old, declared)
    return _with_part(value, selector, assign(new, declared, scope), scope)


def _part(
    value: VariableValue, selector: VariableValue, struct_defs: StructDefs
) -> tuple[VariableValue, TypeDefinition | None]:
    """Returns a field, item or entry with its declared type."""
    own = types.own_type(value)
    match value.WhichOneof("value"):
        case "struct":
            return _field(value, selector, struct_defs)
        case "array":
            return value.array.items[_index(value, selector)], own and own.inline_array_def.array_type
        case "map":
            return containers.entry(value, selector) or NULL, own and own.inline_map_def.value_type
        case _:
            raise EvaluationError(f"Cannot 'get' on {kind_name(value)}")


def _field(
    struct: VariableValue, selector: VariableValue, struct_defs: StructDefs
) -> tuple[VariableValue, TypeDefinition | None]:
    """Returns a struct's field, or its default if the struct omits it."""
    if not selector.HasField("str"):
        raise EvaluationError(f"a field of a STRUCT has a name, and {kind_name(selector)} is none")
    id, fields = struct.struct.struct_def_id, struct.struct.struct.fields
    struct_def = struct_defs.struct_def(id)
    declared = None if struct_def is None else struct_def.struct_def.fields.get(selector.str)
    if selector.str in fields:
        return fields[selector.str].value, None if declared is None else declared.field_type
    if declared is None:
        raise EvaluationError(f"StructDef {name_of(id)} has no such field")
    return declared.default_value, declared.field_type


def _index(array: VariableValue, selector: VariableValue) -> int:
    if not selector.HasField("int"):
        raise EvaluationError(f"an item of an ARRAY has a number, and {kind_name(selector)} is none")
    if selector.int < 0:
        raise EvaluationError("Array index cannot be negative")
    if selector.int >= len(array.array.items):
        raise EvaluationError(
            "Index out of bounds: the ARRAY has no such item", with_values=f"Index out of bounds: {selector.int}"
        )
    return selector.int


def _with_part(
    value: VariableValue, selector: VariableValue, new: VariableValue, struct_defs: StructDefs
) -> VariableValue:
    """Returns the value with the selected part replaced by `new`."""
    made = VariableValue()
    match value.WhichOneof("value"):
        case "map":
            key = containers.as_key(value, selector)
            if key is None:
                raise EvaluationError(f"{kind_name(selector)} cannot be a key of this MAP")
            return containers.put(value, [(key, new)])
        case "array":
            made.array.CopyFrom(value.array)
            made.array.items[selector.int].CopyFrom(new)
            return made
        case _:
            made.struct.CopyFrom(value.struct)
            made.struct.struct.fields[selector.str].value.CopyFrom(new)
            return conform(made, TypeDefinition(struct_def_id=value.struct.struct_def_id), struct_defs)


def as_json_path(selectors: Selectors) -> Query:
    return access.literal_path(map(_name_or_index, selectors))


def _name_or_index(selector: VariableValue) -> str | int:
    if selector.HasField("int"):
        return selector.int
    if selector.HasField("str"):
        return selector.str
    raise EvaluationError(f"{kind_name(selector)} is neither a name nor a place in JSON")
