"""The connections of an HTTP port.

Uvicorn implements the protocol. This module adds what Uvicorn lacks: time limits while a connection waits for its
client, a limit on connections, and a close that lets the client read a refusal. `bodies.py` times a request's body.
"""

import asyncio
from collections.abc import Callable
from enum import Enum, auto
from http import HTTPStatus
from typing import Any, Final, cast, override

import h11
from uvicorn.config import Config
from uvicorn.protocols.http.h11_impl import H11Protocol
from uvicorn.server import ServerState

from konik.server.auth.callers import auth_context_of

IDLE_SECONDS_MAX = 75.0
"""Load balancers reuse a connection for 60 s. If the node closed it first, a request sent just then would fail."""
HEAD_SECONDS_MAX = 10.0
"""How long the head of a request may take, from its first byte."""
DISCARD_SECONDS_MAX = 30.0
"""How long the rest of a refused request is read. Closing with unread bytes resets the connection (RFC 9112, 9.6)."""
ANSWER_SECONDS_MAX = 60.0
"""How far the reader of a response may fall behind BYTES_PER_SECOND_MIN."""
BYTES_PER_SECOND_MIN: Final = 10_000
"""The slowest client that is served."""

CERTIFICATE: Final = "certificate"
"""The key in a request's state for the caller's certificate, in the form of gRPC's `auth_context`."""


class _Phase(Enum):
    """What a connection waits for."""

    IDLE = auto()
    HEAD = auto()
    """The rest of a request's head."""
    APPLICATION = auto()
    READER = auto()
    """The client, which has not read enough of the response."""
    DISCARDING = auto()
    """The end of a refused request."""
    CLOSING = auto()


class Connections:
    """The open connections of one port. A connection beyond the limit takes the place of another one."""

    def __init__(self, count_max: int) -> None:
        self._count_max = count_max
        self.phases: dict[HttpConnection, _Phase] = {}
        self._unused: dict[HttpConnection, None] = {}
        """Those without a request in progress, the oldest first."""

    def add(self, new: HttpConnection) -> None:
        while len(self.phases) >= self._count_max:
            unread = (connection for connection, phase in self.phases.items() if phase is _Phase.READER)
            if (oldest := next(iter(self._unused), None) or next(unread, None)) is None:
                new.turn_away()
                return
            oldest.evict()

    def on_phase(self, connection: HttpConnection, phase: _Phase) -> None:
        self.phases[connection] = phase
        self._unused.pop(connection, None)
        if phase not in (_Phase.APPLICATION, _Phase.READER):
            self._unused[connection] = None

    def remove(self, connection: HttpConnection) -> None:
        self.phases.pop(connection, None)
        self._unused.pop(connection, None)


class _UvicornTransport:
    """A transport as Uvicorn gets it. Uvicorn closes it right after a last response, even if a body still arrives."""

    def __init__(self, transport: asyncio.Transport, close: Callable[[], None]) -> None:
        self._transport = transport
        self.write = transport.write
        self.close = close

    def __getattr__(self, name: str) -> Any:
        return getattr(self._transport, name)


class HttpConnection(H11Protocol):
    """One connection. Every phase but APPLICATION has a deadline."""

    def __init__(self, config: Config, state: ServerState, port: Connections) -> None:
        super().__init__(config, state, {})
        self._port = port
        self._phase: _Phase | None = None
        self._deadline: asyncio.TimerHandle | None = None
        self._is_stopping = False
        self._is_gone = False

    @override
    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override]  # as in its base
        self._socket = transport
        super().connection_made(cast(asyncio.Transport, _UvicornTransport(transport, self._finish)))
        self.app_state = {CERTIFICATE: auth_context_of(transport.get_extra_info("ssl_object"))}
        self._port.add(self)
        self._update_phase()

    @override
    def connection_lost(self, exc: Exception | None) -> None:
        self._leave_port()
        super().connection_lost(exc)
        # A cycle would keep the connection's buffers until a full collection, which a node rarely makes.
        cast(_UvicornTransport, self.transport).close = self._socket.close

    @override
    def data_received(self, data: bytes) -> None:
        if self._phase is _Phase.DISCARDING:
            self._discard(data)
        elif not self._is_ending:
            super().data_received(data)
            self._update_phase()

    @override
    def handle_events(self) -> None:
        """A response that precedes the end of its request is the last one, because the client may not send the rest."""
        super().handle_events()
        if self.cycle is not None and not self.cycle.response_started:
            self.cycle.keep_alive = not self._is_stopping and self.conn.their_state is not h11.SEND_BODY

    @override
    def on_response_complete(self) -> None:
        if not self._is_ending:
            super().on_response_complete()
            self._update_phase()

    @override
    def timeout_keep_alive_handler(self) -> None:
        """The phase IDLE replaces Uvicorn's timeout, which would also end a response that is still being read."""

    @override
    def send_400_response(self, msg: str) -> None:
        """Uvicorn's own has no length, so a client would wait for the close, which the discarding delays."""
        if self.conn.our_state in (h11.IDLE, h11.SEND_RESPONSE):
            self._refuse(HTTPStatus.BAD_REQUEST, "the request is not valid HTTP, or its headers are too large")
        self._finish()

    @override
    def pause_writing(self) -> None:
        super().pause_writing()
        self._update_phase()

    @override
    def resume_writing(self) -> None:
        super().resume_writing()
        self._update_phase()

    @override
    def shutdown(self) -> None:
        """Closes the connection once its current request is answered."""
        self._is_stopping = True
        if not self._is_ending:
            super().shutdown()

    def turn_away(self) -> None:
        """Refuses the first request. The connection lasts until its client has read that, or another one comes."""
        self._refuse_as_full()
        self._start_discarding()

    def evict(self) -> None:
        """Frees the descriptor for another connection. A client that has got no response yet is told why."""
        if self._phase is _Phase.HEAD or (self._phase is _Phase.IDLE and self.cycle is None):
            self._refuse_as_full()
        self._leave_port()
        self.loop.call_soon(self._socket.abort)  # uvloop sends what was written at the end of this iteration.

    def disconnect(self) -> None:
        """Ends the connection at once."""
        self._leave_port()
        self._socket.abort()

    @property
    def _is_ending(self) -> bool:
        return self._is_gone or self._phase in (_Phase.DISCARDING, _Phase.CLOSING)

    def _update_phase(self) -> None:
        if self._is_ending:
            return
        if self.flow.write_paused:
            self._enter(_Phase.READER, self._seconds_to_send(), self.disconnect)
        elif self.cycle is not None and not self.cycle.response_complete:
            self._enter(_Phase.APPLICATION, None, self.disconnect)
        elif self.conn.trailing_data[0]:
            self._enter(_Phase.HEAD, HEAD_SECONDS_MAX, self._on_slow_head)
        else:
            self._enter(_Phase.IDLE, IDLE_SECONDS_MAX, self._close)

    def _enter(self, phase: _Phase, seconds: float | None, on_deadline: Callable[[], None]) -> None:
        if phase is self._phase or self._is_gone:
            return
        self._phase = phase
        self._port.on_phase(self, phase)
        self._clear_deadline()
        if seconds is not None:
            self._deadline = self.loop.call_later(seconds, on_deadline)

    def _seconds_to_send(self) -> float:
        return ANSWER_SECONDS_MAX + self._socket.get_write_buffer_size() / BYTES_PER_SECOND_MIN

    def _on_slow_head(self) -> None:
        self._refuse(HTTPStatus.REQUEST_TIMEOUT, f"the request's headers took longer than {HEAD_SECONDS_MAX:g} s")
        self._start_discarding()

    def _refuse_as_full(self) -> None:
        message = "this port has too many connections. Try again, or at another node"
        self._refuse(HTTPStatus.TOO_MANY_REQUESTS, message, ("retry-after", "1"))

    def _refuse(self, status: HTTPStatus, message: str, *more_headers: tuple[str, str]) -> None:
        """Answers a request that no route can answer."""
        if self._socket.is_closing():
            return
        body = f"{message}\n".encode()
        headers = [("content-type", "text/plain"), ("content-length", str(len(body))), ("connection", "close")]
        head = h11.Response(status_code=status, headers=[*headers, *more_headers], reason=status.phrase)
        self._socket.write(self.conn.send(head) + self.conn.send(h11.Data(body)))

    def _finish(self) -> None:
        """Ends the connection after its last response."""
        if self._is_ending:
            return
        if self.cycle is not None and not self.cycle.response_complete:  # The application must not answer any more.
            self.cycle.disconnected = True
            self.cycle.message_event.set()
        if self.conn.their_state in (h11.SEND_BODY, h11.ERROR):
            self._start_discarding()
        else:
            self._close()

    def _start_discarding(self) -> None:
        self._enter(_Phase.DISCARDING, DISCARD_SECONDS_MAX, self.disconnect)
        if self._socket.is_closing():
            return
        self.flow.resume_reading()
        if self._socket.can_write_eof():  # TLS cannot.
            self._socket.write_eof()

    def _discard(self, data: bytes) -> None:
        """Closes at the end of the body. If the request has no known end, the client closes."""
        if self.conn.their_state is not h11.SEND_BODY:
            return
        self.conn.receive_data(data)
        try:
            while isinstance(event := self.conn.next_event(), h11.Data):
                pass
        except h11.RemoteProtocolError:
            return
        if isinstance(event, h11.EndOfMessage):
            self._close()

    def _close(self) -> None:
        """Closes once the buffered response has been sent."""
        self._enter(_Phase.CLOSING, self._seconds_to_send(), self.disconnect)
        self._socket.close()

    def _leave_port(self) -> None:
        self._is_gone = True
        self._port.remove(self)
        self._clear_deadline()

    def _clear_deadline(self) -> None:
        if self._deadline is not None:
            self._deadline.cancel()
            self._deadline = None
