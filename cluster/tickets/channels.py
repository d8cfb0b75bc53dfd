"""Carries the messages of `protocol.py` on the streams of links."""

from collections.abc import Callable
from functools import partial
from typing import Final

from konik.cluster.clock import SystemClock
from konik.cluster.links.failover import Failover
from konik.cluster.partitions.local import LocalPartition
from konik.cluster.partitions.streams import Stream
from konik.cluster.tickets.protocol import Message
from konik.cluster.tickets.relay import Relay
from konik.statemachine.entry import Result

STREAM: Final = "tickets"


class LinkChannel:
    """A `Channel` to the replica that the partition's calls go to, so that a report and its poll share an entry."""

    def __init__(
        self, partition: Failover, on_message: Callable[[Message], None], on_close: Callable[[], None]
    ) -> None:
        self._partition, self._on_close, self._is_closed = partition, on_close, False
        self._replica = partition.preferred
        self._stream = partition.open(STREAM)
        self.send = self._stream.send
        self._stream.listen(on_message, self._on_end)

    @property
    def is_outdated(self) -> bool:
        return self._partition.preferred is not self._replica and self._partition.is_serving

    def close(self) -> None:
        self._is_closed = True
        self._stream.close()

    def _on_end(self, _: Result) -> None:
        if not self._is_closed:
            self._on_close()


def serve_tickets(partition: LocalPartition) -> None:
    """Lets gateways open channels to this replica."""
    partition.streams[STREAM] = partial(_relay, partition)


async def _relay(partition: LocalPartition, stream: Stream, _: bytes) -> None:
    relay = Relay(partition.replica.services, SystemClock(), stream.send)
    try:
        stream.listen(relay.on_message)
        await stream.ended()
    finally:
        relay.on_close()
