"""The interface of the Raft core, in the style of etcd's: inputs go in, and one `Ready` lists the resulting work.

The core changes only in these methods. It has no I/O, clock, randomness or threads, so the same calls give the same
results in every process. Its terms come from "In Search of an Understandable Consensus Algorithm" (Ongaro and
Ousterhout, 2014; cited as "Raft §") and from Ongaro's thesis ("thesis §").

A driver reports its events in any order, and then calls `ready` once:

    core.step(sender, message)      a message has arrived from a peer
    core.propose(data)              a new entry is proposed
    core.synced(number)             a write is durable
    core.tick(now, chance)          time has passed
"""

from collections.abc import Callable, Container, Hashable
from dataclasses import replace
from typing import Any, NamedTuple

from konik.cluster.raft.log import Log
from konik.cluster.raft.membership import Membership
from konik.cluster.raft.messages import (
    Append,
    AppendAnswer,
    Commit,
    Entry,
    Heartbeat,
    HeartbeatAnswer,
    Message,
    RequestVote,
    TimeoutNow,
    VoteAnswer,
)
from konik.cluster.raft.progress import Mode
from konik.cluster.raft.ready import HardState, Outbox, Ready, Settings
from konik.cluster.raft.roles import Follower, Leader, Role
from konik.cluster.raft.rules import (
    election,
    follower,
    leader,
    leadership_transfer,
    read_index,
    reconfiguration,
    replication,
)
from konik.cluster.raft.state import State

STEPS: dict[type[Message], Callable[[State, str, Any], None]] = {
    RequestVote: election.on_request_vote,
    VoteAnswer: election.on_vote_answer,
    TimeoutNow: election.on_timeout_now,
    Append: follower.on_append,
    Heartbeat: follower.on_heartbeat,
    Commit: follower.on_commit,
    AppendAnswer: leader.on_append_answer,
    HeartbeatAnswer: leader.on_heartbeat_answer,
}
"""The handler of each message type. `Core.step` calls it after it has dealt with the message's term."""

OUTDATED: dict[type[Message], Callable[[int, Any], Message]] = {
    RequestVote: lambda term, request: VoteAnswer(term, request.pre, False),
    Append: lambda term, _: AppendAnswer(term, 0, False, 0),
    Heartbeat: lambda term, _: HeartbeatAnswer(term, 0),
}
"""The answer to a message from an earlier term, which tells its sender the current term. The answer has number 0,
because numbers are unique only within a term. Other message types need no answer."""


class PeerProgress(NamedTuple):
    """A copy of the main fields of a peer's `Progress`, for status and metrics."""

    match: int
    next: int
    mode: Mode
    heard: float
    round_trip: float = 0.0


class Core:
    """The Raft state machine of one replica."""

    def __init__(
        self,
        me: str,
        directories: tuple[str, ...],
        membership: Membership,
        settings: Settings,
        hard_state: HardState,
        log: Log,
        applied: int,
        now: float,
        chance: float,
    ) -> None:
        """Start a replica from its stored data: `log` comes from `log.recover`, `applied` is the checkpoint's index.

        `membership` is the membership at that checkpoint. Later ones are read from the log. A member is this replica if
        it has the name `me` and one of `directories`. `now` and `chance` are as for `tick`.

        Raises BrokenInvariant if the stored data is inconsistent.
        """
        self._state = state = State(me, directories, membership, settings, hard_state, log, applied)
        state.now, state.chance = now, chance
        state.follow(None)

    # inputs

    def at(self, now: float, held_up: float = 0.0) -> None:
        """Set the time of the following inputs, in seconds of a monotonic clock.

        `held_up` is how long this process has just been paused. It could not receive messages during the pause, so that
        time does not count as silence of its peers.
        """
        self._state.now = max(self._state.now, now)
        if held_up:
            self._state.discount_pause(held_up)

    def tick(self, now: float, chance: float) -> None:
        """Handle timeouts: campaign, or step down. Call it after all inputs that arrived before `now`.

        `chance` is a fresh random number from 0 to 1, which randomises election timeouts.
        """
        self.at(now)
        state = self._state
        state.chance = chance
        if isinstance(state.role, Leader):
            leader.tick(state, state.role)
        else:
            election.tick(state, state.role)

    def step(self, sender: str, message: Message) -> None:
        """Handle a message from `sender`.

        The sender need not be in this replica's membership, which may be outdated (Raft §6). Votes and acknowledgements
        count only from members.
        """
        state = self._state
        if message.term < state.term:
            if answer := OUTDATED.get(type(message)):
                state.outbox.send(sender, answer(state.term, message))
            return
        if message.term > state.term and _sender_is_in_term(message):
            state.advance_term(message.term)
        STEPS[type(message)](state, sender, message)

    def propose(self, data: bytes) -> int | None:
        """Append an entry to the log. Returns its index, which is final if the entry commits in this term.

        Returns None if this replica is not the leader, is transferring leadership, or has a full log
        (`Settings.log_bytes`).
        """
        return leader.propose(self._state, data)

    def change(self, membership: Membership) -> int | None:
        """Propose a new membership as a log entry. Returns its index, as `propose` does.

        Returns None if `propose` would, if the previous change is not committed, or if no entry of this term is
        committed. Raises BrokenInvariant if the membership changes more than one voter, or gives this replica no vote.
        """
        return reconfiguration.change(self._state, membership)

    def read(self, token: Hashable) -> bool:
        """Request a linearisable read, whose token a later `Ready.reads` returns. False if this is not the leader."""
        return read_index.ask(self._state, token)

    def transfer(self, target: str | None = None, unfit: Container[str] = ()) -> bool:
        """Start a leadership transfer to `target`, or to the first voter that has the whole log.

        A voter in `unfit` is chosen only if there is no other.

        False if this replica is not the leader, is already transferring, or has not heard from such a voter recently.
        """
        return leadership_transfer.start(self._state, target, unfit)

    def resign(self) -> None:
        """Step down if this replica is the leader. For a leader that cannot work, for example with a full disk."""
        if isinstance(self._state.role, Leader):
            self._state.follow(None)

    def connected(self, peer: str, up: bool) -> None:
        """Report that the connection to `peer` is established, or was reset, refused or closed."""
        role = self._state.role
        if isinstance(role, Leader) and peer in role.progress:
            leader.on_connection(role, role.progress[peer], up)
        elif isinstance(role, Follower) and peer == role.leader:
            election.on_connection(self._state, role, up)

    def receiving(self, peer: str) -> None:
        """Report that a part of a long frame has arrived from `peer`. A peer whose bytes flow is not silent."""
        role = self._state.role
        if isinstance(role, Leader) and peer in role.progress:
            role.progress[peer].heard = self._state.now
        elif isinstance(role, Follower) and peer == role.leader:
            follower.on_receiving(self._state, role)

    def synced(self, number: int) -> None:
        """Report that write `number` and all earlier writes are durable."""
        state = self._state
        state.writes.synced(number)
        if isinstance(state.role, Leader):
            leader.advance(state, state.role)

    def cut(self, index: int) -> int:
        """Compact the log up to `index`, which a durable checkpoint must cover. Returns the log's new base.

        The base can be lower than `index`. Entries that are not applied or not durable are always kept.
        """
        state = self._state
        index = min(index, state.applied, state.writes.durable)
        if index > state.log.base:
            state.log.cut(index)
            state.compact_memberships()
        return state.log.base

    def tail_starts_at(self, index: int) -> None:
        """Report that the log's tail on disk has no entries up to `index`, which must not be after the log's base.

        From the first call on, the core expects the entries that it cuts to stay in the tail, and asks for them in
        `Ready.fetches`.
        """
        self._state.tail_base = index

    def fetched(self, peer: str, segment: Log | None) -> None:
        """Report the result of a fetch for `peer`. If it lacks the requested entries, call `tail_starts_at` too."""
        role = self._state.role
        if isinstance(role, Leader) and peer in role.progress:
            replication.on_fetched(self._state, role, peer, segment)

    def snapshot_started(self, peer: str, index: int) -> None:
        """Report that a snapshot at `index` is being sent to `peer`. This pins the log from that index."""
        role = self._state.role
        if isinstance(role, Leader) and peer in role.progress:
            leader.snapshot_started(role.progress[peer], index)

    def snapshot_done(self, peer: str, index: int | None) -> None:
        """Report that `peer` has installed the snapshot at `index`. None means that the transfer failed."""
        role = self._state.role
        if isinstance(role, Leader) and peer in role.progress:
            leader.snapshot_done(self._state, role, role.progress[peer], index)

    def installed(self, index: int, term: int, membership: Membership) -> None:
        """Report that a snapshot at (`index`, `term`) has durably replaced this replica's state.

        `membership` is the membership at that entry. The log is kept or replaced by the same rule as at a restart
        (`log.recover`). Committed entries after `index` are delivered, even if they were delivered before.
        """
        follower.installed(self._state, index, term, membership)

    # output

    def ready(self) -> Ready | None:
        """The work that results from the inputs since the last call, or None if there is none.

        A leader sends new entries and heartbeats only here, so that several inputs cause one message per peer.
        """
        state = self._state
        if isinstance(state.role, Leader):
            replication.send_all(state, state.role)
        writes, log, outbox = state.writes, state.log, state.outbox
        hard_state: HardState | None = None
        entries: tuple[Entry, ...] = ()
        reset = writes.reset
        # A new commit index alone causes no write. Safety does not depend on it, so it goes with the next write.
        if writes.hard_state_changed or writes.written < log.last:
            hard_state = HardState(state.term, state.vote, state.commit)
            entries = log.slice(writes.written + 1, log.last)
            writes.hand_out(log.last)
        committed = log.slice(state.applied + 1, state.commit) if state.applied < state.commit else ()
        if not (hard_state or committed or outbox):
            return None
        state.applied, state.outbox = state.commit, Outbox()
        return Ready(
            writes.number,
            hard_state,
            entries,
            tuple(outbox.before),
            tuple(outbox.after),
            committed,
            tuple(outbox.reads),
            tuple(outbox.snapshots),
            reset,
            tuple(outbox.fetches),
        )

    @property
    def wake_at(self) -> float:
        """The time by which `tick` must be called, if nothing else happens before."""
        role = self._state.role
        if not isinstance(role, Leader):
            return self._state.campaign_due(role)
        return min(role.heartbeat_due, role.transfer.deadline) if role.transfer else role.heartbeat_due

    def limit_log(self, log_bytes: int) -> None:
        """Change this setting. A log that exceeds the new limit takes no proposal until it is cut."""
        self._state.settings = replace(self._state.settings, log_bytes=log_bytes)

    # status

    @property
    def me(self) -> str:
        return self._state.me

    @property
    def settings(self) -> Settings:
        return self._state.settings

    @property
    def membership(self) -> Membership:
        """The current membership: the latest in the log, committed or not."""
        return self._state.membership

    @property
    def membership_since(self) -> int:
        """The index of the entry or checkpoint that holds the current membership."""
        return self._state.membership_since

    def membership_at(self, index: int) -> Membership:
        """The membership after entry `index`, which must not be before the log's base."""
        return self._state.membership_at(index)

    @property
    def peers(self) -> tuple[str, ...]:
        """All members except this replica, including learners."""
        return self._state.peers

    @property
    def is_voter(self) -> bool:
        """Whether this replica is a voter in the current membership."""
        return self._state.is_voter

    @property
    def is_alone(self) -> bool:
        """Whether no other member is a voter."""
        return not self._state.voting_peers

    @property
    def role(self) -> Role:
        return self._state.role.name

    @property
    def term(self) -> int:
        return self._state.term

    @property
    def leader(self) -> str | None:
        """The leader of this term, which may be this replica; None while none is known."""
        role = self._state.role
        if isinstance(role, Leader):
            return self._state.me
        return role.leader if isinstance(role, Follower) else None

    @property
    def commit(self) -> int:
        """The highest index that this replica knows to be committed."""
        return self._state.commit

    @property
    def applied(self) -> int:
        """The index up to which entries have been delivered in `Ready.committed`."""
        return self._state.applied

    @property
    def log(self) -> Log:
        """The log in memory. Callers must only read it."""
        return self._state.log

    @property
    def pinned(self) -> int | None:
        """The index after which a peer that is catching up needs the log's tail, or None."""
        role = self._state.role
        return leader.pinned(self._state, role) if isinstance(role, Leader) else None

    @property
    def is_log_full(self) -> bool:
        """Whether proposals must wait for a cut (`Settings.log_bytes`)."""
        return self._state.is_log_full

    @property
    def is_transferring(self) -> bool:
        """Whether this replica is the leader and is transferring leadership."""
        role = self._state.role
        return isinstance(role, Leader) and role.transfer is not None

    @property
    def is_successor(self) -> bool:
        """Whether this replica leads because the previous leader has transferred its leadership."""
        role = self._state.role
        return isinstance(role, Leader) and role.is_successor

    @property
    def progress(self) -> dict[str, PeerProgress]:
        """The replication progress of each peer. Empty unless this replica is the leader."""
        role = self._state.role
        if not isinstance(role, Leader):
            return {}
        return {
            peer: PeerProgress(p.match, p.next, p.mode, p.heard, p.round_trip.seconds)
            for peer, p in role.progress.items()
        }

    @property
    def handicap(self) -> bool:
        """Whether this replica delays its campaigns by a full election timeout, so that another one is elected.

        It is set on a replica that is not fit to lead. The replica still votes, and still becomes the leader if no
        other one does, or if its leader asks it twice.
        """
        return self._state.handicap

    @handicap.setter
    def handicap(self, late: bool) -> None:
        self._state.handicap = late


def _sender_is_in_term(message: Message) -> bool:
    """Whether the sender is in the message's term. A pre-vote request or grant names a term not yet entered."""
    if isinstance(message, RequestVote):
        return not message.pre
    return not (isinstance(message, VoteAnswer) and message.pre and message.granted)
