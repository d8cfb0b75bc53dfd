"""The attributes of a task's exception. `statemachine/programs/operations/exception_attributes.py` reads them."""

import inspect
import json
import math
from enum import Enum
from functools import lru_cache
from types import GetSetDescriptorType, MemberDescriptorType
from typing import Final

from konik.sdk.errors import TaskException
from konik.sdk.values.codec import members
from konik.sdk.values.codec.secrecy import annotations_of, declares_sealed, evaluated, written_annotations
from konik.sdk.values.narrowing import class_of

STRING_CHARACTERS_MAX: Final = 500
TEXT_BYTES_MAX: Final = 2_000
"""The cluster keeps no longer text."""

_LOST: Final = "[]"
"""The value of an attribute that cannot travel. It keeps the workflow from reading the class's value instead."""
_INCOMPLETE: Final = f'"*":{_LOST}'
ALL_LOST: Final = f"{{{_INCOMPLETE}}}"

_REPORTED: Final = frozenset(("name", "message", "content"))
"""A business error has fields of its own for these."""
_ABSENT: Final = object()


def attributes_of(error: BaseException) -> str:
    """Returns the public attributes as a JSON object, or "" if there are none."""
    values = public_attributes(error) | _property_owners(type(error))
    values |= dict.fromkeys(_sealed_among(values, error), _ABSENT)
    entries = [f"{json.dumps(name)}:{_text(value)}" for name, value in values.items()]
    entries.sort(key=lambda each: (len(each), each))
    while sum(len(each) + 1 for each in entries) >= TEXT_BYTES_MAX:
        entries = [_INCOMPLETE, *(each for each in entries[:-1] if each != _INCOMPLETE)]
    return "{" + ",".join(entries) + "}" if entries else ""


@lru_cache(maxsize=1_024)
def sealed_names(kind: type) -> frozenset[str]:
    """The attributes of an exception class, and the parameters of its constructor, that have a `Sealed` part."""
    found = {name for name, each in annotations_of(kind).items() if declares_sealed(each)}
    for base in kind.__mro__:
        parameters = written_annotations(vars(base).get("__init__"))
        found |= {name for name, each in parameters.items() if declares_sealed(evaluated(each, base))}
    return frozenset(found)


def _sealed_among(values: dict[str, object], error: BaseException) -> list[str]:
    """An attribute cannot be sealed, so it is lost. So is another name for the same string."""
    marked = sealed_names(class_of(error))
    texts = {each for name in marked if type(each := vars(error).get(name)) is str}
    return [name for name, value in values.items() if name in marked or (type(value) is str and value in texts)]


def public_attributes(error: BaseException) -> dict[str, object]:
    """Returns those of the instance and of its class. It calls no property."""
    names = {*vars(error), *(name for base in type(error).__mro__ for name in vars(base))}
    names -= {*dir(BaseException), *(_REPORTED if isinstance(error, TaskException) else ())}
    values = {name: _stored(error, name) for name in names if name.isidentifier() and not name.startswith("_")}
    return {name: value for name, value in values.items() if value is not _ABSENT}


def _property_owners(kind: type) -> dict[str, object]:
    """Under `name()`, the class that defines each public property. A workflow may know only a base class."""
    members = {name: (base, member) for base in reversed(kind.__mro__) for name, member in vars(base).items()}
    return {
        f"{name}()": base.__name__
        for name, (base, member) in members.items()
        if isinstance(member, property) and not name.startswith("_") and not base.__module__.startswith("konik.")
    }


def _stored(error: BaseException, name: str) -> object:
    found = inspect.getattr_static(error, name)
    if isinstance(found, MemberDescriptorType | GetSetDescriptorType):  # A slot, or a field such as `errno`.
        return getattr(error, name, _ABSENT)
    return _ABSENT if inspect.isfunction(found) or isinstance(found, property) else found


def _text(value: object) -> str:
    if isinstance(value, Enum) and members.is_value_enum(type(value)) and _is_plain(value.value):
        return json.dumps([value.value, members.tag_of(value)], separators=(",", ":"))
    return json.dumps(value) if _is_plain(value) else _LOST


def _is_plain(value: object) -> bool:
    return (
        value is None
        or type(value) is bool
        or (type(value) is int and -(2**63) <= value < 2**63)
        or (type(value) is float and math.isfinite(value))
        or (type(value) is str and len(value) <= STRING_CHARACTERS_MAX)
    )
