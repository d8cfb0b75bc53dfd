"""Recognises the usual JSON of a type cheaply, by walking the type once instead of for each value.

A screen never refuses. What passes it would pass a strict `ValueCheck`, and has no unknown key and no number that needs
another spelling. Anything else is left to that check. Only queries use screens, so they have no version.
"""

from collections.abc import Callable, Mapping
from contextlib import suppress
from decimal import Decimal
from typing import Final

from konik.api.programs.notes import ITEM, Note, Notes
from konik.statemachine.limits import FUEL_PER_EVENT_CHECK
from konik.statemachine.programs.codec.checks import ValueCheck, is_unusable
from konik.statemachine.programs.codec.choices import EnumType, LiteralType, UnionType
from konik.statemachine.programs.codec.containers import ArrayType, DictType
from konik.statemachine.programs.codec.messages import Document
from konik.statemachine.programs.codec.models import CheckedType
from konik.statemachine.programs.codec.records import RecordType
from konik.statemachine.programs.codec.scalars import BoolType, FloatType, IntType, ScalarType, StrType
from konik.statemachine.programs.codec.untyped import AnyType
from konik.statemachine.programs.codec.wire_type import INNER, LAX, VARIABLE, Dialect, WireType
from konik.statemachine.programs.errors import Raised
from konik.statemachine.programs.meter import LimitExceeded, Meter
from konik.statemachine.programs.values.decimals import default_decimals
from konik.statemachine.programs.values.kinds import List
from konik.statemachine.values.numbers import INT_MAX, INT_MIN

Screen = Callable[[Document, Meter], bool]

_DEPTH_MAX: Final = 12


def _never(document: Document, meter: Meter) -> bool:
    return False


def _is_int(document: Document, meter: Meter) -> bool:
    return type(document) is int and INT_MIN <= document <= INT_MAX


def _is_data(document: Document, meter: Meter) -> bool:
    pending = [document]
    for each in pending:
        if type(each) in (dict, list):
            pending += each.values() if type(each) is dict else each
        elif type(each) is int and not _is_int(each, meter):
            return False
    return True


_BY_CLASS: Final[dict[type[WireType], Screen]] = {
    StrType: lambda document, meter: type(document) is str,
    BoolType: lambda document, meter: type(document) is bool,
    IntType: _is_int,
    FloatType: lambda document, meter: isinstance(document, float) or _is_int(document, meter),
    AnyType: _is_data,
}


class InputScreens:
    """The screens of one module's inputs, which are linked on first use."""

    def __init__(self, types: Mapping[str, WireType], notes: Notes, language: int) -> None:
        self._types, self._notes, self._language = types, notes, language
        self._inputs: dict[str, Screen] = {}
        self._records: dict[tuple[RecordType, Dialect], Screen] = {}

    def passing(self, given: Mapping[str, Document]) -> set[str]:
        """Returns the names of the inputs that need no further check."""
        meter, names = Meter(language=self._language), set[str]()
        meter.refill(FUEL_PER_EVENT_CHECK)
        for name in filter(self._types.__contains__, given):
            if name not in self._inputs:
                self._inputs[name] = self._link(self._types[name], self._notes.on_value("input", name), VARIABLE, 0)
            with suppress(Raised, LimitExceeded):
                if default_decimals().run(self._inputs[name], given[name], meter):
                    names.add(name)
        return names

    def _link(self, of: WireType, note: Note, dialect: Dialect, depth: int) -> Screen:
        match of:
            case _ if depth > _DEPTH_MAX:
                return _never
            case UnionType(members=[member], is_optional=True):
                present = self._link(member, note, dialect, depth + 1)
                return lambda document, meter: document is None or present(document, meter)
            case ScalarType() | EnumType() | LiteralType() | CheckedType(inner=ScalarType()):
                return self._scalar(of, note, dialect)
            case _ if note.checks:
                return _never
            case RecordType() if not (of.format.is_root or of.format.tag):
                if (of, dialect) not in self._records:
                    self._records[of, dialect] = _never  # This ends a recursion.
                    self._records[of, dialect] = self._record(of, of.inner_dialect(dialect), depth + 1)
                return self._records[of, dialect]
            case ArrayType() if of.kind is List:
                item = self._link(of.item, note.part(ITEM), INNER[dialect], depth + 1)
                return lambda document, meter: type(document) is list and all(item(x, meter) for x in document)
            case DictType(key=StrType() | AnyType()) if type(of) is DictType:
                item = self._link(of.item, note.part(ITEM), INNER[dialect], depth + 1)
                return lambda document, meter: type(document) is dict and all(item(x, meter) for x in document.values())
        return _BY_CLASS.get(type(of), _never)

    def _scalar(self, of: WireType, note: Note, dialect: Dialect) -> Screen:
        if not note.checks and type(of) in _BY_CLASS:
            return _BY_CLASS[type(of)]

        def screen(document: Document, meter: Meter) -> bool:
            if type(document) is not str and not _is_int(document, meter):
                return False
            value = of.read(document, meter, dialect, LAX)
            if is_unusable(value, dialect) or (type(value) is Decimal and type(document) is int):
                return False
            return not note.checks or ValueCheck(meter, self._notes, True, False, ()).accepts(
                of, document, dialect, note
            )

        return screen

    def _record(self, of: RecordType, dialect: Dialect, depth: int) -> Screen:
        notes, fields = self._notes.on_record(of.cls.id), of.format.fields
        required = {key for key, each in fields.items() if not each.has_default}
        screens = {
            key: self._link(of.types.get(each.name, each.type), notes.part(each.name), dialect, depth)
            for key, each in fields.items()
        }

        def screen(document: Document, meter: Meter) -> bool:
            if type(document) is not dict or not required <= document.keys() <= screens.keys():
                return False
            return all(screens[key](each, meter) for key, each in document.items())

        return screen
