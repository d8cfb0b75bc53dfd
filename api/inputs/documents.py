"""Reads text files and JSON as editors and shells save them."""

import json
from collections import Counter
from collections.abc import Callable
from io import BytesIO, TextIOWrapper
from pathlib import Path
from typing import Any


def read_text(file: Path, errors: str = "strict") -> str:
    """Returns the text of a file without its byte order mark, and with `\\n` as its line ending.

    The file is UTF-8, or UTF-16 as Windows PowerShell writes it. Raises ValueError for another encoding, and OSError.
    """
    data = file.read_bytes()
    try:
        return TextIOWrapper(BytesIO(data), json.detect_encoding(data), errors).read()
    except UnicodeDecodeError as error:
        line = error.object.count(b"\n", 0, error.start) + 1
        raise ValueError(f"line {line} is not valid {error.encoding.upper()}; save the file as UTF-8") from None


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
