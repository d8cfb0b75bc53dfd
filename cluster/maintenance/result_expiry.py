"""Has the results of commands deleted that their process has left in the state.

A process's next command deletes its earlier results. A quiet or dead node sends none, and a result can have any value
of a run, even of an erased one. The leader therefore notes each process's latest result, and has it deleted with all
earlier ones once their callers have timed out.
"""

from typing import Final, NamedTuple

from konik.api.pb.internal_pb2 import ExpireResults
from konik.cluster.callers.proposer import ANSWER_SECONDS_MAX, Proposer
from konik.statemachine import dedup, version
from konik.statemachine.entry import Process
from konik.statemachine.storage.transaction import View

KEPT_MS: Final = round(ANSWER_SECONDS_MAX * 1000)


class _Sighting(NamedTuple):
    """A process had a result with this number at this time. It had received all lower numbers before."""

    number: int
    time_ms: int


class ResultExpiry:
    """The results that this replica has seen as the leader."""

    def __init__(self, view: View, proposer: Proposer) -> None:
        self._view = view
        self._proposer = proposer
        self._sightings: dict[Process, _Sighting] = {}

    def check(self) -> None:
        """The leader calls it periodically."""
        clock = self._proposer.leader_clock
        if clock is None or not version.EXPIRING_RESULTS.is_active(self._view):
            return
        earlier = self._sightings
        self._sightings = {}
        for process in dedup.sessions(self._view):
            if not (numbers := dedup.stored_numbers(self._view, process)):
                continue
            sighting = earlier.get(process)
            if sighting is None or sighting.number < numbers[0]:
                self._sightings[process] = _Sighting(numbers[-1], clock.now_ms())
            elif clock.now_ms() < sighting.time_ms + KEPT_MS:
                self._sightings[process] = sighting
            else:
                request = ExpireResults(node=process.node, nonce=process.nonce, last_number=sighting.number)
                self._proposer.submit_own("konik.ExpireResults", request.SerializeToString(deterministic=True))
