"""Checks whether the other replicas had the same internal error as this one.

A deterministic bug fails the same step on every replica, and their states stay equal. An error on one replica alone
makes its state diverge. The next state checksum would detect that too late, after callers had seen wrong results.

A replica with such an entry therefore sends the voters its outcome, the list of steps that failed, and applies nothing
until it has theirs. The outcome of a majority is correct. There may be none, because nodes are down or all outcomes
differ. Then the outcome wins in which the first differing step succeeded: its node may already have given callers the
result, whereas a replica on which the step failed has withheld it.
"""

from collections.abc import Callable, Sequence
from functools import partial

from konik.cluster.applier import Applier
from konik.cluster.clock import Clock, Scheduler
from konik.cluster.maintenance.replica_reports import ReplicaReports
from konik.cluster.peers import frames
from konik.statemachine.meta import internal_errors
from konik.statemachine.storage.transaction import View

ASK_SECONDS = 0.05
"""How often the voters are asked, because some may be unreachable or may not have applied the entry yet."""

MAJORITY_SECONDS_MAX = 1.0
"""How long to wait for a majority with the same outcome.

The time is counted in rounds of asking. After a pause of this process, the answers would otherwise come too late.
"""


class InternalErrors:
    """Resolves the entries that one replica's applier holds in doubt."""

    def __init__(
        self,
        node: str,
        view: View,
        applier: Applier,
        clock: Clock,
        scheduler: Scheduler,
        send: Callable[[str, tuple[object, ...]], bool],
        voters: Callable[[], Sequence[str]],
        leads: Callable[[], bool],
        on_wrong: Callable[[str], None],
        election_seconds: float,
    ) -> None:
        """`on_wrong(reason)` is called if this replica's state is wrong and must be replaced.

        A leader that is cut off steps down within `election_seconds`.
        """
        self._node, self._view, self._applier = node, view, applier
        self._clock, self._scheduler, self._send = clock, scheduler, send
        self._voters, self._leads, self._on_wrong = voters, leads, on_wrong
        self._asked_seconds = self._led_seconds = 0.0
        """How long this replica has asked about the entry in doubt, and how long of that as the current leader."""
        self._alone_seconds = max(MAJORITY_SECONDS_MAX, 2 * election_seconds)
        self._reports = ReplicaReports[bytes]()

    def on_doubt(self, index: int) -> None:
        """Starts asking the voters about entry `index`, which the applier holds back."""
        self._asked_seconds = self._led_seconds = 0.0
        self._scheduler.call_soon(partial(self._ask, index))

    def _ask(self, index: int) -> None:
        if self._is_in_doubt(index):
            own = internal_errors.outcome(self._view, index)
            self._reports.note(self._node, index, own)
            for voter in self._voters():
                if voter != self._node:
                    self._send(voter, frames.outcome(index, own, asks=True))
            self._scheduler.call_at(self._clock.monotonic() + ASK_SECONDS, partial(self._ask, index))
            self._resolve(index)
            self._asked_seconds += ASK_SECONDS
            self._led_seconds = self._led_seconds + ASK_SECONDS if self._leads() else 0.0

    def on_peer_outcome(self, peer: str, index: int, outcome: bytes, asks: bool) -> None:
        """Records the entry's outcome on `peer`, and replies with this replica's outcome if `peer` asks for it."""
        self._reports.note(peer, index, outcome)
        # This replica has an outcome only once it has run all steps of the entry. Until then, the peer asks again.
        if asks and (index <= self._applier.applied or index == self._applier.doubted):
            self._send(peer, frames.outcome(index, internal_errors.outcome(self._view, index), asks=False))
        if self._is_in_doubt(index):
            self._resolve(index)

    def _is_in_doubt(self, index: int) -> bool:
        return index == self._applier.doubted and not self._applier.halted

    def _resolve(self, index: int) -> None:
        correct = self._correct_outcome(index)
        if correct is None:
            return
        if correct == internal_errors.outcome(self._view, index):
            self._applier.settle()
        else:
            self._on_wrong(f"steps of entry {index} failed on this node, but not on the others")

    def _correct_outcome(self, index: int) -> bytes | None:
        """Returns the correct outcome, or None while that cannot be decided.

        A follower that hears from no majority may be cut off from the cluster, and must not decide. A leader may
        decide, because its followers may be waiting for it, but only after it has led for long enough to hear them.
        """
        voters = self._voters()
        agreed = self._reports.majority(index, voters)
        if agreed is not None or self._asked_seconds < MAJORITY_SECONDS_MAX:
            return agreed
        outcomes = self._reports.of(index, voters).values()
        may_decide = 2 * len(outcomes) > len(voters) or (self._leads() and self._led_seconds >= self._alone_seconds)
        return max(outcomes, key=_success_order) if may_decide else None


def _success_order(outcome: bytes) -> bytes:
    """A sort key: of two outcomes, the greater is the one in which the first differing step succeeded."""
    return outcome + b"\xff"
