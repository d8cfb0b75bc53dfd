"""Applies the rules of a type that the cluster cannot: validators, patterns, and those inside a `Stored` value."""

import operator
import re
import sys
import typing
from collections.abc import Callable, Generator, Iterator, Mapping
from contextlib import suppress
from datetime import datetime, time
from functools import lru_cache
from itertools import repeat
from types import NoneType
from typing import Annotated, Any, Final

from konik.api.pb.values_pb2 import VariableValue
from konik.sdk.context_variables import setting
from konik.sdk.errors import ValueConversionError
from konik.sdk.values import losses
from konik.sdk.values.annotations import is_union, resolved
from konik.sdk.values.codec.classes import FINAL_KEY
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.shape import IS_PROBING, Dialect, type_name
from konik.sdk.values.late_constraints import EARLY_VALIDATORS, is_stripped
from konik.sdk.values.narrowing import class_of
from konik.sdk.values.records import hints_of, is_record, record_of
from konik.sdk.values.schema import holds_envelope
lazy from konik.sdk.values.notes import NoteReader, constraints_in

VALIDATED: Final = FINAL_KEY
"""The `VariableValue.claim` of a value that needs no worker to validate it."""

_CACHED_MAX: Final = 4096
_MISSES: Final = "does not match"
"""The verb for a rule that the cluster may not check."""
_BREAKS: Final = "breaks"
_REFUSED: Final = object()

_HOLDS: Final[dict[str, Callable[[Any, Any], object]]] = {
    "gt": operator.gt,
    "ge": operator.ge,
    "lt": operator.lt,
    "le": operator.le,
    "min_length": lambda value, bound: len(value) >= bound,
    "max_length": lambda value, bound: len(value) <= bound,
    "multiple_of": lambda value, bound: value / bound % 1 == 0,
    "pattern": lambda value, bound: re.search(bound, value),
    "tz": lambda value, bound: not isinstance(value, datetime | time) or (value.tzinfo is not None) == bound,
}


def needing_python(annotation: Any) -> tuple[str, ...]:
    """Names the rules of a type that only Python can apply, apart from those inside a `Stored` or `Sealed` value."""
    with suppress(TypeError):  # The metadata of an annotation need not be hashable.
        return _needing_python(annotation)
    return _needing_python.__wrapped__(annotation)


@lru_cache(_CACHED_MAX)
def _needing_python(annotation: Any) -> tuple[str, ...]:
    reader = NoteReader(str, opens_envelopes=False)
    reader.read(annotation)
    return tuple(f"{place} ({rule})" if place else rule for place, rule in reader.unchecked.items())


def sent(value: object, declared: Any, subject: str) -> VariableValue:
    """Converts a value for a run, which then needs no worker to validate it. Raises ValueConversionError."""
    is_valid = is_as_built(value, declared, subject)
    message = losses.sent(value, declared, subject)
    if is_valid:
        message.claim = VALIDATED
    return message


def is_as_built(value: object, declared: Any, subject: str) -> bool:
    """Whether the type has rules that need Python, and they leave the value as it is. Raises ValueConversionError."""
    has_rules = bool(needing_python(declared))
    if isinstance(value, VariableValue) or not (has_rules or holds_envelope(declared)):
        return False
    try:
        if not has_rules:  # An envelope reads its own content when it is made, but checks no constraint.
            require(value, declared)
            return False
        shape = shape_of(declared, Dialect.VARIABLE)
        with setting(IS_PROBING, holds_envelope(declared)):  # Nothing is uploaded or sealed.
            document = shape.write(value)
            problems = list(_problems(built := shape.read(document, exact=False), declared, "the value"))
            for problem in problems:
                if _MISSES in problem or IS_PROBING.get():
                    raise ValueConversionError(problem)
            if problems:  # The cluster refuses a broken bound itself, and names every wrong field.
                return False
            # A probe lacks the key `$final`, with which the receiver restores what a validator changes again.
            return (IS_PROBING.get() and is_record(class_of(value))) or bool(shape.write(built) == document)
    except ValueConversionError as error:
        raise ValueConversionError(f"{subject}: {error}") from None
    except RecursionError, NameError:  # The conversion itself explains these.
        return False


def require(value: object, declared: Any) -> None:
    """Raises ValueConversionError for a broken constraint. Only pydantic's constructors check those."""
    if problem := first_problem(value, declared):
        raise ValueConversionError(problem)


def first_problem(value: object, declared: Any) -> str:
    """Only a validator's own message can quote the value or a key, which may be masked. It follows a colon."""
    return next(_problems(value, declared, "the value"), "")


def _problems(value: Any, annotation: Any, place: str) -> Iterator[str]:
    annotation = resolved(annotation)
    kind, arguments = typing.get_origin(annotation) or annotation, typing.get_args(annotation)
    if kind is Annotated:
        yield from _of_annotated(value, annotation, place)
    elif is_union(annotation):
        members = [each for each in arguments if each is not NoneType and shape_of(each, Dialect.JSON).fits(value)]
        found = [next(_problems(value, each, place), "") for each in members if value is not None]
        yield from found[:1] if all(found) else ()
    elif value is None:
        if kind in (bool, int, float, str, bytes, list, dict) or is_record(kind):
            yield f"{place} is None, and not of the type {type_name(annotation)}"
    elif _is_only_an_annotation(kind) and not isinstance(value, kind):
        yield from _refused(value, kind, place)
    elif is_record(kind := class_of(value)):
        yield from _of_fields(value, kind)
    elif typing.is_typeddict(typing.get_origin(annotation) or annotation):
        for key, hint in hints_of(typing.get_origin(annotation) or annotation).items():
            yield from _problems(value[key], hint, f"the key {key}") if key in value else ()
    elif issubclass(kind, Mapping) and len(arguments) == 2:
        for key, item in value.items():
            yield from _problems(key, arguments[0], f"a key of {place}")
            yield from _problems(item, arguments[1], f"an item of {place}")
    elif issubclass(kind, list | tuple | set | frozenset) and arguments:
        is_fixed = typing.get_origin(annotation) is tuple and arguments[-1] is not ...
        for item, hint in zip(value, arguments if is_fixed else repeat(arguments[0]), strict=False):
            yield from _problems(item, hint, f"an item of {place}")


def _of_annotated(value: Any, annotation: Any, place: str) -> Iterator[str]:
    """As in pydantic, each rule judges what the earlier ones have made of the value."""
    inner, *notes = typing.get_args(annotation)
    strips = isinstance(value, str) and is_stripped(annotation)
    value = value.strip() if strips else value
    yield from _broken(value, constraints_in(notes), place, _MISSES if strips else _BREAKS)
    early = [note for note in reversed(notes) if type(note).__name__ in EARLY_VALIDATORS]
    built = value
    for note in (*early, *(note for note in notes if type(note).__name__ not in EARLY_VALIDATORS)):
        if type(note).__name__ in (*EARLY_VALIDATORS, "AfterValidator"):
            built = yield from _refused(built, Annotated[Any, note], place)
            if built is _REFUSED:
                return
        elif built is not value:
            yield from _broken(built, constraints_in([note]), place, _MISSES)
    yield from _problems(value, inner, place)


def _is_only_an_annotation(kind: Any) -> bool:
    """Whether it is one of pydantic's types such as `EmailStr`, whose values have another class."""
    return isinstance(kind, type) and hasattr(kind, "__get_pydantic_core_schema__") and not is_record(kind)


def _refused(value: object, annotation: Any, place: str) -> Generator[str, None, Any]:
    """Returns what pydantic has built, for further rules. Outside a model, Python would not change the value."""
    try:
        return _adapter(annotation).validate_python(value)
    except sys.modules["pydantic"].ValidationError as error:
        yield f"{place} {_MISSES} its validator: {error.errors(include_input=False)[0]['msg']}"
        return _REFUSED


@lru_cache(_CACHED_MAX)
def _adapter(annotation: Any) -> Any:
    return sys.modules["pydantic"].TypeAdapter(annotation)


def _of_fields(value: object, kind: type) -> Iterator[str]:
    is_checked = hasattr(kind, "__pydantic_validator__")
    for name, field in record_of(kind).fields.items():
        item = getattr(value, name, field.default)
        if item is not field.default and not (class_of(item) is class_of(field.default) and item == field.default):
            yield from () if is_checked else _problems(item, field.type, f"{kind.__name__}.{name}")


def _broken(value: object, constraints: Mapping[str, Any], place: str, verb: str) -> Iterator[str]:
    for name, bound in constraints.items():
        with suppress(TypeError):  # A constraint that does not apply to the value's class holds.
            if name in _HOLDS and not _HOLDS[name](value, bound):
                yield f"{place} {_MISSES} {bound}" if name == "pattern" else f"{place} {verb} {name}={bound}"
