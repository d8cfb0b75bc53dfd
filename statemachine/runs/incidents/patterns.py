"""Reduces an error message to a pattern, so that messages which differ only in ids and numbers are equal.

Patterns are stored, so the rules use only ASCII classes, which are the same in every Python version.
"""

import re
from functools import lru_cache
from typing import Final

from konik.statemachine import limits
from konik.statemachine.runs.failures import cut

PLACEHOLDER: Final = "#"

_SPACE: Final = re.compile(r"\s+", re.ASCII)
_WORD: Final = re.compile(r"-?\w+(?:[-+.,:@]\w+)*", re.ASCII)
"""Punctuation inside a word belongs to it, so a UUID, an address, a time and 1,234.50 are one word each."""
_ID: Final = re.compile(r"[0-9@]|^[a-f]{8,}$|^[a-z]+_(?=[a-zA-Z]*[A-Z])(?=[a-zA-Z]*[a-z])[a-zA-Z]{12,}$")
"""A word with a digit, an email address, a hexadecimal id without digits, or a random id such as cus_NffrFeUfNVib."""


def excerpt(error: str) -> str:
    """Returns the start of an error on one line."""
    return cut(_one_line(error), limits.INCIDENT_ERROR_BYTES_MAX)


def pattern(error: str, error_class: str = "") -> str:
    """Replaces the ids and numbers in an error. A leading `error_class` is kept, even if it has digits."""
    # The added colon also matches an error that is only its class name, and keeps `Key` from matching `KeyError`.
    kept = f"{error_class}:" if error_class and f"{error}:".startswith(f"{error_class}:") else ""
    rest = " ".join(map(_without_ids, _one_line(error)[len(kept) :].split(" ")))
    return cut(error[: len(kept)] + rest, limits.INCIDENT_ERROR_BYTES_MAX)


@lru_cache(maxsize=256)
def _without_ids(words: str) -> str:
    """It is cached, because the errors of an outage share most of their words."""
    return _WORD.sub(lambda word: PLACEHOLDER if _ID.search(word[0]) else word[0], words)


def _one_line(error: str) -> str:
    """Collapses whitespace. The result may exceed a pattern's limit, because long ids shrink to one character."""
    start = error[: 10 * limits.INCIDENT_ERROR_BYTES_MAX]
    is_collapsed = start.isascii() and start.isprintable() and "  " not in start
    return (start if is_collapsed else _SPACE.sub(" ", start)).strip(" ")
