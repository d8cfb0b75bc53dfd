"""A pysyncobj SyncObj that runs Konik's own Raft core, log and transport.

pysyncobj provides the configuration, the node, journal and transport interfaces, the list of connections, the status
and the call for a leadership transfer. None of its protocol code or threads run. Those methods raise an error, and the
status is copied from the core.
"""

from collections.abc import Callable
from typing import Any

from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf
from pysyncobj.node import Node

from konik.cluster.consensus.driver import Driver
from konik.cluster.consensus.network import Frame, Network
from konik.cluster.journal.journal import LmdbJournal
from konik.cluster.peers.transport import TcpTransport
from konik.cluster.raft.ready import Settings
from konik.cluster.raft.roles import Role
from konik.cluster.syncobj import PRIVATE, check_library, disable_methods, disable_pickle, private

DEFAULT_SETTINGS = Settings()

STATES = {Role.FOLLOWER: 0, Role.PRE_CANDIDATE: 1, Role.CANDIDATE: 1, Role.LEADER: 2}
"""The number by which pysyncobj knows each role."""


class SyncObjAdapter(SyncObj):  # type: ignore[misc]  # pysyncobj has no types
    """One replica: its `driver`, with the interface of a SyncObj around it."""

    def __init__(
        self,
        make_driver: Callable[[Network], Driver],
        journal: LmdbJournal,
        transport: TcpTransport,
        *,
        on_connection: Callable[[str, bool], None],
        applied: Callable[[], int] | None = None,
        settings: Settings = DEFAULT_SETTINGS,
    ) -> None:
        """`make_driver(network)` creates the driver over `journal`, and this adapter is its network.

        `on_connection(peer, up)` is called when a connection is established or lost. `applied` returns the index that
        the state has reached, by default the last one that the core has delivered. `settings` are displayed as
        pysyncobj's configuration.

        Raises RuntimeError if an unsupported release of pysyncobj is installed.
        """
        self.driver = driver = make_driver(self)
        self.core = core = driver.core
        self.start, self.stop = driver.start, driver.stop
        self.propose, self.read, self.transfer, self.cut = driver.propose, driver.read, driver.transfer, driver.cut
        self._applied = applied or (lambda: core.applied)
        self._on_connection, self._transport = on_connection, transport
        disable_pickle()
        nodes = list(transport.nodes.values())
        SyncObj.__init__(self, Node(core.me), nodes, _configuration(settings), transport=transport)
        check_library(self)
        self._set("raftLog", journal)
        transport.setOnMessageReceivedCallback(self._on_frame)
        transport.on_bytes = driver.receiving
        transport.setOnNodeConnectedCallback(self._on_connected)
        transport.setOnNodeDisconnectedCallback(self._on_disconnected)

    # between driver and transport

    def send(self, peer: str, frame: Frame) -> bool:
        """As `Network.send`. False also for a new member that the transport does not know yet."""
        node = self._transport.nodes.get(peer)
        return node is not None and self._transport.send(node, frame)

    def _on_frame(self, node: Node, frame: Frame) -> None:
        self.driver.received(node.id, frame)

    def _on_connected(self, node: Node) -> None:
        self._get("onNodeConnected")(node)
        self.driver.connected(node.id, True)
        self._on_connection(node.id, True)

    def _on_disconnected(self, node: Node) -> None:
        self._get("onNodeDisconnected")(node)
        self.driver.connected(node.id, False)
        self._on_connection(node.id, False)

    # the interface of a SyncObj

    def transferLeadership(
        self, node: Node | str | None = None, callback: Callable[[None, int], None] | None = None
    ) -> None:
        """Start a leadership transfer. `callback(None, reason)` reports only whether it has started."""
        started = self.transfer(node.id if isinstance(node, Node) else node)
        if callback is not None:
            callback(None, FAIL_REASON.SUCCESS if started else FAIL_REASON.REQUEST_DENIED)

    def destroy(self) -> None:
        """Stop the driver. Transport and journal must be closed by their owner."""
        self.stop()

    def getStatus(self) -> dict[str, Any]:
        """The status of the cluster in pysyncobj's form."""
        self._copy_from_core()
        status: dict[str, Any] = SyncObj.getStatus(self)
        return status

    def isReady(self) -> bool:
        """Whether a leader is known and all entries known to be committed are applied."""
        core = self.core
        return core.leader is not None and self._applied() >= core.commit

    @property
    def raftLastApplied(self) -> int:
        return self._applied()

    @property
    def raftCommitIndex(self) -> int:
        return self.core.commit

    @property
    def raftCurrentTerm(self) -> int:
        return self.core.term

    def _isLeader(self) -> bool:
        return self.core.role is Role.LEADER

    def _getLeader(self) -> Node | None:
        leader = self.core.leader
        return self.selfNode if leader == self.core.me else self._transport.nodes.get(leader or "")

    def _getTerm(self) -> int:
        return self.core.term

    def _copy_from_core(self) -> None:
        core = self.core
        nodes = {peer: self._transport.nodes[peer] for peer in core.peers if peer in self._transport.nodes}
        progress = core.progress
        shown = {
            "otherNodes": set(nodes.values()),
            "raftState": STATES[core.role],
            "raftLeader": self._getLeader(),
            "raftNextIndex": {nodes[peer]: place.next for peer, place in progress.items() if peer in nodes},
            "raftMatchIndex": {nodes[peer]: place.match for peer, place in progress.items() if peer in nodes},
            "leaderCommitIndex": core.commit if core.leader is not None else None,
        }
        for name, value in shown.items():
            self._set(name, value)

    # pysyncobj's private attributes, which must be in the table of `syncobj`

    def _get(self, name: str) -> Any:
        assert name in PRIVATE, f"{name} is not in the table of private names"
        return getattr(self, private(name))

    def _set(self, name: str, value: object) -> None:
        assert name in PRIVATE, f"{name} is not in the table of private names"
        setattr(self, private(name), value)


disable_methods(SyncObjAdapter)


def _configuration(settings: Settings) -> SyncObjConf:
    """The settings as pysyncobj's configuration, for display only. It requires three heartbeats per timeout."""
    least = max(settings.min_timeout, 3.1 * settings.heartbeat)
    most = max(settings.max_timeout, 1.1 * least)
    return SyncObjConf(
        autoTick=False,
        appendEntriesPeriod=settings.heartbeat,
        raftMinTimeout=least,
        raftMaxTimeout=most,
        connectionTimeout=2 * most,
        leaderFallbackTimeout=least,
        appendEntriesBatchSizeBytes=settings.batch_bytes,
    )
