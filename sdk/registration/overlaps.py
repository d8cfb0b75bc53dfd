"""Decides whether one type accepts some of the documents that another one writes, whatever they mean.

A union has no tag on the wire, so such an overlap lets one of its members take the values of another. The answers err
towards an overlap. `sdk/values/codec/unions.py` asks the same of a program's classes, not of stored descriptions.
"""

from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from konik.sdk.registration.descriptions import UNKNOWN, UTF8_BYTES, Classes, is_marking
from konik.sdk.values.codec.shape import TypeJson

_FREE_TEXT: Final = ("str", "bytes", UTF8_BYTES, "run_id")
TEXT: Final = (*_FREE_TEXT, "decimal", "uuid", "date", "time", "datetime", "timedelta")
"""The types that can be written as strings."""
ARRAYS: Final = ("list", "vartuple", "set", "frozenset")

_NUMBERS: Final = ("int", "float", "timedelta")


class _Keys(NamedTuple):
    """The objects of a type."""

    known: Mapping[str, TypeJson]
    required: Sequence[str]
    others: TypeJson | None = None
    """The type under any other key, if there can be one."""


class Overlaps:
    """Compares the types of a writer with those of a reader."""

    def __init__(self, writer: Classes, reader: Classes) -> None:
        self._writer, self._reader = writer, reader
        self._open = set[tuple[str, str]]()

    def rivals(self, written: TypeJson, members: Sequence[TypeJson], meant: int, is_exact: bool) -> list[TypeJson]:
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
            and (written, member) != ("int", "float")
            and self.exists(written, member)
        ]

    def _rank(self, written: TypeJson, member: TypeJson) -> tuple[int, int]:
        """The numbers of unknown and of missing keys."""
        given, wanted = _form(written, self._writer), _form(member, self._reader)
        if not (isinstance(given, _Keys) and isinstance(wanted, _Keys) and member[0] == "record"):
            return 0, 0
        return len(given.known.keys() - wanted.known.keys()), len(wanted.known.keys() - given.known.keys())

    def exists(self, written: TypeJson, read: TypeJson) -> bool:
        """Whether the type `read` accepts a document of the type `written`."""
        pair = repr(written), repr(read)
        if pair in self._open:  # A class may contain itself.
            return True
        self._open.add(pair)
        found = self._compare(_form(written, self._writer), _form(read, self._reader))
        self._open.remove(pair)
        return found

    def _compare(self, written: TypeJson, read: TypeJson) -> bool:
        if isinstance(written, _Keys) and isinstance(read, _Keys):
            return self._objects(written, read)
        match written, read:
            case ("any" | ["back"], _) | (_, "any" | ["back"]):
                return True
            case ["union", *members], _:
                return any(self.exists(member, read) for member in members)
            case _, ["union", *members]:
                return any(self.exists(written, member) for member in members)
            case ["choice", _, values, *details], ["choice", _, allowed, *others]:
                is_open = any(each["is_flag"] or each["has_hook"] for each in (*details, *others))
                return is_open or not set(map(str, values)).isdisjoint(map(str, allowed))
            case (["choice", _, values, *_], str(scalar)) | (str(scalar), ["choice", _, values, *_]):
                return any(_could_be(value, scalar) for value in values)
            case str(), str():
                return _scalars(written, read)
            case ["tuple", *items], ["tuple", *wanted]:
                return all(map(self.exists, items, wanted))
            case ["tuple" | "list", *items], ["tuple" | "list", *wanted]:
                return all(self.exists(item, each) for item in items for each in wanted)
            case _:
                return False

    def _objects(self, written: _Keys, read: _Keys) -> bool:
        if written.others is None and not set(read.required) <= written.known.keys():
            return False
        pairs = [(each, read.known.get(key, read.others)) for key, each in written.known.items()]
        pairs.append((written.others, read.others))
        return all(one is None or other is None or self.exists(one, other) for one, other in pairs)


def _form(described: TypeJson, classes: Classes) -> TypeJson:
    """Reduces a type to what its documents show: `_Keys`, a list, a tuple, a union, a choice or a scalar."""
    match described:
        case ["opaque", name, _] if is_marking(name):
            return _form(["typeddict", {f"${name}": "str"}, [f"${name}"]], classes)
        case ["checked", inner, _] | ["opaque", _, inner]:
            return _form(inner, classes)
        case ["opaque", _]:
            return "any"
        case ["record", id] if classes[id]["form"] in ("array", "root"):
            types = [each["type"] for each in classes[id]["fields"]]
            return ["tuple", *types] if classes[id]["form"] == "array" else _form(types[0], classes)
        case ["record", id]:
            fields, tag = classes[id]["fields"], classes[id]["tag"]
            known = {each["name"]: each["type"] for each in fields}
            known |= {key: ["choice", key, [value]] for key, value in tag.items()}
            return _Keys(known, [each["name"] for each in fields if not each["has_default"]])
        case ["typeddict", fields, required]:
            return _Keys(fields, required)
        case ["dict", _, item]:
            return _Keys({}, (), item)
        case ["counter", _]:
            return _Keys({}, (), "int")
        case [kind, item] if kind in ARRAYS:
            return ["list", item]
        case _:
            return "any" if described == UNKNOWN else described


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
