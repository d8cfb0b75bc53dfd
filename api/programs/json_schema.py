"""Turns the stored types of a module into JSON Schema 2020-12. `docs/reference/schemas.md` lists the keywords.

A schema describes the plain spelling of each value, and decides nothing: the codec checks values, and also reads other
spellings. `statemachine/programs/codec/linker.py` has the grammar of types.

* An enum or a `Literal`: `enum`, with an enum's names in `x-enum-varnames`. A flag, or an enum with `_missing_`, has
  `examples`.
* `Decimal`, `date`, `time`, `datetime`, `UUID`: a string with the `format` `decimal`, `date`, `time`, `date-time` or
  `uuid`. A `time` needs no offset.
* Their bounds: `formatMinimum`, `formatMaximum`, `formatExclusiveMinimum`, `formatExclusiveMaximum`.
* The digits of a `Decimal`: `x-multiple-of`, `x-decimal-places`, `x-max-digits`.
* `timedelta`: a number with the `format` `seconds`; inside a pydantic or msgspec class, a string with the `format`
  `duration`.
* `EmailStr`: a string with the `format` `email`.
* `Multiline()`, `Var(masked=True)`: `x-multiline`, `x-masked`.
* A field that pydantic reads at another place than it writes: `x-read-at`, with the keys and indexes of that place.
* `Stored()`, `Sealed()`: the envelope, with its key in `x-envelope`, and the schema of its content in `x-content`.
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from enum import Enum, auto
from functools import partial
from typing import Any, Final, NamedTuple, override

from konik.api.programs.notes import BLANK, ITEM, Note, Notes
from konik.api.programs.tree import Json

Schema = dict[str, Any]

DIALECT: Final = "https://json-schema.org/draft/2020-12/schema"

CHARACTERS_MAX: Final = 2_000_000
"""Roughly, for all the schemas of one `Schemas`. Each use of an enum repeats its members."""

_SCALARS: Final[dict[str, Schema]] = {
    "none": {"type": "null"},
    "bool": {"type": "boolean"},
    "int": {"type": "integer", "format": "int64"},
    "float": {"type": "number"},
    "str": {"type": "string"},
    "bytes": {"type": "string", "contentEncoding": "base64"},
    "decimal": {"type": "string", "format": "decimal", "pattern": r"^-?[0-9]+(\.[0-9]+)?([Ee][-+]?[0-9]{1,3})?$"},
    "uuid": {"type": "string", "format": "uuid"},
    "date": {"type": "string", "format": "date"},
    "time": {"type": "string", "format": "time"},
    "datetime": {"type": "string", "format": "date-time"},
    "timedelta": {"type": "number", "format": "seconds"},
    "run_id": {"type": "string"},
}
_TIME: Final = r"^[0-9]{2}:[0-9]{2}:[0-9]{2}(\.[0-9]+)?(Z|[-+][0-9:.]+)?$"
_DURATION: Final = r"^-?P([0-9]+[YMWD])*(T([0-9]+[HM])*([0-9]+(\.[0-9]+)?S)?)?$"
_JSON_TYPES: Final = {str: "string", int: "integer", float: "number", bool: "boolean"}
_ENVELOPES: Final = ("$stored", "$sealed", "$stored+sealed")
_OF_NOTES: Final = ("x-file", "x-fixed", "x-total", "x-buttons", "x-labels", "x-read-at")

_OF_NUMBERS: Final = {
    "gt": "exclusiveMinimum",
    "ge": "minimum",
    "lt": "exclusiveMaximum",
    "le": "maximum",
    "multiple_of": "multipleOf",
}
_OF_FORMATS: Final = {
    "gt": "formatExclusiveMinimum",
    "ge": "formatMinimum",
    "lt": "formatExclusiveMaximum",
    "le": "formatMaximum",
    "multiple_of": "x-multiple-of",
}
"""JSON Schema orders only numbers. The first four are the keywords of ajv-formats."""
_OF_SIZES: Final = {
    ("string", "min_length"): "minLength",
    ("string", "max_length"): "maxLength",
    ("array", "min_length"): "minItems",
    ("array", "max_length"): "maxItems",
    ("object", "min_length"): "minProperties",
    ("object", "max_length"): "maxProperties",
    ("string", "decimal_places"): "x-decimal-places",
    ("string", "max_digits"): "x-max-digits",
}


class SchemaTooLarge(Exception):
    pass


class _Dialect(Enum):
    """As in the codec: the place of a value decides how enums, durations and bytes are written."""

    VARIABLE = auto()
    STRUCT = auto()
    JSON = auto()
    PYDANTIC = auto()
    MSGSPEC = auto()


_LIBRARIES: Final = {"pydantic": _Dialect.PYDANTIC, "msgspec": _Dialect.MSGSPEC}


class _Place(NamedTuple):
    dialect: _Dialect
    enclosing: Mapping[int, Schema] = {}
    """The references to the recursive types around it, by their numbers."""

    @property
    def inner(self) -> _Place:
        return self._replace(dialect=_Dialect.JSON) if self.dialect is _Dialect.VARIABLE else self


_WHOLE: Final = _Place(_Dialect.VARIABLE)


class Property(NamedTuple):
    """An input or a field. `default` has at most one document."""

    type: Json
    note: Note
    is_required: bool
    default: Sequence[Json] = ()


class Schemas:
    """Describes the types of a module that the linker accepts. Each result is self-contained. Raises SchemaTooLarge."""

    def __init__(self, module: Mapping[str, Json], notes: Notes) -> None:
        self._classes, self._notes = notes.classes | module.get("classes", {}), notes
        self._characters = 0
        self._names: dict[str, str] = {}
        self._pending: dict[str, Callable[[], Schema]] = {}
        """The `$defs` of the current schema. They are described last, so a chain of classes needs no recursion."""

    def of_value(self, described: Json, note: Note = BLANK, *, is_json: bool = False) -> Schema:
        """Describes a whole VariableValue, or with `is_json` a part of a JSON document."""
        schema = self._of(described, note, _WHOLE.inner if is_json else _WHOLE)
        if "$ref" in schema:
            schema = self._expanded(schema.pop("$ref").rpartition("/")[2]) | schema
        return self._finished(schema)

    def of_variables(self, properties: Mapping[str, Property]) -> Schema:
        """Describes an object whose members travel as separate VariableValues."""
        return self._finished(self._object(properties, _WHOLE))

    def of_form(self, described: Json) -> Schema | None:
        """Like `of_variables`, for the fields of a record. Returns None for another type."""
        match described:
            case ["record", str(id), *_]:
                return self._finished(self._heading(id) | self._object(self._fields(id, {}), _WHOLE))
        return None

    def _expanded(self, name: str) -> Schema:
        """Takes the only definition out of `$defs`. It returns there if it refers to itself."""
        self._names.clear()
        return self._pending.pop(name)()

    def _finished(self, root: Schema) -> Schema:
        definitions: dict[str, Schema] = {}
        while len(definitions) < len(self._pending):
            definitions |= {name: describe() for name, describe in list(self._pending.items())[len(definitions) :]}
        self._names, self._pending = {}, {}
        return {"$schema": DIALECT} | root | ({"$defs": definitions} if definitions else {})

    def _count(self, *parts: object) -> None:
        self._characters += 20 + len(repr(parts))
        if self._characters > CHARACTERS_MAX:
            raise SchemaTooLarge(f"the schema has more than {CHARACTERS_MAX:,} characters")

    def _reference(self, title: str, identity: object, describe: Callable[[], Schema]) -> Schema:
        self._count(key := repr(identity))
        if key not in self._names:
            name = re.sub(r"\W+", "_", title, flags=re.ASCII).strip("_") or "Type"
            name = self._names[key] = self._numbered(name) if name in self._pending else name
            self._pending[name] = describe
        return {"$ref": f"#/$defs/{self._names[key]}"}

    def _numbered(self, name: str) -> str:
        """Counts only namesakes, so that another class does not change the number."""
        number = 2
        while f"{name}.{number}" in self._pending:
            self._count(number := number + 1)
        return f"{name}.{number}"

    def _of(self, described: Json, note: Note, place: _Place) -> Schema:
        self._count(note.title, note.description, note.pattern, note.checks)
        schema = _constrained(self._plain(described, note, place), note)
        remarks = {"title": note.title, "description": note.description, "x-masked": note.is_masked}
        if isinstance(note.keywords, dict):
            self._count(note.keywords)
            remarks |= {keyword: value for keyword, value in note.keywords.items() if keyword in _OF_NOTES}
        return schema | {keyword: value for keyword, value in remarks.items() if value}

    def _plain(self, described: Json, note: Note, place: _Place) -> Schema:
        match described:
            case "bytes" if place.dialect is _Dialect.PYDANTIC:
                return {"type": "string"}
            case "timedelta" if place.dialect in _LIBRARIES.values():
                return {"type": "string", "format": "duration"}
            case str():
                return dict(_SCALARS.get(described, {}))
            case ["enum", id]:
                return self._enum(id, place)
            case ["literal", ["enum", id], documents]:
                return self._enum(id, place, only=set(map(str, documents)))
            case ["literal", _, documents]:
                return self._choice(documents)
            case ["union", *members]:
                inside = Note(content=note.content, parts=note.parts)
                return {"anyOf": [self._of(each, inside, place) for each in members]}
            case ["checked", inner, checks]:
                self._count(checks)
                return _constrained(self._plain(inner, note, place), Note(checks=checks))
            case ["record", id, *options]:
                return self._record_or_subclass(id, options[0] if options else {}, place)
            case ["opaque", name, carrier]:
                return self._opaque(name, carrier, note, place)
            case ["recursive", number, inner]:
                return self._recursive(number, inner, note, place)
            case ["back", number]:
                return dict(place.enclosing[number])
        return self._collection(described, note, place.inner)

    def _collection(self, described: Json, note: Note, inner: _Place) -> Schema:
        match described:
            case ["list" | "vartuple", item]:
                return {"type": "array", "items": self._of(item, note.part(ITEM), inner)}
            case ["set" | "frozenset", item]:
                return {"type": "array", "items": self._of(item, note.part(ITEM), inner), "uniqueItems": True}
            case ["tuple", *items]:
                return _tuple([self._of(each, note.part(str(index)), inner) for index, each in enumerate(items)])
            case ["dict", key, item]:
                schema = {"type": "object", "additionalProperties": self._of(item, note.part(ITEM), inner)}
                names = {"type": "string", "pattern": "^-?[0-9]+$"} if key == "int" else self._of(key, BLANK, inner)
                return schema | ({"propertyNames": names} if key != "str" and names.get("type") == "string" else {})
            case ["counter", key]:
                return self._collection(["dict", key, "int"], note, inner)
            case ["typeddict", fields, required]:
                return self._object({x: Property(fields[x], note.part(x), x in required) for x in fields}, inner)
        return {}

    def _recursive(self, number: int, inner: Json, note: Note, place: _Place) -> Schema:
        def describe() -> Schema:
            reference = self._recursive(number, inner, note, place)
            return self._plain(inner, note, place.inner._replace(enclosing={**place.enclosing, number: reference}))

        return self._reference("Recursive", (inner, place), describe)

    def _opaque(self, name: str, carrier: Json, note: Note, place: _Place) -> Schema:
        schema = self._plain(carrier, BLANK, place)
        match carrier:
            case ["typeddict", _, [key]] if key in _ENVELOPES:
                schema["x-envelope"] = key
                if note.content is not None:
                    inside = Note(is_multiline=note.is_multiline, parts=note.parts)
                    schema["x-content"] = self._of(note.content, inside, _WHOLE)
        return schema | ({"format": "password", "x-masked": True} if name in ("SecretStr", "SecretBytes") else {})

    def _choice(self, documents: list[Json], keyword: str = "enum") -> Schema:
        self._count(documents)
        kinds = {_JSON_TYPES.get(type(each)) for each in documents}
        return ({"type": kinds.pop()} if len(kinds) == 1 and None not in kinds else {}) | {keyword: documents}

    def _enum(self, id: str, place: _Place, only: set[str] | None = None) -> Schema:
        entry, names = self._classes[id], dict[Json, str]()
        self._count(entry["members"])
        is_raw = place.dialect in _LIBRARIES.values() or (place.dialect is _Dialect.JSON and entry.get("mixin"))
        for name, value in entry["members"].items():
            if only is None or str(value) in only:
                names.setdefault(value if is_raw else str(value), name)  # Any further name is an alias.
        if only is None and (entry.get("flag") or entry.get("missing_hook")):
            return self._choice(list(names), "examples")
        return self._choice(list(names)) | {"x-enum-varnames": list(names.values())}

    def _record_or_subclass(self, id: str, options: Mapping[str, Json], place: _Place) -> Schema:
        choices = [self._record(id, options.get("fields", {}), place, {})]
        choices += [self._record(x, {}, place, {"$class": tag}) for tag, x in options.get("subclasses", {}).items()]
        return {"anyOf": choices} if len(choices) > 1 else choices[0]

    def _record(self, id: str, applied: Mapping[str, Json], outer: _Place, tags: dict[str, Json]) -> Schema:
        entry = self._classes[id]
        is_native = outer.dialect in (_Dialect.VARIABLE, _Dialect.STRUCT)
        dialect = _LIBRARIES.get(entry.get("library"), _Dialect.JSON if is_native else outer.dialect)
        enclosing = outer.enclosing if applied else {}  # Only type arguments can refer to them.
        place = _Place(_Dialect.STRUCT if is_native and "struct" in entry else dialect, enclosing)
        arguments = id, applied, place, tags | entry.get("tag", {})
        return self._reference(entry["name"], arguments, partial(self._definition, *arguments))

    def _definition(self, id: str, applied: Mapping[str, Json], place: _Place, tags: dict[str, Json]) -> Schema:
        schema = self._object(self._fields(id, applied), place)
        fields = list(schema["properties"].values())
        if self._classes[id].get("root"):
            schema = fields[0]
        elif self._classes[id].get("library") == "namedtuple":
            schema = _tuple(fields) | {"minItems": len(schema["required"])}
        else:
            schema["properties"] = {key: {"const": each} for key, each in tags.items()} | schema["properties"]
            schema["required"] = [*tags, *schema["required"]]
        return schema | self._heading(id)

    def _heading(self, id: str) -> Schema:
        self._count(description := self._notes.on_record(id).description)
        return {"title": self._classes[id]["name"]} | ({"description": description} if description else {})

    def _fields(self, id: str, applied: Mapping[str, Json]) -> dict[str, Property]:
        return {
            field.get("key", field["name"]): Property(
                applied.get(field["name"], field.get("type", "any")),
                self._notes.on_record(id).part(field["name"]),
                is_required="default" not in field and "factory" not in field,
                default=[field["default"]] if "default" in field else [],
            )
            for field in self._classes[id].get("fields", ())
        }

    def _object(self, properties: Mapping[str, Property], place: _Place) -> Schema:
        schemas: dict[str, Schema] = {}
        for key, each in properties.items():
            self._count(key, key, each.default)
            schemas[key] = self._property(key, each, place)
        required = [key for key, each in properties.items() if each.is_required]
        return {"type": "object", "properties": schemas, "required": required}

    def _property(self, key: str, of: Property, place: _Place) -> Schema:
        title = re.sub(r"(?<=[a-z0-9])(?=[A-Z])|_", " ", key).strip().capitalize()
        return _with_default({"title": title} | self._of(of.type, of.note, place), of.default)


class NamedSchemas(Schemas):
    """The spelling for code generators. Every record and enum is a definition, so that it gets a name.

    Fields have no titles, which generators take for the names of types. They have no defaults either: a generator makes
    such a field required, or sends the default of the day on which it ran.
    """

    def of_call(self, sent: Callable[[], Schema], answer: Callable[[], Schema]) -> Schema:
        """Returns an `input` and an `output` with their common `$defs`. The other methods leave those out."""
        self._names, self._pending = {}, {}
        return super()._finished({"type": "object", "properties": {"input": sent(), "output": answer()}})

    @override
    def of_value(self, described: Json, note: Note = BLANK, *, is_json: bool = False) -> Schema:
        return self._of(described, note, _WHOLE.inner if is_json else _WHOLE)

    @override
    def _finished(self, root: Schema) -> Schema:
        return root

    @override
    def _of(self, described: Json, note: Note, place: _Place) -> Schema:
        schema = super()._of(described, note, place)
        schema.pop("title", None)
        if note.is_masked and place.dialect is _Dialect.STRUCT and not _is_any_string(schema):
            return {"anyOf": [schema, {"type": "string", "enum": ["*****"]}]}  # A result has that in the field's place.
        return schema

    @override
    def _plain(self, described: Json, note: Note, place: _Place) -> Schema:
        if described == "time":  # The format `time` requires an offset.
            return {"type": "string", "pattern": _TIME}
        schema = super()._plain(described, note, place)
        if schema.get("format") == "duration":  # That format allows no sign, fraction or skipped unit.
            return {"type": "string", "pattern": _DURATION, "description": "An ISO 8601 duration, such as PT90S."}
        if schema.get("format") == "seconds":
            schema["description"] = "In seconds."
        if described == "decimal":  # OpenAPI Generator makes a float in Go of the format `decimal`.
            schema["format"] = "decimal-string"
        elif schema.get("type") == "number":  # Without a format, it has 32 bits in Go.
            schema["format"] = "double"
        elif "contentEncoding" in schema:
            schema["format"] = "byte"
        return schema

    @override
    def _enum(self, id: str, place: _Place, only: set[str] | None = None) -> Schema:
        schema = super()._enum(id, place, only)
        return schema if only else self._reference(self._classes[id]["name"], (id, schema), lambda: schema)

    @override
    def _property(self, key: str, of: Property, place: _Place) -> Schema:
        return self._of(of.type, of.note, place)


def _tuple(items: list[Schema]) -> Schema:
    prefix = {"prefixItems": items} if items else {}  # The keyword takes no empty list.
    return {"type": "array", **prefix, "minItems": len(items), "maxItems": len(items)}


def _with_default(schema: Schema, default: Sequence[Json]) -> Schema:
    """A stored default has the dialect of its class, which can differ from that of the place."""
    members = schema.get("anyOf", [schema])
    for document in default:
        choices = {str(each): each for member in members for each in member.get("enum", ())}
        is_other_duration = any(
            each.get("format") == ("seconds" if type(document) is str else "duration") for each in members
        )
        if document is None or not is_other_duration:
            schema["default"] = None if document is None else choices.get(str(document), document)
    return schema


def _constrained(schema: Schema, note: Note) -> Schema:
    if "anyOf" in schema and (note.checks or note.pattern or note.is_multiline or note.is_email):
        present = [each for each in schema["anyOf"] if each != _SCALARS["none"]]
        if len(present) == 1:
            _constrained(present[0], note)
        return schema
    kind = schema.get("type", "")
    for name, (_, bound) in note.checks.items():
        if (kind, name) in _OF_SIZES and "contentEncoding" not in schema:
            schema[_OF_SIZES[kind, name]] = bound
        elif name in _OF_NUMBERS and kind in ("integer", "number") and type(bound) in (int, float):
            schema[_OF_NUMBERS[name]] = bound
        elif name in _OF_FORMATS and kind == "string":
            schema[_OF_FORMATS[name]] = str(bound)
    if kind == "string":
        schema |= {key: x for key, x in (("pattern", note.pattern), ("x-multiline", note.is_multiline)) if x}
        if note.is_email:
            schema["format"] = "email"
    return schema


def has_keyword(root: Schema, schema: Schema, keyword: str) -> bool:
    """Whether the schema, or that of any of its parts, has the keyword."""
    seen = set[int]()

    def search(part: Schema) -> bool:
        seen.add(id(part))
        return keyword in part or any(id(each) not in seen and search(each) for each in parts_of(root, part))

    return search(schema)


def parts_of(root: Schema, schema: Schema) -> Iterator[Schema]:
    if reference := schema.get("$ref"):
        yield root if reference == "#" else root["$defs"][reference.removeprefix("#/$defs/")]
    yield from (*schema.get("anyOf", ()), *schema.get("prefixItems", ()), *schema.get("properties", {}).values())
    yield from (schema[key] for key in ("items", "additionalProperties") if isinstance(schema.get(key), dict))


def _is_any_string(schema: Schema) -> bool:
    plain = {"type": "string", "x-masked": True}
    return schema in (plain, plain | {"format": "password"})
