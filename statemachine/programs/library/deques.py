"""The constructor and the methods of `collections.deque`."""

from functools import partial
from typing import Final

from konik.statemachine import version
from konik.statemachine.programs.errors import raised, value_error
from konik.statemachine.programs.library import containers
from konik.statemachine.programs.library.tables import attribute, function, method
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.operations import deques
from konik.statemachine.programs.runtime import Runtime
from konik.statemachine.programs.values.kinds import Deque

_method: Final = partial(method, since=version.DEQUES)


@function("collections.deque", since=version.DEQUES)
def _deque(runtime: Runtime, /, iterable: Value = "", maxlen: int | None = None) -> Deque:
    if maxlen is not None and _sized(maxlen) < 0:
        raise value_error("maxlen must be non-negative")
    made = Deque(runtime, [], maxlen)
    deques.extend(runtime, made, iterable)
    return made


def _sized(number: int) -> int:
    if not -(2**63) <= number < 2**63:
        raise raised("OverflowError", "Python int too large to convert to C ssize_t")
    return number


attribute("maxlen", Deque, since=version.DEQUES)(lambda runtime, deque: deque.maxlen)
_method("count", Deque)(containers.count_of)
_method("index", Deque)(containers.index_of)


def _register_end(suffix: str, is_left: bool) -> None:
    @_method(f"append{suffix}", Deque)
    def append(runtime: Runtime, self: Deque, item: Value, /) -> None:
        deques.add(runtime, self, item, is_left=is_left)

    @_method(f"extend{suffix}", Deque)
    def extend(runtime: Runtime, self: Deque, iterable: Value, /) -> None:
        deques.extend(runtime, self, iterable, is_left=is_left)

    @_method(f"pop{suffix}", Deque)
    def pop(runtime: Runtime, self: Deque, /) -> Value:
        if not len(self):
            raise raised("IndexError", "pop from an empty deque")
        position = 0 if is_left else len(self) - 1
        item = self.items[position]
        deques.remove_at(runtime, self, position)
        return item


_register_end("", is_left=False)
_register_end("left", is_left=True)


@_method("rotate", Deque)
def _rotate(runtime: Runtime, self: Deque, steps: int = 1, /) -> None:
    """It moves the items one by one, so a small rotation of a stored deque changes only the pages at its ends."""
    _sized(steps)
    if len(self) < 2:
        return
    right = steps % len(self)
    is_leftward = right > len(self) // 2
    for _ in range(len(self) - right if is_leftward else right):
        deques.move_around(runtime, self, to_left=not is_leftward)
    self.version += 1


@_method("insert", Deque)
def _insert(runtime: Runtime, self: Deque, index: int, item: Value, /) -> None:
    _sized(index)
    if len(self) == self.maxlen:
        raise raised("IndexError", "deque already at its maximum size")
    runtime.spend_items(1, len(self))
    runtime.spend(len(self) // 256)
    self.edit(runtime).insert(index, item)
    self.version += 1


@_method("remove", Deque)
def _remove(runtime: Runtime, self: Deque, item: Value, /) -> None:
    deques.remove_at(runtime, self, containers.index_of(runtime, self, item))


@_method("clear", Deque)
def _clear(runtime: Runtime, self: Deque, /) -> None:
    runtime.spend(len(self) // 16)
    self.version += len(self)
    self.edit(runtime).clear()


@_method("reverse", Deque)
def _reverse(runtime: Runtime, self: Deque, /) -> None:
    runtime.spend(len(self) // 16)
    self.edit(runtime).reverse()
    self.version += 1


@_method("copy", Deque)
def _copy(runtime: Runtime, self: Deque, /) -> Deque:
    return Deque(runtime, self.all().copy(), self.maxlen)
