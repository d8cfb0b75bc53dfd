"""The TCP connections from one node to its peers: dials them, admits them, and reports lost connections.

Of two members, the one with the higher name dials, and keeps redialling. The other dials too, but less often, because
its peer may not know about it yet. A peer is accepted if its Hello has the same cluster and a compatible release, its
certificate names it, and it passes peer admission (`admission.admit`). If a peer has several connections, only frames
from the newest are delivered.

The class implements pysyncobj's transport interface.
"""

import asyncio
import ssl
from collections.abc import Callable, Mapping
from contextlib import suppress
from math import inf
from time import monotonic
from typing import Protocol

import pysyncobj.transport
import structlog
from pysyncobj.node import Node

from konik.cluster import background
from konik.cluster.config.address import Address
from konik.cluster.consensus.network import Frame, Hello, LinkHello
from konik.cluster.peers import frames
from konik.cluster.peers.admission import Admission, NotAMember, admit, counts, is_too_old, too_old
from konik.cluster.peers.connection import PeerConnection, listen
from konik.cluster.peers.connection_errors import UNKNOWN, ConnectionErrors
from konik.cluster.peers.fence import Fence, other_generation
from konik.cluster.peers.tls import InsecureTransport, TlsFiles, refuse_plain
from konik.cluster.peers.wire import NUMBER_MAX, Wire
from konik.cluster.raft.membership import Membership
from konik.cluster.syncobj import disabled

REDIAL_SECONDS_MIN = 0.05
REDIAL_SECONDS_MAX = 0.25
"""The longest delay between two attempts. It is short, because three nodes tolerate no further failure until a
restarted node is back."""
DIAL_SECONDS_MAX = 1.0
"""How long one attempt may take."""
DIAL_BACK_SECONDS = 1.0
"""How often the member with the lower name tries to connect, if the other one has not."""
REJOIN_SECONDS_MAX = 3 * DIAL_BACK_SECONDS
"""A node that is refused tries again well within this time."""
UNIDENTIFIED_MAX = 100
"""The limit of incoming connections that have not sent a Hello. Above it the oldest is closed, because a member sends
its Hello at once."""

CLOSE_SECONDS_MAX = 1.0
"""How long a node that stops waits for its connections to report that they are closed. Not every one does."""

_REFUSED = "this node has refused it"

log = structlog.get_logger()


class FounderDirectories(Protocol):
    """The durable record of the founders' data directories, which the journal keeps.

    The membership may name them too, but its entry can be truncated.
    """

    @property
    def directories(self) -> Mapping[str, bytes]:
        """The data directory with which this node first met each founder."""

    def record_directory(self, peer: str, directory: bytes) -> None:
        """Permanently record the data directory of the founder `peer`."""


class Refused(Exception):
    """A peer's Hello is incompatible with this node. The message says why, and what to do."""


class _Removed(NotAMember):
    """The peer was removed from the cluster for ever, by the entry `index`."""

    def __init__(self, index: int) -> None:
        super().__init__("it was removed from the cluster")
        self.index = index


class TcpTransport(pysyncobj.transport.Transport):  # type: ignore[misc]  # pysyncobj has no types
    """The connections of one node. Used only on the event loop."""

    def __init__(
        self,
        hello: Hello,
        listen: Address,
        peers: Mapping[str, Address],
        wire: Wire,
        founders: FounderDirectories,
        tls: TlsFiles | None,
    ) -> None:
        """`hello` introduces this node. Until `set_membership` is called, the members are this node and `peers`.

        Raises InsecureTransport if `tls` is None and any address is not loopback.
        """
        if tls is None:
            refuse_plain([listen, *peers.values()])
        super().__init__(None, Node(hello.node), [])
        self.nodes = {name: Node(name, address=peers[name]) for name in sorted(peers)}
        self.hellos: dict[str, Hello] = {}
        """The latest accepted Hello of each peer, connected or not."""
        self.on_applicant: Callable[[Hello], None] = lambda hello: None
        """Called with the Hello of each node of this cluster that is refused because it is not a member."""
        self.fence = Fence(lambda peer, frame: self._onMessageReceived(self.nodes[peer], frame), self.disconnect)
        self.generation: Callable[[], int] = lambda: 0
        """Returns the generation of this replica's state, which changes only together with its membership."""
        self.advice: Callable[[], str | None] = lambda: None
        """Returns what to do about a peer that is not a member, if `konik member add` would not help."""
        self.on_bytes: Callable[[str], None] = lambda peer: None
        """Called when a part of a frame arrives from a member."""
        self.removed_at: Callable[[Hello], int | None] = lambda hello: None
        """See `Members.removed_at`."""
        self.on_removed: Callable[[str, bytes, int], None] = lambda peer, directory, index: None
        """Called when a dialled peer answers with `frames.removed`."""
        self.on_link: Callable[[LinkHello, frozenset[str] | None], asyncio.Protocol | str | None] | None = None
        """Gets a LinkHello and the names in its sender's certificate. Returns the protocol that takes the connection
        over, the reason for refusing it, or None while this process cannot check links yet."""
        self._membership = Membership.of(hello.node, *peers)
        self._hello, self._listen, self._wire = hello, listen, wire
        self._founders, self._tls = founders, tls
        self._connections: dict[str, PeerConnection] = {}
        """The newest connection of each accepted peer."""
        self._rejoining: dict[str, float] = {}
        """By member, when a node with its name was last refused because of its data directory."""
        self._too_old: dict[str, float] = {}
        """By peer, when it was last refused because of its release."""
        self._greeting: dict[PeerConnection, None] = {}
        """Connections whose peers were not accepted yet, the oldest first."""
        self.connection_errors = ConnectionErrors()
        self._dialling: dict[str, asyncio.Task[None]] = {}
        self._server: asyncio.Server | None = None

    async def start(self) -> None:
        """Listen, and begin to connect to the peers. Raises OSError if the address cannot be used."""
        self._server = await listen(self._listen, self._tls, lambda: PeerConnection(self, self._wire, self._hello))
        for name in self.nodes:
            self._begin_dialling(name)

    async def close(self) -> None:
        """Close all connections. No callback is called any more."""
        self.setOnNodeConnectedCallback(None)
        self.setOnNodeDisconnectedCallback(None)
        self.setOnMessageReceivedCallback(None)
        if self._server is not None:
            self._server.close()
        for task in self._dialling.values():
            task.cancel()
        await asyncio.gather(*self._dialling.values(), return_exceptions=True)
        connections = [*self._connections.values(), *self._greeting]
        for connection in connections:
            connection.close("this node is stopping")
        with suppress(TimeoutError):
            async with asyncio.timeout(CLOSE_SECONDS_MAX):
                await asyncio.gather(*(connection.closed.wait() for connection in connections))
        if self._server is not None:
            await self._server.wait_closed()

    def set_membership(self, membership: Membership, since: int, peers: Mapping[str, Address]) -> None:
        """Adopt the membership that took effect at index `since`, and check the connected peers against it.

        `peers` has the addresses to dial: those of the other members, and of any non-members that are also wanted.
        """
        self._membership = membership
        self._hello = self._hello._replace(members_since=since, generation=self.generation())
        for name in [*self._dialling]:
            if peers.get(name) != self.nodes[name].address:
                self._dialling.pop(name).cancel()
        for name, connection in self._connections.items():
            if (reason := other_generation(self._hello, self.hellos[name])) is not None:
                connection.close(reason)
                continue
            try:
                connection.admission = self._admission(self.hellos[name])
                self._remember(self.hellos[name], connection.admission)
            except NotAMember:
                connection.close("it has left the membership")
        for name in [name for name in self.nodes if name not in peers and name not in self._connections]:
            del self.nodes[name]
        for name, address in peers.items():
            self.nodes.setdefault(name, Node(name)).address = address
            if name not in self._dialling and self._server is not None:
                self._begin_dialling(name)

    @property
    def hello(self) -> Hello:
        """This node's Hello."""
        return self._hello

    @property
    def port(self) -> int:
        """The port that it listens on, which the system has chosen if port 0 was asked for."""
        assert self._server is not None, "the transport has not started"
        port: int = self._server.sockets[0].getsockname()[1]
        return port

    def member(self, name: str) -> Hello | None:
        """The Hello of the member with that name, if it is connected."""
        return self._connected_as(Admission.MEMBER, name)

    def ahead(self, name: str) -> Hello | None:
        """The Hello of a connected peer that is not in this node's membership, but has a newer one."""
        return self._connected_as(Admission.AHEAD, name)

    def _connected_as(self, admission: Admission, name: str) -> Hello | None:
        connection = self._connections.get(name)
        return self.hellos[name] if connection is not None and connection.admission is admission else None

    def asks_to_rejoin(self, name: str) -> bool:
        """Whether a node with that member's name but another data directory keeps trying to connect."""
        return name not in self._connections and monotonic() - self._rejoining.get(name, -inf) < REJOIN_SECONDS_MAX

    def is_too_old(self, name: str) -> bool:
        """Whether that peer is running, and is refused because of its release."""
        return name not in self._connections and monotonic() - self._too_old.get(name, -inf) < REJOIN_SECONDS_MAX

    def round_trip_ms(self, peer: str) -> float:
        """See `PeerConnection.round_trip_ms`. 0 if the peer is not connected."""
        connection = self._connections.get(peer)
        return 0.0 if connection is None else connection.round_trip_ms

    def saturated_bits_per_s(self, peer: str) -> float:
        """The rate of the link from the peer if that link is the bottleneck, or else 0."""
        connection = self._connections.get(peer)
        return 0.0 if connection is None else connection.saturation.bits_per_s(monotonic())

    def disconnect(self, peer: str, reason: str) -> None:
        """Close the connection to `peer`, if there is one."""
        if (connection := self._connections.get(peer)) is not None:
            connection.close(reason)

    # pysyncobj's contract

    def send(self, node: Node, message: Frame) -> bool:
        """As `Network.send`, to a node of `nodes`."""
        connection = self._connections.get(node.id)
        if connection is None:
            return False
        connection.send(message)
        return True

    addNode = disabled("addNode", "members change by log entries")
    dropNode = disabled("dropNode", "members change by log entries")

    def setOnUtilityMessageCallback(self, message: str, callback: object) -> None:
        """Ignored: pysyncobj's own administration messages are not used."""

    # dialling

    def _begin_dialling(self, peer: str) -> None:
        self._dialling[peer] = background.keep_running(lambda: self._keep_dialling(peer), f"dialling {peer}")

    async def _keep_dialling(self, peer: str) -> None:
        pause = REDIAL_SECONDS_MIN
        while True:
            if self._hello.node < peer:
                await asyncio.sleep(DIAL_BACK_SECONDS)
                if peer in self._connections:
                    continue
            # A node that is too old dials by itself. It would accept each call from here, and log its loss.
            connection = None if self.is_too_old(peer) else await self._dial(peer)
            if connection is not None:
                await connection.closed.wait()
            # `peer` is set only if the other end has accepted this node, so the backoff continues while it refuses.
            pause = (
                REDIAL_SECONDS_MIN
                if connection is not None and connection.peer in self.hellos
                else min(2 * pause, REDIAL_SECONDS_MAX)
            )
            await asyncio.sleep(pause)

    async def _dial(self, peer: str) -> PeerConnection | None:
        address: Address = self.nodes[peer].address
        if self._tls is None:
            try:
                refuse_plain([address])
            except InsecureTransport as error:
                self.connection_errors.warn(peer, str(error))
                return None
        loop = asyncio.get_running_loop()
        try:
            context = self._tls.client_context() if self._tls else None
        except OSError as error:
            self.connection_errors.warn(peer, f"TLS with {peer} is not possible with this node's files: {error}")
            return None
        try:
            async with asyncio.timeout(DIAL_SECONDS_MAX):
                _, connection = await loop.create_connection(
                    lambda: PeerConnection(self, self._wire, self._hello, peer),
                    *address,
                    ssl=context,
                    server_hostname=peer if context else None,
                )
            return connection
        except ConnectionRefusedError:
            if peer not in self._connections:
                self._onNodeDisconnected(self.nodes[peer])  # the port is closed, so the peer's process has died
        except ssl.SSLError as error:
            self._on_tls_error(peer, f"{peer} at {address}", error)
        except OSError as error:
            reason = str(error) or "no answer"
            self.connection_errors.on_failure(peer, f"{peer} at {address} cannot be reached: {reason}")
        return None

    def _on_tls_error(self, peer: str, whom: str, error: ssl.SSLError) -> None:
        errors = self.connection_errors
        if isinstance(error, ssl.SSLCertVerificationError):
            errors.warn(peer, f"TLS with {whom} failed: {error}")
        elif error.reason == "WRONG_VERSION_NUMBER":
            causes = "it still waits for the fork of a split, or another program has its port"
            errors.on_failure(peer, f"{whom} answers without TLS: {causes}")
        else:  # The peer is stopping, or has limited the rate of handshakes.
            errors.on_failure(peer, f"TLS with {whom} failed: {error}")

    # connection.Owner

    def on_open(self, connection: PeerConnection) -> None:
        self._greeting[connection] = None
        unidentified = [each for each in self._greeting if each.dialled is None]
        if len(unidentified) > UNIDENTIFIED_MAX:
            del self._greeting[unidentified[0]]
            unidentified[0].close("too many connections have not sent a Hello")

    def on_hello(self, connection: PeerConnection, hello: Hello) -> None:
        if not self._admits(connection, hello):
            return
        connection.peer = hello.node
        if connection.dialled is None:
            connection.send_hello()
        self._accept(connection, hello)

    def on_link_hello(self, connection: PeerConnection, hello: LinkHello) -> None:
        taker = self.on_link(hello, connection.names) if self.on_link else None
        if taker is None:  # The other end dials again, and warns if this lasts.
            log.debug("a link was refused, because this process is starting or stopping", peer=hello.hello.node)
            connection.close("this node accepts no links now")
        elif isinstance(taker, str):
            # This process may not have heard of a new node yet.
            self.connection_errors.on_failure(hello.hello.node if hello.hello.node in self.nodes else "a link", taker)
            connection.close(_REFUSED)
        else:
            del self._greeting[connection]
            connection.switch_protocol(taker)

    def _admits(self, connection: PeerConnection, hello: Hello) -> bool:
        """Sets the connection's admission, or closes it and returns False."""
        try:
            connection.admission = self._check(connection, hello)
        except _Removed as removed:
            connection.send_last(frames.removed(hello.directory, removed.index))
            return False
        except (Refused, NotAMember) as refusal:
            report = (
                self.connection_errors.on_refusal if isinstance(refusal, NotAMember) else self.connection_errors.warn
            )
            report(hello.node if hello.node in self.nodes else UNKNOWN, str(refusal))
            connection.close(_REFUSED)
            return False
        return True

    def _accept(self, connection: PeerConnection, hello: Hello) -> None:
        peer = hello.node
        self.connection_errors.on_connected(peer)
        self._greeting.pop(connection, None)
        self._remember(hello, connection.admission)
        self.nodes.setdefault(peer, Node(peer))
        if (older := self._connections.pop(peer, None)) is not None:
            older.close("replaced by a newer connection")
            self.fence.forget(peer)
            self._onNodeDisconnected(self.nodes[peer])
        self._connections[peer], self.hellos[peer] = connection, hello
        self._onNodeConnected(self.nodes[peer])

    def on_frame(self, connection: PeerConnection, frame: Frame) -> None:
        assert connection.peer is not None
        if self._connections.get(connection.peer) is connection and counts(frame, connection.admission):
            self.fence.on_frame(connection.peer, frame)

    def on_partial_frame(self, connection: PeerConnection) -> None:
        peer = connection.peer or ""
        if self._connections.get(peer) is connection and connection.admission is Admission.MEMBER:
            self.on_bytes(peer)

    def on_close(self, connection: PeerConnection, reason: str) -> None:
        self._greeting.pop(connection, None)
        if connection.peer is not None and self._connections.get(connection.peer) is connection:
            del self._connections[connection.peer]
            self.fence.forget(connection.peer)
            log.info("connection lost", peer=connection.peer, reason=reason)
            self._onNodeDisconnected(self.nodes[connection.peer])
            # A peer that was accepted only for its newer membership is not dialled, so nothing else would remove it.
            if connection.peer not in self._membership.names and connection.peer not in self._dialling:
                del self.nodes[connection.peer]
        elif connection.dialled is not None and connection.removal is not None:
            self.on_removed(connection.dialled, *connection.removal)
        elif connection.peer is None and connection.dialled is not None and reason != _REFUSED:
            message = f"{connection.dialled} does not accept this node: {reason}; its log says why"
            self.connection_errors.on_refusal(connection.dialled, message)

    def _admission(self, hello: Hello) -> Admission:
        recorded = self._founders.directories.get(hello.node)
        try:
            return admit(hello, self._membership, self._hello.members_since, recorded)
        except NotAMember as refusal:
            if (advice := self.advice()) is None:
                raise
            raise NotAMember(refusal.reason, advice) from None

    def _remember(self, hello: Hello, admission: Admission) -> None:
        if admission is Admission.MEMBER and hello.founder and hello.node not in self._founders.directories:
            self._founders.record_directory(hello.node, hello.directory)

    def _check(self, connection: PeerConnection, hello: Hello) -> Admission:
        """The peer's admission. Raises Refused for an incompatible Hello, and NotAMember for a non-member."""
        ours, peer, names = self._hello, hello.node, connection.names
        if hello.oldest_version > ours.version:
            raise Refused(
                f"{peer} speaks protocols {hello.oldest_version} to {hello.version}, this node "
                f"{ours.oldest_version} to {ours.version}: upgrade all nodes to a release between the two first"
            )
        if hello.cluster != ours.cluster:
            raise Refused(
                f"{peer} belongs to cluster {hello.cluster.hex()}, this node to {ours.cluster.hex()}: "
                "one of them has the address or the data directory of another cluster"
            )
        if hello.restored_from and ours.restored_from and hello.restored_from != ours.restored_from:
            raise Refused(
                f"{peer} was restored to another state than this node: restore all nodes from the same backup, with "
                "the same --to and --paused"
            )
        # A wrong address can lead to this node itself, or to another member than the one that was dialled.
        if peer == ours.node or connection.dialled not in (None, peer):
            raise Refused(
                f"{peer!r} answers where {connection.dialled or 'a peer'} should: check the members' addresses"
            )
        if names is not None and peer not in names:
            raise Refused(f"{peer}'s certificate is for {', '.join(sorted(names))}; it must name the node's id, {peer}")
        if (index := self.removed_at(hello)) is not None:
            # The log of an earlier generation may be longer than this one, and cannot disprove the notice.
            raise _Removed(NUMBER_MAX if hello.generation < ours.generation else index)
        if is_too_old(hello):
            if peer in self.nodes:
                self._too_old[peer] = monotonic()
            raise Refused(too_old(peer))
        if (reason := other_generation(ours, hello)) is not None:
            raise NotAMember(reason)  # Briefly normal, while the survivors of partition 0 restart.
        try:
            return self._admission(hello)
        except NotAMember:
            if peer in self._membership.names:
                self._rejoining[peer] = monotonic()
            self.on_applicant(hello)
            raise
