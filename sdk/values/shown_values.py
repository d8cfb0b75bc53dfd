"""Finds the masked parts of a value that a form or a stream shows. The cluster's types do not say where they are."""

import json
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Any

from konik.sdk.values import schema
from konik.sdk.values.codec.classes import RecordShape
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.containers import Array, Dictionary, FixedTuple, TypedDictionary, Untyped
from konik.sdk.values.codec.shape import Dialect, Shape, walk
from konik.sdk.values.narrowing import is_dict, is_list

_Key = str | int | None


def masked_paths(annotation: Any) -> list[str]:
    """Returns `UserTaskNode.hidden`."""
    return sorted({json.dumps(each) for each in _paths(shape_of(annotation or Any, Dialect.JSON), ())})


def hidden(document: Any, annotation: Any) -> Any:
    """Returns the JSON of a value with asterisks for its masked parts."""
    for path in _paths(shape_of(annotation, Dialect.JSON), ()):
        document = _hidden(document, path)
    return document


def _hidden(document: object, path: Sequence[_Key]) -> object:
    if not path:
        return "*****"
    key, *rest = path
    if is_dict(document):
        return {name: _hidden(part, rest) if key in (None, name) else part for name, part in document.items()}
    if is_list(document):
        return [_hidden(part, rest) if key in (None, index) else part for index, part in enumerate(document)]
    return document


def is_declared(annotation: Any) -> bool:
    """Whether the type names the class of each outermost record, so that its masks are known."""
    shapes = walk(
        shape_of(annotation or Any, Dialect.JSON), lambda it: () if isinstance(it, RecordShape) else it.parts()
    )
    return not any(isinstance(each, Untyped) for each in shapes)


def _paths(shape: Shape, enclosing: tuple[Shape, ...]) -> Iterator[list[_Key]]:
    """A part is masked as a whole if it contains itself, or if its document has no known keys."""
    if not schema.has_mask(shape):
        return
    parts = [] if shape.is_masked or shape in enclosing else list(_parts(shape))
    if not parts:
        yield []
    for keys, part in parts:
        yield from ([*keys, *rest] for rest in _paths(part, (*enclosing, shape)))


def _parts(shape: Shape) -> Iterator[tuple[Sequence[_Key], Shape]]:
    """Yields each part with the key that it has in the shape's document, if any."""
    match shape:
        case RecordShape(form="object"):
            yield from (([key], slot.shape) for key, slot in shape.slots.items())
            for subclass in shape.subclasses().values():
                with suppress(NameError):  # A class that cannot be read cannot be sent either.
                    yield from _parts(shape_of(subclass, shape.dialect))
        case RecordShape(form="array") | FixedTuple():
            yield from (([index], each) for index, each in enumerate(shape.parts()))
        case TypedDictionary():
            yield from (([key], each) for key, each in shape.fields.items())
        case Array():
            yield [None], shape.item
        case Dictionary() if not schema.has_mask(shape.key):
            yield [None], shape.item
        case _:
            yield from (([], each) for each in shape.parts() if shape.form in ("union", "wrapper", "root"))
