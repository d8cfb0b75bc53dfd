"""Unpacks the state of one partition from a backup file, and verifies it."""

import os
from collections.abc import Callable, Sequence
from compression import zstd
from contextlib import closing
from pathlib import Path
from typing import BinaryIO

from konik.api.pb.cluster_pb2 import BackupDescription
from konik.cluster.files import sync_directory
from konik.cluster.format0.directory import migrate_restored_state
from konik.cluster.recovery import backup_file
from konik.cluster.recovery.backup_file import BackupRefused
from konik.cluster.store.checkpoint_record import Checkpoint
from konik.cluster.store.copy_file import Unpacker
from konik.cluster.store.errors import StoreError, UnknownStateFormat
from konik.cluster.store.image import DATA_FILE, MAP_BYTES, Image
from konik.statemachine.partitions import backups
from konik.statemachine.topology import routing
from konik.statemachine.topology.routing import DEFINITIONS

OnProgress = Callable[[int, int], None]
"""Receives the number of bytes that are done, and the total."""


def unpack_state(path: Path, number: int, directory: Path, progress: OnProgress = lambda *_: None) -> Checkpoint:
    """Writes the state of partition `number` from the backup `path` into the empty `directory`, durably.

    A state of format 0 is migrated. It still belongs to the old cluster. Raises BackupRefused and OSError.
    `progress` counts the stored bytes of the partition: one half while they are unpacked, and one while verifying.
    """
    with path.open("rb") as file:
        snapshots = backup_file.snapshots(backup_file.read_head(file))
        file.seek(sum(each.size for each in snapshots[:number]), os.SEEK_CUR)
        size = snapshots[number].size
        _copy(file, snapshots[number], directory / DATA_FILE, lambda done: progress(done // 2, size))
    try:
        _verify(directory, path, snapshots, number, lambda share: progress(int(size * (1 + share) / 2), size))
        migrate_restored_state(directory)
    except UnknownStateFormat as error:
        raise BackupRefused(f"{path} cannot be restored: {error}") from error
    except StoreError as error:
        raise BackupRefused(
            f"the state in {path} was damaged before the backup was taken ({error}): take a backup from another node"
        ) from error
    sync_directory(directory)
    progress(size, size)
    with closing(Image(directory, MAP_BYTES)) as image:
        checkpoint = image.checkpoint()
    assert checkpoint is not None
    return checkpoint


def _copy(file: BinaryIO, description: BackupDescription, to: Path, progress: Callable[[int], None]) -> None:
    """Writes the backup's snapshot to its own file, and syncs it."""
    with to.open("xb") as copy:
        unpacker, done = Unpacker(copy.fileno(), to.parent), 0
        for chunk in backup_file.read_copy(file, description):
            try:
                unpacker.write(chunk)
            except zstd.ZstdError:
                raise backup_file.damaged(file) from None
            progress(done := done + len(chunk))
        os.fsync(copy.fileno())


def _verify(
    directory: Path, path: Path, snapshots: Sequence[BackupDescription], number: int, progress: Callable[[float], None]
) -> None:
    """Checks the state itself, because a file with fewer snapshots than partitions would restore part of a cluster."""
    description = snapshots[number]
    with closing(Image(directory, MAP_BYTES)) as image:
        found = image.checkpoint()
        if found is None or (found.index, found.term) != (description.index, description.term):
            raise BackupRefused(f"the state in {path} does not match its description: take another backup")
        if image.recount(progress) != found.hash:
            raise BackupRefused(f"the state in {path} has a wrong checksum: take a backup from another node")
        table = routing.current(image)
        if len(table.partitions) != len(snapshots):
            raise BackupRefused(
                f"{path} holds {len(snapshots)} of the cluster's {len(table.partitions)} partitions: take "
                "another backup"
            )
        of_cut = number, snapshots[DEFINITIONS].routing_version, (snapshots[DEFINITIONS].backup_number, found.index)
        if len(snapshots) > 1 and (routing.own_number(image), table.version, backups.latest(image)) != of_cut:
            raise BackupRefused(
                f"the snapshot of partition {number} in {path} does not belong to that backup: take another one"
            )
