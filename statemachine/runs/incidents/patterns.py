"""Reduces an error message to a pattern, so that messages which differ only in ids and numbers are equal.

Patterns are stored, so the rules use only ASCII classes, which are the same in every Python version.
"""

import re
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
    rest = _WORD.sub(lambda word: PLACEHOLDER if _ID.search(word[0]) else word[0], _one_line(error)[len(kept) :])
    return cut(error[: len(kept)] + rest, limits.INCIDENT_ERROR_BYTES_MAX)


def _one_line(error: str) -> str:
    """Collapses whitespace. The result may exceed a pattern's limit, because long ids shrink to one character."""
    return _SPACE.sub(" ", error[: 10 * limits.INCIDENT_ERROR_BYTES_MAX]).strip(" ")
