"""Decides whether an outage takes a running node out of the load balancer.

An outage counts once it has lasted longer than an election. The node then compares itself with the others, and yields
only to one whose outages are a proper subset of its own. The nodes with the fewest outages thus stay ready, however
busy all of them are. The health check is too slow for this, because it waits for the nodes that do not answer.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from functools import partial
from time import monotonic
from typing import Final

from konik.api.pb.health_pb2 import NodeFacts
from konik.cluster.background import keep_running
from konik.cluster.config import Config

OWN_REPLICAS: Final = -1
"""The outage in which none of the node's replicas is current. Any other is a partition to which it cannot route."""

LASTING_SECONDS_MIN: Final = 2.0
"""How long an outage must last. With long election timeouts, it must last for two of them."""

ASK_SECONDS: Final = 1.0
"""The pause between two requests for a node's facts."""


class Outages:
    """The outages of one node and, while one of them lasts, those of the other nodes."""

    def __init__(
        self,
        config: Config,
        facts_of: Callable[[str], Awaitable[NodeFacts | None]],
        now: Callable[[], float] = monotonic,
    ) -> None:
        self._node, self._facts_of, self._now = config.node, facts_of, now
        self._lasting_s = max(LASTING_SECONDS_MIN, 2 * config.max_election_timeout_s)
        self._since: dict[int, float] = {}
        self._facts: dict[str, NodeFacts] = {}
        self._asking: dict[str, asyncio.Task[None]] = {}
        self.lasting: set[int] = set()

    def observe(self, outages: Iterable[int], members: Iterable[str]) -> None:
        """Records the node's current outages."""
        now = self._now()
        self._since = {each: self._since.get(each, now) for each in outages}
        self.lasting = {each for each, since in self._since.items() if now - since >= self._lasting_s}
        if not self.lasting:
            self.close()
        for node in members if self.lasting else ():
            if node not in self._asking:
                self._asking[node] = keep_running(partial(self._keep_asking, node), f"comparison with {node}")

    def better_node(self) -> str | None:
        """Returns a node that lacks one of this node's lasting outages, and has none that this node lacks."""
        if self._node not in self._facts:
            return None
        # An overloaded gateway sees outages that its replicas do not, so all nodes are judged by their replicas' word.
        own = _outages(self._facts[self._node])
        restarting = {node for facts in self._facts.values() for node in facts.presence.restarting}
        for node, facts in sorted(self._facts.items()):
            is_usable = node not in restarting and not facts.presence.gateway_is_silent
            if is_usable and (theirs := _outages(facts)) < own and not self.lasting.isdisjoint(own - theirs):
                return node
        return None

    def close(self) -> None:
        """Stops asking the nodes, and forgets their answers."""
        for task in self._asking.values():
            task.cancel()
        self._asking.clear()
        self._facts.clear()

    async def _keep_asking(self, node: str) -> None:
        while True:
            facts = await self._facts_of(node)
            if facts is None and node == self._node:  # None of its replicas answers, and the others see that too.
                facts = NodeFacts(unserved=sorted(self._since.keys() - {OWN_REPLICAS}))
            if facts is not None:
                self._facts[node] = facts
            else:
                self._facts.pop(node, None)
            await asyncio.sleep(ASK_SECONDS)


def _outages(facts: NodeFacts) -> set[int]:
    is_current = any(each.is_current for each in facts.replicas.values())
    return set(facts.unserved) if is_current else {OWN_REPLICAS, *facts.unserved}
