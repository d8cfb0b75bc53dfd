"""The partitions of the cluster as one process sees them: its links, and what they report."""

import asyncio
from collections.abc import Callable, Sequence
from functools import partial
from time import monotonic
from typing import Final

from konik.cluster.background import essential
from konik.cluster.clock import SystemClock
from konik.cluster.config import Config
from konik.cluster.links.client import Endpoint, LinkedPartition
from konik.cluster.links.cluster_time import ClusterTime
from konik.cluster.links.endpoints import TcpEndpoint, UnixEndpoint
from konik.cluster.links.failover import Failover, ReplicaHandle
from konik.cluster.links.roster import ClusterRecords, Roster
from konik.cluster.partitions import layout
from konik.cluster.partitions.interface import Partition
from konik.cluster.partitions.local import LocalPartition
from konik.cluster.peers.tls import TlsFiles
from konik.statemachine.topology.routing import DEFINITIONS, SINGLE, Routing

POLL_SECONDS: Final = 0.1
"""How often the table of a replica in this process is read. A watch would slow down every write."""

TIME_POLL_SECONDS: Final = 1.0
"""How often that replica's time is read once it is known. A replica in another process reports it as often."""

SILENT_SECONDS_MIN: Final = 0.6
"""A link to another node may be silent for as long as a leader may, but at least for several heartbeats."""


class ClusterPartitions:
    """`Partitions` for a gateway, and for the process of a replica."""

    def __init__(self, config: Config, local: LocalPartition | None = None) -> None:
        """`config` has the settings of the node, not those of one partition. `local` is this process's replica."""
        self.local = local
        self.config, self._node, self._tls = config, config.node, TlsFiles.of(config.tls)
        self._routing = self._announced = SINGLE
        self._roster: Roster | None = None
        self._records, self._records_until = ClusterRecords(), 0.0
        self._links: dict[tuple[int, str], LinkedPartition] = {}
        self._failovers: dict[int, Failover] = {}
        self._time = ClusterTime(SystemClock())
        self._time_due = 0.0
        self._now_ms, self._now_until = 0, 0.0
        """`now_ms`, and the monotonic time until which it is reused. Every response needs it."""
        self._serving, self._serving_until = frozenset[int](), 0.0
        self._subscribers: list[Callable[[Routing], None]] = []
        self._changed = asyncio.Event()
        self._poller: asyncio.TimerHandle | None = None
        self._is_closed = False

    def start(self) -> None:
        """Connects to partition 0 on this node, and follows the routing table from now on."""
        self.replica(DEFINITIONS, self._node)
        if self.local is not None:
            self._poll()

    def close(self) -> None:
        """Closes all links."""
        self._is_closed = True
        self._subscribers.clear()
        if self._poller is not None:
            self._poller.cancel()
        for failover in self._failovers.values():
            failover.close()
        for link in self._links.values():
            link.close()

    # -- the table --------------------------------------------------------------------------------------------------

    @property
    def routing(self) -> Routing:
        if self.local is not None and (own := self.local.routing).version > self._routing.version:
            self.on_routing(own)
        return self._routing

    def subscribe(self, on_routing: Callable[[Routing], None]) -> None:
        self._subscribers.append(on_routing)

    async def newer_than(self, version: int) -> Routing:
        while self.routing.version <= version:
            self._changed.clear()
            await self._changed.wait()
        return self._routing

    def on_routing(self, routing: Routing) -> None:
        if routing.version > self._routing.version:
            self._routing = routing
            asyncio.get_running_loop().call_soon(self._announce)

    def _announce(self) -> None:
        routing = self._routing
        if routing is self._announced:
            return
        self._announced = routing
        if self.local is None or self.local.number == DEFINITIONS:  # These two call every partition.
            for number in routing.partitions:
                if self._own(number) is None:
                    self._others(number)
        self._wake_all()
        for subscriber in list(self._subscribers):
            subscriber(routing)

    def _poll(self) -> None:
        assert self.local is not None
        self.on_routing(self.local.routing)
        if (now := monotonic()) >= self._time_due and (status := self.local.status).now_ms:
            self._time.note(self.local.number, self._node, status)
            self._time_due = now + (TIME_POLL_SECONDS if status.is_serving else 0.0)
        self._poller = asyncio.get_running_loop().call_later(POLL_SECONDS, essential, self._poll)

    def _wake_all(self) -> None:
        self._changed.set()
        for failover in self._failovers.values():
            failover.on_change()

    # -- the nodes and the time -------------------------------------------------------------------------------------

    @property
    def roster(self) -> Roster | None:
        """The nodes of the cluster. None until this process has heard from partition 0 on its node."""
        if self.local is not None and self.local.number == DEFINITIONS:
            return Roster.of(self.local.replica)
        return self._roster

    @property
    def records(self) -> ClusterRecords:
        """Those of the roster, as of the last POLL_SECONDS. Every response needs them."""
        if self.local is None or self.local.number != DEFINITIONS:
            return self._records if self._roster is None else self._roster.records
        if not self._records.founding or monotonic() >= self._records_until:
            self._records, self._records_until = ClusterRecords.of(self.local.replica), monotonic() + POLL_SECONDS
        return self._records

    def on_roster(self, roster: Roster) -> None:
        self._roster = roster
        self._wake_all()

    @property
    def now_ms(self) -> int:
        if self.local is not None and len(self._routing.partitions) == 1:
            return max(self.local.frontend.now_ms, self._time.of(DEFINITIONS))
        if not self._now_ms or monotonic() >= self._now_until:
            self._now_ms, self._now_until = self._time.now_ms(self._routing.partitions), monotonic() + POLL_SECONDS
        return self._now_ms

    def time_of(self, number: int) -> int:
        """See `ClusterTime.of`."""
        return self._time.of(number)

    # -- replicas ---------------------------------------------------------------------------------------------------

    def __getitem__(self, number: int) -> Failover:
        if (found := self._failovers.get(number)) is None:
            found = Failover(number, partial(self._own, number), partial(self._others, number))
            self._failovers[number] = found
        return found

    def any(self) -> Partition:
        candidates = map(self.__getitem__, self.routing.partitions)
        return next((each for each in candidates if each.is_serving), self[DEFINITIONS])

    def replica(self, number: int, node: str) -> ReplicaHandle:
        if self.local is not None and number == self.local.number and node == self._node:
            return self.local
        if (link := self._links.get((number, node))) is None:
            link = self._links[number, node] = LinkedPartition(number, node, self._endpoint(number, node), self)
            if self._is_closed:
                link.close()
        return link

    def nodes(self, number: int) -> Sequence[str]:
        """Returns the nodes that hold the partition."""
        if number == DEFINITIONS:
            roster = self.roster
            return (self._node,) if roster is None else sorted({self._node, *roster.membership.names})
        return self._routing.table.placements[number].nodes if number in self._routing.partitions else ()

    def is_serving(self, number: int) -> bool:
        return self[number].is_serving

    @property
    def serving(self) -> frozenset[int]:
        """The partitions for which `is_serving` held within the last POLL_SECONDS. Every response needs them."""
        if monotonic() >= self._serving_until:
            self._serving = frozenset(filter(self.is_serving, self._routing.partitions))
            self._serving_until = monotonic() + POLL_SECONDS
        return self._serving

    def is_linked(self, number: int, node: str) -> bool:
        return self.replica(number, node).status is not None

    def _own(self, number: int) -> ReplicaHandle | None:
        return self.replica(number, self._node) if number == DEFINITIONS or self._node in self.nodes(number) else None

    def _others(self, number: int) -> list[ReplicaHandle]:
        return [self.replica(number, node) for node in self.nodes(number) if node != self._node]

    def _endpoint(self, number: int, node: str) -> Endpoint:
        if node == self._node:
            return UnixEndpoint(layout.link_socket(self.config, number))
        silent_s = max(SILENT_SECONDS_MIN, self.config.max_election_timeout_s)
        return TcpEndpoint(number, node, lambda: self.roster, self._tls, silent_s)

    def is_spare(self, link: LinkedPartition) -> bool:
        """A link to another node is only a fallback while this node's replica serves. It is dialled again on demand."""
        own = self._own(link.number)
        is_fallback = own is not None and own is not link and own.status is not None and own.status.is_serving
        return is_fallback or link.node not in self.nodes(link.number)

    def on_finished(self, link: LinkedPartition) -> None:
        del self._links[link.number, link.node]

    def on_status(self, link: LinkedPartition) -> None:
        if link.status is not None:
            self._time.note(link.number, link.node, link.status)
        if (failover := self._failovers.get(link.number)) is not None:
            failover.on_change()
