"""Notices on the receiving side that a link is the bottleneck, and measures its rate."""

from typing import Final

WINDOW_SECONDS: Final = 2.0
BUSY_SHARE_MIN: Final = 0.5

DRAINED_BYTES_MAX: Final = 128 << 10
"""After a longer read the kernel may have held more, so the wait was for this process and not for the link."""


class Saturation:
    """A link is saturated while the receiver spends most of its time waiting for the rest of a frame."""

    def __init__(self) -> None:
        self._waiting_since: float | None = None
        self._started = self._waited = 0.0
        self._bytes = 0
        self._rate = self._rate_until = 0.0

    def on_read(self, size: int, now: float, *, is_within_frame: bool) -> None:
        if self._waiting_since is not None and size <= DRAINED_BYTES_MAX:
            self._waited += now - self._waiting_since
            self._bytes += size
        self._waiting_since = now if is_within_frame else None
        if (passed := now - self._started) >= WINDOW_SECONDS:
            if self._waited >= BUSY_SHARE_MIN * passed:
                self._rate, self._rate_until = 8 * self._bytes / self._waited, now + 2 * WINDOW_SECONDS
            self._started, self._waited, self._bytes = now, 0.0, 0

    def bits_per_s(self, now: float) -> float:
        """Returns the rate of a link that was saturated a moment ago, or else 0."""
        return self._rate if now < self._rate_until else 0.0
