"""One TCP connection between two nodes, which converts between bytes and frames.

It delivers frames only after its owner has accepted the peer's Hello, and closes at the first invalid frame. A peer
that does not read must never block this node or fill its memory.
"""

import asyncio
import socket
import struct
import sys
from collections.abc import Callable
from time import monotonic
from typing import Protocol, cast, override

from konik.cluster.config.address import Address
from konik.cluster.consensus.network import Frame, Hello, LinkHello
from konik.cluster.peers import frames
from konik.cluster.peers.admission import Admission
from konik.cluster.peers.saturation import Saturation
from konik.cluster.peers.tls import TlsFiles, certified_names
from konik.cluster.peers.wire import Splitter, Wire, WireError

HELLO_SECONDS_MAX = 2.0
"""How long to wait for the peer's Hello."""
WRITE_BYTES_MAX = 32 << 20
"""The connection is closed if more than this waits to be sent. It is above the windows of Appends and of snapshots."""
UNREAD_SECONDS_MAX = 5.0
"""The connection is closed if the peer reads nothing, or confirms nothing, for this long."""

_TCP_OPTIONS = {
    "TCP_NODELAY": 1,
    "TCP_USER_TIMEOUT": int(UNREAD_SECONDS_MAX * 1000),  # Linux only
    "TCP_KEEPIDLE": 2,
    "TCP_KEEPALIVE": 2,  # macOS's name for TCP_KEEPIDLE
    "TCP_KEEPINTVL": 1,
    "TCP_KEEPCNT": 3,
}
SOCKET_OPTIONS = (
    (socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1),
    *(
        (socket.IPPROTO_TCP, getattr(socket, name), value)
        for name, value in _TCP_OPTIONS.items()
        if hasattr(socket, name)
    ),
)

_TCP_INFO = struct.Struct("=68xI48xQ")
"""`tcpi_rtt`, the smoothed round-trip time in microseconds, and `tcpi_bytes_acked` of Linux's `struct tcp_info`."""


class Owner(Protocol):
    """The receiver of a connection's events."""

    def on_open(self, connection: PeerConnection) -> None:
        """The connection is up. Nothing was sent yet."""

    def on_hello(self, connection: PeerConnection, hello: Hello) -> None:
        """The peer's Hello has arrived. Accept it by setting `connection.peer`, or close the connection."""

    def on_link_hello(self, connection: PeerConnection, hello: LinkHello) -> None:
        """The client wants to call this replica's partition. Switch the protocol, or close the connection."""

    def on_frame(self, connection: PeerConnection, frame: Frame) -> None:
        """A frame has arrived from `connection.peer`."""

    def on_partial_frame(self, connection: PeerConnection) -> None:
        """Bytes have arrived that complete no frame."""

    def on_close(self, connection: PeerConnection, reason: str) -> None:
        """The connection is closed, for that reason."""


class PeerConnection(asyncio.Protocol):
    """One connection. Used only on the event loop."""

    def __init__(self, owner: Owner, wire: Wire, hello: Hello | None, dialled: str | None = None) -> None:
        """`hello` introduces this node, or is None if it accepts no peers.

        `dialled` is the node that this side connected to, or None for an incoming connection.
        """
        self.dialled = dialled
        self.peer: str | None = None
        """The peer's name, once its Hello was accepted; None before. It never changes then."""
        self.admission = Admission.AHEAD
        """The peer's admission, once it is accepted. It can change with the membership."""
        self.closed = asyncio.Event()
        """Set when the connection is closed."""
        self.removal: tuple[bytes, int] | None = None
        """The fields of `frames.removed`, if the other side has sent that. It counts only from a dialled node."""
        self.saturation = Saturation()
        self._owner, self._wire, self._hello = owner, wire, hello
        self._splitter = Splitter()
        self._has_switched = False
        self._reason = "closed by the other side"
        self._deadline: asyncio.TimerHandle | None = None

    def send_hello(self) -> None:
        """Send this node's Hello. The dialling side does so at once, and the other side after accepting the peer."""
        assert self._hello is not None, "a connection that accepts no peers has no Hello to send"
        self._transport.write(self._wire.encode(self._hello))

    def send(self, frame: Frame) -> None:
        """Send a frame without waiting. Closes the connection if too much is waiting to be sent."""
        self._transport.write(self._wire.encode(frame))
        if self._transport.get_write_buffer_size() > WRITE_BYTES_MAX:
            self.close(f"more than {WRITE_BYTES_MAX} bytes are waiting for the peer to read them")

    def send_last(self, frame: Frame) -> None:
        """Send a frame, and close the connection once it is written."""
        self.send(frame)
        self._transport.close()

    def close(self, reason: str) -> None:
        """Close the connection at once. What was not sent yet is dropped."""
        if not self._transport.is_closing():
            self._reason = reason
            self._transport.abort()

    def switch_protocol(self, protocol: asyncio.Protocol) -> None:
        """Give the connection to another protocol. The peer must send nothing until that protocol has answered."""
        self._cancel_deadline()
        self._has_switched = True
        self._transport.set_protocol(protocol)
        protocol.connection_made(self._transport)

    @property
    def names(self) -> frozenset[str] | None:
        """The names in the peer's certificate; None without TLS."""
        certificate = self._transport.get_extra_info("peercert")
        return None if certificate is None else certified_names(certificate)

    @property
    def round_trip_ms(self) -> float:
        """The kernel's estimate, which a busy process does not inflate. 0 where the system has none."""
        return self._tcp_info()[0] / 1000

    def _tcp_info(self) -> tuple[int, ...]:
        if sys.platform != "linux" or self._transport.is_closing():
            return 0, 0
        info = self._transport.get_extra_info("socket").getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _TCP_INFO.size)
        return _TCP_INFO.unpack(info.ljust(_TCP_INFO.size, b"\0"))

    # asyncio.Protocol

    @override
    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        plain = self._transport.get_extra_info("socket")
        for level, option, value in SOCKET_OPTIONS:
            plain.setsockopt(level, option, value)
        self._set_deadline("the peer has sent no Hello", HELLO_SECONDS_MAX)
        self._owner.on_open(self)
        if self.dialled is not None:
            self.send_hello()

    @override
    def data_received(self, data: bytes) -> None:
        has_frame = False
        try:
            for body in self._splitter.feed(data):
                if self._transport.is_closing():
                    return
                has_frame = True
                self._dispatch(self._wire.decode(body))
        except WireError as error:
            self.close(str(error))
            return
        self.saturation.on_read(len(data), monotonic(), is_within_frame=self._splitter.is_within_frame)
        if not has_frame:
            self._owner.on_partial_frame(self)

    @override
    def pause_writing(self) -> None:
        self._cancel_deadline()
        loop = asyncio.get_running_loop()
        self._deadline = loop.call_later(UNREAD_SECONDS_MAX, self._require_reading, self._tcp_info()[1])

    def _require_reading(self, acknowledged: int) -> None:
        """A thin link can take long to drain the buffer, so any progress is enough."""
        if self._tcp_info()[1] > acknowledged:
            self.pause_writing()
        else:
            self.close(f"the peer has read nothing for {UNREAD_SECONDS_MAX} s")

    @override
    def resume_writing(self) -> None:
        self._cancel_deadline()

    @override
    def connection_lost(self, error: Exception | None) -> None:
        self._cancel_deadline()
        self.closed.set()
        self._owner.on_close(self, self._reason if error is None else str(error))

    def _dispatch(self, frame: Frame | Hello) -> None:
        if self._has_switched:
            raise WireError("a frame has followed the LinkHello before its answer")
        if isinstance(frame, LinkHello):
            if self.peer is not None or self.dialled is not None:
                raise WireError("unexpected LinkHello: it must be the first frame of an incoming connection")
            self._owner.on_link_hello(self, frame)
            return
        if frame[0] == frames.REMOVED:
            self.removal = cast(tuple[bytes, int], frame[1:])
            self.close("this node was removed from the cluster")
            return
        if isinstance(frame, Hello) is not (self.peer is None):
            raise WireError(f"unexpected {type(frame).__name__}: the first frame, and no other, must be a Hello")
        if isinstance(frame, Hello):
            self._cancel_deadline()
            self._owner.on_hello(self, frame)
        else:
            self._owner.on_frame(self, frame)

    def _set_deadline(self, reason: str, seconds: float) -> None:
        """Close the connection after `seconds`, unless `_cancel_deadline` is called first."""
        self._cancel_deadline()
        close: Callable[[str], None] = self.close
        self._deadline = asyncio.get_running_loop().call_later(seconds, close, f"{reason} for {seconds} s")

    def _cancel_deadline(self) -> None:
        if self._deadline is not None:
            self._deadline.cancel()
            self._deadline = None


async def listen(address: Address, tls: TlsFiles | None, on_connect: Callable[[], PeerConnection]) -> asyncio.Server:
    """Accepts the connections of other nodes. Raises OSError if the address cannot be used."""
    address.require_free("other nodes")
    return await asyncio.get_running_loop().create_server(
        on_connect,
        address.interface,
        address.port,
        ssl=tls.server_context() if tls else None,
        ssl_handshake_timeout=HELLO_SECONDS_MAX if tls else None,
    )
