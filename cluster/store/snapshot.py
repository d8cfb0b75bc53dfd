"""Makes snapshots of the state, and installs them. `consensus.snapshot_transfer` sends them to followers.

A snapshot is a compacted copy of the LMDB file at the last checkpoint. Its checkpoint record holds the index, term,
membership and state checksum, so the receiver opens the file as it is and does not replay any keys.

To make one, `export` verifies the checksum of every record, copies the file, and computes a checksum of the copy.

To install one, the receiver takes these steps:

1. It writes the chunks into a directory beside its state (`IncomingSnapshot.write`).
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
import shutil
import tempfile
import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import BinaryIO

import lmdb

from konik.cluster.files import sync_directory
from konik.cluster.store.checkpoint import PAUSE_SECONDS
from konik.cluster.store.errors import SnapshotRefused, StoreError
from konik.cluster.store.image import MAP_BYTES, PAGE_BYTES, Checkpoint, Image
from konik.cluster.store.store import Store
from konik.cluster.store.thread import Job, StateThread

CHUNK_BYTES = 256 << 10
"""The size of one chunk. Reading and sending it takes about 0.2 ms of the event loop."""

VERIFIED_AT_ONCE = 25_000
"""How many records one job verifies. A pending checkpoint can run between two jobs."""

CHECKSUM_BYTES = 16
DATA_FILE = "data.mdb"  # LMDB's name for it


class Export:
    """A snapshot that is ready to be read. Its file is unlinked, so it disappears when closed or after a crash."""

    def __init__(self, file: BinaryIO, checkpoint: Checkpoint) -> None:
        self._file = file
        self.checkpoint = checkpoint
        self.size = os.fstat(file.fileno()).st_size
        self.checksum = _checksum(file)

    def read(self, offset: int, size: int = CHUNK_BYTES) -> bytes:
        """Read up to `size` bytes at `offset`; b"" at the end. The file was just written, so this is fast."""
        return os.pread(self._file.fileno(), size, offset)

    def close(self) -> None:
        self._file.close()


def export(
    store: Store, thread: StateThread, done: Callable[[Export], None], failed: Callable[[BaseException], None]
) -> None:
    """Verify every record, then make a snapshot of the checkpoint that is the latest at that time.

    The verification keeps a damaged state from replacing a healthy one. `failed` receives any error, such as a full
    disk. After CorruptState the replica must stop.
    """
    verify(store, thread, lambda: copy(store, thread, done, failed), failed)


def verify(
    store: Store, thread: StateThread, done: Callable[[], None], failed: Callable[[BaseException], None]
) -> None:
    """The first step of `export`: verify the checksum of every record.

    It takes much longer than the copy, so it is split into jobs on the state thread, and checkpoints run between them.
    Otherwise changes would pile up in memory for a time that grows with the state.
    """

    def verify_from(start: bytes) -> bytes | None:
        return store.image.verify(start, VERIFIED_AT_ONCE, lambda: time.sleep(PAUSE_SECONDS))

    def next_step(start: bytes | None) -> None:
        if start is None:
            done()
        else:
            thread.submit(Job(run=lambda: verify_from(start), done=next_step, failed=failed))

    next_step(b"\0")


def copy(
    store: Store, thread: StateThread, done: Callable[[Export], None], failed: Callable[[BaseException], None]
) -> None:
    """The second step of `export`: copy the last checkpoint. One that starts after this call is written afterwards."""

    def run() -> Export:
        image = store.image  # read when the job runs: an installed snapshot may have replaced it
        file = tempfile.TemporaryFile(dir=image.path.parent, buffering=0)
        try:
            return Export(file, image.copy(file.fileno()))
        except BaseException:
            file.close()
            raise

    thread.submit(Job(run=run, done=done, failed=failed))


class IncomingSnapshot:
    """A snapshot that is being received into a directory beside the state. There is at most one."""

    def __init__(self, state: Path, checkpoint_index: int, checkpoint_term: int, size: int, checksum: bytes) -> None:
        """`state` is the directory to replace. The other arguments come from the sender, and are verified later."""
        self._state, self._directory = state, incoming_directory(state)
        self._index, self._term, self._size, self._checksum = checkpoint_index, checkpoint_term, size, checksum
        remove_incoming(state)
        self._directory.mkdir(mode=0o700)
        self._file = open(self._directory / DATA_FILE, "wb")  # noqa: SIM115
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
        self._file.write(data)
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
        self._file.flush()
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
    image = Image(directory, MAP_BYTES)
    try:
        found = image.checkpoint()
        if found is None:
            raise SnapshotRefused("the snapshot holds no checkpoint")
        check(found)
        adopted = replace(found, node=node)
        image.reserve(16 * PAGE_BYTES)
        image.write(adopted, {})
        return adopted
    finally:
        image.close()


def incoming_directory(state: Path) -> Path:
    """The directory that receives a snapshot which will replace `state`."""
    return state.with_name(state.name + ".incoming")


def remove_incoming(state: Path) -> None:
    """Remove the files of an unfinished snapshot beside `state`."""
    directory = incoming_directory(state)
    if directory.exists():
        shutil.rmtree(directory)


def _checksum(file: BinaryIO) -> bytes:
    total = hashlib.blake2b(digest_size=CHECKSUM_BYTES)
    offset = 0
    while chunk := os.pread(file.fileno(), CHUNK_BYTES, offset):
        total.update(chunk)
        offset += len(chunk)
    return total.digest()
