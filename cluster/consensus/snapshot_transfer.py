"""Sends snapshots to followers, and receives them (Raft §7, InstallSnapshot).

A follower needs a snapshot if the leader has compacted entries that the follower lacks, or if its state has diverged. A
transfer has these steps:

1. The leader makes a snapshot of its last checkpoint (`store.snapshot.export`), and pins its log at that index.
2. It sends a `SnapshotOffer` with the index, term, size and checksum.
3. It sends `SnapshotChunk`s. The follower writes them to a file beside its state, and answers each with a
   `SnapshotAck`.
4. After the last chunk, the follower pauses its applier, verifies the file and renames it over its state
   (`store.snapshot.install`).
5. The follower's driver reports the snapshot to the Raft core, which keeps or replaces the log.
6. When that write is synced, the follower sends a `SnapshotResult`. The leader resumes replication after the snapshot's
   index.

Either side can abort: the leader with `SnapshotWithdrawn`, the follower with a negative `SnapshotResult`. The leader
then probes the follower again, and starts a new transfer.

After a lost connection, the leader repeats the offer and the unacknowledged chunks. A follower that has the earlier
chunks continues. One that has restarted sees a gap and aborts.

Chunks share the connection with Raft's messages, so only about `WINDOW_BYTES` are unacknowledged at a time. That bounds
the delay of heartbeats, and lets a receiver with a slow disk slow the sender down.

This module never calls the core directly. It reports to the driver, which calls the core within a turn.
"""

from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from functools import partial
from typing import Protocol, assert_never

from konik.cluster.consensus.disk import Installation, Snapshot, Snapshots
from konik.cluster.consensus.network import (
    SnapshotAck,
    SnapshotChunk,
    SnapshotFrame,
    SnapshotOffer,
    SnapshotResult,
    SnapshotWithdrawn,
    TransferId,
)

WINDOW_BYTES = 1 << 20
STALL_SECONDS_MAX = 60.0
"""A transfer is aborted if the peer acknowledges no chunk for this long. The receiver waits twice as long."""


class TransferDriver(Protocol):
    """The part of the driver that snapshot transfers use."""

    def later(self, work: Callable[[], None]) -> None:
        """Do `work` in the driver's next turn."""

    def send(self, peer: str, frame: SnapshotFrame) -> object:
        """Send the frame, if there is a connection to `peer`."""

    def snapshot_started(self, peer: str, index: int) -> None:
        """As `Core.snapshot_started`."""

    def snapshot_done(self, peer: str, index: int | None) -> None:
        """As `Core.snapshot_done`."""

    def accepts_snapshot(self, index: int) -> bool:
        """Whether a snapshot at `index` may replace this replica's state."""

    def snapshot_installed(self, sender: str, offer: SnapshotOffer) -> None:
        """Report that the snapshot is installed and durable. The driver must send the result to `sender`."""


@dataclass(slots=True)
class Outgoing:
    """A snapshot that is being sent. At most WINDOW_BYTES plus one chunk are unacknowledged."""

    transfer: TransferId
    snapshot: Snapshot
    chunks: Iterator[bytes]
    """The chunks that were not sent yet."""
    acked_at: float
    """When the peer last acknowledged a chunk."""
    sent: int = 0
    """How many bytes were sent."""
    received: int = 0
    """How many bytes the peer has acknowledged."""
    unacknowledged: deque[SnapshotChunk] = field(default_factory=deque)


@dataclass(slots=True)
class Incoming:
    """The snapshot that this replica is receiving. There is at most one."""

    sender: str
    offer: SnapshotOffer
    installation: Installation
    heard_at: float
    """When the last chunk or offer arrived."""
    received: int = 0
    """How many bytes have arrived."""
    written: int = 0
    """How many of them are written, and acknowledged."""
    finishing: bool = False
    """Whether all bytes have arrived and the installation has started. It can no longer be aborted."""


class SnapshotTransfers:
    """The outgoing and incoming snapshot transfers of one replica."""

    def __init__(self, snapshots: Snapshots, monotonic: Callable[[], float], driver: TransferDriver) -> None:
        self._snapshots, self._monotonic, self._driver = snapshots, monotonic, driver
        self._transfers = 0
        self._preparing: dict[str, tuple[TransferId, Callable[[], None]]] = {}
        """By peer, the transfer whose snapshot is being made, and the function that cancels it."""
        self._outgoing: dict[str, Outgoing] = {}
        self._incoming: Incoming | None = None

    def on_frame(self, peer: str, frame: SnapshotFrame) -> None:
        """Handle a snapshot frame from `peer`."""
        match frame:
            case SnapshotOffer():
                self._on_offer(peer, frame)
            case SnapshotChunk():
                self._on_chunk(peer, frame)
            case SnapshotAck():
                self._on_ack(peer, frame)
            case SnapshotResult():
                self._on_result(peer, frame)
            case SnapshotWithdrawn():
                if self._incoming_of(peer, frame.transfer):
                    self._abandon()
            case _:
                assert_never(frame)

    def on_connection_reset(self, peer: str) -> None:
        """Resume the transfer to `peer`, whose connection was lost or replaced with the frames in flight."""
        if (outgoing := self._outgoing.get(peer)) is None:
            return
        if outgoing.unacknowledged:
            self._offer(peer, outgoing)
        else:  # The result may be lost. A probe shows whether the peer has installed the snapshot.
            self._withdraw(peer)

    # sending

    def start(self, peer: str, term: int) -> None:
        """Make a snapshot and send it to `peer`, as the leader of `term`. Replaces an earlier transfer to it."""
        self._forget(peer)
        self._transfers += 1
        transfer = (term, self._transfers)

        def taken(snapshot: Snapshot | None) -> None:
            self._driver.later(partial(self._on_taken, peer, transfer, snapshot))

        self._preparing[peer] = transfer, self._snapshots.take(peer, taken)

    def serves(self, peer: str) -> bool:
        """Whether a snapshot for `peer` is being made or sent."""
        return peer in self._preparing or peer in self._outgoing

    def stop(self) -> None:
        """Abort all outgoing transfers, because this replica is no longer the leader."""
        for peer in [*self._outgoing, *self._preparing]:
            self._withdraw(peer)

    def expire(self) -> None:
        """Abort stalled transfers. A peer that has received all bytes may take any time to install them."""
        latest = self._monotonic() - STALL_SECONDS_MAX
        for peer, outgoing in list(self._outgoing.items()):
            if outgoing.acked_at < latest and outgoing.received < outgoing.snapshot.size:
                self._withdraw(peer)
        if self._incoming is not None and self._incoming.heard_at < latest - STALL_SECONDS_MAX:
            self._abandon()

    def _on_taken(self, peer: str, transfer: TransferId, snapshot: Snapshot | None) -> None:
        # The transfer was withdrawn or replaced while its snapshot was being made.
        if peer not in self._preparing or self._preparing[peer][0] != transfer:
            if snapshot is not None:
                snapshot.close()
            return
        del self._preparing[peer]
        if snapshot is None:
            self._driver.snapshot_done(peer, None)
            return
        self._outgoing[peer] = outgoing = Outgoing(transfer, snapshot, snapshot.chunks(), self._monotonic())
        self._driver.snapshot_started(peer, snapshot.index)
        self._offer(peer, outgoing)

    def _offer(self, peer: str, outgoing: Outgoing) -> None:
        snapshot = outgoing.snapshot
        offer = SnapshotOffer(outgoing.transfer, snapshot.index, snapshot.term, snapshot.size, snapshot.checksum)
        self._driver.send(peer, offer)
        for chunk in outgoing.unacknowledged:
            self._driver.send(peer, chunk)
        self._send_chunks(peer, outgoing)

    def _send_chunks(self, peer: str, outgoing: Outgoing) -> None:
        while outgoing.sent < min(outgoing.snapshot.size, outgoing.received + WINDOW_BYTES):
            chunk = SnapshotChunk(outgoing.transfer, outgoing.sent, next(outgoing.chunks))
            self._driver.send(peer, chunk)
            outgoing.unacknowledged.append(chunk)
            outgoing.sent += len(chunk.data)

    def _on_ack(self, peer: str, frame: SnapshotAck) -> None:
        outgoing = self._outgoing.get(peer)
        if outgoing is not None and outgoing.transfer == frame.transfer:
            outgoing.received, outgoing.acked_at = frame.offset, self._monotonic()
            while outgoing.unacknowledged and outgoing.unacknowledged[0].offset < frame.offset:
                outgoing.unacknowledged.popleft()
            self._send_chunks(peer, outgoing)

    def _on_result(self, peer: str, frame: SnapshotResult) -> None:
        outgoing = self._outgoing.get(peer)
        if outgoing is not None and outgoing.transfer == frame.transfer:
            self._forget(peer)
            self._driver.snapshot_done(peer, outgoing.snapshot.index if frame.installed else None)

    def _withdraw(self, peer: str) -> None:
        transfer = self._forget(peer)
        assert transfer is not None, f"no snapshot transfer to {peer} is in progress"
        self._driver.send(peer, SnapshotWithdrawn(transfer))
        self._driver.snapshot_done(peer, None)

    def _forget(self, peer: str) -> TransferId | None:
        """Drop the transfer to `peer`, if there is one, and return its id."""
        transfer = None
        if peer in self._preparing:
            transfer, cancel = self._preparing.pop(peer)
            cancel()
        if (outgoing := self._outgoing.pop(peer, None)) is not None:
            outgoing.snapshot.close()
            transfer = outgoing.transfer
        return transfer

    # receiving

    def _on_offer(self, sender: str, offer: SnapshotOffer) -> None:
        if (resumed := self._incoming_of(sender, offer.transfer)) is not None:
            resumed.heard_at = self._monotonic()
            self._on_written(resumed, resumed.written)  # The last acknowledgements may be lost.
            return
        self._abandon()
        # A snapshot whose installation has started survives `_abandon`, and only one can be received at a time.
        if self._incoming is not None or not self._driver.accepts_snapshot(offer.last_index):
            self._driver.send(sender, SnapshotResult(offer.transfer, False))
            return
        installation = self._snapshots.install(offer.last_index, offer.last_term, offer.size, offer.checksum)
        self._incoming = incoming = Incoming(sender, offer, installation, self._monotonic())
        self._finish_if_complete(incoming)

    def _on_chunk(self, sender: str, chunk: SnapshotChunk) -> None:
        incoming = self._incoming_of(sender, chunk.transfer)
        if incoming is None or incoming.finishing:
            return
        end = chunk.offset + len(chunk.data)
        if chunk.data and end <= incoming.received:
            return  # It was repeated after a lost connection.
        if chunk.offset != incoming.received or not chunk.data or end > incoming.offer.size:
            self._refuse(incoming)
            return
        incoming.received, incoming.heard_at = end, self._monotonic()
        incoming.installation.write(chunk.data, partial(self._on_written, incoming, end))
        self._finish_if_complete(incoming)

    def _on_written(self, incoming: Incoming, end: int) -> None:
        incoming.written = end
        if incoming is self._incoming:
            self._driver.send(incoming.sender, SnapshotAck(incoming.offer.transfer, end))

    def _finish_if_complete(self, incoming: Incoming) -> None:
        if incoming.received < incoming.offer.size:
            return
        # Ask again, because the role or the applied index may have changed while the chunks arrived.
        if self._driver.accepts_snapshot(incoming.offer.last_index):
            incoming.finishing = True
            incoming.installation.finish(lambda good: self._driver.later(partial(self._on_finished, incoming, good)))
        else:
            self._refuse(incoming)

    def _on_finished(self, incoming: Incoming, replaced: bool) -> None:
        self._incoming = None
        if replaced:
            self._driver.snapshot_installed(incoming.sender, incoming.offer)
        else:
            self._driver.send(incoming.sender, SnapshotResult(incoming.offer.transfer, False))

    def _refuse(self, incoming: Incoming) -> None:
        self._abandon()
        self._driver.send(incoming.sender, SnapshotResult(incoming.offer.transfer, False))

    def _abandon(self) -> None:
        """Discard the incoming snapshot, unless its installation has started."""
        if self._incoming is not None and not self._incoming.finishing:
            self._incoming.installation.abandon()
            self._incoming = None

    def _incoming_of(self, sender: str, transfer: TransferId) -> Incoming | None:
        incoming = self._incoming
        same = incoming is not None and (incoming.sender, incoming.offer.transfer) == (sender, transfer)
        return incoming if same else None
