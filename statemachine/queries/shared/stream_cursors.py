"""A reader's position in a stream, which turns the chunks of all nodes into each piece once and in order.

Each node numbers the chunks in its buffer, so one number for each buffer says what the reader has. A worker that loses
its node sends its pieces again to another one, so the cursor also has (task, attempt, offset) for the latest outputs.
A chunk without a name says that a retry has started, which resets all outputs of its task.

Streams are not part of the state. This is here because the test kit reads them in the same way as a node.
"""

import base64
from collections.abc import Sequence
from hashlib import blake2b
from typing import Final

from google.protobuf.message import DecodeError

from konik.api.pb.streams_pb2 import StreamCursor, StreamPieces
from konik.api.pb.worker_pb2 import StreamChunk
from konik.statemachine.rejection import invalid

BUFFERS_MAX: Final = 64
"""Each restart of a node adds one. If the wrong one is forgotten, its pieces are repeated."""
OUTPUTS_MAX: Final = 64
COMPLETE_OUTPUTS_MAX: Final = 4
"""A complete output is sent again only if its worker's node has failed at that moment."""
RETRIES_MAX: Final = 8
"""The remembered retries serve only to drop the first pieces of an attempt that writes after its timeout."""


def is_wanted(wanted: str, name: str) -> bool:
    """Whether a reader of the stream `wanted`, or of all if that is empty, needs a chunk with this name."""
    return not name or wanted in ("", name)


class StreamPosition:
    """The position of one reader."""

    def __init__(self, text: str, name: str = "") -> None:
        """Starts after an item's cursor, or at the beginning if `text` is empty. Raises INVALID_ARGUMENT.

        `name` is the stream that is read, or empty for all streams.
        """
        self._name = name
        try:
            self._at = StreamCursor.FromString(base64.b64decode(text + "==" * bool(text), b"-_", validate=False))
        except ValueError, DecodeError:
            raise invalid("this is not the cursor of a stream; pass that of a piece unchanged") from None
        self._at.DiscardUnknownFields()
        del self._at.retries[:-RETRIES_MAX]
        # The cursor comes from a client, so its size is checked. Every real one names at least one buffer.
        if len(self._at.buffers) > BUFFERS_MAX or len(self._at.outputs) > OUTPUTS_MAX or (text and not self.buffers):
            raise invalid("this is not the cursor of a stream; pass that of a piece unchanged")

    @property
    def buffers(self) -> dict[int, int]:
        """The number of the last chunk that was read, by the id of each buffer."""
        return dict(self._at.buffers)

    def read(self, buffer: int, number: int, chunk: StreamChunk, into: StreamPieces) -> None:
        """Adds the items of a chunk that the reader does not have. Pass the chunks of one buffer in their order."""
        buffers = self._at.buffers
        if buffer not in buffers and len(buffers) == BUFFERS_MAX:
            del buffers[min(buffers, key=buffers.__getitem__)]
        if number <= buffers[buffer]:
            return
        buffers[buffer] = number - 1
        retry = _find(self._at.retries, chunk, "") if self._at.retries else None
        # An earlier attempt can outlast its timeout, so its chunks are dropped.
        if not chunk.name:
            if retry is None or chunk.attempt_number > retry.attempt_number:
                self._on_retry(chunk, retry, into)
        elif retry is None or chunk.attempt_number >= retry.attempt_number:
            output = self._output(chunk)
            if chunk.attempt_number >= output.attempt_number:
                self._read(chunk, output, into)
        buffers[buffer] = number

    def _on_retry(self, chunk: StreamChunk, earlier: StreamCursor.Output | None, into: StreamPieces) -> None:
        """Resets each stream of which the reader may have pieces from the task's earlier attempts."""
        outputs, retries = self._at.outputs, self._at.retries
        for name in [self._name] if self._name else sorted({each.name for each in outputs}):
            start = StreamChunk(task_run_id=chunk.task_run_id, name=name)
            if self._at.has_forgotten or _find(outputs, chunk, name) is not None:
                output = self._output(start)
                if chunk.attempt_number > output.attempt_number:
                    start.attempt_number = chunk.attempt_number
                    self._read(start, output, into)
        # This comes last, so that a reader that resumes after one of the resets still gets the others.
        if earlier is not None:
            retries.remove(earlier)
        retries.add(id=_id(chunk, ""), attempt_number=chunk.attempt_number)
        del retries[:-RETRIES_MAX]

    def _read(self, chunk: StreamChunk, output: StreamCursor.Output, into: StreamPieces) -> None:
        if chunk.attempt_number > output.attempt_number:
            output.attempt_number, output.offset = chunk.attempt_number, 0
            output.is_complete = output.has_failed = False
            self._item(chunk, into).is_reset = True
        if (missed := chunk.offset - output.offset) > 0:
            output.offset = chunk.offset
            self._item(chunk, into).missed = missed
        for index in range(output.offset - chunk.offset, len(chunk.pieces)):
            output.offset += 1
            item = self._item(chunk, into)
            item.json = chunk.pieces[index]
            if index < len(chunk.tags):
                item.tags = chunk.tags[index]
        if chunk.has_failed and not output.has_failed:
            output.has_failed = True
            self._item(chunk, into).has_failed = True
        output.is_complete |= chunk.is_complete

    def _output(self, chunk: StreamChunk) -> StreamCursor.Output:
        outputs = self._at.outputs
        if (known := _find(outputs, chunk, chunk.name)) is not None:
            return known
        complete = [index for index, output in enumerate(outputs) if output.is_complete]
        if len(complete) >= COMPLETE_OUTPUTS_MAX or len(outputs) == OUTPUTS_MAX:
            self._at.has_forgotten |= not complete
            for index in reversed(complete[: max(1, len(complete) - COMPLETE_OUTPUTS_MAX + 1)] or [0]):
                del outputs[index]
        # With so many writers it may be an output that was forgotten, whose earlier pieces the reader has.
        offset = chunk.offset if len(outputs) == OUTPUTS_MAX - 1 else 0
        name = "" if self._name else chunk.name
        return outputs.add(id=_id(chunk, chunk.name), name=name, attempt_number=chunk.attempt_number, offset=offset)

    def _item(self, chunk: StreamChunk, into: StreamPieces) -> StreamPieces.Item:
        cursor = base64.urlsafe_b64encode(self._at.SerializeToString()).rstrip(b"=").decode()
        return into.items.add(name=chunk.name, task_guid=chunk.task_run_id.task_guid, cursor=cursor)


def _id(chunk: StreamChunk, name: str) -> int:
    return int.from_bytes(blake2b(f"{chunk.task_run_id.task_guid}/{name}".encode(), digest_size=8).digest(), "big")


def _find(outputs: Sequence[StreamCursor.Output], chunk: StreamChunk, name: str) -> StreamCursor.Output | None:
    """Returns the output of the chunk's task to the stream with this name."""
    id = _id(chunk, name)
    return next((each for each in reversed(outputs) if each.id == id), None)
