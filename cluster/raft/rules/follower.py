"""How a follower handles its leader's messages and installed snapshots (Raft §5.3, §7).

It must never truncate entries that match the leader's, or commit entries not known to match the current leader's log.
"""

from konik.cluster.raft.invariant import BrokenInvariant
from konik.cluster.raft.log import Log, recover
from konik.cluster.raft.membership import Membership
from konik.cluster.raft.messages import Append, AppendAnswer, Commit, Heartbeat, HeartbeatAnswer
from konik.cluster.raft.roles import Follower, Leader
from konik.cluster.raft.state import State


def on_leader_contact(state: State, leader: str) -> Follower:
    """Follow `leader`, which has sent a message in this term, and reset the election timeout."""
    role = state.role
    if isinstance(role, Follower) and role.leader == leader:
        role.heard, role.connected = state.now, True
        role.deadline = state.election_deadline()
    else:
        state.acknowledge_leader(leader)
        state.follow(leader)
    assert isinstance(state.role, Follower)
    return state.role


def on_receiving(state: State, follower: Follower) -> None:
    """A long frame of the leader is arriving, and its heartbeats wait behind that frame.

    The leader is therefore alive. Repeating the last answer tells it the same, and confirms no new read.
    """
    follower.heard, follower.deadline = state.now, max(follower.deadline, state.election_deadline())
    if follower.leader is not None and state.now >= follower.answered_at + state.settings.heartbeat:
        follower.answered_at = state.now
        state.outbox.send(follower.leader, HeartbeatAnswer(state.term, follower.answered))


def on_append(state: State, sender: str, append: Append) -> None:
    """Store the entries that the log lacks, or reject the Append if the log lacks the entry before them."""
    on_leader_contact(state, sender)
    log = state.log
    # At or below the commit index the logs are equal: what is committed is in every later leader's log (Raft §5.4).
    if append.prev_index > state.commit and log.term_at(append.prev_index) != append.prev_term:
        # After a conflict, the hint skips all uncommitted entries at once, instead of going back one per round trip.
        place = log.last + 1 if append.prev_index > log.last else state.commit + 1
        state.outbox.send(sender, AppendAnswer(state.term, append.number, False, place))
        return
    if unmatched := log.unmatched(append.entries):
        state.replace(unmatched)
    compared = append.prev_index + len(append.entries)
    # Entries after `compared` may be left over from an earlier leader, so this Append cannot commit them.
    state.commit_to(min(append.commit, compared))
    # A follower that catches up receives entries faster than it applies them. Without answers the leader's window
    # fills, which bounds this log. Only a committed log is sure to shrink, and the leader asks again by itself.
    if state.commit < append.commit and state.commit == log.last and state.is_log_full:
        return
    state.outbox.send(sender, AppendAnswer(state.term, append.number, True, max(compared, state.commit)))


def on_heartbeat(state: State, sender: str, heartbeat: Heartbeat) -> None:
    """Adopt the commit index, and answer the heartbeat."""
    follower = on_leader_contact(state, sender)
    follower.answered, follower.answered_at = heartbeat.number, state.now
    state.commit_to(heartbeat.commit)
    state.outbox.send(sender, HeartbeatAnswer(state.term, heartbeat.number))


def on_commit(state: State, sender: str, commit: Commit) -> None:
    """Adopt the commit index."""
    on_leader_contact(state, sender)
    state.commit_to(commit.commit)


def installed(state: State, index: int, term: int, membership: Membership) -> None:
    """Keep or replace the log after a snapshot at (`index`, `term`) was installed; see `Core.installed`."""
    log = state.log
    entries, replaced = recover(log.slice(log.base, log.last), index, term)
    if replaced:
        # A committed entry is in the log of every replica that knows of its commit, and in the current leader's.
        if index <= state.commit or isinstance(state.role, Leader):
            raise BrokenInvariant(f"a checkpoint at {index} of term {term} contradicts what is committed here")
        state.log = Log(entries)
        state.writes.restart(index)
    state.reset_memberships(index, membership, replaced)
    if term > state.term:
        state.advance_term(term)
    state.commit_to(index)
    state.applied = index
    # The driver confirms the snapshot to its sender after the next write, so there must be one.
    state.writes.hard_state_changed = True
