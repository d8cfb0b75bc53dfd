"""The contract between the Raft core and its driver: what to write, send and apply, and the core's settings.

The driver must not send a message of `Ready.after`, or call `Core.synced`, before the corresponding write is durable.
"""

from collections.abc import Hashable
from dataclasses import dataclass
from typing import NamedTuple

from konik.cluster.raft.messages import (
    Append,
    Commit,
    Entry,
    Heartbeat,
    HeartbeatAnswer,
    Message,
    RequestVote,
    TimeoutNow,
    VoteAnswer,
)

BEFORE_SYNC = frozenset({Append, Heartbeat, Commit, TimeoutNow, HeartbeatAnswer})
"""The message types that may be sent before the sync, in addition to pre-votes and their answers. They promise nothing
that a crash could break. Sending Appends early lets leader and followers write concurrently (thesis §10.2.1)."""
_VOTING = (RequestVote, VoteAnswer)


class HardState(NamedTuple):
    """The term, vote and commit index, which must survive a crash (Raft figure 2)."""

    term: int
    vote: str | None
    commit: int  # not needed for safety; lets a restarted replica apply its entries before it finds a leader


class Ready(NamedTuple):
    """The work that results from the inputs since the last Ready."""

    number: int
    """The number of the last write issued, in this Ready or an earlier one. 0 before the first write."""
    hard_state: HardState | None
    """Term, vote and commit index, to be written together with `entries` in one transaction; None: nothing to write."""
    entries: tuple[Entry, ...]
    """Entries to write. They replace all stored entries from the first one's index."""
    before: tuple[tuple[str, Message], ...]
    """Messages, each with its peer, that may be sent at once, in this order."""
    after: tuple[tuple[str, Message], ...]
    """Messages, each with its peer, to be sent in this order once write `number` and all before it are synced."""
    committed: tuple[Entry, ...]
    """Entries to apply, in order. Each index is delivered once, unless `Core.installed` has reset the applied index."""
    reads: tuple[tuple[Hashable, int | None], ...]
    """Each confirmed read's token, and the index that must be applied before it is served. None means that this replica
    is no longer the leader, so the read must be retried on another one."""
    snapshots: tuple[str, ...]
    """Peers that the log cannot serve. Send each a snapshot, and call `Core.snapshot_started`. Always call
    `Core.snapshot_done`, even after a failure, because the peer gets no entries until then."""
    reset: bool = False
    """Whether the whole stored log is to be deleted before `entries` are written."""
    fetches: tuple[tuple[str, int], ...] = ()
    """Peers that need entries of the log's tail, each with the index after which to read. Always call `Core.fetched`,
    even after a failure."""


@dataclass(frozen=True, slots=True)
class Settings:
    """Times in seconds, and sizes in bytes. Sizes count `log.ENTRY_OVERHEAD_BYTES` for each entry besides its data."""

    min_timeout: float = 0.3
    """The shortest election timeout. A follower that heard its leader within this time grants no pre-vote, and a leader
    that has not heard from a majority for this long steps down."""
    max_timeout: float = 0.6
    """The longest election timeout. Timeouts are spread evenly between the two."""
    heartbeat: float = 0.1
    """The time between two rounds of heartbeats."""
    leader_gone: float = 0.01
    """How long a follower waits before it campaigns when its connection to the leader was reset or refused."""
    leader_gone_rank: float = 0.1
    """The extra delay per voter, other than the leader, whose name sorts before the follower's."""
    retry_min: float = 0.05
    """The shortest delay before another election after a majority has refused its vote."""
    retry_max: float = 0.15
    """The longest such delay."""
    transfer: float = 0.2
    """How long a transfer may take before proposals are accepted again. A distant successor gets three round trips."""
    batch_bytes: int = 1 << 20
    """An Append takes entries until they reach this size."""
    window_bytes: int = 8 << 20
    """No more entries are sent to a peer while this much is unacknowledged."""
    log_bytes: int = 256 << 20
    """`Core.propose` refuses entries while the log in memory holds this much."""
    pin_seconds: float = 300.0
    """How long a peer that is catching up pins the log's tail without accepting an Append."""

    def __post_init__(self) -> None:
        if not 0 < self.heartbeat < self.min_timeout <= self.max_timeout:
            raise ValueError("0 < heartbeat < min_timeout <= max_timeout must hold")
        if not 0 < self.retry_min <= self.retry_max:
            raise ValueError("0 < retry_min <= retry_max must hold")
        if min(self.leader_gone, self.leader_gone_rank, self.transfer) <= 0:
            raise ValueError("leader_gone, leader_gone_rank and transfer must be positive")
        if min(self.batch_bytes, self.window_bytes, self.log_bytes, self.pin_seconds) <= 0:
            raise ValueError("batch_bytes, window_bytes, log_bytes and pin_seconds must be positive")


class Outbox:
    """Collects the messages, confirmed reads and snapshot requests for the next Ready. The fields are as in `Ready`.

    Only `BEFORE_SYNC` decides whether a message may be sent before its write is durable, never the code that sends it.
    """

    __slots__ = ("after", "before", "fetches", "reads", "snapshots")

    def __init__(self) -> None:
        self.before: list[tuple[str, Message]] = []
        self.after: list[tuple[str, Message]] = []
        self.reads: list[tuple[Hashable, int | None]] = []
        self.snapshots: list[str] = []
        self.fetches: list[tuple[str, int]] = []

    def __bool__(self) -> bool:
        return bool(self.before or self.after or self.reads or self.snapshots or self.fetches)

    def send(self, peer: str, message: Message) -> None:
        """Queue a message to be sent before or after the sync, depending on its type."""
        kind = type(message)
        early = kind in BEFORE_SYNC or (isinstance(message, _VOTING) and message.pre)
        (self.before if early else self.after).append((peer, message))
