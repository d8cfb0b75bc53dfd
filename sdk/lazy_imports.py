"""Reads the global names of a module that uses Python 3.15's `lazy import`."""

import types
from collections.abc import Iterable
from contextlib import suppress
from typing import Any

_LAZY_IMPORT = getattr(types, "LazyImportType", None)


def globals_of(function: object, used: Iterable[str]) -> dict[str, Any]:
    """Returns the function's globals, after importing the lazy ones that are `used`."""
    names: dict[str, Any] = getattr(function, "__globals__", {})
    if _LAZY_IMPORT is None:
        return names
    found = names.copy()
    for name in used:
        if type(found.get(name)) is _LAZY_IMPORT:
            with suppress(Exception):  # The module may work only on the workers, or be imported only for annotations.
                found[name] = found[name].resolve()
    return found
