"""The shapes of lists, tuples, sets and dicts, and of values that have no declared type."""

import json
import typing
from collections.abc import Hashable, Iterable, Iterator, Sequence
from contextlib import suppress
from datetime import datetime
from enum import Enum
from functools import cached_property
from types import NoneType
from typing import Any, override

from konik.sdk.errors import ValueConversionError
from konik.sdk.values.annotations import substituted, type_bindings
from konik.sdk.values.codec import generated, members
from konik.sdk.values.codec.scalars import escaped
from konik.sdk.values.codec.secrecy import declares_sealed, evaluated, writable
from konik.sdk.values.codec.shape import (
    Compiler,
    Describer,
    Dialect,
    Document,
    Renderer,
    Shape,
    TypeJson,
    opaque,
    type_name,
    walk,
)
from konik.sdk.values.codec.tags import (
    KEEPS_CLASSES,
    Tagged,
    join,
    member_tag,
    split,
    tagged_class,
    untagged,
    with_class,
)
from konik.sdk.values.narrowing import class_of, is_list, is_plain_dict, is_plain_list
from konik.sdk.values.paths import PATHS
from konik.sdk.values.records import hints_of

_UNCHANGED = frozenset({NoneType, bool, str})

_compact = json.JSONEncoder(separators=(",", ":"), ensure_ascii=False, default=str).encode


class Untyped(Shape):
    """`Any`: a value is written by its own class, which a tag names unless the document shows it."""

    @override
    def write(self, value: object) -> Document:
        if type(value) is Tagged:
            return Tagged(self.write(value.document), value.name, value.detail)
        kind = type(value)
        if kind in _UNCHANGED:
            return value
        if isinstance(value, Enum) and KEEPS_CLASSES.get() and members.is_value_enum(class_of(value)):
            return Tagged(self.write(value.value), "class", list(members.tag_of(value)))
        # The receiver may be a builder workflow, which would take a naive TIMESTAMP for an instant.
        is_text = type(value) is datetime and value.tzinfo is None and self.dialect.is_native
        document = self.compile(kind, Dialect.JSON if is_text else self.dialect).dump(value)
        is_misread = _number_in(document) is not None if kind is dict else type(document) is not kind
        return with_class(document, kind) if is_misread else document

    @override
    def dump(self, value: object) -> Document:
        raise no_wire_format(type(value))

    @override
    def fits(self, value: Any) -> bool:
        if is_plain_dict(value):
            return all(type(key) is str and self.fits(item) for key, item in value.items())
        return all(map(self.fits, value)) if is_plain_list(value) else class_of(value) in (*_UNCHANGED, int, float)

    @override
    def read(self, document: Document, exact: bool) -> Any:
        kind = class_of(document)
        if kind is Tagged:
            if (kept := tagged_class(document)) is not None:
                return self.compile(kept, self.dialect).read(document.document, exact=False)
            if (tag := member_tag(document)) is not None:
                return members.member_or_value(tag, document.document)
            return self.read_other(document, exact)
        if kind is not list and kind is not dict:
            return document
        read = self._inner.read
        if kind is list:
            return [read(item, exact) for item in document]
        if (number := _number_in(document)) is not None:
            return number
        if Tagged in map(type, document.values()):
            return self.compile(dict, self.dialect).read(document, exact)
        return {key: read(item, exact) for key, item in document.items()}

    @cached_property
    def _inner(self) -> Shape:
        return self.compile(Any, self.dialect.inner)

    @override
    def describe(self, describer: Describer) -> TypeJson:
        return "any"


def _number_in(document: Document) -> float | None:
    """Returns the number that a document such as `{"$float": "nan"}` stands for."""
    for number, key in ((float, "$float"), (int, "$int")):
        if (text := escaped(document, key)) is not None:
            with suppress(ValueError):
                return number(text)
    return None


INSTEAD: dict[type, str] = {}
"""Advice for a class that has no wire format, and for its subclasses. Other modules add their own classes."""


def instead_of(kind: Any) -> str:
    """What to write instead of a type that has no wire format."""
    known = (INSTEAD[base] for base in getattr(kind, "__mro__", ()) if base in INSTEAD)
    return next(known, "use a plain type, a dict, a list or a dataclass, or register the class with convert()")


def no_wire_format(kind: type) -> ValueConversionError:
    return ValueConversionError(f"no VariableValue for {kind.__module__}.{kind.__qualname__}: {instead_of(kind)}")


class Array(Shape):
    """A list, a set, a frozenset, or a tuple of any length."""

    form = "array"

    def __init__(self, kind: type, item: Any, dialect: Dialect, compile: Compiler) -> None:
        super().__init__(kind, dialect, compile)
        self.item = compile(item, dialect.inner)
        self.is_set = kind in (set, frozenset)

    @override
    def write(self, value: Any) -> Document:
        return self.dump(value) if type(value) in (list, tuple, set, frozenset) else super().write(value)

    @cached_property
    @override
    def renderer(self) -> Renderer | None:
        return generated.array_renderer(self.item)

    @override
    def dump(self, value: Iterable[Any]) -> Document:
        items = list(map(self.item.write, value))
        return _sorted(items) if isinstance(value, set | frozenset) else items

    @override
    def fits(self, value: Any) -> bool:
        return super().fits(value) and all(map(self.item.fits, value))

    @override
    def read(self, document: Document, exact: bool) -> Any:
        if not is_plain_list(document):
            return self.read_other(document, exact)
        read, verbatim = self.item.reader, self.item.verbatim
        items = [item if type(item) in verbatim else read(item, exact) for item in document]
        return items if self.kind is list else self._collected(self.kind, items)

    @staticmethod
    def _collected(kind: type, items: list[Any]) -> Any:
        try:
            return kind(items)
        except TypeError:
            raise ValueConversionError(f"the items of this {kind.__name__} are not hashable") from None

    @override
    def describe(self, describer: Describer) -> TypeJson:
        item = describer(self.item)
        if self.is_set and _has_opaque(item):
            return opaque(self)
        return ["vartuple" if self.kind is tuple else self.kind.__name__, item]

    @override
    def parts(self) -> Sequence[Shape]:
        return (self.item,)


class OpenArray(Array):
    """A `Sequence` or a `Collection`. It is a list, unless a tag names another class."""

    OTHERS = (tuple, set, frozenset)
    renderer = None

    @override
    def dump(self, value: Iterable[Any]) -> Document:
        return with_class(super().dump(value), type(value))

    @override
    def fits(self, value: Any) -> bool:
        return super().fits(list(value) if type(value) in self.OTHERS else value)

    @override
    def read(self, document: Document, exact: bool) -> Any:
        if (kind := tagged_class(document)) is None or kind not in self.OTHERS:
            return super().read(document, exact)
        return self._collected(kind, super().read(document.document, exact))


def _sorted(items: list[Document]) -> list[Document]:
    """The items of a set in an order that does not depend on the hash seed."""
    keys = list(map(untagged, items))
    if not all(type(key) is int for key in keys):
        keys = [key if type(key) is str else _compact(key) for key in keys]
    if len(set(keys)) < len(keys):  # Only their tags tell some items apart.
        keys = [(key, repr(item)) for key, item in zip(keys, items, strict=True)]
    return [items[position] for position in sorted(range(len(items)), key=keys.__getitem__)]


def _has_opaque(description: TypeJson) -> bool:
    """Whether values of the type may be opaque, so that programs cannot hash them."""
    if not is_list(description):
        return bool(description == "run_id")
    if description[:1] == ["opaque"]:
        return all(description[1] != kind.__name__ for kind in PATHS)
    return any(map(_has_opaque, description))


class FixedTuple(Shape):
    form = "array"

    def __init__(self, items: Sequence[Any], dialect: Dialect, compile: Compiler) -> None:
        super().__init__(tuple, dialect, compile)
        self.items = [compile(item, dialect.inner) for item in items]

    @override
    def dump(self, value: tuple[Any, ...]) -> Document:
        if len(value) != len(self.items):
            return self.write_undeclared(value)
        return [shape.write(item) for shape, item in zip(self.items, value, strict=True)]

    @override
    def fits(self, value: Any) -> bool:
        if not super().fits(value) or len(value) != len(self.items):
            return False
        return all(shape.fits(item) for shape, item in zip(self.items, value, strict=True))

    @override
    def read(self, document: Document, exact: bool) -> Any:
        if not is_plain_list(document):
            return self.read_other(document, exact)
        if len(document) != len(self.items):
            raise ValueConversionError(f"a tuple of {len(self.items)} is expected, not one of {len(document)}")
        return tuple(shape.read(item, exact) for shape, item in zip(self.items, document, strict=True))

    @override
    def describe(self, describer: Describer) -> TypeJson:
        return ["tuple", *map(describer, self.items)]

    @override
    def parts(self) -> Sequence[Shape]:
        return self.items


class Dictionary(Shape):
    """In JSON, a key that is not written as a string is replaced by its JSON text.

    A key has no position, so its item gets the tag `key`, with whether the key is JSON text and with the key's tags.
    """

    form = "object"

    def __init__(self, key: Any, item: Any, dialect: Dialect, compile: Compiler) -> None:
        super().__init__(dict, dialect, compile)
        self.key, self.item = compile(key, dialect.inner), compile(item, dialect.inner)

    @override
    def dump(self, value: dict[Any, Any]) -> Document:
        document = dict(map(self._write_entry, value, value.values(), strict=True))
        if len(document) < len(value):
            raise ValueConversionError("two keys of the dict are the same in JSON; use keys of one type")
        return document

    @override
    def fits(self, value: Any) -> bool:
        return super().fits(value) and all(map(self.key.fits, value)) and all(map(self.item.fits, value.values()))

    @cached_property
    def _has_alike_keys(self) -> bool:
        return self.problem() is not None

    def _write_entry(self, key: Any, item: Any) -> tuple[Any, Document]:
        document, written = self.key.write(key), self.item.write(item)
        if type(document) is str:
            return document, written
        document, tags = split(document)
        is_native = self.dialect is Dialect.STRUCT and isinstance(document, Hashable)
        is_json = not is_native and type(document) is not str
        is_alike = KEEPS_CLASSES.get() if type(self.key) is Untyped else self._has_alike_keys
        if tags or (is_json and is_alike) or escaped(document, "$bytes"):
            written = Tagged(written, "key", [is_json, tags])
        return _compact(document) if is_json else document, written

    @override
    def read(self, document: Document, exact: bool) -> Any:
        if not is_plain_dict(document):
            return self.read_other(document, exact)
        return {self._read_key(key, item, exact): self.item.reader(item, exact) for key, item in document.items()}

    def _read_key(self, key: Any, item: Document, exact: bool) -> Any:
        if isinstance(item, Tagged) and item.name == "key":
            with suppress(ValueConversionError, ValueError, TypeError):  # The type of the keys may have changed.
                is_json, tags = item.detail
                hash(read := self.key.read(join(json.loads(key) if is_json else key, tags), exact))
                return read
        with suppress(ValueConversionError):
            return self.key.read(key, exact=True)
        with suppress(ValueConversionError, ValueError, TypeError):
            return self.key.read(json.loads(key), exact)
        return self.key.read(key, exact)

    @override
    def describe(self, describer: Describer) -> TypeJson:
        key = describer(self.key)
        return opaque(self) if _has_opaque(key) else ["dict", key, describer(self.item)]

    @override
    def parts(self) -> Sequence[Shape]:
        return self.key, self.item

    @override
    def problem(self) -> str | None:
        choices = list(walk(self.key, lambda shape: shape.parts() if shape.form in ("union", "wrapper") else ()))
        samples = [shape.dump(value) for shape in choices for value in shape.values]
        forms = {shape.form for shape in choices}
        resembles_json = forms & {"text", "decimal"} or any(map(_is_json_text, samples))
        has_others = forms & {"null", "bool", "int", "float", "array", "object"} or any(
            type(sample) is not str for sample in samples
        )
        if resembles_json and has_others:
            return f"keys of type {self.key.name} cannot be told apart in JSON, where every key is a string"
        return None


def _is_json_text(document: Document) -> bool:
    try:
        json.loads(document)
    except ValueError, TypeError:
        return False
    return True


def _typed_dicts(annotation: Any) -> Iterator[tuple[Any, dict[Any, Any]]]:
    """A TypedDict and its ancestors, each with the values of its type variables. Their MRO has only `dict`."""
    kind = typing.get_origin(annotation) or annotation
    yield kind, (bindings := type_bindings(annotation, kind))
    bases: tuple[Any, ...] = kind.__dict__.get("__orig_bases__", ())
    for base in bases:
        if hasattr(typing.get_origin(base) or base, "__required_keys__"):
            yield from _typed_dicts(substituted(base, bindings))


class TypedDictionary(Shape):
    """A TypedDict. Keys that it does not declare are kept, as in any dict."""

    form = "object"

    def __init__(self, annotation: Any, dialect: Dialect, compile: Compiler) -> None:
        super().__init__(dict, dialect, compile)
        self.annotation = annotation

    @cached_property
    def _other(self) -> Shape:
        """The shape under an undeclared key. `extra_items` counts only if it has a `Sealed` part."""
        for kind, bindings in _typed_dicts(self.annotation):
            extra = substituted(writable(evaluated(getattr(kind, "__extra_items__", Any), kind)), bindings)
            if declares_sealed(extra):
                return self.compile(extra, self.dialect.inner)
        return self.compile(Any, self.dialect.inner)

    @cached_property
    def _hints(self) -> dict[str, Any]:
        return hints_of(typing.get_origin(self.annotation) or self.annotation)

    @cached_property
    def types(self) -> dict[str, Any]:
        bindings = type_bindings(self.annotation, typing.get_origin(self.annotation) or self.annotation)
        hints = {key: substituted(hint, bindings) for key, hint in self._hints.items()}
        # An inherited type variable is `Any` in the data of earlier releases, so only a `Sealed` one is replaced.
        for kind, inherited in _typed_dicts(self.annotation):
            given = {key: substituted(self._hints[key], inherited) for key in kind.__annotations__}
            hints |= {key: hint for key, hint in given.items() if declares_sealed(hint)}
        return hints

    @cached_property
    def fields(self) -> dict[str, Shape]:
        return {key: self.compile(hint, self.dialect.inner) for key, hint in self.types.items()}

    @cached_property
    def required(self) -> list[str]:
        # `__required_keys__` overlooks the qualifiers in annotations that are strings.
        declared = (typing.get_origin(self.annotation) or self.annotation).__required_keys__
        qualifiers = {key: getattr(typing.get_origin(hint), "_name", None) for key, hint in self._hints.items()}
        return [
            key for key, name in qualifiers.items() if name == "Required" or (key in declared and name != "NotRequired")
        ]

    @override
    def dump(self, value: dict[Any, Any]) -> Document:
        if not all(type(key) is str for key in value):
            return self.write_undeclared(value)
        return {key: self.fields.get(key, self._other).write(item) for key, item in value.items()}

    @override
    def fits(self, value: Any) -> bool:
        if not super().fits(value) or not set(self.required) <= value.keys() <= self.fields.keys():
            return False
        return all(self.fields[key].fits(item) for key, item in value.items())

    @override
    def read(self, document: Document, exact: bool) -> Any:
        if not is_plain_dict(document) or (exact and not set(self.required) <= document.keys() <= self.fields.keys()):
            return self.read_other(document, exact)
        return {key: self.fields.get(key, self._other).read(item, exact) for key, item in document.items()}

    @override
    def describe(self, describer: Describer) -> TypeJson:
        return ["typeddict", {key: describer(shape) for key, shape in self.fields.items()}, self.required]

    @override
    def parts(self) -> Iterable[Shape]:
        return [*self.fields.values(), *([self._other] if type(self._other) is not Untyped else [])]

    @property
    @override
    def name(self) -> str:
        return type_name(self.annotation)
