"""The interface of shapes, and the dialects in which they write."""

import enum
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from contextvars import ContextVar
from functools import cached_property
from typing import Any, Protocol, TypeAlias

from konik.sdk.errors import ValueConversionError
from konik.sdk.values.codec.secrecy import IS_ENCRYPTED
from konik.sdk.values.codec.tags import Tagged, split
from konik.sdk.values.paths import opaque_name

Document: TypeAlias = Any
"""A value as JSON data. In the native dialects it may also hold datetimes, bytes, WfRunIds and `NativeStruct`s."""

TypeJson: TypeAlias = Any
"""The description of a type that the cluster's programs read."""

_NAME_BYTES_MAX = 200

IS_PROBING = ContextVar("is_probing", default=False)
"""Whether documents are only written to be read back and compared, so that they never leave the process."""

ADMITS_NONE = ContextVar("admits_none", default=False)
"""Whether None is a value of every type, as in a call between Python functions, which checks no annotation."""


class Dialect(enum.Enum):
    """The place of a value, which decides how a few types are written."""

    VARIABLE = enum.auto()
    """A whole VariableValue."""
    STRUCT = enum.auto()
    """Inside a value of a StructDef."""
    JSON = enum.auto()
    PYDANTIC = enum.auto()
    """Inside a pydantic model, where values are written as pydantic writes them."""
    MSGSPEC = enum.auto()

    def __init__(self, _: int) -> None:
        self.is_native = self.name in ("VARIABLE", "STRUCT")
        self.is_library = self.name in ("PYDANTIC", "MSGSPEC")

    @property
    def inner(self) -> Dialect:
        """The dialect of a collection's items."""
        return Dialect.JSON if self is Dialect.VARIABLE else self


class Describer(Protocol):
    """Makes the type JSON of the parts of a shape."""

    added: Iterable[type]
    """Those of `ADDED_SUBCLASSES` that it describes."""

    def __call__(self, shape: Shape) -> TypeJson: ...

    def class_id(self, kind: type) -> str: ...


Compiler: TypeAlias = Callable[[Any, Dialect], "Shape"]
Renderer: TypeAlias = Callable[[Any, list[Document]], str | None]
"""Returns the JSON text of a value and appends its deferred parts, or returns None at once. See `generated.py`."""
Reader: TypeAlias = Callable[[Document, bool], Any]


class Shape(ABC):
    """Writes and reads the values of one annotation in one dialect."""

    form = "any"
    """The kind of document that it writes. `unions.py` compares forms."""
    values: Sequence[Any] = ()
    """All its values, if the form is `choice`."""
    is_masked = False
    is_envelope = False
    """Whether its values are `Stored` or `Sealed`."""
    is_sealed = False
    """Whether its values are `Sealed`, or have such a part that none of its `parts` stands for."""
    is_sendable = True
    """False if `problem` concerns every value."""
    is_lossy = False
    """Whether `problem` changes a value without an error. No part of a type may be lossy, not even an optional one."""
    is_decoded = True
    """Whether `read` gives the value. Otherwise pydantic makes the value from what `read` gives."""
    verbatim: Sequence[type] = ()
    """The built-in classes whose values are their own documents, unless a number needs an escape."""

    def __init__(self, kind: Any, dialect: Dialect, compile: Compiler) -> None:
        self.kind, self.dialect, self.compile = kind, dialect, compile

    def write(self, value: object) -> Document:
        """The document of a value. Python does not enforce annotations, so a value of another class is written too."""
        return self.dump(value) if type(value) is self.kind else self.write_undeclared(value)

    @cached_property
    def renderer(self) -> Renderer | None:
        """A quicker way to the JSON text of `write`, which records and their lists have."""
        return None

    @cached_property
    def reader(self) -> Reader:
        """The quickest equivalent of `read`."""
        return self.read

    def write_constant(self, value: object) -> Document:
        """Like `write`, but without tags unless they change what is read. They would change a fingerprint."""
        document = self.write(value)
        plain, tags = split(document)
        with suppress(ValueConversionError):
            if tags and self.write(self.read(plain, exact=False)) != document:
                return document
        return plain

    def write_undeclared(self, value: object) -> Document:
        """Writes a value by its own class, unless that would send a `Stored` or `Sealed` part as plain data."""
        own = self.compile(type(value), self.dialect)
        if value is not None and not self._is_kept_by(own):
            raise ValueConversionError(
                f"{self.name} has a Stored or Sealed part, which this {own.name} would send as plain data. "
                "Pass a value of the declared type"
            )
        return own.dump(value)

    def _is_kept_by(self, own: Shape) -> bool:
        if self.holds_envelope and not own.holds_envelope:
            return False
        return not self.holds_sealed or IS_ENCRYPTED.get() or self.is_sealed_by(own)

    def is_sealed_by(self, other: Shape) -> bool:
        """Whether the shape of another class seals each part that this one seals."""
        return self in (other, getattr(other, "carrier", None))

    @cached_property
    def holds_sealed(self) -> bool:
        return any(shape.is_sealed for shape in walk(self, readable_parts))

    @cached_property
    def holds_envelope(self) -> bool:
        """Whether it or a part of it is `Stored` or `Sealed`."""
        return any(shape.is_envelope for shape in walk(self, readable_parts))

    @abstractmethod
    def dump(self, value: Any) -> Document:
        """The document of a value of this shape's own class."""

    @abstractmethod
    def read(self, document: Document, exact: bool) -> Any:
        """The value of a document. With `exact`, only a document that this shape could have written is accepted."""

    def read_other(self, document: Document, exact: bool) -> Any:
        """Reads a document that has none of this shape's classes. Only one with a needless tag can still fit."""
        if self.is_admitted_none(document, exact):
            return None
        if not isinstance(document, Tagged):
            raise self.misfit(document)
        return self.read(document.document, exact)

    def is_admitted_none(self, document: Document, exact: bool) -> bool:
        """Only pydantic checks annotations, so the fields of its models admit none."""
        return document is None and not exact and self.dialect is not Dialect.PYDANTIC and ADMITS_NONE.get()

    def fits(self, value: Any) -> bool:
        """Whether the value has exactly this type, at any depth. It decides among a union's members of one class."""
        return type(value) is self.kind

    @abstractmethod
    def describe(self, describer: Describer) -> TypeJson:
        """The type JSON."""

    def parts(self) -> Iterable[Shape]:
        """The shapes directly inside this one. Raises NameError if their annotations cannot be resolved."""
        return ()

    def problem(self) -> str | None:
        """The reason why values of this shape would not arrive unchanged, without regard to its parts."""
        return None

    @property
    def name(self) -> str:
        return type_name(self.kind)

    def misfit(self, document: Document) -> ValueConversionError:
        """The error for a document of the wrong class."""
        return ValueConversionError(f"{self.name} is expected, not {type_name(type(document))}")

    def malformed(self, document: Document) -> ValueConversionError:
        """The error for a document of the right class that stands for no value."""
        return ValueConversionError(f"{self.name} is expected, and this {type_name(type(document))} is not a valid one")


def readable_parts(shape: Shape) -> Iterable[Shape]:
    try:
        return shape.parts()
    except NameError:  # A class that cannot be read cannot be sent either.
        return ()


def type_name(annotation: Any) -> str:
    """The name of a type in messages."""
    return annotation.__name__ if isinstance(annotation, type) else repr(annotation).replace("typing.", "")


def opaque(shape: Shape, carrier: TypeJson = None) -> TypeJson:
    """Describes a shape whose values programs can only pass on."""
    name = opaque_name(shape.name, shape.kind).encode()[:_NAME_BYTES_MAX].decode(errors="ignore")
    by_form = {"array": ["list", "any"], "object": ["dict", "any", "any"]}
    return ["opaque", name, carrier or by_form.get(shape.form, "any")]


def walk(root: Shape, enter: Callable[[Shape], Iterable[Shape]] = lambda shape: shape.parts()) -> Iterator[Shape]:
    """Every shape that can be reached from `root`, once."""
    seen = set[Shape]()

    def visit(shape: Shape) -> Iterator[Shape]:
        if shape not in seen:
            seen.add(shape)
            yield shape
            for part in enter(shape):
                yield from visit(part)

    return visit(root)
