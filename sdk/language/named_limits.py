"""Finds the limits that the body of a task may take, so that they are declared with the task."""

from collections.abc import Iterator
from contextlib import suppress
from types import FunctionType, MethodType, ModuleType
from typing import Any

from konik.sdk.language import validation
from konik.sdk.language.limits import Limit, Permit, permits_of
from konik.sdk.lazy_imports import globals_of, static_attribute
from konik.sdk.released_bytecode import all_names_in, has_with_statement
from konik.sdk.source_files import is_library
from konik.sdk.values.narrowing import class_of


def named_limits(function: object) -> list[Limit]:
    """Returns the limits that the function names, or the application's functions and objects that it names.

    Code can name a limit for another purpose, so one of those functions must have a `with` statement.
    """
    module = getattr(function, "__module__", "")
    if module == validation.__name__:  # It takes no limit, and the search would visit much of the SDK.
        return []
    found, has_block = list[Limit](), False
    pending: list[tuple[Any, tuple[str, ...]]] = [(function, ())]
    seen = set[tuple[int, tuple[str, ...]]]()
    own_package = _package(module)
    for value, names in pending:
        kind = class_of(value)  # `isinstance` would evaluate a lazy proxy.
        if (identity := (id(value), () if kind is FunctionType else names)) in seen:
            continue
        seen.add(identity)
        if issubclass(kind, Limit | Permit):
            found.append(permits_of(value)[0].limit)
        elif kind is MethodType:
            pending.append((value.__func__, ()))
            if isinstance(value.__func__, FunctionType):
                pending.append((value.__self__, all_names_in(value.__func__.__code__)))
        elif kind is FunctionType and _is_own(value.__globals__.get("__name__"), own_package):
            names = all_names_in(value.__code__)
            has_block |= has_with_statement(value.__code__)
            pending += [(each, names) for each in _variables(value, names)]
        elif kind is dict:
            pending += [(each, ()) for each in value.copy().values() if type(each) in (Limit, Permit)]
        else:
            pending += [(each, names) for each in _attributes(value, names, own_package)]
    return list(dict.fromkeys(found)) if has_block else []


def _variables(function: FunctionType, names: tuple[str, ...]) -> Iterator[object]:
    outside = globals_of(function, names)
    yield from (outside[name] for name in names if name in outside)
    yield from function.__defaults__ or ()
    for cell in function.__closure__ or ():
        with suppress(ValueError):  # The variable has no value yet.
            yield cell.cell_contents


def _attributes(value: Any, names: tuple[str, ...], own_package: str) -> Iterator[object]:
    """Yields what a decorator has wrapped, and the named attributes of the application's own objects."""
    kind = class_of(value)
    module = value.__name__ if kind is ModuleType else (value if issubclass(kind, type) else kind).__module__
    for name in ("__wrapped__", *(names if _is_own(module, own_package) else ())):
        attribute = static_attribute(value, name)
        if type(attribute) in (staticmethod, classmethod):
            attribute = attribute.__func__
        if type(attribute) is FunctionType and kind is not ModuleType:
            yield MethodType(attribute, value)
        elif attribute is not None:
            yield attribute


def _package(module: object) -> str:
    return str(module).partition(".")[0]


def _is_own(module: object, own_package: str) -> bool:
    """Whether the module belongs to the application: it is in the task's package, or is not installed."""
    package = _package(module)
    return package == own_package or not (package == "konik" or is_library(package))
