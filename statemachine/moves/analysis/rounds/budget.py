# Frozen: old entries run this module in `apply`. See `__init__.py` before you change it.
"""Bounds the time of a comparison, with the same result on every replica."""

from typing import Final

VISITS_MAX: Final = 1_000_000
DEPTH_MAX: Final = 100
"""How deeply expressions, the functions that they call, types and branches are followed."""


class TooComplex(Exception):
    """The analysis has reached a limit, or has met a graph that the compiler does not generate."""


class VisitBudget:
    def __init__(self, share: float = 1) -> None:
        """The budget is this multiple of the limit."""
        self.spent, self._limit = 0, VISITS_MAX * share

    def spend(self, visits: int, depth: int = 0) -> None:
        self.spent += visits
        if self.spent > self._limit or depth > DEPTH_MAX:
            raise TooComplex
