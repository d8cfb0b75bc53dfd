"""Finds the keys of a declared task's result that the workflow neither reads nor passes on.

For `return look_up(customer).city`, `zip_code` is one, so a worker's `zipCode` is only an unknown key. The analysis
follows annotations, and a value of an unknown type may be of any class. All TypedDicts count as the class `dict`.

A field counts as read if the workflow names it, or prints, compares, returns or sends its record. So does every field
of a job's result or of a named tuple, and one that decides between the classes of a union.
"""

from collections.abc import Iterator, Mapping
from typing import Final

from konik.api.programs import tree, walker
from konik.sdk.compiler.checks.sent_values import Values
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.compiler.translation.uses import COMPARISON, Operation, classes_in
from konik.sdk.compiler.types import Annotation, class_of, is_exception_class
from konik.sdk.values.records import is_record
from konik.sdk.values.type_json import ModuleTypes
from konik.sdk.values.type_tree import DictOf, Field, RecordRef, Type, TypedDictOf, members_of, walk

_Read = tuple[type, str | None]
"""A class with the name of a field, or with None for all its fields."""

_READS_ALL: Final = COMPARISON | Operation.TEXT | Operation.DUMP | Operation.JSON_DUMP


def unread_keys(results: Mapping[str, list[tree.Json]], to: Translator) -> dict[str, list[str]]:
    """Takes the types that each task reports, and returns its keys."""
    reads = set(_reads(values := Values(to), to))
    return {name: _unread(described, reads, values.types, to) for name, described in results.items()}


def _unread(described: list[tree.Json], reads: set[_Read], types: ModuleTypes, to: Translator) -> list[str]:
    """Lists only keys that a value may lack. A key that is read in one class of these types counts as read in all."""
    parts, read, optional = _parts(described, types), set[str](), set[str]()
    fields = [(kind, field) for kind, id in _records(parts, to) for field in types.classes[id].fields]
    for part in (each for each in parts if isinstance(each, TypedDictOf)):
        fields += ((dict, Field(key, item, key not in part.required)) for key, item in part.fields.items())
    for kind, field in fields:
        names = (field.python_name, None)
        if issubclass(kind, tuple) or any((base, name) in reads for base in kind.__mro__ for name in names):
            read.add(field.name)
        elif field.has_default or any(each in ("none", "any") for each in members_of(field.type)):
            optional.add(field.name)
    return sorted(optional - read)


def _parts(described: list[tree.Json], types: ModuleTypes) -> list[Type]:
    """Returns the types at any depth, also those in fields, in subclasses and in the arguments of generic classes."""
    found, seen = list(walk(*map(types.parse, described))), set[str]()
    for part in (each for each in found if isinstance(each, RecordRef)):
        found += walk(*part.field_types.values(), *map(RecordRef, part.subclasses.values()))
        found += () if part.id in seen else walk(*types.classes[part.id].types)
        seen.add(part.id)
    return found


def _records(parts: list[Type], to: Translator) -> list[tuple[type, str]]:
    ids = {each.id for each in parts if isinstance(each, RecordRef)}
    return [(kind, id) for kind, id in to.module.class_ids.items() if id in ids]


def _reads(values: Values, to: Translator) -> Iterator[_Read]:
    yield from ((kind if is_record(kind := class_of(use.owner)) else object, use.name) for use in to.members)
    for use in (each for each in to.uses if each.operation in _READS_ALL):
        yield from _whole(*(each for each in use.types if not is_exception_class(class_of(each))))
    for record in values.types.classes.values():  # A constructor can take a dict's keys as its fields.
        yield from ((dict, name) for field in record.fields for name in (field.name, field.python_name))
    type_of = values.type_of
    for node in walker.walk([each.body for each in to.threads] + [each.body for each in to.module.functions.values()]):
        match node:
            case (
                tree.Item(of, key)
                | tree.MethodCall(of, "get" | "pop" | "setdefault", [key, *_])
                | tree.Compare("in" | "not in", key, of)
            ) if _may_be_dict(type_of(of)) and type(key) is not int:
                yield dict, key if isinstance(key, str) else None
            case tree.Star(of) | tree.MethodCall(of, "items" | "values" | "popitem") if _may_be_dict(type_of(of)):
                yield dict, None
            case (
                tree.BuiltInCall("dataclasses.asdict" | "dataclasses.astuple" | "json.dumps", given)
                | tree.NewException(_, given)
                | tree.InitializeException(_, given)
            ):
                yield from _whole(*(type_of(each) for each in given if not isinstance(each, tree.FString)))
            case _:
                pass
    for argument in (each for step in values.steps for each in step.arguments):
        parts = _parts([argument.type], values.types)
        yield from ((kind, None) for kind, _ in _records(parts, to))
        yield from ((dict, None) for each in parts if isinstance(each, DictOf | TypedDictOf))
        yield from (read for read in _whole(type_of(argument.code)) if read[0] is not object or "any" in parts)


def _whole(*annotations: Annotation) -> Iterator[_Read]:
    return ((kind, None) for each in annotations for kind in classes_in(each, Operation.DUMP))


def _may_be_dict(annotation: Annotation) -> bool:
    return issubclass(class_of(annotation) or dict, Mapping)
