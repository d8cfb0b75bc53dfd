"""Turns a run or an answered form into a row of an export, with a cell for each field.

A record has a column for each of its fields, at any depth. So has each row of a table in an answer. Any other list, and
a dict, is one cell of JSON, because its size and its keys are data.
"""

import json
import re
from collections.abc import Iterator, Mapping
from typing import Final, NamedTuple

from google.protobuf.timestamp_pb2 import Timestamp

from konik.api.pb.export_rows_pb2 import ExportCell
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.tree import Json
from konik.statemachine.programs.codec.choices import EnumType, LiteralType
from konik.statemachine.programs.codec.containers import TypedDictType
from konik.statemachine.programs.codec.records import CLASS_KEY, RecordType
from konik.statemachine.programs.codec.scalars import DatetimeType, DateType, DecimalType, StrType
from konik.statemachine.programs.codec.untyped import AnyType
from konik.statemachine.queries.plain_json.outgoing import plain
from konik.statemachine.queries.plain_json.places import Place
from konik.statemachine.values import work
from konik.statemachine.values.work import WorkMeter

_SPECIAL: Final = re.compile(r"[.\[\\]")
_TIME_OF_DAY: Final = slice(10, 11)


class Typed(NamedTuple):
    """Plain JSON, whose masks have been applied, with its Python types."""

    document: Json
    place: Place
    has_tables: bool = False
    """Whether each record in a list has columns of its own."""


type Part = Typed | Timestamp | str | None | Mapping[str, Part]


def part_of(value: VariableValue, place: Place, *, has_tables: bool = False) -> Part:
    """A builder workflow has no Python types, so its structs and timestamps are known only by their values."""
    if value.HasField("utc_timestamp") and not place.types:
        return value.utc_timestamp
    if value.HasField("struct"):
        fields = value.struct.struct.fields
        return record_of({name: fields[name].value for name in fields}, place, has_tables=has_tables)
    return Typed(plain(value, place), place, has_tables)


def record_of(fields: Mapping[str, VariableValue], place: Place, *, has_tables: bool = False) -> dict[str, Part]:
    """Puts the fields into the order of their declaration."""
    declared = [key for of in place.types if type(of) is RecordType for key in of.format.fields if key in fields]
    names = dict.fromkeys([*declared, *sorted(fields)])
    return {name: part_of(fields[name], place.inner(name), has_tables=has_tables) for name in names}


def line(row: Mapping[str, Part]) -> str:
    return _encodable(json.dumps(_document(row), ensure_ascii=False)) + "\n"


def _document(part: Part) -> Json:
    match part:
        case Typed():
            return part.document
        case Timestamp():
            return part.ToJsonString()
        case Mapping():
            return {key: _document(inner) for key, inner in part.items()}
    return part


def cells(meter: WorkMeter, row: Mapping[str, Part]) -> Iterator[ExportCell]:
    for name, part in row.items():
        for column, kind, text in _cells(name, part):
            meter.spend(work.PER_PART)
            yield ExportCell(column=_encodable(column), kind=kind, text=_encodable(text))


def _cells(column: str, part: Part) -> Iterator[tuple[str, ExportCell.Kind, str]]:
    match part:
        case Typed(dict() as document, place) if _is_record(document, place):
            fields = {key: part._replace(document=inner, place=place.inner(key)) for key, inner in document.items()}
            yield from _cells(column, fields)
        case Typed(list() as items, place, has_tables=True) if place.inner(0).has(RecordType, TypedDictType):
            for index, item in enumerate(items):
                yield from _cells(f"{column}[{index}]", part._replace(document=item, place=place.inner(index)))
        case Typed(document, place):
            yield column, *_scalar(document, place)
        case Timestamp():
            yield column, ExportCell.DATETIME, part.ToJsonString()
        case Mapping():
            for key, inner in part.items():
                yield from _cells(f"{column}.{_SPECIAL.sub(r'\\\g<0>', key)}", inner)
        case _:
            yield column, ExportCell.TEXT, part or ""


def _is_record(document: Mapping[str, Json], place: Place) -> bool:
    """A stored or sealed record is an envelope, whose keys start with a dollar sign."""
    return place.has(RecordType, TypedDictType) and all(key == CLASS_KEY or key[:1] != "$" for key in document)


def _scalar(document: Json, place: Place) -> tuple[ExportCell.Kind, str]:
    match document:
        case None:
            return ExportCell.TEXT, ""
        case str():
            return _kind_of_string(document, place), document
        case bool():
            return ExportCell.BOOLEAN, json.dumps(document)
        case int():
            return ExportCell.NUMBER, str(document)
        case float():
            return ExportCell.FLOAT, repr(document)
    return ExportCell.TEXT, json.dumps(document, ensure_ascii=False)


def _kind_of_string(text: str, place: Place) -> ExportCell.Kind:
    """In a union with `str`, a string such as `007` stays text. A mask is text too."""
    if place.has(StrType, AnyType, LiteralType, EnumType) or not text.lstrip("-")[:1].isdigit():
        return ExportCell.TEXT
    if place.has(DatetimeType) and text[_TIME_OF_DAY]:
        return ExportCell.DATETIME
    if place.has(DateType):
        return ExportCell.DATE
    return ExportCell.NUMBER if place.has(DecimalType) else ExportCell.TEXT


def _encodable(text: str) -> str:
    """Escapes the lone surrogates that JSON can have and UTF-8 cannot."""
    return text if text.isascii() else text.encode(errors="backslashreplace").decode()
