"""The types that do not describe their values: `any`, and those whose values programs can only pass on."""

from datetime import datetime
from typing import Final

from konik.statemachine import version
from konik.statemachine.programs.codec import times
from konik.statemachine.programs.codec.containers import ArrayType, DictType
from konik.statemachine.programs.codec.messages import Document, RunIdDocument, compact, parse
from konik.statemachine.programs.codec.scalars import INT64, SCALAR_TYPES
from konik.statemachine.programs.codec.wire_type import (
    JSON,
    LAX,
    LIBRARY,
    NATIVE,
    VARIABLE,
    Dialect,
    Tolerance,
    WireType,
    attempt,
    escaped,
)
from konik.statemachine.programs.errors import Raised, unsupported
from konik.statemachine.programs.meter import Meter
from konik.statemachine.programs.objects import Value, loaded
from konik.statemachine.programs.values.classes import EnumMember
from konik.statemachine.programs.values.kinds import List, Opaque, Record, type_name
from konik.statemachine.programs.values.mappings import Dict
from konik.statemachine.programs.values.packed import Packable, Packed

RUN_ID: Final = "WfRunId"
_MARKED: Final = ("Stored[", "Sealed[", "Stored+Sealed[")


class OpaqueType(WireType):
    """The text of the `Opaque` is the JSON of a value of the carrier type, whatever dialect that came in."""

    def __init__(self, untyped: WireType, name: str, carrier: WireType) -> None:
        super().__init__(untyped)
        self.name, self.carrier = name, carrier

    def read(self, document: Document, meter: Meter, dialect: Dialect, tolerance: Tolerance) -> Value:
        is_plain = document is not None and type(document) is not dict
        if is_plain and self.name.startswith(_MARKED) and version.NAMED_MARKERS.is_in(meter.language):
            raise self.misfit(document, meter)
        meter.enter()
        carried = self.carrier.read(document, meter, dialect, tolerance)
        value = None if carried is None else self.wrap(carried, meter)
        meter.leave()
        return value

    def wrap(self, carried: Value, meter: Meter) -> Opaque:
        return Opaque(meter, self.name, compact(self.carrier.write(carried, meter, JSON), meter))

    def owns(self, value: Value) -> bool:
        return type(value) is Opaque

    def dump(self, value: Opaque | None, meter: Meter, dialect: Dialect) -> Document:
        meter.enter()
        carried = None if value is None else self.carrier.read_whole(parse(loaded(value.text), meter), meter, JSON)
        document = self.carrier.write(carried, meter, dialect)
        meter.leave()
        return document


class RunIdType(OpaqueType):
    """A WfRunId. Its carrier is `str`."""

    def dump(self, value: Opaque | None, meter: Meter, dialect: Dialect) -> Document:
        text = super().dump(value, meter, dialect)
        return RunIdDocument(text) if dialect in NATIVE else text


class AnyType(WireType):
    """A value is written by its own class, and read as plain JSON data."""

    name = description = "any"

    def __init__(self) -> None:
        super().__init__(self)
        self.scalars = {name: make(self) for name, make in SCALAR_TYPES.items()}
        self.run_id = RunIdType(self, RUN_ID, self.scalars["str"])
        self.classes: dict[str, WireType] = {}
        """The types of the module's records and enums, by class id."""
        self._list, self._dict = ArrayType(self, List, self), DictType(self, self, self)
        self._list.description, self._dict.description = ["list", "any"], ["dict", "any", "any"]
        self._opaque = OpaqueType(self, "value", self)
        self._by_class: dict[type, WireType] = {scalar.kind: scalar for scalar in self.scalars.values()}
        self._by_document = {**self._by_class, list: self._list, dict: self._dict, RunIdDocument: self.run_id}

    def read(self, document: Document, meter: Meter, dialect: Dialect, tolerance: Tolerance) -> Value:
        meter.spend(1)
        kind = type(document)
        if kind is dict and len(document) == 1:
            for name in ("float", "int"):
                if escaped(document, f"${name}") is not None:
                    number = attempt(meter, self.scalars[name].read, document, meter, dialect, LAX)
                    if not isinstance(number, Raised):
                        return number
        return self._by_document[kind].read(document, meter, dialect, tolerance)

    def owns(self, value: Value) -> bool:
        return True

    def source_of(self, value: Packable, dialect: Dialect) -> Packed | None:
        return self._type_of(value).source_of(value, dialect)

    def write(self, value: Value, meter: Meter, dialect: Dialect) -> Document:
        meter.spend(2)
        kind = type(value)
        if kind is datetime and value.tzinfo is None:
            meter.spend(40)
            return times.clock_text(value, dialect in LIBRARY)
        if kind is int and dialect == VARIABLE and value not in INT64:
            dialect = JSON
        return (self._by_class.get(kind) or self._type_of(value)).dump(value, meter, dialect)

    def dump(self, value: Value, meter: Meter, dialect: Dialect) -> Document:
        return self.write(value, meter, dialect)

    def _type_of(self, value: Value) -> WireType:
        if isinstance(value, Record | EnumMember):
            return self.classes[value.cls.id]
        if isinstance(value, Dict):
            return self._dict
        if isinstance(value, Opaque):
            return self.run_id if value.name == RUN_ID else self._opaque
        if self._list.owns(value):
            return self._list
        raise unsupported(f"sending a {type_name(value)} object")
