"""Recognises the usual JSON of a type cheaply, by walking the type once instead of for each value.

A screen never refuses. What passes it would pass a strict `ValueCheck`, and has no number that needs another spelling.
Anything else is left to that check. Commands use screens, so a change needs a new version of the state machine.
"""

import math
import re
from collections.abc import Callable, Container, Mapping
from contextlib import suppress
from decimal import Decimal
from typing import Final

from konik.api.programs.constraints import DIGIT_RELATIONS, RELATIONS, are_comparable, has_digits, like
from konik.api.programs.notes import BLANK, ITEM, Note, Notes
from konik.statemachine.programs.codec import verdicts
from konik.statemachine.programs.codec.choices import BackReference, EnumType, LiteralType, UnionType
from konik.statemachine.programs.codec.containers import ArrayType, DictType, FixedTupleType, TypedDictType
from konik.statemachine.programs.codec.messages import Document
from konik.statemachine.programs.codec.models import CheckedType, Constraint
from konik.statemachine.programs.codec.records import CLASS_KEY, FINAL_KEY, RecordType, WireField
from konik.statemachine.programs.codec.scalars import BoolType, DecimalType, FloatType, IntType, ScalarType, StrType
from konik.statemachine.programs.codec.tags import CLASS, Tagged, as_set, bare
from konik.statemachine.programs.codec.untyped import AnyType, OpaqueType
from konik.statemachine.programs.codec.wire_type import INNER, LAX, PYDANTIC, VARIABLE, Dialect, WireType
from konik.statemachine.programs.errors import Raised
from konik.statemachine.programs.meter import FUEL_MAX, LimitExceeded, Meter
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.values.decimals import default_decimals
from konik.statemachine.programs.values.kinds import List, Opaque, Tuple
from konik.statemachine.values.numbers import INT_MAX, INT_MIN

Screen = Callable[[Document, Meter], bool]
"""It can raise `Raised` or LimitExceeded instead of returning False."""
EntryScreen = Callable[[Document, Document, Meter], bool]
"""Takes a key and its item."""
_Bounds = Callable[[Value, Meter], bool]

_LINK_COST: Final = 20
_CONTAINER_COST: Final = 3
_BOUND_COST: Final = 3
_DIGITS_COST: Final = 20
_INTEGER: Final = re.compile(r"-?(?:0|[1-9][0-9]{0,17})")


def _never(document: Document, meter: Meter) -> bool:
    return False


def _is_int(document: Document, meter: Meter) -> bool:
    return type(document) is int and INT_MIN <= document <= INT_MAX


def _is_float(document: Document, meter: Meter) -> bool:
    return math.isfinite(document) if isinstance(document, float) else _is_int(document, meter)


_BY_CLASS: Final[dict[type[WireType], Screen]] = {
    StrType: lambda document, meter: type(document) is str and len(document) <= meter.capacity.text,
    BoolType: lambda document, meter: type(document) is bool,
    IntType: _is_int,
    FloatType: _is_float,
}
"""The types whose documents are their values."""


class Screens:
    """Links screens. Linking is metered too, so a command must not use those that an earlier one has linked."""

    def __init__(self, notes: Notes, rounded: Container[float] | None) -> None:
        self._notes = notes
        self._rounded = rounded
        """As in `ValueCheck`. None if no JSON number passes as a Decimal."""
        self._records: dict[tuple[RecordType, Dialect], Screen] = {}

    def of(self, declared: WireType, note: Note, dialect: Dialect, meter: Meter) -> Screen:
        assert isinstance(untyped := declared.untyped, AnyType)
        scalars = untyped.scalars
        of = declared
        is_optional = False
        constraints = [
            Constraint(x, scalars[kind], bound) for x, (kind, bound) in note.checks.items() if kind in scalars
        ]
        while True:
            meter.spend(_LINK_COST + len(constraints))
            match of:
                case CheckedType():
                    constraints += of.constraints
                    of = of.inner
                case UnionType(members=[inner]):
                    is_optional |= of.is_optional
                    of = inner
                case _:
                    break
        meter.enter()
        screen = self._present(of, note, dialect, _bounds(constraints, meter), meter)
        meter.leave()
        if is_optional or (isinstance(of, UnionType) and of.is_optional):
            return lambda document, meter: document is None or screen(document, meter)
        return screen

    def _present(self, of: WireType, note: Note, dialect: Dialect, bounds: _Bounds | None, meter: Meter) -> Screen:
        inner = INNER[dialect]
        match of:
            case ScalarType() | EnumType() | LiteralType() | OpaqueType():
                return self._scalar(of, dialect, bounds)
            case ArrayType() if of.kind in (List, Tuple) or (bounds is None and isinstance(of.item, ScalarType)):
                return _array(self.of(of.item, note.part(ITEM), inner, meter), bounds)
            case DictType():
                required = of.required if isinstance(of, TypedDictType) else ()
                return _object(self.of_entries(of, note, inner, meter), frozenset(required), bounds)
            case _ if bounds is not None:
                return _never
            case AnyType():
                return lambda document, meter: _is_data(of, document, dialect, meter)
            case FixedTupleType():
                return _tuple([self.of(item, note.part(str(x)), inner, meter) for x, item in enumerate(of.items)])
            case RecordType() if not of.format.is_root:
                return lambda document, meter: self._record(of, dialect, meter)(document, meter)
            case BackReference(target=RecordType()):
                return self._present(of.target, note, dialect, None, meter)
            case UnionType():
                return self._union(of, note, dialect, meter)
        return _never

    def _scalar(self, of: WireType, dialect: Dialect, bounds: _Bounds | None) -> Screen:
        if (is_plain := _BY_CLASS.get(type(of))) is not None:
            if bounds is None:
                return is_plain
            convert = of.kind if isinstance(of, FloatType) else lambda document: document
            return lambda document, meter: is_plain(document, meter) and bounds(convert(document), meter)
        rounded = self._rounded

        def screen(document: Document, meter: Meter) -> bool:
            if type(plain := bare(document)) is not str:
                if not _is_float(plain, meter) or (isinstance(plain, float) and not isinstance(of, ScalarType)):
                    return False
                if isinstance(of, DecimalType) and (rounded is None or plain in rounded):
                    return False
            value = of.read(document, meter, dialect, LAX)
            return not verdicts.is_unusable(value, dialect) and (bounds is None or bounds(value, meter))

        return screen

    def of_entries(self, of: DictType, note: Note, dialect: Dialect, meter: Meter) -> EntryScreen:
        """`dialect` is that of the items."""
        fields = of.fields if isinstance(of, TypedDictType) else {}
        known = {key: self.of(field, note.part(key), dialect, meter) for key, field in fields.items()}
        other = self.of(of.item, BLANK if fields else note.part(ITEM), dialect, meter)
        has_text_keys = type(of.key) in (StrType, AnyType)
        has_int_keys = type(of.key) is IntType

        def screen(key: Document, item: Document, meter: Meter) -> bool:
            meter.spend(2)
            if type(item) is Tagged and item.name == "key":
                item = item.document
            elif type(key) is not str or not (has_text_keys or (has_int_keys and _INTEGER.fullmatch(key))):
                if not isinstance(of.key, ScalarType | EnumType | LiteralType):
                    return False
                of.read_key(key, meter, dialect, LAX)
            return known.get(key, other)(as_set(item), meter)

        return screen

    def _record(self, of: RecordType, dialect: Dialect, meter: Meter) -> Screen:
        """A record is linked at its first use, because its type can be recursive."""
        if (screen := self._records.get((of, dialect))) is None:
            screen = self._records[of, dialect] = self._linked_record(of, of.inner_dialect(dialect), meter)
        return screen

    def _linked_record(self, of: RecordType, dialect: Dialect, meter: Meter) -> Screen:
        notes, format = self._notes.on_record(of.cls.id), of.format
        screens = {key: self._field(of, field, notes, dialect, meter) for key, field in format.fields.items()}
        if of.cls.library == "namedtuple":
            return _tuple(list(screens.values()))
        required = {key for key, field in format.fields.items() if not field.has_default or format.aliases}
        screens |= {key: _exactly(tag) for key, tag in format.tag.items()}

        def is_ignored(key: str, document: Document, meter: Meter) -> bool:
            if key == CLASS_KEY or key in of.cls.fields or (notes.forbids_extra and key != FINAL_KEY) or format.aliases:
                return False
            return _is_data(of.untyped, document[key], dialect, meter)

        def screen(document: Document, meter: Meter) -> bool:
            if type(document) is not dict:
                return False
            meter.spend(_CONTAINER_COST + len(required) + 2 * len(document))
            if not required <= document.keys():
                return False
            meter.enter()
            passes = True
            has_other_keys = False
            for key, item in document.items():
                if (field := screens.get(key)) is None:
                    passes = has_other_keys = is_ignored(key, document, meter)
                else:
                    passes = field(as_set(item) if type(item) is Tagged else item, meter)
                if not passes:
                    break
            meter.leave()
            if passes and has_other_keys:
                meter.spend(len(screens))
                return not verdicts.misspelt_keys(of, document, meter)
            return passes

        return screen

    def _field(self, of: RecordType, field: WireField, notes: Note, dialect: Dialect, meter: Meter) -> Screen:
        declared, note = of.types.get(field.name, field.type), notes.part(field.name)
        screen = self.of(declared, note, dialect, meter)
        if not note.checks or type(field.default) not in (int, float, str):
            return screen
        of_default = self.of(declared, BLANK, dialect, meter)
        return lambda document, meter: (of_default if document == field.default else screen)(document, meter)

    def _union(self, of: UnionType, note: Note, dialect: Dialect, meter: Meter) -> Screen:
        """Passes a plain scalar, and an object whose tags leave it one record. Otherwise the codec has to choose."""
        meter.spend(_LINK_COST * len(of.members))
        if all(type(member) in _BY_CLASS for member in of.members):
            plain = [_BY_CLASS[kind] for kind in dict.fromkeys(map(type, of.members))]
            return lambda document, meter: any(screen(document, meter) for screen in plain)
        records = [member for member in of.members if isinstance(member, RecordType) and not member.format.is_root]
        if len(records) < len(of.members):
            return _never
        tags = [tags_of(record, meter) for record in records]
        cost = _CONTAINER_COST + sum(1 + len(choices) for known in tags for choices in known.values()) + len(tags)

        def screen(document: Document, meter: Meter) -> bool:
            meter.spend(cost)
            if type(document) is not dict:
                return False
            possible = [
                (record, known)
                for record, known in zip(records, tags, strict=True)
                if all(key not in document or bare(document[key]) in choices for key, choices in known.items())
            ]
            if len(possible) != 1 or not possible[0][1].keys() <= document.keys():
                return False
            return self._record(possible[0][0], dialect, meter)(document, meter)

        return screen


def tags_of(record: RecordType, meter: Meter) -> dict[str, list[Document]]:
    """Returns the only documents that the record's tag and its Literals of strings can have, by key."""
    meter.spend(len(record.format.fields))
    found: dict[str, list[Document]] = {key: [tag] for key, tag in record.format.tag.items()}
    for key, field in record.format.fields.items():
        if isinstance(field.type, LiteralType) and isinstance(field.type.base, StrType) and not record.format.aliases:
            found[key] = field.type.documents
    return found


def _exactly(tag: str | int) -> Screen:
    return lambda document, meter: bool(document == tag)


def _array(item: Screen, bounds: _Bounds | None) -> Screen:
    def screen(document: Document, meter: Meter) -> bool:
        if type(document) is Tagged and document.name == CLASS and document.detail == "tuple":
            document = document.document
        if type(document) is not list or (bounds is not None and not bounds(document, meter)):
            return False
        meter.spend(_CONTAINER_COST + len(document))
        meter.enter()
        passes = all(item(part, meter) for part in document)
        meter.leave()
        return passes

    return screen


def _tuple(items: list[Screen]) -> Screen:
    def screen(document: Document, meter: Meter) -> bool:
        if type(document) is not list or len(document) != len(items):
            return False
        meter.spend(_CONTAINER_COST + len(document))
        meter.enter()
        passes = all(item(part, meter) for item, part in zip(items, document, strict=True))
        meter.leave()
        return passes

    return screen


def _object(entry: EntryScreen, required: frozenset[str], bounds: _Bounds | None) -> Screen:
    def screen(document: Document, meter: Meter) -> bool:
        meter.spend(_CONTAINER_COST + len(required))
        if type(document) is not dict or not required <= document.keys():
            return False
        meter.enter()
        passes = all(entry(key, item, meter) for key, item in document.items())
        meter.leave()
        return passes and (bounds is None or bounds(document, meter))

    return screen


def _is_data(untyped: WireType, document: Document, dialect: Dialect, meter: Meter) -> bool:
    pending = [document]
    for part in pending:
        plain = bare(part)
        if type(plain) in (dict, list):
            meter.spend(_CONTAINER_COST + 2 * len(plain))
            if type(plain) is dict and ("$float" in plain or "$int" in plain):
                return False
            pending += plain.values() if type(plain) is dict else plain
        elif type(plain) not in (str, bool) and plain is not None and not _is_float(plain, meter):
            return False
        elif part is not plain and verdicts.is_unusable(untyped.read(part, meter, dialect, LAX), dialect):
            return False
    return True


def _bounds(constraints: list[Constraint], meter: Meter) -> _Bounds | None:
    """Returns a test of a scalar value, or of the document of a collection."""
    if not constraints:
        return None
    try:
        bounds = [(relation, of.read(bound, meter, PYDANTIC, LAX)) for relation, of, bound in constraints]
    except Raised:
        return _never
    if any(verdicts.is_unusable(bound, PYDANTIC) for _, bound in bounds):
        return _never

    def holds(value: Value, meter: Meter) -> bool:
        meter.spend(_BOUND_COST * len(bounds))
        for relation, bound in bounds if type(value) is not Opaque else ():
            if not _satisfies(value, relation, bound, meter):
                return False
        return True

    return holds


def _satisfies(value: Value, relation: str, bound: Value, meter: Meter) -> bool:
    if relation in RELATIONS:
        if relation.endswith("_length") and type(value) in (str, bytes, list, dict):
            value = len(value)
        if type(value) is type(bound) is int:
            return bool(RELATIONS[relation](value, bound))
        return are_comparable(value, bound) and bool(RELATIONS[relation](value, like(value, bound)))
    if relation not in DIGIT_RELATIONS or type(value) not in (int, Decimal):
        return True
    meter.spend(_DIGITS_COST)
    return type(bound) in (int, float, Decimal) and has_digits(Decimal(value), relation, Decimal(str(bound)))


class InputScreens:
    """The screens of one module's inputs. Only queries use them, so they are kept."""

    def __init__(self, types: Mapping[str, WireType], notes: Notes, language: int) -> None:
        self._types = types
        self._notes = notes
        self._language = language
        self._screens = Screens(notes, None)
        self._inputs: dict[str, Screen] = {}

    def passing(self, given: Mapping[str, Document]) -> set[str]:
        """Returns the names of the inputs that need no further check."""
        names = set[str]()
        meter = Meter(FUEL_MAX, self._language)
        for name in filter(self._types.__contains__, given):
            meter.stack = 0
            with suppress(Raised, LimitExceeded):
                if default_decimals().run(self._passes, name, given[name], meter):
                    names.add(name)
        return names

    def _passes(self, name: str, document: Document, meter: Meter) -> bool:
        if name not in self._inputs:
            note = self._notes.on_value("input", name)
            self._inputs[name] = self._screens.of(self._types[name], note, VARIABLE, meter)
        return self._inputs[name](document, meter)
