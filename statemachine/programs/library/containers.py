"""The constructors and methods of lists, tuples, dicts and sets."""

from typing import Final

from konik.statemachine import version
from konik.statemachine.programs.errors import raised, value_error
from konik.statemachine.programs.library.builtins import sorted_list, sum_items
from konik.statemachine.programs.library.tables import ABSENT, function, method
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.operations import containers as operations
from konik.statemachine.programs.operations.arithmetic import binary
from konik.statemachine.programs.operations.comparison import (
    as_key,
    is_indexable,
    is_subset,
    matches,
    same_item,
)
from konik.statemachine.programs.operations.containers import remove_at
from konik.statemachine.programs.operations.sorting import sort
from konik.statemachine.programs.operations.text import to_repr
from konik.statemachine.programs.runtime import Lambda, Runtime
from konik.statemachine.programs.values.iteration import each, items_of, iterator, length
from konik.statemachine.programs.values.kinds import List, Sequence, Tuple, mismatch, type_name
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
)

_DICTS: Final = (Dict, Counter, DefaultDict)
_SETS: Final = (Set, FrozenSet)

# Lists and tuples


@function("list")
@method("copy", List)
def _list(runtime: Runtime, iterable: Value = "", /) -> List:
    return List(runtime, items_of(runtime, iterable))


@function("tuple")
def _tuple(runtime: Runtime, iterable: Value = "", /) -> Tuple:
    return iterable if type(iterable) is Tuple else Tuple(runtime, items_of(runtime, iterable))


@method("append", List)
def _append(runtime: Runtime, self: List, item: Value, /) -> None:
    operations.append(runtime, self, item)


@method("extend", List)
def _extend(runtime: Runtime, self: List, iterable: Value, /) -> None:
    operations.extend(runtime, self, iterable)


@method("insert", List)
def _insert(runtime: Runtime, self: List, index: int, item: Value, /) -> None:
    runtime.spend_items(1, len(self))
    runtime.spend(len(self) // 256)
    self.edit(runtime).insert(index, item)


@method("pop", List)
def _pop(runtime: Runtime, self: List, index: int = -1, /) -> Value:
    if not -len(self) <= index < len(self):
        raise raised("IndexError", "pop index out of range" if len(self) else "pop from empty list")
    item = self.items[index % len(self)]
    remove_at(runtime, self, index % len(self))
    return item


def _find(runtime: Runtime, self: Sequence, item: Value, part: slice) -> int | None:
    positions = range(len(self))[part]
    if len(positions) == len(self) and is_indexable(runtime, self, item):
        return next((position for position, _ in matches(runtime, self, item)), None)
    return next((index for index in positions if same_item(runtime, self.items[index], item)), None)


@method("remove", List)
def _remove(runtime: Runtime, self: List, item: Value, /) -> None:
    index = _find(runtime, self, item, slice(None))
    if index is None:
        raise value_error("list.remove(x): x not in list")
    remove_at(runtime, self, index)


@method("index", range)
def _index_in_range(runtime: Runtime, self: range, item: Value, /) -> int:
    if type(item) is not int:
        return index_of(runtime, _tuple(runtime, self), item)
    if item not in self:
        raise value_error(f"{item} is not in range")
    return self.index(item)


@method("index", List, Tuple)
def index_of(runtime: Runtime, self: Sequence, item: Value, start: int = 0, stop: int = 2**63, /) -> int:
    found = _find(runtime, self, item, slice(start, stop))
    if found is None and type(self) is Tuple:
        raise value_error("tuple.index(x): x not in tuple")
    if found is None:
        raise value_error(f"{to_repr(runtime, item)} is not in {type_name(self).rpartition('.')[2]}")
    return found


@method("count", List, Tuple, range)
def count_of(runtime: Runtime, self: Value, item: Value, /) -> int:
    if is_indexable(runtime, self, item):
        return sum(count for _, count in matches(runtime, self, item, item_cost=2))
    return sum(same_item(runtime, candidate, item) for candidate in each(runtime, self))


@method("clear", List)
def _clear_list(runtime: Runtime, self: List, /) -> None:
    runtime.spend(len(self) // 16)
    self.edit(runtime).clear()


@method("reverse", List)
def _reverse(runtime: Runtime, self: List, /) -> None:
    runtime.spend(len(self) // 16)
    self.edit(runtime).reverse()


@method("sort", List)
def _sort(runtime: Runtime, self: List, /, *, key: Lambda | None = None, reverse: Value = False) -> None:
    size = len(self)
    result = sorted_list(runtime, self, key=key, reverse=reverse)
    if len(self) != size:
        raise value_error("list modified during sort")
    self.edit(runtime)[:] = result.all()


# Dicts


@function("dict")
def _dict(runtime: Runtime, source: Value = "", /, **keywords: Value) -> Dict:
    result = Dict(runtime)
    _update(runtime, result, source, **keywords)
    return result


@function("frozendict", since=version.COMMON_LIBRARY)
def _frozendict(runtime: Runtime, source: Value = "", /, **keywords: Value) -> Dict:
    result = FrozenDict(runtime)
    _update(runtime, result, source, **keywords)
    return result


@function("dict.fromkeys")
def _fromkeys(runtime: Runtime, keys: Value, value: Value = None, /) -> Dict:
    return Dict(runtime, ((key, value) for key in each(runtime, keys)))


@function("collections.defaultdict")
def _defaultdict(runtime: Runtime, factory: Lambda | None = None, source: Value = "", /) -> Dict:
    result = DefaultDict(runtime, None if factory is None else factory.code.source or factory)
    operations.update_dict(runtime, result, source)
    return result


@method("update", Dict, DefaultDict)
def _update(runtime: Runtime, self: Dict, source: Value = "", /, **keywords: Value) -> None:
    operations.update_dict(runtime, self, source)
    for key, value in keywords.items():
        self.put(runtime, key, value)


@method("get", *_DICTS)
@method("get", FrozenDict, since=version.COMMON_LIBRARY)
def _get(runtime: Runtime, self: Value, key: Value, default: Value = None, /) -> Value:
    return self.get(runtime, key, default)


@method("setdefault", *_DICTS)
def _setdefault(runtime: Runtime, self: Value, key: Value, default: Value = None, /) -> Value:
    value = self.get(runtime, key)
    if value is not GAP:
        return value
    self.put(runtime, key, default)
    return default


@method("pop", *_DICTS)
def _pop_key(runtime: Runtime, self: Dict, key: Value, default: Value = ABSENT, /) -> Value:
    value = self.remove(runtime, key) if len(self) else GAP
    if value is GAP and default is ABSENT:
        raise raised("KeyError", key)
    return default if value is GAP else value


@method("popitem", *_DICTS)
def _popitem(runtime: Runtime, self: Dict, /) -> Tuple:
    if not len(self):
        raise raised("KeyError", "popitem(): dictionary is empty")
    key = self.last_key(runtime)
    return Tuple(runtime, [key, self.remove(runtime, key)])


def _register_view(part: str) -> None:
    @method(part, *_DICTS)
    @method(part, FrozenDict, since=version.COMMON_LIBRARY)
    def view(runtime: Runtime, self: Value, /) -> DictView:
        return DictView(runtime, self, part)


for _part in ("keys", "values", "items"):
    _register_view(_part)


@method("copy", *_DICTS)
@method("copy", FrozenDict, since=version.COMMON_LIBRARY)
def copy_dict(runtime: Runtime, self: Dict, /) -> Dict:
    return operations.like(runtime, self, self.pairs(runtime))


@method("clear", *_DICTS, Set)
def _clear(runtime: Runtime, self: HashTable, /) -> None:
    self.clear(runtime)


# Counters


@function("collections.Counter")
def _counter(runtime: Runtime, source: Value = None, /, **counts: Value) -> Counter:
    result = Counter(runtime)
    _tally(runtime, "+", result, source, counts)
    return result


def _tally(runtime: Runtime, symbol: str, counter: Counter, source: Value, counts: dict[str, Value]) -> None:
    if isinstance(source, Dict):
        groups = [source.pairs(runtime), list(counts.items())]
    else:
        groups = [[] if source is None else [(key, 1) for key in each(runtime, source)], list(counts.items())]
    for pairs in groups:
        # Python copies a mapping into an empty Counter without adding.
        copies = symbol == "+" and not len(counter) and (isinstance(source, Dict) or pairs is groups[1])
        for key, count in pairs:
            counter.put(runtime, key, count if copies else binary(runtime, symbol, counter.get(runtime, key, 0), count))


@method("update", Counter)
def _update_counter(runtime: Runtime, self: Counter, source: Value = None, /, **counts: Value) -> None:
    _tally(runtime, "+", self, source, counts)


@method("subtract", Counter)
def _subtract(runtime: Runtime, self: Counter, source: Value = None, /, **counts: Value) -> None:
    _tally(runtime, "-", self, source, counts)


@method("total", Counter)
def _total(runtime: Runtime, self: Counter, /) -> Value:
    return sum_items(runtime, DictView(runtime, self, "values"))


@method("most_common", Counter)
def _most_common(runtime: Runtime, self: Counter, /, n: int | None = None) -> List:
    pairs = self.pairs(runtime)
    pairs = sort(runtime, pairs, [count for _, count in pairs], reverse=True)
    return List(runtime, [Tuple(runtime, list(pair)) for pair in pairs[: None if n is None else max(n, 0)]])


@method("elements", Counter)
def _elements(runtime: Runtime, self: Counter, /) -> Value:
    items: list[Value] = []
    for key, count in self.pairs(runtime):
        if not isinstance(count, int):
            raise mismatch(f"'{type_name(count)}' object cannot be interpreted as an integer", count)
        runtime.spend_items(max(count, 0), len(items))
        items += [key] * count
    return iterator(runtime, Tuple(runtime, items))


# Sets


@function("set")
@method("copy", Set)
def _set(runtime: Runtime, iterable: Value = "", /) -> Set:
    return Set(runtime, each(runtime, iterable))


@function("frozenset")
@method("copy", FrozenSet)
def _frozenset(runtime: Runtime, iterable: Value = "", /) -> FrozenSet:
    return iterable if type(iterable) is FrozenSet else FrozenSet(runtime, each(runtime, iterable))


@method("add", Set)
def _add(runtime: Runtime, self: Set, key: Value, /) -> None:
    self.put(runtime, key)


@method("discard", Set)
def _discard(runtime: Runtime, self: Set, key: Value, /) -> None:
    self.remove(runtime, as_key(runtime, self, key))


@method("remove", Set)
def _remove_key(runtime: Runtime, self: Set, key: Value, /) -> None:
    if self.remove(runtime, as_key(runtime, self, key)) is GAP:
        raise raised("KeyError", key)


@method("pop", Set)
def _pop_any(runtime: Runtime, self: Set, /) -> Value:
    if not len(self):
        raise raised("KeyError", "pop from an empty set")
    key = self.entries[self.first_position(runtime)]
    self.remove(runtime, key)
    return key


def _distinct(runtime: Runtime, iterable: Value) -> Value:
    """The result is no set, because an intersection treats other iterables differently."""
    found = _set(runtime, iterable)
    return Tuple(runtime, found.keys(runtime)) if version.INTERSECTED_ITEMS.is_in(runtime.language) else found


def _register_set_operation(symbol: str, name: str, update_name: str) -> None:
    @method(update_name, Set)
    def update(runtime: Runtime, self: AnySet, /, *others: Value) -> None:
        if symbol == "^" and len(others) != 1:
            raise mismatch(f"set.{name}() takes exactly one argument ({len(others)} given)")
        if symbol == "&":
            # Python leaves the set unchanged if one of the iterables raises.
            others = tuple(other if isinstance(other, AnySet) else _distinct(runtime, other) for other in others)
        for other in others:
            operations.update_set(runtime, symbol, self, other)

    @method(name, *_SETS)
    def combine(runtime: Runtime, self: AnySet, /, *others: Value) -> AnySet:
        if symbol == "&" and len(others) == 1 and isinstance(others[0], AnySet):
            if (common := operations.intersect_with_smaller(runtime, self, others[0], type(self))) is not None:
                return common
        result = type(self)(runtime, self.keys(runtime))
        update(runtime, result, *others)
        return result


_register_set_operation("|", "union", "update")
_register_set_operation("&", "intersection", "intersection_update")
_register_set_operation("-", "difference", "difference_update")
_register_set_operation("^", "symmetric_difference", "symmetric_difference_update")


@method("issubset", *_SETS)
def _issubset(runtime: Runtime, self: AnySet, other: Value, /) -> bool:
    other = other if isinstance(other, AnySet) else _set(runtime, other)
    return len(self) <= length(runtime, other) and is_subset(runtime, self, other)


@method("issuperset", *_SETS)
def _issuperset(runtime: Runtime, self: AnySet, other: Value, /) -> bool:
    return all(self.has(runtime, key) for key in each(runtime, other))


@method("isdisjoint", *_SETS, DictView)
def _isdisjoint(runtime: Runtime, self: Value, other: Value, /) -> bool:
    if type(self) is DictView and self.part == "values":
        raise raised("AttributeError", "'dict_values' object has no attribute 'isdisjoint'")
    return operations.are_disjoint(runtime, self, other)
