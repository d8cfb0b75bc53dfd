"""Builds the data directory of a split's child from the state of the parent's replica on the same node.

The directory is built inside the parent's, as `fork-<child>-<directory id>`, and renamed when it is complete. That
rename is the commit point. Until then nothing has voted with the directory, so any step can be repeated after a crash.

The directory id is the child's Raft identity on this node, and the rename consumes it. A replica that has missed the
fork may therefore use the id with an empty log: it has made no promise that it could have forgotten.
"""

import errno
import os
import shutil
import time
from contextlib import closing
from dataclasses import replace
from pathlib import Path

from konik.cluster.config import Config
from konik.cluster.config.resources import shortfall
from konik.cluster.data_directory import LOG_DIRECTORY, STATE_DIRECTORY
from konik.cluster.files import remove_directories, sync_directory
from konik.cluster.journal.identity import Identity
from konik.cluster.journal.journal import bootstrap
from konik.cluster.partitions import layout
from konik.cluster.raft.membership import Membership
from konik.cluster.raft.messages import Entry
from konik.cluster.replica.reserve import reserve_bytes
from konik.cluster.store.checkpoint import PAUSE_SECONDS, deletion_growth_bytes
from konik.cluster.store.checkpoint_record import MEMBERS, Checkpoint
from konik.cluster.store.image import DATA_FILE, MAP_BYTES, Image
from konik.cluster.store.snapshot import incoming_directory
from konik.cluster.store.state_checksum import MODULUS, pair_hash
from konik.cluster.store.writer import Changes

ID_BYTES = 16

SPARE_BYTES = 64 << 20
"""The disk space that a copy must leave free, so that the parent can still write its log."""


class CopyRefused(Exception):
    """The state cannot be copied on this node. The message says why."""


def spare_bytes(config: Config, image: Image) -> int:
    """Returns the disk space that a split needs beside its copy. Deleting the other half's data grows each half."""
    return 2 * deletion_growth_bytes(image.usage().used_bytes) + max(SPARE_BYTES, reserve_bytes(config))


def check_memory(config: Config) -> None:
    """Raises CopyRefused if the node's memory has no share for the process of one more replica."""
    replicas = 2 + len(layout.stored_partitions(config))
    if replicas > (config.replicas_max or replicas):
        raise CopyRefused(shortfall(config.memory_bytes, replicas + 1))


def is_pending(config: Config, child: int) -> bool:
    """Returns whether a replica on this node is building the directory of partition `child`.

    Ask this before looking for the partition's own directory, because the one becomes the other.
    """
    parents = (layout.data_directory(config, number) for number in (0, *layout.stored_partitions(config)))
    return any(name.startswith(f"fork-{child}-") for parent in parents for name in layout.names_in(parent))


class ForkDirectory:
    """One unfinished directory. All methods block on the disk, and only one may run at a time."""

    def __init__(self, config: Config, parent: int, child: int, id: bytes) -> None:
        """`config` has the settings of the node. `prepare` creates the directory if it does not exist."""
        self.child, self.id = child, id
        self._path = layout.data_directory(config, parent) / f"fork-{child}-{self.id.hex()}"
        self._state = self._path / STATE_DIRECTORY
        self._target = layout.data_directory(config, child)
        self._identity = Identity(layout.partition_config(config, child).cluster_bytes, config.node, self.id)

    @classmethod
    def find(cls, config: Config, parent: int) -> ForkDirectory | None:
        """Returns the directory that an earlier process of the parent has left, or None."""
        for path in layout.data_directory(config, parent).glob("fork-*-*"):
            _, child, id = path.name.split("-")
            return cls(config, parent, int(child), bytes.fromhex(id))
        return None

    def holds(self, checkpoint: Checkpoint) -> bool:
        """Returns whether the copy is the parent's state at that checkpoint."""
        if not (self._state / DATA_FILE).exists():
            return False
        with closing(Image(self._state, MAP_BYTES)) as copy:
            return copy.checkpoint() == checkpoint

    def prepare(self, image: Image, spare_bytes: int) -> None:
        """Empties the directory for a copy of the parent's image.

        Raises OSError (ENOSPC) if less than `spare_bytes` would remain free.
        """
        if self._target.exists():
            raise CopyRefused(f"{self._target} exists already")
        self._target.parent.mkdir(mode=0o700, exist_ok=True)
        self._path.mkdir(mode=0o700, exist_ok=True)
        sync_directory(self._target.parent.parent)
        sync_directory(self._path.parent)
        if self._path.stat().st_dev != self._target.parent.stat().st_dev:
            raise CopyRefused(f"{self._path.parent} and {self._target.parent} are on different file systems")
        remove_directories(self._state, incoming_directory(self._state))
        needed, free = image.occupied_bytes + spare_bytes, shutil.disk_usage(self._path).free
        if free < needed:
            raise OSError(errno.ENOSPC, f"the disk has {free >> 20} MiB free, and the split needs {needed >> 20} MiB")

    def copy(self, image: Image) -> None:
        """Copies the parent's image, which must not be written meanwhile. This takes longer for a larger state."""
        self.prepare(image, SPARE_BYTES)
        incoming = incoming_directory(self._state)
        incoming.mkdir(mode=0o700)
        with (incoming / DATA_FILE).open("xb", buffering=0) as file:
            image.copy(file.fileno())
            os.fsync(file.fileno())
        self.adopt(incoming)

    def adopt(self, copy: Path) -> None:
        """Moves a directory with a synced copy into the prepared directory."""
        sync_directory(copy)
        os.rename(copy, self._state)
        sync_directory(self._path)

    def follow(self, checkpoint: Checkpoint, changes: Changes) -> None:
        """Writes the parent's next checkpoint to the copy. The copy must hold the one before it."""
        with closing(Image(self._state, MAP_BYTES)) as copy:
            write_checkpoint(copy, checkpoint, changes)

    def publish(self, index: int, term: int, changes: Changes, founders: Membership) -> None:
        """Turns the copy into the child's state after entry (`index`, `term`), and renames the directory."""
        with closing(Image(self._state, MAP_BYTES)) as copy:
            base = copy.checkpoint()
            assert base is not None and base.index < index, "the copy must be from before the fork"
            total = base.hash + sum(_hash(key, value) - _hash(key, copy.get(key)) for key, value in changes.items())
            forked = replace(base, cluster=self._identity.cluster, index=index, term=term, hash=total % MODULUS)
            write_checkpoint(copy, replace(forked, meta={MEMBERS: founders.pack()}), changes)
        remove_directories(self._path / LOG_DIRECTORY)
        bootstrap(str(self._path / LOG_DIRECTORY), self._identity, founders, Entry(index, term, b""), term=term)
        self._rename()

    def publish_empty(self, founders: Membership) -> None:
        """Renames the directory without a state, which the child's leader will send.

        The replica takes itself for a learner until then. It votes, but cannot be elected with its empty state.
        """
        me = founders.get(self._identity.node)
        assert me is not None and me.directory == self.id.hex(), "only a founder may use a founder's directory id"
        remove_directories(self._path / LOG_DIRECTORY, self._state, incoming_directory(self._state))
        bootstrap(str(self._path / LOG_DIRECTORY), self._identity, founders.including(me._replace(votes=False)))
        self._rename()

    def discard(self) -> None:
        remove_directories(self._path)

    def _rename(self) -> None:
        os.rename(self._path, self._target)
        sync_directory(self._target.parent)
        sync_directory(self._path.parent)


def write_checkpoint(copy: Image, checkpoint: Checkpoint, changes: Changes) -> None:
    copy.reserve_and_write(checkpoint, changes, lambda: time.sleep(PAUSE_SECONDS))


def _hash(key: bytes, value: bytes | None) -> int:
    return 0 if value is None else pair_hash(key, value)
