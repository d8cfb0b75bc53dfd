"""Delta debugging, which finds the few causes that a failure needs.

See Zeller and Hildebrandt, "Simplifying and isolating failure-inducing input", 2002.
"""

from collections.abc import Callable, Sequence
from typing import TypeVar

Cause = TypeVar("Cause")


def reduced(causes: Sequence[Cause], fails: Callable[[Sequence[Cause]], bool]) -> list[Cause]:
    """Returns a subset of `causes` that still fails, and from which no single cause can be removed.

    It tries each cause alone first, because most failures need only one.
    """
    for cause in causes:
        if fails([cause]):
            return [] if fails([]) else [cause]
    left, parts = list(causes), 2
    while left:
        size = -(-len(left) // parts)
        chunks = [left[start : start + size] for start in range(0, len(left), size)]
        smaller = next(
            (rest for chunk in chunks if fails(rest := [cause for cause in left if cause not in chunk])), None
        )
        if smaller is not None:
            left, parts = smaller, max(parts - 1, 2)
        elif size == 1:
            break
        else:
            parts = min(2 * parts, len(left))
    return left
