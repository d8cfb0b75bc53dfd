"""Generates one function that writes a record class and one that reads it, as `dataclasses` generates `__init__`.

A list of records otherwise costs several calls for each field. A generated function handles the usual value itself, and
leaves any other value, field or document to its shape. It keeps the shape's order and does nothing twice, so the bytes,
errors and warnings are the same.

The writer renders JSON text directly, because `json.dumps` costs more than the rest. A part that has tags, or is
missing, is *deferred*: the text has `NaN` in its place, and `document_with` makes an ordinary document of both.

msgspec only parses. It writes other bytes for floats and non-ASCII strings, and its typed decoder reports a misfit only
after it has run constructors, which a fallback would run again.
"""

import json
import keyword
import math
from collections.abc import Callable, Mapping, Sequence
from json.encoder import encode_basestring_ascii
from types import FunctionType, NoneType
from typing import Any, Final

from konik.sdk.values.codec.scalars import INT64_MAX, INT64_MIN
from konik.sdk.values.codec.shape import Document, Reader, Renderer, Shape
from konik.sdk.values.records import MISSING, Field

Slots = Mapping[str, tuple[Field, Shape]]
"""The fields of a record with their shapes, by their keys."""

_TEXTS: Final = {
    NoneType: "'null' if item is None",
    bool: "('true' if item else 'false') if type(item) is bool",
    int: f"item if type(item) is int and {INT64_MIN} <= item <= {INT64_MAX}",
    float: "item if type(item) is float and isfinite(item)",
    str: "quoted(item) if type(item) is str",
}
"""For each verbatim class, the start of a conditional expression whose `str` is the item's JSON."""

_encode: Final = json.JSONEncoder(allow_nan=False).encode


def record_renderer(record: Shape, slots: Slots, tag: Mapping[str, Document]) -> Renderer | None:
    """For a class without a validator."""
    if not all(_can_be_written(field.name) for field, _ in slots.values()):
        return None
    names: dict[str, Any] = {"isfinite": math.isfinite, "quoted": encode_basestring_ascii, "field_text": _field_text}
    lines, pieces = ["if type(value) is not kind: return None"], [repr(_encode(dict(tag)).removesuffix("}"))]
    for number, (key, (field, shape)) in enumerate(slots.items()):
        names[f"shape{number}"] = shape
        choices = [*(_TEXTS[each] for each in shape.verbatim), f"field_text(shape{number}, item, deferred)"]
        lines += [
            f"try: item = value.{field.name}",
            "except AttributeError: item = MISSING",
            f"text{number} = {' else '.join(choices)}",
        ]
        pieces += [repr(f"{', ' if number or tag else ''}{_encode(key)}: "), f"f'{{text{number}}}'"]
    render: Renderer = _function(
        record, "render", "value, deferred", [*lines, f"return {' '.join(pieces)} '}}'"], names
    )
    return render


def array_renderer(item: Shape) -> Renderer | None:
    """Returns None for items that `json.dumps` writes more quickly together."""
    if (render_item := item.renderer) is None:
        return None

    def render(value: Any, deferred: list[Document]) -> str | None:
        if type(value) not in (list, tuple):  # A set is sorted by its documents.
            return None
        return f"[{', '.join([render_item(each, deferred) or _text_of(item, each, deferred) for each in value])}]"

    return render


def _field_text(shape: Shape, value: object, deferred: list[Document]) -> str:
    return _defer(MISSING, deferred) if value is MISSING else _text_of(shape, value, deferred)


def _text_of(shape: Shape, value: object, deferred: list[Document]) -> str:
    if shape.renderer is not None and (text := shape.renderer(value, deferred)):
        return text
    document = shape.write(value)
    try:
        return _encode(document)
    except TypeError, ValueError:
        return _defer(document, deferred)


def _defer(document: Document, deferred: list[Document]) -> str:
    deferred.append(document)
    return "NaN"


def document_with(text: str, deferred: Sequence[Document]) -> Document:
    """Returns the document of a renderer's text, with its deferred parts."""
    parts = iter(deferred)
    return json.loads(
        text,
        parse_constant=lambda _: next(parts),
        object_pairs_hook=lambda pairs: {key: item for key, item in pairs if item is not MISSING},
    )


def record_reader(
    record: Shape, slots: Slots, read_field: Callable[..., Any], refusal: Callable[[Exception], Exception]
) -> Reader:
    """Returns the equivalent of `record.read`, for a class whose constructor takes all its fields."""
    keywords = [field.argument for field, _ in slots.values()]
    if not keywords or not all(map(_can_be_written, keywords)):
        return record.read
    names: dict[str, Any] = {"read_field": read_field, "refusal": refusal}
    items = [f"item{number}" for number in range(len(slots))]
    # With every key and no more, a document has neither `$class` nor `$final`.
    lines = [
        f"if type(document) is not dict or len(document) != {len(slots)}: return record.read(document, exact)",
        f"try: {'; '.join(f'{item} = document[{key!r}]' for item, key in zip(items, slots, strict=True))}",
        "except KeyError: item0 = MISSING",  # Outside the handler, a later error does not get this one as its context.
        "if item0 is MISSING: return record.read(document, exact)",
    ]
    for item, slot in zip(items, slots.values(), strict=True):
        names[f"slot_of_{item}"] = slot
        test = " or ".join(_has_class(item, each) for each in slot[1].verbatim) or False
        lines.append(f"if not ({test}): {item} = read_field(slot_of_{item}, {item}, exact)")
    arguments = items if _takes_in_order(record.kind, keywords) else map("{}={}".format, keywords, items, strict=False)
    lines += [
        f"try: return kind({', '.join(arguments)})",
        "except (TypeError, ValueError) as error: raise refusal(error) from error",
    ]
    read: Reader = _function(record, "read", "document, exact", lines, names)
    return read


def _has_class(variable: str, kind: type) -> str:
    return f"{variable} is None" if kind is NoneType else f"type({variable}) is {kind.__name__}"


def _can_be_written(name: str) -> bool:
    """Whether source code can have this name. The parser would normalise some non-ASCII names."""
    return name.isascii() and name.isidentifier() and not keyword.iskeyword(name)


def _takes_in_order(kind: Any, keywords: Sequence[str]) -> bool:
    """Whether no code can tell positional arguments, which are quicker, from these keywords."""
    new, init = kind.__new__, kind.__init__
    if new is not object.__new__ or type(init) is not FunctionType or type(kind) is not type:
        return False
    code = init.__code__
    return code.co_posonlyargcount <= 1 and list(code.co_varnames[1 : code.co_argcount]) == keywords


def _function(record: Shape, name: str, parameters: str, lines: Sequence[str], names: dict[str, Any]) -> Any:
    source = "\n    ".join([f"def {name}({parameters}):", *lines])
    names = {**names, "record": record, "kind": record.kind, "MISSING": MISSING}
    exec(compile(source, f"<generated {name} of {record.kind.__qualname__}>", "exec"), names)
    return names[name]
