"""Divides the connections of an HTTP port, so that no kind of request locks out the others.

Requests that wait may take half of them, and all API requests two thirds. Browsers that read streams may take a
quarter. The rest is always left for probes and for refusals.
"""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

import grpc

from konik.cluster.callers.fairness import Capacity
from konik.server.http.calls import CallRefused

WAIT_BYTES: Final = 40 << 10
"""The memory of a request that waits, with its connection. A claim with a 1.2 kB token takes 30 kB; with TLS, 88."""
TLS_WAIT_BYTES: Final = 96 << 10


class PortCapacity:
    """The requests in progress at one port. Each method raises CallRefused, before anything has run."""

    def __init__(self, connections_max: int, memory: Capacity, *, has_tls: bool = False) -> None:
        """`memory` has the bytes for the waiting requests of all the node's ports."""
        self.readers_max = connections_max // 4
        self._requests_left = connections_max * 2 // 3
        self._waits = Capacity(connections_max // 2)
        self._memory = memory
        self._wait_bytes = TLS_WAIT_BYTES if has_tls else WAIT_BYTES

    @contextmanager
    def request(self) -> Iterator[None]:
        """Counts a request until its response has been sent."""
        if not self._requests_left:
            raise _full("this port has too many requests in progress")
        self._requests_left -= 1
        try:
            yield
        finally:
            self._requests_left += 1

    @contextmanager
    def wait(self, tenant: str, kind: str = "requests") -> Iterator[None]:
        """Counts a request while it waits. Each kind has a share like a tenant, so claims leave capacity for others."""
        holder = f"{kind} of {tenant}"
        if not (self._waits.has(holder) and self._memory.has(holder, self._wait_bytes)):
            raise _full(f"too many {kind} are waiting at this node")
        self._waits.take(holder)
        self._memory.take(holder, self._wait_bytes)
        try:
            yield
        finally:
            self._waits.give_back(holder)
            self._memory.give_back(holder, self._wait_bytes)


UNLIMITED: Final = PortCapacity(sys.maxsize, Capacity(sys.maxsize))


def _full(cause: str) -> CallRefused:
    """The connection is closed, because an idle one would keep much of the memory that was refused."""
    headers = {"retry-after": "1", "connection": "close"}
    return CallRefused(grpc.StatusCode.RESOURCE_EXHAUSTED, f"{cause}. Try again, or at another node", headers=headers)
