"""Decides whether a node without data founds a new cluster or joins an existing one.

Only the first member by name ever founds the cluster, and it does so alone. The others join, and the leader admits them
(`admit_nodes`). Two nodes can therefore never found one cluster each.

The first member must not found a cluster if it has only lost its disk. It therefore listens on its peer address and
waits for a Hello from every other member. A member with data proves that the cluster exists. The cluster is new only
when all members have said that they have none. Consul's `bootstrap_expect` works the same way.
"""

import asyncio

import structlog

from konik.cluster.config import Config
from konik.cluster.consensus.network import Frame, Hello, LinkHello
from konik.cluster.peers import frames
from konik.cluster.peers.connection import PeerConnection, listen
from konik.cluster.peers.tls import TlsFiles
from konik.cluster.peers.wire import Wire

QUIET_SECONDS = 2.0
"""How long to keep listening after all members have said that they have no data.

The cluster may have members that this node's configuration does not name. They try to connect several times in this
period.
"""

REMIND_SECONDS = 30.0
"""How often to log which members have not answered."""

log = structlog.get_logger()


class ClusterDiscovery:
    """Listens on one node's peer address for the Hellos of the other members."""

    def __init__(self, config: Config) -> None:
        self._config = config
        self._silent = set(config.members) - {config.node}
        """Members that have not said yet whether they have data."""
        self._exists: asyncio.Future[bool] = asyncio.get_running_loop().create_future()

    async def finds_cluster(self) -> bool:
        """Returns whether the cluster exists or another node will found it. Waits until that is certain.

        Raises:
            OSError: the peer address cannot be used.
        """
        config = self._config
        if config.node != min(config.members):
            return True
        address, tls = config.peer_listen or config.me.peer, TlsFiles.of(config.tls)
        server = await listen(address, tls, lambda: PeerConnection(self, Wire(frames.FIELDS), None))
        try:
            if not self._silent:
                self._start_quiet_period()
            return await self._wait_for_decision()
        finally:
            server.close()

    async def _wait_for_decision(self) -> bool:
        while True:
            log.info("this node has no data, and waits to hear whether others have any", nodes=sorted(self._silent))
            done, _ = await asyncio.wait([self._exists], timeout=REMIND_SECONDS)
            if done:
                return self._exists.result()
            log.warning(
                "still waiting for these nodes to start: one of them may hold the data of an existing cluster. If they "
                'are running or are gone for good, see "The first start" in deploy/README.md',
                nodes=sorted(self._silent),
            )

    def _start_quiet_period(self) -> None:
        """Decides that the cluster is new, unless a node with data connects within QUIET_SECONDS."""
        asyncio.get_running_loop().call_later(QUIET_SECONDS, self._decide, False)

    def _decide(self, exists: bool) -> None:
        if not self._exists.done():
            self._exists.set_result(exists)

    # connection.Owner

    def on_open(self, connection: PeerConnection) -> None:
        """Does nothing: a connection that sends no Hello closes itself."""

    def on_hello(self, connection: PeerConnection, hello: Hello) -> None:
        is_certified = connection.names is None or hello.node in connection.names
        if is_certified and hello.cluster == self._config.cluster_bytes:
            if hello.founder or hello.members_since > 0:
                self._decide(True)
            elif self._silent:
                self._silent.discard(hello.node)
                if not self._silent:
                    self._start_quiet_period()
        connection.close("this node has no data yet")

    def on_link_hello(self, connection: PeerConnection, hello: LinkHello) -> None:
        connection.close("this node has no data yet")

    def on_frame(self, connection: PeerConnection, frame: Frame) -> None:
        raise AssertionError("a connection must not deliver frames before its peer is accepted")

    def on_partial_frame(self, connection: PeerConnection) -> None:
        """Does nothing: only a Hello can arrive."""

    def on_close(self, connection: PeerConnection, reason: str) -> None:
        """Does nothing: the other node will reconnect."""
