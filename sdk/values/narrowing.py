"""Checks of a value's class that leave no unknown types behind.

For pyright, `isinstance(value, list)` makes a `list[Unknown]` of `Any`, and strict mode reports every use of it.
"""

from typing import Any, TypeGuard


def is_dict(value: object) -> TypeGuard[dict[Any, Any]]:
    return isinstance(value, dict)


def is_list(value: object) -> TypeGuard[list[Any]]:
    return isinstance(value, list)


def is_plain_dict(value: object) -> TypeGuard[dict[Any, Any]]:
    """Whether the value is a dict, and not an instance of a subclass."""
    return type(value) is dict


def is_plain_list(value: object) -> TypeGuard[list[Any]]:
    """Whether the value is a list, and not an instance of a subclass."""
    return type(value) is list


def is_subclass(kind: type, base: type | tuple[type, ...]) -> bool:
    """`issubclass` without narrowing."""
    return issubclass(kind, base)


def class_of(value: object) -> type:
    """`type(value)` for a value that is declared as `Any`."""
    return type(value)
