"""The shapes of packed values: for a type, the pattern of its JSON and the way to open that by one level.

If a text matches the pattern, the type can decode it, and encoding the result gives the same text. Any other
text, and every value of a type without a shape, is decoded whole when it arrives.

A pattern does not see tags, so a shape also has to admit those. A part that is not what its tag says raises an error
only when a program uses it.
"""

import json
import re
from abc import abstractmethod
from collections.abc import Callable, Collection, Mapping
from copy import copy
from datetime import date, datetime, time
from decimal import Decimal
from functools import cache, cached_property, partial
from hashlib import blake2b
from itertools import count, cycle
from typing import Any, Final, Protocol, override

from msgspec import Struct

from konik.statemachine import version
from konik.statemachine.programs.codec import bounds, patterns
from konik.statemachine.programs.codec.bounds import Test
from konik.statemachine.programs.codec.containers import OTHER_ARRAYS, DictType
from konik.statemachine.programs.codec.messages import Document, parse
from konik.statemachine.programs.codec.records import FINAL_KEY, RecordType
from konik.statemachine.programs.codec.tags import (
    CLASS,
    UNSET,
    Tagged,
    as_sent,
    as_set,
    bare,
    join,
    mark_unset,
    split,
    unset_bitmap,
)
from konik.statemachine.programs.codec.wire_type import INNER, JSON, LAX, STRUCT, VARIABLE, Dialect, WireType
from konik.statemachine.programs.errors import Raised, value_error
from konik.statemachine.programs.meter import SMALL, UNLIMITED, Meter
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.values.classes import Classes, EnumClass, EnumMember, RecordClass
from konik.statemachine.programs.values.kinds import ALL_SET, Expired, List, Record, Sequence, Tuple, Uuid
from konik.statemachine.programs.values.mappings import (
    KEY_COST,
    AnySet,
    Counter,
    Dict,
    HashTable,
    is_own_token,
    key_token,
)
from konik.statemachine.programs.values.packed import JSON_SCALARS, Packable, Packed, lines_of, text_of
from konik.statemachine.programs.values.pages import PAGE_ITEMS, PagedList
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.text import json_text
from konik.statemachine.yielding import paced

_DEPTH_MAX: Final = 16
_DESCRIPTION_MAX: Final = 400
"""The characters of a type's JSON. It is stored with each packed value."""
_MEMBERS_MAX: Final = 1_000
_PATTERN_MAX: Final = 16_000
"""Compiling a pattern is not metered, so this bounds its time."""

_PAGE_KEYS: Final = PAGE_ITEMS // 2
_SHARED_KEYS_MAX: Final = 64
_SHARED_INDEXES_MAX: Final = 32

_MARKED_PER_UNIT: Final = 2
"""The characters that one unit pays for when a text has unset fields, because each part is then visited."""
PART_COST: Final = 8
_SCALAR_COST: Final = 20
_MEMBER_COST: Final = 4
_PARSERS: Final[dict[str, tuple[Callable[[str], Value], int]]] = {
    "date": (date.fromisoformat, 4),
    "datetime": (datetime.fromisoformat, 12),
    "decimal": (Decimal, 4),
    "time": (time.fromisoformat, 12),
    "uuid": (lambda text: Uuid(int(text.replace("-", ""), 16)), 10),
}
"""Each with its fuel. They check nothing, because the text has matched a pattern that every Python reads alike."""
_ANY_LIST: Final = '["list","any"]'
_ANY_DICT: Final = '["dict","any","any"]'
_OTHER_CLASSES: Final[dict[type, Mapping[str, type[Packable]]]] = {List: OTHER_ARRAYS, Dict: {"Counter": Counter}}
_MISTAGGED: Final = Expired("a value that does not fit its tag")
_FINAL: Final = json_text.write({FINAL_KEY: True})


class Types(Protocol):
    """What shapes need from a module's `Codec`."""

    classes: Classes

    def link(self, description: Any) -> WireType: ...

    def added_field(self, class_id: str, name: str, extra: str, meter: Meter) -> Value: ...


class _NoShape(Exception):
    """The type, or one of its parts, has no pattern."""


class PartShape:
    """The shape of a value whose document is the value itself."""

    depth = 0
    test: Test | None = None
    """Checks the bounds of a document that has matched the pattern. None if the type has none."""
    keeps_scalars = True
    """Whether `value` returns each scalar without a tag as it is, and charges nothing."""

    def __init__(self, pattern: str) -> None:
        self.pattern = pattern

    def value(self, document: Document, meter: Meter) -> Value:
        """Never raises, because a commit can call it."""
        return document

    def admits(self, document: Document) -> bool:
        """Returns whether `value` can apply all tags of a document that has matched the pattern."""
        return type(document) is not Tagged


class _ScalarShape(PartShape):
    keeps_scalars = False

    def __init__(self, pattern: str, read: Callable[[Document], Value], cost: int = _SCALAR_COST) -> None:
        super().__init__(pattern)
        self._read, self._cost = read, cost

    @override
    def value(self, document: Document, meter: Meter) -> Value:
        meter.fuel -= self._cost if version.LOWER_FUEL.is_in(meter.language) else _SCALAR_COST
        return self._read(document.document if type(document) is Tagged else document)

    @override
    def admits(self, document: Document) -> bool:
        """A dict that was sent for a record has the classes of its items, which the record's type overrules."""
        return type(document) is not Tagged or bool(_only_class(document))


class _OptionalShape(PartShape):
    def __init__(self, inner: PartShape) -> None:
        super().__init__(patterns.optional(inner.pattern))
        self.inner, self.depth = inner, inner.depth + 1
        self.keeps_scalars = inner.keeps_scalars
        if test := inner.test:
            self.test = lambda document: document is None or test(document)

    @override
    def value(self, document: Document, meter: Meter) -> Value:
        return None if document is None else self.inner.value(document, meter)

    @override
    def admits(self, document: Document) -> bool:
        return document is None or (bare(document) is not None and self.inner.admits(document))


class _BoundedShape(PartShape):
    def __init__(self, inner: PartShape, test: Test) -> None:
        super().__init__(inner.pattern)
        self._inner, self.depth = inner, inner.depth + 1
        self.keeps_scalars = inner.keeps_scalars
        self.test = test if (others := inner.test) is None else lambda document: test(document) and others(document)

    @override
    def value(self, document: Document, meter: Meter) -> Value:
        return self._inner.value(document, meter)

    @override
    def admits(self, document: Document) -> bool:
        return self._inner.admits(document)


class _AnyShape(PartShape):
    def __init__(self, container: Callable[[bool], ContainerShape], untyped: WireType, dialect: Dialect) -> None:
        super().__init__(patterns.ANY)
        self._untyped = untyped
        self._dialect = dialect
        self.container = container
        """Returns the shape of a list for True, and that of a dict for False."""

    @override
    def value(self, document: Document, meter: Meter) -> Value:
        kind = type(document)
        if kind is Tagged:
            return self._of_class(document, meter)
        return self.container(kind is list).value(document, meter) if kind is list or kind is dict else document

    def _of_class(self, document: Document, meter: Meter) -> Value:
        plain = bare(document)
        if type(plain) not in (list, dict):
            reading = _tag_meter()
            if version.TRAVELLING_ENUMS.is_in(meter.language):
                reading.language = meter.language
            try:
                return self._untyped.read(document, reading, self._dialect, LAX)
            except Raised:
                return _MISTAGGED
            finally:
                meter.overdraw(_MEMBER_COST)
                meter.count(reading.used)
        while type(document) is Tagged and document.name != CLASS:
            document = document.document
        shape = self.container(type(plain) is list)
        if type(document) is not Tagged:
            return shape.value(plain, meter)
        variant = shape.variants.get(_only_class(document))
        return _MISTAGGED if variant is None else variant.packed(Packed(variant, meter, None, document))

    @override
    def admits(self, document: Document) -> bool:
        return True


class ContainerShape(PartShape):
    """Implements `packed.Shape`."""

    name: str
    description: Any
    dialect: Dialect
    plain_keys: frozenset[str] | None = frozenset()

    def __init__(self, pattern: str, kind: type[Packable], parts: list[PartShape]) -> None:
        super().__init__(pattern)
        self._kind, self._parts, self.depth = kind, parts, 1 + max([part.depth for part in parts], default=0)
        self._compiled: dict[tuple[bool, int], re.Pattern[str]] = {}
        self._parts_keep_scalars = all(part.keeps_scalars for part in parts)

    def matches(self, text: str, items: int = SMALL.items) -> bool:
        """`items` is the size limit of a collection."""
        key = "\\" in text, items
        if (compiled := self._compiled.get(key)) is None:
            compiled = self._compiled[key] = patterns.compiled(self.pattern, has_escapes=key[0], items=items)
        if compiled.fullmatch(text) is None:
            return False
        return self.test is None or self.test(json_text.parse_stored(text))

    @cached_property
    def variants(self) -> dict[str, ContainerShape]:
        """The shapes of the other classes that a tag can name. The document of such a value keeps that tag."""
        digest, dialect, described = self.name.split(" ", 2)
        found = {}
        for name, kind in _OTHER_CLASSES.get(self._kind, {}).items():
            variant = found[name] = copy(self)
            variant._kind = kind
            variant.name = f"{digest} {dialect}:{name} {described}"
        return found

    @override
    def value(self, document: Document, meter: Meter) -> Value:
        shape = self.variants[document.detail] if type(document) is Tagged else self
        return shape.packed(Packed(shape, meter, None, document))

    def tagged(self, text: str, meter: Meter, is_untyped: bool) -> Value:
        """Returns the unopened value of a text that has tags, or None if the shape does not admit them."""
        try:
            document = self.parse(text, meter)
        except Raised:
            return None
        is_counter = is_untyped and self._kind is Dict and _only_class(document) == "Counter"
        if not self.admits(document.document if is_counter else document):
            return None
        shape = self.variants[document.detail] if type(document) is Tagged else self
        return shape.packed(Packed(shape, meter, text, document))

    def packed(self, packed: Packed) -> Value:
        """Returns the unopened value."""
        meter = packed.meter
        meter.fuel -= PART_COST
        meter.has_packed_values = True
        value = object.__new__(self._kind)
        value.address, value.packed = 0, packed
        return value

    def parse(self, text: str, meter: Meter) -> Document:
        text, unset, tags = lines_of(text)
        document = json_text.parse_stored(text)
        if tags:
            reading = _tag_meter()
            document = join(document, parse(tags, reading), reading)
            meter.count(len(text) // _MARKED_PER_UNIT + reading.used)
            meter.has_tags = True
        if unset and version.UNSET_FIELDS.is_in(meter.language):
            meter.count(len(text) // _MARKED_PER_UNIT)
            mark_unset(document, bytes.fromhex(unset), meter)
        return document

    def write(self, document: Document, meter: Meter) -> str:
        if not meter.has_tags or not version.UNSET_FIELDS.is_in(meter.language):
            return json_text.write_stored(document)
        document, tags = split(document, meter)
        text = json_text.write_stored(document)
        if not tags:
            return text
        others = as_sent(tags, meter)
        return text_of(text, unset_bitmap(tags), json.dumps(others, separators=(",", ":")) if others else "")

    @abstractmethod
    def open(self, value: Any, packed: Packed) -> None:
        """See `packed.Shape`."""


class _SequenceShape(ContainerShape):
    """It has the shape of each position, or one for all."""

    @override
    def admits(self, document: Document) -> bool:
        if type(document) is Tagged and _only_class(document) not in self.variants:
            return False
        return all(part.admits(item) for part, item in zip(cycle(self._parts), paced(bare(document)), strict=False))

    @override
    def open(self, value: Sequence | AnySet, packed: Packed) -> None:
        items, parts, meter = bare(packed.document), self._parts, packed.meter
        if isinstance(value, AnySet):
            with meter.counting():
                keys = tuple(parts[0].value(item, meter) for item in paced(items))
                _open_table(value, packed, _index(keys, meter), _Entries(meter, keys, (None,) * len(keys)).page)
            return

        def page(number: int) -> list[Value]:
            start = number * PAGE_ITEMS
            documents = items[start : start + PAGE_ITEMS]
            meter.overdraw(2 * len(documents))
            if len(parts) == 1:
                read = parts[0].value
                return [read(document, meter) for document in documents]
            return [parts[position].value(document, meter) for position, document in enumerate(documents, start)]

        meter.count(2 * len(items))  # A commit may have to store every item.
        value.items = packed.content = PagedList(meter, 0, len(items), page)


class _DictShape(ContainerShape):
    def __init__(self, pattern: str, fields: Mapping[str, PartShape], item: PartShape, of: WireType) -> None:
        super().__init__(pattern, Dict, [*fields.values(), item])
        assert isinstance(of, DictType)
        self._fields = fields
        self._item = item
        self._type = of
        self.plain_keys = None if self._parts_keep_scalars else frozenset(k for k in fields if fields[k].keeps_scalars)
        self._indexes: dict[tuple[str, ...], dict[str, int]] = {}
        """By the keys of small dicts, because the rows of a table have the same ones."""

    @override
    def admits(self, document: Document) -> bool:
        if type(document) is Tagged:
            return False
        entries = paced(document.items())
        return all(self._fields.get(key, self._item).admits(_item_in(entry)) for key, entry in entries)

    @override
    def open(self, value: Dict, packed: Packed) -> None:
        document, meter = bare(packed.document), packed.meter
        keys = names = (*document,)
        items = (*document.values(),)
        packed.is_flat = JSON_SCALARS.issuperset(map(type, items))
        if not packed.is_flat and meter.has_tags and any(map(_key_tag, items)):
            with meter.counting():
                keys = tuple(self._key(name, entry, meter) for name, entry in paced(document.items()))
                index = _index(keys, meter)
        else:
            index = self._index_of(names, meter)

        if packed.is_flat and self._parts_keep_scalars:
            _open_table(value, packed, index, _Entries(meter, keys, items).page)
        else:
            _open_table(value, packed, index, _Entries(meter, keys, items, partial(self._value, names, meter)).page)

    def _index_of(self, names: tuple[str, ...], meter: Meter) -> dict[str, int]:
        if (known := self._indexes.get(names)) is not None:
            meter.count(KEY_COST * len(names))
            return known.copy()
        index = _index(names, hashing := _meter())
        meter.count(hashing.used)
        if len(names) <= _SHARED_KEYS_MAX and all(map(is_own_token, names)):
            if len(self._indexes) == _SHARED_INDEXES_MAX:
                self._indexes.clear()
            self._indexes[names] = index.copy()
        return index

    def _value(self, names: tuple[str, ...], meter: Meter, number: int, entry: Document) -> Value:
        shape = self._fields.get(names[number], self._item)
        return shape.value(_item_in(entry) if type(entry) is Tagged else entry, meter)

    def _key(self, name: str, entry: Document, meter: Meter) -> Value:
        tag = _key_tag(entry)
        return name if tag is None else self._type.read_tagged_key(name, tag.detail, meter, self.dialect, LAX)


def _key_tag(entry: Document) -> Tagged | None:
    entry = as_set(entry)
    return entry if type(entry) is Tagged and entry.name == "key" else None


def _item_in(entry: Document) -> Document:
    """Returns the item of a dict without the tags that concern its key."""
    return as_set(entry) if (tag := _key_tag(entry)) is None else tag.document


def _only_class(document: Document) -> str:
    """Returns the name of the class if that is the document's only tag, and otherwise an empty string."""
    if type(document) is not Tagged or document.name != CLASS or type(document.document) is Tagged:
        return ""
    return document.detail if type(document.detail) is str else ""


def _index(keys: Collection[Value], meter: Meter) -> dict[str, int]:
    index = {key_token(meter, key): 2 * number for number, key in enumerate(paced(keys))}
    if len(index) < len(keys):
        raise value_error("two keys of the dict or set are equal")
    return index


class _Entries(Struct):
    """The source of the pages of an opened dict or set."""

    meter: Meter
    keys: tuple[Value, ...]
    items: tuple[Document, ...]
    read: Callable[[int, Document], Value] | None = None
    """Takes the number and the document of an item. It is None if each document is its own value."""

    def page(self, number: int) -> list[Value]:
        start = number * _PAGE_KEYS
        keys = self.keys[start : start + _PAGE_KEYS]
        items = self.items[start : start + _PAGE_KEYS]
        entries = [*keys, *keys]
        entries[::2] = keys
        entries[1::2] = items if self.read is None else map(self.read, count(start), items)
        self.meter.fuel -= 2 * len(entries)
        return entries


def _open_table(value: HashTable, packed: Packed, index: dict[str, int], page: Callable[[int], list[Value]]) -> None:
    size = len(index)
    packed.meter.count(4 * size)  # A commit may have to store every entry.
    value.entries = packed.content = PagedList(packed.meter, 0, 2 * size, page)
    value.index, value.first, value.version = index, 0, size


class _RecordShape(ContainerShape):
    """After a migration, `current` has other classes than the ones that wrote the text. Fields then match by name."""

    def __init__(self, pattern: str, of: RecordType, fields: list[PartShape], current: Types) -> None:
        super().__init__(pattern, Record, fields)
        self._current, self._cls = current, current.classes.get(of.cls.id)
        self._is_tuple, self._size = of.cls.library == "namedtuple", len(fields) + len(of.format.tag)
        self._fields = [
            (each.name, position if self._is_tuple else key, fields[position])
            for position, (key, each) in enumerate(of.format.fields.items())
        ]
        self.test = bounds.of_parts((key, shape.test) for _, key, shape in self._fields)
        if self._cls is of.cls:
            self.plain_keys = frozenset(
                name for name, key, shape in self._fields if name == key and shape.keeps_scalars
            )

    @override
    def packed(self, packed: Packed) -> Value:
        if not isinstance(self._cls, RecordClass):
            return Expired("an object whose class was removed")
        record = ContainerShape.packed(self, packed)
        record.cls = self._cls
        return record

    @override
    def admits(self, document: Document) -> bool:
        return type(document) is not Tagged and all(
            shape.admits(as_set(document[key])) for _, key, shape in self._fields
        )

    @override
    def open(self, value: Record, packed: Packed) -> None:
        document, meter = packed.document, packed.meter
        meter.spend(2 * len(self._fields))
        packed.is_flat = JSON_SCALARS.issuperset(map(type, document if self._is_tuple else document.values()))
        fields, unset = {}, []
        for name, key, shape in self._fields:
            if type(item := document[key]) is Tagged and item.name == UNSET:
                item = item.document
                unset.append(name)
            fields[name] = item if type(shape) is PartShape else shape.value(item, meter)
        extra = _FINAL if len(document) > self._size else ""
        if self.description is None:
            unset += value.cls.fields.keys() - fields.keys()
            fields = self._with_current_fields(value.cls, fields, extra, meter)
            value.packed = None
        value.fields = packed.content = fields
        value.extra, value.unset = extra, ALL_SET
        if unset:
            value.mark_unset(unset, meter)

    def _with_current_fields(
        self, cls: RecordClass, old: dict[str, Value], extra: str, meter: Meter
    ) -> dict[str, Value]:
        added = self._current.added_field
        return {name: old[name] if name in old else added(cls.id, name, extra, meter) for name in cls.fields}


class ModuleShapes:
    """The shapes of one module's types. They make values of the classes of `current`."""

    def __init__(self, codec: Types, current: Types) -> None:
        self._codec, self._current = codec, current
        self._known: dict[tuple[Dialect, str], PartShape] = {}
        self._of_types: dict[tuple[WireType, bool], ContainerShape | None] = {}
        self.by_name: dict[str, ContainerShape] = {}
        """What `named` has returned so far."""

    @cached_property
    def class_table(self) -> str:
        return json.dumps({id: cls.entry for id, cls in self._codec.classes.items()}, separators=(",", ":"))

    @cached_property
    def digest(self) -> str:
        """Identifies the class table. The name of each shape starts with it."""
        return blake2b(self.class_table.encode(), digest_size=8).hexdigest()

    def of_whole(self, declared: WireType, is_array: bool, language: int) -> ContainerShape | None:
        """Returns the shape of a VariableValue of this type that is a JSON_ARR or a JSON_OBJ."""
        try:
            shape = self._of_types[declared, is_array]
        except KeyError:
            shape = self._of_types.setdefault((declared, is_array), self._new_whole(declared, is_array))
        return None if shape and shape.test and not version.PACKED_BOUNDS.is_in(language) else shape

    def _new_whole(self, declared: WireType, is_array: bool) -> ContainerShape | None:
        try:
            shape = self._shape(declared.description, VARIABLE, 0)
        except _NoShape:
            return None
        if isinstance(shape, _OptionalShape):
            shape = shape.inner
        if isinstance(shape, _AnyShape):
            return shape.container(is_array)
        return shape if isinstance(shape, ContainerShape) else None

    def named(self, name: str) -> ContainerShape:
        _, place, described = name.split(" ", 2)
        dialect, _, variant = place.partition(":")
        shape = self._known.get((int(dialect), described)) or self._shape(json.loads(described), int(dialect), 0)
        assert isinstance(shape, ContainerShape)
        shape = self.by_name[name] = shape.variants[variant] if variant else shape
        return shape

    def _shape(self, node: Any, dialect: Dialect, depth: int) -> PartShape:
        """Whether it raises _NoShape for `depth` 0 does not depend on the shapes that are already known."""
        described = json.dumps(node, separators=(",", ":"))
        if (shape := self._known.get((dialect, described))) is None:
            if depth > _DEPTH_MAX or len(described) > _DESCRIPTION_MAX:
                raise _NoShape
            shape = self._new_shape(node, dialect, depth + 1)
            if shape.depth > _DEPTH_MAX or len(shape.pattern) > _PATTERN_MAX:
                raise _NoShape
            self._known[dialect, described] = shape
        return shape

    def _new_shape(self, node: Any, dialect: Dialect, depth: int) -> PartShape:
        def part(inner: Any) -> PartShape:
            return self._shape(inner, INNER[dialect], depth)

        shape: ContainerShape
        match node:
            case "any":
                return _AnyShape(cache(partial(self._untyped, dialect)), self._current.link(node), dialect)
            case str(name) if (pattern := patterns.scalar(name, dialect)) is not None:
                return _ScalarShape(pattern, *_PARSERS[name]) if name in _PARSERS else PartShape(pattern)
            case ["enum" | "literal", *_] if dialect == INNER[dialect]:
                texts, read = self._choices(node, dialect), self._reader(node, dialect)
                if all(text.startswith('"') for text in texts):
                    return _ScalarShape(patterns.one_of(texts), cache(read), _MEMBER_COST)
                return _ScalarShape(patterns.one_of(texts), read)
            case ["union", "none", inner] | ["union", inner, "none"]:
                return _OptionalShape(self._shape(inner, dialect, depth))
            case ["checked", inner, _] if (test := bounds.test_of(self._codec.link(node), _meter())) is not None:
                return _BoundedShape(self._shape(inner, dialect, depth), test)
            case ["record", *_] if isinstance(of := self._codec.link(node), RecordType):
                shape, dialect = self._record(of, node, dialect, depth), of.inner_dialect(dialect)
            case ["list" | "vartuple" as kind, item]:
                shape = _SequenceShape(
                    patterns.array(part(item).pattern), List if kind == "list" else Tuple, [part(item)]
                )
                shape.test = bounds.of_each(part(item).test)
            case ["tuple", *items]:
                parts = list(map(part, items))
                shape = _SequenceShape(rf"\[{','.join(each.pattern for each in parts)}\]", Tuple, parts)
                shape.test = bounds.of_parts(enumerate(each.test for each in parts))
            case ["dict", "str" | "any" as key, item]:
                guard = r'(?!\{"\$)' if key == "any" else ""  # See `patterns.ANY`.
                pattern = guard + patterns.members(f"{patterns.STRING}:{part(item).pattern}")
                shape = _DictShape(pattern, {}, part(item), self._current.link(["dict", key, "any"]))
                shape.test = bounds.of_each(part(item).test)
            case ["typeddict", fields, _]:
                known = {key: part(each) for key, each in fields.items()}
                member = "|".join(_member(key, each) for key, each in known.items()) or "(?!)"
                shape = _DictShape(patterns.members(member), known, PartShape(""), self._codec.link(node))
                shape.test = bounds.of_parts((key, each.test) for key, each in known.items())
            case _:
                raise _NoShape
        shape.dialect = INNER[dialect]
        shape.description = node if self._codec is self._current else None
        shape.name = f"{self.digest} {shape.dialect} {json.dumps(node, separators=(',', ':'))}"
        return shape

    def _untyped(self, dialect: Dialect, is_array: bool) -> ContainerShape:
        return self.named(f" {INNER[dialect]} {_ANY_LIST if is_array else _ANY_DICT}")

    def _record(self, of: RecordType, node: Any, dialect: Dialect, depth: int) -> ContainerShape:
        format, inner = of.format, of.inner_dialect(dialect)
        if inner == STRUCT or format.is_root or any(key.startswith("$") for key in (*format.fields, *format.tag)):
            raise _NoShape
        arguments = node[2].get("fields", {}) if len(node) > 2 else {}
        types = [arguments.get(each.name, of.cls.fields[each.name].type) for each in format.fields.values()]
        parts = [self._shape(each, inner, depth) for each in types]
        if of.cls.library == "namedtuple":
            if format.tag:
                raise _NoShape
            return _RecordShape(rf"\[{','.join(each.pattern for each in parts)}\]", of, parts, self._current)
        members = [re.escape(json_text.write({key: tag})[1:-1]) for key, tag in format.tag.items()]
        members += map(_member, format.fields, parts, strict=False)
        final = f"(?:,{re.escape(_FINAL[1:-1])})?" if format.has_validator else ""
        return _RecordShape(rf"\{{{','.join(members)}{final}\}}", of, parts, self._current)

    def _choices(self, node: Any, dialect: Dialect) -> list[str]:
        """Returns the texts of an enum's members, or of a Literal's values, that are written as they are read."""
        of, texts = self._codec.link(node), []
        cls = self._codec.classes[node[1]] if node[0] == "enum" else None
        if isinstance(cls, EnumClass) and len(cls.members) > _MEMBERS_MAX:
            raise _NoShape
        for each in cls.members.values() if isinstance(cls, EnumClass) else node[2]:
            try:
                written = of.write(each if cls else of.read(each, _meter(), JSON, LAX), _meter(), dialect)
                text = json_text.write(written)
                value = of.read(json.loads(text), _meter(), dialect, LAX)
                if (
                    type(value) in (EnumMember, str, int, bool)
                    and json_text.write(of.write(value, _meter(), dialect)) == text
                ):
                    texts.append(text)
            except Raised, EvaluationError:
                continue
        return texts

    def _reader(self, node: Any, dialect: Dialect) -> Callable[[Document], Value]:
        read, classes = self._codec.link(node).read, self._current.classes

        def value(document: Document) -> Value:
            found = read(document, _meter(), dialect, LAX)
            if type(found) is not EnumMember:
                return found
            cls = classes.get(found.cls.id)
            member = cls.members.get(found.name or "") if isinstance(cls, EnumClass) else None
            return member or Expired("a member of an enum that has changed")

        return value


def _meter() -> Meter:
    """Returns a meter for work that is bounded by other means. Its fixed language version keeps results stable."""
    return Meter(UNLIMITED, version.PACKED_VALUES.version)


def _tag_meter() -> Meter:
    """Like `_meter`, in the first language version that packs tags."""
    return Meter(UNLIMITED, version.KEPT_CLASSES.version)


def _member(key: str, shape: PartShape) -> str:
    return f"{re.escape(json_text.write(key))}:{shape.pattern}"
