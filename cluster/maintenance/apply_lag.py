"""Tells the leader whether a follower has applied its backlog.

Raft's acknowledgements show only what a follower has written. After a snapshot or a restart it writes the missing
entries at once, but may need seconds to apply them. As a new voter it would replace a working replica although it
answers no query, and as the leader it would stall the partition.

The leader therefore sends probes with its commit index, and the follower answers each when it has applied that index.
"""

from collections.abc import Callable
from dataclasses import dataclass
from math import inf
from typing import Final

from konik.cluster.clock import Clock
from konik.cluster.consensus.network import Peer
from konik.cluster.peers import frames

LAG_SECONDS_MAX: Final = 0.6
"""A follower must have applied what was committed this long ago. That covers two probes, without their round trip."""

LAG_ENTRIES_MAX: Final = 200
"""A replica with more committed entries to apply is catching up, and callers are better served by another one."""

WAIT_SECONDS_MAX: Final = 30.0
"""How long a backlog can delay a vote. A slow voter still protects the log, and the health check reports it."""


@dataclass(slots=True)
class _Probed:
    process: bytes
    first_probed: float
    applied_until: float = -inf
    """When the latest probe that it has answered was sent."""
    index: int = -1
    index_since: float = inf
    """The index in the latest probe, and when the first probe with that index was sent."""


class ApplyLag:
    """Both sides of the probes, on one replica."""

    def __init__(
        self,
        clock: Clock,
        send: Callable[[str, tuple[object, ...]], bool],
        peer: Callable[[str], Peer | None],
        commit: Callable[[], int],
        when_applied: Callable[[int, Callable[[], None]], None],
        is_log_full: Callable[[], bool] = lambda: False,
        round_trip: Callable[[str], float] = lambda name: 0.0,
    ) -> None:
        self._round_trip = round_trip
        self._clock, self._send, self._peer = clock, send, peer
        self._commit, self._when_applied, self._is_log_full = commit, when_applied, is_log_full
        self._followers: dict[str, _Probed] = {}

    def keeps_up(self, name: str) -> bool:
        """Whether the follower applies entries promptly. Each call probes it, so it must be called repeatedly."""
        if self._peer(name) is None:
            return False
        self.probe(name)
        return self._clock.monotonic() - self._followers[name].applied_until <= LAG_SECONDS_MAX + self._round_trip(name)

    def probe(self, name: str) -> None:
        """Sends a probe, unless the follower is known to have applied everything."""
        if (peer := self._peer(name)) is None:
            return
        now_ms, follower = int(self._clock.monotonic() * 1000), self._followers.get(name)
        now = now_ms / 1000
        if follower is None or follower.process != peer.process:
            follower = self._followers[name] = _Probed(peer.process, now)
        if follower.index != self._commit():
            follower.index, follower.index_since = self._commit(), now
        if follower.applied_until > follower.index_since:
            follower.applied_until = now
        else:
            self._send(name, frames.lag_probe(follower.index, now_ms))

    def may_vote(self, name: str) -> bool:
        """Like `keeps_up`, for a learner that has the log. It is also True after `WAIT_SECONDS_MAX` of probes."""
        if self.keeps_up(name):
            return True
        follower = self._followers.get(name)
        return follower is not None and self._clock.monotonic() - follower.first_probed >= WAIT_SECONDS_MAX

    def on_probe(self, leader: str, index: int, sent_ms: int) -> None:
        def answer() -> None:
            if not self._is_log_full():  # As the leader, it could accept no writes.
                self._send(leader, frames.lag_answer(sent_ms))

        self._when_applied(index, answer)

    def on_answer(self, name: str, sent_ms: int) -> None:
        """A time in the future belongs to a probe from before this machine's restart."""
        if (follower := self._followers.get(name)) is not None and sent_ms <= self._clock.monotonic() * 1000:
            follower.applied_until = sent_ms / 1000
