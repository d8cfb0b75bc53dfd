"""The two ways to a replica: a Unix socket on this node, and its peer port on another node."""

import asyncio
import os
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import ClassVar

from konik.cluster.consensus.network import Hello, LinkHello
from konik.cluster.links import messages
from konik.cluster.links.client import NotInRoster, Unreachable
from konik.cluster.links.connection import Connection
from konik.cluster.links.roster import Roster
from konik.cluster.partitions import layout
from konik.cluster.peers.connection import SOCKET_OPTIONS
from konik.cluster.peers.tls import InsecureTransport, TlsFiles, certified_names, refuse_plain
from konik.cluster.peers.transport import DIAL_SECONDS_MAX
from konik.cluster.peers.wire import Wire


@dataclass(frozen=True, slots=True)
class UnixEndpoint:
    """A replica on this node. The socket's permissions authenticate both ends."""

    path: Path

    silent_seconds_max: ClassVar[float] = 5.0
    """A dead process closes its socket, so this only has to detect one that hangs."""
    redial_seconds_max: ClassVar[float] = 0.25

    async def connect(self, connection: Connection) -> None:
        await asyncio.get_running_loop().create_unix_connection(lambda: connection, os.fspath(self.path))

    def objection(self, connection: Connection, hello: Hello | None) -> str | None:
        return None


@dataclass(frozen=True, slots=True)
class TcpEndpoint:
    """A replica on another node."""

    number: int
    node: str
    roster: Callable[[], Roster | None]
    tls: TlsFiles | None
    silent_seconds_max: float
    """A dead machine closes nothing, and its callers wait this long before they turn to another replica."""

    redial_seconds_max: ClassVar[float] = 2.0
    """Longer than between peers. Both share the port's rate limit of TLS handshakes, and Raft must get through."""

    async def connect(self, connection: Connection) -> None:
        roster = self.roster()
        if roster is None or (self.node not in roster.peers and self.node not in roster.membership.names):
            raise NotInRoster(self.node)
        if self.node not in roster.peers:
            raise Unreachable(f"this node does not know the address of {self.node}")
        address = layout.peer_address(roster.peers[self.node], self.number)
        if self.tls is None:
            try:
                refuse_plain([address])
            except InsecureTransport as error:
                raise Unreachable(str(error)) from None
        context = self.tls.client_context() if self.tls else None
        async with asyncio.timeout(DIAL_SECONDS_MAX):
            transport, _ = await asyncio.get_running_loop().create_connection(
                lambda: connection, *address, ssl=context, server_hostname=self.node if context else None
            )
        if not transport.is_closing():
            for level, option, value in SOCKET_OPTIONS:
                transport.get_extra_info("socket").setsockopt(level, option, value)
            transport.write(Wire().encode(LinkHello(messages.VERSION, self.number, roster.hello)))

    def objection(self, connection: Connection, hello: Hello | None) -> str | None:
        roster = self.roster()
        assert roster is not None, "a process never forgets the roster"
        if hello is None or hello.node != self.node:
            return f"{hello and hello.node} answers at its address"
        certificate = connection.transport.get_extra_info("peercert")
        return roster.objection(hello, None if certificate is None else certified_names(certificate))
