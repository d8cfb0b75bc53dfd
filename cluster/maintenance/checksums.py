"""Compares state checksums between replicas.

Raft guarantees that the replicas have equal logs, but not that they compute equal states from them. A nondeterministic
bug or a flipped bit can change one replica alone. That replica would give wrong answers indefinitely, and could spread
its state through snapshots and backups.

Every `CHECKSUM_EVERY_ENTRIES` entries, each replica therefore computes the checksum of its state and sends it to all
peers. The checksum of a majority of the voters counts as correct. A replica with a different one has its state replaced
(`repair.py`), even if it is the leader. Without such a majority no replica knows which state is correct, so they log
the difference and continue.

Nodes with different versions of Python or protobuf may store different bytes, and are not compared.
"""

import importlib.metadata
import sys
from collections.abc import Callable, Sequence
from typing import Protocol

import structlog

from konik.cluster.clock import Clock, Scheduler
from konik.cluster.maintenance.replica_reports import ReplicaReports
from konik.cluster.peers import frames
from konik.statemachine import limits

REST_SECONDS = 0.004
"""The pause between two slices of computing a checksum.

All replicas compute it at the same time, so without a pause a command would wait for a slice at each hop. An iteration
of a busy event loop takes longer than this anyway.
"""

_OVER = object()

log = structlog.get_logger()


class Fold(Protocol):
    """The checksum of the state at one entry, computed incrementally. Iterate to the end, then read `sum`."""

    sum: int | None

    def __next__(self) -> None: ...


def fingerprint() -> str:
    """Returns the library versions that affect the state's bytes. Only nodes with equal versions are compared.

    Konik's own release is not included. During an upgrade the old and the new release must store the same bytes, and
    that is when the comparison matters most.
    """
    protobuf = importlib.metadata.version("protobuf")
    return f"Python {sys.version_info.major}.{sys.version_info.minor}, protobuf {protobuf}"


class Checksums:
    """The state checksums of one replica and its peers."""

    def __init__(
        self,
        node: str,
        mark: Callable[[], Fold],
        clock: Clock,
        scheduler: Scheduler,
        send: Callable[[str, tuple[object, ...]], bool],
        peers: Callable[[], Sequence[str]],
        voters: Callable[[], Sequence[str]],
        on_wrong: Callable[[str], None],
        on_other_versions: Callable[[str, str], None],
    ) -> None:
        """`on_wrong(reason)` is called if this replica's state is wrong.

        `on_other_versions(peer, versions)` is called once for each peer that cannot be compared.
        """
        self._node, self._mark, self._scheduler, self._send = node, mark, scheduler, send
        self._clock, self._peers, self._voters = clock, peers, voters
        self._on_wrong, self._on_other_versions = on_wrong, on_other_versions
        self._reports = ReplicaReports[int]()
        self._fingerprint = fingerprint()
        self._warned: set[str] = set()
        self.last: tuple[int, int] = (0, 0)
        """The index of the last entry that has a checksum, and that checksum."""
        self.compared = 0
        """The number of comparisons so far."""

    def on_applied(self, index: int) -> None:
        """Starts a checksum if one is due at entry `index`. Must be called before the next entry starts."""
        if index % limits.CHECKSUM_EVERY_ENTRIES == 0:
            self._compute(index, self._mark())

    def on_peer_checksum(self, peer: str, index: int, raw_sum: bytes, fingerprint: str) -> None:
        """Compares the checksum that `peer` has sent."""
        if fingerprint != self._fingerprint:
            if peer not in self._warned:
                self._warned.add(peer)
                self._on_other_versions(peer, fingerprint)
            return
        self._compare(peer, index, int.from_bytes(raw_sum, "big"))

    def on_snapshot_installed(self) -> None:
        """Forgets this replica's own checksums, which describe the state that was replaced."""
        self._reports.forget(self._node)

    def _compute(self, index: int, fold: Fold) -> None:
        over = next(fold, _OVER) is _OVER
        if fold.sum is None:
            if over:
                return  # A snapshot replaced the state before the checksum was complete.
            self._scheduler.call_at(self._clock.monotonic() + REST_SECONDS, lambda: self._compute(index, fold))
            return
        self.last = index, fold.sum
        for peer in self._peers():
            self._send(peer, frames.checksum(index, fold.sum, self._fingerprint))
        self._compare(self._node, index, fold.sum)

    def _compare(self, node: str, index: int, sum: int) -> None:
        self._reports.note(node, index, sum)
        reports = self._reports.of(index, (self._node, *self._peers()))
        own = reports.get(self._node)
        if own is None or len(reports) == 1:
            return
        self.compared += 1
        if others := [node for node, sum in reports.items() if sum != own]:
            log.warning("the states of nodes differ", after_entry=index, others=others)
            right = self._reports.majority(index, self._voters())
            if right not in (None, own):
                self._on_wrong(
                    f"its state checksum after entry {index} is {own:032x}, but the majority has {right:032x}"
                )
