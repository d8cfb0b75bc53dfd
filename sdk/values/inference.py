"""Infers the type of a value that has no annotation, and describes it as JSON, so that another process can read it.

A description is the name of a class, or a list of a form and the descriptions of its arguments. Reading one imports
nothing, and finds only the classes that the codec knows.
"""

from collections.abc import Sequence
from enum import Enum
from types import NoneType
from typing import Any, Final

from konik.sdk.lazy_imports import known_module
from konik.sdk.values.codec.scalars import SCALARS
from konik.sdk.values.narrowing import is_subclass
from konik.sdk.values.records import is_record
from konik.sdk.values.registry import converter_of

Description = str | list[Any]

ANY: Final = "any"
"""Plain JSON data. It stands for items of several classes, and for a class that cannot be found by its name."""

TUPLE_ITEMS_MAX: Final = 16
"""A longer tuple is described like a list, by one type for all its items."""

_SCALARS: Final = {kind.__name__: kind for kind in SCALARS}
_GENERICS: Final[dict[str, Any]] = {kind.__name__: kind for kind in (list, set, frozenset, dict, tuple)}


def describe(value: object) -> Description:
    return _common([value])


def _common(values: Sequence[Any]) -> Description:
    present = [each for each in values if each is not None]
    kinds: set[type] = {type(each) for each in present}
    if len(kinds) != 1:
        return ANY
    (kind,) = kinds
    if len(present) < len(values):
        return ["optional", _common(present)]
    if kind is dict:
        keys = [key for each in values for key in each]
        return ["dict", _common(keys), _common([item for each in values for item in each.values()])]
    if kind is tuple and len(set(map(len, values))) == 1 and 0 < len(values[0]) <= TUPLE_ITEMS_MAX:
        return ["tuple", *map(_common, zip(*values, strict=True))]
    if kind in _GENERICS.values():
        return ["long tuple" if kind is tuple else kind.__name__, _common([item for each in values for item in each])]
    name = kind.__name__ if kind in SCALARS else f"{kind.__module__}:{kind.__qualname__}"
    return name if _class(name) is kind else ANY


def annotation(description: Description) -> Any:
    """Returns the type that is described. Raises LookupError, with its name, for a class that is not loaded."""
    if description == ANY:
        return Any
    if isinstance(description, str):
        if (kind := _class(description)) is None:
            raise LookupError(description)
        return kind
    form, arguments = description[0], tuple(map(annotation, description[1:]))
    if form == "optional":
        return Any if arguments[0] is Any else arguments[0] | NoneType
    return _GENERICS["tuple"][*arguments, ...] if form == "long tuple" else _GENERICS[form][arguments]


def _class(name: str) -> type | None:
    if name in _SCALARS:
        return _SCALARS[name]
    module, _, path = name.partition(":")
    found: Any = known_module(module)
    for part in path.split("."):
        found = getattr(found, "__dict__", {}).get(part)
    if isinstance(found, type) and (is_record(found) or is_subclass(found, Enum) or converter_of(found) is not None):
        return found
    return None
