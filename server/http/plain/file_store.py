"""Passes files between HTTP callers and the object store, in chunks."""

import asyncio
import hashlib
from collections.abc import AsyncIterable, AsyncIterator
from functools import cached_property
from http import HTTPStatus
from typing import Final

from konik.api.inputs.media_types import START_BYTES
from konik.objectstore.mounts import MountedDirectory
from konik.objectstore.names import Owner
from konik.objectstore.stores import ObjectStore, object_store
from konik.server.http.plain.responses import Problem
from konik.server.http.plain.spool import Spooled, UploadSpool
from konik.server.http.plain.store_requests import StoreRequests
from konik.server.http.plain.transfers import Transfers
from konik.server.telemetry.metrics import REFUSED_UPLOADS
from konik.statemachine.rejection import Code

CHUNK_BYTES: Final = 1 << 20
UPLOADS_MAX: Final = 32
"""Bounds the temporary files."""
READS_MAX: Final = 32
LARGE_WRITES_MAX: Final = 8
"""How many files of more than a chunk are written to the store at once. Each has a part of 5 MiB in memory."""

PROBE: Final = b"Konik has written this file to check the object store.\n"
"""It is stored for the run whose upload has failed. No value has it, so the collector removes it."""


class FileStore:
    """The files of one listener. Each method raises Problem."""

    def __init__(
        self,
        location: str | None,
        bytes_max: int,
        spool: UploadSpool,
        requests: StoreRequests,
        transfers: Transfers,
        directory: MountedDirectory | None = None,
    ) -> None:
        """`directory` is the store, if the location is a path."""
        self._configured = location
        self._directory = directory
        self._bytes_max = bytes_max
        self.spool = spool
        self._requests = requests
        self._transfers = transfers
        self._uploads = 0
        self._reads = asyncio.Semaphore(READS_MAX)
        self._small_writes = asyncio.Semaphore(UPLOADS_MAX)
        self._large_writes = asyncio.Semaphore(LARGE_WRITES_MAX)

    def admit(self, size: int) -> None:
        """Refuses an upload that cannot succeed, before its body is read."""
        _ = self._location
        self._check_size(size)
        self.spool.require_space(size)

    def _check_size(self, size: int) -> None:
        if size > self._bytes_max:
            message = f"the file is larger than the limit of {self._bytes_max / 1e6:g} MB"
            raise Problem.of(Code.RESOURCE_EXHAUSTED, message, HTTPStatus.REQUEST_ENTITY_TOO_LARGE)

    async def put(self, owner: Owner, chunks: AsyncIterable[bytes]) -> tuple[str, int]:
        """Returns the object's path and size."""
        if self._uploads >= UPLOADS_MAX:
            REFUSED_UPLOADS.count("concurrency")
            raise Problem.of(Code.UNAVAILABLE, "the node has too many uploads. Try again")
        self._transfers.add_current()
        self._uploads += 1
        try:
            async with self.spool.received(self._limited(chunks)) as upload:
                return await self._write(owner, upload), upload.size
        finally:
            self._uploads -= 1

    async def _limited(self, chunks: AsyncIterable[bytes]) -> AsyncIterator[bytes]:
        size = 0
        async for chunk in chunks:
            self._check_size(size := size + len(chunk))
            yield chunk

    async def _write(self, owner: Owner, upload: Spooled) -> str:
        path = owner.path_for(upload.sha256.digest(), is_file=True)
        await self._requests.make(
            self._location,
            "write",
            self._large_writes if upload.size > CHUNK_BYTES else self._small_writes,
            lambda: self._store.put_file(path, upload.file),
            probe=lambda: self._store.put(owner.path_for(hashlib.sha256(PROBE).digest(), is_file=True), PROBE),
        )
        return path

    async def peek(self, path: str) -> tuple[bytes, int]:
        """Returns the object's first START_BYTES bytes, and its size."""
        self._transfers.add_current()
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
        found = await self._requests.make(
            self._location,
            "read",
            self._reads,
            lambda: self._store.get_part(path, start, min(stop - start, CHUNK_BYTES)),
            probe=lambda: self._store.get_part(path, 0, 1),
        )
        if found is None:
            message = (
                "the file is not in the object store. Either it was removed, or it was written to another store. "
                "A backup contains no files, so a restore does not bring back a removed one"
            )
            raise Problem.of(Code.NOT_FOUND, message)
        return found

    @property
    def _location(self) -> str:
        if self._configured is None:
            raise Problem.of(Code.UNIMPLEMENTED, "this listener has no files. An administrator can set its `files`")
        return self._configured

    @cached_property
    def _store(self) -> ObjectStore:
        return self._directory or object_store(self._location)
