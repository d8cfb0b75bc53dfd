"""The string methods for which the host compares each character of one long operand with all of another.

Beyond a million units of fuel, a call would hold the event loop for seconds. It is then replaced by linear work: the
host searches forwards in linear time, so a backward search is a forward one in the reversed string.
"""

from itertools import takewhile
from typing import Any, Final, TypeAlias

from konik.statemachine.programs.meter import FUEL_MAX
from konik.statemachine.yielding import paced

Text: TypeAlias = Any
"""A string or bytes. The operands of one call have the same class."""

_COMPARISONS_MAX: Final = 64 * FUEL_MAX


def search(name: str, text: Text, part: Text, start: int | None, end: int | None) -> int:
    """Calls `find`, `rfind`, `index`, `rindex` or `count`."""
    if name not in ("rfind", "rindex") or len(text) * len(part) <= _COMPARISONS_MAX:
        return int(getattr(text, name)(part, start, end))
    distance: int = getattr(text[start:end][::-1], name.removeprefix("r"))(part[::-1])
    return -1 if distance < 0 else range(len(text))[start:end].stop - distance - len(part)


def cut(name: str, text: Text, separator: Text | None, *arguments: int) -> list[Text]:
    """Calls `split`, `rsplit`, `partition` or `rpartition`."""
    if name not in ("rsplit", "rpartition") or not separator or len(text) * len(separator) <= _COMPARISONS_MAX:
        return list(getattr(text, name)(separator, *arguments))
    pieces = getattr(text[::-1], name.removeprefix("r"))(separator[::-1], *arguments)
    return [piece[::-1] for piece in reversed(pieces)]


def strip(name: str, text: Text, characters: Text | None) -> Text:
    """Calls `strip`, `lstrip` or `rstrip`."""
    if characters is None or len(text) * len(characters) <= _COMPARISONS_MAX:
        return getattr(text, name)(characters)
    stripped = set(paced(characters))

    def without_start(rest: Text) -> Text:
        return rest[sum(1 for _ in takewhile(stripped.__contains__, paced(rest))) :]

    if name != "rstrip":
        text = without_start(text)
    return text if name == "lstrip" else without_start(text[::-1])[::-1]
