"""Makes snapshots of the state, and installs them. `consensus.snapshot_transfer` sends them to followers.

A snapshot is the LMDB file of the last checkpoint, without free pages. Its checkpoint record holds the index, term,
membership and state checksum, so the receiver opens the file as it is and does not replay any keys.

To make one, `export` has `copier` write it to a temporary file. The state is therefore pinned only while the disk is
read, however slow the receiver is. It is compressed. Only the backups of releases before 0.5.0 hold a plain one.

To install one, the receiver takes these steps:

1. It unpacks the chunks into a directory beside its state (`IncomingSnapshot.write`).
2. It checks the file's size and checksum, and syncs it.
3. It checks that the snapshot is from its cluster, has the announced index and term, and is newer than its state.
4. It writes its own node name into the checkpoint record (`adopt`).
5. It renames the file over its state and syncs the directory. This is the commit point.
6. It reopens the store, which drops all changes in memory.

A crash before the rename leaves the old state, and the next start deletes the partial snapshot. A crash after it leaves
the new state beside the old log, and `raft.log.recover` reconciles the two at the next start.
"""

import hashlib
import os
import tempfile
from collections.abc import Callable, Iterator
from compression import zstd
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import BinaryIO

import lmdb

from konik.cluster.files import advise_cache, remove_directories, sync_directory
from konik.cluster.store import copier
from konik.cluster.store.checkpoint_record import Checkpoint
from konik.cluster.store.copier import CHECKSUM_BYTES
from konik.cluster.store.copy_file import Unpacker
from konik.cluster.store.errors import SnapshotRefused, StoreError
from konik.cluster.store.image import DATA_FILE, MAP_BYTES, Image
from konik.cluster.store.pages import PageFile
from konik.cluster.store.progress import CopyProgress, Purpose
from konik.cluster.store.reading import BackgroundRead
from konik.cluster.store.store import Store
from konik.cluster.store.thread import Job, StateThread

CHUNK_BYTES = 256 << 10
"""The size of one chunk. Reading and sending it takes about 0.2 ms of the event loop."""

READ_AHEAD_BYTES = 4 << 20


class Export:
    """A `disk.Snapshot`. Its file is unlinked, so it disappears when closed or after a crash."""

    def __init__(
        self, file: BinaryIO, checkpoint: Checkpoint, checksum: bytes, thread: StateThread, progress: CopyProgress
    ) -> None:
        self._file, self._thread, self._progress = file, thread, progress
        self.checkpoint, self.index, self.term = checkpoint, checkpoint.index, checkpoint.term
        self.size, self.checksum = progress.total_bytes, checksum

    def read(self, offset: int, size: int = CHUNK_BYTES) -> bytes:
        """Read up to `size` bytes at `offset`; b"" at the end. The system reads ahead, so this rarely waits."""
        advise_cache(self._file.fileno(), "WILLNEED", offset, READ_AHEAD_BYTES)
        self._progress.advance(offset + size)
        return os.pread(self._file.fileno(), size, offset)

    def chunks(self) -> Iterator[bytes]:
        return map(self.read, range(0, self.size, CHUNK_BYTES))

    def close(self) -> None:
        self._progress.finish(None if self._progress.done_bytes == self.size else "the receiver did not take all of it")
        # Deleting a large file is slow.
        self._thread.submit_background(Job(self._file.close, lambda _: None, lambda _: None))


def export(
    store: Store,
    thread: StateThread,
    done: Callable[[Export], None],
    failed: Callable[[BaseException], None],
    *,
    purpose: Purpose = "snapshot",
    peer: str = "",
    on_pinned: Callable[[], None] = lambda: None,
) -> Callable[[], None]:
    """Make a snapshot of the last checkpoint, as a `BackgroundRead`. Returns the function that cancels it.

    Every record is verified, which keeps a damaged state from replacing a healthy one. `failed` receives any error,
    such as a full disk. After CorruptState the replica must stop.
    """
    checkpoint, directory = store.checkpoint, store.image.path.parent
    progress = store.copies.start(purpose, "copying", store.image.occupied_bytes, peer)

    def pinned() -> None:
        nonlocal checkpoint
        checkpoint = store.checkpoint
        on_pinned()

    def write(pages: PageFile, check: Callable[[], None]) -> tuple[BinaryIO, bytes]:
        with tempfile.TemporaryFile(dir=directory) as file:
            target = copier.CopyTarget(file.fileno(), str(directory), store.copies.spare_bytes, is_compressed=True)
            checksum = copier.copy(pages, target, progress.checked_by(check))
            return open(os.dup(file.fileno()), "rb", buffering=0), checksum

    def on_written(written: tuple[BinaryIO, bytes]) -> None:
        file, checksum = written
        progress.finish()
        sending = store.copies.start(purpose, "sending", os.fstat(file.fileno()).st_size, peer)
        done(Export(file, checkpoint, checksum, thread, sending))

    def on_failed(error: BaseException) -> None:
        progress.finish(error)
        failed(error)

    return BackgroundRead(store, thread, write, on_written, on_failed, pinned).cancel


class IncomingSnapshot:
    """A snapshot that is being received into a directory beside the state. There is at most one."""

    def __init__(self, state: Path, checkpoint_index: int, checkpoint_term: int, size: int, checksum: bytes) -> None:
        """`state` is the directory to replace. The other arguments come from the sender, and are verified later."""
        self._state, self._directory = state, incoming_directory(state)
        self._index, self._term, self._size, self._checksum = checkpoint_index, checkpoint_term, size, checksum
        remove_incoming(state)
        self._directory.mkdir(mode=0o700)
        self._file = open(self._directory / DATA_FILE, "wb")  # noqa: SIM115
        self._unpacker = Unpacker(self._file.fileno(), self._directory)
        self._hash = hashlib.blake2b(digest_size=CHECKSUM_BYTES)
        self.received = 0
        """How many bytes have arrived. The next chunk must start at this offset."""

    @property
    def complete(self) -> bool:
        """Whether all bytes have arrived."""
        return self.received == self._size

    def write(self, offset: int, data: bytes) -> None:
        """Write the next chunk, and ignore a duplicate. Raises SnapshotRefused or OSError."""
        if offset + len(data) <= self.received:
            return
        if offset != self.received or offset + len(data) > self._size:
            raise SnapshotRefused(f"{len(data)} bytes at {offset} do not follow {self.received} of {self._size}")
        try:
            self._unpacker.write(data)
        except zstd.ZstdError as error:
            raise SnapshotRefused(f"the snapshot was damaged in transit: {error}") from error
        self._hash.update(data)
        self.received += len(data)

    def put_in_place(self, cluster: bytes, node: str, applied: int) -> Checkpoint:
        """Verify and sync the snapshot, and rename it over the state's file. Too slow for the event loop.

        Raises SnapshotRefused, with the state unchanged, unless this is a complete snapshot of a newer state of
        `cluster` and the disk has space for it. After any other error it is unknown which state is on disk.
        """
        try:
            self._seal()
            checkpoint = adopt(self._directory, node, lambda found: self._check(found, cluster, applied))
        except SnapshotRefused:
            raise
        except (OSError, lmdb.Error, StoreError) as error:
            raise SnapshotRefused(f"the snapshot cannot be used: {error}") from error
        os.replace(self._directory / DATA_FILE, self._state / DATA_FILE)
        sync_directory(self._state)
        remove_incoming(self._state)
        return checkpoint

    def _seal(self) -> None:
        """Check the file's size and checksum, and sync it."""
        if not self.complete:
            raise SnapshotRefused(f"the snapshot ends after {self.received} of {self._size} bytes")
        if self._hash.digest() != self._checksum:
            raise SnapshotRefused("the snapshot has a wrong checksum: it was damaged in transit")
        os.fsync(self._file.fileno())
        self._file.close()
        sync_directory(self._directory)

    def _check(self, found: Checkpoint, cluster: bytes, applied: int) -> None:
        if found.cluster != cluster:
            raise SnapshotRefused(f"the snapshot is of cluster {found.cluster.hex()}, this node is of {cluster.hex()}")
        if (found.index, found.term) != (self._index, self._term):
            raise SnapshotRefused(
                f"the snapshot ends with entry {found.index} of term {found.term}, but entry {self._index} of term "
                f"{self._term} was announced"
            )
        if found.index <= applied:
            raise SnapshotRefused(f"the snapshot ends with entry {found.index}, but {applied} is already applied")

    def abandon(self) -> None:
        """Delete the partial snapshot."""
        self._file.close()
        remove_incoming(self._state)


def install(
    store: Store,
    thread: StateThread,
    incoming: IncomingSnapshot,
    applied: int,
    done: Callable[[Checkpoint], None],
    failed: Callable[[BaseException], None],
) -> None:
    """Replace the store's state with a received snapshot. Apply no entry until `done` or `failed` is called.

    `done` receives the new checkpoint, which is durable. All changes in memory have been dropped by then. If `failed`
    receives SnapshotRefused, the state is unchanged. After any other error the process must exit.
    """
    owner = store.checkpoint

    def placed(checkpoint: Checkpoint) -> None:
        store.reopen()
        done(checkpoint)

    def refused(error: BaseException) -> None:
        incoming.abandon()
        failed(error)

    thread.submit(
        Job(run=lambda: incoming.put_in_place(owner.cluster, owner.node, applied), done=placed, failed=refused)
    )


def adopt(directory: Path, node: str, check: Callable[[Checkpoint], None]) -> Checkpoint:
    """Make `node` the owner of the snapshot in `directory`, durably, unless `check` raises."""
    with closing(Image(directory, MAP_BYTES)) as image:
        found = image.checkpoint()
        if found is None:
            raise SnapshotRefused("the snapshot holds no checkpoint")
        check(found)
        adopted = replace(found, node=node)
        image.reserve_and_write(adopted, {})
        return adopted


def incoming_directory(state: Path) -> Path:
    """The directory that receives a snapshot which will replace `state`."""
    return state.with_name(state.name + ".incoming")


def remove_incoming(state: Path) -> None:
    """Remove the files of an unfinished snapshot beside `state`."""
    remove_directories(incoming_directory(state))
