"""Finds the `Sealed` parts of a type or a value before other code than the codec serializes it.

A library or a converter ignores the marker, and its output does not show what it has used. It is therefore never given
a `Sealed` part. The search reads annotations instead of shapes, because such code also takes types that have no shape.

A field's own serializer is skipped, and the receiver computes a model's computed fields. A value that cannot be written
without the hook, as under `model_serializer` or `convert`, is refused. If it is sealed as a whole, all hooks run.
"""

import ast
import inspect
import sys
import typing
from annotationlib import Format, get_annotations
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from contextvars import ContextVar
from dataclasses import dataclass
from functools import lru_cache, partial
from types import NoneType
from typing import Annotated, Any, Final, ForwardRef, Literal, cast

from konik.sdk.errors import ValueConversionError
from konik.sdk.values import settings
from konik.sdk.values.annotations import resolved
from konik.sdk.values.markers import Marking, Sealed, marking_in
from konik.sdk.values.narrowing import class_of, is_subclass
from konik.sdk.values.records import is_record, library_of, record_of
from konik.sdk.values.registry import converter_of

IS_ENCRYPTED: Final = ContextVar("is_encrypted", default=False)
"""Whether the document that is being written is part of a `Sealed` value, so that any code may write it."""

_LEAVES: Final = frozenset({NoneType, bool, int, float, str, bytes})
_CLASSES_MAX: Final = 4_096


@dataclass(frozen=True, eq=False)
class _Unreadable:
    """The metadata of `object` where it stands for an annotation that cannot be evaluated."""

    parts: tuple[Any, ...]


def declares_sealed(annotation: Any) -> bool:
    """Whether `Sealed` occurs in an annotation, or in the annotations of a class that it names, at any depth."""
    return _class_declares(annotation) if isinstance(annotation, type) else _search(annotation)


@lru_cache(_CLASSES_MAX)
def _class_declares(kind: type) -> bool:
    return _search(kind)


def _search(root: Any) -> bool:
    pending, seen = [root], set[int]()  # The list keeps each object alive, so its id is not reused.
    for each in pending:
        if id(each) in seen:
            continue
        seen.add(id(each))
        origin, arguments = typing.get_origin(each), typing.get_args(each)
        if origin is Annotated:
            parts = [part for note in arguments[1:] if isinstance(note, _Unreadable) for part in note.parts]
            if Marking.SEALED in marking_in((*arguments[1:], *parts)):
                return True
            pending += parts
            pending += (arguments[0], *(result_of(each, each.func, object) for each in arguments[1:] if _is_hook(each)))
        elif origin is not None:
            pending += () if origin is Literal else (origin, *arguments)
        elif isinstance(each, type):
            pending += _named_by(each)
        else:
            with suppress(NameError):
                pending.append(resolved(each))
    return False


def _named_by(kind: type) -> Iterator[Any]:
    yield from annotations_of(kind).values()
    yield getattr(kind, "__extra_items__", None)
    yield from (each for base in kind.__mro__ for each in vars(base).get("__orig_bases__", ()) if typing.get_args(each))
    if library_of(kind) in ("pydantic", "attrs"):  # They also get types from arguments and from local names.
        with suppress(NameError):
            yield from (field.type for field in record_of(kind).fields.values())
    if library_of(kind) == "pydantic":
        yield from cast(Any, kind).__pydantic_generic_metadata__["args"]
        hooks = cast(Any, kind).__pydantic_decorators__
        for group in (hooks.computed_fields, hooks.field_serializers, hooks.model_serializers):
            yield from (result_of(hook.info, hook.func, kind) for hook in group.values())


def _is_hook(note: object) -> bool:
    return type(note).__name__ in ("PlainSerializer", "WrapSerializer")


def result_of(options: Any, function: Any, model: type) -> Any:
    """The declared result of a computed field or a serializer of pydantic."""
    declared = options.return_type
    if declared is sys.modules["pydantic_core"].PydanticUndefined:
        function = getattr(function, "fget", None) or getattr(function, "func", function)  # It may be a property.
        declared = written_annotations(function).get("return")
    return evaluated(declared, model, getattr(function, "__globals__", None))


def annotations_of(kind: type) -> dict[str, Any]:
    """The annotations of a class and its ancestors. Unlike in `hints_of`, an unreadable one does not hide the rest."""
    bases = (base for base in reversed(kind.__mro__) if base.__module__.partition(".")[0] not in _LIBRARIES)
    return {name: each for base in bases for name, each in _own_annotations(base).items()}


_LIBRARIES: Final = frozenset({"builtins", "pydantic", "msgspec"})


@lru_cache(_CLASSES_MAX)
def _own_annotations(kind: type) -> dict[str, Any]:
    return {name: evaluated(each, kind) for name, each in written_annotations(kind).items()}


def written_annotations(owner: Any) -> dict[str, Any]:
    """The annotations of one class or function, which may be strings."""
    try:
        if not isinstance(owner, type) and not hasattr(owner, "__annotations__"):
            owner = inspect.unwrap(owner)  # `wraps` gives only a function the annotations.
        return inspect.get_annotations(owner) if isinstance(owner, type) else getattr(owner, "__annotations__", {})
    except NameError, ImportError:
        return get_annotations(owner, format=Format.STRING)


def return_annotation(function: Any) -> Any:
    """Evaluates only the return annotation of a callable, which is `Any` if there is none."""
    while isinstance(function, partial):
        function = cast(Any, function).func
    if not (inspect.isroutine(function) or inspect.isclass(function) or hasattr(function, "__wrapped__")):
        function = function.__call__
    names = getattr(inspect.unwrap(function), "__globals__", {})
    parameters = {each.__name__: each for each in getattr(function, "__type_params__", ())}
    return evaluated(written_annotations(function).get("return", Any), object, names | parameters)


def evaluated(annotation: Any, owner: type, names: dict[str, Any] | None = None) -> Any:
    """Evaluates one annotation of a class, or else as many of its parts as possible."""
    names = names or getattr(sys.modules.get(owner.__module__), "__dict__", {})
    local = {**vars(owner), **(names or {}), owner.__name__: owner}

    def evaluate(part: Any) -> Any:
        return typing.get_type_hints(type("Holder", (), {"__annotations__": {"it": part}}), names, local, True)["it"]

    with suppress(Exception):  # An annotation is any expression.
        return evaluate(annotation)
    # The parts are searched by the caller, because they may name the class whose annotations are being read.
    return Annotated[object, _Unreadable(tuple(_readable_parts(annotation, evaluate)))]


def _readable_parts(part: Any, evaluate: Callable[[Any], Any]) -> list[Any]:
    """The values of the largest parts of an annotation that can be evaluated."""
    with suppress(Exception):
        return [evaluate(ast.unparse(part) if isinstance(part, ast.AST) else part)]
    inner: Iterable[Any] = ()
    match part:
        case ast.Name(Sealed.__name__) | ast.Attribute(attr=Sealed.__name__):  # Only type checkers import the marker.
            return [Sealed()]
        case str(text) | ForwardRef(__forward_arg__=text) | ast.Constant(str(text)):
            with suppress(SyntaxError):
                inner = [ast.parse(text, mode="eval").body]
        case ast.Subscript(generic, ast.Tuple(arguments)):
            inner = [generic, *arguments]
        case ast.AST():
            inner = ast.iter_child_nodes(part)
        case _:
            inner = typing.get_args(part)
    return [found for each in inner for found in _readable_parts(each, evaluate)]


def is_unreadable(annotation: Any) -> bool:
    """Whether this result of `evaluated` stands for an annotation that cannot be evaluated."""
    return any(isinstance(each, _Unreadable) for each in getattr(annotation, "__metadata__", ()))


def writable(annotation: Any) -> Any:
    """A result of `evaluated` for the codec. An unreadable one with a `Sealed` part is sealed as a whole."""
    if not is_unreadable(annotation):
        return annotation
    return Annotated[object, Sealed()] if declares_sealed(annotation) else object


def may_hide_sealed(annotation: Any) -> bool:
    """Whether an unreadable annotation must be treated as sealed. In a process with a key, any name may be an alias."""
    return is_unreadable(annotation) and (declares_sealed(annotation) or not settings.keyring().is_empty)


def sealed_class_in(value: object) -> type | None:
    """The class of the first object in a value that declares a `Sealed` part. `Any` and a base class can hide one."""
    pending, seen = [value], set[int]()
    for each in pending:
        if (kind := class_of(each)) not in _LEAVES and id(each) not in seen:
            if _class_declares(kind):
                return kind
            seen.add(id(each))
            pending += _inside(each, kind, is_root=each is value)
    return None


def _inside(value: Any, kind: type, *, is_root: bool) -> Iterable[Any]:
    if is_subclass(kind, Mapping):
        return (*value, *value.values())
    if is_subclass(kind, (list, tuple, set, frozenset, deque)):
        return list(value)
    # Any other object, such as a database session, can lead to everything in the process.
    if not (is_root or is_record(kind) or converter_of(kind) or hasattr(kind, "__get_pydantic_core_schema__")):
        return ()
    slots = (each for base in kind.__mro__ for each in vars(base).values() if inspect.ismemberdescriptor(each))
    return (*getattr(value, "__dict__", {}).values(), *(getattr(value, each.__name__, None) for each in slots))


def require_unsealed(value: object, writer: str) -> None:
    """Raises ValueConversionError if `writer`, which is about to serialize the value, would expose a part of it."""
    if not IS_ENCRYPTED.get() and (found := sealed_class_in(value)) is not None:
        raise ValueConversionError(exposure(writer, found.__name__))


def exposure(writer: str, holder: str) -> str:
    """The reason for a refusal."""
    return (
        f"{writer} would send the Sealed part of {holder} as plain data; mark the whole value as Sealed, or give that "
        "part a field of its own in a plain record"
    )
