"""The public listener's port. It accepts connections at a limited rate, so that a flood cannot occupy the node."""

import asyncio
import socket
import ssl
from contextlib import suppress
from functools import partial
from typing import Final, override

from konik.cluster.background import keep_running
from konik.cluster.config import PublicConfig
from konik.cluster.gateway.router import Router
from konik.server.http.capacity import PortCapacity
from konik.server.http.connections import HEAD_SECONDS_MAX
from konik.server.http.plain.file_store import FileStore
from konik.server.http.public.budgets import Budgets
from konik.server.http.public.listener import PublicRoutes
from konik.server.http.public.requests import PublicServices
from konik.server.http.server import Http

WHAT: Final = "guests and webhooks"
CONNECTIONS_MAX: Final = 2048
ACCEPT_SECONDS: Final = 0.004
"""The pause after each new connection. A TLS handshake takes about a millisecond."""
BACKLOG: Final = 4096


class PublicPort(Http):
    """Connections wait in the kernel's queue, in the order of their arrival."""

    def __init__(
        self, serving: Router, settings: PublicConfig, files: FileStore, tls: ssl.SSLContext | None, descriptors: int
    ) -> None:
        self._handshakes_max = max(1, min(descriptors, CONNECTIONS_MAX) // 4)
        connections_max = 3 * self._handshakes_max
        capacity = PortCapacity(connections_max, serving.http_waits, has_tls=tls is not None)
        services = PublicServices(serving, settings, files, capacity, Budgets(connections_max))
        super().__init__(settings.listen, PublicRoutes(services), WHAT, tls, connections_max)
        self._handshakes: list[asyncio.Task[None]] = []
        self._accepting: dict[socket.socket, asyncio.Task[None]] = {}

    @override
    async def start(self) -> None:
        self.address.require_free(WHAT)
        loop = asyncio.get_running_loop()
        bound = await loop.create_server(
            asyncio.Protocol, self.address.interface, self.address.port, start_serving=False
        )
        for listening in [original.dup() for original in bound.sockets]:
            listening.setblocking(False)
            listening.listen(BACKLOG)
            self._accepting[listening] = keep_running(partial(self._accept, listening), "public listener")
        bound.close()

    @override
    async def stop(self, grace_s: float = 0.0) -> None:
        tasks = [*self._accepting.values(), *self._handshakes]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        for listening in self._accepting:
            listening.close()
        await super().stop(grace_s)

    async def _accept(self, listening: socket.socket) -> None:
        while True:
            with suppress(ConnectionError):
                connection, _ = await asyncio.get_running_loop().sock_accept(listening)
                self._handshakes = [task for task in self._handshakes if not task.done()]
                if len(self._handshakes) >= self._handshakes_max:
                    self._handshakes.pop(0).cancel()
                self._handshakes.append(asyncio.create_task(self._connect(connection)))
            await asyncio.sleep(ACCEPT_SECONDS)

    async def _connect(self, connection: socket.socket) -> None:
        seconds = None if self._tls is None else HEAD_SECONDS_MAX
        with suppress(OSError):
            await asyncio.get_running_loop().connect_accepted_socket(
                self._protocol, connection, ssl=self._tls, ssl_handshake_timeout=seconds
            )
