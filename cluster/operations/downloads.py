"""Sends a compressed backup to a client, which can resume after a broken connection.

Each replica keeps its snapshot for as long as the gateway holds a stream to it, and answers an offset with that chunk.
"""

import asyncio
import secrets
from collections.abc import AsyncGenerator, Sequence
from contextlib import ExitStack, aclosing
from typing import Any, Final

from konik.api.pb.cluster_pb2 import BackupDescription, BackupPart, StateTransfer
from konik.cluster.config import Config
from konik.cluster.operations import backups, requests
from konik.cluster.partitions.interface import Partition, Partitions
from konik.cluster.partitions.streams import WINDOW, Stream
from konik.cluster.recovery import backup_file
from konik.cluster.store.snapshot import CHUNK_BYTES
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.storage import keys

IDLE_SECONDS_MAX = 300.0
"""How long a backup is kept while nobody reads it. A client may need three minutes to notice a broken connection."""

PROGRESS_SECONDS = 1.0
ID_BYTES: Final = 16


class _Source:
    """The stream to one replica; see `operations.replica._Operations.resumable_backup`."""

    def __init__(self, stream: Stream) -> None:
        self.stream = stream
        self.copied = (0, 0)
        """How many bytes of its state the replica has copied, and the total."""

    def __aiter__(self) -> _Source:
        return self

    async def __anext__(self) -> bytes:
        """Returns the next message that is no report of progress."""
        while isinstance(item := await self._next(), tuple):
            self.copied = item
        return bytes(item)

    async def _next(self) -> Any:
        async for item in self.stream:
            return item
        result = await self.stream.ended()
        raise _gone() if result.code is Code.OK else Rejection(result.code, result.message)

    def request(self, offset: int) -> None:
        self.stream.send((offset, CHUNK_BYTES))

    async def chunk_at(self, offset: int) -> bytes:
        """Returns a requested chunk. It skips those that an interrupted call has requested."""
        try:
            while (answer := await self._next())[0] != offset:
                pass
        except Rejection as rejection:  # The snapshot is lost with its stream, so the client must not try to resume.
            raise Rejection(Code.NOT_FOUND, rejection.message) from None
        return bytes(answer[1])


class Downloads:
    """The backup that one gateway holds. A new one replaces it, unless it is being read."""

    def __init__(self, partitions: Partitions, config: Config) -> None:
        self._partitions, self._config = partitions, config
        self._id = b""
        self._sources: Sequence[tuple[_Source, int]] = ()
        """Each partition's snapshot, with its size."""
        self._reader: object = None
        """Identifies the call that reads. A call that resumes takes over, because the old one may hang."""
        self._lock = asyncio.Lock()
        self._expiry: asyncio.TimerHandle | None = None

    async def start(self, own: Partition) -> AsyncGenerator[BackupPart]:
        """Takes a backup, and yields its progress and then its file. `own` is this node's replica of partition 0.

        Raises Rejection.
        """
        if self._reader is not None:
            raise Rejection(
                Code.UNAVAILABLE, f"another backup is being taken from {self._config.node}; wait until it finishes"
            )
        self.release()
        sources: list[_Source] = []
        with ExitStack() as unfinished:

            def open(replica: Partition, number: int) -> _Source:
                sources.append(_Source(replica.open(requests.RESUMABLE_BACKUP, keys.long(number))))
                unfinished.callback(sources[-1].stream.close)
                return sources[-1]

            async def take() -> BackupDescription:
                if len(self._partitions.routing.partitions) == 1:
                    return BackupDescription.FromString(await anext(open(own, 0)))
                return await backups.take_all(self._partitions, self._config, open)

            taking = asyncio.create_task(take())
            unfinished.callback(taking.cancel)
            while not (await asyncio.wait([taking], timeout=PROGRESS_SECONDS))[0]:
                done, total = (sum(each.copied[field] for each in sources) for field in (0, 1))
                yield BackupPart(progress=StateTransfer(done_bytes=done, total_bytes=total))
            description = taking.result()
            unfinished.pop_all()
        self.release()
        self._id = id = secrets.token_bytes(ID_BYTES)
        self._sources = list(zip(sources, (each.size for each in backup_file.snapshots(description)), strict=True))
        self._keep()
        yield BackupPart(description=description, data=backup_file.head(description), resume_id=id)
        async with aclosing(self.read(id, 0)) as parts:
            async for part in parts:
                yield part

    async def read(self, id: bytes, start: int) -> AsyncGenerator[BackupPart]:
        """Yields the snapshots of the backup `id`, without their first `start` bytes. Raises Rejection."""
        self.require(id)
        self._reader = reader = object()
        try:
            for source, size in self._sources:
                offsets = range(max(start, 0), size, CHUNK_BYTES)
                for number, offset in enumerate(offsets):
                    async with self._lock:
                        if self._reader is not reader:
                            raise _gone()
                        self._keep()
                        for ahead in offsets[number + WINDOW - 1 if number else 0 : number + WINDOW]:
                            source.request(ahead)
                        chunk = await source.chunk_at(offset)
                    yield BackupPart(data=chunk)
                start -= size
        finally:
            if self._reader is reader:
                self._reader = None

    def require(self, id: bytes) -> None:
        """Raises Rejection unless this is the id of the held backup."""
        if not id or id != self._id:
            raise _gone()

    def release(self) -> None:
        """Lets the replicas delete the held backup."""
        for source, _ in self._sources:
            source.stream.close()
        self._id, self._sources, self._reader = b"", (), None

    def _keep(self) -> None:
        if self._expiry is not None:
            self._expiry.cancel()
        self._expiry = asyncio.get_running_loop().call_later(IDLE_SECONDS_MAX, self.release)


def _gone() -> Rejection:
    return Rejection(Code.NOT_FOUND, "the node no longer holds this backup; take another one")
