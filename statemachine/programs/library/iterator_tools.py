"""The finite functions of `itertools`. As in Python, each reads its source only when an item is asked for."""

from collections.abc import Callable
from typing import Final

from konik.statemachine import version
from konik.statemachine.programs.errors import value_error
from konik.statemachine.programs.library.tables import ABSENT, function
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.operations.arithmetic import binary
from konik.statemachine.programs.operations.comparison import same_item, truth
from konik.statemachine.programs.runtime import Lambda, Runtime
from konik.statemachine.programs.values import iterator_tools as tools
from konik.statemachine.programs.values.iteration import DONE, Iterator, Lazy, items_of, iterator
from konik.statemachine.programs.values.kinds import List, Tuple, plain

_SIZE_MAX: Final = 2**63 - 1
"""CPython's `sys.maxsize`."""


def _tool[F: Callable[..., Value]](name: str) -> Callable[[F], F]:
    return function(f"itertools.{name}", since=version.COMMON_LIBRARY)


def _require_size(number: int) -> None:
    if abs(number) > _SIZE_MAX:
        raise OverflowError


@_tool("chain")
def _chain(runtime: Runtime, /, *parts: Value) -> Iterator:
    return _flattened(runtime, Tuple(runtime, list(parts)))


@_tool("chain.from_iterable")
def _flattened(runtime: Runtime, parts: Value, /) -> Iterator:
    return tools.Chain(runtime, iterator(runtime, parts))


@_tool("islice")
def _islice(runtime: Runtime, source: Value, first: Value, second: Value = ABSENT, step: Value = None, /) -> Iterator:
    def bound(given: Value, least: int, problem: str) -> int | None:
        number = plain(runtime, given)
        if number is not None and not (isinstance(number, int) and least <= number <= _SIZE_MAX):
            raise value_error(problem)
        return None if number is None else int(number)

    allowed = "must be None or an integer: 0 <= x <= sys.maxsize."
    stop = bound(first if second is ABSENT else second, 0, f"Stop argument for islice() {allowed}")
    start = bound(None if second is ABSENT else first, 0, f"Indices for islice() {allowed}")
    stride = bound(step, 1, "Step for islice() must be a positive integer or None.")
    return tools.LazySlice(runtime, iterator(runtime, source), start or 0, stop, stride or 1)


@_tool("batched")
def _batched(runtime: Runtime, /, iterable: Value, n: int, *, strict: Value = False) -> Iterator:
    _require_size(n)
    if n < 1:
        raise value_error("n must be at least one")
    return tools.Batches(runtime, iterator(runtime, iterable), n, truth(strict))


@_tool("pairwise")
def _pairwise(runtime: Runtime, source: Value, /) -> Iterator:
    return tools.Pairs(runtime, iterator(runtime, source))


@_tool("zip_longest")
def _zip_longest(runtime: Runtime, /, *sources: Value, fillvalue: Value = None) -> Iterator:
    return tools.LongestZip(runtime, [iterator(runtime, source) for source in sources], fillvalue)


@_tool("tee")
def _tee(runtime: Runtime, source: Value, count: int = 2, /) -> Tuple:
    _require_size(count)
    if count < 0:
        raise value_error("n cannot be negative")
    if count == 0:
        return Tuple(runtime, [])
    runtime.check_size(count)
    inner = iterator(runtime, source)
    shared = (inner.inner, inner.seen, inner.position) if type(inner) is tools.Tee else (inner, List(runtime, []), 0)
    return Tuple(runtime, [tools.Tee(runtime, *shared) for _ in range(count)])


# Selections


@_tool("product")
def _product(runtime: Runtime, /, *sources: Value, repeat: int = 1) -> Iterator:
    _require_size(repeat)
    if repeat < 0:
        raise value_error("repeat argument cannot be negative")
    runtime.spend_items(len(sources) * repeat)
    pools = [Tuple(runtime, items_of(runtime, source)) for source in sources] * repeat if repeat else []
    return tools.Product(runtime, pools, [0] * len(pools))


def _pools(runtime: Runtime, source: Value, count: int | None) -> list[Value]:
    """The same pool for each place of a selection. By default there are as many places as items."""
    _require_size(count or 0)
    pool = Tuple(runtime, items_of(runtime, source))
    places = len(pool) if count is None else count
    if places < 0:
        raise value_error("r cannot be negative")
    runtime.spend_items(places)
    return [pool] * places


@_tool("combinations")
def _combinations(runtime: Runtime, /, iterable: Value, r: int) -> Iterator:
    pools = _pools(runtime, iterable, r)
    return tools.Combinations(runtime, pools, list(range(len(pools))))


@_tool("combinations_with_replacement")
def _multisets(runtime: Runtime, /, iterable: Value, r: int) -> Iterator:
    pools = _pools(runtime, iterable, r)
    return tools.Multisets(runtime, pools, [0] * len(pools))


@_tool("permutations")
def _permutations(runtime: Runtime, /, iterable: Value, r: int | None = None) -> Iterator:
    if r is not None and r < 0:
        raise value_error("r must be non-negative")
    pools = _pools(runtime, iterable, r)
    return tools.Permutations(runtime, pools, list(range(len(pools))))


# These run code, as `map` and `filter` do, so a run cannot keep them across a step.


@_tool("accumulate")
def _accumulate(runtime: Runtime, /, iterable: Value, func: Lambda | None = None, *, initial: Value = None) -> Iterator:
    source = iterator(runtime, iterable)
    total = ABSENT

    def produce() -> Value:
        nonlocal total
        item = initial if total is ABSENT and initial is not None else source.advance(runtime)
        if item is DONE:
            return DONE
        if total is not ABSENT:
            item = binary(runtime, "+", total, item) if func is None else func(total, item)
        total = item
        return total

    return Lazy(runtime, "itertools.accumulate", produce)


@_tool("compress")
def _compress(runtime: Runtime, /, data: Value, selectors: Value) -> Iterator:
    source = iterator(runtime, data)
    flags = iterator(runtime, selectors)

    def produce() -> Value:
        while (item := source.advance(runtime)) is not DONE and (flag := flags.advance(runtime)) is not DONE:
            if truth(flag):
                return item
        return DONE

    return Lazy(runtime, "itertools.compress", produce)


def _skipping(runtime: Runtime, name: str, iterable: Value, is_skipped: Callable[[Value], bool]) -> Iterator:
    source = iterator(runtime, iterable)

    def produce() -> Value:
        while (item := source.advance(runtime)) is not DONE:
            if not is_skipped(item):
                break
        return item

    return Lazy(runtime, name, produce)


@_tool("filterfalse")
def _filterfalse(runtime: Runtime, test: Lambda | None, iterable: Value, /) -> Iterator:
    def is_skipped(item: Value) -> bool:
        return truth(item if test is None else test(item))

    return _skipping(runtime, "itertools.filterfalse", iterable, is_skipped)


@_tool("dropwhile")
def _dropwhile(runtime: Runtime, test: Lambda, iterable: Value, /) -> Iterator:
    is_dropping = True

    def is_skipped(item: Value) -> bool:
        nonlocal is_dropping
        is_dropping = is_dropping and truth(test(item))
        return is_dropping

    return _skipping(runtime, "itertools.dropwhile", iterable, is_skipped)


@_tool("takewhile")
def _takewhile(runtime: Runtime, test: Lambda, iterable: Value, /) -> Iterator:
    source = iterator(runtime, iterable)
    is_over = False

    def produce() -> Value:
        nonlocal is_over
        if is_over or (item := source.advance(runtime)) is DONE:
            return DONE
        is_over = not truth(test(item))
        return DONE if is_over else item

    return Lazy(runtime, "itertools.takewhile", produce)


@_tool("starmap")
def _starmap(runtime: Runtime, transform: Lambda, iterable: Value, /) -> Iterator:
    source = iterator(runtime, iterable)

    def produce() -> Value:
        item = source.advance(runtime)
        return DONE if item is DONE else transform(*items_of(runtime, item))

    return Lazy(runtime, "itertools.starmap", produce)


class _Grouping:
    """The position that `groupby` shares with its groups. `item` is DONE unless one has been read ahead."""

    def __init__(self, runtime: Runtime, source: Iterator, key_of: Lambda | None) -> None:
        self._runtime = runtime
        self._source = source
        self._key_of = key_of
        self._item: Value = DONE
        self._key: Value = ABSENT
        self._group_key: Value = ABSENT
        self._groups = 0

    def _read(self) -> bool:
        if (item := self._source.advance(self._runtime)) is DONE:
            return False
        self._key = item if self._key_of is None else self._key_of(item)
        self._item = item
        return True

    def _is_in_group(self) -> bool:
        return self._group_key is not ABSENT and same_item(self._runtime, self._group_key, self._key)

    def next_group(self) -> Value:
        self._groups += 1
        while self._item is DONE or self._is_in_group():
            if not self._read():
                return DONE
        self._group_key = self._key
        number = self._groups
        group = Lazy(self._runtime, "itertools._grouper", lambda: self._next_item(number))
        return Tuple(self._runtime, [self._key, group])

    def _next_item(self, group: int) -> Value:
        if group != self._groups or (self._item is DONE and not self._read()) or not self._is_in_group():
            return DONE
        item = self._item
        self._item = DONE
        return item


@_tool("groupby")
def _groupby(runtime: Runtime, /, iterable: Value, key: Lambda | None = None) -> Iterator:
    return Lazy(runtime, "itertools.groupby", _Grouping(runtime, iterator(runtime, iterable), key).next_group)
