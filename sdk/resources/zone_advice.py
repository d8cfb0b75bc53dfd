"""Says what to write instead of an unknown time zone.

A similar spelling alone is no advice: `EST` is seven hours from `CEST`, and `Etc/GMT+2` is four hours from `GMT+2`.
"""

import difflib
import re
from collections.abc import Collection

_GENERAL = "use an IANA name, such as 'Europe/Berlin' or 'America/New_York'"

_OFFSET = re.compile(r"(?:gmt|utc?)?_*([-+])_*(\d\d?)(?::?([0-5]\d))?", re.ASCII)
_SIMILARITY_MIN = 0.8
"""`Tokio` is that similar to `Tokyo`. `Boston` is less similar to `Creston`."""

_ABBREVIATIONS = {
    "cest mez mesz": "Europe/Berlin",
    "eest": "Europe/Athens",
    "west": "Europe/Lisbon",
    "bst": "Europe/London",
    "msk": "Europe/Moscow",
    "et edt": "America/New_York",
    "ct cdt": "America/Chicago",
    "cst": "America/Chicago Asia/Shanghai",
    "mt mdt": "America/Denver",
    "pt pst pdt": "America/Los_Angeles",
    "ist": "Asia/Kolkata Europe/Dublin Asia/Jerusalem",
    "jst": "Asia/Tokyo",
    "kst": "Asia/Seoul",
    "hkt": "Asia/Hong_Kong",
    "aest aedt": "Australia/Sydney Australia/Brisbane",
    "nzst nzdt": "Pacific/Auckland",
}


def advice(wanted: str, zones: Collection[str]) -> str:
    """`wanted` is in lower case, with `_` for a space. `zones` are the official names."""
    if offset := _OFFSET.fullmatch(wanted.replace("\N{MINUS SIGN}", "-")):
        return _for_offset(offset[1], int(offset[2]), int(offset[3] or 0), zones)
    abbreviated = (names.split() for short, names in _ABBREVIATIONS.items() if wanted in short.split())
    found = next(abbreviated, None) or _by_city(wanted.rpartition("/")[2], zones)
    return f"did you mean {' or '.join(map(repr, found))}?" if found else _GENERAL


def _for_offset(sign: str, hours: int, minutes: int, zones: Collection[str]) -> str:
    fixed = f"Etc/GMT{'-' if sign == '+' else '+'}{hours}"
    if minutes or fixed not in zones:
        return _GENERAL
    return f"{_GENERAL}. For UTC{sign}{hours} all year, write {fixed!r}, in which the sign is reversed"


def _by_city(city: str, zones: Collection[str]) -> list[str]:
    cities = {each: each.rpartition("/")[2].lower() for each in zones if "/" in each and not each.startswith("Etc/")}
    close = difflib.get_close_matches(city, set(cities.values()), 1, _SIMILARITY_MIN)
    return sorted(zone for zone, name in cities.items() if name in close)
