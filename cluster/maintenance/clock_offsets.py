"""Compares this node's wall clock with those of the other voters.

A partition's time never goes back, so one entry from a clock that is hours ahead would displace it for much longer. The
leader therefore dates entries with a time that a majority's clocks have reached. Replication does not depend on clocks.
"""

from collections.abc import Callable
from dataclasses import dataclass
from math import inf
from typing import Final

from konik.cluster.clock import Clock, Scheduler, Timer
from konik.cluster.maintenance.member_view import MemberView
from konik.cluster.peers import frames
from konik.cluster.raft import quorum

BROADCAST_SECONDS: Final = 2.0
"""How often nodes send each other their time."""

SILENT_SECONDS_MAX: Final = 2.5 * BROADCAST_SECONDS

OFF_SECONDS: Final = 1.0
"""Two clocks agree if they differ by at most this. Frames take far less time than that."""


@dataclass(slots=True)
class _PeerClock:
    """A peer's wall clock minus this node's monotonic clock, which a step of this node's wall clock does not change.

    A delayed frame gives too low a value, so the higher of two readings counts. Frames that arrive together, as after a
    pause, are one reading.
    """

    read_at: float
    latest: float
    previous: float = -inf
    is_current: bool = True
    """False from a new connection until its first frame, because the peer may have restarted with another time."""


class ClockOffsets:
    """The clocks of the peers. That of a dead peer still counts: it decides between two survivors that disagree."""

    def __init__(
        self, view: MemberView, clock: Clock, scheduler: Scheduler, send: Callable[[str, tuple[object, ...]], bool]
    ) -> None:
        self._view, self._clock, self._scheduler, self._send = view, clock, scheduler, send
        self._peers: dict[str, _PeerClock] = {}
        self._timer: Timer | None = None

    def start(self) -> None:
        """Sends the time to the peers, now and then every BROADCAST_SECONDS."""
        for peer in self._view.peers():
            self._send_time(peer)
        self._timer = self._scheduler.call_at(self._clock.monotonic() + BROADCAST_SECONDS, self.start)

    def stop(self) -> None:
        if self._timer is not None:
            self._timer.cancel()

    def on_connected(self, peer: str) -> None:
        """Sends the time at once, so that it precedes any vote. A new leader therefore knows a majority's clocks."""
        if peer in self._peers:
            self._peers[peer].is_current = False
        self._send_time(peer)

    def on_peer_time(self, peer: str, wall_ms: int) -> None:
        now, known = self._clock.monotonic(), self._peers.get(peer)
        reading = wall_ms / 1000 - now
        if known is None or not known.is_current:
            self._peers[peer] = _PeerClock(now, reading)
        elif now - known.read_at < BROADCAST_SECONDS / 2:
            known.latest = max(known.latest, reading)
        else:
            self._peers[peer] = _PeerClock(now, reading, known.latest)

    def live_nodes(self) -> list[str]:
        """Returns this node, and the connected peers that send their time. A frozen peer keeps its connection."""
        since = self._clock.monotonic() - SILENT_SECONDS_MAX
        heard = (name for name, peer in self._peers.items() if peer.read_at >= since)
        return [self._view.node, *(name for name in heard if self._view.peer(name) is not None)]

    def error_of(self, name: str) -> float | None:
        """Returns by how many seconds a member's clock is ahead of a majority's, or behind if negative.

        It is 0 if there is no majority on either side, and None if that clock or a majority's are not known yet.
        """
        offsets, needed = self._voters()
        if len(offsets) < needed or (offset := self._offset(name)) is None:
            return None
        if name in self._peers and not self._peers[name].is_current:
            return None
        return max(0.0, offset - offsets[needed - 1]) + min(0.0, offset - offsets[-needed])

    def is_confirmed(self) -> bool:
        """Whether the clocks of a majority agree with this node's."""
        offsets, needed = self._voters()
        return sum(abs(offset) <= OFF_SECONDS for offset in offsets) >= needed

    def majority_wall(self) -> float:
        """Returns the latest time that a majority's clocks have reached, or the earliest of the fewer that are known.

        This node's own clock stands for that time if it agrees, because it is read without a delay.
        """
        if not self._peers:
            return self._clock.wall()
        offsets, needed = self._voters()
        offset = min(offsets[-needed:], default=0.0)
        return self._clock.wall() + (offset if abs(offset) > OFF_SECONDS else 0.0)

    def _voters(self) -> tuple[list[float], int]:
        """Returns the known offsets of the voters in ascending order, and how many voters are a majority."""
        offsets = [self._offset(name) for name in self._view.voters()]
        return sorted([offset for offset in offsets if offset is not None]), quorum.needed(len(offsets))

    def _offset(self, name: str) -> float | None:
        """Returns by how many seconds a member's clock is ahead of this node's."""
        if name == self._view.node:
            return 0.0
        if (known := self._peers.get(name)) is None:
            return None
        return max(known.latest, known.previous) + self._clock.monotonic() - self._clock.wall()

    def _send_time(self, peer: str) -> None:
        self._send(peer, frames.clock(int(self._clock.wall() * 1000)))
