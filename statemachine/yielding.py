"""Two ways to stop a function halfway: a `Pausable` stops itself, and a `Fiber` lets the node's event loop run.

Code that can take long calls `yield_point` every few milliseconds. The call does nothing unless the code runs inside a
`Fiber`, whose owner decides by its own clock whether to suspend it. No result depends on that.
"""

from collections.abc import Callable, Collection, Iterable, Iterator
from itertools import batched, chain, cycle
from typing import Any, Final, cast

from greenlet import getcurrent, greenlet

PACE: Final = 2_048
"""The items between two yield points, for work that takes a few microseconds for each."""
_SECTION_CHARACTERS: Final = 32_768
_BYTES_WITHOUT_YIELD_MAX: Final = 500_000


class Pausable[T]:
    """A function that can pause itself. It must not return None."""

    def __init__(self, work: Callable[[], T]) -> None:
        self._greenlet = greenlet(work)

    def can_resume(self) -> bool:
        """Returns False in another thread than that of its start. Otherwise it will return to the present caller."""
        try:
            self._greenlet.parent = getcurrent()
        except ValueError:
            return False
        return True

    def resume(self) -> T | None:
        """Returns the function's result, or None if it has paused."""
        return cast("T | None", self._greenlet.switch())

    def pause(self) -> None:
        cast(greenlet, self._greenlet.parent).switch(None)

    def close(self) -> None:
        """Unwinds a paused function. The garbage collector does not free a suspended greenlet that is in a cycle."""
        if self._greenlet and self.can_resume():
            self._greenlet.throw()


class _Runner(greenlet):
    on_yield_point: Callable[[], None] | None = None


def _run_each() -> None:
    """Runs one function after another. Between two it refers to nothing, so that it is freed with its fiber."""
    outcome: list[object] = [None]
    while True:
        outcome.append(cast(greenlet, getcurrent().parent).switch(outcome.pop())())


class Fiber:
    """Runs a function that can be suspended at its yield points. It belongs to the thread that first uses it."""

    def __init__(self) -> None:
        self._runner: _Runner | None = None
        self._suspended: greenlet | None = None
        """The greenlet that has reached the yield point. The function may have started greenlets of its own."""

    def run[T](self, work: Callable[[], T], is_due: Callable[[], bool]) -> T | None:
        """Returns the result of `work`, or None at the first yield point at which `is_due`.

        While the fiber is suspended, a call continues the earlier function and ignores `work`.
        """
        caller, suspended = getcurrent(), self._suspended

        def on_yield_point() -> None:
            if is_due():
                self._suspended = getcurrent()
                caller.switch(None)

        if (runner := self._runner) is None or runner.dead:
            runner = self._runner = _Runner(_run_each)
            runner.switch()
        runner.on_yield_point = on_yield_point
        self._suspended = None
        try:
            return cast("T | None", runner.switch(work) if suspended is None else suspended.switch())
        finally:
            runner.on_yield_point = None

    def abandon(self) -> None:
        """Unwinds the suspended function, if there is one."""
        suspended, self._suspended = self._suspended, None
        while suspended is not None and suspended is not getcurrent():
            parent, suspended.parent = suspended.parent, getcurrent()
            suspended.throw()
            suspended = parent


def yield_point() -> None:
    current: greenlet | None = getcurrent()
    while current is not None and type(current) is not _Runner:
        current = current.parent
    if current is not None and current.on_yield_point is not None:
        current.on_yield_point()


def paced[T](items: Collection[T]) -> Iterable[T]:
    """Returns the items for one pass, with yield points among them if they are many."""
    return items if len(items) <= PACE else chain.from_iterable(_batches(items))


def _batches[T](items: Iterable[T]) -> Iterator[tuple[T, ...]]:
    for batch in batched(items, PACE, strict=False):
        yield batch
        yield_point()


def with_yield_points[A, T](hook: Callable[[A], T]) -> Callable[[A], T]:
    """Wraps a short function that a parser calls for every number or object, so that a long parse can be suspended."""
    turns = cycle(range(PACE))

    def call(argument: A) -> T:
        if not next(turns):
            yield_point()
        return hook(argument)

    return call


def paced_for[A, T](text: str, hook: Callable[[A], T]) -> Callable[[A], T]:
    """Returns a function that a pass over this text calls for its parts, with yield points if the text is long."""
    return hook if len(text) <= _SECTION_CHARACTERS else with_yield_points(hook)


def sections(text: str) -> Iterator[str]:
    """Yields a string in sections, with a yield point after each."""
    for start in range(0, len(text), _SECTION_CHARACTERS):
        yield text[start : start + _SECTION_CHARACTERS]
        yield_point()


def sort_by(positions: list[int], keys: list[Any], reverse: bool = False) -> None:
    """Sorts positions stably by their keys. It sorts ever longer sections, which Python's sort then only merges."""
    width = PACE
    while width < len(positions):
        for start in range(0, len(positions), width):
            section = slice(start, start + width)
            positions[section] = sorted(positions[section], key=keys.__getitem__, reverse=reverse)
            yield_point()
        width *= 8
    positions.sort(key=keys.__getitem__, reverse=reverse)


def yield_after(size: int) -> None:
    """A yield point between two steps that each copy, search or hash `size` bytes. Small values skip it."""
    if size > _BYTES_WITHOUT_YIELD_MAX:
        yield_point()
