"""The persistent heap of a run: loads objects on demand, and stores what has changed.

In a cell, a value is a JSON scalar, `[address]` for a reference, `[text]` for another scalar (see `scalars.py`), or
`[]` for a gap in a table. A JSON object is a packed value (`packing.py`). Long scalars have cells of their own, so that
a page stays small and a string that is shared is stored once.
"""

from collections.abc import Callable, Iterable
from datetime import date
from decimal import Decimal
from functools import partial
from operator import attrgetter, is_
from typing import Any, Final, override

from konik.statemachine.programs.codec import Codec
from konik.statemachine.programs.errors import Error
from konik.statemachine.programs.host import Storage
from konik.statemachine.programs.meter import Meter
from konik.statemachine.programs.objects import HeapObject, Reference, Value, loaded
from konik.statemachine.programs.storage.cells import (
    BUCKET,
    PACKED,
    PAGE,
    Cells,
    float_item,
    name_key,
    object_key,
    parts,
)
from konik.statemachine.programs.storage.packing import Packing
from konik.statemachine.programs.storage.scalars import range_text, scalar, scalar_text
from konik.statemachine.programs.values import iterator_tools
from konik.statemachine.programs.values.classes import ISO_CALENDAR_DATE, EnumMember, RecordClass
from konik.statemachine.programs.values.iteration import Cursor, DequeCursor, Enumerate, Repeat, TableCursor, Zip
from konik.statemachine.programs.values.kinds import Deque, Expired, List, Opaque, Record, Sequence, Tuple, Uuid
from konik.statemachine.programs.values.mappings import (
    GAP,
    Counter,
    DefaultDict,
    Dict,
    DictView,
    FrozenDict,
    FrozenSet,
    HashTable,
    Set,
)
from konik.statemachine.programs.values.packed import Packable, is_unchanged, objects_in
from konik.statemachine.programs.values.pages import BUCKET_KEYS, PAGE_ITEMS, PagedIndex, PagedList, bucket_number
from konik.statemachine.yielding import PACE, paced, yield_point

UNBOUND: Final = GAP
UNREAD: Final = object()

_INLINE_MAX: Final = 64
_INLINE_NOT_ASCII_MAX: Final = 24
_INLINE_INT_BOUND: Final = 2**128

_ITEM_COST: Final = 1
"""Loading an item of a cell. A reference and the text of a scalar cost more."""
_REFERENCE_COST: Final = 3
_SCALAR_COST: Final = 20
_LOAD_FRAMES: Final = 8

_TABLE: Final = ("first", "version")
_SELECTIONS: Final = ("pools", "positions")
_STORED: Final[dict[str, tuple[type, tuple[str, ...]]]] = {
    "list": (List, ()),
    "deque": (Deque, ("maxlen", "version")),
    "tuple": (Tuple, ()),
    "dict": (Dict, _TABLE),
    "frozendict": (FrozenDict, _TABLE),
    "counter": (Counter, _TABLE),
    "defaultdict": (DefaultDict, (*_TABLE, "factory")),
    "set": (Set, _TABLE),
    "frozenset": (FrozenSet, _TABLE),
    "record": (Record, ()),
    "error": (Error, ("place",)),
    "opaque": (Opaque, ("name", "text")),
    "view": (DictView, ("table", "part")),
    "cursor": (Cursor, ("source", "position", "step")),
    "deque cursor": (DequeCursor, ("source", "position", "step", "version")),
    "table cursor": (TableCursor, ("table", "part", "position", "step", "size", "version")),
    "enumerate": (Enumerate, ("inner", "count")),
    "repeat": (Repeat, ("item", "left")),
    "zip": (Zip, ("inners", "strict")),
    "chain": (iterator_tools.Chain, ("parts", "current")),
    "islice": (iterator_tools.LazySlice, ("inner", "taken", "following", "stop", "step")),
    "batched": (iterator_tools.Batches, ("inner", "size", "strict")),
    "pairwise": (iterator_tools.Pairs, ("inner", "is_started", "previous")),
    "zip_longest": (iterator_tools.LongestZip, ("inners", "fill")),
    "tee": (iterator_tools.Tee, ("inner", "seen", "position")),
    "product": (iterator_tools.Product, _SELECTIONS),
    "combinations": (iterator_tools.Combinations, _SELECTIONS),
    "multisets": (iterator_tools.Multisets, _SELECTIONS),
    "permutations": (iterator_tools.Permutations, _SELECTIONS),
}
"""The classes that have a head cell, by their stored name, each with the attributes that are loaded with it."""


def _getter(attributes: tuple[str, ...]) -> Callable[[Value], tuple[Value, ...]]:
    get = attrgetter(*attributes)
    return get if len(attributes) > 1 else lambda value: (get(value),)


_NAMES: Final = {kind: name for name, (kind, _) in _STORED.items()}
_STATE: Final = {kind: _getter(attributes) for kind, attributes in _STORED.values() if attributes}
_PACKABLE: Final = frozenset(kind for kind in _NAMES if issubclass(kind, Packable))
_IMMUTABLE: Final = frozenset((Tuple, FrozenSet, Opaque, DictView, Zip))
_MIGRATED: Final = frozenset((EnumMember, Expired))
"""After a migration, such an item can be stored differently from how it was loaded."""


class _Identity:
    """A key that matches one host object only. It serves a cache, so no result depends on it."""

    __slots__ = ("value",)

    def __init__(self, value: object) -> None:
        self.value = value

    @override
    def __hash__(self) -> int:
        return object.__hash__(self.value)

    @override
    def __eq__(self, other: object) -> bool:
        return isinstance(other, _Identity) and other.value is self.value


class Heap:
    """The heap between two commits. After `commit`, neither it nor any value that it has seen may be used again."""

    def __init__(self, storage: Storage, meter: Meter, codec: Codec) -> None:
        self.cells = Cells(storage, meter)
        self._meter = meter
        self._codec = codec
        self._loaded: dict[int, Value] = {}
        self._old_parts: dict[int, tuple[range, range]] = {}
        """The pages and buckets of each paged object that was loaded."""
        self._unwritten: list[Value] = []
        """Every mutable object that was loaded, and every object that was given an address."""
        self._as_loaded: dict[int, list[Value]] = {}
        """The items of the records and small lists that need not be stored while they have these very items."""
        self._long_scalars: dict[str, int] = {}
        self._scalar_items: dict[_Identity, list[Any]] = {}
        self._packing: Packing | None = None
        self._is_committing = False

    @property
    def packing(self) -> Packing:
        if self._packing is None:
            self._packing = Packing(self.cells, self._meter, self._codec)
        return self._packing

    # Loading

    def read_name(self, thread: int, name: str) -> Value:
        """Returns the name's value, UNBOUND if it was deleted, or UNREAD if it has no cell."""
        payload = self.cells.read(name_key(thread, name))
        return UNREAD if payload is None else self._value(payload[0])

    def _value(self, item: Any) -> Value:
        """Like `_values`, for one item that is needed now. It loads a reference."""
        meter = self._meter
        meter.fuel -= _ITEM_COST
        if type(item) is not list:
            return (self._packing or self.packing).load_item(item) if type(item) is dict else item
        if not item:
            return GAP
        if type(item[0]) is int:
            meter.fuel -= _REFERENCE_COST
            return self._load(item[0])
        meter.fuel -= _SCALAR_COST
        return scalar(self._codec.classes, item[0])

    def _values(self, items: list[Any], *, is_page: bool = False) -> list[Value]:
        """Replaces the items of a payload by their values, in place. A `PagedList` restores packed values itself."""
        cost, load = _ITEM_COST * len(items), self._load
        for position, item in enumerate(items):
            if type(item) is list:
                if not item:
                    items[position] = GAP
                elif type(item[0]) is int:
                    items[position], cost = Reference(item[0], load), cost + _REFERENCE_COST
                else:
                    items[position], cost = scalar(self._codec.classes, item[0]), cost + _SCALAR_COST
            elif type(item) is dict:
                packing = self._packing or self.packing
                items[position] = packing.postpone_item(item) if is_page else packing.load_item(item)
        self._meter.fuel -= cost
        return items

    def _load(self, address: int) -> Value:
        self._meter.spend(2)
        value = self._loaded.get(address)
        if value is not None:
            return value
        head = self.cells.read(object_key(address))
        if head[0] == "scalar":
            self._long_scalars.setdefault(head[2], address)
            value = scalar(self._codec.classes, head[2])
        elif head[0] == PACKED:
            value = (self._packing or self.packing).load_head(address, head)
            if isinstance(value, Packable):
                value.address = address
                self._unwritten.append(value)
        else:
            self._meter.enter(_LOAD_FRAMES)
            value = self._restore_cursor(address, head[2]) if head[0] == "cursor" else self._restore(address, head)
            self._meter.stack -= _LOAD_FRAMES
        self._loaded[address] = value
        return value

    def _restore_cursor(self, address: int, state: list[Any]) -> Cursor:
        """`_restore` for the object that most loops load in each round."""
        cursor = object.__new__(Cursor)
        source, position, cursor.step = state
        if type(position) is int:
            self._meter.fuel -= 2 * _ITEM_COST
            cursor.source, cursor.position = self._value(source), position
        else:
            cursor.source, cursor.position, _ = map(loaded, self._values(state))
        cursor.address = address
        self._unwritten.append(cursor)
        return cursor

    def _restore(self, address: int, head: list[Any]) -> Value:
        kind, attributes = _STORED[head[0]]
        _, layout, state, *content = head
        value: Value = object.__new__(kind)
        value.address = address
        if isinstance(value, Packable):
            value.packed = None
        if attributes:
            for position, each in enumerate(self._values(state)):
                setattr(value, attributes[position], loaded(each))
        if kind is Record:
            class_id, names, fields, *unset = content
            value.unset = frozenset(unset)
            value.cls = ISO_CALENDAR_DATE if class_id == ISO_CALENDAR_DATE.id else self._codec.classes.get(class_id)
            if not isinstance(value.cls, RecordClass):
                return Expired("an object whose class was removed")
            is_plain = not unset and dict not in map(type, fields)  # A packed item can change in place.
            value.extra, *values = self._values(fields)
            value.fields = dict(zip(names, values, strict=True))
            if names != list(value.cls.fields):
                self._match_fields(value)
            elif is_plain and _MIGRATED.isdisjoint(map(type, values)):
                self._as_loaded[address] = values
        elif kind is Error:
            value.classes, value.is_masked = tuple(content[0]), "masked" in content[2:]
            value.is_literal = "literal" in content[2:]
            value.attributes = self._values(content[-1])[0] if type(content[-1]) is list and content[2:] else None
            value.cause, value.content, value.failure, *value.arguments = self._values(content[1])
        elif isinstance(value, Sequence):
            is_plain = kind is List and layout is None and dict not in map(type, content[0])
            value.items = self._restore_items(address, layout, content)
            if is_plain and _MIGRATED.isdisjoint(map(type, content[0])):
                self._as_loaded[address] = content[0][:]
        elif isinstance(value, HashTable):
            value.entries = self._restore_items(address, layout, content)
            if layout is None:
                value.index = content[1]
            else:
                value.index = PagedIndex(self._meter, content[0], layout[2], partial(self._read_bucket, address))
        if kind not in _IMMUTABLE:
            if layout is not None:
                self._old_parts[address] = parts(head)
            self._unwritten.append(value)
        return value

    def _match_fields(self, record: Record) -> None:
        """Gives a record the fields of its class, which a migration has changed."""
        stored, cls = record.fields, record.cls
        for added in (field for field in cls.fields if field not in stored):
            stored[added] = self._codec.added_field(cls.id, added, loaded(record.extra), self._meter)
            if not record.extra:  # Otherwise a newer worker may have sent the field.
                record.mark_unset([added], self._meter)
        record.fields = {field: stored[field] for field in cls.fields}

    def _restore_items(self, address: int, layout: list[int] | None, content: list[Any]) -> list[Value] | PagedList:
        if layout is not None:
            return self._paged(address, layout[0], layout[1])
        if list not in map(type, content[0]):  # It has no reference.
            return self._values(content[0])
        items = self._values(content[0], is_page=True)
        if Reference not in map(type, items):
            return [self._load_postponed(each) if type(each) is dict else each for each in items]
        lazy = self._paged(address, 0, len(items))
        lazy.pages[0] = items
        lazy.changed.add(0)  # The page has no cell yet, and needs one if the collection outgrows its head.
        return lazy

    def _paged(self, address: int, start: int, stop: int) -> PagedList:
        return PagedList(self._meter, start, stop, partial(self._read_page, address), self._load_postponed)

    def _load_postponed(self, item: dict[str, str]) -> Value:
        return self.packing.load_postponed(item)

    def _read_page(self, address: int, number: int) -> list[Value]:
        """A packed value that only the commit loads has no counted holder, so it gets a cell of its own."""
        return self._values(self.cells.read(object_key(address, PAGE, number)), is_page=not self._is_committing)

    def _read_bucket(self, address: int, number: int) -> dict[str, int]:
        bucket: dict[str, int] = self.cells.read(object_key(address, BUCKET, number))
        return bucket

    # Storing

    def reserve_address(self, value: HeapObject) -> int:
        if not value.address:
            value.address = -self.cells.new_address()
        return abs(value.address)

    def count_holders(self, named: Iterable[Value]) -> None:
        """Call it before writing names to these values, if the session has met packed values."""
        (self._packing or self.packing).count_holders(named, self._unwritten.copy(), _parts)

    def write_name(self, thread: int, name: str, value: Value) -> bool:
        """Returns whether the value is its own item, so that reading the name would give the same."""
        if is_inline(value):
            self.cells.write(name_key(thread, name), [value], ())
            return True
        references: list[int] = []
        item = self._object_item(value, references) if type(value) in _NAMES else self._items([value], references)[0]
        self.cells.write(name_key(thread, name), [item], references)
        return False

    def delete_name(self, thread: int, name: str) -> None:
        self.cells.delete(name_key(thread, name))

    def commit(self) -> None:
        """Stores the loaded objects that have changed, and everything new that they or the written names reach."""
        self._is_committing = True
        visited = 0
        while self._unwritten:
            if not (visited := visited + 1) % PACE:
                yield_point()
            if type(value := self._unwritten.pop()) is Cursor:
                self._store_cursor(value)
            elif value.address not in self._as_loaded or not _has_items(value, self._as_loaded[value.address]):
                self._store(value)
        self.cells.finish()
        self.close()

    def close(self) -> None:
        """Forgets the loaded values, whose references lead back to the heap."""
        self._loaded.clear()
        self._unwritten.clear()
        self._as_loaded.clear()
        self._packing = None

    def _items(self, values: Iterable[Value], references: list[int]) -> list[Any]:
        """Returns the items that stand for the values, and appends the addresses among them to `references`."""
        items: list[Any] = []
        for value in values:
            if (kind := type(value)) is Reference:
                references.append(value.address)
                items.append([value.address])
            elif kind in _NAMES:
                items.append(self._object_item(value, references))
            elif kind is float:
                items.append(float_item(value))
            elif value is None or kind is dict or is_inline(value):
                items.append(value)
            else:
                items.append(self._scalar_item(value, references))
        return items

    def _object_item(self, value: HeapObject, references: list[int]) -> Any:
        if (address := value.address) <= 0:
            if self._packing is not None and (text := self._packing.item(value)) is not None:
                return text
            address = value.address = -address or self.cells.new_address()
            self._unwritten.append(value)
        references.append(address)
        return [address]

    def _scalar_item(self, value: Value, references: list[int]) -> Any:
        """A value is paid for once, however often it is repeated, so it is converted only once."""
        if value is GAP:
            return []
        if type(value) in (Decimal, date, Uuid) and len(text := scalar_text(value)) <= _INLINE_MAX:
            return [text]  # This ASCII text takes less time to make than to look up.
        item = self._scalar_items.setdefault(_Identity(value), [])
        if not item:
            text = scalar_text(value)
            item.append(text if is_inline(text) else self._scalar_address(text))
        if type(item[0]) is int:
            references.append(item[0])
        return item

    def _scalar_address(self, text: str) -> int:
        address = self._long_scalars.get(text)
        if address is None:
            address = self._long_scalars[text] = self.cells.new_address()
            self.cells.write(object_key(address), ["scalar", None, text], [], is_new=True)
        return address

    def _store_cursor(self, cursor: Cursor) -> None:
        """`_store` for the object that most loops store in each round."""
        source, address = cursor.source, cursor.address
        references: list[int] = []
        if type(source) is range and len(text := range_text(source)) <= _INLINE_NOT_ASCII_MAX:
            state = [[text], cursor.position, cursor.step]  # A short range has only small positions.
        else:
            state = self._items((source, cursor.position, cursor.step), references)
        self.cells.write(object_key(address), ["cursor", None, state], references, self.cells.is_new(address))

    def _store(self, value: Value) -> None:
        kind, address = type(value), value.address
        if self._packing is not None:
            if kind in _PACKABLE:
                if self._packing.store_head(value):
                    return
                if type(paged := value.content()) is PagedList:
                    self._prepare_pages(value, paged)
            if kind in _IMMUTABLE:  # It is never stored again, so a part that can change needs its own cell.
                self._packing.share(_parts(value))
        references: list[int] = []
        state = self._items(_STATE[kind](value), references) if kind in _STATE else []
        layout: list[int] | None = None
        content: list[Any] = []
        if kind is Record:
            content = [value.cls.id, list(value.fields), self._items([value.extra, *value.fields.values()], references)]
            content += sorted(value.unset)
        elif kind is Error:
            values = [value.cause, value.content, value.failure, *value.arguments]
            content = [value.classes, self._items(values, references), *(["masked"] if value.is_masked else [])]
            content += ["literal"] if value.is_literal else []
            content += [] if value.attributes is None else [self._items([value.attributes], references)]
        elif isinstance(value, Sequence):
            layout, content = self._store_collection(address, value.items, None, references)
        elif isinstance(value, HashTable):
            layout, content = self._store_collection(address, value.entries, value.index, references)
        head = [_NAMES[kind], layout, state, *content]
        self.cells.write(object_key(address), head, references, self.cells.is_new(address))
        if address in self._old_parts and self._old_parts[address] != parts(head):
            for part, old, new in zip((PAGE, BUCKET), self._old_parts[address], parts(head), strict=True):
                dropped = *range(old.start, min(old.stop, new.start)), *range(max(old.start, new.stop), old.stop)
                for number in paced(dropped):
                    self.cells.delete(object_key(address, part, number))

    def _prepare_pages(self, value: Packable, content: PagedList) -> None:
        """Pages that came from text have no cells yet. A stored page has changed if a packed value in it has."""
        if value.packed is None:
            for number, page in paced(content.pages.items()):
                for part in objects_in(page):
                    if part.address or self.packing.item(part) is None:
                        content.changed.add(number)
                        break
            return
        known = set(objects_in(content))
        items = content.as_stored()
        self.packing.count_holders([part for part in objects_in(items) if part not in known], [], lambda _: ())
        setattr(value, "items" if isinstance(value, Sequence) else "entries", items)

    def _store_collection(
        self,
        address: int,
        items: list[Value] | PagedList,
        index: dict[str, int] | PagedIndex | None,
        references: list[int],
    ) -> tuple[list[int] | None, list[Any]]:
        """Stores the pages and buckets, and returns the layout and content of the head. A small one has it all."""
        start, stop = (0, len(items)) if isinstance(items, list) else (items.start, items.stop)
        if stop - start <= (PAGE_ITEMS if stop <= PAGE_ITEMS else 0) and not isinstance(index, PagedIndex):
            values = items if isinstance(items, list) else items.page(0)[start:] if start < stop else []
            return None, [self._items(values, references), index]
        is_new = self.cells.is_new(address)
        for number, page in _changed_pages(items).items():
            page_references: list[int] = []
            payload = self._items(page, page_references)
            self.cells.write(object_key(address, PAGE, number), payload, page_references, is_new)
        if index is None:
            return [start, stop, 0], []
        count, buckets = _changed_buckets(index)
        for number, bucket in buckets.items():
            self.cells.write(object_key(address, BUCKET, number), bucket, [], is_new)
        return [start, stop, count], [len(index)]


def _has_items(value: Record | List, items: list[Value]) -> bool:
    """Compares by identity, because 1, 1.0 and True are stored differently."""
    if isinstance(value, Record):
        return not value.unset and all(map(is_, value.fields.values(), items, strict=False))
    if isinstance(current := value.items, PagedList):
        return (current.start, current.stop) == (0, len(items)) and all(map(is_, current.pages[0], items, strict=False))
    return len(current) == len(items) and all(map(is_, current, items, strict=True))


def _parts(value: Value) -> list[Value]:
    """Returns the loaded objects that an object holds, perhaps among other values."""
    kind = type(value)
    if kind is Cursor:
        return [value.source]
    if kind in _PACKABLE:
        if (packed := value.packed) is not None:
            if packed.content is None or (packed.is_flat and is_unchanged(value)):
                return []
        parts = objects_in(value.content())
    else:
        parts = []
    if kind in _STATE:
        parts += _STATE[kind](value)
    if kind is Error:
        parts += [value.attributes, value.cause, value.content, value.failure, *value.arguments]
    return parts


def is_inline(value: Value) -> bool:
    """Returns whether the value is its own item in a cell."""
    if type(value) is int:
        return abs(value) < _INLINE_INT_BOUND
    if type(value) is str:
        size = len(value)
        # JSON escapes other characters, so such a string takes more bytes in its cell and has a lower limit.
        return size <= _INLINE_NOT_ASCII_MAX or (size <= _INLINE_MAX and value.isascii() and value.isprintable())
    return value is None or type(value) is bool


def _changed_pages(items: list[Value] | PagedList) -> dict[int, list[Value]]:
    if isinstance(items, list):
        return {start // PAGE_ITEMS: items[start : start + PAGE_ITEMS] for start in range(0, len(items), PAGE_ITEMS)}
    return {number: items.pages[number] for number in sorted(items.changed) if number in items.page_numbers()}


def _changed_buckets(index: dict[str, int] | PagedIndex) -> tuple[int, dict[int, dict[str, int]]]:
    if isinstance(index, PagedIndex):
        return index.count, {number: index.buckets[number] for number in sorted(index.changed)}
    count = len(index) // BUCKET_KEYS + 1
    buckets: dict[int, dict[str, int]] = {number: {} for number in range(count)}
    for token, position in paced(index.items()):
        buckets[bucket_number(token, count)][token] = position
    return count, buckets
