"""`konik schema --records`: the types of tasks, in the subset of JSON Schema that generators of classes understand.

The schema is for generating code, and not for validation: an optional field has only its other type.
"""

from collections.abc import Iterable, Mapping
from contextlib import suppress
from types import NoneType
from typing import Any, Final

from konik.api.programs.components import DistinctNames, identifier
from konik.api.programs.json_schema import DIALECT, NamedSchemas, Property, Schema, SchemaTooLarge
from konik.api.programs.notes import BLANK, Notes
from konik.sdk.cli.errors import UsageError
from konik.sdk.cli.loader import Loaded, load
from konik.sdk.compiler.translation.module import content_type
from konik.sdk.language.primitives import Failure
from konik.sdk.language.tasks import Task
from konik.sdk.lazy_imports import globals_of
from konik.sdk.registration.job_types import ClassTable
from konik.sdk.registration.tasks import is_stub
from konik.sdk.values.notes import NoteReader
from konik.sdk.workflow_function import WorkflowFunction

_DEFINITIONS: Final = "#/$defs/"
_NULL: Final = {"type": "null"}
_JAVA_TYPES: Final = {"string": "String", "integer": "Long", "number": "Double", "boolean": "Boolean"}
_JAVA_FORMATS: Final = {
    "decimal-string": "java.math.BigDecimal",
    "date-time": "java.time.Instant",
    "uuid": "java.util.UUID",
}
"""The only formats that are kept. For others, a generator picks a class whose JSON differs, such as Go's Duration."""


def records_in(where: str) -> Schema:
    """Describes the named task, or else all declared tasks that the file has or calls. Raises UsageError."""
    loaded = load(where)
    called = (task for each in loaded.served(WorkflowFunction) for task in each.compiled.tasks)
    if not (tasks := loaded.own(Task) if loaded.name else list(filter(is_stub, [*loaded.globals(Task), *called]))):
        raise UsageError(f"{where} has no declared task; write a function with @task above it, and `...` as its body")
    try:
        described = _described(tasks, _contents(loaded, tasks))
    except SchemaTooLarge as error:
        raise UsageError(f"{where} cannot be described: {error}. Name one task") from None
    definitions = described.get("$defs", {})
    subset = _Subset(definitions)
    # jsonschema2pojo generates only what the root refers to.
    values = described["properties"]["input"]["properties"]
    properties = {name: subset.of(each) for name, each in values.items() if "$ref" not in each}
    return {
        "$schema": DIALECT,
        "type": "object",
        "properties": {name: {"$ref": _DEFINITIONS + name} for name in subset.names.values()} | properties,
        "$defs": {subset.names[name]: subset.of(each) for name, each in definitions.items()},
    }


def _contents(loaded: Loaded, tasks: Iterable[Task[Any]]) -> dict[str, Any]:
    """Returns the content types of the business errors that the file and the tasks' modules define or import."""
    near = [each for task in tasks for each in globals_of(task.function).values()]
    found, names = dict[str, Any](), DistinctNames()
    for kind in dict.fromkeys(each for each in loaded.globals(type) + near if issubclass(type(each), type)):
        with suppress(NameError):  # No workflow can read such a content either.
            if issubclass(kind, Failure):
                found[f"{names.take(kind.__name__)}-content"] = content_type(kind)
    return found


def _described(tasks: Iterable[Task[Any]], contents: dict[str, Any]) -> Schema:
    """The tasks share one table of classes, so that each record has one definition."""
    table, values = ClassTable(), dict[str, Property]()
    reader, annotations = NoteReader(table.class_id), dict[str, Any]()
    for task in tasks:
        annotations |= {f"{task.name}-{each.name}": each.annotation for each in task.parameters if not each.is_context}
        annotations[f"{task.name}-return"] = task.returns
    for name, each in (annotations | contents).items():
        if each not in (None, NoneType):
            values[f"{name}-value"] = Property(table.describe(each), reader.read(each), False)
    notes = Notes(records={id: reader.records.get(kind, BLANK) for kind, id in table.ids.items()})
    schemas = NamedSchemas({"classes": table.entries}, notes)
    return schemas.of_call(lambda: schemas.of_variables(values), dict)


class _Subset:
    """Rewrites schemas. What the subset cannot express gets a wider type, so that no generated class drops data."""

    def __init__(self, definitions: Mapping[str, Schema]) -> None:
        self._definitions, names = definitions, DistinctNames()
        self.names = {key: names.take(identifier(key)) for key in definitions}
        """For each definition, a name that generators keep as that of its class."""

    def of(self, schema: Schema) -> Schema:
        return self._type(schema) | ({"description": schema["description"]} if "description" in schema else {})

    def _type(self, schema: Schema) -> Schema:
        match schema:
            case {"$ref": reference}:
                return {"$ref": _DEFINITIONS + self.names[reference.removeprefix(_DEFINITIONS)]}
            case {"properties": fields, "required": required}:
                return {
                    "type": "object",
                    "properties": {key: self.of(_without_null(each)) for key, each in fields.items()},
                    "required": [key for key in required if _NULL not in fields[key].get("anyOf", ())],
                }
            case {"additionalProperties": item}:
                # Without that keyword, jsonschema2pojo makes an empty class of a map.
                return {"type": "object", "additionalProperties": self.of(item), "existingJavaType": self._java(schema)}
            case {"type": "array"}:
                return {"type": "array", "items": self.of(schema.get("items", {}))}
            case {"type": "string", "enum": members}:  # Gson would write an enum of numbers as strings.
                return {"type": "string", "enum": members}
            case {"type": "string", "format": format} if format in _JAVA_FORMATS:
                return {"type": "string", "format": format}
            case {"type": kind} if kind in _JAVA_TYPES:
                return {"type": kind}
            case _:
                return {}

    def _java(self, schema: Schema) -> str:
        match schema:
            case {"$ref": reference} if "properties" in self._definitions[key := reference.removeprefix(_DEFINITIONS)]:
                return self.names[key]
            case {"additionalProperties": item}:
                return f"java.util.Map<String, {self._java(item)}>"
            case {"items": item}:
                return f"java.util.List<{self._java(item)}>"
            case _:
                return _JAVA_FORMATS.get(schema.get("format", "")) or _JAVA_TYPES.get(schema.get("type", ""), "Object")


def _without_null(schema: Schema) -> Schema:
    present: list[Schema] = [each for each in schema.get("anyOf", ()) if each != _NULL]
    return present[0] | {key: each for key, each in schema.items() if key != "anyOf"} if len(present) == 1 else schema
