"""The state that a replica has in every role, and the transitions that several roles share.

Only this module changes the term, vote and commit index, or truncates the log. It therefore asserts the invariants of
Raft figure 3.
"""

from collections.abc import Sequence

from konik.cluster.raft.invariant import BrokenInvariant
from konik.cluster.raft.log import Log
from konik.cluster.raft.membership import Membership, is_membership, unpack
from konik.cluster.raft.messages import Entry
from konik.cluster.raft.ready import HardState, Outbox, Settings
from konik.cluster.raft.roles import Candidate, Follower, Leader
from konik.cluster.raft.writes import Writes

BACKOFF_DOUBLINGS_MAX = 2


class State:
    """The fields of one replica that outlive a change of role. What belongs to a role is in `roles`.

    Invariant: log.base <= applied <= commit <= log.last.
    """

    __slots__ = (
        "applied",
        "barren_terms",
        "_directories",
        "_memberships",
        "chance",
        "commit",
        "voting_peers",
        "handicap",
        "is_voter",
        "leader_of_term",
        "log",
        "me",
        "now",
        "outbox",
        "peers",
        "role",
        "settings",
        "tail_base",
        "term",
        "vote",
        "writes",
    )

    def __init__(
        self,
        me: str,
        directories: tuple[str, ...],
        membership: Membership,
        settings: Settings,
        hard_state: HardState,
        log: Log,
        applied: int,
    ) -> None:
        self.me, self.settings = me, settings
        self._directories = directories
        """The directories that identify this replica. A member named `me` with another one is a different member."""
        self.now = 0.0
        """The time of the driver's latest call, in seconds of its monotonic clock. Never goes back."""
        self.chance = 0.5
        """The random number, from 0 to 1, that the driver gave with the latest tick. It spreads election timeouts."""
        self.handicap = False
        """Whether this replica leaves the leadership to others if it can; see `Core.handicap`."""
        self.barren_terms = 0
        """How many terms this replica has entered since its commit index last rose."""
        self.term = hard_state.term
        """The highest term that this replica has entered. Never decreases; only `enter` changes it."""
        self.vote = hard_state.vote
        """The candidate that has this replica's vote in `term`, or None. Given once per term, and durable before sent.
        """
        self.commit = max(hard_state.commit, applied)
        """The highest index that is known to be committed. Never decreases, and nothing up to it is ever truncated."""
        self.log = log
        """The entries from the base, which the checkpoint covers. A leader may still replace those after `commit`."""
        self.tail_base: int | None = None
        """The index after which the log's tail on disk may have entries, or None without a tail. The tail shrinks
        without notice, so this is too low until a fetch fails."""
        self.applied = applied
        """The index up to which entries have been delivered to be applied. `Core.ready` raises it to `commit`. It
        decreases only when a snapshot with a lower index is installed."""
        if not log.base <= applied <= self.commit <= log.last:
            raise BrokenInvariant(
                f"log {log.base} to {log.last}, applied {applied}, committed {self.commit}: out of order"
            )
        self._memberships: list[tuple[int, Membership]] = [(applied, membership)]
        """Memberships with the index at which each took effect, ascending. The last is the current one. Earlier ones
        are kept for checkpoints, and because the last one's entry may be truncated."""
        self._update_peers()
        self.add_memberships(log.slice(applied + 1, log.last))
        self.leader_of_term: str | None = None
        """The leader of `term`, if known. A term has at most one (Election Safety), so this is set once per term."""
        self.writes = Writes(log.last)
        """How much of the log has been issued for writing, and how much is durable."""
        self.outbox = Outbox()
        """The output for the next Ready, except writes and committed entries. Empty after each Ready."""
        self.role: Follower | Candidate | Leader = Follower(None, 0.0, False, 0.0)
        """The current role and its state. A change of role always creates a new value."""
        if log.last_term > self.term:  # the log starts at a snapshot from a later term
            self.enter(log.last_term, None)

    @property
    def is_log_full(self) -> bool:
        """Whether proposals must wait for a cut. A base alone never fills the log, because no cut could remove it."""
        return self.log.bytes >= self.settings.log_bytes and self.log.last > self.log.base

    @property
    def oldest(self) -> int:
        """The lowest index after which entries can be sent, from the tail or from memory."""
        return self.log.base if self.tail_base is None else self.tail_base

    # membership

    @property
    def membership(self) -> Membership:
        """The current membership: the latest in the log, committed or not (Raft §6)."""
        return self._memberships[-1][1]

    @property
    def membership_since(self) -> int:
        """The index of the entry or checkpoint that holds the current membership."""
        return self._memberships[-1][0]

    def membership_at(self, index: int) -> Membership:
        """The membership after entry `index`, which must not be before the log's base."""
        for since, membership in reversed(self._memberships):
            if since <= index:
                return membership
        raise BrokenInvariant(f"asked for the members at {index}, they are known from {self._memberships[0][0]} on")

    def add_memberships(self, entries: Sequence[Entry]) -> None:
        """Adopt the memberships among `entries`, which were just appended to the log."""
        lists = [(entry.index, unpack(entry.data)) for entry in entries if is_membership(entry.data)]
        if lists:
            self._memberships += lists
            self._update_peers()

    def _update_peers(self) -> None:
        """Derive `peers`, `voting_peers` and `is_voter` from the current membership."""
        membership, me = self.membership, self.membership.get(self.me)
        self.peers = tuple(name for name in membership.names if name != self.me)
        """All members except this replica, including learners, sorted by name."""
        self.voting_peers = tuple(name for name in membership.voters if name != self.me)
        """The peers that are voters. Quorums are counted over these and this replica."""
        # A node that lost its data directory has forgotten its log and votes, so its name alone does not make it a
        # voter.
        self.is_voter = me is not None and me.votes and me.directory in self._directories
        """Whether this replica may campaign: the membership has a voter with its name and data directory."""

    def _truncate_memberships(self, first: int) -> None:
        """Revert to the membership before entry `first`, at which the log was truncated."""
        while self._memberships[-1][0] >= first:
            self._memberships.pop()
        self._update_peers()

    def compact_memberships(self) -> None:
        """Drop the memberships that were superseded at or before the log's base."""
        while len(self._memberships) > 1 and self._memberships[1][0] <= self.log.base:
            del self._memberships[0]

    def reset_memberships(self, index: int, membership: Membership, replaced: bool) -> None:
        """Start from `membership`, which belongs to an installed snapshot at `index`.

        Later memberships are kept, unless the log was `replaced` too.
        """
        later = () if replaced else (each for each in self._memberships if each[0] > index)
        self._memberships = [(index, membership), *later]
        self._update_peers()

    # changes that several roles share

    def campaign_at(self, low: float, high: float) -> float:
        """A random time `low` to `high` seconds from now."""
        return self.now + low + (high - low) * self.chance

    @property
    def backoff(self) -> int:
        """The factor for election timeouts. It grows from the third term that commits nothing, so not in a failover."""
        return 1 << min(max(self.barren_terms - 2, 0), BACKOFF_DOUBLINGS_MAX)

    def election_deadline(self) -> float:
        """A random time one election timeout from now."""
        backoff = self.backoff
        return self.campaign_at(backoff * self.settings.min_timeout, backoff * self.settings.max_timeout)

    def campaign_due(self, role: Follower | Candidate) -> float:
        """The role's deadline, plus `max_timeout` for as long as this replica has a handicap."""
        return role.deadline + (self.settings.max_timeout if self.handicap else 0.0)

    def enter(self, term: int, vote: str | None) -> None:
        """Set the term and vote. Raises BrokenInvariant for a lower term, or a second vote in the same term."""
        if term < self.term or (term == self.term and self.vote not in (None, vote)):
            raise BrokenInvariant(f"vote for {vote} in term {term} after one for {self.vote} in term {self.term}")
        if term > self.term:
            self.leader_of_term = None
            self.barren_terms += 1
        self.term, self.vote, self.writes.hard_state_changed = term, vote, True

    def follow(self, leader: str | None, deadline: float | None = None) -> None:
        """Become a follower of `leader`, which may be None. Campaigns at `deadline`, or after an election timeout."""
        if isinstance(self.role, Leader):
            self.outbox.reads += [(read.token, None) for read in self.role.reads]
            self.outbox.snapshots.clear()
        if deadline is None:
            deadline = self.election_deadline()
        self.role = Follower(leader, self.now, leader is not None, deadline)

    def advance_term(self, term: int) -> None:
        """Enter the higher term that a peer is in, as a follower.

        The election deadline stays: a higher term alone is no reason to wait longer for a leader (Raft §5.2).
        """
        self.enter(term, None)
        self.follow(None, None if isinstance(self.role, Leader) else self.role.deadline)

    def discount_pause(self, seconds: float) -> None:
        """Do not count the last `seconds` as silence of the peers, because this process was paused."""
        role = self.role
        if isinstance(role, Leader):
            for peer in role.progress.values():
                peer.heard += seconds
        else:
            role.deadline += seconds
            if isinstance(role, Follower):
                role.heard += seconds

    def acknowledge_leader(self, leader: str) -> None:
        """Record the leader of this term. Raises BrokenInvariant if the term already has a different one."""
        if self.leader_of_term not in (None, leader):
            raise BrokenInvariant(f"{leader} and {self.leader_of_term} both lead term {self.term}")
        self.leader_of_term = leader

    def replace(self, entries: tuple[Entry, ...]) -> None:
        """Write `entries` to the log, replacing all entries from the first one's index.

        Raises BrokenInvariant if that would replace a committed entry.
        """
        first = entries[0].index
        if first <= self.commit:
            raise BrokenInvariant(f"entry {first} conflicts with what is committed up to {self.commit}")
        if first <= self.log.last:
            self.log.truncate(first)
            self.writes.dropped(first)
            self._truncate_memberships(first)
        self.log.extend(entries)
        self.add_memberships(entries)

    def append(self, data: bytes) -> Entry:
        """Add an entry of this term to the end of the log, as its leader."""
        entry = Entry(self.log.last + 1, self.term, data)
        self.log.append(entry)
        return entry

    def commit_to(self, index: int) -> None:
        """Raise the commit index to `index`, unless it is higher already."""
        if index > self.log.last:
            raise BrokenInvariant(f"entry {index} is committed, the log ends at {self.log.last}")
        if index > self.commit:
            self.commit, self.barren_terms = index, 0
