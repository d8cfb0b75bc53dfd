"""Chooses the entries by which FindRuns finds an object through the later words of its indexed texts.

An entry has the rest of a clause from one word on, as it is written. A search therefore treats it like a whole value,
and a typed word can continue into the next stored one. The first word needs no entry, because the text has its own.

Each entry lands at a random place, where it costs the rewrite of a block. A long text therefore gets none, and its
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
        entries += words.tails(text) if len(text) <= INDEX_TEXT_CHARACTERS_MAX else [MORE_WORDS]
        if len(entries) > WORD_ENTRIES_MAX:
            entries[WORD_ENTRIES_MAX:] = [MORE_WORDS]
            break
    if not entries:
        return entries
    # An email address often repeats the name. Bytes have only ASCII's letter case, which no release of Python changes.
    served = {text.encode().lower() for text in texts if text}
    distinct = {entry.encode().lower(): entry for entry in reversed(entries)}
    return [entry for spelling, entry in distinct.items() if spelling not in served]
