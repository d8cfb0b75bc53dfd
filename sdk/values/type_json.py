"""Parses the stored forms of a type into the tree of `type_tree.py`, and writes the tree back.

A WfSpec's module and programs have the grammar in `statemachine/programs/codec/linker.py`. The shapes of `codec/` write
it, and `ModuleTypes` reads it.

A task's signature and a workflow's contract have *descriptions*. Their grammar has these in place of "enum", "literal"
and "recursive", and a "record" has no options:

    ["choice", name, [document...], Members?]   a Literal, or with `Members` an enum
    ["opaque", markers, content]                a `Stored` or `Sealed` type
    ["opaque", name]                            an enum with `_missing_`, as release 0.2.0 described it
    ["back"]                                    an enclosing type, inside a recursive one

Fingerprints are computed from the JSON of descriptions, so even the order of its keys must never change.
"""

import json
from collections.abc import Callable, Mapping
from dataclasses import asdict, fields
from functools import cached_property
from typing import Any, Final, assert_never

from konik.sdk.values.codec.shape import TypeJson
from konik.sdk.values.markers import MARKINGS
from konik.sdk.values.narrowing import is_list
from konik.sdk.values.type_tree import (
    UNKNOWN,
    ArrayOf,
    Back,
    Checked,
    Classes,
    CounterOf,
    DictOf,
    EnumOf,
    Field,
    LiteralOf,
    Marked,
    Members,
    OneOf,
    Opaque,
    Record,
    RecordRef,
    Recursive,
    TupleOf,
    Type,
    TypedDictOf,
    UnionOf,
    Unrecognized,
    parts_of,
)

_MARKINGS_BY_TITLE: Final = {each.title: each for each in MARKINGS.values()}


class ModuleTypes:
    """Parses the types of one module, given its class table."""

    def __init__(self, table: Mapping[str, Any]) -> None:
        self._table = table

    @cached_property
    def classes(self) -> Classes:
        """The classes that have fields. Enums are part of the types that use them."""
        return {id: self._record(entry) for id, entry in self._table.items() if "fields" in entry}

    def parse(self, stored: TypeJson) -> Type:
        match stored:
            case ["record", id, options]:
                types = {name: self.parse(each) for name, each in options.get("fields", {}).items()}
                return RecordRef(id, types, options.get("subclasses", {}))
            case ["enum", id] if id in self._table:
                entry = self._table[id]
                has_hook = entry.get("missing_hook", False)
                return EnumOf(entry["name"], entry["members"], entry["mixin"], entry["flag"], has_hook)
            case ["literal", base, values]:
                return LiteralOf(self.parse(base), values)
            case ["opaque", str(name), ["typeddict", _, [str(key)]]] if key in MARKINGS:
                # The module has only the name of the content, as in "Sealed[Card]".
                return Marked(MARKINGS[key], Opaque(name.partition("[")[2].removesuffix("]")))
            case ["recursive", number, inner]:
                return Recursive(number, self.parse(inner))
            case ["back", number]:
                return Back(number)
            case _:
                return _parse_shared(stored, self.parse)

    def _record(self, entry: Mapping[str, Any]) -> Record:
        library = entry.get("library")
        return Record(
            form="array" if library == "namedtuple" else "root" if entry.get("root") else "object",
            tag=entry.get("tag", {}),
            fields=tuple(map(self._field, entry["fields"])),
            name=entry["name"],
            struct=entry.get("struct"),
            library=library,
            computed=entry.get("computed", ()),
            keeps_extra=entry.get("keeps_extra", False),
            has_aliases=any("aliases" in each for each in entry["fields"]),
        )

    def _field(self, entry: Mapping[str, Any]) -> Field:
        name, has_default = entry["name"], "default" in entry or "factory" in entry
        return Field(entry.get("key", name), self.parse(entry.get("type", UNKNOWN)), has_default, attribute=name)


def parse_type(stored: TypeJson) -> Type:
    """Parses a description."""
    match stored:
        case ["choice", name, values]:
            return OneOf(name, values)
        case ["choice", name, values, details, *_]:  # A later release may store more details.
            return OneOf(name, values, Members(*(details[each.name] for each in fields(Members))))
        case ["opaque", title, content] if title in _MARKINGS_BY_TITLE:
            return Marked(_MARKINGS_BY_TITLE[title], parse_type(content))
        case ["opaque", name]:
            return Opaque(name)
        case ["back"]:
            return Back()
        case _:
            return _parse_shared(stored, parse_type)


def _parse_shared(stored: TypeJson, parse: Callable[[TypeJson], Type]) -> Type:
    """Parses the kinds that both grammars have."""
    match stored:
        case str():
            return stored
        case ["list" | "set" | "frozenset" | "vartuple" as kind, item]:
            return ArrayOf(kind, parse(item))
        case ["tuple", *items]:
            return TupleOf(tuple(map(parse, items)))
        case ["dict", key, item]:
            return DictOf(parse(key), parse(item))
        case ["counter", key]:
            return CounterOf(parse(key))
        case ["typeddict", types, required]:
            return TypedDictOf({key: parse(each) for key, each in types.items()}, required)
        case ["union", *members]:
            return UnionOf(tuple(map(parse, members)))
        case ["checked", inner, checks]:
            bounds = {name: check[1] for name, check in checks.items()}
            return Checked(parse(inner), bounds, {name: parse(check[0]) for name, check in checks.items()})
        case ["record", id]:
            return RecordRef(id)
        case ["opaque", name, carrier]:
            return Opaque(name, parse(carrier))
        case [kind, *parts]:
            return Unrecognized(str(kind), tuple(map(parse, parts)), stored)
        case _:
            return Unrecognized(str(stored), (), stored)


def record_id(part: Any) -> str | None:
    """Returns the id of the class if this part of a stored type is a record."""
    match part:
        case ["record", str(id), *_]:
            return id
        case _:
            return None


def parse_field(stored: Mapping[str, Any]) -> Field:
    type = parse_type(stored["type"])
    details = map(stored.get, ("attribute", "constraints", "is_optional"))
    return Field(stored["name"], type, stored["has_default"], *details)


def parse_classes(stored: Mapping[str, Any]) -> Classes:
    return {
        id: Record(
            each["form"], each["tag"], tuple(map(parse_field, each["fields"])), each.get("name"), each.get("subclasses")
        )
        for id, each in stored.items()
    }


def type_json(type: Type) -> TypeJson:
    """Writes a description. It is the inverse of `parse_type`."""
    parts = [type_json(each) for each in parts_of(type)]
    match type:
        case str():
            return type
        case ArrayOf(kind):
            return [kind, *parts]
        case TupleOf():
            return ["tuple", *parts]
        case DictOf():
            return ["dict", *parts]
        case CounterOf():
            return ["counter", *parts]
        case TypedDictOf(types, required):
            return ["typeddict", dict(zip(types, parts, strict=True)), required]
        case UnionOf():
            return ["union", *parts]
        case Checked(_, bounds, types):
            return ["checked", *parts, {name: [type_json(types[name]), bound] for name, bound in bounds.items()}]
        case OneOf(name, values, members):
            return ["choice", name, values, *([] if members is None else [asdict(members)])]
        case RecordRef(id):
            return ["record", id]
        case Marked(marking):
            return ["opaque", marking.title, *parts]
        case Opaque(name):
            return ["opaque", name, *parts]
        case Back():
            return ["back"]
        case Unrecognized(stored=stored):
            return stored
        case Recursive() | EnumOf() | LiteralOf():
            raise TypeError(f"{type} belongs to a module, and has no description; convert it with ProgramTypes")
        case _:
            assert_never(type)


def field_json(field: Field) -> dict[str, Any]:
    details = _stored(attribute=field.attribute, constraints=field.constraints, is_optional=field.is_optional)
    return {"name": field.name, "type": type_json(field.type), "has_default": field.has_default, **details}


def classes_json(classes: Classes) -> dict[str, Any]:
    return {
        id: {"form": each.form, "tag": each.tag, "fields": list(map(field_json, each.fields))}
        | _stored(name=each.name, subclasses=each.subclasses)
        for id, each in classes.items()
    }


def _stored(**details: object) -> dict[str, Any]:
    return {key: each for key, each in details.items() if each is not None}


def verbatim_text(stored: TypeJson) -> str:
    """Returns a stored type as text. Unlike `type_text` it leaves nothing out, so different types never look equal."""
    if is_list(stored) and stored:
        return f"{verbatim_text(stored[0])}[{', '.join(map(verbatim_text, stored[1:]))}]"
    return stored if isinstance(stored, str) else json.dumps(stored)
