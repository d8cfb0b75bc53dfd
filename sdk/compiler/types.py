"""What annotations tell the compiler.

Programs are dynamically typed, so no result depends on these types. They name the types of variables for readers, and
let the compiler refuse a plain mismatch before a run meets it.
"""

import enum
import types
import typing
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import date, time, timedelta, tzinfo
from decimal import Decimal
from typing import Annotated, Any, Literal, TypeGuard, Union, get_type_hints
from uuid import UUID

from konik.sdk.values.markers import marking_in, marking_of
from konik.sdk.values.records import is_record

Annotation = Any
"""`type` alone would exclude unions and generics."""

IMMUTABLE = (str, int, float, bytes, range, Decimal, UUID, date, time, timedelta, tzinfo, enum.Enum, types.NoneType)
_PLAIN = (str, int, float, bool, bytes, list, dict)


@dataclass(eq=False)
class BoundLogger:
    """A logger of structlog or loguru, as a run holds it. A change of this class alters programs.

    The compiler translates its methods, so its type must follow it into and out of helper functions.
    """

    fields: dict[str, Any]


def is_logger(annotation: Annotation) -> bool:
    return BoundLogger in getattr(annotation, "__bases__", ())


def unwrapped(annotation: Annotation) -> Annotation:
    """The annotation without `Annotated` and `| None`. None for any other union, and for an envelope."""
    origin: Any = typing.get_origin(annotation)
    arguments: tuple[object, ...] = typing.get_args(annotation)
    if origin is Annotated:
        return None if marking_in(arguments[1:]) else unwrapped(arguments[0])
    if origin is Union:
        members = [each for each in arguments if each is not types.NoneType]
        return unwrapped(members[0]) if len(members) == 1 else None
    return common(map(type, arguments)) if origin is Literal else annotation


def is_exception_class(kind: object) -> TypeGuard[type[BaseException]]:
    return isinstance(kind, type) and issubclass(kind, BaseException)


def class_of(annotation: Annotation) -> Any:
    """The class of the values, such as `list` for `list[int] | None`. None if the annotation names no single class."""
    bare = unwrapped(annotation)
    found = typing.get_origin(bare) or bare
    return found if isinstance(found, type) and found not in (object, Any) else None


def common(annotations: Iterable[Annotation]) -> Annotation:
    """The annotation that all of these share, apart from None."""
    first, *others = [each for each in annotations if each is not types.NoneType] or [None]
    is_shared = all(class_of(each) is class_of(first) and marking_of(each) is marking_of(first) for each in others)
    return first if is_shared else None


def element_of(annotation: Annotation) -> Annotation:
    """The type that a loop over such a value yields."""
    kind, arguments = class_of(annotation), typing.get_args(unwrapped(annotation))
    if kind in (str, range):
        return str if kind is str else int
    if kind is tuple:
        return common(each for each in arguments if each is not ...)
    return arguments[0] if arguments and kind is not None and issubclass(kind, Iterable) else None


def item_of(annotation: Annotation, index: object) -> Annotation:
    """The type of `value[index]`."""
    kind, arguments = class_of(annotation), typing.get_args(unwrapped(annotation))
    if kind is not None and issubclass(kind, Mapping):
        return arguments[1] if len(arguments) == 2 else None
    # In `tuple[int, ...]` the arguments are not positions.
    if kind is tuple and ... not in arguments and isinstance(index, int) and -len(arguments) <= index < len(arguments):
        return arguments[index]
    return element_of(annotation)


def generic(origin: Any, *arguments: Annotation) -> Annotation:
    return origin if any(each is None for each in arguments) else origin[arguments]


def is_immutable(annotation: Annotation) -> bool:
    kind = class_of(annotation)
    return kind is not None and issubclass(kind, IMMUTABLE)


def conflicts(given: Annotation, wanted: Annotation) -> bool:
    """Whether no value of the one type can be a value of the other."""
    one, other = class_of(given), class_of(wanted)
    if not all(each in _PLAIN or is_record(each) for each in (one, other)):
        return False
    if {one, other} <= {int, float, bool}:
        # An int or a bool is accepted where a float is wanted, but a float would lose its fraction.
        return one is float and other is not float
    if all(each is dict or is_record(each) for each in (one, other)):
        return False  # both travel as JSON objects, and a worker may read either as the other
    return not issubclass(one, other) and not issubclass(other, one)


def named(annotation: Annotation) -> str:
    """The annotation as a user would write it."""
    is_class = isinstance(annotation, type) and not typing.get_args(annotation)
    return annotation.__name__ if is_class else str(annotation)


def hints_of(function: object) -> dict[str, Annotation]:
    """A function's annotations as hints. Those that cannot be evaluated give none."""
    try:
        return get_type_hints(function, include_extras=True)
    except Exception:  # An annotation can be any expression.
        return {}
