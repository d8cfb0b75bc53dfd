"""Estimates the work of handling values outside programs. One unit is about a microsecond.

Each size has its own limit, but sizes multiply: thousands of mutations can each parse a megabyte of JSON, in hundreds
of steps. A transaction therefore counts its work, up to `limits.WORK_PER_TRANSACTION_MAX`. Programs have fuel instead.

Every number in this file is replicated behaviour: changing one needs a new state machine version.

Reading paths in a JSON value costs 1 unit for each member or item, and assigning, appending or searching with `IN`
costs 4. Using a value costs 1 for every 64 bytes, and giving it to a thread or a task also 1 for every 16.

After 2,000,000 units, a builder run lets other callers have their turn. One step can always use 8,000,000 units. A step
that exceeds the limit has no effect, and fails with `VAR_SUB_ERROR`. Split it, or move the computation into a task.
"""

from typing import Final, Protocol

from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine import limits

PER_STEP: Final = 60
"""Starting a NodeRun."""
PER_OBJECT: Final = 80
"""Creating a stored object, with its index entries, apart from its size."""
PER_PART: Final = 5
"""Evaluating an assignment, or converting an item of an array, a map or a struct."""
PER_VISIT: Final = 4
"""A JSONPath's visit of a member or an element."""
PER_WRITTEN_ELEMENT: Final = 3
"""Serialising an element of JSON. Parsing one is 1."""
PER_INDEX_ENTRY: Final = 25
PER_OVERSIZED_RESULT: Final = 3_000_000
"""Serialising JSON until it turns out to be too long."""

COPIED_BYTES_PER_UNIT: Final = 64
STORED_BYTES_PER_UNIT: Final = 16
"""This also bounds the memory that a transaction holds."""
WALKED_BYTES_PER_UNIT: Final = 2
"""Of protobuf messages that are visited one by one."""

_NOT_COUNTED: Final = bytes(set(range(256)) - set(b",[{"))


class WorkExceeded(Exception):
    """A transaction has exceeded its limit, and is rolled back. It is no Rejection, which a step would catch."""


class WorkMeter(Protocol):
    """Counts the work of one transaction or query."""

    def spend(self, units: int) -> None:
        """Raises WorkExceeded."""


def too_much(what: str) -> str:
    """Returns the error message for a request or a graph node that has exceeded the limit."""
    return (
        f"{what} exceeds the limit of {limits.WORK_PER_TRANSACTION_MAX:,} units of work; use fewer or smaller values, "
        "or compute them in a task"
    )


def json_elements(text: str) -> int:
    """Returns an upper bound of the members and items in JSON, without parsing it."""
    return len(text.encode("utf-8", "replace").translate(None, _NOT_COUNTED))


def of_passing(value: VariableValue) -> int:
    """The work of copying a value."""
    match case := value.WhichOneof("value"):
        case "json_obj" | "json_arr":
            return len(getattr(value, case)) // COPIED_BYTES_PER_UNIT
        case "int" | "double" | "bool" | None:
            return 0
    return value.ByteSize() // COPIED_BYTES_PER_UNIT


def of_walking(value: VariableValue, *, parses: bool = True) -> int:
    """The further work of comparing, changing or serialising all parts of a value.

    Without `parses`, JSON is handled as a string, and has no parts.
    """
    match case := value.WhichOneof("value"):
        case "json_obj" | "json_arr" if parses:
            return json_elements(getattr(value, case)) * (1 + PER_WRITTEN_ELEMENT)
        case "array" | "map" | "struct":
            return value.ByteSize() // WALKED_BYTES_PER_UNIT
    return 0
