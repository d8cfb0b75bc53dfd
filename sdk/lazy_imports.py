"""Reads the names of a module that uses `lazy import`. Until its first use, each such name holds a proxy."""

import inspect
import sys
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from importlib import import_module
from types import LazyImportType, ModuleType
from typing import Any


def is_lazy(value: object) -> bool:
    return type(value) is LazyImportType


def imported(value: Any) -> Any:
    """Returns the object behind a proxy, and any other value itself. Raises whatever the import raises."""
    return value.resolve() if is_lazy(value) else value


def if_importable(value: Any) -> Any:
    """Like `imported`, but a failed import leaves the proxy."""
    with suppress(Exception):  # The module may work only on the workers, or be imported only for annotations.
        return imported(value)
    return value


def static_attribute(owner: object, name: str, default: object = None) -> Any:
    """Like `inspect.getattr_static`, with a module's lazy names, and the submodule of `lazy import shop.limits`."""
    if type(owner) is ModuleType and name not in vars(owner):
        return known_module(f"{vars(owner).get('__name__')}.{name}") or default
    return if_importable(inspect.getattr_static(owner, name, default))


def globals_of(function: object, used: Iterable[str] = ()) -> dict[str, Any]:
    """Returns the function's globals, after importing the lazy ones that are `used` or are named like a class.

    A class counts even if no code names it: it may be a business error, or a subclass of a parameter's class.
    """
    names: Mapping[str, Any] = getattr(function, "__globals__", {})
    found = dict(names)
    classes = [name for name, value in found.items() if is_lazy(value) and _is_named_like_class(name)]
    return found | {name: if_importable(found[name]) for name in (*classes, *used) if name in found}


def _is_named_like_class(name: str) -> bool:
    return name.lstrip("_")[:1].isupper() and not name.isupper()


def known_module(name: str) -> ModuleType | None:
    """Returns a module that the program has imported, even lazily. It runs no module that the program does not name."""
    if name not in sys.modules and name in sys.lazy_modules:
        with suppress(Exception):  # The name may be that of a member, or the module may work only on the workers.
            import_module(name)
    return sys.modules.get(name)


def once_imported[T](compute: Callable[[], T]) -> T:
    """Repeats a computation that has imported a module, which may have added a subclass to a class that it had read."""
    while True:
        before = list(sys.modules)
        result = compute()
        if (after := list(sys.modules)) == before:  # Lists are several times faster to build than sets.
            return result
        packages = {name.partition(".")[0] for name in set(after).difference(before)}
        if packages <= {"konik", *sys.stdlib_module_names}:
            return result
