"""Validates type JSON and links it.

    "any" "none" "bool" "int" "float" "str" "bytes" "decimal" "uuid" "date" "time" "datetime" "timedelta" "run_id"
    ["list" | "set" | "frozenset" | "vartuple", item]      ["tuple", item...]      ["dict", key, item]
    ["typeddict", {key: type}, [required key...]]          ["union", member...]
    ["counter", key]
    ["literal", type, [document...]]                       ["enum", class id]
    ["record", class id, options?]       "fields" {name: type} applies type arguments; "subclasses" {tag: class id}
    ["opaque", name, carrier type]       a value that programs can only pass on
    ["checked", type, {constraint: [type, document]}]      pydantic's constraints
    ["recursive", number, type]          inside the type, ["back", number] stands for it

In the class table, the codec reads the options of `RecordFormat`, a field's "key", "default", "default_tags" and
"factory", and an enum's "missing_hook".
"""

import json
from collections.abc import Callable
from functools import partial
from typing import Any, Final

from konik.api.programs.constraints import RELATIONS
from konik.api.programs.special_methods import CONSTRUCTOR_HOOKS
from konik.statemachine.programs.codec import models
from konik.statemachine.programs.codec.choices import BackReference, EnumType, LiteralType, UnionType
from konik.statemachine.programs.codec.containers import ArrayType, DictType, FixedTupleType, TypedDictType
from konik.statemachine.programs.codec.models import CheckedType, Constraint
from konik.statemachine.programs.codec.records import NO_DEFAULT, RecordFormat, RecordType, WireField
from konik.statemachine.programs.codec.scalars import ScalarType
from konik.statemachine.programs.codec.shapes import ModuleShapes
from konik.statemachine.programs.codec.untyped import AnyType, OpaqueType
from konik.statemachine.programs.codec.wire_type import WireType
from konik.statemachine.programs.documents import expect, expect_name, expect_names
from konik.statemachine.programs.errors import InvalidProgram
from konik.statemachine.programs.meter import Meter
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.values.classes import Classes, EnumClass, RecordClass, link_classes, option
from konik.statemachine.programs.values.kinds import List, Record, Tuple
from konik.statemachine.programs.values.mappings import Counter, FrozenSet, Set

TYPE_DEPTH_MAX: Final = 40

_ARRAYS: Final[dict[str, type[List | Tuple | Set | FrozenSet]]] = {
    "list": List,
    "vartuple": Tuple,
    "set": Set,
    "frozenset": FrozenSet,
}


class Codec:
    """The types of one module. Linking takes time in proportion to the JSON, and raises InvalidProgram.

    `call` runs a function of the module, given its id, the meter and the arguments: a default factory or a hook.
    """

    def __init__(self, classes: Classes, call: Callable[..., Value] | None = None) -> None:
        self.classes = classes
        self._call = call
        self._any = AnyType(classes)
        self.enums = self._any.enums
        self._records: dict[str, RecordType] = {}
        self._enums: dict[str, EnumType] = {}
        for class_id, cls in classes.items():
            if isinstance(cls, RecordClass):
                self._records[class_id] = RecordType(self._any, _format(cls), {}, {})
            elif isinstance(cls, EnumClass):
                self._enums[class_id] = EnumType(self._any, cls, option(cls.entry, "missing_hook"))
        self._any.classes = {**self._records, **self._enums}
        for record in self._records.values():
            self._add_fields(record.format)
            if record.format.hook in record.cls.methods and call is not None:
                record.format.run_hook = partial(call, record.cls.methods[record.format.hook])
            record.description = ["record", record.cls.id]
        self.shapes = ModuleShapes(self, self)
        self._foreign_shapes: dict[str, ModuleShapes] = {}

    def foreign_shapes(self, class_table: str) -> ModuleShapes:
        """Returns the shapes of the texts that another version of the workflow has written to a heap."""
        if class_table not in self._foreign_shapes:
            self._foreign_shapes[class_table] = ModuleShapes(Codec(link_classes(json.loads(class_table))), self)
        return self._foreign_shapes[class_table]

    def link(self, description: Any) -> WireType:
        return self._link(description, {}, 0)

    def build(self, class_id: str, fields: dict[str, Value], meter: Meter) -> Record:
        """Returns a pydantic model whose fields are checked and converted. Raises ValidationError in the program."""
        return models.build(self._records[class_id], fields, meter)

    def added_field(self, class_id: str, name: str, extra: str, meter: Meter) -> Value:
        """Returns the value of a field that a stored record lacks, because a migration has added it to the class."""
        return self._records[class_id].added_field(name, extra, meter)

    def dump_json(self, model: Record, meter: Meter) -> Value:
        """Returns what pydantic's `model_dump(mode="json")` gives."""
        return models.dump(model, self._any, meter)

    def _add_fields(self, format: RecordFormat) -> None:
        for name, field in format.cls.fields.items():
            key = expect_name(field.entry.get("key", name), "the key of a field")
            if key in format.fields or key in format.tag:
                raise InvalidProgram(f"two fields of class {format.cls.id} have the key {key}")
            factory = None
            if "factory" in field.entry and self._call is not None:
                factory = partial(self._call, expect_name(field.entry["factory"], "the factory of a field"))
            default = field.entry.get("default", NO_DEFAULT)
            format.fields[key] = WireField(
                name, key, self.link(field.type), default, field.entry.get("default_tags"), factory
            )
            if (aliases := field.entry.get("aliases")) and _are_paths(aliases):
                format.aliases[key] = aliases

    def _link(self, node: Any, enclosing: dict[str, BackReference], depth: int) -> WireType:
        linked = self._link_node(node, enclosing, depth)
        if linked.description is None and isinstance(
            linked, ArrayType | FixedTupleType | DictType | RecordType | UnionType
        ):
            linked.description = node
        return linked

    def _link_node(self, node: Any, enclosing: dict[str, BackReference], depth: int) -> WireType:
        if depth > TYPE_DEPTH_MAX:
            raise InvalidProgram(f"a type is nested more than {TYPE_DEPTH_MAX} levels deep")
        untyped = self._any

        def part(inner: Any) -> WireType:
            return self._link(inner, enclosing, depth + 1)

        def parts(table: Any) -> dict[str, WireType]:
            return {expect_name(name): part(each) for name, each in expect(dict, table, "a table of types").items()}

        match node:
            case "any":
                return untyped
            case "run_id":
                return untyped.run_id
            case str() if node in untyped.scalars:
                return untyped.scalars[node]
            case [str(kind), item] if kind in _ARRAYS:
                return ArrayType(untyped, _ARRAYS[kind], part(item))
            case ["tuple", *items]:
                return FixedTupleType(untyped, list(map(part, items)))
            case ["dict", key, item]:
                return DictType(untyped, part(key), part(item))
            case ["counter", key]:
                return DictType(untyped, part(key), part("int"), Counter)
            case ["typeddict", fields, required]:
                return TypedDictType(untyped, parts(fields), expect_names(required, "the required keys"))
            case ["union", *members] if members:
                return UnionType(untyped, list(map(part, members)))
            case ["literal", base, list(documents)] if isinstance(linked := part(base), _LITERAL_BASES):
                return LiteralType(untyped, linked, documents)
            case ["enum", str(class_id)] if class_id in self._enums:
                return self._enums[class_id]
            case ["record", class_id]:
                return self._record(class_id)
            case ["record", class_id, dict(options)]:
                table = expect(dict, options.get("subclasses", {}), "the subclasses of a record")
                subclasses = {expect_name(tag): self._record(each) for tag, each in table.items()}
                return RecordType(untyped, self._record(class_id).format, parts(options.get("fields", {})), subclasses)
            case ["opaque", name, carrier]:
                return OpaqueType(untyped, expect_name(name), part(carrier))
            case ["checked", inner, dict(checks)]:
                return self._checked(part(inner), checks)
            case ["recursive", int(number), inner]:
                reference = BackReference(untyped)
                reference.target = self._link(inner, {**enclosing, str(number): reference}, depth + 1)
                return reference.target
            case ["back", int(number)] if str(number) in enclosing:
                return enclosing[str(number)]
        raise InvalidProgram("a type is malformed, or names a class that the module does not have")

    def _record(self, class_id: Any) -> RecordType:
        if expect_name(class_id, "a class id") not in self._records:
            raise InvalidProgram(f"the module has no record class {class_id}")
        return self._records[class_id]

    def _checked(self, inner: WireType, checks: dict[str, Any]) -> CheckedType:
        constraints, strict = [], None
        for name, check in checks.items():
            match check:
                case ["bool", bool(option)] if name == "strict":
                    strict = option
                case [str(kind), bound] if name in RELATIONS and kind in self._any.scalars:
                    constraints.append(Constraint(name, self._any.scalars[kind], bound))
                case _:
                    raise InvalidProgram("a constraint is unknown or malformed")
        return CheckedType(self._any, inner, constraints, strict)


_LITERAL_BASES: Final = (ScalarType, EnumType, OpaqueType)


def _format(cls: RecordClass) -> RecordFormat:
    entry = cls.entry
    tag = expect(dict, entry.get("tag", {}), f"the tag of class {cls.id}")
    if len(tag) > 1 or option(entry, "root") and len(cls.fields) != 1:
        raise InvalidProgram(f"class {cls.id} has more than one tag, or is a root model without exactly one field")
    has_hook = cls.library not in ("pydantic", "namedtuple") and entry.get("validator") in CONSTRUCTOR_HOOKS
    return RecordFormat(
        cls,
        struct=expect_name(entry["struct"], "the name of a StructDef") if "struct" in entry else None,
        tag={expect_name(key): _tag(value) for key, value in tag.items()},
        computed=frozenset(expect_names(entry.get("computed", []), f"the computed fields of class {cls.id}")),
        is_root=option(entry, "root"),
        keeps_extra=option(entry, "keeps_extra"),
        is_strict=option(entry, "strict"),
        has_validator="validator" in entry,
        hook=entry["validator"] if has_hook else "",
        has_dump_hook=option(entry, "dump_hook"),
    )


def _are_paths(aliases: Any) -> bool:
    """Earlier language versions ignore a field's aliases, so malformed ones cannot be refused."""
    if type(aliases) is not list or not all(type(path) is list and path for path in aliases):
        return False
    return all(type(step) in (str, int) for path in aliases for step in path)


def _tag(value: Any) -> str | int:
    # The exact type test excludes bools, which are ints in Python.
    return value if type(value) is int and value.bit_length() < 64 else expect_name(value, "a tag")
