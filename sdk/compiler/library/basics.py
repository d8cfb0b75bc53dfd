"""`assert_never`, `reduce`, the operators that it usually gets, and the clocks that stand for the cluster's time."""

import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Never

_SHOWN_CHARACTERS_MAX = 100


@dataclass
class _Omitted:
    """A run cannot compare a value with a plain sentinel, but it can test for a dataclass."""


_OMITTED = _Omitted()


def assert_never(arg: Any, /) -> Never:
    shown = repr(arg)
    if len(shown) > _SHOWN_CHARACTERS_MAX:
        shown = shown[:_SHOWN_CHARACTERS_MAX] + "..."
    raise AssertionError(f"Expected code to be unreachable, but got: {shown}")


def reduce(function: Callable[[Any, Any], Any], iterable: Any, /, initial: Any = _OMITTED) -> Any:
    result = None if isinstance(initial, _Omitted) else initial
    has_result = not isinstance(initial, _Omitted)
    for item in iterable:
        if has_result:
            result = function(result, item)
        else:
            result = item
            has_result = True
    if not has_result:
        raise TypeError("reduce() of empty iterable with no initial value")
    return result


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
