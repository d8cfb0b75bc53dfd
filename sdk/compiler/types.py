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
from typing import Annotated, Any, ClassVar, Literal, TypeGuard, Union, get_type_hints
from uuid import UUID

from konik.sdk.source_files import is_library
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


class Chosen:
    """The type of a function that a run holds. Each set of functions has a subclass."""

    functions: ClassVar[dict[str, object]]


def function_type(functions: dict[str, object]) -> type:
    return type("function", (Chosen,), {"functions": functions})


def functions_of(annotation: Annotation) -> dict[str, object]:
    """The functions that a value of this type can be, by name. Empty for any other value."""
    kind = class_of(annotation)
    return kind.functions if kind is not None and issubclass(kind, Chosen) else {}


def functions_in(annotation: Annotation) -> dict[str, object]:
    """Like `functions_of`, including the functions inside a collection."""
    if not isinstance(annotation, types.GenericAlias):
        return functions_of(annotation)
    return {name: function for part in annotation.__args__ for name, function in functions_in(part).items()}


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
    if holders := [annotation for annotation in (first, *others) if functions_in(annotation)]:
        return _with_all_functions(holders, [first, *others])
    is_shared = all(class_of(each) is class_of(first) and marking_of(each) is marking_of(first) for each in others)
    return first if is_shared else _shared_base([first, *others])


def _shared_base(annotations: list[Annotation]) -> type | None:
    """The nearest base of several plain classes. A call of a method needs it to find their implementations."""
    kinds = list(map(class_of, annotations))
    if any(kind is None or is_record(kind) or issubclass(kind, (BaseException, enum.Enum)) for kind in kinds):
        return None
    bases = (base for base in kinds[0].__mro__ if not is_library(base.__module__))
    return next((base for base in bases if all(base in kind.__mro__ for kind in kinds)), None)


def _with_all_functions(holders: list[Annotation], annotations: list[Annotation]) -> Annotation:
    """Like `common`, where `holders` are the annotations that have functions. An empty list is not among them."""
    first = holders[0]
    if all(map(functions_of, annotations)):
        functions = {name: function for holder in holders for name, function in functions_of(holder).items()}
        return first if functions.keys() == functions_of(first).keys() else function_type(functions)
    if any(class_of(annotation) is not class_of(first) for annotation in annotations):
        return None
    arguments = list(map(typing.get_args, holders))
    if class_of(first) is tuple and any(... in parts or len(parts) != len(arguments[0]) for parts in arguments):
        return generic(tuple, common(map(element_of, holders)), ...)
    return generic(class_of(first), *map(common, zip(*arguments, strict=True)))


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
    if any(map(functions_in, arguments)):  # A call needs the functions, also if another part is not known.
        return origin[tuple(object if argument is None else argument for argument in arguments)]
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
