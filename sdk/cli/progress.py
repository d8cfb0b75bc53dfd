"""Shows how far long work has come, and how long the rest will take."""

from collections import deque
from collections.abc import Callable
from time import monotonic
from typing import Final

from konik.sdk.cli.output import print_note
from konik.sdk.cli.values import duration

QUIET_S: Final = 2.0
LINE_EVERY_S: Final = 5.0
RATE_OVER_S: Final = 60.0
"""The cluster paces its work by its load, so only the recent rate counts."""


class TimeLeft:
    """Estimates the remaining time from the recent rate."""

    def __init__(self) -> None:
        self._samples = deque[tuple[float, int]]()

    def describe(self, done: int, total: int, now: float, bound: str = "about") -> str:
        """Returns a phrase such as ", about 3 min left", or "" while the rate is unknown."""
        samples = self._samples
        samples.append((now, done))
        while len(samples) > 2 and now - samples[1][0] >= RATE_OVER_S:
            samples.popleft()
        since, done_then = samples[0]
        if not done_then < done < total:
            return ""
        return f", {bound} {duration(max(1, round((total - done) * (now - since) / (done - done_then))))} left"


def progress_lines(activity: str, now: Callable[[], float] = monotonic) -> Callable[[int, int], None]:
    """Returns a function that takes the runs that are done and their total, and prints a line now and then."""
    time_left, due = TimeLeft(), now() + QUIET_S

    def update(done: int, total: int) -> None:
        nonlocal due
        left = time_left.describe(done, total, now())
        if now() >= due:
            due = now() + LINE_EVERY_S
            print_note(f"{activity}: {done:,} {f'of about {total:,} ' if total > done else ''}runs{left}")

    return update
