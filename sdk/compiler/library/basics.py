"""`assert_never`, the operators that `accumulate` usually gets, and the clocks that stand for the cluster's time."""

import time
from typing import Any, Never

_SHOWN_CHARACTERS_MAX = 100


def assert_never(arg: Any, /) -> Never:
    shown = repr(arg)
    if len(shown) > _SHOWN_CHARACTERS_MAX:
        shown = shown[:_SHOWN_CHARACTERS_MAX] + "..."
    raise AssertionError(f"Expected code to be unreachable, but got: {shown}")


def add(a: Any, b: Any, /) -> Any:
    return a + b


def sub(a: Any, b: Any, /) -> Any:
    return a - b


def mul(a: Any, b: Any, /) -> Any:
    return a * b


def seconds() -> float:
    return time.time()


def nanoseconds() -> int:
    """The cluster's time has whole milliseconds, which a float of nanoseconds could not hold exactly."""
    return round(time.time() * 1_000) * 1_000_000
