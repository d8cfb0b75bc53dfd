"""Sends the leader's entries, commit index and heartbeats to its peers.

This runs once per Ready, so that the proposals of one turn are batched. A Heartbeat or Commit must never carry a commit
index above the peer's match index. Neither message compares logs, so the peer could commit the wrong entries.
"""

from konik.cluster.raft.invariant import BrokenInvariant
from konik.cluster.raft.log import Log
from konik.cluster.raft.messages import Append, Commit, Heartbeat
from konik.cluster.raft.progress import Mode, Progress
from konik.cluster.raft.roles import Leader
from konik.cluster.raft.rules import leadership_transfer, read_index
from konik.cluster.raft.state import State


def send_all(state: State, leader: Leader) -> None:
    """Send due heartbeats, then each peer's missing entries, then TimeoutNow if a successor is ready.

    Heartbeats go first, because an answer to a heartbeat sent after a still unanswered Append triggers a resend.
    """
    if state.now >= leader.heartbeat_due:
        send_heartbeats(state, leader)
    window = state.settings.window_bytes
    for peer, progress in leader.progress.items():
        find_base(state, leader, progress)
        while progress.may_send(state.log.last, window):
            if progress.next <= state.log.base:
                fetch(state, peer, progress)
                break
            send_append(state, leader, peer, progress, state.log)
        announce(state, peer, progress)
    leadership_transfer.send_timeout_now(state, leader)


def send_heartbeats(state: State, leader: Leader) -> None:
    """Send a heartbeat to every peer, all with the same number, so that one round confirms every read that waits."""
    leader.number += 1
    leader.heartbeat_due = state.now + state.settings.heartbeat
    for peer, progress in leader.progress.items():
        state.outbox.send(peer, Heartbeat(state.term, leader.number, min(state.commit, progress.match)))
        progress.round_trip.on_sent(leader.number, state.now)
    # A sole voter is its own majority, and gets no answer that would confirm its reads.
    read_index.serve(state, leader)


def find_base(state: State, leader: Leader, progress: Progress) -> None:
    """Probe at the oldest entry if the peer's next entry was deleted.

    The peer may still have the oldest one. It needs a snapshot only if it rejects the probe.
    """
    base = state.oldest
    # An unanswered probe is left alone, or a peer that is down would get a new one after every compaction.
    if progress.next <= base and progress.mode is not Mode.SNAPSHOT and not progress.probe_sent:
        progress.probe(base + 1, leader.number + 1)


def fetch(state: State, peer: str, progress: Progress) -> None:
    """Ask the driver for the peer's next entries, which are in the log's tail. One read at a time bounds the memory."""
    if not progress.is_fetching:
        progress.is_fetching = True
        state.outbox.fetches.append((peer, progress.next - 1))


def on_fetched(state: State, leader: Leader, peer: str, segment: Log | None) -> None:
    """Send the entries of the segment that the peer needs now. They are committed, so no delay makes them wrong."""
    progress, window = leader.progress[peer], state.settings.window_bytes
    progress.is_fetching = False
    if segment is not None:
        while segment.base < progress.next <= segment.last and progress.may_send(segment.last, window):
            send_append(state, leader, peer, progress, segment)


def send_append(state: State, leader: Leader, peer: str, progress: Progress, log: Log) -> None:
    """Send the peer its next entries from `log`, as many as fit; none if its window is full."""
    settings = state.settings
    prev = progress.next - 1
    term = log.term_at(prev)
    if term is None:
        raise BrokenInvariant(f"{peer} is at {prev}, the log goes from {log.base} to {log.last}")
    limit = settings.batch_bytes if progress.has_capacity(settings.window_bytes) else 0
    entries, size = log.batch(progress.next, limit)
    leader.number += 1
    state.outbox.send(peer, Append(state.term, leader.number, prev, term, state.commit, entries))
    progress.sent_commit = max(progress.sent_commit, min(state.commit, prev + len(entries)))
    progress.on_sent(leader.number, len(entries), size)


def announce(state: State, peer: str, progress: Progress) -> None:
    """Send the peer the commit index, capped at its match index, unless it already has that value."""
    known = min(state.commit, progress.match)
    if progress.sent_commit < known:
        progress.sent_commit = known
        state.outbox.send(peer, Commit(state.term, known))
