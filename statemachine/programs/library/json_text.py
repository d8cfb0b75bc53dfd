"""`json.dumps` and `json.loads`."""

import json
from dataclasses import dataclass, field
from json.encoder import encode_basestring, encode_basestring_ascii
from typing import Final, override

from konik.statemachine import version
from konik.statemachine.programs.documents import nesting
from konik.statemachine.programs.errors import Raised, raised, type_error, unsupported, value_error
from konik.statemachine.programs.library.tables import function
from konik.statemachine.programs.meter import INT_BITS_MAX, LEVEL_FRAMES
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.operations import exception_attributes
from konik.statemachine.programs.operations.comparison import truth
from konik.statemachine.programs.operations.sorting import sort
from konik.statemachine.programs.operations.text import charged
from konik.statemachine.programs.runtime import Lambda, Runtime
from konik.statemachine.programs.values import paths
from konik.statemachine.programs.values.iteration import items_of
from konik.statemachine.programs.values.kinds import (
    List,
    Sequence,
    Tuple,
    checked_int,
    integer_limit,
    mismatch,
    plain,
    type_name,
)
from konik.statemachine.programs.values.mappings import Dict
from konik.statemachine.yielding import paced_for

_SCALARS: Final = (type(None), bool, int, float)
_EXPECTING_NAME: Final = "Expecting property name enclosed in double quotes"
_STRUCTURE_ERRORS: Final = frozenset(
    (_EXPECTING_NAME, "Expecting value", "Expecting ',' delimiter", "Expecting ':' delimiter", "Extra data")
)
_STRING_ERRORS: Final = frozenset(("Unterminated string starting at", "Invalid control character at"))
_OTHER_ERROR: Final = "the JSON text has an invalid or unterminated string, or a byte order mark"


@dataclass
class _Writer:
    _runtime: Runtime
    _ascii_only: bool
    _indent: str | None
    _comma: str
    _colon: str
    _sort_keys: bool
    _default: Value
    pieces: list[str] = field(default_factory=list)

    def _emit(self, text: str) -> None:
        self._runtime.spend(3)
        self.pieces.append(charged(self._runtime, text))

    def _string(self, text: str) -> None:
        self._runtime.spend(10 + len(text) // 4)
        self._emit(encode_basestring_ascii(text) if self._ascii_only else encode_basestring(text))

    def _new_line(self, depth: int) -> None:
        if self._indent is not None:
            self._runtime.spend_text(len(self._indent) * depth)
            self._emit("\n" + self._indent * depth)

    def write(self, original: Value, enclosing: tuple[Value, ...], depth: int) -> None:
        self._runtime.spend(20 + len(enclosing))
        value = plain(self._runtime, original)
        if type(value) is str:
            return self._string(value)
        if type(value) in _SCALARS:
            return self._emit(json.dumps(value))
        if isinstance(value, (List, Tuple, Dict)) and any(original is each for each in enclosing):
            raise value_error("Circular reference detected")
        self._runtime.enter()
        if isinstance(value, (List, Tuple, Dict)):
            self._container(value, (*enclosing, original), depth)
        elif self._default is not None:
            self.write(self._default(original), enclosing, depth)
        else:
            problem = f"Object of type {type_name(original).rpartition('.')[2]} is not JSON serializable"
            raise type_error(problem) if paths.is_path(original) else mismatch(problem, original)
        self._runtime.leave()

    def _container(self, value: Sequence | Dict, enclosing: tuple[Value, ...], depth: int) -> None:
        is_dict = isinstance(value, Dict)
        pairs = (
            value.pairs(self._runtime) if isinstance(value, Dict) else list(enumerate(items_of(self._runtime, value)))
        )
        if is_dict and self._sort_keys:
            pairs = sort(self._runtime, pairs, [key for key, _ in pairs], reverse=False)
        self._emit("{" if is_dict else "[")
        for number, (key, item) in enumerate(pairs):
            self._emit(self._comma if number else "")
            self._new_line(depth + 1)
            if is_dict:
                self._key(key)
            self.write(item, enclosing, depth + 1)
        if pairs:
            self._new_line(depth)
        self._emit("}" if is_dict else "]")

    def _key(self, original: Value) -> None:
        key = plain(self._runtime, original)
        if type(key) is not str and type(key) not in _SCALARS:
            raise mismatch(f"keys must be str, int, float, bool or None, not {type_name(original)}", original)
        self._string(key if type(key) is str else json.dumps(key))
        self._emit(self._colon)


class _ModelWriter(_Writer):
    @override
    def write(self, original: Value, enclosing: tuple[Value, ...], depth: int) -> None:
        if type(original) is float and "e" in repr(original):  # pydantic spells exponents in its own way.
            raise unsupported("model_dump_json of a float below 0.0001 or from 1e16")
        super().write(original, enclosing, depth)


def model_json(runtime: Runtime, dump: Value, indent: int | None) -> str:
    """Returns the text that pydantic writes for the result of `model_dump(mode="json")`."""
    runtime.spend_text(max(indent or 0, 0))
    margin, colon = (None, ":") if indent is None else (" " * indent, ": ")
    writer = _ModelWriter(runtime, False, margin, ",", colon, False, None)
    writer.write(dump, (), 0)
    return charged(runtime, "".join(writer.pieces))


@function("json.dumps")
def _dumps(
    runtime: Runtime,
    value: Value,
    /,
    *,
    ensure_ascii: Value = True,
    indent: int | str | None = None,
    separators: Sequence | None = None,
    sort_keys: Value = False,
    default: Lambda | None = None,
) -> str:
    if isinstance(indent, int):
        runtime.spend_text(max(indent, 0))
        indent = " " * indent
    marks = [", " if indent is None else ",", ": "] if separators is None else items_of(runtime, separators)
    if len(marks) != 2 or not all(type(mark) is str for mark in marks):
        raise value_error("separators must be a pair of strings")
    writer = _Writer(runtime, truth(ensure_ascii), indent, marks[0], marks[1], truth(sort_keys), default)
    writer.write(value, (), 0)
    return charged(runtime, "".join(writer.pieces))


@function("json.loads")
def _loads(runtime: Runtime, source: str | bytes, /) -> Value:
    runtime.spend(60 + len(source))
    try:
        text = source if isinstance(source, str) else source.decode(json.detect_encoding(source), "surrogatepass")
    except UnicodeError:
        raise raised("UnicodeDecodeError", "the JSON text is not valid Unicode") from None
    frames = LEVEL_FRAMES * nesting(text)
    runtime.enter(frames)
    try:
        document = json.loads(text, parse_int=paced_for(text, _integer))
    except json.JSONDecodeError as error:
        raise _decode_error(runtime, error) from None
    value = _program_value(runtime, document)
    runtime.leave(frames)
    return value


def _decode_error(runtime: Runtime, error: json.JSONDecodeError) -> Raised:
    """Has the text of Python 3.11. Rare errors inside strings get a fixed text, which no host version can change."""
    text, message, position = error.doc, error.msg, error.pos
    has_details = version.JSON_ERROR_DETAILS.is_in(runtime.language)
    if message.startswith("Illegal trailing comma"):  # Since Python 3.13, at the comma rather than the bracket.
        position = len(text) - len(text[position + 1 :].lstrip(" \t\n\r"))
        message = _EXPECTING_NAME if text[position] == "}" else "Expecting value"
    line, column = text.count("\n", 0, position) + 1, position - text.rfind("\n", 0, position)
    if message in _STRUCTURE_ERRORS or (has_details and message in _STRING_ERRORS):
        found = raised("JSONDecodeError", f"{message}: line {line} column {column} (char {position})")
        details = {"msg": message, "doc": text, "pos": position, "lineno": line, "colno": column}
    else:
        found = raised("JSONDecodeError", _OTHER_ERROR)
        details = {"msg": _OTHER_ERROR, "doc": text}
    if has_details:
        for name, value in details.items():
            exception_attributes.put(runtime, found.error, name, value)
    return found


def _integer(digits: str) -> int:
    if len(digits) > INT_BITS_MAX:
        raise integer_limit()
    return checked_int(int(digits))


def _program_value(runtime: Runtime, document: Value) -> Value:
    runtime.spend(3)
    if type(document) is list:
        return List(runtime, [_program_value(runtime, item) for item in document])
    if type(document) is dict:
        return Dict(runtime, [(key, _program_value(runtime, item)) for key, item in document.items()])
    return document
