"""Splits a text into words, for the index of words and for searches.

The result is stored, so it must not depend on Python's Unicode data, and any change to it needs a new index.
"""

import re
from typing import Final

SEPARATORS: Final = (
    r"\x00-/:-@\[-`{-\xa9\xab\xac\xae-\xb1\xb4\xb6-\xb8\xbb\xbf\xd7\xf7"  # What Latin-1 has besides letters and digits.
    r"\u02b9-\u02ff"  # Modifiers, some of which serve as apostrophes.
    r"\u05be\u060c\u061b\u061f\u0964\u0965\u1680"  # Punctuation of Hebrew, Arabic, Devanagari and Ogham.
    r"\u2000-\u200b\u2010-\u2029\u202f-\u205f\u2e00-\u2e7f"  # General punctuation.
    r"\u2190-\u23ff\u2500-\u2775\u2794-\u2bff\U0001f300-\U0001faff"  # Arrows, operators, shapes and emoji.
    r"\u3000-\u3004\u3008-\u3020\u30fb\ufe10-\ufe19\ufe30-\ufe6f"  # East Asian punctuation.
    r"\uff01-\uff0f\uff1a-\uff20\uff3b-\uff40\uff5b-\uff65\uffe8-\uffee"  # Its full and half widths.
)
"""The content of a character class. Any other character belongs to a word."""

_LETTER: Final = f"[^{SEPARATORS}]"
_UUID: Final = "[0-9A-Fa-f]{8}(?:-[0-9A-Fa-f]{4}){3}-[0-9A-Fa-f]{12}"
_WORD: Final = re.compile(rf"({_UUID}|(?<=@){_LETTER}+\.[a-z]{{2,3}}(?!{_LETTER}|\.{_LETTER})|{_LETTER}+)")
"""Nobody searches for the middle of a UUID, or for the `com` of an email address, and each would cost an entry."""

_CLAUSE_END: Final = re.compile(", |(?=@)")


def split(text: str) -> list[str]:
    return _WORD.findall(text)


def tails(text: str) -> list[str]:
    """Returns the rest of the clause from each word on, except from the text's first. A comma or an @ ends a clause."""
    clauses = _CLAUSE_END.split(text)
    return [clause[word.start() :] for clause in clauses for word in _WORD.finditer(clause)][1:]
