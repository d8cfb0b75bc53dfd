"""Parsing and checking the JSON that programs arrive in. A tenant wrote it, so nothing about it is assumed."""

import json
import re
from collections.abc import Iterator
from itertools import accumulate
from typing import Any, Final

from konik.statemachine.programs.errors import InvalidProgram
from konik.statemachine.programs.meter import INT_BITS_MAX, SMALL
from konik.statemachine.yielding import PACE, paced, yield_point

NAME_MAX: Final = 200
"""The bytes of a name. Names are short so that comparing and storing one has a fixed cost."""

DOCUMENT_DEPTH_MAX: Final = 200

ELEMENTS_MAX: Final = 50_000
"""The JSON elements of a module and all its programs together. Linking is not metered, so this bounds its time."""

_STRING: Final = re.compile(r'"[^"\\]*+(?:\\.[^"\\]*+)*+"?', re.DOTALL)
_SECTION: Final = re.compile(rf'(?:{_STRING.pattern}|[^"]{{1,16}}+){{1,{PACE}}}+', re.DOTALL)
_NOT_BRACKET: Final = re.compile(r"[^][{}]+")
_STEPS: Final = {"[": 1, "{": 1, "]": -1, "}": -1}
_JSON_NAMES: Final = {dict: "an object", list: "a list", str: "a string", bool: "true or false", int: "an integer"}


def nesting(text: str) -> int:
    """Measures how deeply a JSON text nests, without recursion."""
    brackets = "".join([_NOT_BRACKET.sub("", _STRING.sub("", section)) for section in _sections(text)])
    return max(accumulate(map(_STEPS.__getitem__, paced(brackets))), default=0)


def _sections(text: str) -> Iterator[str]:
    """Yields a long text in sections that split no string, with a yield point after each."""
    if len(text) <= SMALL.text:
        yield text
        return
    for section in _SECTION.finditer(text):
        yield section[0]
        yield_point()


def elements(text: str) -> int:
    """Counts the elements of a JSON text, approximately and without parsing it."""
    return 1 + _STRING.sub("", text).count(",")


def parse(text: str) -> Any:
    if len(text) > SMALL.text:
        raise InvalidProgram(f"the program is longer than {SMALL.text:,} characters")
    if len(text) > ELEMENTS_MAX and elements(text) > ELEMENTS_MAX:
        raise InvalidProgram(f"the program has more than {ELEMENTS_MAX:,} elements")
    if nesting(text) > DOCUMENT_DEPTH_MAX:
        raise InvalidProgram("the program is nested too deeply")
    try:
        return json.loads(text, parse_int=_integer)
    except ValueError:
        raise InvalidProgram("the program is not valid JSON") from None


def _integer(digits: str) -> int:
    if len(digits) > INT_BITS_MAX or int(digits).bit_length() > INT_BITS_MAX:
        raise InvalidProgram(f"an integer in the program has more than {INT_BITS_MAX} bits")
    return int(digits)


def expect[T](kind: type[T], node: Any, what: str) -> T:
    if type(node) is not kind:
        raise InvalidProgram(f"{what} must be {_JSON_NAMES[kind]}")
    return node


def expect_name(node: Any, what: str = "a name") -> str:
    name = expect(str, node, what)
    if len(name.encode(errors="replace")) > NAME_MAX or name.encode(errors="replace").decode() != name:
        raise InvalidProgram(f"{what} must be valid Unicode of at most {NAME_MAX} bytes")
    return name


def expect_names(node: Any, what: str, most: int = 1_000) -> tuple[str, ...]:
    if len(expect(list, node, what)) > most:
        raise InvalidProgram(f"{what} must have at most {most:,} entries")
    return tuple(expect_name(each, f"each of {what}") for each in node)
