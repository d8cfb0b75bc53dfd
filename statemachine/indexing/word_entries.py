"""Chooses the entries by which FindRuns finds an object through the later words of its indexed texts.

An entry has the rest of a text from one word on, as it is written. A search therefore treats it like a whole value, and
a typed word can continue into the next stored one. The first word needs no entry, because the text itself has one.

Each entry lands at a random place, where it costs the rewrite of a block. A long text therefore gets few, and its
object is listed under `MORE_WORDS`, for the search to read. The entries are stored, so other rules need a new index.
"""

from collections.abc import Sequence
from typing import Final

from konik.statemachine.limits import INDEX_TEXT_CHARACTERS_MAX, WORD_ENTRIES_MAX
from konik.statemachine.values.text import words

MORE_WORDS: Final = ""
"""The entry of an object that has words without an entry."""


def of(texts: Sequence[str]) -> list[str]:
    """Returns the distinct entries for the texts of one object, which are as `index_text` gives them."""
    entries = list[str]()
    for text in texts:
        if len(text) <= INDEX_TEXT_CHARACTERS_MAX:
            entries += words.tails(text)
        else:
            tails = words.tails(text[:INDEX_TEXT_CHARACTERS_MAX])
            entries += [MORE_WORDS, *(tail for tail in tails if not "a" <= tail[0] <= "z")]  # These may be names.
        if len(entries) > WORD_ENTRIES_MAX:
            entries[WORD_ENTRIES_MAX:] = [MORE_WORDS]
            break
    return [entry for entry in dict.fromkeys(entries) if entry == MORE_WORDS or entry not in texts]
