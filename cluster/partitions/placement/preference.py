"""Returns the leadership of a partition to its preferred node.

That is the first healthy voter that the setting `preferred_leaders` names. Without one, the planner spreads the leaders
of several partitions over the nodes, and the leader of a single partition stays where it is.
"""

from collections import deque
from collections.abc import Callable
from typing import Final

import structlog

from konik.cluster.clock import Clock
from konik.cluster.config import Config
from konik.cluster.consensus.network import Hello
from konik.cluster.partitions.placement import planner
from konik.cluster.replica.services import Services
from konik.statemachine.topology.routing import SINGLE, Routing

STEADY_SECONDS: Final = 5.0
"""How long the preferred node must have been up to date. A node that restarts in a loop never becomes the leader."""

RETURN_SECONDS: Final = 300.0
"""The wait if the preferred node's process has led before. An operator may have moved the leadership away from it."""

FLAPPING_SECONDS: Final = 600.0
"""Each further outage within this time doubles the wait, up to RETURN_SECONDS."""

log = structlog.get_logger()


class TransferTimer:
    """Decides when one replica gives up its leadership. Followers observe too, since they may lead later."""

    def __init__(self) -> None:
        self._has_led: bytes | None = None
        """The last process of the preferred node that was seen leading."""
        self._ready: tuple[bytes, float] | None = None
        """The process that could take over, and since when."""
        self._outages = deque[float]()

    def on_preferred_leading(self, process: bytes) -> None:
        self._has_led = process

    def on_outage(self, now: float) -> None:
        """The leadership has left the preferred node without a transfer, so no operator wants it elsewhere."""
        self._has_led = None
        self._outages.append(now)
        while self._outages[0] < now - FLAPPING_SECONDS:
            self._outages.popleft()

    def is_due(self, successor: bytes | None, now: float) -> bool:
        """`successor` is the preferred node's process if this replica leads and that one is up to date.

        After returning True it waits again, in case the transfer fails.
        """
        if successor is None:
            self._ready = None
            return False
        if self._ready is None or self._ready[0] != successor:
            self._ready = successor, now
        steady_s = min(STEADY_SECONDS * (1 << max(len(self._outages) - 1, 0)), RETURN_SECONDS)
        if now - self._ready[1] < (RETURN_SECONDS if successor == self._has_led else steady_s):
            return False
        self._ready = None
        return True


class Preference:
    """One replica's part in it. `member` returns the Hello of a connected member."""

    def __init__(
        self, config: Config, number: int, services: Services, clock: Clock, member: Callable[[str], Hello | None]
    ) -> None:
        self._config, self._number, self._services, self._clock, self._member = config, number, services, clock, member
        self._timer = TransferTimer()
        self._planned: tuple[Routing, str] = SINGLE, ""
        """The last table that was looked at, and the planner's leader of this partition in it."""
        self._led_term = 0
        self._has_checked_names = False

    def check(self, own: Routing) -> None:
        """Starts a transfer if one is due. `own` is the replica's copy of the routing table."""
        services, core, now = self._services, self._services.driver.core, self._clock.monotonic()
        leads = services.callers.proposer.leader_clock is not None and not services.stopping
        preferred = self._named(own, leads=leads) or self._planned_in(own)
        if leads and self._config.preferred_leaders and self._led_term != core.term:
            self._led_term = core.term
            if not core.is_successor:
                self._timer.on_outage(now)
        hello = self._member(preferred) if preferred else None
        if services.leader == preferred and (hello is not None or self._config.preferred_leaders):
            self._timer.on_preferred_leading(b"" if hello is None else hello.process)
        is_up_to_date = leads and services.maintenance.members.is_up_to_date(preferred)
        successor = hello.process if hello is not None and is_up_to_date else None
        if self._timer.is_due(successor, now) and services.maintenance.fitness.is_fit(preferred):
            log.info("transferring leadership to the preferred node", to=preferred)
            services.driver.transfer(preferred)

    def _planned_in(self, own: Routing) -> str:
        if self._planned[0] is not own:
            self._planned = own, "" if own is SINGLE else planner.preferred_leaders(own.table)[self._number]
        return self._planned[1]

    def _named(self, own: Routing, *, leads: bool) -> str:
        """Returns the setting's choice, or "". The partitions take turns among the nodes of a zone."""
        if not self._config.preferred_leaders:
            return ""
        zones, me = self._zones(leads=leads), self._config.node
        for wanted in self._config.preferred_leaders:
            if nodes := [node for node, zone in zones.items() if wanted in (node, zone)]:
                return me if own is SINGLE and me in nodes else nodes[self._number % len(nodes)]
        return ""

    def _zones(self, *, leads: bool) -> dict[str, str]:
        """Returns the zones of the voters that answer, by node."""
        voters, found = self._services.driver.core.membership.voters, {}
        for node in sorted(voters):
            if node == self._config.node:
                found[node] = self._config.zone
            elif (hello := self._member(node)) and (not leads or self._services.maintenance.members.is_heard(node)):
                found[node] = hello.zone
        if not self._number and not self._has_checked_names and len(found) == len(voters) >= len(self._config.members):
            self._has_checked_names = True
            if unknown := [each for each in self._config.preferred_leaders if each not in {*found, *found.values()}]:
                log.warning("preferred_leaders has names that are neither a node nor a zone", names=unknown)
        return found
