"""Collects the facts from which problems are derived: each node's own, and those of all nodes.

Every process of a node can report for the whole node, so the check needs neither a leader nor partition 0.
"""

import asyncio
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property
from typing import Final

from konik.api.pb.health_pb2 import NodeFacts, ReplicaFacts
from konik.api.pb.routing_pb2 import RoutingTable
from konik.cluster.clock import SystemClock
from konik.cluster.config import Config
from konik.cluster.operations import requests, webhook_secrets
from konik.cluster.operations.certificates import Expiry
from konik.cluster.operations.health.crashes import Crashes
from konik.cluster.operations.replica import READY_SECONDS_MAX
from konik.cluster.operations.requests import ask, held_replicas
from konik.cluster.partitions.interface import Partition, Partitions
from konik.statemachine.entry import Result, ok, refused
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.storage import keys
from konik.statemachine.topology.routing import DEFINITIONS

REPLICA_SECONDS_MAX: Final = READY_SECONDS_MAX + 0.5
NODE_SECONDS_MAX: Final = REPLICA_SECONDS_MAX + 1.0

FALLBACKS_MAX: Final = 3
"""How many of a node's other replicas are asked if its partition 0 is silent. Each costs a TLS handshake."""


@dataclass(frozen=True)
class Survey:
    """The facts of a cluster, as one node has collected them."""

    node: str
    members: tuple[str, ...]
    table: RoutingTable
    facts: Mapping[str, NodeFacts]
    """The facts of each member that has answered."""
    time_ms: int
    clock_offsets_ms: Mapping[str, int] = field(default_factory=dict)
    """How far each node's clock is ahead of the collecting node's."""
    relayed: frozenset[str] = frozenset()
    """The members that have answered only through a third node."""

    @property
    def restarting(self) -> set[str]:
        return {node for each in self.facts.values() for node in each.presence.restarting} & set(self.members)

    @property
    def rejoining(self) -> set[str]:
        """The members that have lost their directory. They cannot answer, because they are not admitted yet."""
        members = (member for each in self.replicas(DEFINITIONS).values() for member in each.status.members)
        return {member.node for member in members if member.asks_to_rejoin} - self.facts.keys()

    @property
    def too_old(self) -> set[str]:
        """The members that some node refuses because of their release."""
        members = (member for each in self.replicas(DEFINITIONS).values() for member in each.status.members)
        return {member.node for member in members if member.is_too_old}

    def holders(self, number: int) -> list[str]:
        """Returns the nodes that should serve the partition. The target of a move is not among them yet."""
        return sorted(self.members if number == DEFINITIONS else self.table.placements[number].nodes)

    def replicas(self, number: int) -> dict[str, ReplicaFacts]:
        """Returns the partition's replicas that have answered, by node."""
        return {node: each.replicas[number] for node, each in self.facts.items() if number in each.replicas}


class Surveyor:
    """Collects facts in one process of a node. `config` has the settings of the node."""

    def __init__(self, partitions: Partitions, config: Config) -> None:
        self._partitions, self._config = partitions, config

    @cached_property
    def _expiry(self) -> Expiry:
        return Expiry(self._config)

    async def answer(self, request: bytes) -> Result:
        """The operation with which another node asks for this node's facts, or for those of the node that it names."""
        node = request.decode()
        if node and node not in self._partitions.nodes(DEFINITIONS):
            return refused(Code.NOT_FOUND, f"{node} is not a member")
        facts = await (self._ask(DEFINITIONS, node) if node else self._own_facts())
        return refused(Code.UNAVAILABLE, f"{node} does not answer") if facts is None else ok(facts.SerializeToString())

    async def survey(self) -> Survey:
        """Asks all members concurrently. One that does not answer delays the result by a few seconds."""
        partitions, me = self._partitions, self._config.node
        members, table = tuple(partitions.nodes(DEFINITIONS)), partitions.routing.table
        facts, offsets = dict[str, NodeFacts](), dict[str, int]()

        async def collect(node: str, relay: str | None = None) -> None:
            asking = self._facts_of(node) if relay is None else self._ask_through(relay, node)
            if (found := await asking) is not None:
                facts[node] = found
                offsets[node] = found.time_ms - _now_ms()

        await asyncio.gather(*map(collect, members))
        # Only its answer tells a node that is cut off from this one from a frozen node, which stays connected too.
        relays = {node: relay for node in members if node not in facts and (relay := _connected_to(node, facts, me))}
        await asyncio.gather(*(collect(node, relay) for node, relay in relays.items()))
        relayed = frozenset(relays.keys() & facts.keys())
        return Survey(me, members, table, dict(sorted(facts.items())), _now_ms(), offsets, relayed)

    async def _own_facts(self) -> NodeFacts:
        partitions, me = self._partitions, self._config.node
        facts = NodeFacts(crashes=Crashes(self._config.data_dir).recent())
        await asyncio.gather(self._add_replicas(facts), self._add_presence(facts), self._add_webhooks(facts))
        for number in partitions.routing.partitions:
            if not partitions.is_serving(number):
                facts.unserved.append(number)
            if me not in (nodes := partitions.nodes(number)):
                for node in nodes:
                    if not partitions.is_linked(number, node):
                        facts.broken_links.add(partition=number, node=node)
        if expiries := self._expiry.by_file():
            facts.certificate = min(expiries, key=expiries.__getitem__)
            facts.certificate_expires_ms = int(expiries[facts.certificate] * 1000)
        facts.time_ms = _now_ms()
        return facts

    async def _add_presence(self, facts: NodeFacts) -> None:
        own = self._partitions.replica(DEFINITIONS, self._config.node)
        with suppress(Rejection):
            facts.presence.ParseFromString(await ask(own, requests.PRESENCE, seconds=REPLICA_SECONDS_MAX))

    async def _add_webhooks(self, facts: NodeFacts) -> None:
        if (public := self._config.public) is not None:
            with suppress(Rejection):
                deployed = await requests.own_webhooks(self._partitions, self._config.node, keys.WEBHOOK_DEF)
                problems = (webhook_secrets.read(public.webhook_secrets, webhook)[1] for webhook in deployed)
                facts.webhook_problems.extend(filter(None, problems))

    async def _add_replicas(self, facts: NodeFacts) -> None:
        async def add(replica: Partition) -> None:
            names = requests.STATUS, requests.READINESS, requests.TROUBLE
            with suppress(Rejection):
                status, unready, trouble = await asyncio.gather(
                    *(ask(replica, name, seconds=REPLICA_SECONDS_MAX) for name in names)
                )
                found = facts.replicas[replica.number]
                found.status.ParseFromString(status)
                found.is_current, found.disk_trouble = not unready, trouble.decode()

        await asyncio.gather(*map(add, held_replicas(self._partitions, self._config.node)))

    async def _facts_of(self, node: str) -> NodeFacts | None:
        return await (self._own_facts() if node == self._config.node else self.ask_node(node))

    async def ask_node(self, node: str) -> NodeFacts | None:
        """Returns a node's facts as the process of one of its replicas reports them, or None if none answers."""
        if (facts := await self._ask(DEFINITIONS, node)) is not None:
            return facts
        partitions = self._partitions
        held = [number for number in partitions.routing.partitions[1:] if node in partitions.nodes(number)]
        answers = await asyncio.gather(*(self._ask(number, node) for number in held[:FALLBACKS_MAX]))
        return next((each for each in answers if each is not None), None)

    async def _ask_through(self, relay: str, node: str) -> NodeFacts | None:
        replica = self._partitions.replica(DEFINITIONS, relay)
        try:
            raw = await ask(replica, requests.NODE_FACTS, node.encode(), seconds=NODE_SECONDS_MAX + 0.5)
        except Rejection:
            return None
        return NodeFacts.FromString(raw)

    async def _ask(self, number: int, node: str) -> NodeFacts | None:
        """Asks one of a node's processes for the facts of the node."""
        replica = self._partitions.replica(number, node)
        try:
            return NodeFacts.FromString(await ask(replica, requests.NODE_FACTS, seconds=NODE_SECONDS_MAX))
        except Rejection:
            return None


def _connected_to(node: str, facts: Mapping[str, NodeFacts], me: str) -> str | None:
    """Returns a third node that has a connection to `node`, and can relay a request."""
    for relay, known in facts.items():
        if relay != me and DEFINITIONS in known.replicas:
            members = known.replicas[DEFINITIONS].status.members
            if any(member.node == node and member.connected for member in members):
                return relay
    return None


def _now_ms() -> int:
    return int(SystemClock().wall() * 1000)
