"""Makes the host's string methods behave as with Unicode 14, the version of Python 3.11.

Later Pythons know more characters. Here those stay unassigned: they have no case, are no letters or digits, and are
escaped by `repr`. A test checks these tables against the interpreters that it finds.
"""

import re
from collections.abc import Callable
from itertools import groupby
from typing import Final

from konik.api.programs.characters import is_assigned
from konik.statemachine.programs.errors import unsupported
from konik.statemachine.programs.meter import Meter
from konik.statemachine.yielding import paced, sections

REVISED_CASE: Final = frozenset("\u019b\u0264\u10fc\ua7f2\ua7f3\ua7f4\uab69\U0001171e")
"""Characters of Unicode 14 whose case properties changed later."""
REVISED_NUMERIC: Final = frozenset(
    "\u4e24\u4eac\u4fe9\u5006\u62d0\u6d1e\u7695\u79ed\u920e\u94a9"
    "\U00012038\U00012039\U00012079\U00012226\U0001222b\U0001230b\U0001230d\U00012399"
)
"""Characters of Unicode 14 that became numeric later."""

_NEVER_ASSIGNED: Final = "\uffff"
_ALWAYS_SMALL: Final = "\u0138"
_WITHOUT_CAPITAL: Final = dict.fromkeys(_ALWAYS_SMALL + "\u0295\ua7d3\ua7d5", _ALWAYS_SMALL)
"""Small letters without a capital in Unicode 14. The first stands in for the others, which Unicode 17 has revised."""
_STAND_IN: Final = re.compile(f"[{_NEVER_ASSIGNED}{_ALWAYS_SMALL}]")


def _unassigned(meter: Meter, text: str) -> set[str]:
    meter.spend(4 + len(text))
    characters = set(paced(text))
    meter.spend(3 * len(characters))
    return {character for character in paced(characters) if not is_assigned(character)}


def _translated(text: str, table: dict[int, str]) -> str:
    return "".join([section.translate(table) for section in sections(text)])


def _require_stable_case(text: str) -> None:
    if revised := [character for character in REVISED_CASE if character in text]:
        raise unsupported(f"the case of the character U+{ord(min(revised)):04X}")


def change_case(meter: Meter, method: Callable[[str], str], text: str) -> str:
    """Applies `str.lower`, `str.title` or a similar method."""
    if text.isascii():
        return method(text)
    unassigned = _unassigned(meter, text)
    _require_stable_case(text)
    if unassigned:
        meter.spend(3 * len(text))
    elif not any(each in text for each in _WITHOUT_CAPITAL):
        return method(text)
    stand_ins = dict.fromkeys(unassigned, _NEVER_ASSIGNED) | _WITHOUT_CAPITAL
    originals = iter([character for character in paced(text) if character in stand_ins])
    changed = method(_translated(text, str.maketrans(stand_ins)))
    return "".join([_STAND_IN.sub(lambda _: next(originals), section) for section in sections(changed)])


def classifiable(meter: Meter, text: str, method: str = "") -> str:
    """Returns a string for which a method such as `isalpha` gives the same answer on every host."""
    if text.isascii():
        return text
    unassigned = _unassigned(meter, text)
    if method in ("islower", "isupper", "istitle"):
        _require_stable_case(text)
        for revised in _WITHOUT_CAPITAL:
            text = text.replace(revised, _ALWAYS_SMALL)
    replaced = unassigned | REVISED_NUMERIC if method == "isnumeric" else unassigned
    return _translated(text, dict.fromkeys(map(ord, replaced), _NEVER_ASSIGNED)) if replaced else text


def string_repr(meter: Meter, text: str) -> str:
    unassigned = set() if text.isascii() else _unassigned(meter, text)
    if not unassigned:
        return repr(text)
    meter.spend(6 * len(text))
    # Like `repr`, it uses double quotes only if that avoids escaping a single quote.
    quote = '"' if "'" in text and '"' not in text else "'"
    pieces = []
    for escaped, run in groupby(paced(text), unassigned.__contains__):
        # The prefix makes the host choose the same quotes for every run.
        prefix = "'" if quote == '"' else '"'
        pieces.append((ascii if escaped else repr)(prefix + "".join(run))[2:-1])
    return quote + "".join(pieces) + quote
