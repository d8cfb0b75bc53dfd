"""Reads text files and JSON as editors and shells save them."""

import json
import re
from collections import Counter
from collections.abc import Callable
from io import BytesIO, TextIOWrapper
from pathlib import Path
from typing import Any, Final

_PASTED: Final = {
    r"^\s*```": "a Markdown fence",
    r"[\xa0\u2000-\u200b\u202f\u3000]": "a no-break or other special space",
    r"[\u2018\u2019\u201c\u201d]": "curly quotes",
}
"""What a web page or a word processor adds to text."""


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


def pasting_hint(text: str, line: int | None = None) -> str:
    """Returns the end of the message for a syntax error, in `line` if it is known. It names pasted characters."""
    for number, content in enumerate(text.split("\n"), 1):
        for pattern, name in _PASTED.items():
            if line in (None, number) and re.search(pattern, content):
                return f"; line {number} has {name}"
    return ""


def parse_json(text: str, parse_float: Callable[[str], object] = float) -> Any:
    """Parses JSON. Raises ValueError for invalid JSON, and for a repeated key, which would silently lose a value."""
    try:
        return json.loads(text, object_pairs_hook=_object, parse_float=parse_float, parse_constant=_refuse_constant)
    except json.JSONDecodeError as error:
        hint = pasting_hint(text, error.lineno)
        raise ValueError(f"invalid JSON at line {error.lineno}, column {error.colno}: {error.msg}{hint}") from None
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
