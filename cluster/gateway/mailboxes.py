"""Carries short messages from any gateway to a call that another one serves. Nothing is stored or repeated.

A gateway can reach only replicas, so its node's replica of partition 0 keeps its mailboxes. An address is a secret,
followed by the name of that node.
"""

import secrets
from collections.abc import Callable
from typing import Final

from konik.cluster.operations.requests import ask
from konik.cluster.partitions.interface import Partitions
from konik.cluster.partitions.local import LocalPartition
from konik.cluster.partitions.streams import Stream
from konik.statemachine.entry import Result, ok, refused
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.topology.routing import DEFINITIONS

OPEN: Final = "open_mailbox"
POST: Final = "post_to_mailbox"

POST_SECONDS_MAX: Final = 2.0


def register(local: LocalPartition) -> None:
    """Makes the replica keep mailboxes."""
    readers: dict[bytes, Stream] = {}

    async def on_open(stream: Stream, address: bytes) -> None:
        readers[address] = stream
        try:
            await stream.ended()
        finally:
            if readers.get(address) is stream:
                del readers[address]

    async def on_post(request: bytes) -> Result:
        address, _, message = request.partition(b"\n")
        if address not in readers:
            return refused(Code.NOT_FOUND, "the mailbox is not open")
        readers[address].send(message)
        return ok()

    local.streams[OPEN], local.operations[POST] = on_open, on_post


class Mailbox:
    def __init__(self, partitions: Partitions, node: str, on_message: Callable[[bytes], None]) -> None:
        self.address = f"{secrets.token_hex(16)}.{node}"
        self._replica, self._on_message = partitions.replica(DEFINITIONS, node), on_message
        self._stream: Stream | None = None

    def keep_open(self) -> None:
        """Call it regularly, because the replica may have restarted."""
        if self._stream is None or self._stream.outcome is not None:
            self._stream = self._replica.open(OPEN, self.address.encode())
            self._stream.listen(self._on_message)

    def close(self) -> None:
        if self._stream is not None:
            self._stream.close()


async def post(partitions: Partitions, address: str, message: bytes = b"") -> bool:
    """Returns whether the message has reached an open mailbox."""
    if "\n" in address or (node := address.partition(".")[2]) not in partitions.nodes(DEFINITIONS):
        return False
    request = f"{address}\n".encode() + message
    try:
        await ask(partitions.replica(DEFINITIONS, node), POST, request, seconds=POST_SECONDS_MAX)
    except Rejection:
        return False
    return True
