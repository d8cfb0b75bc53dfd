"""Passes files between HTTP callers and the object store, in chunks.

The store has threads of its own, so a store that hangs delays nothing but files. An upload is first written to a
temporary file, because its path ends in its digest.
"""

import asyncio
import hashlib
import os
import sys
from collections.abc import AsyncIterable, AsyncIterator, Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import cached_property
from http import HTTPStatus
from pathlib import Path
from tempfile import TemporaryFile
from typing import IO, Final

import structlog

from konik.objectstore.errors import SettingError, ValueAccessError
from konik.objectstore.names import Owner
from konik.objectstore.stores import ObjectStore, object_store
from konik.server.http.plain.responses import Problem
from konik.statemachine.rejection import Code

CHUNK_BYTES: Final = 1 << 20
START_BYTES: Final = 1024
UPLOADS_MAX: Final = 32
"""Bounds the temporary files."""
_THREADS: Final = 4
_NICENESS: Final = 10
_STORE_SECONDS_MAX: Final = 120

log = structlog.get_logger()


class FileStore:
    """The files of one listener. Each method raises Problem."""

    def __init__(self, location: str | None, bytes_max: int, spool: Path) -> None:
        self._location, self._bytes_max, self._spool = location, bytes_max, spool
        self._uploads = 0

    def admit(self, size: int) -> None:
        """Refuses an upload that cannot succeed, before its body is read."""
        if self._location is None:
            raise Problem.of(Code.UNIMPLEMENTED, "this listener has no files. An administrator can set its `files`")
        if size > self._bytes_max:
            message = f"the file is larger than the limit of {self._bytes_max / 1e6:g} MB"
            raise Problem.of(Code.RESOURCE_EXHAUSTED, message, HTTPStatus.REQUEST_ENTITY_TOO_LARGE)

    async def put(self, owner: Owner, chunks: AsyncIterable[bytes]) -> tuple[str, int]:
        """Returns the object's path and size."""
        if self._uploads >= UPLOADS_MAX:
            raise Problem.of(Code.UNAVAILABLE, "the node has too many uploads. Try again")
        self._uploads += 1
        try:
            with TemporaryFile(dir=self._spool) as spooled:
                digest, size = await self._receive(chunks, spooled)
                path = owner.path_for(digest, is_file=True)
                await self._in_thread(lambda: self._store.put_file(path, spooled))
                return path, size
        finally:
            self._uploads -= 1

    async def _receive(self, chunks: AsyncIterable[bytes], spooled: IO[bytes]) -> tuple[bytes, int]:
        """Gathers small chunks, because each change of threads competes with the event loop for the GIL."""
        digest, size, gathered = hashlib.sha256(), 0, bytearray()

        def write() -> None:
            digest.update(gathered)
            spooled.write(gathered)
            gathered.clear()

        async for chunk in chunks:
            self.admit(size := size + len(chunk))
            gathered += chunk
            if len(gathered) >= CHUNK_BYTES:
                await self._in_thread(write)
        await self._in_thread(write)
        spooled.seek(0)
        return digest.digest(), size

    async def peek(self, path: str) -> tuple[bytes, int]:
        """Returns the object's first START_BYTES bytes, and its size."""
        return await self._part(path, 0, START_BYTES)

    async def read(self, path: str, start: int, stop: int) -> AsyncIterator[bytes]:
        """Returns a range of the object in chunks. The first one is fetched at once, while a failure has a status."""
        first, _ = await self._part(path, start, stop)

        async def chunks() -> AsyncIterator[bytes]:
            yield first
            for offset in range(start + CHUNK_BYTES, stop, CHUNK_BYTES):
                yield (await self._part(path, offset, stop))[0]

        return chunks()

    async def _part(self, path: str, start: int, stop: int) -> tuple[bytes, int]:
        self.admit(0)
        length = min(stop - start, CHUNK_BYTES)
        if (found := await self._in_thread(lambda: self._store.get_part(path, start, length))) is None:
            message = "the file is not in the object store. The listener's `files` must be the workers' KONIK_OBJECTS"
            raise Problem.of(Code.NOT_FOUND, message)
        return found

    async def _in_thread[T](self, work: Callable[[], T]) -> T:
        try:
            async with asyncio.timeout(_STORE_SECONDS_MAX):
                return await asyncio.get_running_loop().run_in_executor(self._threads, work)
        except (ValueAccessError, SettingError, OSError) as error:
            log.warning("the object store has failed", reason=str(error) or "it does not answer")
            raise Problem.of(Code.UNAVAILABLE, "the object store has failed; the node's log has the cause") from None

    @cached_property
    def _store(self) -> ObjectStore:
        return object_store(self._location)

    @cached_property
    def _threads(self) -> ThreadPoolExecutor:
        return ThreadPoolExecutor(_THREADS, "files", _yield_to_commands)


def _yield_to_commands() -> None:
    if sys.platform == "linux":  # Elsewhere, this would lower the whole process.
        with suppress(OSError):
            os.nice(_NICENESS)
