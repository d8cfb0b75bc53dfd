"""Finds strings in ordered keys by their start, ignoring letter case, accents and white space.

From a key that does not match, the scan skips to the next spelling that could. It therefore follows only spellings
that exist, and needs no index of folded strings. Commands must not use it, because it depends on Python's Unicode data.
"""

import re
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Callable, Iterator
from functools import cache
from typing import Final
from unicodedata import is_normalized, normalize

from konik.statemachine.limits import INDEX_DIGEST_CHARACTERS, INDEX_TEXT_BYTES_MAX
from konik.statemachine.queries.shared.pagination import Pair
from konik.statemachine.storage import keys

Seek = Callable[[bytes, bytes], Pair | None]
"""Returns the first pair with a prefix, from the key that continues the prefix with the second argument."""

KEPT_BYTES: Final = INDEX_TEXT_BYTES_MAX - INDEX_DIGEST_CHARACTERS - 3
"""The bytes of a string that every key has. A long string is cut before a character, which has up to four."""

AFTER: Final = b"\xff\xff"
"""Sorts after everything that can continue a string in a key."""

_IGNORED: Final = re.compile(r"[\s\x00-\x1f\xad\u0300-\u036f\u200b-\u200f\u202a-\u202e\u2060-\u2069\ufeff]")
"""White space, accents, and the invisible characters that pasted text has. Keys escape with control characters."""

_PLAIN: Final = {ord(each): plain for each, plain in zip("đħłø\u0131\u2018\u2019", "dhloi''", strict=True)}
"""What Unicode does not decompose: letters with a stroke, the Turkish dotless i, and curly apostrophes."""

_CASED_END: Final = 0x1F000
"""No later character has a case."""


def folded(text: str) -> str:
    return text.translate(_foldings())


def is_whole(part: bytes) -> bool:
    """Returns whether this string of a key is too short to have been cut. It includes its terminator."""
    return len(part) <= KEPT_BYTES + 1


def matching(seek: Seek, prefix: bytes, wanted: str, start: bytes = b"", *, equal: bool = False) -> Iterator[bytes]:
    """Yields the distinct strings after `prefix` that start with the folded text `wanted`, in the keys' encoding.

    One that is not whole is yielded if its kept bytes fit. With `equal`, only whole strings that equal `wanted` are.
    """
    while start != AFTER and (found := seek(prefix, start)) is not None:
        part = found[0][len(prefix) : keys.end_of_text(found[0], len(prefix))]
        kept = part[:-1][:KEPT_BYTES].decode(errors="ignore")
        text = folded(kept)
        if not wanted.startswith(text) and (equal or not text.startswith(wanted)):
            start = _next_spelling(kept, wanted)
        elif equal and not is_whole(part):
            start = part[:KEPT_BYTES] + AFTER
        else:
            if text.startswith(wanted) or not is_whole(part):
                yield part
            start = part + AFTER


def _next_spelling(found: str, wanted: str) -> bytes:
    """Returns a lower bound of the matches after `found`, which contradicts `wanted`."""
    following = AFTER
    for position, character in enumerate(found):
        candidates = _candidates().get(wanted[:1]) or sorted([*_candidates()[""], wanted[0]])
        if (later := bisect_right(candidates, character)) < len(candidates):
            following = (found[:position] + candidates[later]).encode()
        if not wanted.startswith(text := folded(character)):
            break
        wanted = wanted[len(text) :]
    return following


@cache
def _foldings() -> dict[int, str]:
    """Returns the characters that folding changes."""
    everything = "".join(map(chr, range(_CASED_END)))
    changed = [each for each in everything if each.casefold() != each or not is_normalized("NFD", each)]
    changed += _IGNORED.findall(everything)
    foldings = {ord(each): _IGNORED.sub("", normalize("NFD", each).casefold()) for each in changed}
    return {code: text.translate(_PLAIN) for code, text in foldings.items()} | _PLAIN


@cache
def _candidates() -> dict[str, list[str]]:
    """Returns the sorted characters with which a match can continue, by the next folded character that it needs."""
    spellings = defaultdict[str, list[str]](list)
    for code, text in _foldings().items():
        spellings[text[:1]].append(chr(code))
    return {first: sorted([first, *others, *spellings[""]]) for first, others in spellings.items()}
