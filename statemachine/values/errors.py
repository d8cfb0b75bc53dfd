"""The errors of values.

Their messages are stored, logged and shown to people who may not be allowed to see the value. A message therefore never
contains any part of a value. It names the type, the variable and the place of use. An EvaluationError can carry a
second wording with the value, which `engines/littlehorse/disclosure.py` uses if the value is not masked.
"""

from typing import Final

from konik.api.pb.expressions_pb2 import VariableAssignment

_SHOWN_CHARACTERS: Final = 100


class EvaluationError(Exception):
    """A value could not be computed in a WfRun. The message becomes that of a VAR_SUB_ERROR failure."""

    def __init__(self, message: str, *, with_values: str = "", source: VariableAssignment | None = None) -> None:
        super().__init__(message)
        self.with_values = with_values
        """The message with the offending values, if they help. It is never part of `str(error)`."""
        self.source = source
        """The assignment that gave those values, if it is known. Otherwise any part of the node may have."""


class ValueTooLarge(EvaluationError):
    """A string or a JSON document exceeds its size limit."""

    def __init__(self, bytes_max: int) -> None:
        super().__init__(f"The result is longer than {bytes_max} bytes")


class InvalidValue(Exception):
    """A value or definition in a request is invalid. The message becomes that of INVALID_ARGUMENT."""


class MalformedJson(InvalidValue):
    """A string that is declared as a JSON object or array is not one."""


def shortened(text: str) -> str:
    """Returns as much of a value as a message shows."""
    return text if len(text) <= _SHOWN_CHARACTERS else f"{text[:_SHOWN_CHARACTERS]}…"
