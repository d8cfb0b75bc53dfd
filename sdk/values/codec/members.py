"""The members of a `StrEnum` or an `IntEnum` in places without a type. `api/programs/enum_tags.py` has their tag."""

import inspect
import sys
from collections.abc import Iterator
from enum import Enum, Flag, IntEnum, ReprEnum, StrEnum
from functools import lru_cache
from typing import Any, Final

from konik.api.programs import enum_tags
from konik.api.programs.enum_tags import MemberTag

_CACHED_MAX: Final = 4_096
_NOT_BEHAVIOUR: Final = frozenset(("__new__", "__init__", "__reduce_ex__", *enum_tags.TEXT_METHODS))


@lru_cache(_CACHED_MAX)
def is_value_enum(kind: type) -> bool:
    """Whether each member is also a plain `str` or `int`. A flag is more, because its operators need the class."""
    if not issubclass(kind, Enum) or not issubclass(kind, str | int) or issubclass(kind, Flag):
        return False
    base = str if issubclass(kind, str) else int
    return all(type(member.value) is base and member == member.value for member in kind)


def tag_of(member: Enum) -> MemberTag:
    return _tag_of(type(member), member.name)  # A member with its own `__eq__` may not be hashable.


@lru_cache(_CACHED_MAX)
def _tag_of(kind: type[Enum], member_name: str) -> MemberTag:
    member = kind[member_name]
    plain_str = issubclass(kind, ReprEnum)
    text = str(member.value) if plain_str else Enum.__str__(member)
    is_usual = {
        "__str__": str(member) == text,
        "__repr__": repr(member) == Enum.__repr__(member),
        "__format__": "__format__" not in _special_methods(kind),
    }
    own = {name for name, usual in is_usual.items() if not usual} | (_special_methods(kind) - _NOT_BEHAVIOUR)
    return MemberTag(kind.__name__, member.name, _digest(kind), plain_str, " ".join(sorted(own)))


def _special_methods(kind: type[Enum]) -> set[str]:
    """Those of a `str` or an `int` that the user's code has overridden."""
    base = str if issubclass(kind, str) else int
    methods = {name: inspect.getattr_static(kind, name) for name in dir(base) if name.startswith("__")}
    return {name for name, method in methods.items() if inspect.isfunction(method) and method.__module__ != "enum"}


@lru_cache(_CACHED_MAX)
def _digest(kind: type[Enum]) -> str:
    return enum_tags.digest_of({name: member.value for name, member in kind.__members__.items()})


def member_or_value(tag: MemberTag, value: str | int) -> Any:
    """Returns the plain value if this process lacks the class. It imports nothing, and runs no constructor."""
    known = len(sys.modules), *(len(base.__subclasses__()) for base in (Enum, StrEnum, IntEnum))
    kind = _class_of(tag, value, known)
    return value if kind is None else kind[tag.name]


@lru_cache(_CACHED_MAX)
def _class_of(tag: MemberTag, value: str | int, known: tuple[int, ...]) -> type[Enum] | None:
    """`known` changes when the process gets another enum, which outdates the cache."""
    namesakes = [kind for kind in set(_subclasses(Enum)) if kind.__name__ == tag.class_name and is_value_enum(kind)]
    having = [kind for kind in namesakes if tag.name in kind.__members__ and kind[tag.name].value == value]
    current = [kind for kind in having if _is_current(kind)] or having
    return enum_tags.chosen(tag, {kind: _digest(kind) for kind in current})


def _subclasses(base: type[Enum]) -> Iterator[type[Enum]]:
    for kind in base.__subclasses__():
        yield kind
        yield from _subclasses(kind)


def _is_current(kind: type[Enum]) -> bool:
    """False for a local class, and for one that a reload of its module has replaced."""
    found: object = sys.modules.get(kind.__module__)
    for name in kind.__qualname__.split("."):
        found = inspect.getattr_static(found, name, None)
    return found is kind
