"""The leader's view of each peer: how much of the log it has, and what may be sent to it now.

    PROBE      → REPLICATE   an Append is accepted
    PROBE      → SNAPSHOT    the peer rejects even the oldest entry
    REPLICATE  → PROBE       an Append is rejected, the connection changes, or the next entry was deleted
    SNAPSHOT   → PROBE       the transfer has finished or failed
    SNAPSHOT   → REPLICATE   an acknowledgement shows that the peer has the base after all

`match` must never decrease, and a stale rejection must never change `next`.
"""

from collections import deque
from enum import Enum
from typing import NamedTuple


class Mode(Enum):
    """How a leader sends to a peer. The modes are etcd's (raft/tracker/progress.go)."""

    PROBE = "probe"
    """The point where the logs diverge is unknown. One Append is sent at a time, until one is accepted."""
    REPLICATE = "replicate"
    """The logs are equal up to `match`. Appends are pipelined, up to `Settings.window_bytes` unacknowledged."""
    SNAPSHOT = "snapshot"
    """The peer lacks entries that were deleted. It gets no Appends until a snapshot has been sent."""


class Inflight(NamedTuple):
    """An Append with entries that is not yet acknowledged."""

    number: int  # of the Append
    last: int  # index of its last entry
    bytes: int


class RoundTrip:
    """Times one heartbeat at a time, as TCP does with its segments."""

    __slots__ = ("_previous", "seconds", "timed")

    SECONDS_MAX = 1.0
    """A longer time is a queue or a pause, and not a distance."""

    def __init__(self) -> None:
        self.seconds = self._previous = 0.0
        """The shorter of the last two times."""
        self.timed: tuple[int, float] | None = None
        """The number of the heartbeat that is being timed, and when it was sent."""

    def on_sent(self, number: int, now: float) -> None:
        self.timed = self.timed or (number, now)

    def on_answer(self, number: int, now: float) -> None:
        if self.timed is not None and number >= self.timed[0]:
            latest = min(now - self.timed[1], self.SECONDS_MAX)
            self.seconds, self._previous, self.timed = min(latest, self._previous), latest, None


class Progress:
    """The replication state of one peer. A new leader starts with new instances.

    Invariant: match < next.
    """

    __slots__ = (
        "probe_sent",
        "first_number",
        "heartbeat_acked",
        "inflight",
        "inflight_bytes",
        "heard",
        "match",
        "mode",
        "next",
        "resend",
        "round_trip",
        "pin",
        "pin_until",
        "is_fetching",
        "since",
        "sent_commit",
    )

    def __init__(self, next_index: int, since: int, now: float, first_number: int = 0) -> None:
        self.first_number = first_number
        """The number of the first message to this peer. An answer with a lower number comes from an earlier member with
        the same name and a different data directory, and must be ignored."""
        self.match = 0
        """The index up to which the peer's log is known to be durable and equal to the leader's. Never decreases,
        because the commit index is based on it. 0 until the peer has accepted an Append."""
        self.heard = now
        """When the peer last answered. A leader that has not heard from a majority for long enough steps down."""
        self.heartbeat_acked = 0
        """The number of the latest heartbeat that the peer has answered. Reads wait for this on a majority."""
        self.round_trip = RoundTrip()
        self.sent_commit = 0
        """The highest commit index sent to the peer. When `match` allows a higher one, a Commit is sent."""
        self.pin: int | None = None
        """The index after which the log's tail is kept for the peer, or None. It is set while the peer gets a snapshot
        or entries of the tail, and until it has caught up. A slow peer would otherwise need snapshots for ever."""
        self.pin_until = now
        """When the pin expires, except in SNAPSHOT."""
        self.is_fetching = False
        """Whether entries for the peer are being read from the tail."""
        self.probe(next_index, since)

    def probe(self, next_index: int, since: int) -> None:
        """Enter PROBE, and search for the point where the logs diverge, starting at `next_index`.

        Unanswered Appends are forgotten. Rejections of messages numbered below `since` will be ignored.
        """
        self.mode = Mode.PROBE
        self.next = next_index
        """The index of the next entry to send. In REPLICATE, all entries between `match` and `next` are in flight. In
        PROBE, it is a guess that each rejection corrects."""
        self.since = since
        """The number of the first message sent since `next` was last corrected. A rejection of an earlier message is
        stale, and must not correct it again."""
        self.probe_sent = 0
        """In PROBE, 0 if an Append may be sent. Otherwise the number of the last message sent. The next Append waits
        for an answer to that message or to a later heartbeat."""
        self.resend = False
        """In REPLICATE, whether an Append seems to be lost, so that one is due even if there is nothing new to send."""
        self.inflight: deque[Inflight] = deque()
        """The Appends with entries that are not acknowledged yet, in the order of sending. Only in REPLICATE."""
        self.inflight_bytes = 0
        """The total size of `inflight`. No more entries are sent once it reaches `Settings.window_bytes`."""

    def may_send(self, last: int, window_bytes: int) -> bool:
        """Whether an Append to this peer is due, with entries or without; `last` is the end of the leader's log."""
        if self.mode is Mode.REPLICATE:
            return self.resend or (self.next <= last and self.has_capacity(window_bytes))
        return self.mode is Mode.PROBE and not self.probe_sent

    def has_capacity(self, window_bytes: int) -> bool:
        """Whether an Append may carry entries. An empty Append only asks for the peer's position."""
        return self.inflight_bytes < window_bytes

    def on_sent(self, number: int, count: int, size: int) -> None:
        """Record that Append `number` was sent with `count` entries from `next`, of `size` bytes in total."""
        if self.mode is Mode.PROBE:
            self.probe_sent = number
            return
        self.resend = False
        if count:
            self.next += count
            self.inflight.append(Inflight(number, self.next - 1, size))
            self.inflight_bytes += size

    def on_accepted(self, index: int, base: int) -> None:
        """Handle an accepted Append: the peer's log is durable and equal to the leader's up to `index`.

        `base` is the base of the leader's log.
        """
        self.match = max(self.match, index)
        self.next = max(self.next, self.match + 1)
        while self.inflight and self.inflight[0].last <= self.match:
            self.inflight_bytes -= self.inflight.popleft().bytes
        # A late acknowledgement ends SNAPSHOT only if the log still holds every entry that the peer lacks.
        if self.mode is Mode.PROBE or self.match >= base:
            self.mode, self.probe_sent = Mode.REPLICATE, 0

    def on_rejected(self, number: int, place: int, base: int, since: int) -> None:
        """Handle the rejection of Append `number`, with the peer's hint to continue at index `place`.

        The leader can send the entries after `base`. The peer needs a snapshot only if it has rejected the base itself.
        A hint below the base is not enough, because the hint may be just after its commit index while it holds more.
        """
        if number < self.since or self.mode is Mode.SNAPSHOT:
            return
        # `next <= base + 1` means that the rejected probe was at the base, so there is no earlier entry to try.
        if self.mode is Mode.PROBE and self.next <= base + 1 and place <= base:
            self.probe(base + 1, since)
            self.mode = Mode.SNAPSHOT
        else:
            self.probe(max(place, self.match + 1, base + 1), since)

    def on_heartbeat_answer(self, number: int) -> None:
        """Handle the answer to heartbeat `number`.

        An Append that was sent before that heartbeat and is still unanswered may be lost, so another one becomes due.
        """
        self.heartbeat_acked = max(self.heartbeat_acked, number)
        if self.probe_sent < number:
            self.probe_sent = 0
        self.resend = bool(self.inflight) and self.inflight[0].number < number
