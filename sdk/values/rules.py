"""Applies the rules of a type that the cluster cannot: validators, patterns, and those inside a `Stored` value."""

import typing
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import lru_cache, partial, wraps
from itertools import repeat
from types import NoneType
from typing import Annotated, Any, Final

from konik.api.pb.values_pb2 import VariableValue
from konik.sdk.context_variables import setting
from konik.sdk.errors import ValueConversionError
from konik.sdk.values.annotations import is_alias, is_secret_class, is_union, resolved, substituted, type_bindings
from konik.sdk.values.codec.classes import FINAL_KEY
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.shape import IS_PROBING, Dialect, type_name
from konik.sdk.values.codec.trust import TRUST, Trust
from konik.sdk.values.narrowing import class_of
from konik.sdk.values.records import field_types, hints_of, is_record, record_of
from konik.sdk.values.schema import holds_envelope
lazy from konik.api.programs.notes import BUILT, PLAIN, Asking
lazy from konik.sdk.values import askings, constraints
lazy from konik.sdk.values.notes import NoteReader

VALIDATED: Final = FINAL_KEY
"""The `VariableValue.claim` of a value that needs no worker to validate it."""

_CACHED_MAX: Final = 4096
_MISSES: Final = "does not match"
"""The verb for a rule that the cluster may not check."""
_BREAKS: Final = "breaks"


def cached_by_annotation[R](function: Callable[..., R]) -> Callable[..., R]:
    """Caches a function whose first argument is an annotation. The metadata of one need not be hashable."""
    remembering = lru_cache(_CACHED_MAX)(function)

    @wraps(function)
    def call(annotation: Any, *arguments: Any) -> R:
        try:
            hash(annotation)
        except TypeError:
            return function(annotation, *arguments)
        return remembering(annotation, *arguments)

    return call


_field_types = cached_by_annotation(field_types)


@cached_by_annotation
def needing_python(annotation: Any) -> tuple[str, ...]:
    """Names the rules of a type that only Python can apply, apart from those inside a `Stored` or `Sealed` value."""
    reader = NoteReader(str, opens_envelopes=False)
    reader.read(tuple[annotation])  # Only inside another type does the reader follow a record's subclasses.
    return tuple(f"{place} ({rule})" if place else rule for place, rule in reader.unchecked.items())


@cached_by_annotation
def asking_of(annotation: Any) -> Asking | None:
    """Says which values need the verdict of their class. It is None if the cluster's is always enough."""
    return askings.chosen(annotation, has_code=bool(needing_python(annotation)))


def claim_of(declared: Any) -> str:
    """Returns the claim with which a value that its class has built needs no worker to be accepted."""
    if (asking := asking_of(declared)) is None:
        return ""
    return PLAIN if asking is Asking.IN_DOUBT else BUILT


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
        # Nothing is uploaded or sealed.
        with setting(IS_PROBING, holds_envelope(declared)), setting(TRUST, Trust.NONE):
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


def _problems(value: Any, annotation: Any, place: str, *, is_in_model: bool = False) -> Iterator[str]:
    """Inside its own classes, pydantic has applied everything but the constraints of msgspec, which it ignores."""
    annotation = resolved(annotation)
    origin, arguments = typing.get_origin(annotation) or annotation, typing.get_args(annotation)
    inside = partial(_problems, is_in_model=is_in_model)
    if origin is Annotated:
        yield from _of_annotated(value, annotation, place, is_in_model)
    elif is_union(annotation):
        members = [each for each in arguments if each is not NoneType and shape_of(each, Dialect.JSON).fits(value)]
        found = [next(inside(value, each, place), "") for each in members if value is not None]
        yield from found[:1] if all(found) else ()
    elif value is None:
        if not is_in_model and (origin in (bool, int, float, str, bytes, list, dict) or is_record(origin)):
            yield f"{place} is None, and not of the type {type_name(annotation)}"
    elif _is_only_an_annotation(origin) and not isinstance(value, origin):
        if not is_in_model and (reason := constraints.refusal_of(_adapter(origin), value)):
            yield f"{place} {_MISSES} its validator: {reason}"
    elif is_record(kind := class_of(value)):
        yield from _of_fields(value, annotation if origin is kind else kind, is_in_model)
    elif typing.is_typeddict(origin) and issubclass(kind, Mapping):
        for key, hint in hints_of(origin).items():
            if key in value:
                yield from inside(value[key], substituted(hint, type_bindings(annotation, origin)), f"the key {key}")
    elif issubclass(kind, Mapping) and arguments:
        for key, item in value.items():
            yield from inside(key, arguments[0], f"a key of {place}")
            yield from inside(item, arguments[1], f"an item of {place}") if len(arguments) == 2 else ()
    elif issubclass(kind, list | tuple | set | frozenset | deque) and arguments:
        is_fixed = origin is tuple and arguments[-1] is not ...
        for item, hint in zip(value, arguments if is_fixed else repeat(arguments[0]), strict=False):
            yield from inside(item, hint, f"an item of {place}")
    elif arguments and is_secret_class(origin) and isinstance(value, origin):
        yield from inside(value.get_secret_value(), arguments[0], place)


def _of_annotated(value: Any, annotation: Any, place: str, is_in_model: bool) -> Iterator[str]:
    """Outside a model, a validator checks the value, but does not change it."""
    demanded = _constraints(annotation, is_in_model)
    broken = [f"{place} {_BREAKS} {bound}" for bound in demanded.broken_bounds(value)]
    yield from broken
    if not broken and (reason := demanded.refusal(value)):
        yield f"{place} {_MISSES} its validator: {reason}"
    yield from _problems(value, annotation.__origin__, place, is_in_model=is_in_model)


@cached_by_annotation
def _constraints(annotation: Any, is_in_model: bool) -> constraints.Constraints:
    inner, *notes = typing.get_args(annotation)
    return constraints.Constraints(inner, list(filter(constraints.is_of_msgspec, notes)) if is_in_model else notes)


def _is_only_an_annotation(kind: Any) -> bool:
    """Whether it is one of pydantic's types such as `EmailStr`, whose values have another class."""
    return isinstance(kind, type) and hasattr(kind, "__get_pydantic_core_schema__") and not is_record(kind)


@cached_by_annotation
def _adapter(kind: type) -> Any:
    return constraints.adapter_for(kind)


def _of_fields(value: object, annotation: Any, is_in_model: bool) -> Iterator[str]:
    kind = class_of(value)
    is_in_model |= hasattr(kind, "__pydantic_validator__")
    if is_in_model and not _holds_constraint_of_msgspec(annotation):
        return
    types = _field_types(annotation)
    for name, field in record_of(kind).fields.items():
        item = getattr(value, name, field.default)
        if item is not field.default and not (class_of(item) is class_of(field.default) and item == field.default):
            yield from _problems(item, types[name], f"{kind.__name__}.{name}", is_in_model=is_in_model)


@cached_by_annotation
def _holds_constraint_of_msgspec(annotation: Any) -> bool:
    pending, classes = [annotation], set[type]()
    while pending:
        if constraints.is_of_msgspec(part := pending.pop()):
            return True
        pending += typing.get_args(part)
        origin = typing.get_origin(part) or part
        has_parts = is_record(origin) or typing.is_typeddict(origin) or is_alias(origin)
        if has_parts and origin not in classes:
            classes.add(origin)
            pending += _parts_of(origin)
    return False


def _parts_of(kind: Any) -> Iterable[Any]:
    if is_alias(kind):
        return [resolved(kind)]
    return (_field_types(kind) if is_record(kind) else hints_of(kind)).values()
