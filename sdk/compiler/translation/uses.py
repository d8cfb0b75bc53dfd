"""The operations that a workflow applies to its values, and the classes that each of them can reach.

An option of a class changes only some operations, so most workflows can use such a class. Annotations tell which.
"""

import ast
import enum
import typing
from collections.abc import Iterator
from contextlib import suppress
from typing import Annotated, Any, Literal, NamedTuple

from konik.api.programs.tree import Expression
from konik.sdk.compiler.source import Source
from konik.sdk.compiler.types import IMMUTABLE, Annotation, class_of
from konik.sdk.values.annotations import is_union, resolved
from konik.sdk.values.markers import Marking, marking_in
from konik.sdk.values.narrowing import is_subclass
from konik.sdk.values.own_members import own_members
from konik.sdk.values.records import Field, field_types, is_record, record_of


class Operation(enum.Flag):
    """What Python does through a class's special methods or its library."""

    TEXT = enum.auto()
    EQUALITY = enum.auto()
    ORDER = enum.auto()
    HASH = enum.auto()
    IDENTITY = enum.auto()
    CONSTRUCTION = enum.auto()
    REPLACEMENT = enum.auto()
    ASSIGNMENT = enum.auto()
    COPY = enum.auto()
    DEEP_COPY = enum.auto()
    DUMP = enum.auto()
    JSON_DUMP = enum.auto()


COMPARISON = Operation.EQUALITY | Operation.ORDER | Operation.HASH
"""Sorting and hashing also test for equality."""

_SHALLOW = Operation.REPLACEMENT | Operation.ASSIGNMENT | Operation.COPY | Operation.IDENTITY


class Reach(enum.IntEnum):
    NEVER = 0
    POSSIBLE = 1
    """The type is not known, or names a base class."""
    DECLARED = 2


class Use(NamedTuple):
    operation: Operation
    types: tuple[Annotation, ...]
    """The types of the values that the operation is applied to."""
    node: ast.AST
    source: Source
    operands: tuple[Expression, ...] = ()
    """For a comparison or a lookup, the two values that meet."""
    keywords: tuple[str, ...] = ()
    is_logged: bool = False
    """Its result only goes into a log line, so a difference from Python changes nothing else."""

    is_repr: bool = False
    """Whether the text is that of `repr`."""

    def needs_repr(self, kind: type) -> bool:
        """Whether printing certainly calls `__repr__` for an instance of the class, as a collection does."""
        is_inside = self.is_repr or all(class_of(annotation) in (list, tuple, dict, set) for annotation in self.types)
        return is_inside and kind in self.certain_classes()

    def reach(self, kind: type) -> Reach:
        """Whether the operation gets to an instance of the class."""
        found = Reach.NEVER
        for each in (each for annotation in self.types for each in classes_in(annotation, self.operation)):
            if each is kind:
                return Reach.DECLARED
            if each in kind.__mro__:
                found = Reach.POSSIBLE
        return found

    def certain_classes(self) -> list[type]:
        """The classes that it gets to, without those of a union that an `isinstance` may have narrowed."""
        return [kind for each in self.types if class_of(each) for kind in classes_in(each, self.operation)]


def classes_in(annotation: Annotation, operation: Operation) -> Iterator[type]:
    """The classes that the operation visits in a value of this type.

    `object` stands for a part that is not known, and `Marking` for one that is `Stored` or `Sealed`.
    """
    pending: list[Any] = [object if annotation is None else annotation]
    seen: list[Any] = []
    while pending:
        if (each := pending.pop()) in seen:
            continue
        seen.append(each)
        if (meant := resolved(each)) is not each:
            pending.append(meant)
            continue
        origin: Any = typing.get_origin(each)
        arguments, kind = typing.get_args(each), origin or each
        if origin is Annotated and marking_in(arguments[1:]):
            yield Marking
        elif origin is Annotated or origin is Literal or is_union(each):
            pending += (
                arguments[:1] if origin is Annotated else map(type, arguments) if origin is Literal else arguments
            )
        elif kind is Any or not isinstance(kind, type):
            yield object
        else:
            yield kind
            if operation not in _SHALLOW and not is_subclass(kind, IMMUTABLE):
                pending += _parts(each, kind, operation)


def _parts(annotation: Annotation, kind: type, operation: Operation) -> list[Annotation]:
    if not is_record(kind):
        return [each for each in typing.get_args(annotation) if each is not ...] or [object]
    if operation is Operation.TEXT and "__str__" in dict(own_members(kind)):  # Only `repr` prints its fields.
        return [object]
    with suppress(NameError):
        fields = record_of(kind).fields
        return [each for name, each in field_types(annotation).items() if _is_visited(fields[name], kind, operation)]
    return [object]


def _is_visited(field: Field, kind: type, operation: Operation) -> bool:
    if operation is Operation.TEXT:
        return field.is_shown and "__repr__" not in dict(own_members(kind))
    return operation not in COMPARISON or (field.is_compared and record_of(kind).has_eq)
