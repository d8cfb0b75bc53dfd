"""Warnings for released names that have a replacement. docs/reference/upgrades.md has the policy."""

import functools
import importlib.util
import inspect
import warnings
from collections.abc import Callable
from typing import Any, TypeVar, cast

F = TypeVar("F", bound=Callable[..., Any])


def warn_deprecated(old: str, new: str, *, stacklevel: int = 1) -> None:
    """Issues a DeprecationWarning that names the replacement.

    Call it from the body of the deprecated function. The warning points at that function's caller; `stacklevel=2`
    points one frame further out.
    """
    warnings.warn(f"{old} is deprecated; use {new} instead", DeprecationWarning, stacklevel=stacklevel + 2)


def forwarded_to(module: str) -> Callable[[str], Any]:
    """A `__getattr__` for a package that was one module in a release, so that `from package import Name` still works.

    The module is imported on first use, because the package's other modules must load without it.
    """

    def attribute(name: str) -> Any:
        package = module.rpartition(".")[0]
        if name.startswith("__") or importlib.util.find_spec(f"{package}.{name}") is not None:
            raise AttributeError(f"module {package!r} has no attribute {name!r}")
        return getattr(importlib.import_module(module), name)

    return attribute


def renamed_parameters(**new_by_old: str) -> Callable[[F], F]:
    """Makes a function accept the former names of its parameters, with a warning.

        @renamed_parameters(seconds="duration")
        def sleep(duration): ...

    Type checkers see only the new names. The mapping is kept as `__renamed_parameters__`, where the check of the
    released API finds it.
    """

    def decorate(function: F) -> F:
        @functools.wraps(function)
        def wrapper(*args: Any, **kwargs: Any) -> Any:
            for old, new in new_by_old.items():
                if old in kwargs:
                    if new in kwargs:
                        raise TypeError(f"{function.__qualname__}() got both {new}= and its former name {old}=")
                    warn_deprecated(f"{function.__qualname__}({old}=...)", f"{new}=")
                    kwargs[new] = kwargs.pop(old)
            return function(*args, **kwargs)

        assert not inspect.iscoroutinefunction(function), "the wrapper would hide that it is a coroutine function"
        vars(wrapper)["__renamed_parameters__"] = new_by_old
        return cast(F, wrapper)

    return decorate
