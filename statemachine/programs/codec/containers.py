"""The types of lists, tuples, sets and dicts."""

from collections.abc import Hashable
from typing import Final, override

from konik.statemachine import version
from konik.statemachine.programs.codec.messages import Document, StructDocument, compact
from konik.statemachine.programs.codec.tags import Tagged, bare, class_name, join, split, tagged, with_class
from konik.statemachine.programs.codec.wire_type import (
    EXACT,
    INNER,
    LAX,
    STRUCT,
    Dialect,
    Tolerance,
    WireType,
    all_fit,
    attempt,
)
from konik.statemachine.programs.errors import Raised, type_error, value_error
from konik.statemachine.programs.meter import Meter
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.values.kinds import List, Sequence, Tuple
from konik.statemachine.programs.values.mappings import AnySet, Counter, Dict, FrozenSet, Set
from konik.statemachine.values.text import json_text
from konik.statemachine.yielding import sort_by

CONTAINER_COST: Final = 10
"""Visiting one array or object, apart from its items."""

OTHER_ARRAYS: Final[dict[str, type[Tuple | Set | FrozenSet]]] = {"tuple": Tuple, "set": Set, "frozenset": FrozenSet}


class ArrayType(WireType):
    """A list, a set, a frozenset, or a tuple of any length.

    The type of a list also stands for `Sequence`, `Collection` and `Any`, so it keeps the other three classes in a tag.
    """

    def __init__(self, untyped: WireType, kind: type[List | Tuple | Set | FrozenSet], item: WireType) -> None:
        super().__init__(untyped)
        self.kind, self.item, self.name = kind, item, kind.python_name

    @override
    def read(self, document: Document, meter: Meter, dialect: Dialect, tolerance: Tolerance) -> Value:
        if type(document) is not list:
            is_open = self.kind is List and type(document) is Tagged
            kind = OTHER_ARRAYS.get(class_name(document, meter)) if is_open else None
            of = self if kind is None else ArrayType(self.untyped, kind, self.item)
            return of.read_other(document, meter, dialect, tolerance)
        meter.check_size(len(document))
        meter.enter()
        read, inner = self.item.read if tolerance <= LAX else self.item.read_part, INNER[dialect]
        items = [read(item, meter, inner, tolerance) for item in document]
        meter.leave()
        return self.kind(meter, items)

    @override
    def owns(self, value: Value) -> bool:
        return isinstance(value, (Sequence, AnySet))

    @override
    def fits(self, value: Value, meter: Meter) -> bool:
        if type(value) is not self.kind:
            return False
        items = value.keys(meter) if isinstance(value, AnySet) else value.all()
        return all_fit(((self.item, item) for item in items), meter)

    @override
    def dump(self, value: Sequence | AnySet, meter: Meter, dialect: Dialect) -> Document:
        if value.packed is not None and (kept := self.packed_document(value, meter, dialect)) is not None:
            return kept
        meter.spend(CONTAINER_COST)
        meter.enter()
        write, inner = self.item.write, INNER[dialect]
        items = value.keys(meter) if isinstance(value, AnySet) else value.all()
        documents = [write(item, meter, inner) for item in items]
        meter.leave()
        document = _sorted(documents, meter) if isinstance(value, AnySet) else documents
        is_other = self.kind is List and value.python_name in OTHER_ARRAYS
        return with_class(document, value.python_name, meter) if is_other else document


def _sorted(items: list[Document], meter: Meter) -> list[Document]:
    """Returns the items of a set in the order in which the SDK writes them."""
    rounds = len(items).bit_length()
    meter.spend(rounds * len(items))
    keys = list(map(bare, items))
    if not all(type(key) is int for key in keys):
        keys = [key if type(key) is str else compact(key, meter) for key in keys]
        meter.spend(rounds * sum(map(len, keys)) // 64)
    positions = list(range(len(items)))
    sort_by(positions, keys)
    return [items[position] for position in positions]


class FixedTupleType(WireType):
    name = "tuple"

    def __init__(self, untyped: WireType, items: list[WireType]) -> None:
        super().__init__(untyped)
        self.items = items

    @override
    def read(self, document: Document, meter: Meter, dialect: Dialect, tolerance: Tolerance) -> Value:
        if type(document) is not list:
            return self.read_other(document, meter, dialect, tolerance)
        if len(document) != len(self.items):
            raise value_error(f"a tuple of {len(self.items)} is expected, not one of {len(document)}")
        meter.enter()
        readers = [of.read if tolerance <= LAX else of.read_part for of in self.items]
        items = [read(item, meter, INNER[dialect], tolerance) for read, item in zip(readers, document, strict=True)]
        meter.leave()
        return Tuple(meter, items)

    @override
    def owns(self, value: Value) -> bool:
        return isinstance(value, Sequence) and len(value) == len(self.items)

    @override
    def fits(self, value: Value, meter: Meter) -> bool:
        return type(value) is Tuple and self.owns(value) and all_fit(zip(self.items, value.all(), strict=True), meter)

    @override
    def dump(self, value: Sequence, meter: Meter, dialect: Dialect) -> Document:
        if value.packed is not None and (kept := self.packed_document(value, meter, dialect)) is not None:
            return kept
        meter.spend(CONTAINER_COST)
        meter.enter()
        documents = [of.write(item, meter, INNER[dialect]) for of, item in zip(self.items, value.all(), strict=True)]
        meter.leave()
        return documents


class DictType(WireType):
    """In JSON, a key that is not written as a string is replaced by its JSON text."""

    name = "dict"

    def __init__(self, untyped: WireType, key: WireType, item: WireType, kind: type[Dict] = Dict) -> None:
        super().__init__(untyped)
        self.key, self.item, self._kind = key, item, kind

    def item_type(self, key: Document) -> WireType:
        return self.item

    @override
    def read(self, document: Document, meter: Meter, dialect: Dialect, tolerance: Tolerance) -> Value:
        if type(document) is not dict:
            return self.read_other(document, meter, dialect, tolerance)
        meter.enter()
        made, inner = self._kind(meter), INNER[dialect]
        for key, item in document.items():
            of = self.item_type(key)
            read = of.read if tolerance <= LAX else of.read_part
            if type(item) is Tagged and item.name == "key":
                key, item = self.read_tagged_key(key, item.detail, meter, inner, tolerance), item.document
            else:
                key = self.read_key(key, meter, inner, tolerance)
            made.put(meter, key, read(item, meter, inner, tolerance))
        meter.leave()
        return made

    def read_tagged_key(
        self, key: Document, detail: object, meter: Meter, dialect: Dialect, tolerance: Tolerance
    ) -> Value:
        """The tag says whether the key is JSON text, and has the key's own tags."""
        match detail:
            case [is_json, tags] if self.key is not self.untyped or version.KEPT_CLASSES.is_in(meter.language):
                document = _parsed_key(key, meter) if is_json and type(key) is str else key
                value = attempt(meter, self.key.read, join(document, tags, meter), meter, dialect, tolerance)
                if not isinstance(value, Raised):  # Otherwise the type of the keys has changed.
                    return value
        return self.read_key(key, meter, dialect, tolerance)

    def read_key(self, key: Document, meter: Meter, dialect: Dialect, tolerance: Tolerance) -> Value:
        if self.key.name in ("str", "any") or type(key) is not str:
            return self.key.read(key, meter, dialect, tolerance)
        if self.key.name != "int":
            value = attempt(meter, self.key.read, key, meter, dialect, EXACT)
            if not isinstance(value, Raised):
                return value
        value = attempt(meter, self.key.read, _parsed_key(key, meter), meter, dialect, tolerance)
        return self.key.read(key, meter, dialect, tolerance) if isinstance(value, Raised) else value

    @override
    def owns(self, value: Value) -> bool:
        return isinstance(value, Dict)

    @property
    @override
    def class_name(self) -> str:
        return "Counter" if self._kind is Counter else "dict"

    @override
    def fits(self, value: Value, meter: Meter) -> bool:
        if not isinstance(value, Dict) or (type(value) is Counter) != (self._kind is Counter):
            return False
        pairs = value.pairs(meter)
        if not all_fit(((self.key, key) for key, _ in pairs), meter):
            return False
        return all_fit(((self.item_type(key), item) for key, item in pairs), meter)

    def _is_misread(self, text: str, meter: Meter, dialect: Dialect) -> bool:
        """Tells whether the JSON text of a key would be read as a string."""
        if self.key is self.untyped and version.KEPT_CLASSES.is_in(meter.language):
            return True
        has_strings = self.key.name == "union" or text.startswith('{"$bytes"')
        if not has_strings or not version.TAGGED_VALUES.is_in(meter.language):
            return False
        return not isinstance(attempt(meter, self.key.read, text, meter, dialect, EXACT), Raised)

    @override
    def dump(self, value: Dict, meter: Meter, dialect: Dialect) -> Document:
        if value.packed is not None and (kept := self.packed_document(value, meter, dialect)) is not None:
            return kept
        meter.spend(CONTAINER_COST + 4 * len(value))
        meter.enter()
        document, inner = {}, INNER[dialect]
        for key, item in value.pairs(meter):
            if key is None and version.UNCHECKED_ANNOTATIONS.is_in(meter.language):
                self.key.read(None, meter, inner, LAX)  # Raises if the key would arrive as the string "null".
            if type(written := self.key.write(key, meter, inner)) is str:
                document[written] = self.item_type(written).write(item, meter, inner)
                continue
            written, tags = split(written, meter)
            is_native = inner == STRUCT and isinstance(written, Hashable) and type(written) is not StructDocument
            if is_json := type(written) is not str and not is_native:
                written = compact(written, meter)
            document[written] = self.item_type(written).write(item, meter, inner)
            if tags or (is_json and self._is_misread(written, meter, inner)):
                document[written] = tagged(document[written], "key", [is_json, tags], meter)
        meter.leave()
        # JSON keys are strings, so keys such as 1 and "1" collide, and one item would be lost.
        if len(document) < len(value):
            raise type_error("two keys of the dict are the same in JSON; use keys of one type")
        return document


def _parsed_key(key: str, meter: Meter) -> Document:
    meter.spend(20 + 3 * len(key))
    try:
        return json_text.parse(key) if key else key
    except ValueError:
        return key


class TypedDictType(DictType):
    """Keys that it does not declare are kept, as in any dict."""

    def __init__(self, untyped: WireType, fields: dict[str, WireType], required: tuple[str, ...]) -> None:
        super().__init__(untyped, untyped, untyped)
        self.fields, self.required = fields, required

    @override
    def item_type(self, key: Document) -> WireType:
        return self.fields.get(key, self.untyped)

    @override
    def fits(self, value: Value, meter: Meter) -> bool:
        if type(value) is not Dict or not all(type(key) is str and key in self.fields for key in value.keys(meter)):
            return False
        return all(value.has(meter, key) for key in self.required) and super().fits(value, meter)

    @override
    def read(self, document: Document, meter: Meter, dialect: Dialect, tolerance: Tolerance) -> Value:
        if tolerance == EXACT and type(document) is dict:
            meter.spend(len(self.required) + len(document))
            if not (all(key in document for key in self.required) and document.keys() <= self.fields.keys()):
                raise self.misfit(document, meter)
        return super().read(document, meter, dialect, tolerance)
