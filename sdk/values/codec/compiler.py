"""Compiles annotations into shapes."""

import collections.abc
import enum
import typing
from pathlib import PurePath
from typing import Annotated, Any, Literal, cast

from konik.sdk.errors import TaskSignatureError
from konik.sdk.values.annotations import (
    PORTABLE,
    Masked,
    Var,
    constraints_of,
    is_alias,
    is_secret_class,
    is_union,
    may_be_none,
    resolved,
)
from konik.sdk.values.codec import libraries
from konik.sdk.values.codec.choices import Choice, Enumeration, has_plain_values
from konik.sdk.values.codec.classes import NamedTupleShape, RecordShape
from konik.sdk.values.codec.containers import Array, Dictionary, FixedTuple, OpenArray, TypedDictionary, Untyped
from konik.sdk.values.codec.enveloped import Enveloped
from konik.sdk.values.codec.scalars import SCALARS
from konik.sdk.values.codec.shape import Dialect, Shape
from konik.sdk.values.codec.unions import Alternatives
from konik.sdk.values.codec.validated import ValidatedShape
from konik.sdk.values.codec.wrappers import Alias, Foreign, Remarked, Unsupported, subclass_shape
from konik.sdk.values.markers import FileContent, marking_in
from konik.sdk.values.narrowing import class_of, is_subclass
from konik.sdk.values.records import STRUCTS, library_of
from konik.sdk.values.registry import SHAPES, Converter, converter_of

SHAPES_MAX = 10_000
"""Bounds the cache for programs that make classes all the time."""

_CONCRETE: dict[Any, type] = {
    collections.abc.MutableSequence: list,
    collections.abc.Set: set,
    collections.abc.MutableSet: set,
    collections.abc.Mapping: dict,
    collections.abc.MutableMapping: dict,
}
"""The class in which each other abstract collection arrives."""


def shape_of(annotation: Any, dialect: Dialect) -> Shape:
    """The shape of an annotation. A type that has no wire format gets an `Unsupported` shape."""
    key = _cache_key(annotation), dialect
    try:
        return cast(Shape, SHAPES[key])
    except TypeError:  # Its metadata is not hashable.
        return _compile(annotation, dialect)
    except KeyError:
        pass
    if len(SHAPES) >= SHAPES_MAX:
        SHAPES.clear()
    return cast(Shape, SHAPES.setdefault(key, _compile(annotation, dialect)))


def _cache_key(annotation: Any) -> object:
    """The annotation with its arguments in order. `A | B` equals `B | A`, but the order decides which member reads."""
    arguments = () if isinstance(annotation, type) else getattr(annotation, "__args__", ())
    return (annotation, *map(_cache_key, arguments)) if arguments else annotation


def _compile(annotation: Any, dialect: Dialect) -> Shape:
    if is_alias(annotation):
        return Alias(annotation, dialect, shape_of)
    if (meant := resolved(annotation)) is not annotation:
        return shape_of(meant, dialect)
    origin, arguments = typing.get_origin(annotation), typing.get_args(annotation)
    if annotation is Any or annotation is object:
        return Untyped(annotation, dialect, shape_of)
    if origin is Annotated:
        return _annotated(annotation, dialect)
    if is_union(annotation):
        return Alternatives([shape_of(member, dialect) for member in arguments], dialect, shape_of)
    if origin is Literal:
        return _literal(arguments, dialect)
    kind = origin or annotation
    found = _class(annotation, kind, dialect) if isinstance(kind, type) else None
    return found or Unsupported(annotation, dialect, shape_of)


def _annotated(annotation: Any, dialect: Dialect) -> Shape:
    inner, notes = shape_of(annotation.__origin__, dialect), annotation.__metadata__
    if any(note is Masked or is_secret_class(note) for note in notes):
        raise TaskSignatureError(f"the mask in {annotation!r} has no effect there. Write Masked[{inner.name}]")
    constraints, check = {}, None
    if marking := marking_in(notes):  # Programs cannot check the constraints of its content.
        inner = Enveloped(marking, shape_of(annotation.__origin__, Dialect.VARIABLE), dialect)
        inner.is_file = any(isinstance(note, FileContent) for note in notes)
        if may_be_none(annotation.__origin__):  # None stays outside, so that a workflow can test for it.
            inner = Alternatives([inner, shape_of(None, dialect)], dialect, shape_of)
    elif dialect is Dialect.PYDANTIC:
        if any(map(libraries.changes_format, notes)):
            inner = Unsupported(annotation, dialect, shape_of, [inner])
        constraints = {name: bound for name, bound in constraints_of(notes).items() if name in PORTABLE}
    if dialect is Dialect.MSGSPEC:
        check = libraries.msgspec_check(annotation)
    is_masked = any(isinstance(note, Var) and note.masked for note in notes)
    return Remarked(inner, is_masked, constraints, check) if is_masked or constraints or check else inner


def _literal(values: tuple[Any, ...], dialect: Dialect) -> Shape:
    groups: dict[type, list[Any]] = {}
    for value in values:
        groups.setdefault(class_of(value), []).append(value)
    members = [
        shape_of(None, dialect) if each == [None] else Choice(each, dialect, shape_of) for each in groups.values()
    ]
    return members[0] if len(members) == 1 else Alternatives(members, dialect, shape_of)


def _class(annotation: Any, kind: type, dialect: Dialect) -> Shape | None:
    if kind in STRUCTS:
        return _record_shape(kind)(annotation, dialect, shape_of)
    # Inside their own classes, pydantic and msgspec decide how the types that they know are written.
    converter = converter_of(kind)
    built_in = _built_in(annotation, kind, dialect) if converter is None or dialect.is_library else None
    if converter is None and is_subclass(kind, PurePath) and dialect is not Dialect.PYDANTIC:
        converter = Converter(str, str, kind)
    if built_in is not None or converter is None:
        return built_in
    carrier = shape_of(converter.carrier, dialect)
    return Foreign(annotation, carrier, converter.write, converter.read, "the converter")


def _record_shape(kind: type) -> type[RecordShape]:
    is_validated = library_of(kind) == "dataclasses" and "__pydantic_validator__" in vars(kind)
    return ValidatedShape if is_validated else RecordShape


def _built_in(annotation: Any, kind: type, dialect: Dialect) -> Shape | None:
    if kind in SCALARS:
        return SCALARS[kind](kind, dialect, shape_of)
    special = libraries.secret_shape(annotation, dialect, shape_of) or libraries.library_shape(
        annotation, dialect, shape_of
    )
    if special is not None:
        return special
    if is_subclass(kind, enum.Enum):
        is_foreign = dialect is Dialect.PYDANTIC and not has_plain_values(kind)
        return None if is_foreign else Enumeration(kind, dialect, shape_of)
    if (library := library_of(kind)) is not None:
        return (NamedTupleShape if library == "namedtuple" else _record_shape(kind))(annotation, dialect, shape_of)
    if is_subclass(kind, dict) and hasattr(kind, "__required_keys__"):
        return TypedDictionary(annotation, dialect, shape_of)
    collection = _collection(annotation, _CONCRETE.get(kind, kind), dialect)
    return collection or subclass_shape(annotation, kind, dialect, shape_of)


def _collection(annotation: Any, kind: type, dialect: Dialect) -> Shape | None:
    arguments = typing.get_args(annotation)
    if kind is dict:
        key, item = (*arguments, Any, Any)[:2]
        return Dictionary(key, item, dialect, shape_of)
    if kind is tuple and hasattr(annotation, "__args__") and Ellipsis not in arguments:
        return FixedTuple(arguments, dialect, shape_of)
    if kind in (collections.abc.Sequence, collections.abc.Collection):
        return OpenArray(list, arguments[0] if arguments else Any, dialect, shape_of)
    if kind in (list, tuple, set, frozenset):
        return Array(kind, arguments[0] if arguments else Any, dialect, shape_of)
    return None
