"""Detects contention: several tenants are using the node at the same time.

Under contention the node gives up some throughput, so that no tenant delays the others for long.
"""

from math import inf

from konik.cluster.clock import Clock

CONTENTION_SECONDS = 1.0
"""How long contention lasts after a call by a different tenant."""


class Contention:
    """Tracks the last tenant that called, and when the calling tenant last changed."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._last = ""
        self.until = -inf
        """The monotonic time at which contention ends, unless another tenant calls first."""

    def note(self, tenant: str) -> None:
        """Records a call by the tenant. The node's own calls have an empty tenant and do not count."""
        if tenant in ("", self._last):
            return
        if self._last:
            self.until = self._clock.monotonic() + CONTENTION_SECONDS
        self._last = tenant

    @property
    def is_shared(self) -> bool:
        """Whether more than one tenant has called within about CONTENTION_SECONDS."""
        return self._clock.monotonic() < self.until
