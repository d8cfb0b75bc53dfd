"""Parses and serialises JSON values.

All JSON is stored in LittleHorse's form, so that equal documents have equal strings. That form has no whitespace, keeps
the order of members, writes floats with `double_text`, and escapes characters that are unsafe in HTML and JavaScript.
Integers and floats stay distinct: 1 and 1.0 are different values.

The standard library's parser defines what is accepted. msgspec is faster, and serves the documents for which both give
the same result. Their error messages never leave this module, because they differ between versions.

JSON is stored without whitespace, and members keep their order, which also counts in searches. 1 and 1.0 are different
values, and an integer beyond 64 bits becomes a double. Unlike LittleHorse, the API refuses anything that is not strict
JSON, such as a repeated member or `NaN`.
"""

import json
import math
import re
from base64 import b64encode
from collections.abc import Callable
from functools import partial
from itertools import accumulate
from typing import Any, Final, NamedTuple

import msgspec

from konik.api.pb.enums_pb2 import BYTES, DOUBLE, JSON_ARR, JSON_OBJ
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine.limits import JSON_DEPTH_MAX, JSON_PATH_VISITS_MAX, LARGE_VALUE_BYTES_MAX, VALUE_BYTES_MAX
from konik.statemachine.values.casts import to_text
from konik.statemachine.values.errors import EvaluationError, ValueTooLarge
from konik.statemachine.values.numbers import INT_MAX, INT_MIN, double_text
from konik.statemachine.values.value import (
    NULL,
    bounded,
    is_null,
    kind,
    of_bool,
    of_double,
    of_int,
    of_json_arr,
    of_json_obj,
    of_str,
)
from konik.statemachine.yielding import with_yield_points, yield_point

Json = None | bool | int | float | str | list["Json"] | dict[str, "Json"]

_BETWEEN_BRACKETS: Final = re.compile(r'"[^"\\]*+(?:\\.[^"\\]*+)*+"?|[^\[\]{}"]+', re.DOTALL)
_DEPTH_CHANGE: Final = {"{": 1, "[": 1, "}": -1, "]": -1}
_HTML_ESCAPES: Final = {character: f"\\u{ord(character):04x}" for character in "<>&='\u2028\u2029"}
"""These characters can occur only inside JSON strings, so replacing them in the whole document is safe."""
_INT_CHARACTERS_MAX: Final = len(str(INT_MIN))
_SURROGATE_ESCAPE: Final = re.compile(r"\\u[dD][89a-fA-F]")
_NO_STRUCTURE: Final = bytes(set(range(256)) - set(b'[]{}"'))
_ALL_DIGITS_ZERO: Final = bytes.maketrans(b"123456789", b"0" * 9)
_OUTLINE: Final = bytes.maketrans(b"123456789{<>&='\xe2", b"000000000[" + b"\\" * 6)
"""Turns digits into 0, opening brackets into `[`, and the first byte of each of `_HTML_ESCAPES` into a backslash."""
_LONG_NUMBER: Final = "0" * len(str(INT_MAX))
_SCIENTIFIC: Final = re.compile(r"(?:^|[:,\[])-?(?:[0-9]{8,}+\.|[0-9](?:\.[0-9]++)?e|0\.000)")
"""Finds every float that `repr` and `double_text` write differently, and a few strings."""
_COUNTED_MAX: Final = 2_000
"""Up to this length, a document usually has fewer brackets than it may have levels."""
_PEELED_LEVELS_MAX: Final = 8
_WRITTEN_CHARACTERS_MAX: Final = 26 * JSON_PATH_VISITS_MAX
"""Enough for the longest list of aggregates, so that an infinity in it is reported before its length."""
_CHARACTERS_PER_YIELD: Final = 50_000
"""A longer text has yield points while it is parsed or written."""


def parse(text: str) -> Json:
    """Parses strict JSON. An empty string gives None, and an integer beyond 64 bits becomes a float.

    Raises ValueError for malformed JSON, repeated keys, numbers too large for a double, lone surrogates, trailing
    characters and NaN.
    """
    if not text:
        return None
    if (quick := _read_quickly(text)) is not None:
        return quick[0]
    if _is_too_deep(text):
        raise ValueError(f"nested more than {JSON_DEPTH_MAX} deep")
    try:
        document: Json = _decoders_for(text).strict.decode(text)
    except json.JSONDecodeError as error:
        raise ValueError("not strict JSON") from error
    if _SURROGATE_ESCAPE.search(text):
        _refuse_lone_surrogates(document)
    return document


def parse_stored(text: str) -> Any:
    """Parses JSON that this module has written, without checking it again."""
    return msgspec.json.decode(text)


def write(document: Json, bytes_max: int = VALUE_BYTES_MAX) -> str:
    """Serialises a document in its stored form.

    Raises EvaluationError for NaN and infinities, and for a document too deep or too large to be parsed again.
    """
    return _finished(_Serialiser(bytes_max).text(document), bytes_max)


def write_tree(document: Json, bytes_max: int = VALUE_BYTES_MAX) -> str:
    """Like `write`, but many times faster. No object or list may occur so often that the text could fill the memory."""
    try:
        text = _encode(document)
    except ValueError, RecursionError:
        return write(document, bytes_max)
    if len(text) > _CHARACTERS_PER_YIELD:
        yield_point()
    return write(document, bytes_max) if _has_scientific_float(text) else _finished(text, bytes_max)


def write_stored(document: Json) -> str:
    """Like `write_tree`, for a part of a document from `parse_stored`. msgspec would write NaN as `null`."""
    written = _encode_quickly(document)
    text = written.decode()
    outline = written.translate(_OUTLINE).decode("latin-1")
    if _may_have_scientific_float(text, outline) and _SCIENTIFIC.search(text):
        return write(document, LARGE_VALUE_BYTES_MAX)
    return _escaped(text) if "\\" in outline else text  # A part is no larger or deeper than its document.


def normalise(text: str, bytes_max: int = VALUE_BYTES_MAX) -> str | None:
    """Returns the stored form of JSON, or None for an empty string and `null`. Raises like `parse` and `write`."""
    if (quick := _read_quickly(text)) is not None:
        return bounded(quick[1], bytes_max)
    parsed = parse(text)
    return None if parsed is None else write(parsed, bytes_max)


def _read_quickly(text: str) -> tuple[Json, str] | None:
    """Returns the document and its stored form, without a Python call for a member or an integer.

    Returns None for all errors, and for rare forms of JSON.
    """
    if text[:1] not in ("{", "["):
        return None
    try:
        given = text.encode()
        outline = given.translate(_OUTLINE).decode("latin-1")
        may_have_escapes = "\\" in outline
        # Repeated keys are found by counting quotes, which a quote that is escaped as \u0022 would upset.
        if (may_have_escapes and "\\u0022" in text) or (outline.count("[") > JSON_DEPTH_MAX and _is_too_deep(text)):
            return None
        decoders = _SHORT if len(text) <= _CHARACTERS_PER_YIELD else _decoders_for(text)
        if _LONG_NUMBER in outline:
            document = decoders.plain_long.decode(text)
        elif decoders is _LONG and not _may_have_float_out_of_range(text, outline):
            document = msgspec.json.decode(given)
        else:
            document = decoders.plain.decode(given)
        if decoders is _LONG:
            yield_point()
        written = _encode_quickly(document)  # Raises for a lone surrogate.
    except ValueError, msgspec.DecodeError:
        return None
    if written != given:
        if written.count(b'"') != given.count(b'"'):  # A repeated key is lost.
            return None
        text = written.decode()
    return document, _escaped(text) if may_have_escapes else text


def _has_scientific_float(text: str) -> bool:
    zeros = text.encode("ascii", "replace").translate(_ALL_DIGITS_ZERO).decode()
    return _may_have_scientific_float(text, zeros) and _SCIENTIFIC.search(text) is not None


def _may_have_scientific_float(text: str, zeros: str) -> bool:
    """Searches for fixed strings, because `_SCIENTIFIC` takes longer than serialising. `zeros` has 0 for each digit."""
    # These are the floats from 1e7 up, with an exponent, or below 1e-3.
    return "00000000." in zeros or "0e" in zeros or "0.000" in text


def _may_have_float_out_of_range(text: str, zeros: str) -> bool:
    """Like `_may_have_scientific_float`, for any spelling. With seven digits, a float can be rounded up to 1e7."""
    return "0000000." in zeros or "0E" in zeros or _may_have_scientific_float(text, zeros)


def _escaped(text: str) -> str:
    for character in _HTML_ESCAPES:
        if character in text:  # This search is far faster than that of `replace`.
            text = text.replace(character, _HTML_ESCAPES[character])
    return text


def _finished(text: str, bytes_max: int) -> str:
    text = bounded(_escaped(text), bytes_max)
    if _is_too_deep(text):
        raise EvaluationError(f"JSON nested more than {JSON_DEPTH_MAX} deep")
    return text


def document(value: VariableValue) -> Json:
    """Parses a JSON_OBJ or JSON_ARR. Each call returns a new object, which the caller may change."""
    try:
        return parse(value.json_obj if value.HasField("json_obj") else value.json_arr)
    except ValueError as error:
        raise EvaluationError(f"Malformed JSON: {error}") from error


def from_value(value: VariableValue) -> Json:
    """Converts a value to JSON: bytes to Base64, timestamps and WfRunIds to strings, structs and maps to objects.

    Raises EvaluationError for values that JSON cannot represent.
    """
    of = kind(value)
    if is_null(value):
        return None
    if of in (JSON_OBJ, JSON_ARR):
        return document(value)
    if of == BYTES:
        return b64encode(value.bytes).decode("ascii")
    if of == DOUBLE:
        _require_finite(value.double)
    which = value.WhichOneof("value")
    if which == "struct":
        fields = value.struct.struct.fields
        return {name: from_value(fields[name].value) for name in sorted(fields)}
    if which == "array":
        return [from_value(item) for item in value.array.items]
    if which == "map":
        return {
            "null" if is_null(entry.key) else to_text(entry.key): from_value(entry.value) for entry in value.map.entries
        }
    plain: Json = getattr(value, which) if which in ("int", "double", "str", "bool") else to_text(value)
    return plain


def to_value(document: Json) -> VariableValue:
    """Converts parsed JSON to a value."""
    match document:
        case None:
            return NULL
        case bool():
            return of_bool(document)
        case int():
            return of_int(document)
        case float():
            return of_double(document)
        case str():
            return of_str(document)
        case list():
            return of_json_arr(write(document))
        case dict():
            return of_json_obj(write(document))


def equal(a: Json, b: Json) -> bool:
    """Deep equality that compares numbers by value, so 1 equals 1.0. Order matters in lists, but not in objects."""
    return _same(a, b, exact=False)


def identical(a: Json, b: Json) -> bool:
    """Deep equality that distinguishes integers from floats."""
    return _same(a, b, exact=True)


def _same(a: Json, b: Json, exact: bool) -> bool:
    match a, b:
        case (bool(), _) | (_, bool()):
            return a is b
        case (int() | float(), int() | float()):
            return a == b and (not exact or type(a) is type(b))
        case (list(), list()):
            return len(a) == len(b) and all(_same(x, y, exact) for x, y in zip(a, b, strict=True))
        case (dict(), dict()):
            return a.keys() == b.keys() and all(_same(x, b[key], exact) for key, x in a.items())
        case _:
            return type(a) is type(b) and a == b


class _Serialiser:
    """Serialises a document. A JSONPath can repeat a large part many times, so it stops once the text is too long."""

    __slots__ = ("_bytes_max", "_left", "_left_at_yield")

    def __init__(self, bytes_max: int) -> None:
        self._bytes_max = bytes_max
        self._left = max(_WRITTEN_CHARACTERS_MAX, bytes_max + 1)
        self._left_at_yield = self._left - _CHARACTERS_PER_YIELD

    def text(self, document: Json) -> str:
        left = self._left
        if type(document) is int:
            made = str(document)
        elif isinstance(document, str):
            made = _quoted(document)
        elif isinstance(document, dict):
            made = f"{{{','.join([f'{_quoted(name)}:{self.text(member)}' for name, member in document.items()])}}}"
        elif isinstance(document, list):
            made = f"[{','.join(map(self.text, document))}]"
        elif isinstance(document, float):
            _require_finite(document)
            made = double_text(document)
        else:
            made = "null" if document is None else str(document).lower()
        self._left = left - len(made) - 1
        if self._left < self._left_at_yield:
            if self._left < 0:
                raise ValueTooLarge(self._bytes_max)
            self._left_at_yield = max(self._left - _CHARACTERS_PER_YIELD, 0)
            yield_point()
        return made


def _require_finite(number: float) -> None:
    if not math.isfinite(number):
        raise EvaluationError("NaN and infinities cannot be written as JSON")


def _is_too_deep(text: str) -> bool:
    """The JSON may be malformed. The answer is correct at least for the part before the first error."""
    if len(text) <= JSON_DEPTH_MAX:
        return False
    if len(text) <= _COUNTED_MAX and text.count("{") + text.count("[") <= JSON_DEPTH_MAX:
        return False
    if "\\" not in text or '\\"' not in text:  # Every quote then starts or ends a string, and most have no bracket.
        text = text.encode(errors="replace").translate(None, _NO_STRUCTURE).replace(b'""', b"").decode()
    brackets = outer = _BETWEEN_BRACKETS.sub("", text) if '"' in text else text
    for peeled in range(0, _PEELED_LEVELS_MAX, 2):  # Most brackets of a long document are in its innermost levels.
        if peeled + len(outer) <= JSON_DEPTH_MAX:
            return False
        outer = outer.replace("{}", "").replace("[]", "")
    return max(accumulate(map(_DEPTH_CHANGE.__getitem__, brackets))) > JSON_DEPTH_MAX


def _integer(digits: str) -> int | float:
    if len(digits) <= _INT_CHARACTERS_MAX and INT_MIN <= (number := int(digits)) <= INT_MAX:
        return number
    return _fraction(digits)


def _fraction(digits: str) -> float:
    number = float(digits)
    if math.isinf(number):
        raise ValueError("a number is too large for a double")
    return number


def _plain_integer(digits: str) -> int:
    if not isinstance(number := _integer(digits), int):
        raise ValueError("a large integer becomes a float")
    return number


def _plain_fraction(digits: str) -> float:
    if (number := float(digits)) and not 1e-3 <= abs(number) < 1e7:
        raise ValueError("the number needs an exponent")
    return number


def _members(pairs: list[tuple[str, Json]]) -> dict[str, Json]:
    members = dict(pairs)
    if len(members) != len(pairs):
        raise ValueError("a member is given twice")
    return members


def _refuse_constant(name: str) -> Any:
    raise ValueError(f"{name} is not JSON")


def _refuse_lone_surrogates(document: Json) -> None:
    try:
        json.dumps(document, ensure_ascii=False).encode("utf-8")
    except UnicodeEncodeError as error:
        raise ValueError("half of a surrogate pair is not text") from error


class _Decoders(NamedTuple):
    strict: json.JSONDecoder
    plain: msgspec.json.Decoder[Json]
    plain_long: json.JSONDecoder
    """Like `plain`, for JSON that may contain an integer beyond 64 bits."""


def _decoders(wrap: Callable[[Callable[[Any], Any]], Callable[[Any], Any]]) -> _Decoders:
    decoder = partial(json.JSONDecoder, parse_constant=_refuse_constant)
    return _Decoders(
        decoder(parse_int=wrap(_integer), parse_float=wrap(_fraction), object_pairs_hook=wrap(_members)),
        msgspec.json.Decoder(float_hook=wrap(_plain_fraction)),
        decoder(parse_int=wrap(_plain_integer), parse_float=wrap(_plain_fraction)),
    )


def _decoders_for(text: str) -> _Decoders:
    if len(text) <= _CHARACTERS_PER_YIELD:
        return _SHORT
    yield_point()
    return _LONG


_SHORT: Final = _decoders(lambda hook: hook)
_LONG: Final = _decoders(with_yield_points)
_encode: Final = json.JSONEncoder(
    ensure_ascii=False, check_circular=False, allow_nan=False, separators=(",", ":")
).encode
_encode_quickly: Final = msgspec.json.Encoder().encode
_quoted: Final[Callable[[str], str]] = json.JSONEncoder(ensure_ascii=False).encode
