"""Writes a large file on a disk that a replica is using."""

import errno
import io
import os
import shutil
from compression import zstd
from pathlib import Path
from typing import TYPE_CHECKING, Final, override

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer

SYNC_BYTES: Final = 4 << 20
"""How much is written between two syncs. A sync of the log may have to wait for all unsynced data on its disk."""

SPARE_BYTES: Final = 8 << 20
"""The disk space that every copy leaves free for the log and for checkpoints."""

FRAME_MAGIC: Final = b"\x28\xb5\x2f\xfd"
"""The first bytes of a Zstandard frame (RFC 8878, section 3.1.1)."""

PIECE_BYTES_MAX: Final = 1 << 20
"""How much is decompressed at once. A small chunk can stand for gigabytes of empty pages."""


class CopyFile(io.RawIOBase):
    """Appends to a file in `directory`, and gives up before the disk is full. The caller syncs the end."""

    def __init__(self, descriptor: int, directory: Path, spare_bytes: int = SPARE_BYTES) -> None:
        """If less than `spare_bytes` is free already, half of the rest may still be used."""
        self._descriptor, self._directory, self._unsynced = descriptor, directory, 0
        free = shutil.disk_usage(directory).free
        self._spare_bytes = spare_bytes if free > spare_bytes else free // 2

    @override
    def write(self, data: ReadableBuffer) -> int:
        """Raises OSError. It checks the free space even if `data` is empty, because the state's file may grow too."""
        whole = rest = memoryview(data)
        if shutil.disk_usage(self._directory).free - len(whole) < self._spare_bytes:
            left = f"less than {self._spare_bytes >> 20} MiB free on the disk of {self._directory}"
            raise OSError(errno.ENOSPC, f"copying the state would leave {left}")
        while rest:
            rest = rest[os.write(self._descriptor, rest) :]
        self._unsynced += len(whole)
        if self._unsynced >= SYNC_BYTES:
            self._unsynced = 0
            os.fsync(self._descriptor)
        return len(whole)


class Unpacker:
    """Writes the LMDB file of a snapshot, which may be compressed. An uncompressed one starts with zeros."""

    def __init__(self, descriptor: int, directory: Path) -> None:
        self._file = CopyFile(descriptor, directory)
        self._decompressor: zstd.ZstdDecompressor | None = None
        self._is_started = False

    def write(self, chunk: bytes) -> None:
        """Raises OSError, and ZstdError if the snapshot is damaged."""
        if not self._is_started and chunk.startswith(FRAME_MAGIC):
            self._decompressor = zstd.ZstdDecompressor()
        self._is_started = True
        if (decompressor := self._decompressor) is None:
            self._file.write(chunk)
            return
        while not decompressor.eof and (chunk or not decompressor.needs_input):
            self._file.write(decompressor.decompress(chunk, PIECE_BYTES_MAX))
            chunk = decompressor.unused_data
        if chunk:
            raise zstd.ZstdError("data follows the end of the snapshot")
