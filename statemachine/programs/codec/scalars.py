"""The types whose values have no parts."""

import base64
import math
import re
from abc import abstractmethod
from collections.abc import Callable
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from types import NoneType
from typing import ClassVar, Final, override

from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs import durations
from konik.statemachine import version
from konik.statemachine.programs.codec import times
from konik.statemachine.programs.codec.messages import (
    MESSAGE_COST,
    SCALAR_CASES,
    Document,
    RunIdDocument,
    plain_message,
)
from konik.statemachine.programs.codec.tags import Tagged, with_class
from konik.statemachine.programs.codec.wire_type import (
    ATTEMPT_COST,
    ATTEMPT_FRAMES,
    EXACT,
    LIBRARY,
    NATIVE,
    PYDANTIC,
    VARIABLE,
    Dialect,
    Tolerance,
    WireType,
    escaped,
)
from konik.statemachine.programs.errors import raised, value_error
from konik.statemachine.programs.meter import STACK_MAX, TEXT_PER_UNIT, Meter
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.values.kinds import Uuid, checked_decimal, checked_int
from konik.statemachine.values.numbers import INT_MAX, INT_MIN

_TEXT_MAX: Final = 200
"""The length of a string that stands for a number, a UUID or a time."""
_PARSE_COST: Final = 18
_READ_COST: Final = 2
_SHORT_MAX: Final = 100_000
"""The length of a string that is sure to be within every size limit."""

_INTEGER: Final = re.compile(r"[-+]?[0-9]+")
_DECIMAL: Final = re.compile(
    r"[-+]?(?:(?:[0-9]+(?:\.[0-9]*)?|\.[0-9]+)(?:e[-+]?[0-9]{1,6})?|inf(?:inity)?|s?nan[0-9]*)",
    re.ASCII | re.IGNORECASE,
)
_UUID: Final = re.compile(r"[0-9a-fA-F]{8}(?:-?[0-9a-fA-F]{4}){3}-?[0-9a-fA-F]{12}")
_BASE64: Final = re.compile(r"[A-Za-z0-9+/]*+={0,2}")


def _matching(syntax: re.Pattern[str], text: str) -> str:
    if not syntax.fullmatch(text):
        raise ValueError
    return text


class ScalarType(WireType):
    kind: ClassVar[type]
    parse_cost: ClassVar[int] = _PARSE_COST

    @override
    def owns(self, value: Value) -> bool:
        return type(value) is self.kind

    @override
    def fits(self, value: Value, meter: Meter) -> bool:
        return type(value) is self.kind

    @override
    def write(self, value: Value, meter: Meter, dialect: Dialect) -> Document:
        return self.dump(value, meter, dialect) if type(value) is self.kind else super().write(value, meter, dialect)

    @override
    def read(self, document: Document, meter: Meter, dialect: Dialect, tolerance: Tolerance) -> Value:
        if type(document) is self.kind:
            meter.spend(_READ_COST)
            return document
        meter.spend(self.parse_cost)
        if type(document) is Tagged:
            value = self.read_other(document, meter, dialect, tolerance)
            return times.restored(value, document) if self.kind in (datetime, time) else value
        try:
            value = self.convert(document, meter, dialect)
        except ValueError, OverflowError:
            raise self.malformed(meter) from None
        if tolerance == EXACT and not self.is_canonical(document, value, meter, dialect):
            raise self.misfit(document, meter)
        return value

    def is_canonical(self, document: Document, value: Value, meter: Meter, dialect: Dialect) -> bool:
        written = self.dump(value, meter, dialect)
        return type(written) is type(document) and bool(written == document)

    def convert(self, document: Document, meter: Meter, dialect: Dialect) -> Value:
        """Returns the value of a document of another class. Raises the host's ValueError if it is malformed."""
        return self.from_text(document, meter)

    def from_text(self, text: Document, meter: Meter, document: Document = ...) -> Value:
        """Parses a string. If `text` is none, the error names the class of `document`."""
        if type(text) is not str:
            raise self.misfit(text if document is ... else document, meter)
        if len(text) > _TEXT_MAX:
            raise ValueError
        return self.parse(text)

    @abstractmethod
    def parse(self, text: str) -> Value:
        """Returns the value of a short string. Raises the host's ValueError or OverflowError."""


class FieldType(ScalarType):
    """A type whose values are what one field of a VariableValue holds. Most of them need no document."""

    @override
    def encode(self, value: Value, meter: Meter) -> VariableValue:
        kind = type(value)
        if kind is not self.kind or (kind is str and len(value) > _SHORT_MAX) or not (message := plain_message(value)):
            return super().encode(value, meter)
        self.dump(value, meter, VARIABLE)  # This charges for it.
        meter.spend(MESSAGE_COST)
        return message

    def link_field_reader(self, language: int) -> Callable[[VariableValue, Meter], Value]:
        """Returns a function that decodes a value in this type's own field, for the same fuel as `decode`.

        That function returns None, and charges nothing, for any other value and near a limit.
        """
        case, is_text = SCALAR_CASES[self.kind], self.kind is str
        cost = MESSAGE_COST + _READ_COST + (ATTEMPT_COST if version.UNCHECKED_ANNOTATIONS.is_in(language) else 0)

        def read(message: VariableValue, meter: Meter) -> Value:
            if message.WhichOneof("value") != case or message.tags or meter.stack + ATTEMPT_FRAMES > STACK_MAX:
                return None
            value = getattr(message, case)
            length = len(value) if is_text else 0
            return value if length <= _SHORT_MAX and meter.try_spend(cost + length // TEXT_PER_UNIT) else None

        return read


class PlainType(ScalarType):
    """A type whose values are their own documents."""

    @override
    def dump(self, value: Value, meter: Meter, dialect: Dialect) -> Document:
        meter.spend(6)
        return value

    @override
    def convert(self, document: Document, meter: Meter, dialect: Dialect) -> Value:
        raise self.misfit(document, meter)

    @override
    def parse(self, text: str) -> Value:
        raise ValueError


class NullType(PlainType):
    name, kind = "None", NoneType


class BoolType(PlainType, FieldType):
    name, kind = "bool", bool


class StrType(PlainType, FieldType):
    name, kind = "str", str

    @override
    def read(self, document: Document, meter: Meter, dialect: Dialect, tolerance: Tolerance) -> Value:
        if type(document) is not str:
            if type(document) is not RunIdDocument:
                return self.read_other(document, meter, dialect, tolerance)
            document = document.text
        meter.spend_text(len(document))
        return document

    @override
    def dump(self, value: str, meter: Meter, dialect: Dialect) -> Document:
        meter.spend(5 + len(value) // 4)
        return value


class IntType(FieldType):
    name, kind = "int", int

    @override
    def owns(self, value: Value) -> bool:
        return type(value) is int or type(value) is bool

    @override
    def dump(self, value: int, meter: Meter, dialect: Dialect) -> Document:
        meter.spend(8)
        if INT_MIN <= value <= INT_MAX:
            return int(value)
        if dialect in NATIVE:
            raise raised("OverflowError", "the number does not fit into INT, which has 64 bits; send it as a Decimal")
        meter.spend(_PARSE_COST)
        return {"$int": str(value)}

    @override
    def convert(self, document: Document, meter: Meter, dialect: Dialect) -> Value:
        if type(document) is float and document.is_integer() and version.WHOLE_FLOATS.is_in(meter.language):
            if abs(document) < 2**53:  # A larger one may have been rounded.
                return int(document)
        return self.from_text(escaped(document, "$int"), meter, document)

    @override
    def parse(self, text: str) -> int:
        return checked_int(int(_matching(_INTEGER, text)))


class FloatType(FieldType):
    name, kind = "float", float

    @override
    def dump(self, value: float, meter: Meter, dialect: Dialect) -> Document:
        meter.spend(14 if 1e-3 <= abs(value) < 1e7 else 36)
        # JSON has no NaN or infinity.
        return value if dialect in NATIVE or math.isfinite(value) else {"$float": repr(value)}

    @override
    def convert(self, document: Document, meter: Meter, dialect: Dialect) -> Value:
        if type(document) is int:
            return float(document)
        return self.from_text(escaped(document, "$float") or escaped(document, "$int"), meter, document)

    @override
    def parse(self, text: str) -> float:
        return float(_matching(_DECIMAL, text))


class BytesType(ScalarType):
    name, kind = "bytes", bytes

    @override
    def read(self, document: Document, meter: Meter, dialect: Dialect, tolerance: Tolerance) -> Value:
        if type(document) is bytes:
            meter.spend_text(len(document))
        return super().read(document, meter, dialect, tolerance)

    @override
    def dump(self, value: bytes, meter: Meter, dialect: Dialect) -> Document:
        meter.spend(16 + len(value) // 3)
        if dialect in NATIVE:
            return value
        if dialect != PYDANTIC:
            return base64.b64encode(value).decode()
        try:
            return value.decode()
        except UnicodeDecodeError:
            return {"$bytes": base64.b64encode(value).decode()}

    @override
    def convert(self, document: Document, meter: Meter, dialect: Dialect) -> Value:
        text = document if type(document) is str and dialect not in NATIVE else escaped(document, "$bytes")
        if text is None:
            raise self.misfit(document, meter)
        meter.spend_text(len(text))
        # pydantic writes bytes as UTF-8 text. Only an unescaped string can have come from it.
        return text.encode() if text is document and dialect == PYDANTIC else self.parse(text)

    @override
    def parse(self, text: str) -> bytes:
        if len(text) % 4:
            raise ValueError
        return base64.b64decode(_matching(_BASE64, text))


class TextualType(ScalarType):
    """A type whose documents are the `str` of its values."""

    @override
    def dump(self, value: Value, meter: Meter, dialect: Dialect) -> Document:
        meter.spend(24)
        return str(value)


class DecimalType(TextualType):
    name, kind = "Decimal", Decimal

    @override
    def convert(self, document: Document, meter: Meter, dialect: Dialect) -> Value:
        is_number = type(document) in (int, float)
        return self.from_text(str(document) if is_number else escaped(document, "$int") or document, meter)

    @override
    def parse(self, text: str) -> Decimal:
        return checked_decimal(Decimal(_matching(_DECIMAL, text)))


class UuidType(TextualType):
    name, kind = "UUID", Uuid

    @override
    def parse(self, text: str) -> Uuid:
        return Uuid(int(_matching(_UUID, text).replace("-", ""), 16))


class DateType(TextualType):
    name, kind = "date", date

    @override
    def parse(self, text: str) -> date:
        return times.parse_date(text)


class TimeType(ScalarType):
    name, kind, parse_cost = "time", time, 2 * _PARSE_COST

    @override
    def dump(self, value: time, meter: Meter, dialect: Dialect) -> Document:
        meter.spend(30)
        return times.with_tags(times.clock_text(value, dialect in LIBRARY), value, meter)

    @override
    def parse(self, text: str) -> time:
        return times.parse_time(text)


class DatetimeType(ScalarType):
    name, kind, parse_cost = "datetime", datetime, 2 * _PARSE_COST

    @override
    def read(self, document: Document, meter: Meter, dialect: Dialect, tolerance: Tolerance) -> Value:
        return meter.with_fold(super().read(document, meter, dialect, tolerance))

    @override
    def dump(self, value: Value, meter: Meter, dialect: Dialect) -> Document:
        meter.spend(80 if dialect in NATIVE else 40)
        is_naive = value.tzinfo is None and dialect not in LIBRARY
        needs_zone = meter.requires_zones and dialect in NATIVE
        if is_naive and (needs_zone or not version.NAIVE_DATETIMES.is_in(meter.language)):
            raise value_error("the datetime has no time zone; give it one, such as UTC")
        if dialect in NATIVE:
            return times.with_tags(value, value, meter)
        document = times.with_tags(times.clock_text(value, dialect in LIBRARY), value, meter)
        return with_class(document, self.name, meter) if is_naive else document

    @override
    def is_canonical(self, document: Document, value: Value, meter: Meter, dialect: Dialect) -> bool:
        return bool(document[10:11] == "T")

    @override
    def parse(self, text: str) -> datetime:
        return times.parse_datetime(text)


class TimedeltaType(ScalarType):
    name, kind = "timedelta", timedelta

    @override
    def dump(self, value: timedelta, meter: Meter, dialect: Dialect) -> Document:
        meter.spend(50)
        if dialect in LIBRARY:
            return durations.duration_text(value, dialect == PYDANTIC)
        seconds = value.total_seconds()
        if seconds < timedelta.max.total_seconds() and timedelta(seconds=seconds) == value:
            return seconds
        if dialect in NATIVE:
            raise value_error("a DOUBLE cannot hold the microseconds of so long a timedelta; round it")
        return {"$duration": durations.duration_text(value, False)}

    @override
    def convert(self, document: Document, meter: Meter, dialect: Dialect) -> Value:
        if type(document) in (int, float):
            return timedelta(seconds=document)
        meter.spend(_PARSE_COST)
        return self.from_text(escaped(document, "$duration") or document, meter)

    @override
    def parse(self, text: str) -> timedelta:
        return durations.parse_duration(text)


SCALAR_TYPES: Final[dict[str, Callable[[WireType], ScalarType]]] = {
    "none": NullType,
    "bool": BoolType,
    "str": StrType,
    "int": IntType,
    "float": FloatType,
    "bytes": BytesType,
    "decimal": DecimalType,
    "uuid": UuidType,
    "date": DateType,
    "time": TimeType,
    "datetime": DatetimeType,
    "timedelta": TimedeltaType,
}
