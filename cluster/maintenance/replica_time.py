"""The cluster time that one replica reports, with which gateways and clients date request ids.

The next entry refuses an id that is dated after it, or more than ten minutes before it. The time of the last entry is
safe against the first but not the second: it is as old as the cluster's downtime, or as its last command. The wall
clock may be wrong in either direction. The leader therefore sends its own time to the followers.
"""

from collections.abc import Callable

from konik.cluster.clock import MARGIN_MS, Clock, LeaderClock, Scheduler, Timer, TimeReading
from konik.cluster.consensus.driver import Driver
from konik.cluster.maintenance.clock_offsets import BROADCAST_SECONDS, ClockOffsets
from konik.cluster.maintenance.member_view import MemberView
from konik.cluster.peers import frames
from konik.statemachine.limits import CLIENT_ID_AGE_MS_MAX

LAG_MS_MAX = CLIENT_ID_AGE_MS_MAX // 2
"""How old an id may be when it is new. The other half of its life is for retries."""


class ReplicaTime:
    """Estimates the cluster time at one replica. While that is the leader, from `lead` until `follow`, it sends it."""

    def __init__(
        self,
        view: MemberView,
        driver: Driver,
        clocks: ClockOffsets,
        clock: Clock,
        scheduler: Scheduler,
        last_entry_ms: Callable[[], int],
        leader_clock: Callable[[], LeaderClock | None],
    ) -> None:
        self._view, self._driver, self._clock, self._scheduler = view, driver, clock, scheduler
        self._clocks, self._last_entry_ms, self._leader_clock = clocks, last_entry_ms, leader_clock
        self._reading: TimeReading | None = None
        """The last time that a leader has sent since this process started. The leader may have been this replica."""
        self._timer: Timer | None = None
        """The next broadcast. None unless this replica is the leader."""

    @property
    def now_ms(self) -> int:
        """A recent time that the next entry will have reached, or 0 at a new replica that has not met a leader."""
        logged_ms = self._last_entry_ms()
        if (leader_clock := self._leader_clock()) is not None:
            return max(logged_ms, leader_clock.now_ms() - MARGIN_MS)  # The next leader's clock may be behind.
        if self._reading is not None:
            return max(logged_ms, self._reading.now_ms(self._clock))
        # A new leader starts at the majority's time. This node may know too few clocks, so a recent entry is preferred.
        wall_ms = int(self._clocks.majority_wall() * 1000) - MARGIN_MS
        return wall_ms if 0 < logged_ms < wall_ms - LAG_MS_MAX else logged_ms

    @property
    def offset_ms(self) -> int:
        """How far the cluster time is ahead of the majority's clocks. Only the leader can tell that it is behind."""
        wall_ms = int(self._clocks.majority_wall() * 1000)
        if (leader_clock := self._leader_clock()) is not None:
            return leader_clock.now_ms() - wall_ms
        return max(0, self.now_ms - wall_ms)

    def lead(self) -> None:
        """Sends the time to all peers, now and then every BROADCAST_SECONDS."""
        self._reading = TimeReading(self.now_ms, self._clock.monotonic())
        for peer in self._view.peers():
            self._send(peer)
        self._timer = self._scheduler.call_at(self._clock.monotonic() + BROADCAST_SECONDS, self.lead)

    def follow(self) -> None:
        """Stops sending the time, because this replica is no longer the leader."""
        if self._timer is not None:
            self._timer.cancel()
        self._timer = None

    def on_connected(self, peer: str) -> None:
        """Sends the time to a peer that may have just started, if this replica is the leader."""
        if self._timer is not None:
            self._send(peer)

    def on_leader_time(self, peer: str, time_ms: int) -> None:
        """Records the time. Its sender is not checked, because the frame can precede the leader's first heartbeat."""
        self._reading = TimeReading(time_ms, self._clock.monotonic())

    def _send(self, peer: str) -> None:
        if self._view.peer(peer) is not None:
            self._driver.send(peer, frames.leader_time(self.now_ms))
