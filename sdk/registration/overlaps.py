"""Decides whether one type accepts some of the documents that another one writes, whatever they mean.

A union has no tag on the wire, so such an overlap lets one of its members take the values of another. The answers err
towards an overlap. `sdk/values/codec/unions.py` asks the same of a program's classes, not of stored descriptions.
"""

import pathlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final, override

from konik.sdk.values.type_tree import (
    UNKNOWN,
    UTF8_BYTES,
    ArrayOf,
    Back,
    Checked,
    Classes,
    CounterOf,
    DictOf,
    Marked,
    Members,
    OneOf,
    Opaque,
    RecordRef,
    TupleOf,
    Type,
    TypedDictOf,
    UnionOf,
    parts_of,
)

_FREE_TEXT: Final = ("str", "bytes", UTF8_BYTES, "run_id")
TEXT: Final = (*_FREE_TEXT, "decimal", "uuid", "date", "time", "datetime", "timedelta")
"""The types that can be written as strings."""

_NUMBERS: Final = ("int", "float", "timedelta")


@dataclass(frozen=True)
class _Keys:
    """The objects of a type."""

    known: Mapping[str, Type]
    required: Sequence[str]
    others: Type | None = None
    """The type under any other key, if there can be one."""


class Overlaps:
    """Compares the types of a writer with those of a reader."""

    def __init__(self, writer: Classes, reader: Classes) -> None:
        self._writer, self._reader = writer, reader
        self._open = set[tuple[str, str]]()

    def rivals(self, written: Type, members: Sequence[Type], meant: int, is_exact: bool) -> list[Type]:
        """Returns the members of a union that could read a value before the member that is `meant` for it.

        Members are tried by how well their keys match, and then in their order. Unless the meant member reads the value
        exactly as it was written, a later member that does so comes first.
        """
        ranks = [self._rank(written, member) for member in members]
        return [
            member
            for index, member in enumerate(members)
            if index != meant
            and (ranks[index], is_exact and index > meant) <= (ranks[meant], False)
            and (written, member) != ("int", "float")  # An int that arrives as a float keeps its meaning.
            and self.exists(written, member)
        ]

    def _rank(self, written: Type, member: Type) -> tuple[int, int]:
        """The numbers of unknown and of missing keys."""
        given, wanted = _form(written, self._writer), _form(member, self._reader)
        if not (isinstance(given, _Keys) and isinstance(wanted, _Keys) and isinstance(member, RecordRef)):
            return 0, 0
        return len(given.known.keys() - wanted.known.keys()), len(wanted.known.keys() - given.known.keys())

    def exists(self, written: Type | _Keys, read: Type | _Keys) -> bool:
        """Whether the type `read` accepts a document of the type `written`."""
        pair = repr(written), repr(read)
        if pair in self._open:  # A class may contain itself.
            return True
        self._open.add(pair)
        found = self._compare(_form(written, self._writer), _form(read, self._reader))
        self._open.remove(pair)
        return found

    def _compare(self, written: Type | _Keys, read: Type | _Keys) -> bool:
        match written, read:
            case _Keys() as given, _Keys() as wanted:
                return self._objects(given, wanted)
            case ("any" | Back(), _) | (_, "any" | Back()):
                return True
            case UnionOf(members), _:
                return any(self.exists(member, read) for member in members)
            case _, UnionOf(members):
                return any(self.exists(written, member) for member in members)
            case OneOf() as one, OneOf() as other:
                return one.is_open or other.is_open or not set(map(str, one.values)).isdisjoint(map(str, other.values))
            case (OneOf(_, values), str(scalar)) | (str(scalar), OneOf(_, values)):
                return any(_could_be(value, scalar) for value in values)
            case str(scalar), str(wanted_scalar):
                return _scalars(scalar, wanted_scalar)
            case TupleOf(items), TupleOf(wanted_items):
                return all(map(self.exists, items, wanted_items, strict=False))
            case (TupleOf() | ArrayOf() as array, TupleOf() | ArrayOf() as wanted_array):
                return all(self.exists(item, each) for item in parts_of(array) for each in parts_of(wanted_array))
            case _:
                return False

    def _objects(self, written: _Keys, read: _Keys) -> bool:
        if written.others is None and not set(read.required) <= written.known.keys():
            return False
        pairs = [(each, read.known.get(key, read.others)) for key, each in written.known.items()]
        rest = (written.others, read.others)
        return all(one is None or other is None or self.exists(one, other) for one, other in (*pairs, rest))


class OverlapsInRun(Overlaps):
    """For a workflow that has found no exact member. It checks less than the reader's types say."""

    @override
    def exists(self, written: Type | _Keys, read: Type | _Keys) -> bool:
        match read:
            case Opaque() | OneOf(members=Members(is_plain=False)):
                return True
            case TypedDictOf():
                return super().exists(written, replace(read, required=[]))
            case _:
                return super().exists(written, read)


def carrier_of(opaque: Opaque) -> Type:
    """Before 0.5.0 a path had no carrier. A signature could still name it, as in a field that was always None."""
    is_path = opaque.carrier == "any" and opaque.name in pathlib.__all__
    return "str" if is_path else opaque.carrier or "any"


def _form(type: Type | _Keys, classes: Classes) -> Type | _Keys:
    """Reduces a type to what its documents show: `_Keys`, an array, a tuple, a union, a choice or a scalar."""
    match type:
        case Marked(marking):
            return _Keys({marking.key: "str"}, [marking.key])
        case Checked(inner):
            return _form(inner, classes)
        case Opaque() as opaque:
            return _form(carrier_of(opaque), classes)
        case RecordRef(id) if classes[id].form == "array":
            return TupleOf(classes[id].types)
        case RecordRef(id) if classes[id].form == "root":
            return _form(classes[id].types[0], classes)
        case RecordRef(id):
            known = {each.name: each.type for each in classes[id].fields}
            known |= {key: OneOf(key, [value]) for key, value in classes[id].tag.items()}
            return _Keys(known, [each.name for each in classes[id].fields if not each.has_default])
        case TypedDictOf(fields, required):
            return _Keys(fields, required)
        case DictOf(_, item):
            return _Keys({}, (), item)
        case CounterOf():
            return _Keys({}, (), "int")
        case _:
            return "any" if type == UNKNOWN else type


def _scalars(written: str, read: str) -> bool:
    if written in TEXT and read in TEXT and (written in _FREE_TEXT or read in _FREE_TEXT):
        return True
    return written == read or (written in _NUMBERS and read in ("float", "timedelta"))


def _could_be(value: object, scalar: str) -> bool:
    """Whether a value of an enum or a Literal is also a document of the scalar type."""
    is_number = str(value).replace(".", "", 1).removeprefix("-").isdecimal()
    if is_number and scalar in (*_NUMBERS, "decimal"):
        return isinstance(value, str) == (scalar == "decimal")
    return scalar in _FREE_TEXT if isinstance(value, str) else type(value).__name__ == scalar
