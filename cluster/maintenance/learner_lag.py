"""Tells the leader when a learner has applied its backlog.

Raft's acknowledgements show only what a learner has written. After a snapshot it writes the missing entries at once,
but may need seconds to apply them. With a vote it would then replace a working replica, although it answers no query.

The leader therefore sends probes with its commit index, and the learner answers each when it has applied that index.
"""

from collections.abc import Callable
from dataclasses import dataclass
from math import inf
from typing import Final

from konik.cluster.clock import Clock
from konik.cluster.consensus.network import Peer
from konik.cluster.peers import frames

LAG_SECONDS_MAX: Final = 0.6
"""A learner must have applied what was committed this long ago. That covers the leader's last two probes."""

WAIT_SECONDS_MAX: Final = 30.0
"""How long a backlog can delay a vote. A slow voter still protects the log, and the health check reports it."""


@dataclass(slots=True)
class _Learner:
    process: bytes
    first_probed: float
    applied_until: float = -inf
    """When the latest probe that it has answered was sent."""


class LearnerLag:
    """Both sides of the probes, on one replica."""

    def __init__(
        self,
        clock: Clock,
        send: Callable[[str, tuple[object, ...]], bool],
        peer: Callable[[str], Peer | None],
        commit: Callable[[], int],
        when_applied: Callable[[int, Callable[[], None]], None],
    ) -> None:
        self._clock, self._send, self._peer = clock, send, peer
        self._commit, self._when_applied = commit, when_applied
        self._learners: dict[str, _Learner] = {}

    def is_ready(self, name: str) -> bool:
        """Whether a learner that has the log may vote. Each call sends a probe, so it must be called repeatedly."""
        if (peer := self._peer(name)) is None:
            return False
        if peer.protocol < frames.LAG_PROBE_SINCE:
            return True
        now, learner = self._clock.monotonic(), self._learners.get(name)
        if learner is None or learner.process != peer.process:
            learner = self._learners[name] = _Learner(peer.process, now)
        self._send(name, frames.lag_probe(self._commit(), int(now * 1000)))
        return now - learner.applied_until <= LAG_SECONDS_MAX or now - learner.first_probed >= WAIT_SECONDS_MAX

    def on_probe(self, leader: str, index: int, sent_ms: int) -> None:
        def answer() -> None:
            self._send(leader, frames.lag_answer(sent_ms))

        self._when_applied(index, answer)

    def on_answer(self, name: str, sent_ms: int) -> None:
        """A time in the future belongs to a probe from before this machine's restart."""
        if (learner := self._learners.get(name)) is not None and sent_ms <= self._clock.monotonic() * 1000:
            learner.applied_until = sent_ms / 1000
