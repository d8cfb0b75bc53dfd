"""Operations on lists, dicts and sets that statements, operators and methods share: subscripts and changes in place."""

from typing import Final

from konik.statemachine import version
from konik.statemachine.programs.errors import raised, unsupported, value_error
from konik.statemachine.programs.meter import Meter
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.operations import deques
from konik.statemachine.programs.operations.comparison import contains, is_set_like
from konik.statemachine.programs.runtime import Lambda, Runtime
from konik.statemachine.programs.values.classes import EnumClass
from konik.statemachine.programs.values.iteration import Iterator, each, is_iterable, items_of, range_length
from konik.statemachine.programs.values.kinds import (
    Deque,
    List,
    Sequence,
    checked_int,
    mismatch,
    plain,
    require_open,
    type_name,
)
from konik.statemachine.programs.values.mappings import (
    GAP,
    AnySet,
    Counter,
    DefaultDict,
    Dict,
    DictView,
    FrozenDict,
    FrozenSet,
    HashTable,
    Set,
    key_token,
)
from konik.statemachine.yielding import paced

_NOUNS: Final[dict[type, str]] = {str: "string", bytes: "byte", range: "range object", Deque: "deque"}
_FACTORY_FRAMES: Final = 40


def get_item(runtime: Runtime, container: Value, key: Value) -> Value:
    if isinstance(container, Dict):
        value = container.get(runtime, _hashable(key))
        return _missing(runtime, container, key) if value is GAP else value
    if type(container) is EnumClass:
        name = plain(runtime, key)
        runtime.spend(len(name) // 32 if type(name) is str else 0)
        if type(name) is not str or name not in container.members:
            key_token(runtime, _hashable(key))
            raise raised("KeyError", key)
        return container.members[name]
    source = container if isinstance(container, Sequence) else plain(runtime, container)
    if not isinstance(source, (Sequence, str, bytes, range)):
        raise mismatch(f"'{type_name(container)}' object is not subscriptable", container)
    if type(key) is slice and type(source) is not Deque:
        return _get_slice(runtime, source, bounds(runtime, key))
    position = _position(runtime, source, key, "index")
    return source.items[position] if isinstance(source, Sequence) else source[position]


def _hashable(key: Value) -> Value:
    if type(key) is slice:
        raise mismatch("unhashable type: 'slice'")
    return key


def _missing(runtime: Runtime, table: Dict, key: Value) -> Value:
    if type(table) is Counter:
        return 0
    if not isinstance(table, DefaultDict) or table.factory is None:
        raise raised("KeyError", key)
    require_open(table.factory)
    if type(table.factory) is Lambda:
        value = table.factory()
    else:
        value = _call_stored_factory(runtime, table.factory)
    table.put(runtime, key, value)
    return value


def _call_stored_factory(runtime: Runtime, source: str) -> Value:
    runtime.spend(120 + 2 * len(source))
    runtime.enter(_FACTORY_FRAMES)
    factory = runtime.definitions.link_factory(source)
    if factory is None:
        raise unsupported("a defaultdict whose factory uses a class that has changed")
    value = factory(runtime.frame)
    runtime.leave(_FACTORY_FRAMES)
    return value


def _position(meter: Meter, source: Value, key: Value, action: str) -> int:
    index = key if type(key) is int else plain(meter, key)
    if isinstance(index, int):
        size = range_length(source) if type(source) is range else len(source)
        if -size <= index < size:
            return index % size
    noun = _NOUNS.get(type(source)) or source.python_name
    if isinstance(index, int):
        raise raised("IndexError", f"{noun} {action} out of range".removeprefix("byte "))
    if type(source) is Deque:
        named = "slice" if type(key) is slice else type_name(key)
        raise mismatch(f"sequence index must be integer, not '{named}'", key)
    if type(source) is str:
        raise mismatch(f"string indices must be integers, not '{type_name(key)}'", key)
    raise mismatch(f"{noun.split()[0]} indices must be integers or slices, not {type_name(key)}", key)


def bounds(meter: Meter, part: slice) -> slice:
    values = [plain(meter, each) for each in (part.start, part.stop, part.step)]
    if not all(each is None or isinstance(each, int) for each in values):
        raise mismatch("slice indices must be integers or None or have an __index__ method", *values)
    if values[2] == 0:
        raise value_error("slice step cannot be zero")
    meter.spend(8)
    return slice(*values)


def _get_slice(meter: Meter, source: Sequence | str | bytes | range, part: slice) -> Value:
    if isinstance(source, range):
        numbers = source[part]
        return range(checked_int(numbers.start), checked_int(numbers.stop), checked_int(numbers.step))
    positions = range(len(source))[part]
    if not isinstance(source, Sequence):
        meter.spend_text(len(positions))
        return source[part]
    items = source.items
    if isinstance(items, list):
        return type(source)(meter, items[part])
    picked = []
    for position in positions:
        meter.spend(2)
        picked.append(items[position])
    return type(source)(meter, picked)


def set_item(runtime: Runtime, container: Value, key: Value, value: Value) -> None:
    runtime.spend(4)
    if isinstance(container, Dict) and type(container) is not FrozenDict:
        container.put(runtime, _hashable(key), value)
    elif type(container) is Deque:
        container.items[_position(runtime, container, key, "index")] = value
    elif type(container) is not List:
        raise mismatch(f"'{type_name(container)}' object does not support item assignment", container)
    elif type(key) is slice:
        _set_slice(runtime, container, bounds(runtime, key), value)
    else:
        runtime.drop_index(container)
        container.items[_position(runtime, container, key, "assignment index")] = value


def _set_slice(meter: Meter, target: List, part: slice, value: Value) -> None:
    if not is_iterable(meter, value):
        raise mismatch("can only assign an iterable", value)
    new = items_of(meter, value)
    replaced = len(range(len(target))[part])
    if part.step not in (None, 1) and replaced != len(new):
        raise value_error(f"attempt to assign sequence of size {len(new)} to extended slice of size {replaced}")
    meter.check_size(len(target) - replaced + len(new))
    meter.spend_items(len(new))
    meter.spend(len(target) // 16)
    target.edit(meter)[part] = new


def delete_item(runtime: Runtime, container: Value, key: Value) -> None:
    if type(container) is FrozenDict:
        raise mismatch("'frozendict' object does not support item deletion", container)
    if isinstance(container, Dict):
        if container.remove(runtime, _hashable(key)) is GAP and type(container) is not Counter:
            raise raised("KeyError", key)
    elif type(container) is Deque:
        deques.remove_at(runtime, container, _position(runtime, container, key, "index"))
    elif type(container) is not List:
        raise mismatch(f"'{type_name(container)}' object doesn't support item deletion", container)
    elif type(key) is slice:
        part = bounds(runtime, key)
        runtime.spend(len(container) // 16)
        del container.edit(runtime)[part]
    else:
        remove_at(runtime, container, _position(runtime, container, key, "assignment index"))


def remove_at(meter: Meter, target: List, position: int) -> None:
    """Removes one item. At either end of a stored list, this changes only one page."""
    index = meter.search_indexes.pop(target, None)
    at_an_end = position in (0, len(target) - 1)
    items = target.items if at_an_end else target.edit(meter)
    meter.spend(4 + ((len(items) - position) // 256 if isinstance(items, list) else 0))
    del items[position]
    if index is not None and index.remove(position):
        meter.search_indexes[target] = index


def append(meter: Meter, target: List, item: Value) -> None:
    meter.spend_items(1, len(target.items))
    target.items.append(item)


def extend(meter: Meter, target: List, iterable: Value) -> None:
    if isinstance(iterable, Iterator):
        # What an iterator yields before it raises stays in the list.
        for item in each(meter, iterable):
            append(meter, target, item)
        return
    items = items_of(meter, iterable)
    meter.spend_items(len(items), len(target))
    for item in paced(items):
        target.items.append(item)


def update_set(meter: Meter, symbol: str, target: AnySet, other: Value) -> None:
    """Applies `|=`, `&=`, `-=` or `^=` with any iterable."""
    if symbol == "&":
        kept = other if is_set_like(other) else Set(meter, each(meter, other))
        takes_theirs = not isinstance(other, AnySet) or len(other) <= len(target)  # CPython iterates over that one.
        for key in target.keys(meter):
            if not contains(meter, kept, key):
                target.remove(meter, key)
        # Equal items can differ, as 1 and 1.0 do, so it matters from which operand the result takes them.
        if takes_theirs and type(kept) is not DictView and version.INTERSECTED_ITEMS.is_in(meter.language):
            for key in kept.keys(meter):
                target.replace_key(meter, key)
    elif symbol == "^":
        for key in Set(meter, items_of(meter, other)).keys(meter):
            if target.remove(meter, key) is GAP:
                target.put(meter, key)
    elif symbol == "-" and (larger := _larger_table(meter, other, len(target))) is not None:
        for key in target.keys(meter):
            if larger.has(meter, key):
                target.remove(meter, key)
    else:
        change = target.put if symbol == "|" else target.remove
        for key in each(meter, other) if isinstance(other, Iterator) else items_of(meter, other):
            change(meter, key)


def _table_of(value: Value) -> HashTable | None:
    """Returns the hash table of a set, or of a dict's view of its keys."""
    if type(value) is DictView and value.part == "keys":
        return value.table
    return value if isinstance(value, AnySet) else None


def _larger_table(meter: Meter, value: Value, size: int) -> HashTable | None:
    """Returns the value's table if an operation should look keys up in it, instead of visiting its keys."""
    if not version.PROPORTIONAL_FUEL.is_in(meter.language):
        return None
    table = _table_of(value)
    return table if table is not None and len(table) > size else None


def are_disjoint(meter: Meter, a: AnySet | DictView, b: Value) -> bool:
    if (table := _table_of(a)) is not None and _larger_table(meter, b, len(table)) is not None:
        a, b = b, a
    if isinstance(a, AnySet):
        return not any(a.has(meter, key) for key in each(meter, b))
    return not any(contains(meter, a, key) for key in each(meter, b))


def intersect_with_smaller(meter: Meter, a: Value, b: Value, kind: type) -> AnySet | None:
    """Returns `a & b` in the order of `a`, but visits only `b`. Returns None unless `a` has the larger table."""
    if (smaller := _table_of(b)) is None or (larger := _larger_table(meter, a, len(smaller))) is None:
        return None
    found = {}
    for key in smaller.keys(meter):
        if (position := larger.index.get(key_token(meter, key))) is not None:
            found[position] = key if smaller is b else larger.entries[position]  # As in `update_set`.
    return (FrozenSet if kind is FrozenSet else Set)(meter, map(found.get, sorted(found)))


def combine_sets(meter: Meter, symbol: str, a: Value, b: Value, kind: type) -> AnySet:
    if symbol == "&" and (common := intersect_with_smaller(meter, a, b, kind)) is not None:
        return common
    if symbol == "&" and version.INTERSECTED_ITEMS.is_in(meter.language):
        view, other = (a, b) if type(a) is DictView and is_set_like(a) else (b, a)
        if type(view) is DictView and not is_set_like(other):  # Python hashes only the items that the view has.
            return Set(meter, (key for key in each(meter, other) if contains(meter, view, key)))
    result = (FrozenSet if kind is FrozenSet else Set)(meter, each(meter, a))
    update_set(meter, symbol, result, b)
    return result


def update_dict(meter: Meter, target: Dict, source: Value) -> None:
    """Adds the items of a dict, or of an iterable of pairs."""
    if isinstance(source, Dict):
        for key, value in source.pairs(meter):
            target.put(meter, key, value)
        return
    for number, item in enumerate(each(meter, source)):
        if not is_iterable(meter, item):
            raise mismatch(f"cannot convert dictionary update sequence element #{number} to a sequence", item)
        pair = items_of(meter, item)
        if len(pair) != 2:
            raise value_error(f"dictionary update sequence element #{number} has length {len(pair)}; 2 is required")
        target.put(meter, pair[0], pair[1])


def like(meter: Meter, model: Dict, pairs: list[tuple[Value, Value]]) -> Dict:
    """Makes a dict of the same class as `model`."""
    return DefaultDict(meter, model.factory, pairs) if isinstance(model, DefaultDict) else type(model)(meter, pairs)


def merge_dicts(meter: Meter, a: Dict, b: Dict) -> Dict:
    pairs = a.pairs(meter) + b.pairs(meter)
    if type(a) is FrozenDict:
        return FrozenDict(meter, pairs)
    model = next((operand for operand in (a, b) if isinstance(operand, DefaultDict)), None)
    return Dict(meter, pairs) if model is None else like(meter, model, pairs)
