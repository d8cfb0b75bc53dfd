"""Where the pieces that a task writes to streams go, and how a checkpoint keeps its own.

A retry resets the task's streams and skips the finished checkpoints, so it must write their pieces again.
"""

import json
import threading
from collections import Counter, deque
from collections.abc import Callable, Generator, Mapping
from contextlib import AbstractContextManager, contextmanager
from contextvars import ContextVar
from typing import Any, Final, TypedDict

from konik.api.pb.worker_pb2 import StreamChunk
from konik.sdk.context_variables import setting

Sink = Callable[[str, str | int], None]
"""Takes the name of a stream, and a piece or a number of dropped pieces. Any thread may call it.

A piece is one line of JSON. If it has tags, they are a second line.
"""
Written = tuple[str, str | int]
"""The arguments of one call of a `Sink`."""

RECORDED_BYTES_MAX: Final = 512 << 10
CHECKPOINT_BYTES_MAX: Final = 750_000
"""A checkpoint's result and pieces together. Sealing adds a third, and the whole must fit into one stored object."""

_sink: ContextVar[Sink | None] = ContextVar("sink", default=None)


class Kept(TypedDict, total=False):
    """The keys that a checkpoint has for its pieces."""

    streamed: list[Written]
    streamed_tags: dict[str, str]
    """By index. Only checkpoints from before 0.8.0 have their tags apart from the pieces."""


def append_to(chunk: StreamChunk, piece: str) -> None:
    text, _, tags = piece.partition("\n")
    if tags:
        chunk.tags.extend([""] * (len(chunk.pieces) - len(chunk.tags)) + [tags])
    chunk.pieces.append(text)


def current_sink() -> Sink | None:
    """Returns the receiver of what the current attempt writes to streams, or None outside a worker."""
    return _sink.get()


def sent_to(sink: Sink | None) -> AbstractContextManager[None]:
    """Makes this the receiver of the pieces that the block writes."""
    return setting(_sink, sink)


@contextmanager
def copied_to(copy: Sink) -> Generator[None]:
    """Adds a receiver for the pieces that the block writes."""
    outer = current_sink()

    def both(name: str, piece: str | int) -> None:
        if outer is not None:
            outer(name, piece)
            copy(name, piece)

    with sent_to(both):
        yield


def replay(kept: Mapping[str, Any]) -> None:
    """Writes what `Recording.kept` has returned in an earlier attempt."""
    if (sink := current_sink()) is not None:
        for index, (name, piece) in enumerate(kept.get("streamed", ())):
            tags = kept.get("streamed_tags", {}).get(str(index))
            sink(name, f"{piece}\n{tags}" if tags else piece)


class Recording:
    """A `Sink` that keeps the latest pieces, and counts the others."""

    def __init__(self) -> None:
        self._written, self._dropped = deque[Written](), Counter[str]()
        self._bytes, self._lock = 0, threading.Lock()

    def __call__(self, name: str, piece: str | int) -> None:
        with self._lock:
            self._written.append((name, piece))
            self._bytes += _size(name, piece)
            self._shrink_to(RECORDED_BYTES_MAX)

    def kept(self, result_bytes: int) -> Kept:
        """Returns what fits into a checkpoint beside a result of this size."""
        with self._lock:
            self._shrink_to(max(0, CHECKPOINT_BYTES_MAX - result_bytes))
            written: list[Written] = [*self._dropped.items(), *self._written]
        return Kept(streamed=written) if written else Kept()

    def _shrink_to(self, size: int) -> None:
        while self._bytes > size:
            name, piece = self._written.popleft()
            self._bytes -= _size(name, piece)
            self._dropped[name] += piece if isinstance(piece, int) else 1


def _size(name: str, piece: str | int) -> int:
    return len(json.dumps((name, piece))) + len(", ")
