"""The state that a replica has only as a follower, candidate or leader. Each change of role creates a new value.

These classes hold only data, and the modules in `rules` operate on them. All times are seconds of `State.now`.
"""

from collections import deque
from collections.abc import Hashable
from dataclasses import dataclass, field
from enum import Enum
from typing import NamedTuple

from konik.cluster.raft.progress import Progress


class Role(Enum):
    """A replica's role as status and metrics show it."""

    FOLLOWER = "follower"
    PRE_CANDIDATE = "pre-candidate"
    CANDIDATE = "candidate"
    LEADER = "leader"


@dataclass(slots=True)
class Follower:
    """A replica that takes its log from a leader, or waits for one."""

    leader: str | None
    """The leader of this term; None until one was heard."""
    heard: float
    """When the leader was last heard. For `min_timeout` after that no pre-vote is granted."""
    connected: bool
    """Whether the connection to the leader is up, as far as known. If it is not, pre-votes are granted at once."""
    deadline: float
    """When to campaign. Each message from the leader postpones it."""
    has_declined: bool = False
    """Whether it has ignored a TimeoutNow of this leader, because of a handicap."""
    answered: int = 0
    """The number of the last heartbeat that it has answered."""
    answered_at: float = 0.0

    @property
    def name(self) -> Role:
        return Role.FOLLOWER


@dataclass(slots=True)
class Candidate:
    """A replica that asks for votes, or for pre-votes."""

    pre: bool
    """Whether it asks for pre-votes and stays in its term. Otherwise it has entered a new term and asks for votes."""
    deadline: float
    """When to start another election if this one is still undecided."""
    votes: dict[str, bool] = field(default_factory=dict)
    """Whether each voter that answered, including this replica, granted its vote. Duplicate answers count once."""
    is_asked: bool = False
    """Whether the leader has asked it to take over."""

    @property
    def name(self) -> Role:
        return Role.PRE_CANDIDATE if self.pre else Role.CANDIDATE


class Read(NamedTuple):
    """A linearisable read that waits until this leader is confirmed (thesis §6.4)."""

    token: Hashable
    round: int
    """The number of the first heartbeat sent after the read arrived. A majority must answer it, or a later one."""
    commit: int
    """The index that must be applied where the read is served. The read waits until it is committed."""


class Transfer(NamedTuple):
    """A leadership transfer in progress (thesis §3.10). Proposals are refused meanwhile."""

    targets: tuple[str, ...]
    """The possible successors. The first one that has the whole log is chosen."""
    deadline: float
    """When the transfer is aborted and proposals are accepted again."""
    told: bool = False
    """Whether TimeoutNow was sent. It is sent once, to one peer."""


@dataclass(slots=True)
class Leader:
    """A replica that was elected in this term."""

    first: int
    """The index of the first entry of this term. Until it is committed, `commit` may be lower than what earlier leaders
    have acknowledged, so reads and membership changes wait for it."""
    progress: dict[str, Progress]
    """The progress of each peer, including learners, sorted by name."""
    voting: tuple[Progress, ...]
    """The values of `progress` that belong to voters. Quorums are counted over these and this replica."""
    heartbeat_due: float
    """When the next round of heartbeats is due."""
    number: int = 0
    """The number of the last Append or Heartbeat of this term. It increases with each, so that answers can be matched
    to requests. All heartbeats of one round share a number."""
    reads: deque[Read] = field(default_factory=deque)
    """The pending reads, in order of arrival. Neither `round` nor `commit` decreases along the queue."""
    transfer: Transfer | None = None
    """The leadership transfer in progress, if any."""
    is_successor: bool = False
    """Whether the previous leader has transferred its leadership to this replica."""

    @property
    def name(self) -> Role:
        return Role.LEADER
