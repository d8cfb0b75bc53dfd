"""The shapes of values that have no parts.

JSON has no form for a few of them. These are written as an object with one key that starts with `$`.
"""

import base64
import math
from abc import abstractmethod
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from types import NoneType
from typing import Any, override
from uuid import UUID

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.programs import durations
from konik.sdk.errors import ValueConversionError
from konik.sdk.ids import wf_run_id, wf_run_id_text
from konik.sdk.values.codec import times
from konik.sdk.values.codec.shape import Compiler, Describer, Dialect, Document, Shape, TypeJson
from konik.sdk.values.codec.tags import KEEPS_CLASSES, Tagged, untagged, with_class
from konik.sdk.values.narrowing import is_plain_dict, is_plain_list

INT64_MIN, INT64_MAX = -(2**63), 2**63 - 1
_ESCAPES = frozenset({"$int", "$float", "$bytes", "$duration"})


def escaped(document: Document, key: str) -> str | None:
    """The string in a document such as `{"$float": "nan"}`, if it has that key."""
    if is_plain_dict(document) and len(document) == 1 and isinstance(text := document.get(key), str):
        return text
    return None


def has_escape(document: Document) -> bool:
    """Whether the document, or a part of it, is an object that stands for a scalar."""
    if is_plain_dict(document):
        return not _ESCAPES.isdisjoint(document) or any(map(has_escape, document.values()))
    if is_plain_list(document):
        return any(map(has_escape, document))
    return isinstance(document, Tagged) and has_escape(document.document)


class Scalar(Shape):
    """A shape whose description is its class's name."""

    def __init__(self, kind: type, dialect: Dialect, compile: Compiler) -> None:
        super().__init__(kind, dialect, compile)
        self.verbatim = (kind,) if kind in (NoneType, bool, str, int, float) else ()

    @override
    def write_undeclared(self, value: object) -> Document:
        # As a whole value, an `IntEnum` would otherwise become a STR.
        if self.kind in (int, float) and isinstance(value, Enum) and isinstance(value, int):
            return self.write(int(value))
        return super().write_undeclared(value)

    @override
    def describe(self, describer: Describer) -> TypeJson:
        return "none" if self.kind is NoneType else self.kind.__name__.lower()

    @override
    def read(self, document: Document, exact: bool) -> Any:
        if type(document) is self.kind or self.is_admitted_none(document, exact):
            return document
        try:
            if isinstance(document, Tagged):
                value = self.read(document.document, exact)
                return times.restored(value, document) if self.kind in (datetime, time) else value
            value = self.parse(document)
        except ValueError, ArithmeticError:
            raise self.malformed(document) from None
        if exact and not self.is_canonical(document, value):
            raise self.misfit(document)
        return value

    def is_canonical(self, document: Document, value: Any) -> bool:
        written = untagged(self.dump(value))
        return type(written) is type(document) and written == document

    @abstractmethod
    def parse(self, document: Document) -> Any:
        """The value of a document of another class. Raises ValueError or ArithmeticError if it is malformed."""


class Plain(Scalar):
    """None, bool and str."""

    def __init__(self, kind: type, dialect: Dialect, compile: Compiler) -> None:
        super().__init__(kind, dialect, compile)
        self.form = {NoneType: "null", bool: "bool", str: "text"}[kind]

    @override
    def dump(self, value: Any) -> Document:
        return value

    @override
    def parse(self, document: Document) -> Any:
        raise self.misfit(document)


class Integer(Scalar):
    form = "int"

    @override
    def dump(self, value: int) -> Document:
        if INT64_MIN <= value <= INT64_MAX:
            return value
        if self.dialect.is_native:
            raise ValueConversionError("the number does not fit into INT, which has 64 bits; send it as a Decimal")
        return {"$int": str(value)}  # The cluster would round a JSON number of this size.

    @override
    def parse(self, document: Document) -> int:
        if (digits := escaped(document, "$int")) is None:
            raise self.misfit(document)
        return int(digits)


class Float(Scalar):
    form = "float"

    @override
    def dump(self, value: float) -> Document:
        return value if self.dialect.is_native or math.isfinite(value) else {"$float": repr(value)}

    @override
    def parse(self, document: Document) -> float:
        number = document if type(document) is int else escaped(document, "$float") or escaped(document, "$int")
        if number is None:
            raise self.misfit(document)
        return float(number)


class Bytes(Scalar):
    """Base64 in JSON, except in pydantic models, which write bytes as UTF-8."""

    def __init__(self, kind: type, dialect: Dialect, compile: Compiler) -> None:
        super().__init__(kind, dialect, compile)
        self.form = "bytes" if dialect.is_native else "text"

    @override
    def dump(self, value: bytes) -> Document:
        if self.dialect.is_native:
            return value
        if self.dialect is not Dialect.PYDANTIC:
            return base64.b64encode(value).decode()
        try:
            return value.decode()
        except UnicodeDecodeError:
            return {"$bytes": base64.b64encode(value).decode()}

    @override
    def parse(self, document: Document) -> bytes:
        if (text := escaped(document, "$bytes")) is not None:
            return base64.b64decode(text, validate=True)
        if not isinstance(document, str) or self.dialect.is_native:
            raise self.misfit(document)
        return document.encode() if self.dialect is Dialect.PYDANTIC else base64.b64decode(document, validate=True)


class Textual(Scalar):
    """A Decimal, UUID, date or time, which is a string of a fixed syntax."""

    def __init__(self, kind: type, dialect: Dialect, compile: Compiler) -> None:
        super().__init__(kind, dialect, compile)
        self.form = kind.__name__.lower()

    @override
    def write(self, value: object) -> Document:
        # A reader of JSON converts the number, but a Decimal's variable takes only a STR.
        is_amount = self.kind is Decimal and type(value) is int and self.dialect.is_native
        return str(value) if is_amount else super().write(value)

    @override
    def dump(self, value: Any) -> Document:
        if self.kind is not time:
            return str(value)
        return times.with_tags(times.clock_text(value, zulu=self.dialect.is_library), value)

    @override
    def parse(self, document: Document) -> Any:
        if type(document) in (int, float) and self.kind is Decimal:
            return Decimal(str(document))
        if self.kind is Decimal:
            document = escaped(document, "$int") or document
        if not isinstance(document, str):
            raise self.misfit(document)
        return self.kind.fromisoformat(document) if self.kind in (date, time) else self.kind(document)


class Timestamp(Scalar):
    form = "datetime"

    @override
    def dump(self, value: datetime) -> Document:
        if not self.dialect.is_library and not KEEPS_CLASSES.get():
            times.require_aware(value)
        if self.dialect.is_native:
            return times.with_tags(value, value)
        document = times.with_tags(times.clock_text(value, zulu=self.dialect.is_library), value)
        # The tag tells the cluster that the sender has not merely forgotten the offset.
        return with_class(document, datetime) if value.tzinfo is None and not self.dialect.is_library else document

    @override
    def parse(self, document: Document) -> datetime:
        if not isinstance(document, str):
            raise self.misfit(document)
        return times.parse_datetime(document)

    @override
    def is_canonical(self, document: Document, value: Any) -> bool:
        return bool(document[10:11] == "T")


class Duration(Scalar):
    """A number of seconds, except in pydantic and msgspec classes, which write ISO 8601."""

    def __init__(self, kind: type, dialect: Dialect, compile: Compiler) -> None:
        super().__init__(kind, dialect, compile)
        self.form = "duration" if dialect.is_library else "float"

    @override
    def dump(self, value: timedelta) -> Document:
        if self.dialect.is_library:
            return durations.duration_text(value, all_units=self.dialect is Dialect.PYDANTIC)
        seconds = value.total_seconds()
        if seconds < timedelta.max.total_seconds() and timedelta(seconds=seconds) == value:
            return seconds
        if self.dialect.is_native:
            raise ValueConversionError("a DOUBLE cannot hold the microseconds of so long a timedelta; round it")
        return {"$duration": durations.duration_text(value, all_units=False)}

    @override
    def parse(self, document: Document) -> timedelta:
        if type(document) in (int, float):
            return timedelta(seconds=document)
        text = document if isinstance(document, str) else escaped(document, "$duration")
        if text is None:
            raise self.misfit(document)
        return durations.parse_duration(text)


class RunId(Scalar):
    def __init__(self, kind: type, dialect: Dialect, compile: Compiler) -> None:
        super().__init__(kind, dialect, compile)
        self.form = "run id" if dialect.is_native else "text"

    @override
    def dump(self, value: WfRunId) -> Document:
        return value if self.dialect.is_native else wf_run_id_text(value)

    @override
    def parse(self, document: Document) -> WfRunId:
        if type(document) not in (str, int, float):
            raise self.misfit(document)
        return wf_run_id(str(document))

    @override
    def describe(self, describer: Describer) -> TypeJson:
        return "run_id"


SCALARS: dict[type, type[Scalar]] = {
    NoneType: Plain,
    bool: Plain,
    str: Plain,
    int: Integer,
    float: Float,
    bytes: Bytes,
    Decimal: Textual,
    UUID: Textual,
    datetime: Timestamp,
    date: Textual,
    time: Textual,
    timedelta: Duration,
    WfRunId: RunId,
}
"""A subclass comes before its base class."""
