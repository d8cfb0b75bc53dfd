"""The built-in functions that work on iterables or on any value."""

import math
from collections.abc import Iterable

from konik.statemachine import version
from konik.statemachine.programs.errors import Error, raised, type_error, unsupported, value_error
from konik.statemachine.programs.library.tables import ABSENT, function, host_attributes
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.operations.arithmetic import binary
from konik.statemachine.programs.operations.comparison import ordered, truth
from konik.statemachine.programs.operations.formatting import format_value
from konik.statemachine.programs.operations.sorting import sort
from konik.statemachine.programs.operations.text import charged, to_ascii, to_repr
from konik.statemachine.programs.runtime import Lambda, Runtime
from konik.statemachine.programs.values import iteration, members
from konik.statemachine.programs.values.classes import EnumMember
from konik.statemachine.programs.values.iteration import (
    DONE,
    Enumerate,
    Iterator,
    Lazy,
    Repeat,
    Zip,
    each,
    items_of,
    iterator,
)
from konik.statemachine.programs.values.kinds import (
    BuiltInClass,
    List,
    Record,
    TableFunction,
    checked_int,
    mismatch,
    require_open,
    type_name,
)


@function("len")
def _len(runtime: Runtime, value: Value, /) -> int:
    return iteration.length(runtime, value)


@function("bool")
def _bool(runtime: Runtime, value: Value = False, /) -> bool:
    return truth(value)


@function("repr")
def _repr(runtime: Runtime, value: Value, /) -> str:
    return to_repr(runtime, value)


@function("ascii")
def _ascii(runtime: Runtime, value: Value, /) -> str:
    return to_ascii(runtime, value)


@function("format")
def _format(runtime: Runtime, value: Value, specification: str = "", /) -> str:
    return format_value(runtime, value, specification)


@function("type")
def type_of(runtime: Runtime, value: Value, /) -> Value:
    require_open(value)
    members.require_known(value, "type()")
    if isinstance(value, (Record, EnumMember)):
        return value.cls
    if isinstance(value, Iterator) and value.python_name == "iterator":
        raise unsupported("the class of an iterator")
    if type(value) is TableFunction:
        raise unsupported("the class of a function")
    name = type_name(value)
    return BuiltInClass(name if type(value) is Error else name.rpartition(".")[2])


@function("range", invalid="range() arg 3 must not be zero")
def _range(runtime: Runtime, first: int, second: int = ABSENT, step: int = 1, /) -> range:
    return range(first) if second is ABSENT else range(first, second, step)


host_attributes("start stop step", range)


@function("iter")
def _iter(runtime: Runtime, iterable: Value, /) -> Iterator:
    return iterator(runtime, iterable)


@function("next")
def _next(runtime: Runtime, source: Value, default: Value = ABSENT, /) -> Value:
    item = advance(runtime, source)
    if item is DONE and default is ABSENT:
        raise raised("StopIteration")
    return default if item is DONE else item


def advance(runtime: Runtime, source: Value) -> Value:
    if not isinstance(source, Iterator):
        raise mismatch(f"'{type_name(source)}' object is not an iterator", source)
    return source.advance(runtime)


@function("reversed")
def _reversed(runtime: Runtime, sequence: Value, /) -> Iterator:
    return iteration.reverse_iterator(runtime, sequence)


@function("enumerate")
def _enumerate(runtime: Runtime, /, iterable: Value, start: int = 0) -> Iterator:
    return Enumerate(runtime, iterator(runtime, iterable), start)


@function("zip")
def _zip(runtime: Runtime, /, *iterables: Value, strict: Value = False) -> Iterator:
    return Zip(runtime, [iterator(runtime, iterable) for iterable in iterables], truth(strict))


@function("itertools.repeat", since=version.REPEAT)
def _repeat(runtime: Runtime, item: Value, /, times: int = ABSENT) -> Iterator:
    return Repeat(runtime, item, None if times is ABSENT else times)


@function("map")
def _map(runtime: Runtime, transform: Lambda, first: Value, /, *others: Value) -> Iterator:
    sources = [iterator(runtime, iterable) for iterable in (first, *others)]

    def produce() -> Value:
        arguments = []
        for source in sources:
            if (item := source.advance(runtime)) is DONE:
                return DONE
            arguments.append(item)
        return transform(*arguments)

    return Lazy(runtime, "map", produce)


@function("filter")
def _filter(runtime: Runtime, test: Lambda | None, iterable: Value, /) -> Iterator:
    source = iterator(runtime, iterable)

    def produce() -> Value:
        while (item := source.advance(runtime)) is not DONE:
            if truth(item if test is None else test(item)):
                break
        return item

    return Lazy(runtime, "filter", produce)


@function("any")
def _any(runtime: Runtime, iterable: Value, /) -> bool:
    return any(map(truth, each(runtime, iterable)))


@function("all")
def _all(runtime: Runtime, iterable: Value, /) -> bool:
    return all(map(truth, each(runtime, iterable)))


@function("sum")
def sum_items(runtime: Runtime, iterable: Value, /, start: Value = 0) -> Value:
    """Adds floats with Neumaier's compensation, as Python does since 3.12."""
    items = each(runtime, iterable)
    if isinstance(start, (str, bytes)):
        raise type_error(
            "sum() can't sum strings [use ''.join(seq) instead]"
            if isinstance(start, str)
            else "sum() can't sum bytes [use b''.join(seq) instead]"
        )
    total, lost = start, 0.0
    for item in items:
        runtime.spend(4)
        if type(total) is int and type(item) is int:
            total = checked_int(total + item)
            continue
        if type(total) is float and type(item) is float:
            larger, smaller = (total, item) if abs(total) >= abs(item) else (item, total)
            total += item
            lost += (larger - total) + smaller
            continue
        if not isinstance(item, int):
            total, lost = _compensated(total, lost), 0.0
        total = binary(runtime, "+", total, item)
    return _compensated(total, lost)


def _compensated(total: Value, lost: float) -> Value:
    # As in CPython: an infinite or NaN correction would turn an infinite sum into NaN.
    return total + lost if lost and math.isfinite(lost) else total


def _extreme(runtime: Runtime, name: str, arguments: tuple[Value, ...], key: Lambda | None, default: Value) -> Value:
    if not arguments:
        raise type_error(f"{name} expected at least 1 argument, got 0")
    if len(arguments) > 1 and default is not ABSENT:
        raise type_error(f"Cannot specify a default for {name}() with multiple positional arguments")
    items: Iterable[Value] = arguments if len(arguments) > 1 else each(runtime, arguments[0])
    best, best_key = default, ABSENT
    for item in items:
        runtime.spend(3)
        item_key = item if key is None else key.key_of(item)
        if best_key is ABSENT or ordered(runtime, "<" if name == "min" else ">", item_key, best_key):
            best, best_key = item, item_key
    if best is ABSENT:
        raise value_error(f"{name}() arg is an empty sequence")
    return best


@function("min")
def _min(runtime: Runtime, /, *arguments: Value, key: Lambda | None = None, default: Value = ABSENT) -> Value:
    return _extreme(runtime, "min", arguments, key, default)


@function("max")
def _max(runtime: Runtime, /, *arguments: Value, key: Lambda | None = None, default: Value = ABSENT) -> Value:
    return _extreme(runtime, "max", arguments, key, default)


@function("sorted")
def sorted_list(runtime: Runtime, iterable: Value, /, *, key: Lambda | None = None, reverse: Value = False) -> List:
    items = items_of(runtime, iterable)
    keys = items if key is None else list(map(key.key_of, items))
    return List(runtime, sort(runtime, items, keys, truth(reverse)))


@function("konik.run_id")
def _run_id(runtime: Runtime, /) -> str:
    return charged(runtime, runtime.host.run_id())
