"""Regular expressions for the JSON that a type writes, which check a whole value without a Python call for each part.

They only tell shapes apart: the text must already be well formed, and in the stored form of `values/text/json_text.py`.
Every choice and repetition is atomic, so matching takes linear time. Possessive repetitions of groups are avoided,
because Python 3.11 matched them wrongly before 3.11.5.
"""

import re
from collections.abc import Iterable
from typing import Final

from konik.statemachine.programs.codec.wire_type import JSON, LIBRARY, Dialect
from konik.statemachine.programs.meter import SMALL

STRING: Final = r'"[^"\\]*+(?>"|(?:\\.[^"\\]*+)+")'
PLAIN_STRING: Final = '"[^"]*+"'
"""A faster STRING for a text that has no backslash."""

ANY_DEPTH_MAX: Final = 8
"""The levels of nesting that the pattern of untyped JSON matches."""

_LEAP_YEAR: Final = "(?:[0-9]{2}(?:0[48]|[2468][048]|[13579][26])|(?:0[48]|[2468][048]|[13579][26])00)"
_DAY: Final = "(?:0[1-9]|1[0-2])-(?:0[1-9]|1[0-9]|2[0-8])|(?:0[13-9]|1[0-2])-(?:29|30)|(?:0[13578]|1[02])-31"
_DATE: Final = f"(?>(?!0000)[0-9]{{4}}-(?:{_DAY})|{_LEAP_YEAR}-02-29)"
_MINUTE: Final = "(?:[01][0-9]|2[0-3]):[0-5][0-9]"
_CLOCK: Final = rf"{_MINUTE}:[0-5][0-9](?:\.(?!0{{6}})[0-9]{{6}})?"
_OFFSET: Final = f"[-+](?!00:00){_MINUTE}"

_SCALARS: Final = {
    "none": "null",
    "bool": "(?>true|false)",
    "str": STRING,
    "int": "-?[0-9]++",
    "float": r"-?[0-9]++\.[-0-9E]++",
    "decimal": r'"-?(?>0(?:\.[0-9]{1,6})?|[1-9][0-9]{0,39}(?:\.[0-9]{1,40})?)"',
    "uuid": '"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}"',
    "date": f'"{_DATE}"',
}


def scalar(name: str, dialect: Dialect) -> str | None:
    """Returns None for a type that has no pattern."""
    utc = "Z" if dialect in LIBRARY else r"\+00:00"
    if name == "datetime":
        return f'"{_DATE}T{_CLOCK}(?>{utc}|{_OFFSET}){"" if dialect == JSON else "?"}"'
    if name == "time":
        return f'"{_CLOCK}(?>{utc}|{_OFFSET})?"'
    return _SCALARS.get(name)


def one_of(texts: Iterable[str]) -> str:
    return f"(?>(?:{'|'.join(map(re.escape, texts)) or '(?!)'})(?![0-9.E]))"


def optional(pattern: str) -> str:
    return f"(?>null|{pattern})"


def array(item: str) -> str:
    return rf"\[(?>(?>{item}(?:,|(?=\]))){{0,{SMALL.items}}})\]"


def members(member: str) -> str:
    return rf"\{{(?>(?>(?:{member})(?:,|(?=\}}))){{0,{SMALL.items}}})\}}"


def compiled(pattern: str, *, has_escapes: bool, items: int) -> re.Pattern[str]:
    """Compiles a pattern for strings with or without a backslash, and for collections of a bounded size."""
    for factor in 2, 1:  # `re.escape` keeps a literal from looking like such a repetition.
        pattern = pattern.replace(f"{{0,{factor * SMALL.items}}}", f"{{0,{factor * items}}}")
    return re.compile(pattern if has_escapes else pattern.replace(STRING, PLAIN_STRING))


def _untyped() -> str:
    """An object that starts with a key such as `$int` stands for another value, so it does not match."""
    container = "(?!)"
    for _ in range(ANY_DEPTH_MAX):
        container = rf'(?:\[|\{{(?!"\$))(?>(?>[^][{{}}",]++|,|{STRING}|{container}){{0,{2 * SMALL.items}}})[]}}]'
    return f'(?>[^][{{}}",]++|{STRING}|{container})'


ANY: Final = _untyped()
