"""The placement work of a partition's leader.

The leader of partition 0 keeps the table's list of nodes current, marks the dead ones, and starts moves. The leader of
any other partition initialises it, and makes its Raft membership follow its placement. Both transfer leadership to the
preferred node (`preference.py`).

The simulation runs this module too, so it must not use files, sockets or asyncio.
"""

from collections.abc import Callable
from functools import partial
from math import inf
from typing import Final

import structlog
from google.protobuf.message import Message

from konik.api.pb.routing_pb2 import (
    ClusterNode,
    InitialisePartition,
    ListNodes,
    Placement,
    PlacePartition,
    RoutingTable,
    SetRebalancing,
)
from konik.cluster.clock import Clock
from konik.cluster.config import Config
from konik.cluster.consensus.network import Hello
from konik.cluster.courier import Send
from konik.cluster.partitions.interface import method_of
from konik.cluster.partitions.placement import moves, planner
from konik.cluster.partitions.placement.liveness import Liveness
from konik.cluster.partitions.placement.preference import Preference
from konik.cluster.replica.services import Services
from konik.statemachine import version
from konik.statemachine.entry import Result
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.topology import routing
from konik.statemachine.topology.routing import DEFINITIONS, SINGLE, Routing

CHECK_SECONDS: Final = 0.2
"""How often `PlacementDuties.check` should be called."""

ANSWER_SECONDS_MAX: Final = 5.0
"""How long a leader waits for the result of a change before it sends one again."""

log = structlog.get_logger()


class PlacementDuties:
    """The duties of one replica."""

    def __init__(
        self,
        config: Config,
        number: int,
        services: Services,
        clock: Clock,
        *,
        send: Send,
        latest: Callable[[], Routing],
        member: Callable[[str], Hello | None],
    ) -> None:
        """`config` has the settings of the node.

        `latest` returns the latest table that this process has seen, and `member` the Hello of a connected member.
        """
        self._config, self._number, self._services, self._clock = config, number, services, clock
        self._send, self._latest, self._member = send, latest, member
        self._preference = Preference(config, number, services, clock, member)
        self._liveness = Liveness(config.replace_after_s)
        self._logged_dead: set[str] = set()
        self._sent_at = -inf
        """When the change that has no result yet was sent."""

    def check(self) -> None:
        """Takes the next step, if there is one. Any step can be repeated."""
        # The replica's own copy of the table is never older than one that an earlier leader acted on.
        own = self._services.machine.routing
        self._preference.check(own)
        if not self._leads:
            self._liveness.reset()
            return
        if own is SINGLE:
            self._initialise(self._latest())
        elif self._number == DEFINITIONS:
            self._plan(own.table)
        else:
            self._follow(own.table)

    @property
    def _leads(self) -> bool:
        """Whether this replica leads and has applied all entries of earlier terms."""
        return self._services.callers.proposer.leader_clock is not None and not self._services.stopping

    def _change(self, request: Message, partition: int = DEFINITIONS) -> None:
        """Submits a command, unless one is in flight. A later check repeats it if it fails."""
        if (now := self._clock.monotonic()) - self._sent_at >= ANSWER_SECONDS_MAX:
            self._sent_at, method = now, method_of(request)
            self._send(partition, method, request.SerializeToString(), partial(self._on_result, method))

    def _on_result(self, method: str, result: Result) -> None:
        self._sent_at = -inf
        if result.code is not Code.OK:
            log.debug("a change of the placements was refused", method=method, reason=result.message)

    # -- partition 0 ------------------------------------------------------------------------------------------------

    def _plan(self, table: RoutingTable) -> None:
        self._observe(table)
        if not self._services.maintenance.members.is_settled():
            return
        members = self._members(table)
        if routing.with_members(table, members) != table:
            self._change(ListNodes(table_version=table.version, members=members))
        elif (start := moves.start_next(table)) is not None:
            self._change(start)
        elif table.rebalancing and not (planner.in_progress(table) or any(planner.plan(table, rebalance=True))):
            self._change(SetRebalancing(rebalancing=False))

    def _observe(self, table: RoutingTable) -> None:
        members, membership = self._services.maintenance.members, self._services.driver.core.membership
        answering = {self._config.node, *filter(members.is_heard, membership.names)}
        self._liveness.observe(self._clock.monotonic(), [n.name for n in table.nodes], membership.voters, answering)
        dead = routing.dead_nodes(table)
        for name in sorted(dead - self._logged_dead):
            log.warning("a node is dead; its replicas move to spare nodes, if there are any", peer=name)
        for name in sorted(answering.intersection(self._logged_dead - dead)):
            log.info("a dead node has returned; `konik rebalance` gives it replicas again", peer=name)
        self._logged_dead = dead

    def _members(self, table: RoutingTable) -> list[ClusterNode]:
        """Describes the members, and the founders that have not joined, with whether each is dead."""
        names, was_dead = self._services.driver.core.membership.names, routing.dead_nodes(table)
        absent = [node for node in table.nodes if node.name not in names and node.name not in table.draining]
        # Earlier versions of the state machine do not have these two fields.
        can_mark = version.REPLICA_PLACEMENT.is_in(self._services.machine.version)
        return [
            ClusterNode(
                name=node.name,
                peer=node.peer,
                client=node.client,
                zone=node.zone,
                replicas_max=node.replicas_max if can_mark else 0,
                dead=can_mark and self._is_dead(node.name, was_dead=node.name in was_dead),
            )
            for node in (*self._addressed(table), *absent)
        ]

    def _is_dead(self, name: str, *, was_dead: bool) -> bool:
        """A node that a recovery has left behind is dead at once, so that no move waits for it."""
        members = self._services.maintenance.members
        return members.is_left_behind(name) or self._liveness.is_dead(name, was_dead=was_dead)

    def _addressed(self, table: RoutingTable) -> list[ClusterNode]:
        """Returns the members' addresses and zones. One that is not connected keeps those in the table."""
        config, listed = self._config, {node.name: node for node in table.nodes}
        members = []
        for member in self._services.driver.core.membership.members:
            name = member.name
            if name == config.node:
                found = ClusterNode(name=name, peer=str(config.me.peer), client=str(config.me.client), zone=config.zone)
                found.replicas_max = config.replicas_max or 0
            elif (hello := self._member(name)) is not None:
                found = ClusterNode(name=name, peer=hello.peer_address, client=hello.client_address, zone=hello.zone)
                found.replicas_max = hello.replicas_max
            elif name in listed:
                found = listed[name]
            else:
                addresses = config.members.get(name, member)
                found = ClusterNode(name=name, peer=str(addresses.peer), client=str(addresses.client))
            if found.peer and found.client:
                members.append(found)
        return members

    # -- other partitions -------------------------------------------------------------------------------------------

    def _initialise(self, latest: Routing) -> None:
        """Ends the founding, and only then stores the first command.

        In this order, a node that loses its disk can never found a partition again that already holds data.
        """
        number = self._number
        if number == DEFINITIONS or number not in latest.partitions:
            return
        placement = latest.table.placements[number]
        if placement.founding:
            self._change(PlacePartition(partition=number, before=placement, after=Placement(nodes=placement.nodes)))
        else:
            self._change(InitialisePartition(partition=number, table=latest.table), number)

    def _follow(self, table: RoutingTable) -> None:
        """Takes the next step towards the placement. A replica that has lost its directory is replaced here too."""
        members, driver = self._services.maintenance.members, self._services.driver
        placement, membership = table.placements[self._number], driver.core.membership
        after = moves.advanced(placement, membership) or moves.after_recovery(self._number, table, membership)
        # A membership that is not committed may be reverted, so the table must not record it yet.
        if members.is_settled() and after is not None:
            self._change(PlacePartition(partition=self._number, before=placement, after=after))
        wanted = {*placement.nodes, placement.joining}
        members.admit(only=wanted)
        for name in sorted(set(membership.names) - wanted):
            if name == self._config.node:
                if self._services.maintenance.fitness.transfer_objection(None) is None:
                    driver.transfer()
                continue
            try:
                members.remove(name)
            except Rejection:  # Too few of the other replicas are healthy now.
                candidates = moves.expendable(placement, table)
                if (after := moves.unblocked(placement, candidates, self._is_healthy)) is not None:
                    self._change(PlacePartition(partition=self._number, before=placement, after=after))

    def _is_healthy(self, name: str) -> bool:
        return name == self._config.node or self._services.maintenance.members.is_up_to_date(name)
