"""Learns a cluster's other nodes, and keeps a client from following their addresses into another cluster.

The configured addresses decide which cluster is meant, and may lead to a new one after a restore. Any other address is
used only if it has the same id in the trailer `konik-cluster`. It is asked with gRPC's health check, over the client's
own TLS settings and without a token. Nodes have no id before state machine version 6, and then count as one cluster.
"""

import asyncio
from collections.abc import Awaitable, Callable
from math import inf
from typing import Final

import grpc

from konik.sdk.clock import Clock
from konik.sdk.logs import logger
from konik.sdk.transport.failover import FailedTry, Servers, Try

log = logger(__name__)

CLUSTER: Final = "konik-cluster"
HEALTH_CHECK: Final = "/grpc.health.v1.Health/Check"

ID_MAX_AGE_S: Final = 1.0
"""An address is asked again after this long without a response, because another cluster can take it over."""

FORGET_AFTER_S: Final = 10.0
"""A node that is starting has no id yet. If responses lack one for this long, the cluster is of an earlier version."""

PROBE_MAX_S: Final = 2.0


class Discovery:
    """The ids of the clusters behind a client's addresses."""

    def __init__(self, servers: Servers, clock: Clock, probe: Callable[[str, float], Awaitable[bool]]) -> None:
        """`probe(address, timeout_s)` makes the health check, calls `on_response`, and returns whether it got one."""
        self._servers, self._clock, self._probe = servers, clock, probe
        self.cluster = ""
        """The id that a configured address has given last."""
        self._without_id_since = inf
        self._seen: dict[str, tuple[str, float]] = {}
        """The latest id from each other address, with its time."""
        self._warned: set[str] = set()

    def on_response(self, address: str, trailer: str) -> None:
        id, *others = trailer.split(" ")
        now = self._clock.monotonic()
        if address in self._servers.configured:
            self._without_id_since = inf if id else min(self._without_id_since, now)
            if id != self.cluster and (id or now - self._without_id_since >= FORGET_AFTER_S):
                self.cluster, self._servers.spares = id, []
        else:
            self._seen[address] = id, now
        if others and id == self.cluster:
            self._servers.spares = [address, *others]

    async def route(self, step: Try) -> str | FailedTry:
        """Returns the address for a try, which is a spare if all listed servers have failed."""
        if spares := self._servers.last_resorts(self._clock.monotonic()):
            if self._is_confirmed(spares[0]):
                return spares[0]
            # Spares are often unreachable, as behind a load balancer, and must leave time for the try itself.
            timeout_s = min(PROBE_MAX_S, step.timeout_s / 4)
            answers = await asyncio.gather(*(self._probe(each, timeout_s) for each in spares))
            for address, has_answered in zip(spares, answers, strict=True):
                if has_answered and self._is_own(address):
                    return address
                self._servers.failed(address, self._clock.monotonic())
        # An unlisted address is the caller's own choice.
        if step.server in self._servers.addresses and (why := await self.objection(step.server, step.timeout_s)):
            self._servers.failed(step.server, now := self._clock.monotonic())
            return FailedTry(grpc.StatusCode.UNAVAILABLE, why, now)
        return step.server

    async def objection(self, address: str, timeout_s: float) -> str | None:
        """Returns why the address must not be used now, or None if it may."""
        if address in self._servers.configured or self._is_confirmed(address):
            return None
        deadline = self._clock.monotonic() + timeout_s
        if not await self._probe(address, timeout_s):
            return f"{address} does not answer"
        if self._seen[address][0] != self.cluster:  # The cluster may have been upgraded, restored or created again.
            left_s = min(PROBE_MAX_S, deadline - self._clock.monotonic())
            answers = await asyncio.gather(*(self._probe(each, left_s) for each in self._servers.configured))
            if not self.cluster and not any(answers):
                return None
        return None if self._is_own(address) else self._foreign(address)

    async def learn_cluster(self, timeout_s: float) -> None:
        """Asks the configured addresses until one answers, for a client that has made no ordinary call yet."""
        probes = (
            []
            if self.cluster
            else [asyncio.ensure_future(self._probe(each, timeout_s)) for each in self._servers.configured]
        )
        try:
            for probe in asyncio.as_completed(probes):
                if await probe and self.cluster:
                    return
        finally:
            for each in probes:
                each.cancel()

    def _is_confirmed(self, address: str) -> bool:
        id, seen_at = self._seen.get(address, (None, 0.0))
        return id == self.cluster and self._clock.monotonic() - seen_at < ID_MAX_AGE_S

    def _is_own(self, address: str) -> bool:
        id = self._seen[address][0]
        # A node that is starting may not know the id yet.
        if id and self.cluster not in ("", id) and address not in self._warned:
            self._warned.add(address)
            log.warning("%s; it is not used. Check the members' `client` addresses", self._foreign(address))
        return id == self.cluster

    def _foreign(self, address: str) -> str:
        return f"the advertised address {address} does not lead to the cluster at {', '.join(self._servers.configured)}"
