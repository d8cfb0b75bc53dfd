r"""Halves of surrogate pairs in JSON text. JavaScript writes one, such as `\ud83d`, if it has cut an emoji in two.

JSON's grammar allows a half, but UTF-8 cannot hold it. A reader replaces each with a mark, and refuses the text only if
a mark is in a part that it uses.
"""

import re
from typing import Final

MARK: Final = "\ufdd0"
"""A noncharacter, which Unicode reserves for a program's internal use."""
PROBLEM: Final = "a string has half of a surrogate pair, which UTF-8 cannot hold"

_ESCAPES: Final = re.compile(
    r"\\\\|\\ud[89ab][0-9a-f]{2}\\ud[c-f][0-9a-f]{2}|(\\ud[89a-f][0-9a-f]{2}|[\ud800-\udfff])", re.IGNORECASE
)
"""Its group matches a half."""


def marked(text: str) -> str:
    if text.isascii() and "\\ud" not in text and "\\uD" not in text:
        return text
    return _ESCAPES.sub(lambda found: MARK if found[1] else found[0], text)


def unmarked(text: str) -> str:
    """Puts a half in place of each mark, for another reader."""
    return text.replace(MARK, r"\ud800")
