"""Logs why connections with peers fail, without repeating itself on every attempt."""

import time
from collections import deque
from collections.abc import Callable

import structlog

ADMISSION_SECONDS = 30.0
"""With `admit_nodes`, a new node is refused until the leader has added it. Refusals for up to this long are a normal
part of its start, and cause no warning."""

QUIET_SECONDS = 10.0
"""How long attempts must keep failing before a warning is logged. They fail briefly in a healthy cluster: while the
other process starts or stops, or waits for the fork of a split."""

REMEMBERED_MAX = 4
"""How many warnings per peer are remembered. Both ends dial, so a few different errors alternate."""

UNKNOWN = "an unknown node"
"""The shared key of all peers that this node does not list, so that their names use no memory."""

log = structlog.get_logger()


class ConnectionErrors:
    """The warnings about each peer since it was last connected."""

    def __init__(self, now: Callable[[], float] = time.monotonic) -> None:
        self.expects_new_nodes = False
        """Whether the leader admits new nodes by itself (`admit_nodes`)."""
        self._now = now
        self._logged: dict[str, deque[str]] = {}
        self._refused: dict[str, tuple[float, float]] = {}
        """By peer, the first and the latest time of an unbroken series of refusals."""
        self._failed: dict[str, tuple[float, float]] = {}
        """The same for failures."""

    def warn(self, peer: str, message: str) -> None:
        """Logs a warning about `peer`, unless it was logged recently."""
        logged = self._logged.setdefault(peer, deque(maxlen=REMEMBERED_MAX))
        if message not in logged:
            logged.append(message)
            log.warning(message, peer=peer)

    def on_refusal(self, peer: str, message: str) -> None:
        """This node and `peer` do not accept each other as members. Warns, unless an admission may be under way."""
        if self._has_lasted(self._refused, peer, ADMISSION_SECONDS) or not self.expects_new_nodes:
            self.warn(peer, message)

    def on_failure(self, peer: str, message: str) -> None:
        """An attempt has failed in a way that a healthy cluster knows too. Warns if that lasts."""
        if self._has_lasted(self._failed, peer, QUIET_SECONDS):
            self.warn(peer, message)

    def _has_lasted(self, series: dict[str, tuple[float, float]], peer: str, seconds: float) -> bool:
        """Extends the peer's series, or starts a new one after a pause of that length."""
        now = self._now()
        first, latest = series.get(peer, (now, now))
        if now - latest > seconds:
            first = now
        series[peer] = first, now
        return now - first >= seconds

    def on_connected(self, peer: str) -> None:
        """Forgets the warnings about `peer`, so that they are logged again if they recur."""
        self._logged.pop(peer, None)
        self._refused.pop(peer, None)
        self._refused.pop(UNKNOWN, None)  # It may have been this peer, before it was admitted.
        self._failed.pop(peer, None)
