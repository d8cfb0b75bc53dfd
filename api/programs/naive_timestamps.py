"""How a TIMESTAMP holds a naive datetime."""

from typing import Final

NAIVE: Final = "naive"
"""The `VariableValue.time_zone` of a naive datetime, whose clock is written as if it were UTC.

It is no tag, because a reader of an earlier release would ignore that and take the value for an instant.
"""
