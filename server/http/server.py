"""A node's HTTP server, for any ASGI application.

Uvicorn implements the protocol. This module adds what Uvicorn lacks: timeouts for slow clients, and connection limits.
"""

import asyncio
import ssl
from collections.abc import Callable
from typing import Any, Final

import h11
from uvicorn.config import Config
from uvicorn.protocols.http.h11_impl import H11Protocol
from uvicorn.server import ServerState

from konik.cluster.config.address import Address
from konik.server.auth.callers import auth_context_of

REQUEST_SECONDS_MAX = 5.0
"""How long a client may take to send a request and, by default, to read the response."""
CALLERS_MAX = 100
"""The connection limit. Beyond it the oldest idle connection is closed, so that a probe always gets one."""

HEAD_BYTES_MAX: Final = 64 << 10
"""A token that lists 200 groups has more than 11 KiB."""

CERTIFICATE: Final = "certificate"
"""The key in a request's state for the caller's certificate, in the form of gRPC's `auth_context`."""
ALLOW_TIME: Final = "allow_time"
"""The key in a request's state for a function that gives the rest of its body UPLOAD_PAUSE_SECONDS_MAX more."""
UPLOAD_PAUSE_SECONDS_MAX: Final = 60.0


class Http:
    """One HTTP port. The ASGI application gets no lifespan events."""

    def __init__(
        self,
        address: Address,
        application: Callable[..., Any],
        what: str,
        tls: ssl.SSLContext | None = None,
        callers_max: int | None = None,
        answer_seconds_max: float | None = None,
    ) -> None:
        """`what` names the port's purpose in the error for an address that is in use."""
        self.address, self._what, self._tls = address, what, tls
        self._callers_max, self._answer_seconds_max = callers_max, answer_seconds_max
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
        self._callers: dict[_Connection, None] = {}
        """The oldest first."""
        self._server: asyncio.Server | None = None

    async def start(self) -> None:
        """Raises OSError if the address cannot be used."""
        self.address.require_free(self._what)
        self._server = await asyncio.get_running_loop().create_server(
            self._connection,
            self.address.interface,
            self.address.port,
            ssl=self._tls,
        )

    def _connection(self) -> "_Connection":
        answer_s = self._answer_seconds_max or REQUEST_SECONDS_MAX
        return _Connection(self._config, self._state, self._callers, self._callers_max or CALLERS_MAX, answer_s)

    async def stop(self, grace_s: float = 0.0) -> None:
        """Stops accepting requests, and gives running ones `grace_s` to finish."""
        if self._server is not None:
            self._server.close()
        for caller in list(self._callers):
            caller.shutdown()
        if self._state.tasks:
            await asyncio.wait(self._state.tasks, timeout=grace_s)
        for caller in list(self._callers):
            caller.disconnect()


class _Connection(H11Protocol):
    def __init__(
        self, config: Config, state: ServerState, callers: "dict[_Connection, None]", callers_max: int, answer_s: float
    ) -> None:
        super().__init__(config, state, {})
        self._callers, self._callers_max, self._answer_s = callers, callers_max, answer_s
        self._deadline: asyncio.TimerHandle | None = None

    @property
    def _is_busy(self) -> bool:
        """Whether a request is in progress."""
        return self.cycle is not None and not self.cycle.response_complete

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override]  # as in its base
        super().connection_made(transport)
        self.app_state = {CERTIFICATE: auth_context_of(transport.get_extra_info("ssl_object"))}
        self.app_state[ALLOW_TIME] = self._allow_time
        self._callers[self] = None
        if len(self._callers) > self._callers_max:
            next((each for each in self._callers if not each._is_busy), self).disconnect()
        self._set_deadline(REQUEST_SECONDS_MAX)

    def connection_lost(self, exc: Exception | None) -> None:
        self._callers.pop(self, None)
        self._clear_deadline()
        super().connection_lost(exc)

    def data_received(self, data: bytes) -> None:
        if self._deadline is None:
            self._set_deadline(REQUEST_SECONDS_MAX)
        super().data_received(data)
        if self.conn.their_state not in (h11.IDLE, h11.SEND_BODY):
            self._clear_deadline()

    def _allow_time(self) -> None:
        if self.conn.their_state is h11.SEND_BODY:
            self._set_deadline(UPLOAD_PAUSE_SECONDS_MAX)

    def pause_writing(self) -> None:
        super().pause_writing()
        self._set_deadline(self._answer_s)

    def resume_writing(self) -> None:
        super().resume_writing()
        self._clear_deadline()

    def disconnect(self) -> None:
        """Ends the connection at once."""
        self._callers.pop(self, None)
        self.transport.abort()

    def _set_deadline(self, seconds: float) -> None:
        self._clear_deadline()
        self._deadline = self.loop.call_later(seconds, self.disconnect)

    def _clear_deadline(self) -> None:
        if self._deadline is not None:
            self._deadline.cancel()
            self._deadline = None
