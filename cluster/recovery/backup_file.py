"""The format of a backup file: a description, followed by a snapshot that LMDB can open.

    magic, format, size of the description | description | digest of the preceding bytes | snapshot

Format 2 is the backup of several partitions. Its description lists their snapshots, which follow one after another. A
release without partitions refuses that format, so it cannot restore the first snapshot as if it were the cluster.

Format 3 has one or several snapshots, each compressed as one Zstandard frame. Sizes and digests cover the stored bytes.

All parts must be verified against their digests before use, so that nothing is restored from a damaged file.
"""

import hashlib
from collections.abc import Callable, Iterator, Sequence
from struct import Struct
from typing import BinaryIO

from konik.api.pb.cluster_pb2 import BackupDescription

MAGIC = b"KONIKBAK"
FORMAT = 1
PARTITIONED_FORMAT = 2
COMPRESSED_FORMAT = 3
DESCRIPTION_BYTES_MAX = 64 << 10
DIGEST_BYTES = 16
CHUNK_BYTES = 1 << 20

_PREFIX = Struct(">8sII")  # magic, format, bytes of the description


class BackupRefused(Exception):
    """The backup cannot be restored. The message says why, and what to do."""


def head(description: BackupDescription) -> bytes:
    """Returns the header, which precedes the snapshot."""
    packed = description.SerializeToString(deterministic=True)
    plain = PARTITIONED_FORMAT if description.partitions else FORMAT
    covered = _PREFIX.pack(MAGIC, COMPRESSED_FORMAT if description.is_compressed else plain, len(packed)) + packed
    return covered + _digest(covered)


def read_head(file: BinaryIO) -> BackupDescription:
    """Reads the description and leaves the file at the start of the snapshot. Raises BackupRefused and OSError."""
    prefix = file.read(_PREFIX.size)
    if prefix[: len(MAGIC)] != MAGIC:
        raise BackupRefused(f"{file.name} is not a backup of Konik: name a file written by `konik backup`")
    if len(prefix) < _PREFIX.size:
        raise _truncated(file)
    _, format, size = _PREFIX.unpack(prefix)
    if format not in (FORMAT, PARTITIONED_FORMAT, COMPRESSED_FORMAT):
        raise BackupRefused(
            f"{file.name} has the unknown format {format}, and this release reads formats {FORMAT} to "
            f"{COMPRESSED_FORMAT}: restore it with the release that wrote it, or a later one"
        )
    if size > DESCRIPTION_BYTES_MAX:
        raise damaged(file)
    packed, digest = file.read(size), file.read(DIGEST_BYTES)
    if len(packed) < size or len(digest) < DIGEST_BYTES:
        raise _truncated(file)
    if digest != _digest(prefix + packed):
        raise damaged(file)
    return BackupDescription.FromString(packed)


def snapshots(description: BackupDescription) -> Sequence[BackupDescription]:
    """Returns the description of each snapshot in the file, by partition number."""
    return description.partitions or [description]


def read_copy(file: BinaryIO, description: BackupDescription) -> Iterator[bytes]:
    """Yields one of the `snapshots` in chunks, from a file that is positioned at its start.

    Raises OSError, and BackupRefused if the snapshot is damaged. Damage is detected only at the end, so the caller must
    then delete the chunks that it has written.
    """
    total = hashlib.blake2b(digest_size=DIGEST_BYTES)
    left = description.size
    while left:
        chunk = file.read(min(CHUNK_BYTES, left))
        if not chunk:
            raise _truncated(file)
        total.update(chunk)
        left -= len(chunk)
        yield chunk
    if total.digest() != description.checksum:
        raise damaged(file)


def verify(
    file: BinaryIO, description: BackupDescription, progress: Callable[[int, int], None] = lambda *_: None
) -> None:
    """Verifies all snapshots by reading them, and rewinds the file to the first. Raises as `read_copy` does."""
    start = file.tell()
    for snapshot in snapshots(description):
        for _ in read_copy(file, snapshot):
            progress(file.tell() - start, description.size)
    if file.read(1):
        raise damaged(file)
    file.seek(start)


def _digest(covered: bytes) -> bytes:
    return hashlib.blake2b(covered, digest_size=DIGEST_BYTES).digest()


def _truncated(file: BinaryIO) -> BackupRefused:
    return BackupRefused(f"{file.name} is truncated: copy it again from the original, or take another backup")


def damaged(file: BinaryIO) -> BackupRefused:
    return BackupRefused(
        f"{file.name} is damaged (its checksum is wrong): copy it again from the original, or take another backup"
    )
