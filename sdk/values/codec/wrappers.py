"""Shapes that write their values through another shape."""

import collections
import sys
import typing
from collections.abc import Callable, Iterable, Mapping, Sequence
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from functools import cached_property, partial
from typing import Any, override
from uuid import UUID

from konik.sdk.errors import ValueConversionError
from konik.sdk.values.annotations import resolved, substituted, type_bindings
from konik.sdk.values.codec.containers import instead_of, no_wire_format
from konik.sdk.values.codec.secrecy import IS_ENCRYPTED, declares_sealed, exposure, require_unsealed
from konik.sdk.values.codec.shape import Compiler, Describer, Dialect, Document, Shape, TypeJson, opaque, type_name
from konik.sdk.values.codec.tags import Tagged, untagged
from konik.sdk.values.narrowing import is_subclass


class Wrapper(Shape):
    """Has the values and documents of `inner`."""

    form = "wrapper"
    inner: Shape

    @override
    def write(self, value: Any) -> Document:
        return self.inner.write(value)

    @override
    def dump(self, value: Any) -> Document:
        return self.inner.dump(value)

    @override
    def fits(self, value: Any) -> bool:
        return self.inner.fits(value)

    @override
    def read(self, document: Document, exact: bool) -> Any:
        return self.inner.read(document, exact)

    @override
    def describe(self, describer: Describer) -> TypeJson:
        return describer(self.inner)

    @override
    def parts(self) -> Sequence[Shape]:
        return (self.inner,)


class Alias(Wrapper):
    """A `type` alias. It is compiled on first use, because it may refer to itself."""

    @cached_property
    @override
    def inner(self) -> Shape:  # type: ignore[override]
        return self.compile(resolved(self.kind), self.dialect)


class Remarked(Wrapper):
    """An `Annotated` type that is masked or has constraints."""

    def __init__(
        self, inner: Shape, is_masked: bool, constraints: Mapping[str, Any], check: Callable[[Any], object] | None
    ) -> None:
        super().__init__(inner.kind, inner.dialect, inner.compile)
        self.inner, self.is_masked, self._constraints, self._check = inner, is_masked, constraints, check

    @override
    def read(self, document: Document, exact: bool) -> Any:
        value = self.inner.read(document, exact)
        if self._check is not None:
            self._check(value)
        return value

    @override
    def describe(self, describer: Describer) -> TypeJson:
        inner = describer(self.inner)
        if not self._constraints:
            return inner
        checks = {}
        for name, bound in self._constraints.items():
            shape = self.compile(type(bound), Dialect.PYDANTIC)
            checks[name] = [describer(shape), untagged(shape.write(bound))]
        return ["checked", inner, checks]

    @property
    @override
    def name(self) -> str:
        return self.inner.name


def unwrapped(shape: Shape) -> Shape:
    while isinstance(shape, Wrapper):
        shape = shape.inner
    return shape


class Converted(Shape):
    """A class whose values travel as those of another shape. Programs cannot open them."""

    def __init__(
        self,
        kind: type,
        carrier: Shape,
        to_carrier: Callable[[Any], Any],
        from_carrier: Callable[[Any], Any],
        *,
        is_masked: bool = False,
        is_selective: bool = False,
    ) -> None:
        super().__init__(kind, carrier.dialect, carrier.compile)
        self.carrier, self._to_carrier, self.from_carrier = carrier, to_carrier, from_carrier
        self.form, self.is_masked = unwrapped(carrier).form, is_masked
        self.is_selective = is_selective
        """Whether `from_carrier` refuses the documents of other classes."""

    @override
    def dump(self, value: Any) -> Document:
        return self.carrier.write(self._to_carrier(value))

    @override
    def is_sealed_by(self, other: Shape) -> bool:
        return self.carrier.is_sealed_by(other)

    @override
    def fits(self, value: Any) -> bool:
        return super().fits(value) and (self.is_selective or self.carrier.fits(self._to_carrier(value)))

    @override
    def read(self, document: Document, exact: bool) -> Any:
        is_number_for_text = self.carrier.kind is str and type(document) in (int, float) and not exact
        try:
            carried = str(document) if is_number_for_text else self.carrier.read(document, exact)
        except ValueConversionError:
            raise self.misfit(document) from None
        try:
            return self.from_carrier(carried)
        except ValueError, KeyError, ArithmeticError:
            raise self.malformed(document) from None

    @override
    def describe(self, describer: Describer) -> TypeJson:
        return opaque(self, None if self.form in ("array", "object") else describer(self.carrier))

    @override
    def parts(self) -> Iterable[Shape]:
        return (self.carrier,)


class Foreign(Converted):
    """A class that a library or a converter serializes. That code ignores markers, so a `Sealed` part is refused."""

    def __init__(
        self,
        annotation: Any,
        carrier: Shape,
        to_carrier: Callable[[Any], Any],
        from_carrier: Callable[[Any], Any],
        writer: str,
    ) -> None:
        kind = typing.get_origin(annotation) or annotation
        super().__init__(kind, carrier, to_carrier, from_carrier, is_selective=True)
        self._annotation, self._writer = annotation, f"{writer} of {self.name}"

    @cached_property
    @override
    def is_sendable(self) -> bool:  # type: ignore[override]
        return self.problem() is None

    @cached_property
    @override
    def is_sealed(self) -> bool:  # type: ignore[override]
        return declares_sealed(self._annotation)

    @override
    def is_sealed_by(self, other: Shape) -> bool:
        return False

    @override
    def dump(self, value: Any) -> Document:
        if not self.is_sendable and not IS_ENCRYPTED.get():
            raise ValueConversionError(self.problem())
        require_unsealed(value, self._writer)
        return super().dump(value)

    @override
    def problem(self) -> str | None:
        return exposure(self._writer, type_name(self._annotation)) if self.is_sealed else None


class Unsupported(Shape):
    """A type without a wire format. A value of a supported class can still be written in its place."""

    is_sendable = False

    def __init__(self, kind: Any, dialect: Dialect, compile: Compiler, parts: Sequence[Shape] = ()) -> None:
        super().__init__(kind, dialect, compile)
        self._parts = parts

    @cached_property
    @override
    def is_sealed(self) -> bool:  # type: ignore[override]
        return not self._parts and declares_sealed(self.kind)

    @override
    def is_sealed_by(self, other: Shape) -> bool:
        return any(part.is_sealed_by(other) for part in self._parts)

    @override
    def dump(self, value: object) -> Document:
        raise no_wire_format(type(value))

    @override
    def read(self, document: Document, exact: bool) -> Any:
        if type(self.kind) is type and isinstance(document, self.kind):
            return document
        return self.read_other(document, exact)

    @override
    def describe(self, describer: Describer) -> TypeJson:
        return opaque(self)

    @override
    def parts(self) -> Sequence[Shape]:
        return self._parts

    @override
    def problem(self) -> str:
        if declares_sealed(self.kind):
            return f"{type_name(self.kind)} has a Sealed part that Konik cannot write; use a plain record or a list"
        return f"no VariableType for {type_name(self.kind)}: {instead_of(self.kind)}"


def subclass_shape(annotation: Any, kind: Any, dialect: Dialect, compile: Compiler) -> Shape | None:
    """The shape of a subclass of a built-in class. Its constructor is given a value of the base class."""
    if kind is bytearray:
        return Converted(kind, compile(bytes, dialect), bytes, kind)
    for scalar, (to_base, from_base) in _SCALAR_BASES.items():
        if is_subclass(kind, scalar):
            return Converted(kind, compile(scalar, dialect), to_base, partial(from_base, kind))
    base = _collection_base(kind)
    if base is None:
        return None
    declared = (typing.get_args(each) for each in (annotation, *getattr(kind, "__orig_bases__", ())))
    arguments = _base_arguments(annotation) or next(filter(None, declared), ())
    if is_subclass(kind, collections.Counter):
        arguments = (*(arguments or [Any]), int)
    carrier = compile(base[arguments] if arguments else base, dialect)
    if kind is collections.Counter:
        return CounterShape(kind, carrier, base, kind)
    if is_subclass(kind, collections.defaultdict):
        return FactoryLost(kind, carrier, base, partial(kind, None))
    return (DequeShape if is_subclass(kind, collections.deque) else Converted)(kind, carrier, base, kind)


def _base_arguments(annotation: Any) -> tuple[Any, ...]:
    """The arguments that reach the built-in base of a class such as `class Table(dict[str, T], Generic[T])`.

    Without a `Sealed` part, the arguments are taken as they are written, which earlier releases have stored.
    """
    if not declares_sealed(annotation):
        return ()
    for owner in (typing.get_origin(annotation) or annotation).__mro__:
        bases: tuple[Any, ...] = owner.__dict__.get("__orig_bases__", ())
        for base in bases:
            if getattr(typing.get_origin(base), "__module__", None) in ("builtins", "collections"):
                own = dict(zip(base.__parameters__, typing.get_args(annotation), strict=False))
                return typing.get_args(substituted(base, type_bindings(annotation, owner) or own))
    return ()


def _collection_base(kind: type) -> Any:
    """The built-in collection that represents the class, or None."""
    if is_subclass(kind, collections.deque):
        return list
    return next((base for base in _COLLECTIONS if base in kind.__mro__), None)


class CounterShape(Converted):
    """A Counter, which programs can open if they can open a dict with its keys."""

    @override
    def describe(self, describer: Describer) -> TypeJson:
        carrier = describer(self.carrier)
        return ["counter", carrier[1]] if carrier[0] == "dict" else super().describe(describer)


class DequeShape(Converted):
    """A deque, whose `maxlen` is a tag."""

    @override
    def dump(self, value: Any) -> Document:
        document = super().dump(value)
        return document if value.maxlen is None else Tagged(document, "maxlen", value.maxlen)

    @override
    def read(self, document: Document, exact: bool) -> Any:
        if not isinstance(document, Tagged):
            return super().read(document, exact)
        value, maxlen = self.read(document.document, exact), document.detail
        if document.name == "maxlen":
            if type(maxlen) is not int or not len(value) <= maxlen <= sys.maxsize:
                raise self.malformed(document.document)
            collections.deque[Any].__init__(value, list(value), maxlen)  # A subclass may have other parameters.
        return value


class FactoryLost(Converted):
    """A defaultdict, which can be written but arrives without its factory."""

    is_lossy = True

    @override
    def problem(self) -> str:
        return f"a {self.name} would arrive without its default factory; declare a dict"


def _via_text(kind: Any, value: Any) -> Any:
    return kind.fromisoformat(value.isoformat()).replace(tzinfo=value.tzinfo, fold=value.fold)


def _construct(kind: Any, value: Any) -> Any:
    return kind(value)


_COLLECTIONS: tuple[Any, ...] = (dict, list, tuple, set, frozenset)
_SCALAR_BASES: dict[Any, tuple[Callable[[Any], Any], Callable[[Any, Any], Any]]] = {
    str: (str.__str__, _construct),
    int: (int.__int__, _construct),
    float: (float.__float__, _construct),
    bytes: (bytes, _construct),
    Decimal: (Decimal, _construct),
    UUID: (lambda value: UUID(int=value.int), lambda kind, value: kind(str(value))),
    datetime: (partial(_via_text, datetime), _via_text),
    date: (lambda value: date.fromordinal(value.toordinal()), lambda kind, value: kind.fromordinal(value.toordinal())),
    time: (partial(_via_text, time), _via_text),
    timedelta: (
        lambda value: timedelta.__add__(timedelta(), value),
        lambda kind, value: kind(days=value.days, seconds=value.seconds, microseconds=value.microseconds),
    ),
}
"""How a value of a subclass becomes one of its base class, and back. A subclass comes before its base class."""
