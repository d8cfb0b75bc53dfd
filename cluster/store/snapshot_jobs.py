"""Implements the driver's `disk.Snapshots` on the store, and pauses the applier while a snapshot is installed."""

from collections.abc import Callable
from functools import partial

from konik.cluster.applier import Applier
from konik.cluster.consensus.disk import Installation, Snapshot
from konik.cluster.raft.membership import Membership, unpack
from konik.cluster.store import snapshot
from konik.cluster.store.checkpoint_record import MEMBERS, Checkpoint
from konik.cluster.store.errors import CorruptState, ReadStopped, SnapshotRefused
from konik.cluster.store.store import Store
from konik.cluster.store.thread import Job, StateThread
from konik.statemachine.version import UnknownVersion


class _Installation:
    """A `disk.Installation`. The state thread does all its work on the disk, in order.

    After an error it discards the remaining chunks, and reports the failure in `finish`.
    """

    def __init__(self, snapshots: StoreSnapshots, size: int, create: Callable[[], snapshot.IncomingSnapshot]) -> None:
        self._snapshots = snapshots
        self._progress = snapshots.store.copies.start("snapshot", "receiving", size)
        self._incoming: snapshot.IncomingSnapshot | None = None
        self._submit(partial(self._create, create))

    def write(self, chunk: bytes, written: Callable[[], None]) -> None:
        self._submit(partial(self._write, chunk), written)

    def finish(self, done: Callable[[bool], None]) -> None:
        self._submit(lambda: None, partial(self._install, done))

    def abandon(self) -> None:
        self._progress.finish("the transfer was aborted")
        self._submit(self._delete)

    def _submit(self, run: Callable[[], None], then: Callable[[], None] = lambda: None) -> None:
        def failed(error: BaseException) -> None:
            self._on_failed(error)
            then()

        self._snapshots.thread.submit(Job(run, lambda _: then(), failed))

    def _on_failed(self, error: BaseException) -> None:
        self._progress.finish(error)
        self._snapshots.on_failed(error)

    def _create(self, create: Callable[[], snapshot.IncomingSnapshot]) -> None:
        self._incoming = create()

    def _write(self, chunk: bytes) -> None:
        if (incoming := self._incoming) is not None:
            try:
                incoming.write(incoming.received, chunk)
            except BaseException:
                self._delete()
                raise
            self._progress.advance(incoming.received)

    def _delete(self) -> None:
        incoming, self._incoming = self._incoming, None
        if incoming is not None:
            incoming.abandon()

    def _install(self, done: Callable[[bool], None]) -> None:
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
            self._progress.finish()
            done(True)
            snapshots.applier.resume()

        def failed(error: BaseException) -> None:
            if not isinstance(error, SnapshotRefused):
                snapshots.fatal(error)
                return
            self._on_failed(error)
            done(False)
            snapshots.applier.resume()

        snapshot.install(
            snapshots.store, snapshots.thread, self._incoming, snapshots.applier.applied, installed, failed
        )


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

    def take(self, peer: str, taken: Callable[[Snapshot | None], None]) -> Callable[[], None]:
        def failed(error: BaseException) -> None:
            if isinstance(error, CorruptState):
                self.fatal(error)
                return
            if not isinstance(error, ReadStopped):
                self.on_failed(error)
            taken(None)

        return snapshot.export(self.store, self.thread, taken, failed, peer=peer)

    def membership(self) -> Membership:
        return unpack(self.store.checkpoint.meta[MEMBERS])

    def install(self, index: int, term: int, size: int, checksum: bytes) -> Installation:
        create = partial(snapshot.IncomingSnapshot, self.store.image.path, index, term, size, checksum)
        return _Installation(self, size, create)
