"""How a leader handles proposals and answers: it appends, commits and steps down (Raft §5.3, §5.4.2).

It must never count an entry as stored on a replica, including itself, before that replica has synced it.
"""

from konik.cluster.raft import quorum
from konik.cluster.raft.invariant import BrokenInvariant
from konik.cluster.raft.membership import Membership
from konik.cluster.raft.messages import AppendAnswer, HeartbeatAnswer
from konik.cluster.raft.progress import Mode, Progress
from konik.cluster.raft.roles import Leader
from konik.cluster.raft.rules import leadership_transfer, read_index
from konik.cluster.raft.state import State


def become_leader(state: State, *, is_successor: bool) -> None:
    """Become the leader of this term, and append its first entry.

    Entries of earlier terms can only be committed together with one of this term (Raft §5.4.2, §8).
    """
    state.acknowledge_leader(state.me)
    first = state.log.last + 1
    progress = {peer: Progress(first, 1, state.now) for peer in state.peers}
    voting = tuple(progress[peer] for peer in state.voting_peers)
    state.role = Leader(first, progress, voting, state.now, is_successor=is_successor)
    state.append(b"")


def on_membership_changed(state: State, leader: Leader, before: Membership) -> None:
    """Keep the progress of the peers that remain members after a change from `before`, and reset the others'.

    A peer with the same name but a different data directory is a new member.
    """
    known, since = leader.progress, leader.number + 1
    progress: dict[str, Progress] = {}
    for peer in state.peers:
        was, now = before.get(peer), state.membership.get(peer)
        stays = was is not None and now is not None and now.is_still(was)
        progress[peer] = known[peer] if stays else Progress(state.log.last, since, state.now, since)
    leader.progress = progress
    leader.voting = tuple(leader.progress[peer] for peer in state.voting_peers)


def propose(state: State, data: bytes) -> int | None:
    """Append an entry; see `Core.propose`."""
    role = state.role
    # A new entry during a leadership transfer would put the successor behind again.
    if not isinstance(role, Leader) or role.transfer or state.is_log_full:
        return None
    return state.append(data).index


def on_append_answer(state: State, sender: str, answer: AppendAnswer) -> None:
    """Advance the commit index after an acceptance. After a rejection, probe again or request a snapshot."""
    leader = state.role
    if not isinstance(leader, Leader):
        return
    peer = leader.progress.get(sender)
    if peer is None or answer.number < peer.first_number:
        return
    peer.heard = state.now
    if answer.ok:
        if answer.index > state.log.last:
            raise BrokenInvariant(f"{sender} acknowledges entry {answer.index}, the log ends at {state.log.last}")
        peer.on_accepted(answer.index, state.log.base)
        if peer.mode is not Mode.SNAPSHOT and (peer.pin is not None or peer.match < state.log.base):
            pin(state, peer, peer.match if peer.match < state.commit else None)
        advance(state, leader)
        return
    before = peer.mode
    # Copying the state to an empty peer is much faster than applying the whole history.
    base = state.oldest if answer.index > 1 else state.log.base
    peer.on_rejected(answer.number, answer.index, base, leader.number + 1)
    if peer.mode is Mode.SNAPSHOT and before is not Mode.SNAPSHOT:
        state.outbox.snapshots.append(sender)
        peer.pin = state.log.base  # Making the snapshot takes time, and no checkpoint is older than the base.


def on_heartbeat_answer(state: State, sender: str, answer: HeartbeatAnswer) -> None:
    """Confirm reads, and notice an Append that was lost."""
    leader = state.role
    if not isinstance(leader, Leader):
        return
    peer = leader.progress.get(sender)
    if peer is None or answer.number < peer.first_number:
        return
    peer.heard = state.now
    peer.on_heartbeat_answer(answer.number)
    peer.round_trip.on_answer(answer.number, state.now)
    read_index.serve(state, leader)


def advance(state: State, leader: Leader) -> None:
    """Commit the highest entry that is durable on a majority, if it is of this term (Raft §5.4.2, figure 8)."""
    held = [peer.match for peer in leader.voting]
    held.append(state.writes.durable)
    index = quorum.reached(held)
    if index > state.commit and state.log.term_at(index) == state.term:
        state.commit_to(index)
        read_index.serve(state, leader)


def tick(state: State, leader: Leader) -> None:
    """Step down if a majority has been silent for `min_timeout`, so that clients find another leader (thesis §6.2)."""
    leadership_transfer.expire(state, leader)
    heard = [peer.heard for peer in leader.voting]
    heard.append(state.now)
    if state.now >= quorum.reached(heard) + state.backoff * state.settings.min_timeout:
        state.follow(None)


def on_connection(leader: Leader, peer: Progress, up: bool) -> None:
    """Enter PROBE, because Appends in flight are lost. While the connection is down, only heartbeats are sent."""
    peer.round_trip.timed = None
    if peer.mode is not Mode.SNAPSHOT:
        # A match of 0 only means that the peer has accepted nothing in this term, so `next` is the better guess.
        peer.probe(peer.match + 1 if peer.match else peer.next, leader.number + 1)
        peer.probe_sent = 0 if up else leader.number


def snapshot_started(peer: Progress, index: int) -> None:
    """Pin the log at `index`, where the peer will continue after installing the snapshot."""
    if peer.mode is Mode.SNAPSHOT:
        peer.pin = index


def snapshot_done(state: State, leader: Leader, peer: Progress, index: int | None) -> None:
    """Resume replication after the snapshot that the peer has installed.

    `index` is None if the transfer failed. The peer is then probed again once it has answered a heartbeat.
    """
    if peer.mode is Mode.SNAPSHOT:
        pin(state, peer, peer.pin)  # also after a failure, because only the peer's confirmation may have been lost
        known = max(peer.match, state.log.base if index is None else state.oldest)
        peer.probe(max(known, index or 0) + 1, leader.number + 1)
        # A failed transfer may fail again at once, so the heartbeats set the pace of the retries.
        peer.probe_sent = leader.number if index is None else 0


def pin(state: State, peer: Progress, index: int | None) -> None:
    """Keep the entries after `index` for the peer, for another `Settings.pin_seconds`."""
    peer.pin, peer.pin_until = index, state.now + state.settings.pin_seconds


def pinned(state: State, leader: Leader) -> int | None:
    """The lowest pin that has not expired, or None."""
    peers = (peer for peer in leader.progress.values() if peer.mode is Mode.SNAPSHOT or state.now < peer.pin_until)
    return min((peer.pin for peer in peers if peer.pin is not None), default=None)
