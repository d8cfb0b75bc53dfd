"""What one attempt writes to streams, until a Work stream has carried it to a node.

Nodes acknowledge nothing. The latest pieces are kept instead, and are all sent again if the Work stream breaks. Readers
recognise them by their offsets.

A retry starts with a chunk without a name. That resets all streams of its task, also those to which it writes nothing.
"""

import asyncio
import threading
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from itertools import islice
from typing import Final, NamedTuple

from konik.api.pb.enums_pb2 import TASK_RUNNING, TASK_SUCCESS, TaskStatus
from konik.api.pb.task_requests_pb2 import ScheduledTask
from konik.api.pb.worker_pb2 import StreamChunk
from konik.sdk.errors import WorkerError
from konik.sdk.language.pieces import append_to

KEPT_BYTES_MAX: Final = 1 << 20
"""Beyond this the oldest pieces are dropped, even unsent ones, so that a task never waits."""
PIECE_OVERHEAD_BYTES: Final = 100

STREAMS_MAX: Final = 100
"""How many streams one attempt may write to."""

CHUNK_BYTES_MAX: Final = 32 << 10
"""With the overhead, this also keeps a chunk below the limit of 1,000 pieces."""


class _Piece(NamedTuple):
    name: str
    offset: int
    text: str
    size: int


class Output:
    """The pieces of one attempt. `write` is for any thread, and everything else for the worker's event loop."""

    def __init__(self, scheduled: ScheduledTask, on_written: Callable[[Output], None]) -> None:
        """`on_written` is called in the event loop when pieces are unsent, and not again until `take` has got them."""
        self._scheduled, self._on_written = scheduled, on_written
        self._loop, self._lock = asyncio.get_running_loop(), threading.Lock()
        self._kept = deque[_Piece]()
        self._counts: dict[str, int] = {}
        self._bytes = self._unsent = 0
        self._is_announced = self._is_closed = self.is_reported = False
        self._status: TaskStatus = TASK_RUNNING
        self._is_retry = self._is_reset_unsent = scheduled.attempt_number > 0

    @property
    def is_used(self) -> bool:
        return self._is_retry or bool(self._counts)

    def write(self, name: str, text: str | int) -> None:
        """Implements `Sink`. A function that outlasts its attempt writes nothing."""
        with self._lock:
            if self._is_closed:
                return
            if name not in self._counts and len(self._counts) == STREAMS_MAX:
                raise WorkerError(f"a task may write to at most {STREAMS_MAX} streams; put the name into the pieces")
            offset = self._counts.get(name, 0)
            if isinstance(text, int):  # Readers see the gap in the offsets.
                self._counts[name] = offset + text
                return
            self._counts[name] = offset + 1
            self._kept.append(piece := _Piece(name, offset, text, len(text.encode()) + PIECE_OVERHEAD_BYTES))
            self._bytes += piece.size
            while self._bytes > KEPT_BYTES_MAX:
                self._bytes -= self._kept.popleft().size
            self._unsent = min(self._unsent + 1, len(self._kept))
            was_announced, self._is_announced = self._is_announced, True
        if not was_announced:
            with suppress(RuntimeError):  # The event loop is closed, so the program is exiting.
                self._loop.call_soon_threadsafe(self._on_written, self)

    def close(self, status: TaskStatus) -> None:
        """Ends the output with the status of the attempt's report. That of a task that completes later is RUNNING."""
        with self._lock:
            self._is_closed, self._status = True, status

    def rewind(self) -> None:
        """Counts every kept piece as unsent."""
        with self._lock:
            self._unsent, self._is_reset_unsent = len(self._kept), self._is_retry

    def take(self) -> list[StreamChunk]:
        """Returns the unsent pieces. The order is kept within each stream."""
        with self._lock:
            pieces = list(islice(reversed(self._kept), self._unsent))
            self._unsent, self._is_announced = 0, False
        chunks = [self._chunk("", 0)] if self._is_reset_unsent else []
        self._is_reset_unsent = False
        filling: dict[str, tuple[StreamChunk, int]] = {}
        for name, offset, text, size in reversed(pieces):
            chunk, filled = filling.get(name, (None, 0))
            # A chunk names only the offset of its first piece, so a gap in the offsets needs a new chunk.
            if chunk is None or filled + size > CHUNK_BYTES_MAX or offset > chunk.offset + len(chunk.pieces):
                chunks.append(chunk := self._chunk(name, offset))
                filled = 0
            append_to(chunk, text)
            filling[name] = chunk, filled + size
        if self._status != TASK_RUNNING:
            for name, count in self._counts.items():
                chunks.append(last := self._chunk(name, count))
                last.is_complete, last.has_failed = self._status == TASK_SUCCESS, self._status != TASK_SUCCESS
        return chunks

    def _chunk(self, name: str, offset: int) -> StreamChunk:
        scheduled = self._scheduled
        return StreamChunk(
            task_run_id=scheduled.task_run_id,
            attempt_number=scheduled.attempt_number,
            scheduled_at=scheduled.created_at,
            name=name,
            offset=offset,
        )
