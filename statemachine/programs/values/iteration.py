"""Iterators, and the loops over any iterable value."""

import collections.abc
from collections.abc import Callable, Iterable
from itertools import count
from typing import Final, override

from konik.statemachine.programs.errors import raised, unsupported, value_error
from konik.statemachine.programs.meter import OBJECT_COST, Meter
from konik.statemachine.programs.objects import HeapObject, Value
from konik.statemachine.programs.values.classes import EnumClass, EnumMember
from konik.statemachine.programs.values.kinds import Deque, List, Record, Sequence, Tuple, mismatch, plain, type_name
from konik.statemachine.programs.values.mappings import GAP, AnySet, DictView, HashTable

DONE: Final = object()
"""The result of advancing an exhausted iterator."""


class Iterator(HeapObject):
    __slots__ = ()

    python_name = "iterator"

    def __init__(self, meter: Meter) -> None:
        meter.spend(OBJECT_COST)
        self.address = 0

    def advance(self, meter: Meter) -> Value:
        """Returns the next item, or DONE."""
        raise NotImplementedError


class Cursor(Iterator):
    """Iterates over a list, tuple, string, bytes or range by index. `step` is 1 or -1."""

    __slots__ = ("position", "source", "step")

    def __init__(self, meter: Meter, source: Value, position: int = 0, step: int = 1) -> None:
        super().__init__(meter)
        self.source = source
        self.position = position
        self.step = step

    @override
    def advance(self, meter: Meter) -> Value:
        meter.spend(4)
        source, position = self.source, self.position
        if type(source) is range:
            size = range_length(source)
        else:
            source = source.items if isinstance(source, Sequence) else source
            size = len(source)
        if not 0 <= position < size:
            self.source = ""  # An exhausted iterator stays exhausted when its list grows.
            return DONE
        item = source[position]
        self.position += self.step
        return item


class DequeCursor(Cursor):
    __slots__ = ("version",)

    def __init__(self, meter: Meter, source: Deque, position: int = 0, step: int = 1) -> None:
        super().__init__(meter, source, position, step)
        self.version = source.version

    @override
    def advance(self, meter: Meter) -> Value:
        source = self.source
        if source.version != self.version and self.position >= 0:  # CPython's reverse iterator ends first.
            raise raised("RuntimeError", "deque mutated during iteration")
        item = super().advance(meter)
        self.source = source
        return item


class TableCursor(Iterator):
    """Iterates over the keys, values or items of a dict or set."""

    __slots__ = ("part", "position", "size", "step", "table", "version")

    def __init__(self, meter: Meter, table: HashTable, part: str, backwards: bool = False) -> None:
        super().__init__(meter)
        self.table: HashTable | None = table
        self.part = part
        self.position, self.step = (len(table.entries) - 2, -2) if backwards else (table.first_position(meter), 2)
        self.size, self.version = len(table), table.version

    @override
    def advance(self, meter: Meter) -> Value:
        table = self.table
        if table is None:
            return DONE
        if table.version != self.version:
            if len(table) == self.size:
                raise unsupported(f"replacing keys of a {table.python_name} while iterating over it")
            noun = "Set" if isinstance(table, AnySet) else "dictionary"
            raise raised("RuntimeError", f"{noun} changed size during iteration")
        entries = table.entries
        while 0 <= self.position < len(entries):
            meter.spend(5)
            position = self.position
            self.position += self.step
            if (key := entries[position]) is GAP:
                continue
            if self.part == "keys":
                return key
            return entries[position + 1] if self.part == "values" else Tuple(meter, [key, entries[position + 1]])
        self.table = None
        return DONE


class Enumerate(Iterator):
    __slots__ = ("count", "inner")

    python_name = "enumerate"

    def __init__(self, meter: Meter, inner: Iterator, count: int) -> None:
        super().__init__(meter)
        self.inner = inner
        self.count = count

    @override
    def advance(self, meter: Meter) -> Value:
        meter.enter()
        item = self.inner.advance(meter)
        meter.leave()
        if item is DONE:
            return DONE
        self.count += 1
        return Tuple(meter, [self.count - 1, item])


class Repeat(Iterator):
    """`left` is None if it never ends."""

    __slots__ = ("item", "left")

    python_name = "repeat"

    def __init__(self, meter: Meter, item: Value, left: int | None) -> None:
        super().__init__(meter)
        self.item = item
        self.left = left

    @override
    def advance(self, meter: Meter) -> Value:
        meter.spend(4)
        if self.left is not None:
            if self.left <= 0:
                return DONE
            self.left -= 1
        return self.item


class Zip(Iterator):
    __slots__ = ("inners", "strict")

    python_name = "zip"

    def __init__(self, meter: Meter, inners: list[Value], strict: bool) -> None:
        super().__init__(meter)
        self.inners = Tuple(meter, inners)
        self.strict = strict

    @override
    def advance(self, meter: Meter) -> Value:
        meter.spend(2 + len(self.inners))
        meter.enter()
        inners, items = self.inners.all(), []
        for inner in inners:
            if (item := inner.advance(meter)) is DONE:
                break
            items.append(item)
        if self.strict and len(items) < len(inners):
            if items:
                raise _uneven(len(items), "shorter")
            for number, inner in enumerate(inners[1:], 1):
                if inner.advance(meter) is not DONE:
                    raise _uneven(number, "longer")
        meter.leave()
        # `zip()` without arguments is empty, and would otherwise yield empty tuples for ever.
        return Tuple(meter, items) if inners and len(items) == len(inners) else DONE


def _uneven(before: int, comparison: str) -> Exception:
    others = "argument 1" if before == 1 else f"arguments 1-{before}"
    return value_error(f"zip() argument {before + 1} is {comparison} than {others}")


class Lazy(Iterator):
    """A generator, map or filter. It runs code, so it cannot be kept across a step."""

    __slots__ = ("_frames", "_produce", "_running", "python_name")

    def __init__(self, meter: Meter, name: str, produce: Callable[[], Value], frames: int = 8) -> None:
        super().__init__(meter)
        self.python_name = name
        self._produce = produce
        self._frames = frames
        self._running = False

    @override
    def advance(self, meter: Meter) -> Value:
        if self._running:
            raise value_error("generator already executing")
        meter.spend(4)
        meter.enter(self._frames)
        self._running = True
        try:
            item = self._produce()
        finally:
            self._running = False
        meter.leave(self._frames)
        return item


def range_length(numbers: range) -> int:
    """Returns `len(numbers)`, also beyond the host's word size."""
    return -((numbers.start - numbers.stop) // numbers.step) if numbers else 0


def _container(meter: Meter, value: Value) -> Value:
    """Returns the built-in container whose items a value yields, or else the value itself."""
    if type(value) is EnumClass:
        meter.spend(len(value.members))
        return Tuple(meter, value.canonical())
    if type(value) is EnumMember and value.cls.flag:
        meter.spend(2 * len(value.cls.members))
        return Tuple(meter, [member for member in value.cls.canonical() if member.value & value.value])
    return plain(meter, value)


def iterator(meter: Meter, value: Value) -> Iterator:
    """Implements `iter(value)`."""
    if type(value) in (List, range):
        return Cursor(meter, value)
    if isinstance(value, Iterator):
        return value
    source = _container(meter, value)
    if type(source) is Deque:
        return DequeCursor(meter, source)
    if isinstance(source, (Sequence, str, bytes, range)):
        return Cursor(meter, source)
    if isinstance(source, HashTable):
        return TableCursor(meter, source, "keys")
    if isinstance(source, DictView):
        return TableCursor(meter, source.table, source.part)
    if type(value) is Record and value.cls.library == "pydantic":
        raise unsupported("iterating over a pydantic model")
    raise mismatch(f"'{type_name(value)}' object is not iterable", value)


def is_iterable(meter: Meter, value: Value) -> bool:
    if type(value) is Record and value.cls.library == "pydantic":
        return True
    return isinstance(_container(meter, value), (Iterator, Sequence, HashTable, DictView, str, bytes, range))


def reverse_iterator(meter: Meter, value: Value) -> Iterator:
    """Implements `reversed(value)`."""
    source = plain(meter, value) if type(value) is EnumMember else _container(meter, value)
    if type(source) is Deque:
        return DequeCursor(meter, source, len(source) - 1, -1)
    if isinstance(source, (Sequence, str, bytes, range)):
        return Cursor(meter, source, (range_length(source) if type(source) is range else len(source)) - 1, -1)
    if isinstance(source, DictView):
        return TableCursor(meter, source.table, source.part, backwards=True)
    if isinstance(source, HashTable) and not isinstance(source, AnySet):
        return TableCursor(meter, source, "keys", backwards=True)
    raise mismatch(f"'{type_name(value)}' object is not reversible", value)


def length(meter: Meter, value: Value) -> int:
    """Implements `len(value)`."""
    source = value.table if type(value) is DictView else _container(meter, value)
    if isinstance(source, (Sequence, HashTable, str, bytes)):
        return len(source)
    if type(source) is not range:
        raise mismatch(f"object of type '{type_name(value)}' has no len()", value)
    if range_length(source) >= 2**63:
        raise raised("OverflowError", "Python int too large to convert to C ssize_t")
    return range_length(source)


def each(meter: Meter, value: Value) -> collections.abc.Iterator[Value]:
    """Iterates lazily over a value and charges every item."""
    if isinstance(value, Sequence) and type(value) is not Deque:
        if isinstance(value.items, list):
            return _charged(meter, value.items)
        meter.spend(OBJECT_COST)
        return _indexed(meter, value)
    if isinstance(value, (str, range)):
        return _charged(meter, value)
    return _advancing(meter, iterator(meter, value))


def _charged(meter: Meter, items: Iterable[Value]) -> collections.abc.Iterator[Value]:
    for item in items:
        meter.spend(2)
        yield item


def _indexed(meter: Meter, source: Sequence) -> collections.abc.Iterator[Value]:
    """Gives the items and the fuel of a `Cursor`."""
    for position in count():
        meter.spend(4)
        if position >= len(items := source.items):
            return
        yield items[position]


def _advancing(meter: Meter, source: Iterator) -> collections.abc.Iterator[Value]:
    while (item := source.advance(meter)) is not DONE:
        yield item


def items_of(meter: Meter, value: Value) -> list[Value]:
    """Returns a new host list of everything that a value yields."""
    if isinstance(value, Sequence):
        meter.spend(4 + len(value))
        return value.all().copy()
    if isinstance(value, HashTable):
        return value.keys(meter)
    if type(value) is range:
        meter.check_size(range_length(value))
    return list(each(meter, value))
