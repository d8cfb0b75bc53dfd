"""A gateway's end of streams: it writes to its own node's buffer, and merges the buffers of all nodes for a reader.

A reader reads in rounds. A round subscribes to every buffer from the cursor, and ends when the reader lags or the run
has finished. The last round fetches the chunks that were still on their way.
"""

import asyncio
from collections import deque
from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing
from functools import partial
from time import monotonic
from typing import Any, Final, NamedTuple, Protocol

from konik.api.pb.streams_pb2 import StreamPieces
from konik.api.pb.worker_pb2 import StreamChunk
from konik.cluster.background import keep_running
from konik.cluster.config.resources import DEFAULT_MEMORY
from konik.cluster.links.failover import ReplicaHandle
from konik.cluster.partitions.streams import Stream
from konik.cluster.streams import buffer
from konik.cluster.streams.buffer import CHUNK_OVERHEAD_BYTES, Topic
from konik.statemachine.queries.shared.stream_cursors import StreamPosition
from konik.statemachine.rejection import Code
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.topology.routing import DEFINITIONS

BACKLOG_SECONDS_MAX: Final = 1.0
"""How long a round waits for the buffered chunks of a silent node before it starts without them."""
RETRY_SECONDS: Final = 1.0
DOWN_SECONDS: Final = 10.0
"""How long after a failure to reach a node only the last round waits for it."""
HEARTBEAT_SECONDS: Final = 15.0

READER_BYTES_MAX: Final = 2 * buffer.RUN_BYTES_MAX
"""The limit for the chunks that wait for one lagging reader."""

MESSAGE_ITEMS_MAX: Final = 500
MESSAGE_BYTES_MAX: Final = 128 << 10
"""A message that has reached one of these takes no further chunk."""


class Nodes(Protocol):
    """The part of `ClusterPartitions` that leads to the buffers."""

    def nodes(self, number: int) -> Sequence[str]: ...

    def replica(self, number: int, node: str) -> ReplicaHandle: ...


class Wanted(NamedTuple):
    """What one reader reads."""

    topic: Topic
    name: str
    since_ms: int
    """The run's start. Earlier chunks are from another run with the same id."""
    cursor: StreamPosition


class Exchange:
    """The writers and the readers of one gateway."""

    def __init__(self, nodes: Nodes, node: str) -> None:
        self.nodes, self._node = nodes, node
        self._writer: Stream | None = None
        self._failed_at: dict[str, float] = {}
        """When each unreachable node was last tried. Readers share this, so that they do not all dial it."""
        self.waiting_bytes, self.waiting_bytes_max = 0, DEFAULT_MEMORY.stream_readers
        """The size of the chunks that wait for all readers together, and its limit."""

    def write(self, tenant: str, chunk: StreamChunk) -> None:
        """Passes an authorised chunk to this node's buffer. It is dropped while that restarts."""
        if self._writer is None or self._writer.outcome is not None:
            self._writer = self.nodes.replica(DEFINITIONS, self._node).open(buffer.WRITE)
        run = keys.wf_run_text(chunk.task_run_id.wf_run_id)
        self._writer.send((tenant, run, chunk.name, chunk.SerializeToString()))

    async def read(self, wanted: Wanted, ending: asyncio.Future[Any]) -> AsyncGenerator[StreamPieces]:
        """Yields a message at once and then as chunks arrive, until `ending` is done. Raises its exception."""
        while True:
            if is_last := ending.done():
                ending.result()
            this = _Round(self, wanted)
            async with aclosing(this.messages(ending, follows=not is_last)) as messages:
                async for message in messages:
                    yield message
            if is_last and not this.has_lagged:
                yield StreamPieces(is_last=True)
                return

    async def reach(self, node: str) -> ReplicaHandle | None:
        """Returns the replica beside the node's buffer, once there is a link to it."""
        replica = self.nodes.replica(DEFINITIONS, node)
        if replica.status is None and (await replica.operate(buffer.PING, b"")).code is not Code.OK:
            self._failed_at[node] = monotonic()
            return None
        self._failed_at.pop(node, None)
        return replica

    def has_failed(self, node: str, within_s: float) -> bool:
        """Whether the latest attempt to reach the node has failed, less than `within_s` ago."""
        return node in self._failed_at and monotonic() - self._failed_at[node] < within_s


class _Waiting(NamedTuple):
    """A chunk that the reader has not got yet."""

    scheduled_ms: int
    buffer: int
    number: int
    chunk: StreamChunk
    size: int


class _Round:
    def __init__(self, exchange: Exchange, wanted: Wanted) -> None:
        self._exchange, self._wanted = exchange, wanted
        self._following: dict[str, asyncio.Task[None]] = {}
        self._waiting: dict[str, deque[_Waiting]] = {}
        self._silent: set[str] = set()
        """The nodes whose buffered chunks are expected."""
        self._changed = asyncio.Event()
        self._bytes, self._is_reader_busy = 0, False
        self.has_lagged = False

    async def messages(self, ending: asyncio.Future[Any], *, follows: bool) -> AsyncGenerator[StreamPieces]:
        wake, loop = self._wake, asyncio.get_running_loop()
        ending.add_done_callback(wake)
        timer = loop.call_later(BACKLOG_SECONDS_MAX, lambda: self._expect_no_backlog(*self._silent))
        try:
            self._follow_all(is_last=not follows)
            while self._silent:
                await self._change()
            is_due = True
            while not self.has_lagged:
                if timer.when() <= loop.time():
                    timer.cancel()
                    timer, is_due = loop.call_later(HEARTBEAT_SECONDS, wake), True
                    self._follow_all(is_last=not follows)
                message = self._next_message()
                if message.items or is_due:
                    self._is_reader_busy, is_due = True, False
                    self._shed()
                    yield message
                    self._is_reader_busy = False
                if not self._bytes and not self.has_lagged:
                    if not follows or ending.done():
                        return
                    if timer.when() > loop.time():
                        await self._change()
        finally:
            timer.cancel()
            ending.remove_done_callback(wake)
            self._unsubscribe()

    def _wake(self, _: object = None) -> None:
        self._changed.set()

    def _expect_no_backlog(self, *nodes: str) -> None:
        self._silent.difference_update(nodes)
        self._wake()

    async def _change(self) -> None:
        self._changed.clear()
        await self._changed.wait()

    def _follow_all(self, *, is_last: bool) -> None:
        for node in self._exchange.nodes.nodes(DEFINITIONS):
            if node not in self._following:
                self._waiting[node] = deque()
                self._following[node] = keep_running(partial(self._follow, node, is_last), f"streams of {node}")
                if is_last or not self._exchange.has_failed(node, DOWN_SECONDS):
                    self._silent.add(node)

    async def _follow(self, node: str, is_last: bool) -> None:
        """The last round also tries a node that has just failed, because no later round would get its chunks."""
        wanted = self._wanted
        while node in self._exchange.nodes.nodes(DEFINITIONS):
            is_due = is_last or not self._exchange.has_failed(node, RETRY_SECONDS)
            if is_due and (replica := await self._exchange.reach(node)) is not None:
                request = buffer.subscription(wanted.topic, wanted.name, wanted.cursor.buffers)
                stream = replica.open(buffer.READ, request)
                try:
                    stream.listen(partial(self._on_chunks, node))
                    await stream.ended()
                finally:
                    stream.close()
            self._expect_no_backlog(node)
            await asyncio.sleep(RETRY_SECONDS)

    def _on_chunks(self, node: str, item: Any) -> None:
        if node not in self._following:
            return
        id, chunks = item
        for number, raw in chunks:
            chunk, size = StreamChunk.FromString(raw), len(raw) + CHUNK_OVERHEAD_BYTES
            if (scheduled_ms := milliseconds(chunk.scheduled_at)) >= self._wanted.since_ms:
                self._waiting[node].append(_Waiting(scheduled_ms, id, number, chunk, size))
                self._count(size)
        self._expect_no_backlog(node)
        self._shed()

    def _next_message(self) -> StreamPieces:
        """Merges the nodes' chunks by the times of their attempts, so a task's output follows its predecessor's."""
        message, size = StreamPieces(), 0
        while self._bytes and size < MESSAGE_BYTES_MAX and len(message.items) < MESSAGE_ITEMS_MAX:
            first = min(filter(None, self._waiting.values()), key=_order).popleft()
            self._count(-first.size)
            self._wanted.cursor.read(first.buffer, first.number, first.chunk, message)
            size += first.size
        return message

    def _shed(self) -> None:
        """Drops what waits for a reader that has not taken its last message. The next round fetches that again."""
        is_full = self._bytes > READER_BYTES_MAX or self._exchange.waiting_bytes > self._exchange.waiting_bytes_max
        # The gateway's total may be full because of other readers. One that has nothing waiting would free nothing.
        if is_full and self._is_reader_busy and self._bytes:
            self.has_lagged = True
            self._unsubscribe()

    def _unsubscribe(self) -> None:
        while self._following:
            self._following.popitem()[1].cancel()
        self._waiting.clear()
        self._count(-self._bytes)

    def _count(self, size: int) -> None:
        self._bytes += size
        self._exchange.waiting_bytes += size


def _order(waiting: deque[_Waiting]) -> tuple[int, int]:
    """If a worker has sent the pieces of one attempt to two nodes, the earlier ones come first."""
    return waiting[0].scheduled_ms, waiting[0].chunk.offset
