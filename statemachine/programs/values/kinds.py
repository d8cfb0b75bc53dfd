"""The values that programs compute with.

The host's own classes represent None, bool, int, float, str, bytes, range, Decimal, date, time, datetime, timedelta and
timezone. Integers and Decimals pass through `checked_int` and `checked_decimal`, and new strings are charged with
`Meter.spend_text`. Dicts and sets are in `mappings.py`, enum members in `classes.py`, iterators in `iteration.py` and
exceptions in `programs/errors.py`. All other classes are here. Constructors charge the meter.
"""

import decimal
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import date, datetime, time, timedelta, timezone, tzinfo
from decimal import Decimal
from types import NoneType
from typing import ClassVar, Final, override

from konik.statemachine import version
from konik.statemachine.programs.errors import Error, Raised, type_error, unsupported
from konik.statemachine.programs.meter import (
    DECIMAL_DIGITS_MAX,
    DECIMAL_EXPONENT_MAX,
    INT_BITS_MAX,
    ITEM_COST,
    OBJECT_COST,
    TEXT_PER_UNIT,
    LimitExceeded,
    Meter,
)
from konik.statemachine.programs.objects import HeapObject, Reference, Value, loaded
from konik.statemachine.programs.values.classes import PLAIN, EnumClass, EnumMember, RecordClass, UserClass
from konik.statemachine.programs.values.packed import Packable
from konik.statemachine.programs.values.pages import PagedList

DECIMAL_CONTEXT: Final = decimal.Context(
    prec=28,
    rounding=decimal.ROUND_HALF_EVEN,
    Emin=-999_999,
    Emax=999_999,
    capitals=1,
    clamp=0,
    flags=[],
    traps=[decimal.InvalidOperation, decimal.DivisionByZero, decimal.Overflow],
)
"""Python's default context. A session installs it, so that the host's context has no effect. See also `decimals.py`."""


@dataclass(slots=True, frozen=True, order=True)
class Uuid:
    number: int

    @override
    def __str__(self) -> str:
        digits = f"{self.number:032x}"
        return f"{digits[:8]}-{digits[8:12]}-{digits[12:16]}-{digits[16:20]}-{digits[20:]}"


@dataclass(frozen=True)
class Zone(tzinfo):
    """The named time zone of one datetime, with the offset that it had there.

    Replicas may have different time zone databases, so the zone's rules come from the module (`zones.py`).
    """

    key: str
    offset: timedelta | None
    """None for a zone without a datetime, unless its offset never changes."""

    @override
    def __repr__(self) -> str:
        return f"zoneinfo.ZoneInfo(key={self.key!r})"

    @override
    def utcoffset(self, moment: datetime | None) -> timedelta | None:
        return self.offset

    @override
    def dst(self, moment: datetime | None) -> None:
        return None

    @override
    def tzname(self, moment: datetime | None) -> str:
        raise unsupported(f"the abbreviation of the time zone {self.key}")


@dataclass(slots=True, frozen=True)
class BuiltInClass:
    """The value of `type(x)` for a built-in value or an exception."""

    name: str


@dataclass(slots=True, frozen=True)
class TableFunction:
    """A task or function that a program has taken from a table. The compiler has emitted the code for each call."""

    name: str


@dataclass(slots=True, frozen=True)
class Expired:
    """Replaces a value that could not be kept across a step. Every use of it is unsupported."""

    description: str


class Opaque(HeapObject):
    """A value that programs can only store and pass on, unless it is a path (`paths.py`). `text` is its JSON."""

    __slots__ = ("name", "text")

    def __init__(self, meter: Meter, name: str, text: str) -> None:
        meter.spend(OBJECT_COST + len(text) // TEXT_PER_UNIT)
        self.address = 0
        self.name = name
        self.text = text


class Sequence(Packable):
    """A list, tuple or deque. It takes ownership of the list that it is given."""

    __slots__ = ("items",)

    python_name: ClassVar[str]

    def __init__(self, meter: Meter, items: list[Value]) -> None:
        if len(items) > meter.capacity.items:
            meter.check_size(len(items))
        meter.spend(OBJECT_COST + ITEM_COST * len(items))
        self.address, self.packed = 0, None
        self.items: list[Value] | PagedList = items

    @override
    def content(self) -> list[Value] | PagedList:
        return self.items

    def __len__(self) -> int:
        return len(self.items)

    def all(self) -> list[Value]:
        """Returns all items, for reading only. Loading is charged; the caller charges its own pass over them."""
        items = self.items
        return items if isinstance(items, list) else items.all()


class MutableSequence(Sequence):
    __slots__ = ()

    def edit(self, meter: Meter) -> list[Value]:
        """Returns all items for changing in place. A stored list is then rewritten as a whole."""
        meter.drop_index(self)
        if not isinstance(self.items, list):
            meter.spend_items(len(self.items))
            self.items = self.items.all()
        return self.items


class List(MutableSequence):
    __slots__ = ()
    python_name = "list"


class Deque(MutableSequence):
    __slots__ = ("maxlen", "version")
    python_name = "collections.deque"

    def __init__(self, meter: Meter, items: list[Value], maxlen: int | None = None) -> None:
        super().__init__(meter, items)
        self.maxlen = maxlen
        self.version = 0
        """Counts the changes that an iterator notices. Replacing an item is none."""


class Tuple(Sequence):
    __slots__ = ()
    python_name = "tuple"


ALL_SET: Final = frozenset[str]()


class Record(Packable):
    """An instance of a dataclass, model or named tuple. `fields` has every field of the class, in the class's order."""

    __slots__ = ("cls", "extra", "fields", "unset")

    def __init__(
        self,
        meter: Meter,
        cls: RecordClass,
        fields: dict[str, Value],
        extra: Value = "",
        unset: frozenset[str] = ALL_SET,
    ) -> None:
        meter.spend(OBJECT_COST + ITEM_COST * len(fields))
        self.address, self.packed = 0, None
        self.cls = cls
        self.fields = fields
        """A value here may be a `Reference`. Read it with `get` or `all`."""
        self.extra = extra
        """The JSON text of fields that the class does not know, for the codec. Read it with `loaded`."""
        self.unset = unset
        """The fields that are not in pydantic's `model_fields_set`, or that a plain class has not yet assigned."""

    def mark_unset(self, names: Iterable[str], meter: Meter) -> None:
        is_model = self.cls.library == "pydantic" and not self.cls.entry.get("root")
        if self.cls.library == PLAIN or (is_model and version.UNSET_FIELDS.is_in(meter.language)):
            self.unset = self.unset.union(names)

    def has(self, name: str) -> bool:
        """Whether the instance itself has this attribute."""
        return name in self.fields and not (name in self.unset and self.cls.library == PLAIN)

    @override
    def content(self) -> dict[str, Value]:
        return self.fields

    def set(self, name: str, value: Value) -> None:
        self.fields[name] = value
        if name in self.unset:
            self.unset -= {name}
        self.packed = None

    def get(self, name: str) -> Value:
        value = self.fields[name]
        return value.load() if type(value) is Reference else value

    def refuse_extra(self) -> None:
        """Raises Unsupported if Python would see fields that the class does not declare."""
        if self.extra and self.cls.entry.get("keeps_extra"):
            raise unsupported(f"using the extra fields of a {self.cls.name}")

    def all(self) -> dict[str, Value]:
        return {name: loaded(value) for name, value in self.fields.items()}


def checked_int(number: int) -> int:
    if number.bit_length() > INT_BITS_MAX:
        raise integer_limit()
    return number


def integer_limit() -> LimitExceeded:
    return LimitExceeded(f"an integer exceeded the limit of {INT_BITS_MAX} bits")


def checked_decimal(number: Decimal) -> Decimal:
    if number.is_snan():
        raise unsupported("a signalling NaN")
    too_long = len(str(number)) > DECIMAL_DIGITS_MAX and len(number.as_tuple().digits) > DECIMAL_DIGITS_MAX
    if too_long or abs(number.adjusted()) > DECIMAL_EXPONENT_MAX:
        raise LimitExceeded(
            f"a Decimal exceeded the limit of {DECIMAL_DIGITS_MAX} digits or of exponents to ±{DECIMAL_EXPONENT_MAX}"
        )
    return number


def plain(meter: Meter, value: Value) -> Value:
    """Returns the built-in value that a str or int enum member or a named tuple also is, or else the value itself."""
    kind = type(value)
    if not ((kind is EnumMember and value.cls.mixin) or (kind is Record and value.cls.library == "namedtuple")):
        return value
    if value.cls.unsupported:
        is_tuple = kind is Record and value.cls.has_plain_items and version.TUPLES_WITH_OPERATORS.is_in(meter.language)
        if not is_tuple:
            value.cls.refuse_operators()
    return value.value if kind is EnumMember else Tuple(meter, list(value.all().values()))


def require_open(*values: Value) -> None:
    """Raises Unsupported for a value whose behaviour the evaluator does not know."""
    for value in values:
        if type(value) is Opaque:
            raise unsupported(f"computing with a {value.name} object")
        if type(value) is Expired:
            raise unsupported(f"using {value.description} after a step")


def mismatch(text: str, *operands: Value) -> Raised:
    """Makes the TypeError for operands that do not fit, or raises Unsupported if they might fit in Python."""
    require_open(*operands)
    for operand in operands:
        if isinstance(operand, Record | EnumMember):
            operand.cls.refuse_operators()
        if type(operand) is TableFunction:
            return unsupported("this operation on a function")
        if isinstance(operand, UserClass | BuiltInClass):
            return unsupported(f"this operation on the class {operand.name}")
    return type_error(text)


_TYPE_NAMES: Final[dict[type, str]] = {
    **{kind: kind.__name__ for kind in (NoneType, bool, int, float, str, bytes, range)},
    **{kind: f"datetime.{kind.__name__}" for kind in (date, time, datetime, timedelta, timezone)},
    Decimal: "decimal.Decimal",
    Uuid: "UUID",
    Zone: "zoneinfo.ZoneInfo",
    BuiltInClass: "type",
    TableFunction: "function",
    Expired: "object",
    EnumClass: "EnumType",
}


def type_name(value: Value) -> str:
    """Returns the name of the value's class as Python's error messages spell it."""
    if type(value) in _TYPE_NAMES:
        return _TYPE_NAMES[type(value)]
    if isinstance(value, Record | EnumMember):
        return value.cls.name
    if isinstance(value, Error):
        return value.classes[0]
    if isinstance(value, Opaque):
        return value.name
    return "type" if isinstance(value, UserClass) else str(value.python_name)
