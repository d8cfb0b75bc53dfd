"""Implements the driver's `disk.Snapshots` on the store, and pauses the applier while a snapshot is installed."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass

from konik.cluster.applier import Applier
from konik.cluster.consensus.disk import Installation, Snapshot
from konik.cluster.raft.membership import Membership, unpack
from konik.cluster.store import snapshot
from konik.cluster.store.errors import CorruptState, SnapshotRefused
from konik.cluster.store.image import MEMBERS, Checkpoint
from konik.cluster.store.store import Store
from konik.cluster.store.thread import StateThread
from konik.statemachine.version import UnknownVersion


@dataclass(slots=True)
class _Snapshot:
    """A `disk.Snapshot` over an exported file."""

    index: int
    term: int
    size: int
    checksum: bytes
    _export: snapshot.Export

    def chunks(self) -> Iterator[bytes]:
        offset = 0
        while chunk := self._export.read(offset):
            yield chunk
            offset += len(chunk)

    def close(self) -> None:
        self._export.close()


def _wrapped(export: snapshot.Export) -> _Snapshot:
    return _Snapshot(export.checkpoint.index, export.checkpoint.term, export.size, export.checksum, export)


class _Installation:
    """A `disk.Installation` over an incoming file.

    After a disk error it discards the remaining chunks, and reports the failure in `finish`.
    """

    def __init__(self, snapshots: "StoreSnapshots", incoming: snapshot.IncomingSnapshot | None) -> None:
        """`incoming` is None if the snapshot's file could not be created."""
        self._snapshots, self._incoming = snapshots, incoming

    def write(self, chunk: bytes) -> None:
        if self._incoming is not None:
            try:
                self._incoming.write(self._incoming.received, chunk)
            except OSError as error:
                self._snapshots.on_failed(error)
                self.abandon()

    def finish(self, done: Callable[[bool], None]) -> None:
        if self._incoming is None:
            done(False)
            return
        snapshots = self._snapshots
        snapshots.applier.pause()

        def installed(checkpoint: Checkpoint) -> None:
            try:
                snapshots.applier.installed(checkpoint.index, checkpoint.term)
            except UnknownVersion as error:
                snapshots.fatal(error)
                return
            done(True)
            snapshots.applier.resume()

        def failed(error: BaseException) -> None:
            if not isinstance(error, SnapshotRefused):
                snapshots.fatal(error)
                return
            snapshots.on_failed(error)
            done(False)
            snapshots.applier.resume()

        snapshot.install(
            snapshots.store, snapshots.thread, self._incoming, snapshots.applier.applied, installed, failed
        )

    def abandon(self) -> None:
        if self._incoming is not None:
            self._incoming.abandon()
            self._incoming = None


class StoreSnapshots:
    """The `disk.Snapshots` of one store."""

    def __init__(
        self,
        store: Store,
        thread: StateThread,
        applier: Applier,
        on_failed: Callable[[BaseException], None],
        fatal: Callable[[BaseException], None],
    ) -> None:
        """`on_failed` receives the reason if a snapshot cannot be made or installed.

        `fatal` is called if the state is damaged, or if the state on disk may differ from the one in use. The process
        must then exit.
        """
        self.store, self.thread, self.applier = store, thread, applier
        self.on_failed, self.fatal = on_failed, fatal

    @property
    def applied(self) -> int:
        return self.applier.applied

    def take(self, taken: Callable[[Snapshot | None], None]) -> None:
        snapshot.export(self.store, self.thread, lambda made: taken(_wrapped(made)), self._failure(lambda: taken(None)))

    def verify(self, verified: Callable[[bool], None]) -> None:
        """The first step of `take`. `verified` receives False if the records could not be read."""
        snapshot.verify(self.store, self.thread, lambda: verified(True), self._failure(lambda: verified(False)))

    def copy(self, taken: Callable[[Snapshot | None], None]) -> None:
        """The second step of `take`: makes a snapshot of the checkpoint that is the latest now."""
        snapshot.copy(self.store, self.thread, lambda made: taken(_wrapped(made)), self._failure(lambda: taken(None)))

    def _failure(self, then: Callable[[], None]) -> Callable[[BaseException], None]:
        def failed(error: BaseException) -> None:
            if isinstance(error, CorruptState):
                self.fatal(error)
                return
            self.on_failed(error)
            then()

        return failed

    def membership(self) -> Membership:
        return unpack(self.store.checkpoint.meta[MEMBERS])

    def install(self, index: int, term: int, size: int, checksum: bytes) -> Installation:
        try:
            incoming = snapshot.IncomingSnapshot(self.store.image.path, index, term, size, checksum)
        except OSError as error:
            self.on_failed(error)
            return _Installation(self, None)
        return _Installation(self, incoming)
