"""Converts the types in a version's programs to descriptions, for the versions and tasks that have stored none."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Final, assert_never

from konik.sdk.values.codec.shape import Dialect, TypeJson
from konik.sdk.values.type_json import ModuleTypes
from konik.sdk.values.type_tree import (
    UNKNOWN,
    UTF8_BYTES,
    ArrayOf,
    Back,
    Checked,
    CounterOf,
    DictOf,
    EnumOf,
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
    type_text,
    with_parts,
)

_OWN_DIALECTS: Final[dict[str | None, Dialect]] = {"pydantic": Dialect.PYDANTIC, "msgspec": Dialect.MSGSPEC}


class ProgramTypes:
    """Describes the types of one module, and collects their classes."""

    def __init__(self, module: Mapping[str, Any]) -> None:
        self.classes: dict[str, Record] = {}
        self._module = ModuleTypes(module.get("classes", {}))
        self._ids: dict[str, str] = {}

    def describe(self, stored: TypeJson) -> Type:
        return self._convert(self._module.parse(stored), Dialect.VARIABLE)

    def _convert(self, type: Type, dialect: Dialect) -> Type:
        match type:
            case str():
                return UTF8_BYTES if type == "bytes" and dialect is Dialect.PYDANTIC else type
            case RecordRef():
                return RecordRef(self._record(type, dialect))
            case EnumOf():
                return _enum(type, dialect)
            case LiteralOf(EnumOf() as enum, documents):
                return _enum(enum, dialect, only=list(map(str, documents)))
            case LiteralOf(_, documents):
                return OneOf(type_text(type), documents)
            case Recursive(_, inner):
                return self._convert(inner, dialect)
            case Checked() | UnionOf():
                return with_parts(type, lambda part: self._convert(part, dialect))
            case ArrayOf() | TupleOf() | DictOf() | CounterOf() | TypedDictOf():
                return with_parts(type, lambda part: self._convert(part, dialect.inner))
            case OneOf() | Marked() | Opaque() | Back() | Unrecognized():  # A module says too little about these.
                return UNKNOWN
            case _:
                assert_never(type)

    def _record(self, reference: RecordRef, outer: Dialect) -> str:
        """Returns the id of the class's description. It has one for each dialect and each set of type arguments."""
        record = self._module.classes[reference.id]
        dialect = _OWN_DIALECTS.get(record.library, Dialect.JSON if outer.is_native else outer)
        dialect = Dialect.STRUCT if outer.is_native and record.struct else dialect
        if (key := repr((reference, dialect))) not in self._ids:
            id = self._ids[key] = reference.id + (str(len(self._ids)) if reference.id in self.classes else "")
            self.classes[id] = record  # Takes the id, before the fields can use the class with other arguments.
            fields = tuple(
                replace(each, type=self._convert(reference.field_types.get(each.python_name, each.type), dialect))
                for each in record.fields
            )
            subclasses = {tag: self._record(RecordRef(each), outer) for tag, each in reference.subclasses.items()}
            self.classes[id] = Record(record.struct or record.form, record.tag, fields, record.name, subclasses)
        return self._ids[key]


def _enum(enum: EnumOf, dialect: Dialect, only: list[str] | None = None) -> OneOf:
    """`only` has the values of a Literal of the enum's members."""
    members = {name: value for name, value in enum.values.items() if only is None or str(value) in only}
    # As in `Enumeration`: elsewhere a member travels as the `str` of its value.
    is_raw = dialect.is_library or (dialect is Dialect.JSON and enum.mixin is not None)
    is_textual = all(isinstance(each, str) for each in members.values())
    details = Members(
        names={name: str(value) for name, value in members.items()},
        is_plain=is_textual or (enum.mixin == "int" and is_raw and not enum.is_flag),
        is_textual=is_textual,
        is_flag=enum.is_flag and only is None,
        has_hook=enum.has_hook and only is None,
    )
    return OneOf(enum.name, [each if is_raw else str(each) for each in members.values()], details)
