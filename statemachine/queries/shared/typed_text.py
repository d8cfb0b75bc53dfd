"""Compares what a person has typed with stored texts, for FindRuns and for an inbox.

Commands must not use it, because it depends on Python's Unicode data.
"""

import re
from collections.abc import Iterable
from functools import cache, cached_property
from itertools import accumulate
from typing import Final
from unicodedata import is_normalized, normalize

from konik.statemachine.values.text import latin_ascii, words

_ACCENTS: Final = (
    r"\u0300-\u036f\u1ab0-\u1aff\u1dc0-\u1dff\u20d0-\u20ff\ufe20-\ufe2f"
    r"\u0591-\u05bd\u05bf\u05c1\u05c2\u05c7\u0640\u064b-\u065f\u0670"  # The vowels of Hebrew and Arabic.
)
_INVISIBLE: Final = r"\xad\u200c-\u200f\u202a-\u202e\u2060-\u2069\ufe00-\ufe0f\ufeff"
_IGNORED: Final = re.compile(f"[{words.SEPARATORS}{_ACCENTS}{_INVISIBLE}]")
"""The separators include the control characters with which keys escape."""

_JOINING: Final = re.compile(r"['`\xb4\u02bb\u02bc\u2018\u2019]|\.(?=[A-Za-z]{2,3}(?![\w.]))")
"""An apostrophe, or the dot of `.com`. What follows either need not be a word of the stored text."""

_FOLDED_END: Final = 0x20000
"""No later character has a case, or is ignored."""


def folded(text: str) -> str:
    """Removes letter case, accents, white space and punctuation, and writes Latin letters as CLDR's Latin-ASCII."""
    return text.translate(foldings())


@cache
def foldings() -> dict[int, str]:
    """Returns the characters that folding changes."""
    everything = "".join(map(chr, range(_FOLDED_END)))
    plain = {ord(letter): text for text, letters in latin_ascii.SPELLINGS.items() for letter in letters}
    plain |= {ord(chr(code).lower()): text for code, text in plain.items()}  # CLDR has some only as capitals.
    plain |= dict.fromkeys(map(ord, _IGNORED.findall(everything)), "")
    changed = [letter for letter in everything if letter.casefold() != letter or not is_normalized("NFD", letter)]
    simple = {ord(letter): normalize("NFD", letter).translate(plain).casefold().translate(plain) for letter in changed}
    return simple | plain


class TypedText:
    """A text to find. It matches if each of its words starts at a word of the stored texts, in any order.

    A typed word can continue into the next stored ones, so `odowd` matches "Nora O'Dowd".
    """

    def __init__(self, text: str) -> None:
        self.phrase = folded(text)
        self.words = [word for word in dict.fromkeys(map(folded, words.split(_JOINING.sub("", text)))) if word]

    def matches(self, texts: Iterable[str]) -> bool:
        if not self.words:
            return False
        stored = [_Words(text) for text in texts]
        has_all = all(any(text.has(word) for text in stored) for word in self.words)
        return has_all or any(text.has(self.phrase) for text in stored)

    def is_phrase_in(self, text: str) -> bool:
        """Whether the text has the typed words as neighbours, in their order."""
        return _Words(text).has(self.phrase)

    def count_in(self, text: str) -> int:
        """Returns how many of the typed words the text has."""
        return sum(map(_Words(text).has, self.words))


class _Words:
    """A stored text, folded."""

    def __init__(self, text: str) -> None:
        self._written = text
        self._folded = folded(text)

    @cached_property
    def _starts(self) -> list[int]:
        return list(accumulate((len(folded(word)) for word in words.split(self._written)), initial=0))

    def has(self, wanted: str) -> bool:
        return wanted in self._folded and any(self._folded.startswith(wanted, start) for start in self._starts)
