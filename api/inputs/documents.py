"""Reads text files and JSON as editors and shells save them."""

import codecs
import json
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Any

# UTF-32 comes first, because its little-endian mark starts with that of UTF-16.
_ENCODINGS = (
    (codecs.BOM_UTF32_LE, "utf-32"),
    (codecs.BOM_UTF32_BE, "utf-32"),
    (codecs.BOM_UTF16_LE, "utf-16"),
    (codecs.BOM_UTF16_BE, "utf-16"),
)


def read_text(file: Path) -> str:
    """Returns the text of a file, with `\\n` as its line ending.

    The file is UTF-8, unless a byte order mark says otherwise: Windows PowerShell writes UTF-16. Raises ValueError for
    another encoding, and OSError.
    """
    data = file.read_bytes()
    encoding = next((name for mark, name in _ENCODINGS if data.startswith(mark)), "utf-8-sig")
    try:
        text = data.decode(encoding)
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        raise ValueError(f"line {line} is not valid {error.encoding.upper()}; save the file as UTF-8") from None
    if "\0" in text:
        raise ValueError("it contains NUL bytes, so it is binary or UTF-16 without a mark; save the file as UTF-8")
    return text.replace("\r\n", "\n").replace("\r", "\n")


def parse_json(text: str, parse_float: Callable[[str], object] = float) -> Any:
    """Parses JSON. Raises ValueError for invalid JSON, and for a repeated key, which would silently lose a value."""
    try:
        return json.loads(text, object_pairs_hook=_object, parse_float=parse_float, parse_constant=_refuse_constant)
    except json.JSONDecodeError as error:
        raise ValueError(f"invalid JSON at line {error.lineno}, column {error.colno}: {error.msg}") from None
    except RecursionError:
        raise ValueError("the JSON is nested too deeply") from None


def _object(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    found = dict(pairs)
    if len(found) < len(pairs):
        [(key, _)] = Counter(key for key, _ in pairs).most_common(1)
        raise ValueError(f"the JSON has the key {key!r} twice in one object")
    return found


def _refuse_constant(name: str) -> None:
    raise ValueError(f"JSON has no {name}")
