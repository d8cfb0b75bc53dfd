"""Truth, equality, identity, order and membership."""

import operator
from collections.abc import Callable, Hashable, Iterator, Sized
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from types import NoneType
from typing import Final, TypeAlias

from konik.statemachine import version
from konik.statemachine.programs.errors import raised, type_error, unsupported, value_error
from konik.statemachine.programs.meter import SCAN_PER_UNIT, Meter
from konik.statemachine.programs.objects import HeapObject, Value
from konik.statemachine.programs.search_index import SearchIndex
from konik.statemachine.programs.values import members, paths
from konik.statemachine.programs.values.classes import EnumClass, EnumMember, UserClass
from konik.statemachine.programs.values.decimals import in_context
from konik.statemachine.programs.values.iteration import each, is_iterable, items_of, length
from konik.statemachine.programs.values.kinds import (
    BuiltInClass,
    List,
    Record,
    Sequence,
    TableFunction,
    Tuple,
    Uuid,
    Zone,
    mismatch,
    plain,
    require_open,
    type_name,
)
from konik.statemachine.programs.values.mappings import GAP, AnySet, Counter, Dict, DictView, FrozenSet, HashTable, Set

Comparison: TypeAlias = Callable[[Meter, Value, Value], bool]

NUMBERS: Final = frozenset((bool, int, float, Decimal))
REALS: Final = frozenset((int, float))
_SMALL: Final = frozenset((NoneType, bool, int, float, date, timedelta, timezone, Uuid, BuiltInClass))
_HOST_TRUTH: Final = frozenset((NoneType, bool, int, float, str, bytes, range, Decimal, timedelta))
_ORDERS: Final = {"<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}

_INDEXED_ITEMS_MIN: Final = 8
_INDEXED_PARTS_MAX: Final = 3
_INDEXED_TEXT_MAX: Final = 256


def truth(value: Value) -> bool:
    """Implements `bool(value)`."""
    kind = type(value)
    if kind in _HOST_TRUTH:
        return bool(value)
    if isinstance(value, (Sequence, HashTable)):
        return len(value) > 0
    if kind is Record or kind is EnumMember:
        value.cls.refuse("__bool__", "__len__")
        if kind is EnumMember:
            # A member of a plain Enum is always true. A flag, or a member of a str or int enum, follows its value.
            return bool(value.value) or not (value.cls.mixin or value.cls.flag)
        return bool(value.fields) or value.cls.library != "namedtuple"
    if paths.is_path(value):
        return True
    require_open(value)
    return kind is not DictView or len(value.table) > 0


def identical(meter: Meter, a: Value, b: Value) -> bool:
    """Implements `a is b`. Python does not define it for equal strings, numbers and dates."""
    kind = type(a)
    if kind is not type(b):
        return False
    if a is None or kind is bool or isinstance(a, (HeapObject, UserClass)):
        return a is b
    if kind is EnumMember:
        if a.value != b.value:
            return False
        for member in (a, b):
            members.require_known(member, "`is`")
        return a.cls is b.cls
    # NaN is unequal to itself, but two NaNs may still be one object.
    if not equal(meter, a, b) and not (_is_nan(a) and _is_nan(b)):
        return False
    if kind is TableFunction or (kind is Zone and version.ZONE_RULES.is_in(meter.language)):
        return True  # ZoneInfo gives one object for each key.
    # CPython keeps one object for each int from -5 to 256, and one for UTC.
    if kind is BuiltInClass or (kind is int and -5 <= a <= 256) or (kind is timezone and a.tzname(None) == "UTC"):
        return True
    raise unsupported(f"`is` between two equal {type_name(a)} values (use ==)")


def _is_nan(value: Value) -> bool:
    return type(value) in NUMBERS and value != value


def equal(meter: Meter, a: Value, b: Value) -> bool:
    """Implements `a == b`."""
    kind = type(a)
    if kind is type(b):
        if kind in _SMALL:
            return bool(a == b)
        if kind is str or kind is bytes:
            if len(a) > SCAN_PER_UNIT:
                meter.spend(min(len(a), len(b)) // SCAN_PER_UNIT)
            return bool(a == b)
    meter.spend(12)
    if kind in NUMBERS and type(b) in NUMBERS:
        _charge_conversion(meter, a, b)
        return bool(a == b)
    if isinstance(a, (Record, EnumMember)) or isinstance(b, (Record, EnumMember)):
        return _equal_instances(meter, a, b)
    if isinstance(a, Sequence):
        return kind is type(b) and len(a) == len(b) and _difference(meter, a.all(), b.all()) is None
    if isinstance(a, Dict) and isinstance(b, Dict):
        return _equal_dicts(meter, a, b)
    if is_set_like(a) and is_set_like(b):
        return length(meter, a) == length(meter, b) and is_subset(meter, a, b)
    if paths.is_path(a) and paths.is_path(b):
        return paths.parse_path(meter, a) == paths.parse_path(meter, b)
    if a is not None and b is not None:
        paths.require_open_or_path(a, b)
    if kind is not type(b):
        return False
    if kind is datetime:
        a, b = on_one_clock(a, b)
        return a == b and not meter.is_ambiguous(a) and not meter.is_ambiguous(b)  # Across zones, see PEP 495.
    return bool(a.key == b.key if kind is Zone else a == b)


def _charge_conversion(meter: Meter, a: Value, b: Value) -> None:
    """Comparing a Decimal with a float expands the float to as many as 767 digits."""
    if {type(a), type(b)} == {Decimal, float}:
        meter.spend(80)


def on_one_clock(a: datetime, b: datetime) -> tuple[datetime, datetime]:
    """Python compares and subtracts two datetimes of the same named zone by their wall clocks."""
    if isinstance(a.tzinfo, Zone) and isinstance(b.tzinfo, Zone) and a.tzinfo.key == b.tzinfo.key:
        return a.replace(tzinfo=None), b.replace(tzinfo=None)
    return a, b


def _equal_instances(meter: Meter, a: Value, b: Value) -> bool:
    for value in (a, b):
        if isinstance(value, (Record, EnumMember)) and value.cls.unsupported:
            value.cls.refuse("__eq__", "__ne__")
    if type(a) is type(b) and a.cls is b.cls:
        if type(a) is EnumMember:
            return bool(a.value == b.value)
        return _difference(meter, _compared(meter, a), _compared(meter, b)) is None if a.cls.eq else a is b
    plain_a, plain_b = plain(meter, a), plain(meter, b)
    if isinstance(plain_a, (Record, EnumMember)) or isinstance(plain_b, (Record, EnumMember)):
        paths.require_open_or_path(a, b)
        return False
    return equal(meter, plain_a, plain_b)


def _compared(meter: Meter, record: Record) -> list[Value]:
    meter.spend(4 + len(record.fields))
    record.refuse_extra()
    return [record.get(name) for name, field in record.cls.fields.items() if field.compare]


def same_item(meter: Meter, a: Value, b: Value) -> bool:
    """Compares as containers do, for which an object always equals itself."""
    meter.spend(3)
    if isinstance(a, HeapObject):
        return a is b or equal(meter, a, b)
    if equal(meter, a, b):
        return True
    if _is_nan(a) and _is_nan(b):
        raise unsupported("comparing NaN with NaN inside a collection")
    return False


def _difference(meter: Meter, a: list[Value], b: list[Value]) -> int | None:
    """Returns the first index at which two lists have different items."""
    meter.spend(2 + max(len(a), len(b)) // 16)
    meter.enter()
    found = None
    for index, (left, right) in enumerate(zip(a, b, strict=False)):
        if not same_item(meter, left, right):
            found = index
            break
    meter.leave()
    return found


def _equal_dicts(meter: Meter, a: Dict, b: Dict) -> bool:
    if type(a) is Counter and type(b) is Counter:
        keys = a.keys(meter) + b.keys(meter)
        return _difference(meter, [a.get(meter, k, 0) for k in keys], [b.get(meter, k, 0) for k in keys]) is None
    if len(a) != len(b):
        return False
    pairs = a.pairs(meter)
    others = [b.get(meter, key) for key, _ in pairs]
    return not any(other is GAP for other in others) and _difference(meter, [v for _, v in pairs], others) is None


def is_set_like(value: Value) -> bool:
    return isinstance(value, AnySet) or (type(value) is DictView and value.part != "values")


def is_subset(meter: Meter, a: Value, b: Value) -> bool:
    meter.enter(8)
    found = all(contains(meter, b, key) for key in items_of(meter, a))
    meter.leave(8)
    return found


def deciding_pair(meter: Meter, a: Value, b: Value) -> tuple[Value, Value]:
    """Descends into two sequences or ordered records, and returns the two values whose order is theirs."""
    start = meter.stack
    while True:
        meter.spend(10)
        for value in (a, b):
            if type(value) is Record and value.cls.unsupported:
                value.cls.refuse("__lt__", "__le__", "__gt__", "__ge__")
        a, b = plain(meter, a), plain(meter, b)
        if isinstance(a, Sequence) and type(a) is type(b):
            left, right = a.all(), b.all()
        elif type(a) is Record and type(b) is Record and a.cls is b.cls and a.cls.order:
            left, right = _compared(meter, a), _compared(meter, b)
        else:
            meter.stack = start
            return a, b
        meter.enter()
        index = _difference(meter, left, right)
        a, b = (len(left), len(right)) if index is None else (left[index], right[index])


def ordered(meter: Meter, symbol: str, a: Value, b: Value) -> bool:
    """Implements `<`, `<=`, `>` and `>=`."""
    compare = _ORDERS[symbol]
    if type(a) is type(b) and (type(a) is int or type(a) is float):
        return bool(compare(a, b))
    a, b = deciding_pair(meter, a, b)
    kind = type(a)
    if kind in NUMBERS and type(b) in NUMBERS:
        if Decimal not in (kind, type(b)):
            return bool(compare(a, b))
        # Unlike a float NaN, a NaN cannot be ordered against a Decimal: the default context traps that.
        if meter.decimal_context is None and (_is_nan(a) or _is_nan(b)):
            raise raised("InvalidOperation", "[<class 'decimal.InvalidOperation'>]")
        _charge_conversion(meter, a, b)
        return bool(in_context(meter, compare, a, b))
    if kind is type(b) and kind in (str, bytes):
        meter.spend(min(len(a), len(b)) // SCAN_PER_UNIT)
        return bool(compare(a, b))
    if kind is type(b) and kind in (datetime, time):
        if (a.utcoffset() is None) != (b.utcoffset() is None):
            raise type_error(f"can't compare offset-naive and offset-aware {kind.__name__}s")
        meter.spend(8)
        return bool(compare(*on_one_clock(a, b)) if kind is datetime else compare(a, b))
    if kind is type(b) and kind in (date, timedelta, Uuid):
        return bool(compare(a, b))
    if paths.is_path(a) and paths.is_path(b):
        return bool(compare(paths.text_of(meter, a).split("/"), paths.text_of(meter, b).split("/")))
    if is_set_like(a) and is_set_like(b):
        smaller, larger = (a, b) if symbol[0] == "<" else (b, a)
        return compare(length(meter, a), length(meter, b)) and is_subset(meter, smaller, larger)
    if kind is Counter and type(b) is Counter:
        raise unsupported(f"'{symbol}' between Counters")
    if {kind, type(b)} == {date, datetime}:
        raise type_error("can't compare datetime.datetime to datetime.date")
    raise mismatch(f"'{symbol}' not supported between instances of '{type_name(a)}' and '{type_name(b)}'", a, b)


def search_cost(haystack: Sized, needle: Sized) -> int:
    """Returns the fuel for a substring search, which is quadratic in the worst case."""
    return 2 + len(haystack) // SCAN_PER_UNIT + max(len(haystack) - len(needle) + 1, 0) * len(needle) // 128


def as_key(meter: Meter, table: HashTable, key: Value) -> Value:
    """A set looks up another set as a frozenset."""
    return FrozenSet(meter, key.keys(meter)) if type(key) is Set and isinstance(table, AnySet) else key


def contains(meter: Meter, container: Value, item: Value) -> bool:
    """Implements `item in container`."""
    meter.spend(4)
    if isinstance(container, HashTable):
        return container.has(meter, as_key(meter, container, item))
    if is_indexable(meter, container, item):
        return any(matches(meter, container, item, item_cost=2))
    if type(container) is DictView and container.part != "values":
        return _view_contains(meter, container, item)
    if type(container) is EnumMember and container.cls.flag:
        if type(item) is not EnumMember or item.cls is not container.cls:
            raise mismatch(f"unsupported operand type(s) for 'in': '{type_name(item)}' and '{container.cls.name}'")
        return bool(item.value & container.value == item.value)
    if type(container) is EnumClass:
        if type(item) is EnumMember and item.cls is container:
            return True
        if container.flag:
            raise unsupported("`in` between a value and a flag class")
        return find_member(meter, container, item) is not None
    container = plain(meter, container)
    if isinstance(container, (str, bytes)):
        return _text_contains(meter, container, plain(meter, item))
    if type(container) is range and type(item) is int:
        return item in container
    if not is_iterable(meter, container):
        raise mismatch(f"argument of type '{type_name(container)}' is not iterable", container)
    return any(same_item(meter, candidate, item) for candidate in each(meter, container))


def _token(value: Value) -> Hashable:
    """Returns a value's key in a `SearchIndex`, or None. Numbers become strings, whose hashes nobody can predict."""
    kind = type(value)
    if kind is int or kind is Uuid:
        return hex(value if kind is int else value.number)
    return value if kind is date or (kind is str and len(value) <= _INDEXED_TEXT_MAX) else None


def _tuple_token(value: Tuple) -> Hashable:
    """Returns None for a tuple that is not loaded yet, because loading costs fuel."""
    if value.packed is not None and value.packed.content is None:
        return None
    parts = value.items if isinstance(value.items, list) else value.items.pages.get(0)
    if parts is None or len(parts) > _INDEXED_PARTS_MAX:
        return None
    tokens = (*map(_token, parts), *map(type, parts))
    return None if None in tokens else tokens


def is_indexable(meter: Meter, container: Value, item: Value) -> bool:
    if not version.LOWER_FUEL.is_in(meter.language) or (type(item) is not Tuple and _token(item) is None):
        return False
    if type(container) is DictView and container.part == "values":  # The dict must have no gaps.
        return len(container.table.entries) // 2 == len(container.table) >= _INDEXED_ITEMS_MIN
    return type(container) in (List, Tuple) and len(container.items) >= _INDEXED_ITEMS_MIN


def matches(meter: Meter, container: Value, item: Value, item_cost: int = 0) -> Iterator[tuple[int, int]]:
    """Yields the occurrences of an item that `is_indexable`, in groups: the first position and the size of each.

    It indexes only the items that a plain search would compare, so it never loads more pages or costs more fuel.
    """
    owner, stride = (container.table, 2) if type(container) is DictView else (container, 1)
    items, kind = owner.content(), type(item)
    index = meter.search_indexes.get(owner)
    if index is None or index.kind is not kind:
        index = meter.search_indexes[owner] = SearchIndex(kind)
    token_of: Callable[[Value], Hashable] = _tuple_token if kind is Tuple else _token
    cost = 15 if kind is Tuple else 3  # The least that `same_item` charges for two different objects.
    wanted, position, size = token_of(item), 0, len(items) // stride
    while position < size:
        covered = len(index.tokens)
        if position < covered and wanted is not None:
            meter.spend(3 + item_cost)
            if found := index.find(wanted):
                yield found
            position = covered
            continue
        candidate = items[stride * (position + 1) - 1]
        is_next = position == covered and type(candidate) is kind
        token = None
        if is_next and wanted is not None:
            token = wanted if candidate is item else token_of(candidate)
        if token is not None:
            meter.spend(item_cost + (3 if candidate is item else cost))
            index.add(token)
            is_match = token == wanted
        else:
            meter.spend(item_cost)
            is_match = same_item(meter, candidate, item)
            # Comparing two tuples has loaded them. After a match, the index would count this item a second time.
            if position == 0 and wanted is None and not is_match:
                wanted = token_of(item)
            if is_next and wanted is not None and (token := token_of(candidate)) is not None:
                index.add(token)
        if is_match:
            yield position, 1
        position += 1


def find_member(meter: Meter, cls: EnumClass, value: Value) -> EnumMember | None:
    if type(value) is EnumMember and value.cls is cls:
        return value
    require_open(value)
    value = plain(meter, value)
    meter.spend(8 + (len(value) // SCAN_PER_UNIT if type(value) is str else 0))
    if type(value) is Decimal:
        return next((member for member in cls.by_value.values() if equal(meter, member.value, value)), None)
    return cls.find(value)


def _view_contains(meter: Meter, view: DictView, item: Value) -> bool:
    if view.part == "keys":
        return view.table.has(meter, item)
    pair = plain(meter, item)
    if type(pair) is not Tuple or len(pair) != 2:
        return False
    value = view.table.get(meter, pair.items[0])
    return value is not GAP and same_item(meter, value, pair.items[1])


def _text_contains(meter: Meter, text: Value, item: Value) -> bool:
    if type(text) is bytes and isinstance(item, int):
        if not 0 <= item < 256:
            raise value_error("byte must be in range(0, 256)")
        item = bytes([item])
    if type(item) is not type(text):
        if type(text) is bytes:
            raise mismatch(f"a bytes-like object is required, not '{type_name(item)}'", item)
        raise mismatch(f"'in <string>' requires string as left operand, not {type_name(item)}", item)
    meter.spend(search_cost(text, item))
    return item in text


def _order(symbol: str) -> Comparison:
    return lambda meter, a, b: ordered(meter, symbol, a, b)


COMPARISONS: Final[dict[str, Comparison]] = {
    "==": equal,
    "!=": lambda meter, a, b: not equal(meter, a, b),
    "is": identical,
    "is not": lambda meter, a, b: not identical(meter, a, b),
    "in": lambda meter, a, b: contains(meter, b, a),
    "not in": lambda meter, a, b: not contains(meter, b, a),
    **{symbol: _order(symbol) for symbol in _ORDERS},
}
