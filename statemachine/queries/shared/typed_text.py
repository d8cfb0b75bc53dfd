"""Compares what a person has typed with stored texts, for FindRuns and for an inbox.

Commands must not use it, because it depends on Python's Unicode data.
"""

import re
from collections.abc import Callable, Iterable
from functools import cache, cached_property, lru_cache
from typing import Final
from unicodedata import is_normalized, normalize

from konik.statemachine.values.text import latin_ascii, words
from konik.statemachine.values.work import WorkMeter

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

_AFTER_SPACE: Final = "(?<![^ ].)"
"""It follows the first letter of a pattern, and matches if that letter starts a word."""
_AFTER_SPACE_OR_UUID: Final = f"(?:{_AFTER_SPACE}|(?<= [0-9a-f]{{12}}.))"
"""A word can follow a UUID without a separator."""

# The characters of a stored text that one unit of work pays for.
_SEARCHED_PER_UNIT: Final = 512
_FOLDED_ASCII_PER_UNIT: Final = 512
_FOLDED_PER_UNIT: Final = 16
_SPLIT_PER_UNIT: Final = 16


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

    def matches(self, texts: Iterable[str], meter: WorkMeter | None = None) -> bool:
        """The meter counts the quick search before it is done, and the exact one only if that was in vain."""
        if not self.words:
            return False
        stored = [_Words(text, meter) for text in texts]
        if not self._is_in(stored, _Words.may_have):
            return False
        if self._is_in(stored, _Words.has):
            return True
        for text in stored:
            text.spend(_SPLIT_PER_UNIT)
        return False

    def _is_in(self, stored: list[_Words], has: Callable[[_Words, str], bool]) -> bool:
        has_all = all(any(has(text, word) for text in stored) for word in self.words)
        return has_all or any(has(text, self.phrase) for text in stored)

    def is_phrase_in(self, text: str) -> bool:
        """Whether the text has the typed words as neighbours, in their order."""
        return _Words(text).has(self.phrase)

    def count_in(self, text: str) -> int:
        """Returns how many of the typed words the text has."""
        return sum(map(_Words(text).has, self.words))


class _Words:
    """A stored text. It is split into its words only if a quicker search finds what is wanted."""

    def __init__(self, text: str, meter: WorkMeter | None = None) -> None:
        self._written = text
        self._meter = meter
        self.spend(_FOLDED_ASCII_PER_UNIT if text.isascii() else _FOLDED_PER_UNIT)
        self._separated = text.translate(_spacings())
        self._found: dict[str, bool] = {}

    def may_have(self, wanted: str) -> bool:
        """Unlike `has`, it also finds a part of a word that has separators, such as the middle of a UUID."""
        if wanted not in self._found:
            self.spend(_SEARCHED_PER_UNIT)
            self._found[wanted] = _pattern(wanted, _AFTER_SPACE_OR_UUID).search(self._separated) is not None
        return self._found[wanted]

    def has(self, wanted: str) -> bool:
        return self.may_have(wanted) and _pattern(wanted, _AFTER_SPACE).search(self._split) is not None

    @cached_property
    def _split(self) -> str:
        """The folded words, with a space between two. Only a UUID and a domain have separators inside."""
        return " ".join(words.split(self._written)).replace("-", "").replace(".", "").translate(_spacings())

    def spend(self, characters_per_unit: int) -> None:
        if self._meter is not None:
            self._meter.spend(len(self._written) // characters_per_unit)


@cache
def _spacings() -> dict[int, str]:
    """Like `foldings`, but a separator becomes a space. It lists all of ASCII, because a miss is slow."""
    separators = filter(re.compile(f"[{words.SEPARATORS}]").match, map(chr, foldings()))
    return {code: chr(code) for code in range(128)} | foldings() | dict.fromkeys(map(ord, separators), " ")


@lru_cache(maxsize=64)
def _pattern(wanted: str, start: str) -> re.Pattern[str]:
    """Finds folded letters with any spaces between them. It begins with a literal, for which `re` searches quickly."""
    first, *others = map(re.escape, wanted)
    return re.compile(first + start + "".join(f" *+{letter}" for letter in others))
