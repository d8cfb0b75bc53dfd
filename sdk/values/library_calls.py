"""Has pydantic or msgspec build a value from a sender's JSON, with one call.

A library cannot read Konik's own spellings, such as an envelope, nor a class that only Konik knows. If the JSON has
such parts, Konik reads them first, and the library gets Python data instead of the text.
"""

import json
import sys
import typing
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from copy import copy
from dataclasses import dataclass
from datetime import datetime
from functools import lru_cache
from types import NoneType
from typing import Annotated, Any, Final, Literal

lazy import msgspec

from konik.api.pb.ids_pb2 import WfRunId
from konik.sdk.errors import ValueConversionError
from konik.sdk.values import reasons
from konik.sdk.values.annotations import is_alias, is_union, resolved
from konik.sdk.values.codec.classes import CLASS_KEY, RecordShape
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.containers import Array, Dictionary, FixedTuple, TypedDictionary
from konik.sdk.values.codec.delegated import Delegated, LibraryWritten, declared_parts
from konik.sdk.values.codec.models import RootModelShape
from konik.sdk.values.codec.scalars import Scalar, has_escape
from konik.sdk.values.codec.shape import Dialect, Document, Shape, walk
from konik.sdk.values.codec.unions import Alternatives
from konik.sdk.values.codec.wrappers import Converted, Foreign, unwrapped
from konik.sdk.values.markers import marking_in
from konik.sdk.values.reasons import Problem, Refusal
from konik.sdk.values.records import MISSING, STRUCTS, JsonPath, is_record, library_of, part_at

_CACHED_MAX: Final = 4096
_COLLECTIONS: Final = (list, tuple, set, frozenset, dict)
_READ_ALIKE: Final = (NoneType, bool, int, float, str, Any, Ellipsis)
"""The types whose JSON means the same to Konik and to the libraries."""
_KNOWN_RECORDS: Final = {
    "pydantic": ("pydantic", "dataclasses", "namedtuple"),
    "msgspec": ("msgspec", "dataclasses", "namedtuple", "attrs"),
}

type Build = Callable[[str, Any], object]
"""Builds a value of any annotation from its JSON text."""


def is_owned(annotation: Any) -> bool:
    """Whether this is a class of one library, or a collection or a union of such classes."""
    return _reader(annotation) is not None


def built(text: str, annotation: Any, build: Build) -> object:
    """Takes an annotation that `is_owned`. Raises Refusal."""
    reader = _reader(annotation)
    assert reader is not None, "a library owns the type"
    shape = shape_of(annotation, Dialect.JSON)
    if not _may_have_own_parts(text, shape, reader.library):
        return reader.from_text(text)
    document = json.loads(text)
    data = _OwnParts(reader.library, build).read(document, shape)
    return reader.from_text(text) if data is document else reader.from_data(data)


def read_by_shape(document: Document, shape: Shape) -> Any:
    """Reads a part that has Konik's own spelling. Raises Refusal."""
    with reasons.refusing():
        try:
            value = shape.read(document, exact=False)
        except ValueConversionError as error:
            raise Refusal([Problem((), str(error), f"{shape.name} is expected")]) from None
    if type(value) is datetime and value.tzinfo is None and not shape.dialect.is_library and shape.form == "datetime":
        raise Refusal.of("a date and time with an offset is expected, such as 2030-12-31T18:00:00Z")
    return value


class _Pydantic:
    library = "pydantic"

    def __init__(self, annotation: Any) -> None:
        self._adapter = sys.modules["pydantic"].TypeAdapter(annotation)

    def from_text(self, text: str) -> object:
        with reasons.refusing(lambda: json.loads(text)):
            return self._adapter.validate_json(text)

    def from_data(self, data: object) -> object:
        """A strict model takes a date from a string in JSON, but not from one in Python."""
        with reasons.refusing(lambda: data):
            return self._adapter.validate_python(data, strict=False)


class _Msgspec:
    library = "msgspec"

    def __init__(self, annotation: Any) -> None:
        self._decoder = msgspec.json.Decoder(annotation)

    def from_text(self, text: str) -> object:
        with reasons.refusing():
            return self._decoder.decode(text)

    def from_data(self, data: object) -> object:
        with reasons.refusing():
            return msgspec.convert(data, self._decoder.type, str_keys=True)


def _reader(annotation: Any) -> _Pydantic | _Msgspec | None:
    shape = shape_of(annotation, Dialect.JSON)
    with suppress(TypeError):  # The metadata of an annotation need not be hashable.
        return _new_reader(annotation, shape)
    return _new_reader.__wrapped__(annotation, shape)


@lru_cache(_CACHED_MAX)
def _new_reader(annotation: Any, _: Shape) -> _Pydantic | _Msgspec | None:
    """The shape is part of the cache's key, because `A | B` equals `B | A`."""
    owners = set(_owners(annotation))
    if owners == {"pydantic"}:
        return _Pydantic(annotation)
    if owners == {"msgspec"}:
        with suppress(TypeError):  # msgspec has no decoder for a union of structs without tags, for example.
            return _Msgspec(annotation)
    return None


def _owners(annotation: Any) -> Iterator[str]:
    """Yields the library of each outermost record, and an empty string for a part that only Konik reads rightly."""
    if is_alias(annotation) and not is_record(resolved(annotation)):  # It may refer to itself.
        yield ""
        return
    annotation = resolved(annotation)
    kind, arguments = typing.get_origin(annotation) or annotation, typing.get_args(annotation)
    if kind is Annotated:
        inner = set(_owners(arguments[0]))
        yield "pydantic" if inner == {"pydantic"} and not marking_in(arguments[1:]) else ""
    elif is_union(annotation) or kind in _COLLECTIONS:
        yield from (owner for argument in arguments for owner in _owners(argument))
    elif is_record(kind):
        yield _owner_of_class(kind)
    elif kind is not Literal and kind not in _READ_ALIKE:
        yield ""


def _owner_of_class(kind: Any) -> str:
    shape = shape_of(kind, Dialect.JSON)
    if kind in STRUCTS or type(shape) is Foreign:  # Konik has given the class other keys, or a converter.
        return ""
    if hasattr(kind, "__pydantic_validator__"):
        return "pydantic"
    return "msgspec" if library_of(kind) == "msgspec" else ""


def _may_have_own_parts(text: str, shape: Shape, library: str) -> bool:
    """A quick test, which most values fail. A datetime with the name of its zone ends with a bracket."""
    return '"$' in text or ']"' in text or _has_own_types(shape, library)


@lru_cache(_CACHED_MAX)
def _has_own_types(root: Shape, library: str) -> bool:
    shapes = walk(root, declared_parts)
    return any(_is_unknown_to_library(shape) or _is_foreign_record(shape, library) for shape in shapes)


def _is_foreign_record(shape: Shape, library: str) -> bool:
    if not isinstance(shape, RecordShape):
        return False
    return shape.kind in STRUCTS or library_of(shape.kind) not in _KNOWN_RECORDS[library]


def _is_own_spelling(document: Document, shape: Shape) -> bool:
    has_zone = shape.kind is datetime and type(document) is str and document.endswith("]")
    return isinstance(shape, Scalar) and (has_zone or has_escape(document))


def _is_unknown_to_library(shape: Shape) -> bool:
    if not isinstance(shape, Converted) or isinstance(shape, LibraryWritten):
        return shape.kind is WfRunId
    if shape.is_envelope or shape.dialect is not Dialect.PYDANTIC:
        return True
    is_standard = shape.kind.__module__ in ("builtins", "collections")
    return not is_standard and not hasattr(shape.kind, "__get_pydantic_core_schema__")


@dataclass(frozen=True)
class _OwnParts:
    """Replaces the parts of a document that the library cannot read by their values."""

    library: str
    build: Build

    def read(self, document: Document, shape: Shape) -> Any:
        """Returns the same object if it has no such part."""
        shape = unwrapped(shape.declared if isinstance(shape, Delegated) else shape)
        if document is None:
            return None
        if _is_unknown_to_library(shape) or _is_own_spelling(document, shape):
            return read_by_shape(document, shape)
        match shape, document:
            case RecordShape(), _:
                return self._record(document, shape)
            case Alternatives(), _:
                return self._alternative(document, shape)
            case Converted(), _:
                return self.read(document, shape.carrier)
            case Array(), list():
                return self._at(document, (((index,), shape.item) for index in range(len(document))))
            case FixedTuple(), list():
                return self._at(document, (((index,), item) for index, item in enumerate(shape.items)))
            case Dictionary(), dict():
                return self._at(document, (((key,), shape.item) for key in document))
            case TypedDictionary(), dict():
                return self._at(document, (((key,), item) for key, item in shape.fields.items()))
            case _:
                return document

    def _record(self, document: Document, shape: RecordShape) -> Any:
        if (type(document) is dict and CLASS_KEY in document) or _is_foreign_record(shape, self.library):
            return self.build(json.dumps(document), shape.annotation)
        if isinstance(shape, RootModelShape):
            return self.read(document, shape.root)
        if type(document) is list:
            return self._at(document, (((index,), slot.shape) for index, slot in enumerate(shape.slots.values())))
        places: dict[JsonPath, Shape] = {(field.name,): inner for field, inner in shape.slots.values()}
        places |= {path: inner for field, inner in shape.slots.values() for path in field.aliases or [(field.written,)]}
        return self._at(document, places.items())

    def _alternative(self, document: Document, shape: Alternatives) -> Any:
        """A record with such parts is built at once. Another member must not get the content of its envelopes."""
        members = [member for member in map(unwrapped, shape.members) if member.kind is not NoneType]
        refusals: list[Refusal] = []
        for member in members:
            try:
                data = self.read(document, member)
                if data is document:
                    continue
                is_open = len(members) > 1 and type(data) in (dict, list)
                if is_open and isinstance(member, RecordShape):
                    return self.build(json.dumps(document), member.annotation)
                return data
            except Refusal as refusal:
                refusals.append(refusal)
        if len(refusals) == len(members):
            raise refusals[0]
        return document

    def _at(self, document: Document, places: Iterable[tuple[JsonPath, Shape]]) -> Any:
        data = copy(document)
        is_changed = False
        for path, shape in places:
            if (part := part_at(document, path)) is MISSING:
                continue
            try:
                value = self.read(part, shape)
            except Refusal as refusal:
                raise refusal.within(*path) from None
            if value is not part:
                _put(data, path, value)
                is_changed = True
        return data if is_changed else document


def _put(data: Any, path: JsonPath, value: object) -> None:
    """Copies the collections on the way, which the document shares."""
    for step in path[:-1]:
        if type(data[step]) not in (dict, list):  # An earlier field has been built from this part.
            return
        data[step] = copy(data[step])
        data = data[step]
    data[path[-1]] = value
