"""A node's buffer of the chunks that its workers have sent, and the subscriptions to it.

It runs beside the replica of partition 0, because every node has one, and links already lead to it from all gateways.

A piece has at most 64 KiB as JSON, and an attempt writes to at most 100 streams. Browsers can use half of a port's
connections, or 25 on the `http` port. These buffers drop their oldest pieces:

* A worker's, for one attempt: 1 MiB.
* A checkpoint's: 512 KiB, and 750 kB together with its result.
* A node's, for one run: 2 MiB, or about 7,000 tokens, until 5 minutes after the last piece.
* A node's, for all runs: 32 MiB.
"""

import asyncio
import secrets
from collections import OrderedDict, deque
from dataclasses import dataclass, field
from itertools import count
from time import monotonic
from typing import Any, Final, NamedTuple

import msgpack

from konik.cluster.config.resources import DEFAULT_MEMORY
from konik.cluster.partitions.local import LocalPartition
from konik.cluster.partitions.streams import Stream
from konik.statemachine.entry import DONE, Result
from konik.statemachine.queries.shared.stream_cursors import is_wanted

WRITE: Final = "streams.write"
"""Its items are (tenant, run, name, serialised StreamChunk)."""
READ: Final = "streams.read"
"""Its items are (buffer id, ((number, serialised StreamChunk), …)). The first one has all that is buffered."""
PING: Final = "streams.ping"

RUN_BYTES_MAX: Final = 2 << 20
CHUNK_OVERHEAD_BYTES: Final = 200

KEPT_SECONDS: Final = 300.0
"""How long a run's chunks stay after its last one."""

Topic = tuple[str, str]
"""A tenant, and the id of a run."""


class _Chunk(NamedTuple):
    number: int
    name: str
    raw: bytes


@dataclass(slots=True)
class _Chunks:
    """The buffered chunks of one run, the oldest first."""

    chunks: deque[_Chunk] = field(default_factory=deque)
    size: int = 0
    written_at: float = 0.0


def subscription(topic: Topic, name: str, read: dict[int, int]) -> bytes:
    """Returns the request of READ. `read` has the last number that the reader has, by the id of each buffer."""
    return bytes(msgpack.packb((*topic, name, tuple(read.items()))))


class Buffer:
    """The chunks of one node. Writing never waits for a reader: one that lags closes its subscription."""

    def __init__(self) -> None:
        self._id, self._numbers = secrets.randbits(32), count(1)
        self._runs = OrderedDict[Topic, _Chunks]()
        """The run that was written to last is at the end."""
        self._subscribers: dict[Topic, dict[Stream, str]] = {}
        """Each subscription, with the name of its stream. That is empty for all streams."""
        self._expiry: asyncio.TimerHandle | None = None
        self.size, self.size_max = 0, DEFAULT_MEMORY.stream_chunks
        """Beyond the limit, the chunks of the run that was written to longest ago are dropped."""

    def serve(self, partition: LocalPartition) -> None:
        """Offers the buffer to gateways, which have authorised their callers."""
        partition.streams.update({WRITE: self.on_writer, READ: self.on_reader})
        partition.operations[PING] = _on_ping

    async def on_writer(self, stream: Stream, request: bytes) -> None:
        stream.listen(self._on_chunk)
        await stream.ended()

    async def on_reader(self, stream: Stream, request: bytes) -> None:
        tenant, run, name, read = msgpack.unpackb(request)
        topic, last = (tenant, run), dict(read).get(self._id, 0)
        buffered = self._runs[topic].chunks if topic in self._runs else ()
        wanted = ((each.number, each.raw) for each in buffered if each.number > last and is_wanted(name, each.name))
        stream.send((self._id, tuple(wanted)))
        subscribers = self._subscribers.setdefault(topic, {})
        subscribers[stream] = name
        try:
            await stream.ended()
        finally:
            del subscribers[stream]
            if not subscribers:
                del self._subscribers[topic]

    def _on_chunk(self, item: Any) -> None:
        tenant, run, name, raw = item
        topic, chunk = (tenant, run), _Chunk(next(self._numbers), name, raw)
        if topic in self._subscribers:
            for stream, wanted in self._subscribers[topic].items():
                if is_wanted(wanted, name):
                    stream.send((self._id, ((chunk.number, raw),)))
        if (kept := self._runs.get(topic)) is None:
            kept = self._runs[topic] = _Chunks()
        self._runs.move_to_end(topic)
        kept.chunks.append(chunk)
        kept.written_at = monotonic()
        self._count(kept, len(raw) + CHUNK_OVERHEAD_BYTES)
        while kept.size > RUN_BYTES_MAX:
            self._count(kept, -len(kept.chunks.popleft().raw) - CHUNK_OVERHEAD_BYTES)
        if self.size > self.size_max or self._expiry is None:
            self._drop_oldest()

    def _count(self, kept: _Chunks, size: int) -> None:
        kept.size += size
        self.size += size

    def _drop_oldest(self) -> None:
        """Drops the runs that have expired or do not fit, and sets a timer for the next expiry."""
        if self._expiry is not None:
            self._expiry.cancel()
            self._expiry = None
        while self._runs:
            left_s = next(iter(self._runs.values())).written_at + KEPT_SECONDS - monotonic()
            if left_s > 0 and self.size <= self.size_max:
                self._expiry = asyncio.get_running_loop().call_later(max(left_s, 1.0), self._drop_oldest)
                return
            self.size -= self._runs.popitem(last=False)[1].size


async def _on_ping(request: bytes) -> Result:
    return DONE
