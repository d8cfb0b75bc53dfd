"""Describes Python types, so that the types of a later release of a program can be compared with them.

The shapes write the JSON that `sdk/values/type_json.py` documents, and the describers return it parsed.

Release 0.2.0 stored only what `Describer` gives. Fingerprints are computed from that, so it must never change.
`DetailedDescriber` adds the names that give values their meaning.
"""

import enum
import typing
from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Any, Final, override

from konik.sdk.values import schema
from konik.sdk.values.annotations import PORTABLE, constraints_of, is_alias, unportable_constraints
from konik.sdk.values.codec.choices import Choice, Enumeration, has_missing_hook
from konik.sdk.values.codec.classes import RecordShape, Slot
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.containers import Array, Dictionary
from konik.sdk.values.codec.delegated import Delegated
from konik.sdk.values.codec.enveloped import Enveloped
from konik.sdk.values.codec.shape import Dialect, Shape, TypeJson
from konik.sdk.values.codec.wrappers import Converted, Unsupported
from konik.sdk.values.records import STRUCTS, validation_of
from konik.sdk.values.type_json import parse_type, type_json
from konik.sdk.values.type_tree import UTF8_BYTES, Field, Members, OneOf, Record, Type

_CHECKED_CLASSES: Final = ("Str", "Date", "Datetime")
_MSGSPEC_CONSTRAINTS: Final = ("gt", "ge", "lt", "le", "multiple_of", "pattern", "min_length", "max_length", "tz")


class Describer:
    """Describes annotations as release 0.2.0 did, and collects their classes."""

    added: Iterable[type] = ()

    def __init__(self) -> None:
        self.classes: dict[str, Record] = {}
        self._ids: dict[object, str] = {}
        self._open: list[Shape] = []

    def annotation(self, annotation: Any) -> Type:
        return parse_type(self(shape_of(annotation, Dialect.VARIABLE)))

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
            # The id is taken before the fields are described, because one of their classes may have the same name.
            self.classes[id] = Record(STRUCTS.get(shape.kind, shape.form), shape.tag, fields=())
            outer, self._open = self._open, []
            self.classes[id] = self._filled(self.classes[id], shape)
            self._open = outer
        return self._ids[key]

    def _identity(self, shape: RecordShape) -> object:
        return shape.kind, shape.name

    def _filled(self, record: Record, shape: RecordShape) -> Record:
        return replace(record, fields=tuple(self._field(name, slot, shape.kind) for name, slot in shape.slots.items()))

    def _field(self, name: str, slot: Slot, owner: type) -> Field:
        return Field(name, parse_type(self(slot.shape)), has_default=not slot.field.is_required)


class DetailedDescriber(Describer):
    """Also describes names, constraints, and the inside of the values that programs can only pass on."""

    def __init__(self, *, with_subclasses: bool) -> None:
        """Subclasses depend on what a process has imported."""
        super().__init__()
        self._with_subclasses = with_subclasses

    @override
    def _choice(self, shape: Enumeration | Choice) -> TypeJson:
        choice = OneOf(shape.name, [shape.dump(value) for value in shape.values])
        if not issubclass(kind := shape.kind, enum.Enum):
            return type_json(choice)
        is_whole, is_flag = isinstance(shape, Enumeration), issubclass(kind, enum.Flag)
        members = {name: each for name, each in kind.__members__.items() if is_whole or each in shape.values}
        is_textual = all(isinstance(each.value, str) for each in members.values())
        # As a whole variable or in a struct, even an IntEnum travels as the `str` of its number.
        is_number = issubclass(kind, int) and not is_flag and not shape.dialect.is_native
        details = Members(
            names={name: str(each.value) for name, each in members.items()},
            is_plain=is_textual or is_number,
            is_textual=is_textual,
            is_flag=is_flag and is_whole,
            has_hook=has_missing_hook(kind) and is_whole,
        )
        return type_json(replace(choice, members=details))

    @override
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
            case Unsupported() if isinstance(shape.kind, enum.EnumType):  # pydantic writes it, but its members matter.
                return ["opaque", shape.name, self(shape_of(shape.kind, Dialect.JSON))]
            case _ if shape.kind is bytes and shape.form == "text" and shape.dialect is Dialect.PYDANTIC:
                return UTF8_BYTES
            case _:
                return shape.describe(self)

    @override
    def _identity(self, shape: RecordShape) -> object:
        return shape.kind, shape.name, shape.field_dialect

    @override
    def _filled(self, record: Record, shape: RecordShape) -> Record:
        record = replace(super()._filled(record, shape), name=shape.kind.__name__)
        return replace(record, subclasses=dict(self._subclasses(shape))) if self._with_subclasses else record

    @override
    def _field(self, name: str, slot: Slot, owner: type) -> Field:
        field = super()._field(name, slot, owner)
        return replace(field, attribute=slot.field.name, constraints=_constraints(slot, owner))

    def _subclasses(self, shape: RecordShape) -> Iterator[tuple[str, str]]:
        for name, kind in sorted(shape.subclasses().items()):
            try:
                subclass = shape_of(kind, shape.dialect)
                subclass.parts()
            except NameError:  # A class that cannot be read cannot be sent either.
                continue
            if isinstance(subclass, RecordShape):
                yield name, self._class(subclass)


class CallDescriber(DetailedDescriber):
    """For a comparison with the types in a version's programs, which lack the constraints that are left to pydantic."""

    def __init__(self) -> None:
        super().__init__(with_subclasses=True)

    @override
    def _field(self, name: str, slot: Slot, owner: type) -> Field:
        described = schema.as_in_programs(self(slot.shape), owner, slot.field)
        return replace(super()._field(name, slot, owner), type=parse_type(described))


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
