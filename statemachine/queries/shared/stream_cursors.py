"""A reader's position in a stream, which turns the chunks of all nodes into each piece once and in order.

Each node numbers the chunks in its buffer, so one number for each buffer says what the reader has. A worker that loses
its node sends its pieces again to another one, so the cursor also has (task, attempt, offset) for the latest outputs.

Streams are not part of the state. This is here because the test kit reads them in the same way as a node.
"""

import base64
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


class StreamPosition:
    """The position of one reader."""

    def __init__(self, text: str) -> None:
        """Starts after an item's cursor, or at the beginning if `text` is empty. Raises INVALID_ARGUMENT."""
        try:
            self._at = StreamCursor.FromString(base64.b64decode(text + "==" * bool(text), b"-_", validate=False))
        except (ValueError, DecodeError):
            raise invalid("this is not the cursor of a stream; pass that of a piece unchanged") from None
        self._at.DiscardUnknownFields()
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
        output = self._output(chunk)
        if chunk.attempt_number >= output.attempt_number:  # An earlier attempt can outlast its timeout.
            self._read(chunk, output, into)
        buffers[buffer] = number

    def _read(self, chunk: StreamChunk, output: StreamCursor.Output, into: StreamPieces) -> None:
        if chunk.attempt_number > output.attempt_number:
            output.attempt_number, output.offset, output.is_complete = chunk.attempt_number, 0, False
            self._item(chunk, into).is_reset = True
        if (missed := chunk.offset - output.offset) > 0:
            output.offset = chunk.offset
            self._item(chunk, into).missed = missed
        for piece in chunk.pieces[output.offset - chunk.offset :]:
            output.offset += 1
            self._item(chunk, into).json = piece
        output.is_complete |= chunk.is_complete

    def _output(self, chunk: StreamChunk) -> StreamCursor.Output:
        identity = f"{chunk.task_run_id.task_guid}/{chunk.name}".encode()
        id, outputs = int.from_bytes(blake2b(identity, digest_size=8).digest(), "big"), self._at.outputs
        for output in reversed(outputs):
            if output.id == id:
                return output
        complete = [index for index, output in enumerate(outputs) if output.is_complete]
        if len(complete) >= COMPLETE_OUTPUTS_MAX or len(outputs) == OUTPUTS_MAX:
            for index in reversed(complete[: max(1, len(complete) - COMPLETE_OUTPUTS_MAX + 1)] or [0]):
                del outputs[index]
        # With so many writers it may be an output that was forgotten, whose earlier pieces the reader has.
        offset = chunk.offset if len(outputs) == OUTPUTS_MAX - 1 else 0
        return outputs.add(id=id, attempt_number=chunk.attempt_number, offset=offset)

    def _item(self, chunk: StreamChunk, into: StreamPieces) -> StreamPieces.Item:
        cursor = base64.urlsafe_b64encode(self._at.SerializeToString()).rstrip(b"=").decode()
        return into.items.add(name=chunk.name, task_guid=chunk.task_run_id.task_guid, cursor=cursor)
