"""ReadIndex: linearisable reads without a log entry (thesis §6.4).

A read must not be served until a majority has answered a heartbeat sent after the read arrived. Only that proves that
no newer leader existed when it arrived.
"""

from collections.abc import Hashable

from konik.cluster.raft import quorum
from konik.cluster.raft.roles import Leader, Read
from konik.cluster.raft.state import State


def ask(state: State, token: Hashable) -> bool:
    """Queue a read, and make the next round of heartbeats due at once. False if this replica is not the leader."""
    leader = state.role
    if not isinstance(leader, Leader):
        return False
    # Until an entry of this term commits, the commit index may be lower than what an earlier leader acknowledged.
    leader.reads.append(Read(token, leader.number + 1, max(state.commit, leader.first)))
    leader.heartbeat_due = state.now
    return True


def serve(state: State, leader: Leader) -> None:
    """Confirm the reads whose heartbeat a majority has answered and whose index is committed."""
    if not leader.reads:
        return
    acked = [peer.heartbeat_acked for peer in leader.voting]
    # The leader counts as having answered its own latest heartbeat.
    acked.append(leader.number)
    reached = quorum.reached(acked)
    while leader.reads and leader.reads[0].round <= reached and leader.reads[0].commit <= state.commit:
        read = leader.reads.popleft()
        state.outbox.reads.append((read.token, read.commit))
