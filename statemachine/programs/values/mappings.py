"""Dicts and sets. They keep insertion order and avoid the host's hashes of numbers, which can be made to collide."""

from collections.abc import Iterable
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from hashlib import blake2b
from typing import ClassVar, Final, override

from konik.statemachine import version
from konik.statemachine.programs.errors import type_error, unsupported
from konik.statemachine.programs.meter import ENTRY_COST, OBJECT_COST, Meter
from konik.statemachine.programs.objects import HeapObject, Value
from konik.statemachine.programs.values import paths
from konik.statemachine.programs.values.classes import EnumMember, UserClass
from konik.statemachine.programs.values.kinds import (
    BuiltInClass,
    MutableSequence,
    Opaque,
    Record,
    TableFunction,
    Tuple,
    Uuid,
    Zone,
    plain,
    type_name,
)
from konik.statemachine.programs.values.packed import Packable
from konik.statemachine.programs.values.pages import PagedIndex, PagedList

GAP: Final = Ellipsis
"""Takes the place of a removed key, and is the result of looking up a missing one."""

TOKEN_MAX: Final = 40
KEY_COST: Final = 4


class HashTable(Packable):
    """The hash table of a dict or set.

    `entries` holds keys and values alternately, in insertion order. `index` maps each key's token to its position.
    """

    __slots__ = ("entries", "first", "index", "version")

    python_name: ClassVar[str]

    def __init__(self, meter: Meter) -> None:
        meter.spend(OBJECT_COST + ENTRY_COST)
        self.address, self.packed = 0, None
        self.entries: list[Value] | PagedList = []
        self.index: dict[str, int] | PagedIndex = {}
        self.first = 0
        """There are only gaps before this position."""
        self.version = 0
        """Counts added and removed keys, so that iterators notice them."""

    def __len__(self) -> int:
        return len(self.index)

    @override
    def content(self) -> list[Value] | PagedList:
        return self.entries

    def has(self, meter: Meter, key: Value) -> bool:
        return self.index.get(key_token(meter, key)) is not None

    def get(self, meter: Meter, key: Value, default: Value = GAP) -> Value:
        position = self.index.get(key_token(meter, key))
        return default if position is None else self.entries[position + 1]

    def put(self, meter: Meter, key: Value, value: Value = None) -> None:
        token = key_token(meter, key)
        position = self.index.get(token)
        if position is not None:
            meter.drop_index(self)
            self.entries[position + 1] = value
            return
        size = len(self.index)
        if size >= meter.capacity.items:
            meter.check_size(size + 1)
        meter.spend(ENTRY_COST)
        # Closing the gaps is optional, so it waits for a session that can afford it.
        if len(self.entries) > 4 * size + 64 and meter.left > 4 * ENTRY_COST * size + 8 * len(self.entries):
            self._close_gaps(meter)
        self.index[token] = len(self.entries)
        self.entries.append(key)
        self.entries.append(value)
        self.version += 1

    def replace_key(self, meter: Meter, key: Value) -> None:
        """Puts the key in the place of an equal one, such as 1.0 for 1, if the table has one."""
        if (position := self.index.get(key_token(meter, key))) is not None:
            self.entries[position] = key

    def remove(self, meter: Meter, key: Value) -> Value:
        """Removes a key and returns its value, or GAP if it is missing."""
        token = key_token(meter, key)
        position = self.index.get(token)
        if position is None:
            return GAP
        meter.spend(6)
        value = self.entries[position + 1]
        meter.drop_index(self)
        del self.index[token]
        self.entries[position], self.entries[position + 1] = GAP, None
        self.version += 1
        return value

    def first_position(self, meter: Meter) -> int:
        while self.first < len(self.entries) and self.entries[self.first] is GAP:
            meter.spend(2)
            self.first += 2
        return self.first

    def last_key(self, meter: Meter) -> Value:
        """Returns the newest key of a table that is not empty."""
        while (key := self.entries[len(self.entries) - 2]) is GAP:
            meter.spend(4)
            del self.entries[len(self.entries) - 1]
            del self.entries[len(self.entries) - 1]
        return key

    def clear(self, meter: Meter) -> None:
        meter.spend(4 * len(self.entries))
        meter.drop_index(self)
        self.version += len(self.index)
        self.entries, self.index, self.first = [], {}, 0

    def pairs(self, meter: Meter) -> list[tuple[Value, Value]]:
        meter.spend(4 + len(self.entries))
        entries = self.entries if isinstance(self.entries, list) else self.entries.all()
        return [(entries[at], entries[at + 1]) for at in range(0, len(entries), 2) if entries[at] is not GAP]

    def keys(self, meter: Meter) -> list[Value]:
        meter.spend(4 + len(self.entries) // 2)
        entries = self.entries
        if isinstance(entries, list):
            return [key for key in entries[::2] if key is not GAP]
        return [key for position in range(self.first, len(entries), 2) if (key := entries[position]) is not GAP]

    def _close_gaps(self, meter: Meter) -> None:
        pairs = self.pairs(meter)
        meter.spend(ENTRY_COST * len(pairs))
        index = {key_token(meter, key): 2 * number for number, (key, _) in enumerate(pairs)}
        self.entries, self.index, self.first = [each for pair in pairs for each in pair], index, 0


class Dict(HashTable):
    __slots__ = ()
    python_name = "dict"

    def __init__(self, meter: Meter, pairs: Iterable[tuple[Value, Value]] = ()) -> None:
        super().__init__(meter)
        for key, value in pairs:
            self.put(meter, key, value)


class FrozenDict(Dict):
    """It shares a dict's code for reading. In Python it is no subclass of dict."""

    __slots__ = ()
    python_name = "frozendict"


class Counter(Dict):
    __slots__ = ()
    python_name = "Counter"


class DefaultDict(Dict):
    __slots__ = ("factory",)
    python_name = "collections.defaultdict"

    def __init__(self, meter: Meter, factory: Value, pairs: Iterable[tuple[Value, Value]] = ()) -> None:
        super().__init__(meter, pairs)
        self.factory = factory
        """A lambda, the JSON of a lambda's body that reads no names, or None."""


class DictView(HeapObject):
    """The result of a dict's `keys()`, `values()` or `items()`. `part` is the name of that method."""

    __slots__ = ("part", "table")

    def __init__(self, meter: Meter, table: Dict, part: str) -> None:
        meter.spend(OBJECT_COST)
        self.address = 0
        self.table = table
        self.part = part

    @property
    def python_name(self) -> str:
        return f"dict_{self.part}"


class AnySet(HashTable):
    __slots__ = ()

    def __init__(self, meter: Meter, keys: Iterable[Value] = ()) -> None:
        super().__init__(meter)
        for key in keys:
            self.put(meter, key)


class Set(AnySet):
    __slots__ = ()
    python_name = "set"


class FrozenSet(AnySet):
    __slots__ = ()
    python_name = "frozenset"


def is_own_token(key: Value) -> bool:
    """Returns whether `key_token` is sure to give the key itself, for KEY_COST."""
    return type(key) is str and len(key) <= TOKEN_MAX and key.isascii() and key.isprintable()


def key_token(meter: Meter, key: Value) -> str:
    """Returns a short string that two keys share exactly if they are equal. Raises TypeError for an unhashable key."""
    meter.spend(KEY_COST)
    if type(key) is EnumMember or type(key) is Record:
        key.cls.refuse("__eq__", "__hash__")
        if type(key) is EnumMember and key.cls.mixin:
            key = key.value
    # A short string is its own token. All other tokens start with DEL, so such a string must not.
    if type(key) is str and len(key) <= TOKEN_MAX and not key.startswith("\x7f"):
        return key
    token = f"\x7fn{key}" if type(key) is int else "\x7f" + _describe(meter, key)
    if len(token) <= TOKEN_MAX:
        return token
    meter.spend(10 + len(token) // (32 if token.isascii() else 8))
    return "\x7f#" + blake2b(token.encode(errors="surrogatepass"), digest_size=16).hexdigest()


def _describe(meter: Meter, key: Value) -> str:
    """Describes a key by a letter for its family of mutually comparable classes, and its canonical value."""
    meter.spend(10)
    kind = type(key)
    if key is None:
        return "-"
    if kind is str:
        return f"s{key}"
    if kind is bytes:
        return f"b{key.decode('latin-1')}"
    if kind in (int, bool, float, Decimal):
        return "n" + _describe_number(meter, key)
    if kind is EnumMember:
        return "e" + _joined([key.cls.id, key_token(meter, key.value)])
    if kind is Tuple:
        return "(" + _joined(_tokens(meter, key.all()))
    if kind is FrozenSet:
        return "{" + _joined(sorted(_tokens(meter, key.keys(meter))))
    if kind is FrozenDict:
        return "p" + _joined(sorted(_joined(_tokens(meter, list(pair))) for pair in key.pairs(meter)))
    if kind is Record and key.cls.frozen:
        meter.has_hashed_records = True
    if kind is Record and key.cls.library == "namedtuple":
        return _describe(meter, plain(meter, key))
    if kind is Record and key.cls.eq and key.cls.frozen:
        compared = [key.get(name) for name, field in key.cls.fields.items() if field.compare]
        return "r" + _joined([key.cls.id, *_tokens(meter, compared)])
    if kind in (date, datetime, time, timedelta, timezone):
        return _describe_time(meter, key)
    if kind is Zone and version.ZONE_RULES.is_in(meter.language):
        return f"Z{key.key}"
    if kind is TableFunction:
        return f"f{key.name}"
    if paths.is_path(key):
        return f"/{paths.text_of(meter, key)}"
    if kind is Uuid:
        return f"u{key.number:x}"
    if kind is range:
        return "g" + _joined(_tokens(meter, [*key[:2], *key[-1:]]))
    if kind is BuiltInClass or isinstance(key, UserClass):
        return f"y{key.name}" if kind is BuiltInClass else f"c{key.id}"
    # As in Python, a class with `__eq__` is unhashable unless it is frozen, and so are the views of keys and items.
    if (
        isinstance(key, (MutableSequence, HashTable))
        or (kind is Record and key.cls.eq)
        or (kind is DictView and key.part != "values")
    ):
        raise type_error(f"unhashable type: '{type_name(key)}'")
    if isinstance(key, HeapObject) and type(key) is not Opaque:
        return f"i{meter.identity(key)}"
    raise unsupported(f"using a {type_name(key)} object as a key")


def _tokens(meter: Meter, keys: list[Value]) -> list[str]:
    meter.enter()
    tokens = [key_token(meter, key) for key in keys]
    meter.leave()
    return tokens


def _joined(tokens: list[str]) -> str:
    return "".join([f"{len(token)}:{token}" for token in tokens])


def _describe_number(meter: Meter, number: int | float | Decimal) -> str:
    if number != number:
        raise unsupported("using NaN as a key")
    try:
        numerator, denominator = number.as_integer_ratio()
    except OverflowError:
        return "inf" if number > 0 else "-inf"
    meter.spend(10 + (numerator.bit_length() + denominator.bit_length()) // 8)
    return str(numerator) if denominator == 1 else f"{numerator}/{denominator}"


def _describe_time(meter: Meter, key: date | time | timedelta | timezone) -> str:
    meter.spend(20)
    if isinstance(key, timezone):
        return f"z{key.utcoffset(None)}"
    if isinstance(key, timedelta):
        return f"l{key}"
    if not isinstance(key, (datetime, time)):
        return f"d{key.toordinal()}"
    if isinstance(key, datetime) and isinstance(key.tzinfo, Zone):
        is_ambiguous = meter.is_ambiguous(key)
        if is_ambiguous:  # It equals only the same wall clock in its own zone.
            return f"w{key.replace(tzinfo=None)} {key.tzinfo.key}"
        # Without rules the instant is the key. An arriving dict must not fail because a tag has set a fold.
        if is_ambiguous is None and key.fold and not version.TAGGED_VALUES.is_in(meter.language):
            raise unsupported("using an ambiguous local time as a key")
    days = key.toordinal() if isinstance(key, datetime) else 0
    span = timedelta(days, key.hour * 3600 + key.minute * 60 + key.second, key.microsecond)
    offset = key.utcoffset()
    return f"{'m' if days else 't'}{'naive' if offset is None else ''}{span - (offset or timedelta())}"
