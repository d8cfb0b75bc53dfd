"""Finds JSON that pydantic or msgspec may read in another way than the codec does.

The codec knows the usual spelling of each type, such as `2030-12-31` for a date, and what no library would take, such
as a list for a date. Everything between those is a doubt, on which the library decides: Unix seconds for a date, a
number in a string, or an object that could be one of two models.

A command asks for a verdict because of a doubt, so a change of these rules needs a new version of the state machine.
"""

import re
from collections.abc import Iterable, Iterator
from typing import Final

from konik.statemachine.programs.codec import scalars, verdicts
from konik.statemachine.programs.codec.choices import BackReference, EnumType, LiteralType, UnionType
from konik.statemachine.programs.codec.containers import ArrayType, DictType, FixedTupleType, TypedDictType
from konik.statemachine.programs.codec.messages import Document
from konik.statemachine.programs.codec.models import CheckedType
from konik.statemachine.programs.codec.records import CLASS_KEY, RecordType
from konik.statemachine.programs.codec.screens import tags_of
from konik.statemachine.programs.codec.untyped import AnyType, OpaqueType
from konik.statemachine.programs.codec.wire_type import WireType
from konik.statemachine.programs.meter import TEXT_PER_UNIT, Meter

_LIBRARIES: Final = ("pydantic", "msgspec")
_PART_COST: Final = 3

_DATE: Final = r"\d{4}-\d\d-\d\d"
_TIME: Final = r"\d\d:\d\d:\d\d(\.\d{1,6})?"
_USUAL_STRINGS: Final[dict[type, re.Pattern[str]]] = {
    kind: re.compile(pattern, re.ASCII)
    for kind, pattern in {
        scalars.DecimalType: r"-?\d+(\.\d+)?",
        scalars.UuidType: r"[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}",
        scalars.DateType: _DATE,
        scalars.TimeType: _TIME,
        scalars.DatetimeType: rf"{_DATE}T{_TIME}(Z|[+-]\d\d:\d\d)?",
        scalars.TimedeltaType: r"P(?=.)(\d{1,5}D)?(T(?=.)(\d{1,5}H)?(\d{1,5}M)?(\d{1,7}(\.\d{1,6})?S)?)?",
    }.items()
}
_USUAL_CLASSES: Final[dict[type[WireType], tuple[type, ...]]] = {
    scalars.StrType: (str,),
    scalars.BoolType: (bool,),
    scalars.IntType: (int,),
    scalars.FloatType: (int, float),
    scalars.DecimalType: (int, float),
}
_MAY_CONVERT: Final = re.compile(r"[0-9]|[^ -~]|inf|nan|[-a-f]{32}", re.IGNORECASE)
"""Finds a string that could be another spelling of a number, a time or a UUID."""
_BOOLEAN_CHARACTERS_MAX: Final = len("false")
_INTEGER: Final = re.compile(r"0|-?[1-9][0-9]*")

_Part = tuple[WireType, Document, bool]
"""A type, its document, and whether a library reads it."""


class _Doubt(Exception):
    pass


class _Misspelt(Exception):
    pass


def has_doubt(of: WireType, document: Document, meter: Meter) -> bool:
    """Raises LimitExceeded. There is no doubt about a value with a misspelt key, which Konik refuses by itself."""
    pending: list[_Part] = [(of, document, False)]
    found = False
    while pending:
        try:
            pending += _inside(*pending.pop(), meter)
        except _Doubt:
            found = True
        except _Misspelt:
            return False
    return found


def _inside(of: WireType, document: Document, is_owned: bool, meter: Meter) -> Iterable[_Part]:
    meter.spend(_PART_COST)
    match of:
        case CheckedType(inner=inner) | BackReference(target=inner):
            return [(inner, document, is_owned)]
        case UnionType():
            return [(member, document, is_owned) for member in _members(of, document, is_owned, meter)]
        case RecordType():
            return list(_fields(of, document, is_owned or of.cls.library in _LIBRARIES, meter))
        case ArrayType() | DictType() if document is None and is_owned:
            raise _Doubt  # The cluster takes Go's null for an empty collection.
        case ArrayType() if type(document) is list:
            return _unusual(of.item, document, is_owned, meter)
        case FixedTupleType() if type(document) is list:
            return [(item, part, is_owned) for item, part in zip(of.items, document, strict=False)]
        case DictType() if type(document) is dict:
            return _entries(of, document, is_owned, meter)
        case scalars.ScalarType() if is_owned and _is_doubtful_scalar(of, document, meter):
            raise _Doubt
        case EnumType() | LiteralType() if is_owned and _is_doubtful_choice(of, document, meter):
            raise _Doubt
    return ()


def _unusual(of: WireType, documents: Iterable[Document], is_owned: bool, meter: Meter) -> list[_Part]:
    """Leaves out the plain scalars, which are most of a large value."""
    usual = _USUAL_CLASSES.get(type(of), ())
    parts = [(of, document, is_owned) for document in documents if type(document) not in usual]
    meter.spend(len(parts))
    return parts


def _fields(of: RecordType, document: Document, is_owned: bool, meter: Meter) -> Iterator[_Part]:
    fields = of.format.fields
    if of.format.is_root:
        document = dict.fromkeys(fields, document)
    elif of.cls.library == "namedtuple" and type(document) is list:
        document = dict(zip(fields, document, strict=False))
    elif is_owned and (of.cls.library == "namedtuple" or type(document) is list):
        raise _Doubt
    if type(document) is not dict or CLASS_KEY in document:
        return
    meter.spend(len(fields))
    if not fields.keys() <= document.keys() and verdicts.misspelt_keys(of, document, meter):
        raise _Misspelt
    for key, field in fields.items():
        declared = of.types.get(field.name, field.type)
        if is_owned and key != field.name and key in document and field.name in document and field.name not in fields:
            raise _Doubt  # For a library, the field's name is an unknown key then.
        if (given := key if key in document else field.name) in document:
            if type(document[given]) not in _USUAL_CLASSES.get(type(declared), ()):
                yield declared, document[given], is_owned
        elif is_owned and not field.has_default and _allows_none(declared):
            raise _Doubt  # The cluster takes a key that Java has left out for None.
        elif is_owned and not field.has_default and isinstance(declared, OpaqueType):
            raise _Doubt  # It may have a default that only its library can make.


def _entries(of: DictType, document: dict[str, Document], is_owned: bool, meter: Meter) -> list[_Part]:
    meter.spend(len(document))
    if isinstance(of, TypedDictType):
        if is_owned and any(key not in document and _allows_none(of.item_type(key)) for key in of.required):
            raise _Doubt
        if is_owned and not document.keys() <= of.fields.keys():
            raise _Doubt  # A library drops the unknown keys of a TypedDict.
        return [(of.item_type(key), item, is_owned) for key, item in document.items()]
    keys = (key for key in document if not (type(of.key) is scalars.IntType and _INTEGER.fullmatch(key)))
    return _unusual(of.key, keys, is_owned, meter) + _unusual(of.item, document.values(), is_owned, meter)


def _allows_none(of: WireType) -> bool:
    while isinstance(of, CheckedType):
        of = of.inner
    return isinstance(of, AnyType | scalars.NullType) or (isinstance(of, UnionType) and of.is_optional)


def _members(of: UnionType, document: Document, is_owned: bool, meter: Meter) -> list[WireType]:
    """Returns the member that reads the document, if it has parts to look at. Each library has its way to choose."""
    meter.spend(len(of.members))
    if document is None:
        return []
    if len(of.members) == 1:
        return of.members
    if type(document) is dict and all(isinstance(member, RecordType) for member in of.members):
        tags = [(member, tags_of(member, meter)) for member in of.members if isinstance(member, RecordType)]
        if all(known and known.keys() <= document.keys() for _, known in tags):
            named = [member for member, known in tags if all(document[key] in known[key] for key in known)]
            if len(named) <= 1:
                return [*named]
    is_plain = all(type(member) in _USUAL_CLASSES and type(member) is not scalars.DecimalType for member in of.members)
    if is_plain and any(type(document) is _USUAL_CLASSES[type(member)][-1] for member in of.members):
        return []
    if is_owned or (type(document) in (dict, list) and any(map(_may_lead_to_library, of.members))):
        raise _Doubt
    return []


def _may_lead_to_library(of: WireType) -> bool:
    return not isinstance(of, scalars.ScalarType | EnumType | LiteralType)


def _is_doubtful_scalar(of: scalars.ScalarType, document: Document, meter: Meter) -> bool:
    kind = float if isinstance(document, float) else type(document)
    if kind in _USUAL_CLASSES.get(type(of), ()) or kind is list or document is None:
        return False
    if kind is dict:
        return any(key.startswith("$") for key in document)  # Only the codec reads `{"$float": "inf"}`.
    if type(of) is scalars.StrType:
        return False
    if kind is not str:
        return not (type(of) is scalars.IntType and kind is float and not document.is_integer())
    meter.spend(len(document) // TEXT_PER_UNIT)
    if (usual := _USUAL_STRINGS.get(type(of))) is not None and usual.fullmatch(document):
        return False
    if type(of) is scalars.BoolType:
        return len(document) <= _BOOLEAN_CHARACTERS_MAX
    return type(of) is scalars.BytesType or _MAY_CONVERT.search(document) is not None


def _is_doubtful_choice(of: EnumType | LiteralType, document: Document, meter: Meter) -> bool:
    choices = of.documents if isinstance(of, LiteralType) else [member.value for member in of.cls.by_value.values()]
    meter.spend(len(choices) // 4)
    if document is None or any(type(choice) is type(document) and choice == document for choice in choices):
        return False
    return not all(type(choice) is str for choice in choices)
