"""Refuses a value with a part that would not arrive as it is, although its type can be sent."""

from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from copy import deepcopy
from datetime import datetime
from functools import lru_cache
from itertools import chain, repeat
from types import NoneType
from typing import Any, Final, cast

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.values_pb2 import VariableValue
from konik.sdk.errors import ValueConversionError
from konik.sdk.logs import logger
from konik.sdk.values.codec.classes import RecordShape
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.containers import Array, Dictionary, FixedTuple, TypedDictionary, Untyped
from konik.sdk.values.codec.enveloped import Enveloped
from konik.sdk.values.codec.members import is_value_enum
from konik.sdk.values.codec.models import ModelShape
from konik.sdk.values.codec.shape import Dialect, Shape, walk
from konik.sdk.values.codec.tags import KEPT_CLASSES
from konik.sdk.values.codec.unions import Alternatives
from konik.sdk.values.codec.wrappers import unwrapped
from konik.sdk.values.conversion import to_value
from konik.sdk.values.narrowing import class_of

log = logger(__name__)

JSON_SCALARS: Final = frozenset({NoneType, bool, int, float, str})
NATIVE: Final = (datetime, bytes, WfRunId, VariableValue)
"""These need no declared type if they are the whole value."""

_KEPT: Final = frozenset({*JSON_SCALARS, *KEPT_CLASSES.values(), list})

_CACHED_MAX: Final = 4096
_KEY_CHARACTERS_MAX: Final = 60


def sent(value: object, declared: Any, subject: str) -> VariableValue:
    """Like `to_value`, for a receiver that reads the value as `declared`. Raises ValueConversionError for a loss."""
    message = to_value(value, declared)
    require_kept(value, declared, subject)
    return message


def require_kept(value: object, declared: Any, subject: str) -> None:
    """Checks a value that has been encoded. The error has no value, and no key if the type has a mask or a seal."""
    if type(value) not in JSON_SCALARS and type(value) not in NATIVE:
        for loss in losses_in(value, declared):
            raise ValueConversionError(f"in {subject}, {loss}")


def losses_in(value: object, declared: Any) -> Iterator[str]:
    shape = shape_of(declared, Dialect.VARIABLE)
    return _losses(value, shape, "", _may_hide(shape))


def is_kept(kind: type) -> bool:
    """Whether the values of the class need no declared type."""
    return kind in _KEPT or is_value_enum(kind)


def lost_class(kind: type) -> str:
    advice = 'Declare it, or send plain data, such as `member.value` or `model.model_dump(mode="json")`'
    return f"a value of class {kind.__name__} would arrive as plain JSON, because its type is not declared. {advice}"


@lru_cache(_CACHED_MAX)
def warn(subject: str, loss: str) -> None:
    """Logs a loss, once."""
    log.warning("In %s, %s", subject, loss)


@lru_cache(_CACHED_MAX)
def _may_lose(shape: Shape) -> bool:
    try:
        return any(type(each) is Untyped or _has_undeclared_attributes(each) for each in walk(shape))
    except NameError:
        return False


def _has_undeclared_attributes(shape: Shape) -> bool:
    is_open = isinstance(shape, ModelShape) and shape.has_untyped_extra
    return is_open or bool(getattr(shape.kind, "__private_attributes__", None))


def _is_json(value: Any) -> bool:
    """A quick test for the common case. `Untyped.fits` makes a call for each item."""
    parts = [value]
    for part in parts:
        if (kind := part.__class__) is list:
            parts += part
        elif kind is dict and {str}.issuperset(map(type, part)):
            parts += part.values()
        elif kind not in JSON_SCALARS:
            return False
    return True


@lru_cache(_CACHED_MAX)
def _may_hide(shape: Shape) -> bool:
    return _may_lose(shape) and any(each.is_masked or each.is_sealed for each in walk(shape))


def _losses(value: Any, shape: Shape, path: str, hides_keys: bool) -> Iterator[str]:
    kind = class_of(value)
    if not _may_lose(shape) or not shape.is_decoded or _is_json(value):
        return
    parts: Iterable[tuple[Any, Shape, str]] = ()
    match shape := unwrapped(shape):
        case Untyped() | Dictionary() | TypedDictionary() if issubclass(kind, Mapping):
            untyped = shape_of(Any, Dialect.JSON)
            key, item = (shape.key, shape.item) if isinstance(shape, Dictionary) else (untyped, untyped)
            fields = shape.fields if isinstance(shape, TypedDictionary) else {}
            items = ((each, fields.get(name, item), _step_to(name, hides_keys)) for name, each in value.items())
            parts = chain(((name, key, ".keys()") for name in value), items)
        case Untyped() if kind in (list, tuple, set, frozenset):
            parts = _items(value, repeat(shape))
        case Untyped() if not is_kept(kind):
            yield (f"at {path}, " if path else "") + lost_class(kind)
        case Array() if issubclass(kind, list | tuple | set | frozenset):
            parts = _items(value, repeat(shape.item))
        case FixedTuple() if kind is tuple:
            parts = _items(value, shape.items)
        case Enveloped():
            parts = [(value, shape.content, "")]
        case Alternatives():
            members = list(map(unwrapped, shape.members))
            found = [each for each in members if each.fits(value)]
            found += [each for base in (*kind.__mro__, Any) for each in members if each.kind is base]
            parts = [(value, each, "") for each in found[:1]]
        case RecordShape() if issubclass(kind, shape.kind):
            for name in _changed_attributes(value):
                yield f"the private attribute {shape.name}.{name} would not be sent. Make it a field"
            path = path or shape.name
            parts = ((getattr(value, slot.name, None), inner, f".{slot.name}") for slot, inner in shape.slots.values())
            if isinstance(shape, ModelShape) and shape.has_untyped_extra:
                parts = chain(parts, [(value.model_extra, shape_of(Any, Dialect.JSON), ".model_extra")])
        case _:
            pass
    for part, inner, step in parts:
        if class_of(part) not in JSON_SCALARS:
            yield from _losses(part, inner, path + step, hides_keys)


def _items(values: Iterable[Any], shapes: Iterable[Shape]) -> Iterator[tuple[Any, Shape, str]]:
    return ((value, shape, f"[{index}]") for index, (value, shape) in enumerate(zip(values, shapes, strict=False)))


def _step_to(key: object, hides_keys: bool) -> str:
    return "[…]" if hides_keys else f"[{repr(key)[:_KEY_CHARACTERS_MAX]}]"


def _changed_attributes(model: Any) -> list[str]:
    """The private attributes of a pydantic model that a new one would not have. Objects such as locks do not count."""
    private = cast("dict[str, object] | None", getattr(model, "__pydantic_private__", None))
    # `model_construct` runs neither validators nor `__init__`, which may set them.
    if private and not model.__pydantic_decorators__.model_validators and not model.__pydantic_custom_init__:
        with suppress(Exception):  # `model_post_init` and `!=` are the user's code.
            new = model.model_construct(**deepcopy(model.__dict__)).__pydantic_private__
            data = (name for name, each in private.items() if shape_of(type(each), Dialect.JSON).is_sendable)
            return [name for name in data if private[name] != new.get(name)]
    return []
