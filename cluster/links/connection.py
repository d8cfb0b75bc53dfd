"""One end of a link's socket, which converts between bytes and messages.

All messages that are sent in one iteration of the event loop leave in one write. A system call costs more than dozens
of messages do, so a link gets cheaper as its load rises.
"""

import asyncio
from abc import ABC, abstractmethod
from collections.abc import Callable
from typing import Final, cast, override

import msgpack
import structlog

from konik.cluster.links.messages import MESSAGE_BYTES_MAX
from konik.cluster.partitions.streams import Message
from konik.cluster.peers.wire import WireError

UNSENT_BYTES_MAX: Final = 16 << 20
"""A connection with more unsent bytes is congested: a client sends no further requests, and a server reads none."""

_READ_BYTES: Final = 64 << 10
_MALFORMED: Final = (WireError, ValueError, TypeError, LookupError, msgpack.UnpackException)

_pack: Callable[[Message], bytes] = msgpack.Packer().pack

log = structlog.get_logger()


class TooLarge(Exception):
    """A message is over MESSAGE_BYTES_MAX. It was not sent, and the connection stays open."""


def encode(message: Message) -> bytes:
    """Raises TooLarge."""
    encoded = _pack(message)
    if len(encoded) > MESSAGE_BYTES_MAX:
        raise TooLarge(f"a message of {len(encoded)} bytes is over the limit of {MESSAGE_BYTES_MAX}")
    return encoded


class Connection(asyncio.Protocol, ABC):
    """One socket. Used only on the event loop."""

    transport: asyncio.Transport

    def __init__(self) -> None:
        self._call_soon = asyncio.get_running_loop().call_soon
        self._unpacker = msgpack.Unpacker(use_list=False, read_size=_READ_BYTES, max_buffer_size=2 * MESSAGE_BYTES_MAX)
        self._batch: list[bytes] = []
        self._reason = "closed by the other side"
        self.reads = 0
        """How often bytes have arrived."""

    @abstractmethod
    def on_message(self, message: Message) -> None:
        """Handles a message. If it is malformed, the error that reading it raises closes the connection."""

    @abstractmethod
    def on_close(self, reason: str) -> None: ...

    def preamble(self) -> bytes:
        """Returns encoded messages that must precede the next batch."""
        return b""

    def send(self, message: Message) -> None:
        """Queues a message for the end of this iteration of the event loop. Raises TooLarge."""
        encoded = encode(message)
        if not self._batch:
            self._call_soon(self.flush)
        self._batch.append(encoded)

    def flush(self) -> None:
        """Writes the queued messages now."""
        batch, self._batch = self._batch, []
        if not self.transport.is_closing() and (data := self.preamble() + b"".join(batch)):
            self.transport.write(data)

    def close(self, reason: str) -> None:
        """Closes the connection at once. What the socket has not accepted yet is dropped."""
        if not self.transport.is_closing():
            self._reason = reason
            self.transport.abort()

    def finish(self) -> None:
        """Closes the connection after the queued messages are written."""
        self.flush()
        self.transport.close()

    # asyncio.Protocol

    @override
    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)
        self.transport.set_write_buffer_limits(UNSENT_BYTES_MAX)

    @override
    def data_received(self, data: bytes) -> None:
        self.reads += 1
        on_message, is_closing = self.on_message, self.transport.is_closing
        try:
            self._unpacker.feed(data)
            for message in self._unpacker:
                if is_closing():
                    return
                on_message(message)
        except _MALFORMED as error:
            self.on_malformed(error)

    def on_malformed(self, error: Exception) -> None:
        log.error("a message on a link could not be handled", exc_info=error)
        self.close(f"a message could not be handled: {error!r:.200}")

    @override
    def connection_lost(self, error: Exception | None) -> None:
        self.on_close(self._reason if error is None else str(error))
