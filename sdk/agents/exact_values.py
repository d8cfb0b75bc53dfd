"""JSON from which a later attempt gets an equal value of the same classes. The frameworks' own formats lose those.

Reading imports no module, and calls no constructor of a user's class, so a checkpoint cannot run code as a pickle can.
"""

import dataclasses
from base64 import b64decode, b64encode
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from fractions import Fraction
from functools import cached_property
from pathlib import Path
from types import SimpleNamespace
from typing import Any, Final, Generic, cast
from uuid import UUID
from zoneinfo import ZoneInfo

from pydantic import BaseModel

from konik.sdk.errors import WorkerError
from konik.sdk.lazy_imports import known_module

Opened = type | tuple[type, ...]
"""The classes whose instances are stored with all their attributes, although they are no records or hide some."""


class Inexact(Exception):
    """A value cannot be restored, or has a part that its class keeps out of its serialised form."""


def _from_iso(kind: Any) -> Callable[[Any], object]:
    return lambda data: kind.fromisoformat(data[0]).replace(fold=data[1], **_zone(data[2]))


def _zone(key: str | None) -> dict[str, ZoneInfo]:
    return {"tzinfo": ZoneInfo(key)} if key else {}


def _to_iso(value: Any) -> object:
    return [value.isoformat(), value.fold, getattr(value.tzinfo, "key", None)]


_SCALARS: Final[dict[type, tuple[Callable[[Any], object], Callable[[Any], object]]]] = {
    bytes: (lambda value: b64encode(value).decode(), b64decode),
    datetime: (_to_iso, _from_iso(datetime)),
    time: (_to_iso, _from_iso(time)),
    date: (date.isoformat, date.fromisoformat),
    timedelta: (lambda value: [value.days, value.seconds, value.microseconds], lambda data: timedelta(*data)),
    **{kind: (str, kind) for kind in (Decimal, Fraction, UUID, complex, type(Path()))},
}
_COLLECTIONS: Final = (tuple, set, frozenset, deque)
_MAPPINGS: Final = (dict, OrderedDict, Counter)
_FACTORIES: Final = (int, float, str, list, set, dict)
_BUILT_IN: Final[dict[str, Any]] = {kind.__name__: kind for kind in (*_SCALARS, *_COLLECTIONS, *_MAPPINGS, *_FACTORIES)}


def attributes_of(value: object) -> dict[str, Any]:
    """Returns what an object has in its `__dict__` and its slots, without cached properties and pydantic's records."""
    kind = type(value)
    slots = [name for base in kind.__mro__ if "__slots__" in vars(base) for name in getattr(base, "__slots__", ())]
    found = {name: getattr(value, name) for name in slots if not name.startswith("__") and hasattr(value, name)}
    found |= getattr(value, "__dict__", {})
    if isinstance(value, BaseModel):
        found |= (value.__pydantic_extra__ or {}) | (value.__pydantic_private__ or {})
    return {
        name: each
        for name, each in found.items()
        if not name.startswith("__") and not isinstance(getattr(kind, name, None), cached_property)
    }


def is_record(value: object) -> bool:
    return isinstance(value, BaseModel) or dataclasses.is_dataclass(value) or hasattr(value, "__attrs_attrs__")


def encode(value: object, opened: Opened = ()) -> Any:
    """Raises Inexact."""
    try:
        return _encode(value, opened)
    except RecursionError:
        raise Inexact("a value that contains itself") from None


def _encode(value: Any, opened: Opened) -> Any:
    kind = cast(Any, type(value))
    if value is None or kind in (str, int, float, bool):
        return value
    is_opened = isinstance(value, opened)
    if is_opened and issubclass(kind, str) and not issubclass(kind, Enum):
        return str(value)
    if kind is list:
        return [_encode(each, opened) for each in value]
    # The key `$` marks an encoded value, and JSON has only string keys. Any other dict is stored as pairs.
    if kind is dict and "$" not in value and all(type(key) is str for key in value):
        return {key: _encode(each, opened) for key, each in value.items()}
    if kind in _SCALARS:
        return {"$": kind.__name__, "value": _SCALARS[kind][0](value)}
    if kind in _COLLECTIONS:
        return {"$": kind.__name__, "items": _encode(list(value), opened), "max": getattr(value, "maxlen", None)}
    # The factory is stored by its name, so only a built-in one can be restored.
    if kind in _MAPPINGS or (kind is defaultdict and value.default_factory in _FACTORIES):
        name = value.default_factory.__name__ if kind is defaultdict else kind.__name__
        pairs = _encode([list(each) for each in value.items()], opened)
        return {"$": name, "pairs" if kind in _MAPPINGS else "defaults": pairs}
    path = f"{kind.__module__}:{kind.__qualname__}"
    if issubclass(kind, Enum):
        return {"$": path, "member": _encode(value.value, opened)}
    if tuple in kind.__mro__ and hasattr(value, "_fields"):
        return {"$": path, "tuple": _encode(list(value), opened)}
    if is_opened and issubclass(kind, Exception):
        return {"$": path, "error": _encode(value.args, opened), "attributes": _encode(attributes_of(value), opened)}
    if not _can_be_created(kind) or not (is_opened or (is_record(value) and not _hides(value))):
        raise Inexact(f"a {kind.__qualname__}")
    given = {"set": sorted(value.model_fields_set)} if isinstance(value, BaseModel) else {}
    return {"$": path, "attributes": _encode(attributes_of(value), opened), **given}


def _can_be_created(kind: Any) -> bool:
    """A class that is written in C, or that cleans up after itself, has state outside its attributes."""
    bases = (base for base in kind.__mro__ if base not in (object, Generic))
    is_python = all("__dict__" in vars(base) or "__slots__" in vars(base) or base.__dictoffset__ for base in bases)
    return kind is SimpleNamespace or (kind.__new__ is object.__new__ and is_python and not hasattr(kind, "__del__"))


def _hides(value: Any) -> bool:
    """Whether a record has a value that may be a secret, because its class keeps it from models and logs."""
    if isinstance(value, BaseModel):
        fields = type(value).model_fields.items()
        hidden = [getattr(value, name, None) for name, each in fields if each.exclude or not each.repr]
        return any(each is not None for each in (*hidden, *(value.__pydantic_private__ or {}).values()))
    declared = getattr(value, "__attrs_attrs__", None) or dataclasses.fields(value)
    return any(not each.repr and getattr(value, each.name, None) not in (None, []) for each in declared)


def decode(data: Any) -> Any:
    """Raises WorkerError if this process lacks one of the classes."""
    if isinstance(data, list):
        return [decode(each) for each in data]  # pyright: ignore[reportUnknownVariableType]
    if not isinstance(data, dict):
        return data
    match cast("dict[str, Any]", data):
        case {"$": name, "value": value}:
            return _SCALARS[_BUILT_IN[name]][1](value)
        case {"$": name, "items": items, "max": most}:
            return _BUILT_IN[name](decode(items)) if most is None else deque(decode(items), most)
        case {"$": name, "pairs": pairs}:
            return _BUILT_IN[name](dict(decode(pairs)))
        case {"$": name, "defaults": pairs}:
            return defaultdict(_BUILT_IN[name], dict(decode(pairs)))
        case {"$": path, "member": value}:
            return _class(path, lambda kind: issubclass(kind, Enum))(decode(value))
        case {"$": path, "tuple": items}:
            return cast(Any, tuple).__new__(_class(path, lambda kind: issubclass(kind, tuple)), decode(items))
        case {"$": path, "error": args, "attributes": attributes}:
            kind = _class(path, lambda kind: issubclass(kind, Exception))
            built_in = next(each for each in kind.__mro__ if each.__module__ == "builtins")
            built_in.__init__(error := built_in.__new__(kind, *decode(args)), *decode(args))
            error.__dict__.update(decode(attributes))
            return error
        case {"$": path, "attributes": attributes, **rest}:
            return _instance(_class(path, _can_be_created), decode(attributes), rest.get("set", []))
        case plain:
            return {key: decode(each) for key, each in plain.items()}


def _instance(kind: Any, attributes: dict[str, Any], given: list[str]) -> object:
    value: Any = kind.__new__(kind)
    if not issubclass(kind, BaseModel):
        for name, each in attributes.items():
            object.__setattr__(value, name, each)
        return value
    private = {name: attributes.pop(name) for name in kind.__private_attributes__ if name in attributes}
    fields = {  # A deployment may have added a field.
        name: attributes.pop(name) if name in attributes else each.get_default(call_default_factory=True)
        for name, each in kind.model_fields.items()
        if name in attributes or not each.is_required()
    }
    state = {
        "__dict__": fields,
        "__pydantic_fields_set__": set(given),
        "__pydantic_extra__": attributes if kind.model_config.get("extra") == "allow" else None,
        "__pydantic_private__": private if kind.__private_attributes__ else None,
    }
    value.__setstate__(state)
    return value


def _class(path: str, fits: Callable[[Any], bool]) -> Any:
    module, _, name = path.partition(":")
    found: Any = known_module(module)
    for part in name.split("."):
        found = getattr(found, part, None)
    if not isinstance(found, type):  # It is generic, or was defined in a function. The latest definition counts.
        classes: list[type] = [object]
        seen = {id(object)}
        for each in classes:
            below: list[type] = [sub for sub in cast(Any, type).__subclasses__(each) if id(sub) not in seen]
            seen.update(map(id, below))
            classes += below
        found = next(
            (each for each in reversed(classes) if (each.__qualname__, each.__module__) == (name, module)), None
        )
    if found is None or not fits(found):
        raise WorkerError(
            f"a stored call of the agent has a value of the class {module}.{name}, which this worker has not loaded; "
            "import it under that name, or rewind the run to this step"
        )
    return found


def inexact_result(tool: str, reason: str) -> WorkerError:
    return WorkerError(
        f"the stored result of {tool} had {reason}, which a retry cannot restore for the agent's own code; return data "
        "or records without hidden fields. Then rewind the run to this step"
    )
