"""What Python does with the results of a class's special methods."""

from typing import Any


def length(size: Any) -> int:
    if not isinstance(size, int):
        raise TypeError(f"'{type(size).__name__}' object cannot be interpreted as an integer")
    if size < 0:
        raise ValueError("__len__() should return >= 0")
    return int(size)


def truth(result: Any) -> bool:
    if not isinstance(result, bool):
        raise TypeError(f"__bool__() must return a bool, not {type(result).__name__}")
    return result


def total(items: Any, start: Any = 0) -> Any:
    """`sum` for objects that have their own addition."""
    for item in items:
        start = start + item
    return start
