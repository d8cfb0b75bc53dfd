"""A stable sort whose cost does not depend on the host's algorithm."""

from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from itertools import groupby

from konik.statemachine import version
from konik.statemachine.programs.errors import unsupported
from konik.statemachine.programs.meter import SCAN_PER_UNIT, Meter
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.operations.comparison import NUMBERS, deciding_pair, is_set_like, ordered
from konik.statemachine.programs.values.classes import EnumMember
from konik.statemachine.programs.values.kinds import Tuple, Uuid
from konik.statemachine.yielding import paced, sort_by


def sort(meter: Meter, items: list[Value], keys: list[Value], reverse: bool) -> list[Value]:
    """Returns the items in the order of their keys."""
    meter.spend(10 + 3 * len(items))
    if len(items) < 2:
        return items
    if columns := _host_columns(meter, keys):
        positions = _host_sort(columns, reverse)
    elif columns := _first_columns(meter, keys):
        ties = groupby(paced(_host_sort(columns, reverse)), lambda position: [column[position] for column in columns])
        positions = [position for _, tied in ties for position in _merge_sort(meter, list(tied), keys, reverse)]
    else:
        positions = _merge_sort(meter, list(range(len(items))), keys, reverse)
    return [items[position] for position in positions]


def _host_sort(columns: list[list[Value]], reverse: bool) -> list[int]:
    positions = list(range(len(columns[0])))
    for column in reversed(columns):  # Each pass is stable, so the first column decides first.
        sort_by(positions, column, reverse)
    return positions


def _host_columns(meter: Meter, keys: list[Value]) -> list[list[Value]]:
    """Splits the keys into columns that the host can sort, and charges for that. Returns none if it cannot."""
    meter.spend(len(keys))
    kinds = set(map(type, keys))
    if kinds == {Tuple}:
        return _tuple_columns(meter, keys)
    # Mixing floats with Decimals costs a conversion for each comparison, so that takes the metered path.
    if kinds <= {bool, int, float} or kinds <= {bool, int, Decimal}:
        if any(key != key for key in keys):
            return []
        comparing = len(keys) * (2 if Decimal in kinds else 1)
    elif kinds in ({str}, {bytes}):
        comparing = len(keys) + sum(map(len, keys)) // SCAN_PER_UNIT
    # The host compares datetimes as programs do only if they have fixed offsets. See `on_one_clock`.
    elif kinds in ({date}, {timedelta}) or (kinds == {datetime} and all(type(key.tzinfo) is timezone for key in keys)):
        comparing = len(keys) * 2
    else:
        return _converted_columns(meter, keys, kinds)
    if kinds in ({Decimal}, {date}, {timedelta}) and version.LOWER_FUEL.is_in(meter.language):
        comparing = len(keys)
    meter.spend(comparing * len(keys).bit_length())
    return [keys]


def _converted_columns(meter: Meter, keys: list[Value], kinds: set[type]) -> list[list[Value]]:
    """Like `_host_columns`, for the keys that have the order of simpler values."""
    if not version.PROPORTIONAL_FUEL.is_in(meter.language):
        return []
    meter.spend(2 * len(keys))
    if kinds == {Uuid}:
        return _host_columns(meter, [key.number for key in keys])
    if kinds == {EnumMember} and all(key.cls.mixin and not key.cls.unsupported for key in keys):
        return _host_columns(meter, [key.value for key in keys])
    if kinds == {datetime} and all(key.tzinfo is None for key in keys):
        return _host_columns(meter, [key - keys[0] for key in keys])
    return []


def _first_columns(meter: Meter, keys: list[Value]) -> list[list[Value]]:
    """Like `_host_columns`, for the first items of tuples. They often decide alone, as in `sorted(groups.items())`."""
    if not version.PROPORTIONAL_FUEL.is_in(meter.language):
        return []
    meter.spend(8 * len(keys))
    if not all(type(key) is Tuple and len(key) for key in paced(keys)):
        return []
    return _host_columns(meter, [key.items[0] for key in paced(keys)])


def _tuple_columns(meter: Meter, keys: list[Tuple]) -> list[list[Value]]:
    width = len(keys[0])
    if width == 0 or any(len(key.items) != width for key in keys):
        return []
    meter.spend(len(keys) * (width + 2))
    meter.enter()
    parts = [_host_columns(meter, list(part)) for part in zip(*[key.all() for key in paced(keys)], strict=True)]
    meter.leave()
    return [column for part in parts for column in part] if all(parts) else []


def _merge_sort(meter: Meter, positions: list[int], keys: list[Value], reverse: bool) -> list[int]:
    runs = [[position] for position in paced(positions[::-1] if reverse else positions)]
    while len(runs) > 1:
        pairs = [_merge(meter, runs[index], runs[index + 1], keys) for index in range(0, len(runs) - 1, 2)]
        runs = pairs + runs[2 * len(pairs) :]
    return runs[0][::-1] if reverse else runs[0]


def _merge(meter: Meter, left: list[int], right: list[int], keys: list[Value]) -> list[int]:
    merged, taken = [], 0
    for position in right:
        while taken < len(left) and not _less(meter, keys[position], keys[left[taken]]):
            merged.append(left[taken])
            taken += 1
        merged.append(position)
    return merged + left[taken:]


def _less(meter: Meter, a: Value, b: Value) -> bool:
    a, b = deciding_pair(meter, a, b)
    less = ordered(meter, "<", a, b)
    if is_set_like(a) or (type(a) in NUMBERS and (a != a or b != b)):
        # These have no total order, so the result would depend on the algorithm.
        raise unsupported("sorting sets or NaN")
    return less
