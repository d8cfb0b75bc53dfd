"""Converts a WfRun's inputs, and the values that a search asks for, to the strings that the index of inputs holds."""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Final

from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_spec_pb2 import IndexedInput
from konik.statemachine.limits import INDEX_TEXT_CHARACTERS_MAX, WORDS_INDEXED_MAX
from konik.statemachine.values.numbers import parse_double, parse_int
from konik.statemachine.values.text import json_text
from konik.statemachine.values.text.json_text import Json
from konik.statemachine.values.text.render import index_text

Scalar = bool | int | float | str

WORD: Final = ".~"
"""Separates a field's path from the number of the word with which an indexed rest of its text starts."""

_UUID: Final = re.compile("-?".join(f"([0-9a-f]{{{digits}}})" for digits in (8, 4, 4, 4, 12)))


def variable_of(path: str) -> str:
    """Returns the name of the input that a path such as `order.customer` starts with."""
    return path.partition(".")[0]


def texts(fields: Iterable[IndexedInput], inputs: Mapping[str, VariableValue]) -> Iterator[tuple[str, str]]:
    """Yields the path and the text of each field that has a value. None and masked fields of structs have no text."""
    documents: dict[str, Json] = {}
    for field in fields:
        name, *names = field.path.split(".")
        if name in inputs and name not in documents:
            documents[name] = _readable(inputs[name])
        found = documents.get(name)
        for depth, spellings in enumerate(zip(field.keys, names, strict=True), 1):
            key = next((each for each in spellings if each in found), None) if isinstance(found, dict) else None
            if isinstance(found, dict) and key is not None:
                found = found[key]
            else:
                # Only the last key can be missing and take its default. A missing parent gives no value.
                found = scalar(field.default_value) if isinstance(found, dict) and depth == len(names) else None
        if isinstance(found, dict):
            found = found.get("$int")  # An integer beyond 64 bits.
        if isinstance(found, Scalar) and (text := text_of(field.form, found)) is not None:
            yield field.path, text
            words = str(found).split() if field.has_words else []
            for number in range(1, min(len(words), WORDS_INDEXED_MAX)):
                yield f"{field.path}{WORD}{number}", index_text(VariableValue(str=" ".join(words[number:])))


def _readable(value: VariableValue) -> Json:
    """Returns the parts of a value that may be indexed, as JSON data."""
    if value.HasField("json_obj"):
        return json_text.document(value)
    if value.HasField("struct"):
        fields = value.struct.struct.fields
        return {name: None if fields[name].masked else _readable(fields[name].value) for name in sorted(fields)}
    return scalar(value)


def strings(value: VariableValue) -> Iterator[str]:
    """Yields the strings in a value, except those in masked fields."""
    pending = [json_text.document(value) if value.HasField("json_arr") else _readable(value)]
    while pending:
        if isinstance(part := pending.pop(), str):
            yield part
        elif isinstance(part, dict | list):
            pending += part.values() if isinstance(part, dict) else part


def scalar(value: VariableValue) -> Scalar | None:
    """Returns the content of a STR, INT, DOUBLE or BOOL, and None for any other value."""
    case = value.WhichOneof("value")
    content: Scalar | None = getattr(value, case) if case in ("str", "int", "double", "bool") else None
    return content


def scalar_at(value: VariableValue, keys: Iterable[str]) -> Scalar | None:
    """Returns the scalar at a path of keys, or None. A masked field of a struct has none."""
    found = _readable(value)
    for key in keys:
        found = found.get(key) if isinstance(found, dict) else None
    found = found.get("$int") if isinstance(found, dict) else found
    return found if isinstance(found, Scalar) else None


def form_of(value: Scalar) -> IndexedInput.Form:
    if isinstance(value, bool):
        return IndexedInput.BOOLEAN
    return IndexedInput.TEXT if isinstance(value, str) else IndexedInput.NUMBER


def own_text(value: VariableValue) -> str | None:
    """Returns the `text_of` a value in its own form, or None unless it is a scalar."""
    if value.int:  # Nearly every start of a task takes one of these two shortcuts.
        return str(value.int)
    if 0 < len(text := value.str) <= INDEX_TEXT_CHARACTERS_MAX:
        return text
    return None if (found := scalar(value)) is None else text_of(form_of(found), found)


def text_of(form: IndexedInput.Form, value: Scalar) -> str | None:
    """Returns a string of bounded length that equal values of this form share. None if the value has another form."""
    text = _FORMS[form](value)
    return None if text is None else index_text(VariableValue(str=text))


def _text(value: Scalar) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)


def _number(value: Scalar) -> str | None:
    if isinstance(value, str):
        text = value.strip()
        if text.isascii() and text.removeprefix("-").isdigit() and parse_int(text) is None:
            return text  # It is beyond 64 bits, and a float would round it.
        number = parse_int(text) or parse_double(text)
        return None if number is None else _number(number)
    if isinstance(value, bool):
        return None
    # A search for 5 must also find 5.0.
    return str(int(value)) if isinstance(value, float) and value.is_integer() else repr(value)


def _boolean(value: Scalar) -> str | None:
    text = _text(value).strip().lower()
    return text if text in ("true", "false") else None


def _uuid(value: Scalar) -> str | None:
    groups = _UUID.fullmatch(_text(value).strip().lower())
    return None if groups is None else "-".join(groups.groups())


_FORMS: Final[dict[int, Callable[[Scalar], str | None]]] = {
    IndexedInput.TEXT: _text,
    IndexedInput.NUMBER: _number,
    IndexedInput.BOOLEAN: _boolean,
    IndexedInput.UUID: _uuid,
}
