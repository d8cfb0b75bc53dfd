"""The iterators of `itertools` that run no code of the program, so that a run can keep them across a step."""

from typing import override

from konik.statemachine.programs.errors import value_error
from konik.statemachine.programs.meter import Meter
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.values.iteration import DONE, Iterator, iterator
from konik.statemachine.programs.values.kinds import List, Tuple


def _pull(meter: Meter, source: Iterator | None) -> Value:
    """Advances an inner iterator. None stands for one that has finished."""
    if source is None:
        return DONE
    meter.spend(2)
    meter.enter()
    item = source.advance(meter)
    meter.leave()
    return item


class Chain(Iterator):
    __slots__ = ("current", "parts")

    python_name = "itertools.chain"

    def __init__(self, meter: Meter, parts: Iterator) -> None:
        super().__init__(meter)
        self.parts = parts
        self.current: Iterator | None = None

    @override
    def advance(self, meter: Meter) -> Value:
        while (item := _pull(meter, self.current)) is DONE:
            self.current = None
            if (part := _pull(meter, self.parts)) is DONE:
                return DONE
            self.current = iterator(meter, part)
        return item


class LazySlice(Iterator):
    """`taken` counts the items of `inner` so far, and `following` is the position of the next item to give."""

    __slots__ = ("following", "inner", "step", "stop", "taken")

    python_name = "itertools.islice"

    def __init__(self, meter: Meter, inner: Iterator, start: int, stop: int | None, step: int) -> None:
        super().__init__(meter)
        self.inner: Iterator | None = inner
        self.taken = 0
        self.following = start
        self.stop = stop
        self.step = step

    @override
    def advance(self, meter: Meter) -> Value:
        while self.taken < self.following and _pull(meter, self.inner) is not DONE:
            self.taken += 1
        is_over = self.taken < self.following or (self.stop is not None and self.taken >= self.stop)
        if is_over or (item := _pull(meter, self.inner)) is DONE:
            self.inner = None
            return DONE
        self.taken += 1
        self.following += self.step
        if self.stop is not None:
            self.following = min(self.following, self.stop)
        return item


class Batches(Iterator):
    __slots__ = ("inner", "size", "strict")

    python_name = "itertools.batched"

    def __init__(self, meter: Meter, inner: Iterator, size: int, strict: bool) -> None:
        super().__init__(meter)
        self.inner = inner
        self.size = size
        self.strict = strict

    @override
    def advance(self, meter: Meter) -> Value:
        batch: list[Value] = []
        while len(batch) < self.size and (item := _pull(meter, self.inner)) is not DONE:
            meter.check_size(len(batch) + 1)
            batch.append(item)
        if self.strict and 0 < len(batch) < self.size:
            raise value_error("batched(): incomplete batch")
        return Tuple(meter, batch) if batch else DONE


class Pairs(Iterator):
    __slots__ = ("inner", "is_started", "previous")

    python_name = "itertools.pairwise"

    def __init__(self, meter: Meter, inner: Iterator) -> None:
        super().__init__(meter)
        self.inner: Iterator | None = inner
        self.is_started = False
        self.previous: Value = None

    @override
    def advance(self, meter: Meter) -> Value:
        first = self.previous if self.is_started else _pull(meter, self.inner)
        if first is DONE or (second := _pull(meter, self.inner)) is DONE:
            self.inner = None
            return DONE
        self.is_started = True
        self.previous = second
        return Tuple(meter, [first, second])


class LongestZip(Iterator):
    """`inners` has None in the place of each iterator that has finished."""

    __slots__ = ("fill", "inners")

    python_name = "itertools.zip_longest"

    def __init__(self, meter: Meter, inners: list[Value], fill: Value) -> None:
        super().__init__(meter)
        self.inners = Tuple(meter, inners)
        self.fill = fill

    @override
    def advance(self, meter: Meter) -> Value:
        meter.spend(2 + len(self.inners))
        inners = self.inners.all()
        items = [_pull(meter, inner) for inner in inners]
        active = [None if item is DONE else inner for inner, item in zip(inners, items, strict=True)]
        if active.count(None) > inners.count(None):
            self.inners = Tuple(meter, active)
        if active.count(None) == len(active):
            return DONE
        return Tuple(meter, [self.fill if item is DONE else item for item in items])


class Tee(Iterator):
    """One of several iterators that share `inner`, and the list of the items that it has given."""

    __slots__ = ("inner", "position", "seen")

    python_name = "itertools._tee"

    def __init__(self, meter: Meter, inner: Iterator, seen: List, position: int) -> None:
        super().__init__(meter)
        self.inner = inner
        self.seen = seen
        self.position = position

    @override
    def advance(self, meter: Meter) -> Value:
        meter.spend(4)
        if self.position == len(self.seen):
            if (item := _pull(meter, self.inner)) is DONE:
                return DONE
            meter.spend_items(1, len(self.seen))
            self.seen.items.append(item)
        self.position += 1
        return self.seen.items[self.position - 1]


class Selections(Iterator):
    """Gives tuples with one item from each pool. `positions` selects the next tuple, and is None after the last."""

    __slots__ = ("pools", "positions")

    def __init__(self, meter: Meter, pools: list[Value], first: list[int]) -> None:
        super().__init__(meter)
        self.pools = Tuple(meter, pools)
        is_possible = all(position < len(pool) for pool, position in zip(pools, first, strict=True))
        self.positions = Tuple(meter, first) if is_possible else None

    @override
    def advance(self, meter: Meter) -> Value:
        if self.positions is None:
            return DONE
        pools = self.pools.all()
        positions = self.positions.all()
        selected = Tuple(meter, [pool.items[position] for pool, position in zip(pools, positions, strict=True)])
        self.positions = None
        for place in reversed(range(len(pools))):
            meter.spend(4 + len(pools))
            if (rest := self.raised_from(place, positions, len(pools[place]))) is not None:
                self.positions = Tuple(meter, positions[:place] + rest)
                break
        return selected

    def raised_from(self, place: int, positions: list[int], size: int) -> list[int] | None:
        """The lowest positions from `place` on that have a higher one at `place`. None if its pool has no more."""
        raise NotImplementedError


class Product(Selections):
    __slots__ = ()

    python_name = "itertools.product"

    @override
    def raised_from(self, place: int, positions: list[int], size: int) -> list[int] | None:
        first = positions[place] + 1
        return [first] + [0] * (len(positions) - place - 1) if first < size else None


class Combinations(Selections):
    __slots__ = ()

    python_name = "itertools.combinations"

    @override
    def raised_from(self, place: int, positions: list[int], size: int) -> list[int] | None:
        first = positions[place] + 1
        stop = first + len(positions) - place
        return list(range(first, stop)) if stop <= size else None


class Multisets(Selections):
    __slots__ = ()

    python_name = "itertools.combinations_with_replacement"

    @override
    def raised_from(self, place: int, positions: list[int], size: int) -> list[int] | None:
        first = positions[place] + 1
        return [first] * (len(positions) - place) if first < size else None


class Permutations(Selections):
    __slots__ = ()

    python_name = "itertools.permutations"

    @override
    def raised_from(self, place: int, positions: list[int], size: int) -> list[int] | None:
        used = set(positions[:place])
        first = next((higher for higher in range(positions[place] + 1, size) if higher not in used), None)
        if first is None:
            return None
        used.add(first)
        free = [lower for lower in range(len(positions)) if lower not in used]
        return [first, *free[: len(positions) - place - 1]]
