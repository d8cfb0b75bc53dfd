"""The tree in which the SDK holds a type that the cluster has stored. `type_json.py` parses and writes it.

A scalar is its name, such as "int", "none" or "any". A class is a `RecordRef` into a table, because it may contain
itself.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final, Self, TypeAlias, assert_never

from konik.sdk.values.markers import Marking

UTF8_BYTES: Final = "utf-8 bytes"
"""The scalar for bytes inside a pydantic model."""
UNKNOWN: Final = "unknown"
"""The scalar for a type whose description was not stored."""

type Type = (
    str
    | ArrayOf
    | TupleOf
    | DictOf
    | CounterOf
    | TypedDictOf
    | UnionOf
    | Checked
    | OneOf
    | RecordRef
    | Marked
    | Opaque
    | Back
    | Recursive
    | EnumOf
    | LiteralOf
    | Unrecognized
)


@dataclass(frozen=True)
class ArrayOf:
    kind: str
    """One of "list", "set", "frozenset" and "vartuple", which is `tuple[item, ...]`."""
    item: Type


@dataclass(frozen=True)
class TupleOf:
    items: tuple[Type, ...]


@dataclass(frozen=True)
class DictOf:
    key: Type
    item: Type


@dataclass(frozen=True)
class CounterOf:
    key: Type


@dataclass(frozen=True)
class TypedDictOf:
    fields: Mapping[str, Type]
    required: Sequence[str]


@dataclass(frozen=True)
class UnionOf:
    members: tuple[Type, ...]


@dataclass(frozen=True)
class Checked:
    """A type with pydantic's constraints."""

    inner: Type
    bounds: Mapping[str, Any]
    bound_types: Mapping[str, Type]


@dataclass(frozen=True)
class Members:
    """The details of an enum."""

    names: Mapping[str, str]
    """The `str` of each member's value, by which it is read. Aliases are included."""
    is_plain: bool
    """Whether a member travels as a value that stands for it: a string, or the number of an IntEnum."""
    is_textual: bool
    """Whether all values are strings, which keep their meaning under another name."""
    is_flag: bool
    has_hook: bool
    """Whether `_missing_` decides what an unknown value means."""


@dataclass(frozen=True)
class OneOf:
    """A Literal or an enum, with the documents of its values."""

    name: str
    values: Sequence[Any]
    members: Members | None = None
    """None for a Literal of plain values, and for an enum that release 0.2.0 has described."""

    @property
    def is_literal(self) -> bool:
        return self.name.startswith("Literal[")

    @property
    def is_open(self) -> bool:
        """Whether it has more values than members."""
        return self.members is not None and (self.members.is_flag or self.members.has_hook)


@dataclass(frozen=True)
class RecordRef:
    """A class, by its id. Only a module gives the other fields; elsewhere the `Record` has that information."""

    id: str
    field_types: Mapping[str, Type] = field(default_factory=dict[str, Type])
    """The types of a generic class's fields with its arguments applied, by their names in Python."""
    subclasses: Mapping[str, str] = field(default_factory=dict[str, str])


@dataclass(frozen=True)
class Marked:
    """A `Stored` or `Sealed` type."""

    marking: Marking
    content: Type


@dataclass(frozen=True)
class Opaque:
    """A type whose values programs can only pass on."""

    name: str
    carrier: Type | None = None
    """The type as which its values travel, if that was stored."""


@dataclass(frozen=True)
class Back:
    """An enclosing type, inside a recursive one. In a module, `number` is that of the `Recursive`."""

    number: int | None = None


@dataclass(frozen=True)
class Recursive:
    """Only in a module: a type that contains itself."""

    number: int
    inner: Type


@dataclass(frozen=True)
class EnumOf:
    """Only in a module: an enum. Its documents depend on its place, so `ProgramTypes` makes the `OneOf`."""

    name: str
    values: Mapping[str, Any]
    mixin: str | None
    is_flag: bool
    has_hook: bool


@dataclass(frozen=True)
class LiteralOf:
    """Only in a module: a Literal of some values of `base`."""

    base: Type
    values: Sequence[Any]


@dataclass(frozen=True)
class Unrecognized:
    """A kind of type that a later release has added. It equals only the same description."""

    kind: str
    parts: tuple[Type, ...]
    stored: Any


@dataclass(frozen=True)
class Field:
    """A parameter of a task, or a field of a class under its key in JSON. None stands for what was not stored."""

    name: str
    type: Type
    has_default: bool
    attribute: str | None = None
    """The field's name in Python."""
    constraints: Mapping[str, Any] | None = None
    """Those that the class's library checks and programs do not, by their keywords."""
    is_optional: bool | None = None
    """For the key of a TypedDict, whether a value may lack it. True for a parameter that calls leave to the worker."""

    @property
    def python_name(self) -> str:
        return self.attribute or self.name


@dataclass(frozen=True)
class Record:
    """A class with fields."""

    form: str
    """How its values travel: "object", "array" for a named tuple, "root" for a root model, or a StructDef's name."""
    tag: Mapping[str, Any]
    fields: tuple[Field, ...]
    name: str | None = None
    subclasses: Mapping[str, str] | None = None
    """Their ids, by the names under which they travel. None if they were not stored."""

    # Only a module has the following. Its `form` is never a StructDef's name.
    struct: str | None = None
    library: str | None = None
    computed: Sequence[str] = ()
    keeps_extra: bool = False
    has_aliases: bool = False

    @property
    def types(self) -> tuple[Type, ...]:
        return tuple(each.type for each in self.fields)

    @property
    def is_struct(self) -> bool:
        return bool(self.struct) or self.form not in ("object", "array", "root")


Classes: TypeAlias = Mapping[str, Record]


@dataclass(frozen=True)
class Described:
    """A type with the classes that it contains."""

    type: Type
    classes: Classes

    @classmethod
    def within(cls, type: Type, classes: Classes) -> Self:
        """Keeps only the classes that the type contains, so that equal types give equal results."""
        found, pending = dict[str, Record](), _class_ids(type)
        for id in pending:
            if id not in found:
                record = found[id] = classes[id]
                pending += [*_class_ids(*record.types), *(record.subclasses or {}).values()]
        return cls(type, found)

    def nodes(self) -> Iterator[Type]:
        """Yields the type and all its parts, including those in its classes."""
        return walk(self.type, *(type for record in self.classes.values() for type in record.types))


def _class_ids(*types: Type) -> list[str]:
    return [each.id for each in walk(*types) if isinstance(each, RecordRef)]


def parts_of(type: Type) -> tuple[Type, ...]:
    """Returns the types directly inside this one. The fields of a class are not among them."""
    match type:
        case ArrayOf(_, part) | CounterOf(part) | Checked(part) | Marked(_, part) | Recursive(_, part):
            return (part,)
        case TupleOf(parts) | UnionOf(parts) | Unrecognized(_, parts):
            return parts
        case DictOf(key, item):
            return key, item
        case TypedDictOf(fields):
            return tuple(fields.values())
        case Opaque(_, carrier) if carrier is not None:
            return (carrier,)
        case _:
            return ()


def walk(*types: Type) -> Iterator[Type]:
    """Yields each type, followed by its parts at any depth."""
    for type in types:
        yield type
        yield from walk(*parts_of(type))


def with_parts(type: Type, change: Callable[[Type], Type]) -> Type:
    """Returns the type with `change` applied to each of its direct parts."""
    parts = tuple(map(change, parts_of(type)))
    match type:
        case ArrayOf():
            return replace(type, item=parts[0])
        case TupleOf():
            return TupleOf(parts)
        case UnionOf():
            return UnionOf(parts)
        case DictOf():
            return DictOf(*parts)
        case CounterOf():
            return CounterOf(*parts)
        case TypedDictOf(fields, required):
            return TypedDictOf(dict(zip(fields, parts, strict=True)), required)
        case Checked() | Recursive():
            return replace(type, inner=parts[0])
        case Marked(marking):
            return Marked(marking, *parts)
        case Opaque(name):
            return Opaque(name, *parts)
        case _:
            return type


def members_of(type: Type) -> tuple[Type, ...]:
    """Returns the members of a union, or else the type alone."""
    return type.members if isinstance(type, UnionOf) else (type,)


def without_none(type: Type) -> Type:
    """Returns `T` for `T | None`, and any other type unchanged."""
    match type:
        case UnionOf((inner, "none")) | UnionOf(("none", inner)):
            return inner
        case _:
            return type


def type_text(type: Type) -> str:
    """Returns the type as an annotation, for messages."""
    parts = [type_text(each) for each in parts_of(type)]
    match type:
        case str():
            return {"any": "Any", "none": "None"}.get(type, type)
        case ArrayOf("vartuple"):
            return f"tuple[{parts[0]}, ...]"
        case ArrayOf(kind) | Unrecognized(kind):
            return f"{kind}[{', '.join(parts)}]" if parts else kind
        case TupleOf():
            return f"tuple[{', '.join(parts)}]"
        case DictOf():
            return f"dict[{', '.join(parts)}]"
        case CounterOf():
            return f"counter[{parts[0]}]"
        case TypedDictOf(fields):
            return "{" + ", ".join(f"{key!r}: {text}" for key, text in zip(fields, parts, strict=True)) + "}"
        case UnionOf() | Recursive():
            return " | ".join(parts)
        case Checked(_, bounds):
            return f"Annotated[{parts[0]}, {', '.join(f'{key}={bound!r}' for key, bound in bounds.items())}]"
        case OneOf(name, _, Members(names)) if not type.is_literal:
            return f"{name}[{', '.join(f'{member}={text}' for member, text in names.items())}]"
        case OneOf(name, values):
            return name if type.is_literal else f"{name}[{', '.join(map(repr, values))}]"
        case LiteralOf(_, values):
            return f"Literal[{', '.join(map(repr, values))}]"
        case Marked(marking):
            return f"{marking.title}[{parts[0]}]"
        case Opaque(name, carrier) if _says_more(carrier):
            return f"{name} of {parts[0]}"
        case Opaque(name) | RecordRef(name) | EnumOf(name):
            return name
        case Back():
            return "..."
        case _:
            assert_never(type)


def _says_more(carrier: Type | None) -> bool:
    """Whether the carrier adds to an opaque type's name, as `list[int]` does to `deque` and `list[Any]` does not."""
    if carrier is None or isinstance(carrier, str | RecordRef):
        return False
    return isinstance(carrier, TypedDictOf) or "any" not in parts_of(carrier)
