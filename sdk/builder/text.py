"""Format strings with run-time values.

The cluster's templates use the syntax of Java's MessageFormat, in which an apostrophe starts a quote and 12345 becomes
`12,345`. This module translates Python's format strings into templates that produce Python's output.
"""

import re
from typing import override

from konik.api.pb.enums_pb2 import VariableType
from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.sdk.builder.expressions import Expression, assignment_of
from konik.sdk.errors import WorkflowError

# Marks where the cluster will insert a run-time value.
PLACEHOLDER = re.compile("\0([0-9]+)\0")

# The cluster formats these types with separators and at most three decimals, unless they are cast to STR first. A value
# of unknown type may be a number.
NUMBERS = (None, VariableType.INT, VariableType.DOUBLE)


class FormatString(Expression):
    """A string that the cluster formats like `str.format`: `{}`, or `{0}` and `{1}`, with `{{` for a brace.

    A constant argument may have a format spec, such as `{:.2f}`. For a run-time value that raises WorkflowError.
    """

    __slots__ = ("text",)

    def __init__(self, text: str, *arguments: object) -> None:
        self.text = text
        later = [argument for argument in arguments if isinstance(argument, Expression)]
        numbers = iter(range(len(later)))
        values = [_Placeholder(next(numbers)) if isinstance(one, Expression) else one for one in arguments]
        try:
            known = text.format(*values)
        except (ValueError, LookupError, AttributeError) as error:
            raise WorkflowError(f"{text!r} cannot be formatted: write {{}} or {{0}} for each argument") from error
        parts = PLACEHOLDER.split(known)  # Literal text alternates with placeholder numbers.
        parts[::2] = map(quoted, parts[::2])
        parts[1::2] = (f"{{{number}}}" for number in parts[1::2])
        filled = VariableAssignment.FormatString(format=assignment_of("".join(parts)), args=map(_text_of, later))
        super().__init__(VariableAssignment(format_string=filled), VariableType.STR, later)


class _Placeholder:
    """Stands in for a run-time value while Python formats the rest of the string."""

    def __init__(self, number: int) -> None:
        self._number = number

    @override
    def __format__(self, format: str) -> str:
        if format:
            raise WorkflowError(f"the cluster cannot apply the format {format!r} to a run-time value; remove it")
        return f"\0{self._number}\0"

    @override
    def __repr__(self) -> str:
        raise WorkflowError("the cluster cannot apply `!r` or `!s` to a run-time value; remove it")


def quoted(text: str) -> str:
    """Escapes literal text for MessageFormat."""
    doubled = text.replace("'", "''")
    return f"'{doubled}'" if re.search("[{}]", text) else doubled


def _text_of(value: Expression) -> VariableAssignment:
    return assignment_of(value.cast_to_str() if value.type in NUMBERS else value)
