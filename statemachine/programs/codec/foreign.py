"""Completes the JSON that another language has written for a type.

Java leaves out a null field and writes an amount as a number. Go writes an empty list as null. The completed document
is stored, so a change of the rules or the fuel needs a new version of the state machine.
"""

import json
from collections.abc import Container
from dataclasses import dataclass, field, replace
from decimal import Decimal
from typing import Final, NamedTuple

from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.spellings import folded
from konik.statemachine.programs.codec.checks import is_kept_by_float, pointer
from konik.statemachine.programs.codec.choices import BackReference, UnionType
from konik.statemachine.programs.codec.containers import ArrayType, DictType, FixedTupleType, TypedDictType
from konik.statemachine.programs.codec.messages import Document, document_of, message_of
from konik.statemachine.programs.codec.models import CheckedType
from konik.statemachine.programs.codec.records import CLASS_KEY, FINAL_KEY, RecordType
from konik.statemachine.programs.codec.scalars import ScalarType
from konik.statemachine.programs.codec.tags import Tagged
from konik.statemachine.programs.codec.wire_type import EXACT, INNER, LAX, VARIABLE, Dialect, WireType, attempt
from konik.statemachine.programs.errors import Raised
from konik.statemachine.programs.meter import TEXT_PER_UNIT, Meter
from konik.statemachine.values.value import is_null

_PART_COST: Final = 8
_LISTED_CHARACTERS_MAX: Final = 100


class Part(NamedTuple):
    document: Document
    written: Document
    """The same part without tags, in which each number is the string of its reported digits."""
    path: str
    dialect: Dialect

    def inside(self, key: str | int, shown: str | int, dialect: Dialect) -> Part:
        return Part(self.document[key], self.written[key], pointer(self.path, shown), dialect)


class _WantedField(NamedTuple):
    type: WireType
    has_default: bool
    has_stand_in: bool = False
    """Whether it has a default other than None."""


@dataclass
class Completion:
    """Completes one value. It leaves a part that does not fit to the codec. Raises LimitExceeded."""

    meter: Meter
    is_strict: bool
    hides_keys: bool
    """As in `ValueCheck`."""
    unread: Container[str] = ()
    """The keys that nothing reads. If a value may lack one, another spelling of it is only an unknown key."""
    misspelt: dict[str, str] = field(default_factory=dict)
    """What is expected, by the path of each field that the document has, or may have, under another key."""
    is_misread: bool = False
    """Whether a default, None or another member of a union would stand in for such a field."""

    def of_value(self, of: WireType, stored: VariableValue, sent: VariableValue) -> VariableValue:
        """A struct is left as it is, because its StructDef has already decided about its fields."""
        if is_null(stored):
            written = None
        elif (stored.json_obj or stored.json_arr) and (text := sent.json_obj or sent.json_arr):
            written = json.loads(text, parse_float=str, parse_int=str)
        else:
            return stored
        document = document_of(stored, self.meter, with_tags=True)
        made = self.completed(of, Part(document, written, "", VARIABLE))
        return stored if made == document else message_of(made, self.meter)

    def completed(self, of: WireType, part: Part) -> Document:
        self.meter.spend(_PART_COST)
        self.meter.enter()
        document = self._completed(of, part)
        self.meter.leave()
        return document

    def _completed(self, of: WireType, part: Part) -> Document:
        document, inner = part.document, INNER[part.dialect]
        match of, document:
            case _, Tagged():
                return replace(document, document=self.completed(of, part._replace(document=document.document)))
            case ScalarType(), _:
                return self._exact(of, part) if type(document) is float else document
            case UnionType(is_optional=True), None:
                return None
            case CheckedType(inner=wrapped) | BackReference(target=wrapped) | UnionType(members=[wrapped]), _:
                return self.completed(wrapped, part)
            case UnionType(), _:
                return self._best_member(of, part)
            case RecordType(), _:
                return self._record(of, part)
            case TypedDictType(), dict():
                required = set(of.required)
                self.meter.spend(len(of.required))
                return self._fields(
                    {key: _WantedField(x, key not in required) for key, x in of.fields.items()}, part, inner
                )
            case ArrayType() | DictType(), None if self.is_strict and not isinstance(of, TypedDictType):
                return [] if isinstance(of, ArrayType) else {}
            case ArrayType(), list():
                return self._items([of.item] * len(document), part, inner)
            case FixedTupleType(), list():
                return self._items(of.items, part, inner)
            case DictType(), dict():
                parts = ((key, part.inside(key, "*" if self.hides_keys else key, inner)) for key in document)
                return {key: self.completed(of.item, each) for key, each in parts}
        return document

    def _exact(self, of: ScalarType, part: Part) -> Document:
        """Stored JSON has a float for a fraction, and for an integer beyond 64 bits."""
        self.meter.spend(_PART_COST + len(part.written))
        if of.kind is Decimal and (self.is_strict or not is_kept_by_float(part.written)):
            return part.written
        return {"$int": part.written} if of.kind is int and part.written.lstrip("-").isdigit() else part.document

    def _items(self, types: list[WireType], part: Part, dialect: Dialect) -> Document:
        if len(types) != len(part.document):
            return part.document
        return [self.completed(each, part.inside(index, index, dialect)) for index, each in enumerate(types)]

    def _record(self, of: RecordType, part: Part) -> Document:
        given = part.document if type(part.document) is dict else {}
        if type(tag := given.get(CLASS_KEY)) is str:
            of = of.subclasses.get(tag, of)
        if given and of.format.aliases:
            given = of.without_aliases(given, self.meter)
            part = part._replace(document=given, written=of.without_aliases(part.written, self.meter))
        declared, dialect, fields = of.format.fields, of.inner_dialect(part.dialect), dict[str, _WantedField]()
        self.meter.spend(2 * len(declared))
        for key, each in declared.items():
            is_under_name = key not in given and each.name in given and each.name not in declared
            fields[each.name if is_under_name else key] = _WantedField(
                of.types.get(each.name, each.type), each.has_default, each.has_default and each.default is not None
            )
        if of.format.is_root:
            return self.completed(next(iter(fields.values())).type, part._replace(dialect=dialect))
        if type(part.document) is list and of.cls.library == "namedtuple":
            return self._items([each.type for each in fields.values()], part, dialect)
        self.meter.spend(len(known := {CLASS_KEY, FINAL_KEY, *of.format.tag, *of.format.computed}))
        return self._fields(fields, part, dialect, known) if type(part.document) is dict else part.document

    def _fields(
        self, fields: dict[str, _WantedField], part: Part, dialect: Dialect, known: Container[str] = ()
    ) -> Document:
        """A misspelt field gets its right key, so that a union can tell whether the rest fits."""
        given, made, assumed = part.document, dict(part.document), list[str]()
        self.meter.spend(len(given))
        unknown = {self._folded(key): key for key in given if key not in fields and key not in known}
        for key, (of, has_default, has_stand_in) in fields.items():
            if key in given:
                made[key] = self.completed(of, part.inside(key, key, dialect))
            elif (other := unknown.pop(self._folded(key), None)) is not None and not (
                key in self.unread and (has_default or self._reads(of, None, dialect))
            ):
                self.misspelt[pointer(part.path, key)] = f"the key {key}, not {other}"
                self.is_misread |= has_default or self._reads(of, None, dialect)
                made[key] = self.completed(of, part.inside(other, key, dialect))
                del made[other]
            elif has_stand_in and self.is_strict and self._reads(of, None, dialect):
                made[key] = None
            elif has_stand_in:
                assumed.append(key)
            elif not has_default:
                if self._reads(of, null := self.completed(of, Part(None, None, "", dialect)), dialect):
                    made[key] = null
                    assumed += [] if null is None else [key]
        if self.is_strict and unknown:  # Jackson, for example, writes `isDeclined` as `declined`.
            listed = "*" if self.hides_keys else ", ".join(unknown.values())[:_LISTED_CHARACTERS_MAX]
            for key in assumed:
                self.misspelt[pointer(part.path, key)] = f"the key {key}, because the object has unknown keys: {listed}"
        return made

    def _folded(self, key: str) -> bytes:
        self.meter.spend(2 + len(key) // TEXT_PER_UNIT)
        return folded(key)

    def _reads(self, of: WireType, document: Document, dialect: Dialect) -> bool:
        return not isinstance(attempt(self.meter, of.read, document, self.meter, dialect, LAX), Raised)

    def _best_member(self, of: UnionType, part: Part) -> Document:
        """Takes the member that knows the most keys. Among equals, one that needs no completion comes first."""
        meter, found = self.meter, list[tuple[tuple[int, bool, int], Document, Completion, WireType]]()
        if not isinstance(attempt(meter, of.read, part.document, meter, part.dialect, EXACT), Raised):
            return part.document
        for member in of.members:
            trial = Completion(meter, self.is_strict, self.hides_keys)
            made, unknown, missing = trial.completed(member, part), 0, 0
            if isinstance(member, RecordType) and type(made) is type(part.document) is dict:
                unknown, missing = member.distance(made, meter)[0], member.distance(part.document, meter)[1]
            if not isinstance(attempt(meter, member.read_whole, made, meter, part.dialect), Raised):
                found.append(((unknown, made != part.document, missing), made, trial, member))
        if not found:
            return part.document
        _, made, best, member = min(found, key=lambda each: each[0])
        if best.misspelt and self.unread and len(found) == 1:  # Otherwise even an unread key can decide the class.
            made = (best := Completion(meter, self.is_strict, self.hides_keys, self.unread)).completed(member, part)
        self.misspelt |= best.misspelt
        self.is_misread |= bool(best.misspelt)
        return made
