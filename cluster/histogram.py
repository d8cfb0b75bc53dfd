"""A histogram with fixed buckets, as Prometheus defines it."""

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from typing import Final, Self

SECONDS: Final = (0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 15.0)
"""Bucket bounds for durations, from a sync of a fast disk to a call that waits for a leader."""

COUNTS: Final = tuple(float(2**power) for power in range(13))
"""Bucket bounds for batch sizes: 1 to 4096."""


class Histogram:
    """Counts the values that were added since the process started.

    Adding a value costs one bisection and two additions, which is cheap enough for every call. One thread may add while
    others read, but a reader may miss the latest value.
    """

    __slots__ = ("_bounds", "_counts", "total")

    def __init__(self, bounds: Sequence[float]) -> None:
        """`bounds` are the inclusive upper bounds of the buckets, in ascending order."""
        self._bounds = bounds
        self._counts = [0] * (len(bounds) + 1)
        self.total = 0.0
        """The sum of all values."""

    def fields(self) -> tuple[Sequence[float], Sequence[int], float]:
        """Returns the arguments of `from_fields`, for sending the histogram to another process."""
        return self._bounds, self._counts, self.total

    @classmethod
    def from_fields(cls, bounds: Sequence[float], counts: Sequence[int], total: float) -> Self:
        histogram = cls(bounds)
        histogram._counts, histogram.total = list(counts), total
        return histogram

    def add(self, value: float) -> None:
        self._counts[bisect_left(self._bounds, value)] += 1
        self.total += value

    @property
    def count(self) -> int:
        """The number of values."""
        return sum(self._counts)

    def cumulative(self) -> Iterator[tuple[str, int]]:
        """Yields each bound in Prometheus' notation, with the number of values up to it. The last is infinity."""
        count = 0
        for bound, in_bucket in zip((*map(str, self._bounds), "+Inf"), self._counts, strict=True):
            count += in_bucket
            yield bound, count
