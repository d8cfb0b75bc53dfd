"""Describes Python types as JSON, so that the types of a later release of a program can be compared with them.

Types have the grammar in `statemachine/programs/codec/linker.py`, with these differences:

    ["choice", name, [document...], Members?]   a Literal, or with `Members` an enum
    ["opaque", markers, content]                a `Stored` or `Sealed` type
    ["back"]                                    an enclosing type, inside a recursive one
    "utf-8 bytes"                               bytes inside a pydantic model
    "unknown"                                   a type whose description was not stored

Release 0.2.0 stored only what `Describer` gives. Fingerprints are computed from that, so it must never change.
`DetailedDescriber` adds the names that give values their meaning.
"""

import enum
import typing
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Final, NotRequired, Self, TypedDict

from konik.sdk.values.annotations import PORTABLE, constraints_of, is_alias, unportable_constraints
from konik.sdk.values.codec.choices import Choice, Enumeration, has_missing_hook
from konik.sdk.values.codec.classes import RecordShape, Slot
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.containers import Array, Dictionary
from konik.sdk.values.codec.enveloped import Enveloped
from konik.sdk.values.codec.libraries import Delegated
from konik.sdk.values.codec.shape import Dialect, Shape, TypeJson
from konik.sdk.values.codec.wrappers import Converted
from konik.sdk.values.markers import MARKINGS
from konik.sdk.values.narrowing import is_list, is_plain_dict
from konik.sdk.values.records import STRUCTS, validation_of

UTF8_BYTES: Final = "utf-8 bytes"
UNKNOWN: Final = "unknown"

_CHECKED_CLASSES: Final = ("Str", "Date", "Datetime")
_MSGSPEC_CONSTRAINTS: Final = ("gt", "ge", "lt", "le", "multiple_of", "pattern", "min_length", "max_length", "tz")


class Member(TypedDict):
    """A parameter of a task, or a field of a class under its key in JSON."""

    name: str
    type: TypeJson
    has_default: bool
    attribute: NotRequired[str]
    """The field's name in Python."""
    is_optional: NotRequired[bool]
    """Whether a value may lack it, as a TypedDict may."""
    constraints: NotRequired[dict[str, Any]]
    """Those that the class's library checks and programs do not, by their keywords."""


class Record(TypedDict):
    form: str
    """How its values travel: "object", "array" for a named tuple, "root" for a root model, or a StructDef's name."""
    tag: dict[str, Any]
    fields: list[Member]
    name: NotRequired[str]
    subclasses: NotRequired[dict[str, str]]
    """Their ids, by the names under which they travel."""


class Members(TypedDict):
    """The details of an enum."""

    names: dict[str, str]
    """The `str` of each member's value, by which it is read. Aliases are included."""
    is_plain: bool
    """Whether a member travels as a value that stands for it: a string, or the number of an IntEnum."""
    is_textual: bool
    """Whether all values are strings, which keep their meaning under another name."""
    is_flag: bool
    has_hook: bool
    """Whether `_missing_` decides what an unknown value means."""


Classes = dict[str, Record]


@dataclass(frozen=True)
class Described:
    """A type with the classes that it contains."""

    type: TypeJson
    classes: Classes

    @classmethod
    def within(cls, type: TypeJson, classes: Classes) -> Self:
        """Keeps only the classes that the type contains, so that equal types give equal results."""
        found, pending = Classes(), list(_class_ids(type))
        for id in pending:
            if id not in found:
                record = found[id] = classes[id]
                pending += _class_ids([each["type"] for each in record["fields"]])
                pending += record.get("subclasses", {}).values()
        return cls(type, found)


def _class_ids(described: TypeJson) -> Iterator[str]:
    match described:
        case ["record", str(id)]:
            yield id
        case ["choice", *_]:
            pass
        case ["typeddict", fields, _]:
            yield from _class_ids(list(fields.values()))
        case [*parts]:
            for part in parts:
                yield from _class_ids(part)
        case _:
            pass


def is_marking(name: str) -> bool:
    """Whether this name of an opaque type is that of `Stored` or `Sealed`."""
    return any(name == each.title for each in MARKINGS.values())


def type_text(described: TypeJson) -> str:
    """A type as an annotation."""
    match described:
        case ["opaque", name, content] if is_marking(name):
            return f"{name}[{type_text(content)}]"
        case ["opaque", name, [kind, *_] as carrier] if kind != "record" and "any" not in carrier:
            return f"{name} of {type_text(carrier)}"
        case ["record" | "opaque", name, *_]:
            return str(name)
        case ["choice", name, _, members] if not name.startswith("Literal["):
            return f"{name}[{', '.join(f'{member}={text}' for member, text in members['names'].items())}]"
        case ["choice", name, values, *_]:
            return str(name) if name.startswith("Literal[") else f"{name}[{', '.join(map(repr, values))}]"
        case ["union", *members]:
            return " | ".join(map(type_text, members))
        case ["checked", inner, checks]:
            return f"Annotated[{type_text(inner)}, {', '.join(f'{key}={each[1]!r}' for key, each in checks.items())}]"
        case ["vartuple", item]:
            return f"tuple[{type_text(item)}, ...]"
        case ["typeddict", fields, _]:
            return "{" + ", ".join(f"{key!r}: {type_text(each)}" for key, each in fields.items()) + "}"
        case ["back", *_]:
            return "..."
        case _ if is_list(described):
            return f"{described[0]}[{', '.join(map(type_text, described[1:]))}]"
        case _:
            return {"any": "Any", "none": "None"}.get(described, str(described))


class Describer:
    """Describes annotations as release 0.2.0 did, and collects their classes."""

    def __init__(self) -> None:
        self.classes: Classes = {}
        self._ids: dict[object, str] = {}
        self._open: list[Shape] = []

    def annotation(self, annotation: Any) -> TypeJson:
        return self(shape_of(annotation, Dialect.VARIABLE))

    def class_id(self, kind: type) -> str:
        return kind.__name__

    def __call__(self, shape: Shape) -> TypeJson:
        if isinstance(shape, RecordShape):
            return ["record", self._class(shape)]
        if isinstance(shape, Enumeration | Choice):
            return self._choice(shape)
        if shape in self._open:
            return ["back"]
        self._open.append(shape)
        if isinstance(shape, Enveloped):
            described = ["opaque", shape.marking.title, self(shape.content)]
        else:
            described = self._other(shape)
        self._open.pop()
        return described

    def _choice(self, shape: Enumeration | Choice) -> TypeJson:
        if isinstance(shape, Enumeration) and has_missing_hook(shape.kind):
            return ["opaque", shape.name]
        return ["choice", shape.name, [shape.dump(value) for value in shape.values]]

    def _other(self, shape: Shape) -> TypeJson:
        return shape.describe(self)

    def _class(self, shape: RecordShape) -> str:
        if (key := self._identity(shape)) not in self._ids:
            id = self._ids[key] = shape.name if shape.name not in self.classes else f"{shape.name}{len(self._ids)}"
            record = self.classes[id] = Record(form=STRUCTS.get(shape.kind, shape.form), tag=shape.tag, fields=[])
            outer, self._open = self._open, []
            self._fill(record, shape)
            self._open = outer
        return self._ids[key]

    def _identity(self, shape: RecordShape) -> object:
        return shape.kind, shape.name

    def _fill(self, record: Record, shape: RecordShape) -> None:
        for name, slot in shape.slots.items():
            record["fields"].append(Member(name=name, type=self(slot.shape), has_default=not slot.field.is_required))


class DetailedDescriber(Describer):
    """Also describes names, constraints, and the inside of the values that programs can only pass on."""

    def __init__(self, *, with_subclasses: bool) -> None:
        """Subclasses depend on what a process has imported."""
        super().__init__()
        self._with_subclasses = with_subclasses

    def _choice(self, shape: Enumeration | Choice) -> TypeJson:
        choice = ["choice", shape.name, [shape.dump(value) for value in shape.values]]
        if not issubclass(kind := shape.kind, enum.Enum):
            return choice
        is_whole, is_flag = isinstance(shape, Enumeration), issubclass(kind, enum.Flag)
        members = {name: each for name, each in kind.__members__.items() if is_whole or each in shape.values}
        is_textual = all(isinstance(each.value, str) for each in members.values())
        is_number = issubclass(kind, int) and not is_flag and not shape.dialect.is_native
        details = Members(
            names={name: str(each.value) for name, each in members.items()},
            is_plain=is_textual or is_number,
            is_textual=is_textual,
            is_flag=is_flag and is_whole,
            has_hook=has_missing_hook(kind) and is_whole,
        )
        return [*choice, details]

    def _other(self, shape: Shape) -> TypeJson:
        match shape:
            case Array():
                return ["vartuple" if shape.kind is tuple else shape.kind.__name__, self(shape.item)]
            case Dictionary():
                return ["dict", self(shape.key), self(shape.item)]
            case Converted():
                return ["opaque", shape.name, self(shape.carrier)]
            case Delegated():
                return ["opaque", "a field that pydantic writes", self(shape.declared)]
            case _ if shape.kind is bytes and shape.form == "text" and shape.dialect is Dialect.PYDANTIC:
                return UTF8_BYTES
            case _:
                return shape.describe(self)

    def _identity(self, shape: RecordShape) -> object:
        return shape.kind, shape.name, shape.field_dialect

    def _fill(self, record: Record, shape: RecordShape) -> None:
        super()._fill(record, shape)
        record["name"] = shape.kind.__name__
        for member, slot in zip(record["fields"], shape.slots.values(), strict=True):
            member["attribute"], member["constraints"] = slot.field.name, _constraints(slot, shape.kind)
        if self._with_subclasses:
            record["subclasses"] = dict(self._subclasses(shape))

    def _subclasses(self, shape: RecordShape) -> Iterator[tuple[str, str]]:
        for name, kind in sorted(shape.subclasses().items()):
            try:
                subclass = shape_of(kind, shape.dialect)
                subclass.parts()
            except NameError:  # A class that cannot be read cannot be sent either.
                continue
            if isinstance(subclass, RecordShape):
                yield name, self._class(subclass)


def _constraints(slot: Slot, owner: type) -> dict[str, Any]:
    found: dict[str, Any] = {}
    if (validation := validation_of(owner)) is not None:
        found |= constraints_of(_notes(validation.fields[slot.field.name].type, ()))
    if slot.shape.dialect is Dialect.PYDANTIC:  # Such as EmailStr and AwareDatetime, which travel as a plainer type.
        found |= {name: True for name in unportable_constraints(slot.field.type) if name.endswith(_CHECKED_CLASSES)}
    for note in _notes(slot.field.type, ()):
        if slot.shape.dialect is Dialect.PYDANTIC:
            found |= {name: bound for name, bound in constraints_of([note]).items() if name not in PORTABLE}
        elif slot.shape.dialect is Dialect.MSGSPEC and type(note).__module__.startswith("msgspec"):
            found |= {name: getattr(note, name, None) for name in _MSGSPEC_CONSTRAINTS}
    return {name: bound for name, bound in found.items() if type(bound) in (bool, int, float, str)}


def _notes(annotation: Any, aliases: tuple[Any, ...]) -> Iterator[Any]:
    """Yields the metadata of each `Annotated` in the annotation, apart from those inside its classes."""
    if is_alias(annotation) and (alias := typing.get_origin(annotation) or annotation) not in aliases:
        yield from _notes(alias.__value__, (*aliases, alias))
    yield from getattr(annotation, "__metadata__", ())
    for argument in typing.get_args(annotation):
        yield from _notes(argument, aliases)


def restricted(described: Described, document: object) -> Described:
    """Returns the type without the enum members, literals and None that a document of it does not contain."""
    leaves = set(map(str, _leaves(document)))

    def restrict(part: TypeJson) -> TypeJson:
        match part:
            case ["choice", name, values]:
                return ["choice", name, [each for each in values if str(each) in leaves]]
            case ["choice", name, values, members] if not members["is_flag"]:
                names = {member: text for member, text in members["names"].items() if text in leaves}
                return [*restrict(["choice", name, values]), {**members, "names": names}]
            case ["union", *members] if "None" not in leaves:
                return ["union", *(restrict(each) for each in members if each != "none")]
            case _ if is_plain_dict(part):
                return {key: restrict(each) for key, each in part.items()}
            case _:
                return list(map(restrict, part)) if is_list(part) else part

    return Described(restrict(described.type), restrict(described.classes))


def _leaves(document: object) -> Iterator[object]:
    if is_plain_dict(document) or is_list(document):
        for part in [*document, *document.values()] if is_plain_dict(document) else document:
            yield from _leaves(part)
    else:
        yield document
