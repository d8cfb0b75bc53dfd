"""The base of all values that have an identity, and references to stored values."""

from collections.abc import Callable
from typing import Any, Final, TypeAlias, override

from msgspec import Struct

Value: TypeAlias = Any
"""A value of a program. `values/kinds.py` lists the classes."""

OBJECT_CLASSES: Final = set[type]()
"""The subclasses of `HeapObject`. Finding a scalar's class missing here is several times faster than `isinstance`."""


class HeapObject:
    """A value with an identity. `address` is its number in the heap: 0 until it has one, negated until it is stored."""

    __slots__ = ("address",)

    address: int

    @override
    def __init_subclass__(cls) -> None:
        OBJECT_CLASSES.add(cls)


class Reference(Struct, eq=False):
    """Stands in a container for a stored value that has not been loaded. Programs never see one."""

    address: int
    _load: Callable[[int], Value]

    def load(self) -> Value:
        return self._load(self.address)


def loaded(value: Value) -> Value:
    return value.load() if type(value) is Reference else value
