"""Tells the members that a user has written in a class from those that its library has generated."""

import inspect
from collections.abc import Iterator
from typing import Any, TypeGuard

_LIBRARIES = frozenset({"builtins", "abc", "typing", "enum", "dataclasses", "pydantic", "msgspec", "attr", "attrs"})


def own_members(kind: type) -> Iterator[tuple[str, Any]]:
    """The attributes that the user has written in a class and its bases, without those that a library generated."""
    seen = set[str]()
    for base in kind.__mro__:
        for name, member in vars(base).items():
            if name not in seen and is_by_user(base) and not _is_generated(member):
                yield name, member
            seen.add(name)


def is_by_user(owner: Any) -> bool:
    """Whether a class or function comes from outside the libraries that define records and enums."""
    return str(owner.__module__).partition(".")[0] not in _LIBRARIES | {"collections", "reprlib"}


def _is_method_wrapper(member: object) -> TypeGuard[staticmethod[..., Any] | classmethod[Any, ..., Any]]:
    return isinstance(member, staticmethod | classmethod)


def _wraps_no_function(wrapper: Any) -> bool:
    """For `validate_assignment`, pydantic wraps `object.__setattr__`, which has no code."""
    return not inspect.isfunction(wrapper.__wrapped__)


def _is_generated(member: object) -> bool:
    if _is_method_wrapper(member):
        member = member.__func__
    function = inspect.unwrap(member, stop=_wraps_no_function) if inspect.isfunction(member) else None
    if function is None:
        return inspect.ismethoddescriptor(member) and hasattr(member, "__objclass__") or inspect.isbuiltin(member)
    file = function.__code__.co_filename
    is_of_attrs = function.__globals__.get("__name__") == "attr._make"  # It gives its methods the class's module.
    is_of_library = not is_by_user(function) or is_of_attrs or function.__module__ == "django.db.models.enums"
    # dataclasses and attrs compile their methods from strings, and the file name is the only trace of that.
    return is_of_library or file == "<string>" or file.startswith("<attrs generated")
