"""A node's HTTP server, for any ASGI application."""

import asyncio
import ssl
from collections.abc import Callable
from functools import partial
from typing import Any, Final

from uvicorn.config import Config
from uvicorn.protocols.http.h11_impl import H11Protocol
from uvicorn.server import ServerState

from konik.cluster.config.address import Address
from konik.server.http.connections import Connections, HttpConnection

CALLERS_MAX: Final = 100
"""The connections of a port that serves only probes and metrics."""

HEAD_BYTES_MAX: Final = 64 << 10
"""A token that lists 200 groups has more than 11 KiB."""


class Http:
    """One HTTP port. The ASGI application gets no lifespan events."""

    def __init__(
        self,
        address: Address,
        application: Callable[..., Any],
        what: str,
        tls: ssl.SSLContext | None = None,
        connections_max: int = CALLERS_MAX,
    ) -> None:
        """`what` names the port's purpose in the error for an address that is in use."""
        self.address, self._what, self._tls = address, what, tls
        self._config = Config(
            application,
            http=H11Protocol,
            ws="none",
            lifespan="off",
            log_config=None,
            log_level="error",  # do not log every malformed request
            access_log=False,
            proxy_headers=False,
            h11_max_incomplete_event_size=HEAD_BYTES_MAX,
        )
        self._config.load()
        self._state = ServerState()
        self._connections = Connections(connections_max)
        self._protocol = partial(HttpConnection, self._config, self._state, self._connections)
        self._server: asyncio.Server | None = None

    async def start(self) -> None:
        """Raises OSError if the address cannot be used."""
        self.address.require_free(self._what)
        self._server = await asyncio.get_running_loop().create_server(
            self._protocol, self.address.interface, self.address.port, ssl=self._tls
        )

    async def stop(self, grace_s: float = 0.0) -> None:
        """Stops accepting requests, and gives running ones `grace_s` to finish."""
        if self._server is not None:
            self._server.close()
        for connection in list(self._connections.phases):
            connection.shutdown()
        if self._state.tasks:
            await asyncio.wait(self._state.tasks, timeout=grace_s)
        for connection in list(self._connections.phases):
            connection.disconnect()
