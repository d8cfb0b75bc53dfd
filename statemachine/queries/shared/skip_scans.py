"""Finds strings in ordered keys by their start, as `typed_text.folded` compares them.

From a key that does not match, the scan skips to the next spelling that could. It therefore follows only spellings
that exist, and needs no index of folded strings. Commands must not use it, because it depends on Python's Unicode data.
"""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Callable, Iterator
from functools import cache
from typing import Final

from konik.statemachine.limits import INDEX_DIGEST_CHARACTERS, INDEX_TEXT_BYTES_MAX
from konik.statemachine.queries.shared.pagination import Pair
from konik.statemachine.queries.shared.typed_text import folded, foldings
from konik.statemachine.storage import keys

Seek = Callable[[bytes, bytes], Pair | None]
"""Returns the first pair with a prefix, from the key that continues the prefix with the second argument."""

KEPT_BYTES: Final = INDEX_TEXT_BYTES_MAX - INDEX_DIGEST_CHARACTERS - 3
"""The bytes of a string that every key has. A long string is cut before a character, which has up to four."""

AFTER: Final = b"\xff\xff"
"""Sorts after everything that can continue a string in a key."""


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


def spellings(seek: Seek, prefix: bytes, wanted: str) -> Iterator[bytes]:
    """Yields the shortest starts that cover the strings of `matching`. It needs no seek for each of those strings."""
    start = b""
    while (part := next(matching(seek, prefix, wanted, start), None)) is not None:
        kept = part[:-1][:KEPT_BYTES].decode(errors="ignore")
        ends = (end for end in range(1, len(kept)) if len(folded(kept[:end])) >= len(wanted))
        spelling = kept[: next(ends, len(kept))].encode() if len(folded(kept)) >= len(wanted) else part
        yield spelling
        start = spelling + AFTER


def _next_spelling(found: str, wanted: str) -> bytes:
    """Returns a lower bound of the matches after `found`, which contradicts `wanted`."""
    following = AFTER
    for position, character in enumerate(found):
        kinds = _candidates()[""], _candidates().get(wanted[:1]) or [wanted[0]]
        if later := [kind[bisect_right(kind, character)] for kind in kinds if kind[-1] > character]:
            following = (found[:position] + min(later)).encode()
        if not wanted.startswith(text := folded(character)):
            break
        wanted = wanted[len(text) :]
    return following


@cache
def _candidates() -> dict[str, list[str]]:
    """Returns the sorted characters by the first character of their folding, which is empty for an ignored one."""
    spellings = defaultdict[str, list[str]](list)
    for code, text in foldings().items():
        spellings[text[:1]].append(chr(code))
    return {first: sorted([*first, *others]) for first, others in spellings.items()}
