"""Finds the type as which a variable reads a value from outside.

A Decimal, a date or an enum member travels as a string, so reading it without a type would change it. The compiler
knows the types of most variables. For the others, the value that the variable holds shows its type.
"""

from typing import Any, Final, override

from konik.statemachine import version
from konik.statemachine.programs.codec import WireType
from konik.statemachine.programs.codec.containers import ArrayType
from konik.statemachine.programs.codec.messages import Document
from konik.statemachine.programs.codec.scalars import SCALAR_TYPES
from konik.statemachine.programs.codec.wire_type import Dialect, Tolerance
from konik.statemachine.programs.errors import InvalidProgram
from konik.statemachine.programs.meter import Meter
from konik.statemachine.programs.objects import Value, loaded
from konik.statemachine.programs.operations import deques
from konik.statemachine.programs.runtime import Runtime
from konik.statemachine.programs.storage.heap import UNBOUND, UNREAD
from konik.statemachine.programs.values import paths
from konik.statemachine.programs.values.classes import EnumMember
from konik.statemachine.programs.values.kinds import Deque, List, Opaque, Record, Sequence, TableFunction, Tuple, Zone
from konik.statemachine.programs.values.mappings import Counter, Dict, FrozenSet, HashTable, Set
from konik.statemachine.programs.values.members import is_unknown

_ARRAYS: Final[dict[type, str]] = {List: "list", Tuple: "vartuple", Set: "set", FrozenSet: "frozenset"}
_PLAIN: Final = ("any", "none", "bool", "int", "float", "str", ["list", "any"], ["dict", "str", "any"])
"""The types whose values are read correctly without a type."""
_ITEMS_MAX: Final = 16
_DEPTH_MAX: Final = 4


class _DequeType(ArrayType):
    """An annotation says neither what a deque holds nor its `maxlen`, so the present value does."""

    def __init__(self, runtime: Runtime, deque: Deque) -> None:
        item = _union(_members(runtime, deque.all()[:_ITEMS_MAX], 0))
        super().__init__(runtime.definitions.any_type, List, runtime.definitions.codec.link(item))
        self._maxlen = deque.maxlen

    @override
    def read(self, document: Document, meter: Meter, dialect: Dialect, tolerance: Tolerance) -> Value:
        return deques.bounded(meter, super().read(document, meter, dialect, tolerance).all(), self._maxlen)


def type_of(runtime: Runtime, thread: int, name: str) -> WireType:
    """Returns the type of an input or a local variable, or `any` if nothing is known about it."""
    definitions = runtime.definitions
    if name in definitions.variables:
        return definitions.variables[name]
    if _has_gaps(described := _compiled(runtime, name)):
        deque = runtime.open_heap().read_name(thread, name)
        if type(deque) is Deque:
            return _DequeType(runtime, deque)
        if deque is not UNREAD and deque is not UNBOUND and deque is not None:
            shown = _describe(runtime, deque, 0)
            # The held value replaces the compiler's type only if that says nothing, or if the value's type is complete.
            described = shown if described == "any" or not _has_gaps(shown) else described
    try:
        return definitions.codec.link(described)
    except InvalidProgram:
        return definitions.any_type


def inferred(runtime: Runtime, name: str, value: Value) -> Any:
    """Returns the type JSON that a variable's value shows. None if the compiler knows its type."""
    is_known = name in runtime.definitions.variables or not _has_gaps(_compiled(runtime, name))
    return None if is_known else _describe(runtime, value, 0)


def _compiled(runtime: Runtime, name: str) -> Any:
    table = runtime.definitions.local_types
    return table.get(name, "any") if isinstance(table, dict) else "any"


def readable(runtime: Runtime, value: Value) -> Value:
    """Returns what readers of a variable see. A time zone or a function cannot be sent, so they see its name."""
    if type(value) is Zone and version.ZONE_RULES.is_in(runtime.language):
        return value.key
    return value.name if type(value) is TableFunction else value


def _has_gaps(described: Any) -> bool:
    return bool(described == "any") or (isinstance(described, list) and any(map(_has_gaps, described[1:])))


def _describe(runtime: Runtime, value: Value, depth: int) -> Any:
    """Returns the type JSON of a value. A collection is described by its first items."""
    runtime.spend(len(SCALAR_TYPES))
    kind, codec = type(value), runtime.definitions.codec
    if is_unknown(value):
        return "any"
    if isinstance(value, Record | EnumMember):
        return ["record" if kind is Record else "enum", value.cls.id]
    if isinstance(value, Opaque):
        return ["opaque", loaded(value.name).removeprefix(paths.PREFIX), "any"]
    if kind is Deque:
        return ["opaque", "deque", "any"]
    if not isinstance(value, Sequence | HashTable):
        return next((name for name in SCALAR_TYPES if getattr(codec.link(name), "kind", None) is kind), "any")
    if depth == _DEPTH_MAX:
        return "any"
    if isinstance(value, Dict):
        pairs = value.pairs(runtime)[:_ITEMS_MAX]
        keys = _members(runtime, [key for key, _ in pairs], depth)
        key = keys[0] if len(keys) == 1 else "str"
        items = _union(_members(runtime, [item for _, item in pairs], depth))
        return ["counter", key] if kind is Counter else ["dict", key, items]
    values = value.all() if isinstance(value, Sequence) else value.keys(runtime)
    return [_ARRAYS[kind], _union(_members(runtime, values[:_ITEMS_MAX], depth))]


def _members(runtime: Runtime, values: list[Value], depth: int) -> list[Any]:
    found: list[Any] = []
    for value in values:
        if (described := _describe(runtime, loaded(value), depth + 1)) not in found:
            found.append(described)
    return found


def _union(members: list[Any]) -> Any:
    """Plain items are not checked, because the next one may well have another type."""
    if all(each in _PLAIN for each in members):
        return "any"
    return members[0] if len(members) == 1 else ["union", *members]
