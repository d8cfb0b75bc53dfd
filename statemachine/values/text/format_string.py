"""Fills a template as `java.text.MessageFormat` does in English.

`{0}` is an argument by index. An apostrophe quotes up to the next one, and two apostrophes give one. INT and DOUBLE
have groups of three digits and at most three decimals, unless the placeholder has a style such as `{0,number,#.00}`.
Date and choice placeholders are not supported.
"""

import re
from collections.abc import Iterator, Sequence
from typing import Final

from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine.limits import VALUE_BYTES_MAX
from konik.statemachine.values import numbers
from konik.statemachine.values.casts import to_text
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.text import json_text
from konik.statemachine.values.value import bounded, kind_name

_TOKEN: Final = re.compile(
    r"(?P<apostrophe>'')"
    r"|'(?P<quoted>(?:[^']++|'')*+)'?"
    r"|\{(?P<placeholder>[^}]*)(?P<end>\}?)"
    r"|[^'{]+"
)
_PLACEHOLDER: Final = re.compile(r"(?P<index>[0-9]{1,4})(?P<number>,\s*number\s*(?:,(?P<style>.*))?)?", re.I | re.S)


def fill(template: str, arguments: Sequence[VariableValue]) -> str:
    """Fills the template. Raises EvaluationError for an invalid placeholder, an unbalanced brace or a long result."""
    length = 0
    parts = []
    for part in _parts(template, arguments):
        length += len(part)
        if length > VALUE_BYTES_MAX:
            raise EvaluationError(f"The result is longer than {VALUE_BYTES_MAX} bytes")
        parts.append(part)
    return bounded("".join(parts))


def _parts(template: str, arguments: Sequence[VariableValue]) -> Iterator[str]:
    filled: dict[str, str] = {}  # A large argument can have a short text, and be repeated many times.
    for token in _TOKEN.finditer(template):
        if token["apostrophe"]:
            yield "'"
        elif token["quoted"] is not None:
            yield token["quoted"].replace("''", "'")
        elif token["end"] is not None:
            if token[0] not in filled:
                filled[token[0]] = _filled(token, arguments)
            yield filled[token[0]]
        else:
            yield token[0]


def _filled(token: re.Match[str], arguments: Sequence[VariableValue]) -> str:
    placeholder = _PLACEHOLDER.fullmatch(token["placeholder"]) if token["end"] else None
    style = None if placeholder is None else numbers.style(placeholder["style"] or "")
    if placeholder is None or style is None:
        place = f"what begins at character {token.start()} of the template"
        examples = "{0} or {0,number,#.00}"
        message = f"Error formatting variable: {place} is no placeholder such as {examples}"
        raise EvaluationError(message, with_values=message.replace(place, f"'{token[0][:20]}'"))
    index = int(placeholder["index"])
    if index >= len(arguments):
        return f"{{{index}}}"
    return _argument_text(arguments[index], style, must_be_number=placeholder["number"] is not None)


def _argument_text(argument: VariableValue, style: numbers.Style, must_be_number: bool) -> str:
    match argument.WhichOneof("value"):
        case None:
            return "null"
        case "int":
            return numbers.written(argument.int, style)
        case "double":
            return numbers.written(argument.double, style)
        case _ if must_be_number:
            raise EvaluationError(f"Error formatting variable: {kind_name(argument)} is not a number")
        case "struct" | "array" | "map":
            return json_text.write(json_text.from_value(argument))
        case _:
            return to_text(argument)
