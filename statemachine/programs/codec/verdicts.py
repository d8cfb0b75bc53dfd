"""Finds what the codec would read although the user's class refuses it, or although it could be another class.

These rules are part of `checks.py`, so a change needs a new version of the state machine.
"""

import math
from datetime import datetime
from decimal import Decimal
from enum import Enum, auto
from typing import NamedTuple

from konik.api.programs.notes import Note
from konik.api.programs.spellings import folded
from konik.statemachine import version
from konik.statemachine.programs.codec.choices import UnionType
from konik.statemachine.programs.codec.messages import Document
from konik.statemachine.programs.codec.records import CLASS_KEY, FINAL_KEY, RecordType
from konik.statemachine.programs.codec.tags import CLASS, Tagged, bare
from konik.statemachine.programs.codec.wire_type import EXACT, LAX, LIBRARY, Dialect, attempt
from konik.statemachine.programs.errors import Raised
from konik.statemachine.programs.meter import TEXT_PER_UNIT, Meter
from konik.statemachine.programs.objects import Value


class Sender(Enum):
    ANY = auto()
    """It may be the SDK, which labels every member of a union but the first one that could have written the value."""
    PLAIN_JSON = auto()


class UnionDoubt(NamedTuple):
    key: str
    """Empty for the whole object."""
    expected: str


def unknown_keys(of: RecordType, given: dict[str, Document], meter: Meter) -> list[str]:
    meter.spend(len(given))
    known = of.format.fields, of.cls.fields, of.format.tag, of.format.computed, (CLASS_KEY, FINAL_KEY)
    return [key for key in given if not any(key in keys for keys in known)]


def misspelt_keys(of: RecordType, given: dict[str, Document], meter: Meter) -> dict[str, str]:
    """Returns the other spelling of each missing key. A default would silently stand in for `totalCents`."""
    fields = of.format.fields
    missing = [key for key, field in fields.items() if key not in given and field.name not in given]
    if not missing or not (unknown := unknown_keys(of, given, meter)):
        return {}
    meter.spend(sum(2 + len(key) // TEXT_PER_UNIT for key in (*missing, *unknown)))
    spellings = {folded(key): key for key in unknown}
    return {key: spellings[folded(key)] for key in missing if folded(key) in spellings}


def refused_names(of: RecordType, given: dict[str, Document], note: Note, meter: Meter) -> dict[str, str]:
    """Returns the name under which each field has come, by its key, if the class takes only that key."""
    fields, names = of.format.fields, note.refused_names
    if type(names) is not list:
        return {}
    meter.spend(len(fields) + len(names))
    refused = {name for name in names if type(name) is str and name in given and name not in fields}
    return {key: field.name for key, field in fields.items() if key not in given and field.name in refused}


def doubt(
    of: UnionType, given: dict[str, Document], note: Note, sender: Sender, meter: Meter, dialect: Dialect
) -> UnionDoubt | None:
    """Returns what an object lacks to be exactly one of a union's records."""
    meter.spend(len(of.members))
    records = [each for each in of.members if isinstance(each, RecordType) and not each.format.is_root]
    if len(records) < 2 or CLASS_KEY in given:
        return None
    tags = [_tag_of(each, note, meter) for each in records]
    if all(tags) and not any(tag in given for tag in tags) and note.discriminator not in list(given):
        return UnionDoubt(tags[0], "a tag that names the object's class")
    for tolerance in EXACT, LAX:
        readers = [
            x for x in records if not isinstance(attempt(meter, x.read, given, meter, dialect, tolerance), Raised)
        ]
        if readers and tolerance == EXACT and sender is Sender.ANY:
            return None
        distances = [each.distance(given, meter) for each in readers]
        least = min(distances, default=None)
        nearest = [each.name for each, distance in zip(readers, distances, strict=True) if distance == least]
        if nearest[1:]:
            return UnionDoubt("", f"a tag or another key that tells {nearest[0]} from {nearest[1]}")
        if nearest:
            return None
    return None


def _tag_of(record: RecordType, note: Note, meter: Meter) -> str:
    """Returns the key that msgspec or pydantic requires of a union's member, or an empty string."""
    meter.spend(len(record.format.fields))
    named = (key for key, each in record.format.fields.items() if each.name == note.discriminator)
    return next(iter(record.format.tag), "") or next(named, "")


def is_unusable(value: Value, dialect: Dialect) -> bool:
    """A run can read these, but fails when it compares the number or sends the datetime."""
    if type(value) is datetime:
        return value.tzinfo is None and dialect not in LIBRARY
    return type(value) in (float, Decimal) and not Decimal(str(value)).is_finite()


def is_meant(value: Value, document: Document, meter: Meter) -> bool:
    """Whether Python code can use a value that `is_unusable` doubts, and its sender has not written it by mistake."""
    if type(value) is datetime and version.NAIVE_DATETIMES.is_in(meter.language):
        return type(bare(document)) is datetime or (type(document) is Tagged and document.name == CLASS)
    return type(value) is float and math.isinf(value) and version.INFINITE_FLOATS.is_in(meter.language)
