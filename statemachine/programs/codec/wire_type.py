"""The interface of linked types.

Python does not check annotations, so a workflow tolerates a field or an item of the wrong type in a step's result. It
keeps `None`, bools and numbers, and fails for other values only where it uses them. In an input, event or form, it
tolerates only `None`, outside pydantic models.

A missing field without a default, and a value that fits no member of a union, always raise an error. Python workers and
typed results refuse all these values but None.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable
from typing import Any, Final, TypeAlias

from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine import version
from konik.statemachine.programs.codec.messages import (
    Document,
    RunIdDocument,
    as_received,
    compact,
    document_of,
    message_of,
)
from konik.statemachine.programs.codec.tags import Tagged, bare, has_own_value, is_unset, join
from konik.statemachine.programs.errors import Raised, Unsendable, type_error, value_error
from konik.statemachine.programs.meter import FinalMarks, Meter
from konik.statemachine.programs.objects import Value, loaded
from konik.statemachine.programs.values.kinds import Opaque, Record, plain
from konik.statemachine.programs.values.packed import (
    COPIED_PER_UNIT,
    JSON_PER_UNIT,
    Packable,
    Packed,
    is_unchanged,
    lines_of,
)
from konik.statemachine.values.value import of_json_arr, of_json_obj

Dialect: TypeAlias = int
"""The place of a value, which decides how a few types are written. It is no enum because this is the hot path."""

VARIABLE: Final = 0
"""A whole VariableValue."""
STRUCT: Final = 1
"""Inside a value of a StructDef."""
JSON: Final = 2
PYDANTIC: Final = 3
"""Inside a pydantic model."""
MSGSPEC: Final = 4

NATIVE: Final = (VARIABLE, STRUCT)
"""The dialects whose documents may hold values that JSON does not have."""
LIBRARY: Final = (PYDANTIC, MSGSPEC)
INNER: Final = (JSON, STRUCT, JSON, PYDANTIC, MSGSPEC)
"""The dialect of a collection's items, by the dialect of the collection."""

Tolerance: TypeAlias = int
"""Which documents a type reads. Each level includes the ones before it."""

EXACT: Final = 0
"""Only those that the type could have written."""
LAX: Final = 1
"""Also other spellings of its values, and records with missing or unknown fields."""
NULLABLE: Final = 2
"""Also None in any field or item, except in pydantic models. Only pydantic checks annotations in Python."""
UNCHECKED: Final = 3
"""Also None, bools and numbers in any field or item. JSON keeps their classes, but a string may have been a date."""
OPAQUE: Final = 4
"""Also any other value in a field or item. Its class is not known, so a program fails if it computes with it."""

MARKED: Final = ("Stored[", "Sealed[", "Stored+Sealed[")
"""Begins the name of a type whose values are envelopes."""

_GUARDED_KEYS: Final = ("$final", "$stored")
"""A command checks who may send these keys, but it does not look inside tags."""

ERROR_COST: Final = 50
ATTEMPT_COST: Final = 4
ATTEMPT_FRAMES: Final = 2


class Misfit(Raised):
    """A document is no value of a type. `description` names both."""

    def __init__(self, refusal: Raised, description: str) -> None:
        super().__init__(refusal.error)
        self.description = description


class WireType(ABC):
    """Reads and writes the values of one type. Each call charges the meter, and each level of nesting enters it."""

    name: str
    description: Any = None
    """The type's JSON, for a type that can have packed values."""

    def __init__(self, untyped: WireType) -> None:
        self.untyped = untyped
        """The type `any` of the same module."""

    def decode(self, value: VariableValue, meter: Meter, tolerance: Tolerance = NULLABLE) -> Value:
        """Returns the program's value. NULL is None in every type. Raises TypeError or ValueError in the program."""
        document = document_of(value, meter, with_tags=True)
        return None if bare(document) is None else self.read_whole(document, meter, VARIABLE, tolerance)

    def decode_strictly(self, value: VariableValue, meter: Meter) -> Value:
        """Like `decode`, but accepts None only where the type has it, as a worker does."""
        return self.read(document_of(value, meter, with_tags=True), meter, VARIABLE, LAX)

    def read_whole(self, document: Document, meter: Meter, dialect: Dialect, tolerance: Tolerance = NULLABLE) -> Value:
        """Like `read`, but a document that fits its type does not pay for the tolerance."""
        if not version.UNCHECKED_ANNOTATIONS.is_in(meter.language):
            return self.read(document, meter, dialect, LAX)
        value = attempt(meter, self.read, document, meter, dialect, LAX)
        return self.read(document, meter, dialect, tolerance) if isinstance(value, Raised) else value

    def read_part(self, document: Document, meter: Meter, dialect: Dialect, tolerance: Tolerance) -> Value:
        """Reads a field or an item with a tolerance above LAX."""
        if is_unset(document, meter):
            document = document.document
        # Only pydantic checks annotations, so any other class can hold None in a field of any type.
        is_null = document is None and (tolerance >= UNCHECKED or dialect != PYDANTIC)
        is_kept = is_null or (tolerance >= UNCHECKED and type(document) in (bool, int, float))
        if not is_kept and tolerance < OPAQUE:
            return self.read(document, meter, dialect, tolerance)
        value = attempt(meter, self.read, document, meter, dialect, LAX if is_kept else tolerance)
        if not isinstance(value, Raised):
            return value
        if is_null or (is_kept and value.error.classes[0] == "TypeError"):
            return document
        if tolerance == OPAQUE and isinstance(value, Misfit):
            data = self.untyped.write(self.untyped.read(document, meter, dialect, LAX), meter, JSON)
            return Opaque(meter, value.description, compact(data, meter))
        raise value  # It breaks a constraint or lacks a field, for example.

    def encode(self, value: Value, meter: Meter) -> VariableValue:
        """Returns the VariableValue. None is NULL in every type. Raises TypeError or ValueError in the program."""
        may_copy = isinstance(value, Packable) and meter.final_marks is not FinalMarks.ADD
        if may_copy and (packed := self.source_of(value, VARIABLE)) is not None:
            text, unset, tags = lines_of(packed.text)
            meter.spend(30 + (len(text) + len(tags)) // COPIED_PER_UNIT)
            message = of_json_arr(text) if text[0] == "[" else of_json_obj(text)
            if unset:
                message.unset = bytes.fromhex(unset)
            if tags:
                message.tags = tags
            return message
        return message_of(None if value is None else self.write(value, meter, VARIABLE), meter)

    def inner_dialect(self, dialect: Dialect) -> Dialect:
        """Returns the dialect of the parts of a value that stands in this dialect."""
        return INNER[dialect]

    def source_of(self, value: Packable, dialect: Dialect) -> Packed | None:
        """Returns the JSON that a value came from, if this type would write just that."""
        packed = value.packed
        if packed is None or self.description is None or packed.shape.description != self.description:
            return None
        if packed.shape.dialect != self.inner_dialect(dialect):
            return None
        return packed if packed.content is None or is_unchanged(value) else None

    def packed_document(self, value: Packable, meter: Meter, dialect: Dialect) -> Document:
        """Returns the document of `source_of`, or None."""
        if meter.final_marks is FinalMarks.ADD or (packed := self.source_of(value, dialect)) is None:
            return None
        meter.spend(10 + len(packed.text) // JSON_PER_UNIT)
        return packed.document

    @abstractmethod
    def read(self, document: Document, meter: Meter, dialect: Dialect, tolerance: Tolerance) -> Value:
        """Returns the value of a document."""

    def read_other(self, document: Document, meter: Meter, dialect: Dialect, tolerance: Tolerance) -> Value:
        """Reads a document that has none of this type's classes. Only one with a needless tag can still fit."""
        if type(document) is not Tagged:
            raise self.misfit(document, meter)
        meter.enter(2)
        value = self.read(document.document, meter, dialect, tolerance)
        meter.leave(2)
        return value

    @property
    def class_name(self) -> str:
        """The name by which a tag refers to it as the member of a union."""
        return self.name

    def fits(self, value: Value, meter: Meter) -> bool:
        """Tells whether the value has exactly this type, at any depth. It decides among the members of a union."""
        return self.owns(value)

    @abstractmethod
    def owns(self, value: Value) -> bool:
        """Tells whether the value has this type's class."""

    @abstractmethod
    def dump(self, value: Value, meter: Meter, dialect: Dialect) -> Document:
        """Returns the document of a value that this type owns."""

    def write(self, value: Value, meter: Meter, dialect: Dialect) -> Document:
        """Returns the document of a value.

        Python does not enforce annotations: the sum of no Decimals is the int 0. So a value of another class is
        accepted if its own document can be read as this type, which is what would happen between two workers.
        """
        if value is None and version.UNCHECKED_ANNOTATIONS.is_in(meter.language):
            meter.spend(6)
            return None
        if not self.owns(value):
            if meter.requires_classes:
                refuse_envelope(value)
            meter.enter()
            document = self.write_undeclared(plain(meter, value), meter, dialect)
            value = self._read_undeclared(as_received(document), meter, dialect)
            meter.leave()
        return self.dump(value, meter, dialect)

    def _read_undeclared(self, document: Document, meter: Meter, dialect: Dialect) -> Value:
        """A model's field with a serializer stands for its value, and not for the serializer's output."""
        if has_own_value(document, meter):
            text = compact(document.detail, meter)
            if any(key in text for key in _GUARDED_KEYS):
                raise type_error(f"this field of a model cannot be sent as a {self.name}; pass the whole model")
            document = join(document.detail[0], document.detail[1], meter)
            dialect = JSON
        value = self.read_whole(document, meter, dialect)
        meter.has_made_record |= type(value) is Record or type(bare(document)) in (dict, list)
        return value

    def write_undeclared(self, value: Value, meter: Meter, dialect: Dialect) -> Document:
        """Writes a value by its own class, for this type to read. Its records and enums therefore lose nothing."""
        requires_classes = meter.requires_classes
        meter.requires_classes = False
        try:
            return self.untyped.write(value, meter, dialect)
        finally:
            meter.requires_classes = requires_classes

    def misfit(self, document: Document, meter: Meter) -> Raised:
        """Makes the error for a document of the wrong class."""
        meter.spend(ERROR_COST)
        given = "WfRunId" if type(document) is RunIdDocument else type(document).__name__
        return Misfit(type_error(f"{self.name} is expected, not {given}"), f"{given} (declared as {self.name})")

    def malformed(self, meter: Meter) -> Raised:
        """Makes the error for a document of the right class that stands for no value."""
        meter.spend(ERROR_COST)
        return Misfit(value_error(f"the value is not a valid {self.name}"), f"malformed {self.name}")


def attempt[T](meter: Meter, work: Callable[..., T], *arguments: object) -> T | Raised:
    """Returns the result of `work`, or the TypeError or ValueError with which it refused a value."""
    stack = meter.stack
    meter.spend(ATTEMPT_COST)
    meter.enter(ATTEMPT_FRAMES)
    try:
        return work(*arguments)
    except Raised as refusal:
        if "Exception" not in refusal.error.classes:
            raise
        meter.spend(ERROR_COST)
        return refusal
    finally:
        meter.stack = stack


def refuse_envelope(value: Value) -> None:
    """Takes a value that is sent to a place without a marker, whose reader would not open it."""
    if type(value) is Opaque and (name := loaded(value.name)).startswith(MARKED):
        raise Unsendable(type_error(f"a {name} value would arrive as its envelope, because its type is not declared"))


def all_fit(parts: Iterable[tuple[WireType, Value]], meter: Meter) -> bool:
    meter.enter()
    is_fitting = True
    for of, value in parts:
        meter.spend(4)
        if not (is_fitting := of.fits(value, meter)):
            break
    meter.leave()
    return is_fitting


def escaped(document: Document, key: str) -> str | None:
    """Returns the string in a document such as `{"$float": "nan"}`, if it has that key."""
    if type(document) is dict and len(document) == 1 and type(text := document.get(key)) is str:
        return text
    return None
