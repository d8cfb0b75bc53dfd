"""Transfers leadership to another voter (thesis §3.10).

The leader refuses proposals, waits until its whole log is committed, and then asks a voter that has the whole log to
campaign at once.
"""

from collections.abc import Container

from konik.cluster.raft.messages import TimeoutNow
from konik.cluster.raft.progress import Progress
from konik.cluster.raft.roles import Leader, Transfer
from konik.cluster.raft.state import State


def start(state: State, target: str | None, unfit: Container[str]) -> bool:
    """Start a transfer; see `Core.transfer`."""
    leader = state.role
    targets = state.voting_peers if target is None else (target,)
    # A transfer blocks proposals, so it does not start unless some successor is likely to answer.
    if not isinstance(leader, Leader) or leader.transfer or not _successors(state, leader, targets):
        return False
    fit = tuple(peer for peer in _successors(state, leader, targets) if peer not in unfit)
    # The successor needs one round trip for the last entries, and its request for votes arrives after a second one.
    round_trip = max(peer.round_trip.seconds for peer in _successors(state, leader, targets).values())
    leader.transfer = Transfer(fit or targets, state.now + max(state.settings.transfer, 3 * round_trip))
    return True


def expire(state: State, leader: Leader) -> None:
    """Abort a transfer that has passed its deadline, and accept proposals again."""
    if leader.transfer and state.now >= leader.transfer.deadline:
        leader.transfer = None


def send_timeout_now(state: State, leader: Leader) -> None:
    """Send TimeoutNow, once, if everything is committed and a successor has all of it."""
    transfer = leader.transfer
    if not transfer or transfer.told or state.commit != state.log.last:
        return
    for peer, progress in _successors(state, leader, transfer.targets).items():
        if progress.match == state.log.last:
            leader.transfer = transfer._replace(told=True)
            state.outbox.send(peer, TimeoutNow(state.term))
            return


def _successors(state: State, leader: Leader, targets: tuple[str, ...]) -> dict[str, Progress]:
    """The voters among `targets` that have answered recently."""
    recently, progress = state.now - state.settings.min_timeout, leader.progress
    return {peer: progress[peer] for peer in state.voting_peers if progress[peer].heard > recently and peer in targets}
