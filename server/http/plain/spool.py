"""Keeps uploads in temporary files of the data directory, without using the disk's reserve.

An upload must be complete before it is stored, because its path ends in its digest. Each byte is counted twice, because
the object store may be a directory on the same disk.
"""

import asyncio
import hashlib
import shutil
from collections.abc import AsyncGenerator, AsyncIterable, Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import TemporaryFile
from typing import IO, Final

import structlog

from konik.cluster.store.copy_file import SPARE_BYTES
from konik.server.http.plain.responses import Problem
from konik.server.runtime import yield_to_commands
from konik.server.telemetry.metrics import REFUSED_UPLOADS
from konik.statemachine.rejection import Code

GATHERED_BYTES: Final = 1 << 20
"""Small chunks are gathered, because each change of threads competes with the event loop for the GIL."""
_THREADS: Final = 4

log = structlog.get_logger()


@dataclass(eq=False)
class Spooled:
    """One upload's temporary file."""

    file: IO[bytes]
    size: int = 0
    """It includes the bytes that are being written."""
    written: int = 0
    sha256: hashlib._Hash = field(default_factory=hashlib.sha256)

    def append(self, data: bytearray) -> None:
        self.sha256.update(data)
        self.file.write(data)
        self.file.flush()


class UploadSpool:
    """The uploads of all listeners of a node. Each method raises Problem."""

    def __init__(self, directory: Path, reserve_bytes: Callable[[], int]) -> None:
        self._directory = directory
        self._reserve_bytes = reserve_bytes
        self._uploads: set[Spooled] = set()
        self._threads = ThreadPoolExecutor(_THREADS, "spool", yield_to_commands)

    def require_space(self, size: int) -> None:
        """Refuses an upload if `size` more bytes could bring the disk close to its reserve."""
        promised = sum(2 * upload.size - upload.written for upload in self._uploads)
        spare = shutil.disk_usage(self._directory).free - self._reserve_bytes() - SPARE_BYTES
        if promised + 2 * size > spare:
            raise _no_space("it would use the disk's reserve")

    @asynccontextmanager
    async def received(self, chunks: AsyncIterable[bytes]) -> AsyncGenerator[Spooled]:
        """Yields the complete upload, with its file at the start, and deletes it afterwards."""
        try:
            upload = Spooled(TemporaryFile(dir=self._directory))  # noqa: SIM115
        except OSError as error:
            raise _no_space(str(error)) from None
        self._uploads.add(upload)
        try:
            gathered = bytearray()
            async for chunk in chunks:
                gathered += chunk
                if len(gathered) >= GATHERED_BYTES:
                    await self._append(upload, gathered)
                    gathered = bytearray()
            await self._append(upload, gathered)
            upload.file.seek(0)
            yield upload
        finally:
            self._uploads.remove(upload)
            with suppress(OSError):  # On a full disk, closing repeats the write that has failed.
                upload.file.close()

    async def _append(self, upload: Spooled, data: bytearray) -> None:
        self.require_space(len(data))
        upload.size += len(data)
        try:
            await asyncio.get_running_loop().run_in_executor(self._threads, upload.append, data)
        except OSError as error:
            raise _no_space(str(error)) from None
        upload.written = upload.size


def _no_space(reason: str) -> Problem:
    REFUSED_UPLOADS.count("disk")
    log.warning("an upload does not fit into the data directory", reason=reason)
    return Problem.of(Code.UNAVAILABLE, "the node has too little disk space for this upload. Try again later")
