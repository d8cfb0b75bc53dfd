"""The sockets of the links between gateways and replicas. They keep the order of bytes, but stall and break."""

import asyncio
from collections.abc import Callable
from typing import TYPE_CHECKING

from tests.sim.loop import SimLoop

if TYPE_CHECKING:
    from tests.sim.partitions.cluster import Partitioned

BAD_SOCKETS = "gateways' links that stall and break"
"""The name of this background fault."""

DELAY_SECONDS_MAX = 0.001
STALL_SECONDS_MAX = 1.0
"""Longer than a link to another node may be silent."""


class Sockets:
    def __init__(self, cluster: "Partitioned", trouble: float) -> None:
        """`trouble` is the probability that a write stalls, and that it breaks the link, while there are faults."""
        self.world, self._cluster, self._trouble = cluster.world, cluster, trouble
        self._ends: dict[SimLoop, list[Socket]] = {}

    def connect(self, client: SimLoop, server: SimLoop, is_local: bool) -> tuple["Socket", "Socket"]:
        """Returns the client's and the server's end of a new connection. Neither has a protocol yet."""
        ends = Socket(self, client, is_local), Socket(self, server, is_local)
        for end, peer in (ends, ends[::-1]):
            end.peer = peer
            self._ends.setdefault(end.loop, []).append(end)
        return ends

    def on_exit(self, loop: SimLoop) -> None:
        """A process has died. Its peers on the same node notice that, and those on other nodes only sometimes."""
        for end in self._ends.pop(loop, ()):
            if not end.is_closing() and (end.is_local or self.world.chance(0.5)):
                end.abort()

    def occurs(self, trouble: str) -> bool:
        occurs = self._cluster.is_faulty and self.world.chance(self._trouble)
        self._cluster.counts[trouble] += occurs
        return occurs


class Socket(asyncio.Transport):
    """One end of a connection."""

    peer: "Socket"

    def __init__(self, sockets: Sockets, loop: SimLoop, is_local: bool) -> None:
        super().__init__()
        self._sockets, self.loop, self.is_local = sockets, loop, is_local
        self._protocol = asyncio.Protocol()
        self._is_closing = False
        self._clear_at = 0.0
        """When the last write arrives."""

    def start(self, protocol: asyncio.Protocol) -> None:
        self._protocol = protocol
        protocol.connection_made(self)

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        """The buffer is unbounded."""

    def is_closing(self) -> bool:
        return self._is_closing

    def write(self, data: bytes) -> None:
        if self._sockets.occurs("gateway links broken"):
            self.abort()
        elif not self._is_closing:
            stalls = self._sockets.occurs("gateway links stalled")
            self._send(STALL_SECONDS_MAX if stalls else DELAY_SECONDS_MAX, self.peer._receive, data)

    def abort(self) -> None:
        if not self._is_closing:
            self._close()
            self._send(DELAY_SECONDS_MAX, self.peer._close)

    close = abort

    def _send(self, seconds_max: float, arrive: Callable[..., None], *arguments: bytes) -> None:
        world = self._sockets.world
        self._clear_at = max(self._clear_at, world.now + world.between(0, seconds_max))
        world.at(self._clear_at, lambda: self.peer.loop.call_soon(arrive, *arguments))

    def _receive(self, data: bytes) -> None:
        if not self._is_closing:
            self._protocol.data_received(data)

    def _close(self) -> None:
        if not self._is_closing:
            self._is_closing = True
            self.loop.call_soon(self._protocol.connection_lost, None)
